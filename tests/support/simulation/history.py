"""The log check: compares the histories of the clients with the log of the group.

The log gives each write an index. The histories are linearizable if the order of the indexes agrees with real time, and
each answer matches the state at its index.

A recovery from a lost majority may lose entries. Requests that began before it are checked only if their entries were
kept.
"""

from __future__ import annotations

import math
from typing import TYPE_CHECKING, Any

import msgpack

from orderbook.book import EventKind, OrderBook
from raftgroup.sessions.state import Outcome
from support.linearizability.real_time import Timed, contradiction
from support.simulation.client import Client, Read, Status, Write, WriteMode
from support.simulation.invariants import InvariantBroken, Invariants
from support.simulation.machine import RecordingMachine, Run

if TYPE_CHECKING:
    from support.simulation.world import World


class HistoryBroken(InvariantBroken):
    """A client received a wrong answer."""


def check_histories(world: World) -> None:
    """Check all histories. All members must have the same state by now."""
    leader = world.leader()
    assert leader is not None and leader.replica is not None
    machine = leader.replica.state.machine
    assert isinstance(machine, RecordingMachine)
    runs: dict[bytes, list[Run]] = {}
    for run in machine.runs:
        runs.setdefault(run.digest, []).append(run)
    recovered_at, kept = world.invariants.recovered_at, world.invariants.kept
    revoked_at = _revocations(world.invariants) if isinstance(machine.inner, OrderBook) else {}
    for client in world.clients:
        for write in client.writes:
            if write.mode is WriteMode.REUSED_KEY and recovered_at:
                continue  # the recovery may have discarded the reused key
            if write.invoked <= recovered_at and (write.status is not Status.ANSWERED or write.index > kept):
                continue
            _check_write(write, runs.get(write.digest, []), world.invariants)
            _check_token(write, runs.get(write.digest, []), revoked_at.get(client.name))
        _check_session_order(client, runs)
        for read in client.reads:
            if read.index >= 0 and not (read.invoked <= recovered_at and read.index > kept):
                _check_read(read, world.invariants)
    for began, ended in ((-1.0, recovered_at), (recovered_at, math.inf)):
        _check_real_time(world.clients, began, ended)


def _check_write(write: Write, runs: list[Run], invariants: Invariants) -> None:
    if len(runs) > 1:
        raise HistoryBroken(f"{write} was executed {len(runs)} times: {runs}")
    if write.status is Status.OPEN:
        raise HistoryBroken(f"{write} was never answered")
    if write.status is Status.UNAVAILABLE and runs:
        raise HistoryBroken(f"{write} was executed, although it failed with Unavailable")
    if write.mode is WriteMode.REUSED_KEY:
        _check_reused_key(write, runs)
        return
    if write.status is Status.REFUSED and write.outcome is not Outcome.REVOKED:  # clients send only valid requests
        raise HistoryBroken(f"{write} was rejected; executions: {runs}")
    if write.status is Status.ANSWERED:
        if not runs:
            raise HistoryBroken(f"{write} was answered, and is in no log")
        if runs[0].index != write.index:
            raise HistoryBroken(f"{write} was executed at {runs[0].index}")
        ran = invariants.results[write.index][write.digest]
        if not _equal(write.events, ran.events[ran.start :]):
            raise HistoryBroken(f"{write} has an answer that differs from its result: {ran}")
        published = invariants.answers[write.index].events[write.ordinal : write.ordinal + len(write.events)]
        if not _equal(write.events, published):
            raise HistoryBroken(f"{write} names a sequence at which the entry has {published}")


def _revocations(invariants: Invariants) -> dict[str, int]:
    """Return for each revoked name the index of its first revocation."""
    first: dict[str, int] = {}
    for index, applied in sorted(invariants.answers.items()):
        for event in applied.events:
            if event[0] == EventKind.TOKENS_REVOKED:
                first.setdefault(event[2], index)
    return first


def _check_token(write: Write, runs: list[Run], revoked_at: int | None) -> None:
    """Check that a revocation rejects the later plain writes of its client, and no others."""
    has_revoked_token = write.mode is WriteMode.PLAIN and revoked_at is not None
    if write.outcome is Outcome.REVOKED and (runs or not has_revoked_token):
        raise HistoryBroken(f"{write} was rejected as revoked; executions: {runs}")
    if has_revoked_token and runs and revoked_at is not None and runs[0].index > revoked_at:
        raise HistoryBroken(f"{write} was executed at {runs[0].index}, after its revocation at {revoked_at}")


def _check_reused_key(write: Write, runs: list[Run]) -> None:
    """Check that different commands under a used key were not executed."""
    refused = write.status is Status.REFUSED and write.outcome is Outcome.KEY_REUSED
    if runs or not (refused or write.status in (Status.OUTCOME_UNKNOWN, Status.UNAVAILABLE)):
        raise HistoryBroken(f"{write} reused a key and was not rejected: {runs}")


def _check_session_order(client: Client, runs: dict[bytes, list[Run]]) -> None:
    """Check that the writes of each session were executed in the order of their submission."""
    last: dict[int, tuple[int, int]] = {}
    for write in client.writes:
        for run in runs.get(write.digest, []) if write.mode is WriteMode.SESSION else ():
            position, number = last.get(run.session, (-1, -1))
            if run.position <= position:
                raise HistoryBroken(f"{client.name}'s {write.number} ran at {run.index}, before its {number}")
            last[run.session] = (run.position, write.number)


def _check_read(read: Read, invariants: Invariants) -> None:
    if read.index < read.min_index:
        raise HistoryBroken(f"{read} asked for {read.min_index} at least")
    if read.index > invariants.last_committed:
        raise HistoryBroken(f"{read} saw uncommitted state; the commit index is {invariants.last_committed}")
    expected = invariants.observed(read.index)
    if expected is not None and not _equal(read.value, expected):
        raise HistoryBroken(f"{read} differs from the state at its index: {expected}")


def _check_real_time(clients: list[Client], after: float, before: float) -> None:
    """Check that each write and strong read is ordered after all operations that ended before it began."""

    def within(each: Write | Read) -> bool:
        return after < each.invoked and each.returned <= before

    writes = [each for client in clients for each in client.writes if each.status is Status.ANSWERED and within(each)]
    reads = [each for client in clients for each in client.reads if each.strong and each.index >= 0 and within(each)]
    timed = [Timed(each.invoked, each.returned, each.index, False, str(each)) for each in writes]
    timed += [Timed(each.invoked, each.returned, each.index, True, str(each)) for each in reads]
    if (found := contradiction(timed)) is not None:
        raise HistoryBroken(found)


def _equal(one: Any, other: Any) -> bool:
    """Compare two values, treating tuples and lists alike."""
    return bool(msgpack.packb(one) == msgpack.packb(other))
