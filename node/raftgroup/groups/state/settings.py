"""Settings of the replicated state. They are part of this state, and only a CONFIGURE entry changes them."""

from __future__ import annotations

from typing import Any, NamedTuple

import msgpack

from raftgroup.packing import unpack


class Settings(NamedTuple):
    """Times are in milliseconds of elapsed time, which advances only while the group has a leader."""

    max_sessions: int = 10_000
    max_kept_results: int = 1_024  # results per session that are kept for repeated requests
    max_kept_bytes: int = 128 << 20  # size of these results per session
    max_kept_bytes_of_all: int = 0  # size of the results of all sessions; 0: see ``Shares``
    min_session_timeout_ms: int = 1_000
    max_session_timeout_ms: int = 3_600_000
    max_keys: int = 100_000  # idempotency keys
    max_key_bytes: int = 0  # size of their results; 0: see ``Shares``
    key_lifetime_ms: int = 86_400_000
    version_soak_ms: int = 3_600_000  # time for which all members must support a new version of the state machine
    hold_machine_version: int = 0  # 1: keep the present version of the state machine
    max_sessions_of_one: int = 1_000  # per principal; add new settings at the end, because old snapshots lack them
    max_machine_bytes: int = 0  # memory of the state machine; 0: see ``Shares``
    member_memory: int = 1 << 30  # memory limit of the smallest member, updated by the leader


ALLOWED: dict[str, tuple[int, int]] = {
    "max_sessions": (1, 1_000_000),
    "max_kept_results": (1, 65_536),
    "max_kept_bytes": (1 << 16, 1 << 33),
    "max_kept_bytes_of_all": (0, 1 << 36),
    "min_session_timeout_ms": (100, 3_600_000),
    "max_session_timeout_ms": (1_000, 86_400_000),
    "max_keys": (1, 10_000_000),
    "max_key_bytes": (0, 1 << 36),
    "key_lifetime_ms": (1_000, 30 * 86_400_000),
    "version_soak_ms": (0, 30 * 86_400_000),
    "hold_machine_version": (0, 1),
    "max_sessions_of_one": (1, 1_000_000),
    "max_machine_bytes": (0, 1 << 40),
    "member_memory": (1 << 26, 1 << 50),
}
PROGRAM_BYTES = 128 << 20  # memory of a member without any state


class Shares(NamedTuple):
    """The memory limit of each part of the replicated state, in bytes.

    By default each part gets a fixed share of the smallest member's memory, after subtracting ``PROGRAM_BYTES``.
    Together the shares are about a quarter of it. Writing or restoring a snapshot needs as much again, and the log, the
    feeds and the requests need the rest.
    """

    machine: int
    kept_results: int
    keys: int


def shares(settings: Settings) -> Shares:
    available = max(settings.member_memory - PROGRAM_BYTES, settings.member_memory // 4)
    return Shares(
        settings.max_machine_bytes or available * 3 // 16,
        settings.max_kept_bytes_of_all or available // 16,
        settings.max_key_bytes or available // 32,
    )


def encode_changes(changes: dict[str, int]) -> bytes:
    """Return the body of a CONFIGURE entry. Raises ValueError that names the setting and what is allowed."""
    problem = _problem(changes)
    if problem:
        raise ValueError(problem)
    packed: bytes = msgpack.packb(changes)
    return packed


def changed(settings: Settings, body: bytes) -> Settings | None:
    """Return the settings after a CONFIGURE entry, or None if its body is malformed. Then no member changes them."""
    try:
        changes = unpack(body)
    except Exception:  # noqa: BLE001 - all members must treat malformed bytes in the same way
        return None
    if type(changes) is not dict or _problem(changes):
        return None
    new = settings._replace(**changes)
    return new if new.min_session_timeout_ms <= new.max_session_timeout_ms else None


def restored(values: list[Any]) -> Settings:
    """Return the settings of a snapshot. Raises ValueError if they are out of range or inconsistent."""
    settings = Settings(*values)
    if changed(settings, encode_changes(settings._asdict())) is None:
        raise ValueError("min_session_timeout_ms is greater than max_session_timeout_ms")
    return settings


def _problem(changes: dict[Any, Any]) -> str | None:
    for key, value in changes.items():
        if key not in ALLOWED:
            return f"unknown setting {key!r}; the settings are {', '.join(ALLOWED)}"
        low, high = ALLOWED[key]
        if type(value) is not int or not low <= value <= high:
            return f"{key} must be an integer from {low} to {high}, not {value!r}"
    return None
