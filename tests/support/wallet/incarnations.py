"""Incarnations of a group as books in this process, and a client that a test moves between them."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from copy import deepcopy
from dataclasses import replace
from types import SimpleNamespace
from typing import Any

from orderbook import ApiRejected
from orderbook.book import Command, CommandResult, FindTransfer, Limits, References, Withdrawals
from orderbook.client.backend import Document
from orderbook.client.trading import AsyncTrading
from orderbook.exchange import START_MS, _Engine
from orderbook.protocol.payable import transfer_document, withdrawal_document


class Incarnation(_Engine):
    """It archives only when a test says so, or when a caller waits for a request."""

    def __init__(self, name: str) -> None:
        super().__init__(START_MS)
        self.name = name
        self.archived = self.fork()
        self.is_fenced = False
        self.is_demoted = False
        self.has_seen_archive = True  # since the start of the node
        self.origin: SimpleNamespace | None = None

    def fork(self) -> _Engine:
        """Return a copy of the book and the log."""
        other = _Engine(START_MS)
        other.__setstate__(deepcopy(self.__getstate__()))
        return other

    @property
    def safe_index(self) -> int:
        return len(self.archived.entries) if self.has_seen_archive and not self.is_demoted else 0

    def archive(self) -> None:
        if not self.is_fenced:
            self.archived = self.fork()

    def successor(self, state: _Engine | None = None) -> Incarnation:
        """Fence this incarnation, and take over from its archive, or from an earlier ``fork``."""
        self.is_fenced = True
        start, new = deepcopy(state or self.archived), Incarnation(self.name + "+")
        new.machine, new.entries, new.now_ms = start.machine, start.entries, self.now_ms
        new.machine.taken_over(new._context(), (), 1)
        new.archive()
        return new

    def restore_volumes(self, backup: _Engine) -> None:
        """Return to an earlier ``fork`` as the same incarnation, as a group without an archive can."""
        copy = deepcopy(backup)
        self.machine, self.entries = copy.machine, copy.entries
        self.archive()

    async def submit(self, commands: Sequence[Command], key: str | None) -> list[CommandResult[int]]:
        if self.is_demoted:
            raise ApiRejected(409, {"code": "demoted"})
        return [replace(result, incarnation=self.name) for result in await super().submit(commands, key)]

    async def withdrawals(self, trader: str) -> Document:
        rows = [withdrawal_document(each, self.safe_index) for each in self.machine.query(Withdrawals(trader))]
        return {"incarnation": self.name, "withdrawals": rows}

    async def transfer(self, reference: str, wait: float) -> Document:
        if wait:
            self.archive()
        found = transfer_document(self.machine.query(FindTransfer(reference)), self.safe_index)
        if found and found["withdrawal"] and not found["withdrawal"]["payable"]:
            await self.sleep(wait)
        return {"incarnation": self.name, "transfer": found}


class MovableClient(AsyncTrading):
    """Sends its calls to ``group``. Each first calls ``before_call``, which may replace the group."""

    def __init__(self, group: Incarnation) -> None:
        self.group = group
        self.before_call: Callable[[], None] = lambda: None
        super().__init__(_Forward(self), "")

    async def status(self, consistency: str) -> SimpleNamespace:
        self.before_call()
        group = self.group
        indexes = {"applied": len(group.entries), "safe_index": group.safe_index}
        state = {"horizon_ms": group.machine.query(References()).horizon_ms}
        state |= {"demotion": group.is_demoted or None, "origin": group.origin}
        names = {"incarnation": group.name, "venue_id": group.name.rstrip("+")}
        return SimpleNamespace(awaits_resume=group.machine.query(Limits()).awaits_resume, **names, **indexes, **state)


class _Forward:
    def __init__(self, client: MovableClient) -> None:
        self._client = client

    def __getattr__(self, name: str) -> Any:
        if name in ("submit", "withdrawals", "transfer"):
            self._client.before_call()
        return getattr(self._client.group, name)
