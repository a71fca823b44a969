"""Wait until a stream has subscribers, or is subscribed: ``await stream.when().subscribed().minimum_of(2)``."""

from __future__ import annotations

from collections.abc import Callable, Generator
from typing import Any

from raftgroup.runtime import Conditions


class Subscribed:
    """Await it directly to wait for one subscription, or ``minimum_of`` to wait for several."""

    def __init__(
        self,
        conditions: Conditions,
        count: Callable[[], int],
        timeout: float | None,
        what: str,
        error: Callable[[], Exception | None],
    ) -> None:
        self._conditions = conditions
        self._count = count
        self._timeout = timeout
        self._what = what
        self._error = error

    def __await__(self) -> Generator[Any, None, None]:
        return self.minimum_of(1).__await__()

    async def minimum_of(self, number: int) -> None:
        """Wait for ``number`` subscriptions.

        Raises TimeoutError after the timeout that was passed to ``when``, or the error of the stream if it has failed.
        """

        def is_over() -> bool:
            return self._count() >= number or self._error() is not None

        await self._conditions.until(is_over, self._timeout, self._what)
        error = self._error()
        if error is not None and self._count() < number:
            raise error


class StreamWhen:
    """Returned by ``when`` of producers, consumers and feeds."""

    def __init__(
        self,
        conditions: Conditions,
        count: Callable[[], int],
        timeout: float | None,
        what: str,
        error: Callable[[], Exception | None] = lambda: None,
    ) -> None:
        self._subscribed = Subscribed(conditions, count, timeout, what, error)

    def subscribed(self) -> Subscribed:
        return self._subscribed
