"""Splits the commands of a call into batches, and the answers of the batches into the results of the commands."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

from raftgroup.sessions.envelope import MAX_BODY_BYTES
from raftgroup.sessions.errors import CommandFailed
from raftgroup.sessions.state import Result
from raftgroup.state_machine import ByteStateMachine, RawEvent

Sequenced = list[tuple[tuple[int, int], RawEvent]]  # the events of one command, each with its sequence


def in_batches(machine: ByteStateMachine, commands: Sequence[Any], most: int) -> Iterator[tuple[int, bytes]]:
    """Yield the count and the body of batches that have up to ``most`` commands and fit into a log entry."""
    for start in range(0, len(commands), most):
        batch = commands[start : start + most]
        body = machine.encode(batch)
        if len(body) <= MAX_BODY_BYTES:
            yield len(batch), body
        elif len(batch) > 1:
            yield from in_batches(machine, batch, len(batch) // 2)
        else:
            raise ValueError(f"a command can have at most {MAX_BODY_BYTES} bytes, not {len(body)}")


def results_of(machine: ByteStateMachine, commands: list[Sequenced]) -> list[Any]:
    """Return the result of each command. If some have failed, raise the first failure with all results."""
    results: list[Any] = []
    first: CommandFailed | None = None
    for position, events in enumerate(commands):
        try:
            results.append(machine.result(events))
        except CommandFailed as error:
            error.position, error.results = position, results
            results.append(error)
            first = first or error
    if first is not None:
        if len(results) > 1:
            first.add_note(f"The command is at position {first.position}; see `results` for the others.")
        raise first
    return results


def by_command(result: Result, count: int) -> list[Sequenced]:
    """Return the events of each command of a batch."""
    results: list[Sequenced] = [[] for _ in range(count)]
    for ordinal, event in enumerate(result.events[result.start :], result.ordinal + result.start):
        if event[1] >= 0:
            results[event[1]].append(((result.log_index, ordinal), event))
    return results
