"""The invariants of FIX sessions. They compare what gateways write and clients process with the committed log.

- Between two resets, a number is used for one message. A client must reset only after a recovery.
- The connections of a session own its mailbox one after the other.
- Each order is executed at most once, in the order of its client. Each order since the last reset is executed.
- A client processes each report of its trader once, in the order of the log. It may miss reports only directly after a
  News, or a ResetSeqNumFlag that followed neither a Logout nor another such reset. It may get a report again only
  after a reset.

Entries that a recovery has discarded or replaced are exempt.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from itertools import groupby
from typing import TYPE_CHECKING, NamedTuple

from orderbook.addons.fix.codec import Message
from orderbook.book import Execution, MailboxChanged, Rejected, RejectReason, Report, TakenOver, typed
from support.simulation.invariants import InvariantBroken, Invariants

if TYPE_CHECKING:
    from support.simulation.fix.client import FixClient
    from support.simulation.fix.gateway import Connection

EXCUSE = None
_OF_A_TRANSMISSION = (9, 43, 52, 97, 122)


class Received(NamedTuple):
    epoch: int
    recovery: int
    sequence: tuple[int, int]


class FixInvariants:
    def __init__(self, invariants: Invariants) -> None:
        self._invariants = invariants
        self._messages: dict[tuple[str, int, bool, int], list[tuple[int, str]]] = {}
        self._owners: dict[tuple[str, bool], dict[tuple[int, int], Connection]] = defaultdict(dict)
        self._is_recovered: dict[Connection, bool] = {}
        self._replaced = range(0)  # indexes that may have had other entries before the recovery

    def written(self, connection: Connection, messages: Sequence[Message]) -> None:
        """Check all messages, also those that never arrive. A gap fill or a News stands in for others."""
        for message in messages:
            if message.type not in ("4", "B"):
                pairs = zip(message.tags, message.values, strict=True)
                content = [(tag, value) for tag, value in pairs if tag not in _OF_A_TRANSMISSION]
                key = (connection.mailbox.name, connection.epoch, self._is_recovered[connection], message.number)
                if (known := self._messages.setdefault(key, content)) != content:
                    raise InvariantBroken(f"one number is used for two messages: {known} and {content}")

    def answered(self, connection: Connection, results: Sequence[MailboxChanged | Rejected]) -> None:
        name, is_recovered = connection.mailbox.name, bool(self._invariants.recovered_at)
        for result in results:
            if isinstance(result, MailboxChanged):
                owners = self._owners[name, self._is_recovered.setdefault(connection, is_recovered)]
                owners[result.sequence] = connection
            elif result.reason in (RejectReason.WRONG_NUMBER, RejectReason.MALFORMED):
                raise InvariantBroken(f"a command for {name} is rejected: {result}")

    def reports(self) -> list[Report[int]]:
        events = [
            typed(raw, (index, ordinal))
            for index, applied in sorted(self._invariants.answers.items())
            for ordinal, raw in enumerate(applied.events)
        ]
        for takeover in (event for event in events if isinstance(event, TakenOver)):
            self._replaced = range(self._invariants.kept + 1, takeover.sequence[0])
        return [event for event in events if isinstance(event, Report)]

    def check_owners(self) -> None:
        for (name, _), owners in self._owners.items():
            turns = [connection for connection, _ in groupby(owners[sequence] for sequence in sorted(owners))]
            if len(turns) > len(set(turns)):
                raise InvariantBroken(f"two connections own the mailbox {name} at the same time")

    def missing(self, client: FixClient, reports: Sequence[Report[int]]) -> str:
        """Check a client. Return what it is still waiting for, if anything."""
        name, own = client.mailbox.name, [each for each in reports if each.trader == client.mailbox.trader]
        placing = (Execution.NEW, Execution.DUPLICATE)
        executed = [each.client_order_id for each in own if each.execution in placing]
        executed = [id for id in executed if id in client.orders]
        if executed != (once := list(filter(set(executed).__contains__, client.orders))):
            raise InvariantBroken(f"the orders of {name} are repeated or reordered: {executed}, not {once}")
        if waiting := {id for id, epoch in client.orders.items() if epoch == client.epoch} - set(executed):
            return f"the orders {sorted(waiting)} are not executed"
        if not client.mailbox.with_reports:
            return ""
        return self._missing_reports(client, [each.sequence for each in own if each.sequence[0] not in self._replaced])

    def _missing_reports(self, client: FixClient, sequences: list[tuple[int, int]]) -> str:
        name, positions = client.mailbox.name, {sequence: position for position, sequence in enumerate(sequences)}
        expected, is_excused, last = 0, False, Received(-1, 0, (0, 0))
        for each in client.stream:
            if each is EXCUSE:
                is_excused = True
            elif each.recovery or not self._invariants.recovered_at or each.sequence[0] <= self._invariants.kept:
                if each.sequence not in positions:
                    raise InvariantBroken(f"{name} has the report {each}, which is not in the log")
                if each.epoch == last.epoch and each.sequence <= last.sequence:
                    raise InvariantBroken(f"{name} has the report {each} after {last}")
                if positions[each.sequence] > expected and not is_excused:
                    raise InvariantBroken(f"{name} has missed the report {sequences[expected]}")
                if positions[each.sequence] >= expected:
                    expected, is_excused = positions[each.sequence] + 1, False
                last = each
        return "" if is_excused or expected == len(sequences) else f"{name} lacks the report {sequences[expected]}"
