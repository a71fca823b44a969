"""Sequential models of one key of a map, and of one resource of a lock. They follow the guide, not the machines."""

from __future__ import annotations

from typing import Any, NamedTuple

from support.linearizability.checker import UNKNOWN


class KeyModel:
    """Calls are ``(method, key, *arguments)``. The state is a tuple of the value, which is None for a missing key."""

    def start(self) -> tuple[Any]:
        return (None,)

    def step(self, state: tuple[Any], call: Any, answer: Any) -> tuple[Any] | None:
        (value,) = state
        if call[0] == "compare_and_set":
            expected, after = value == call[2], call[3] if value == call[2] else value
        else:
            expected, after = value, call[2] if call[0] == "put" else value
        return (after,) if answer is UNKNOWN or answer == expected else None

    def is_read(self, call: Any) -> bool:
        return bool(call[0] == "get")


class Holder(NamedTuple):
    token: int = 0  # the latest one
    safe_until: float | None = None  # the lease can't end earlier; None while the resource is free


class ResourceModel:
    """Calls are ``(method, resource, *arguments, invoked, returned)``.

    A lease may end at any time after its duration, counted from the call that has acquired or renewed it.
    """

    def __init__(self, lease: float) -> None:
        self._lease = lease - 0.002  # the group counts whole milliseconds

    def start(self) -> Holder:
        return Holder()

    def step(self, state: Holder, call: Any, answer: Any) -> Holder | None:
        method, _, *arguments, invoked, returned = call
        may_be_free = state.safe_until is None or returned >= state.safe_until
        if method == "acquire":
            if answer is None:
                return None if state.safe_until is None else state
            token = state.token + 1 if answer is UNKNOWN else answer  # the lowest possible one, which no call uses
            return Holder(token, invoked + self._lease) if may_be_free and token > state.token else None
        if state.safe_until is None or arguments != [state.token]:
            return None if answer is True else state
        if answer is False:
            return Holder(state.token) if may_be_free else None
        return Holder(state.token, invoked + self._lease if method == "renew" else None)

    def is_read(self, call: Any) -> bool:
        return False
