"""The linearizability check: searches for an order of all operations that explains the clients' answers.

Unlike ``history``, it doesn't use the log. It needs only the times of the operations and a model of the state machine.
It runs for workloads with a ``ModelAdapter``. These don't depend on log time, which clients can't observe.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

from support.linearizability.checker import UNKNOWN, Operation, Undecided, linearize
from support.linearizability.models import Observed
from support.simulation.client import Client, Status, WriteMode
from support.simulation.machine import ModelAdapter


def history_of(clients: Iterable[Client], adapter: ModelAdapter) -> list[Operation]:
    """Return the operations that may have been executed. Those with an unknown outcome have no end time."""
    history: list[Operation] = []
    for client in clients:
        for write in client.writes:
            if write.mode is WriteMode.REUSED_KEY:
                continue
            call = adapter.call_of(write.body)
            if write.status is Status.ANSWERED:
                answer = adapter.answer_of(write.events)
                history.append(Operation(client.name, call, answer, write.invoked, write.returned))
            elif write.status is Status.OUTCOME_UNKNOWN:
                history.append(Operation(client.name, call, UNKNOWN, write.invoked))
        for read in client.reads:
            if read.strong and read.index >= 0:
                seen = adapter.seen(read.value)
                history.append(Operation(client.name, Observed(), seen, read.invoked, read.returned))
    return history


def check_black_box(clients: Iterable[Client], adapter: ModelAdapter) -> dict[str, int]:
    """Check the history and return statistics. Raises NotLinearizable."""
    history: list[Any] = history_of(clients, adapter)
    try:
        linearize(history, adapter.model)
    except Undecided:
        return {"histories undecided": 1}
    return {"histories explained": 1, "operations explained": len(history)}
