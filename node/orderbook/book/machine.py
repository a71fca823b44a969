"""``OrderBook``: the matching engine as a replicated state machine.

Equal entries produce equal events and state hashes on every node, both compiled and interpreted. The engine has no
clock and does no I/O: expiry uses the log time of the context, and rate limits use its elapsed time. New orders are
accepted until the book uses ``machine_bytes`` of memory.

Each batch first does the work that is due, such as expiring orders, and then executes its commands in order. A TICK
entry has no commands; it continues mass cancels and busy pairs. The work of each step is bounded. An entry may contain
many batches, each with its own budgets. The sessions that an entry closes share one budget. docs/reference/matching.md
has the rules.

Every command produces at least one event. A rejected command changes nothing. If a body is not an array with the
expected number of commands, all of them are rejected.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from orderbook.book.messages.codec import encode_commands, holds_commands
from orderbook.book.messages.commands import (
    CloseAccount,
    Command,
    DefineAsset,
    DefinePair,
    EnableAccounts,
    OpenAccount,
    PairSpec,
    Revoke,
    Suspend,
)
from orderbook.book.messages.constants import NEVER, VERSION
from orderbook.book.messages.queries import OpenOrders, OrderScan, Statistics, Traders
from orderbook.book.messages.raw_events import typed
from orderbook.book.messages.results import CommandResult
from orderbook.book.reads.lists import page_of, scan_orders
from orderbook.book.reads.queries import answer, statistics
from orderbook.book.reads.visibility import visible
from orderbook.book.rules.accounts import broken_invariants
from orderbook.book.rules.finished import kept_objects
from orderbook.book.rules.mass_cancel import clear_session
from orderbook.book.rules.trading import end_step, only_cancels, run_batch, run_tick
from orderbook.book.snapshots.chunks import dump, load
from orderbook.book.state.book import Book
from orderbook.book.state.mailboxes import Key
from orderbook.book.state.orders import LiveOrder, release
from orderbook.book.state.restrictions import Revocations
from raftgroup.state_machine import ApplyContext, RawEvent

_RELEASED_PER_SLICE = 2_000

Restriction = Revoke | Suspend | OpenAccount | CloseAccount


class OrderBook:
    """The state machine. Its arguments become state only when a leader proposes the ``initial_commands``.

    ``assets`` has the decimals of those assets that do not use the default. It needs ``accounts``. The caller
    has confirmed their ``small_supply``; see ``DefineAsset``.
    """

    signature = "orderbook"
    version = VERSION

    def __init__(
        self, pairs: Iterable[PairSpec | str] = (), accounts: bool = False, assets: Mapping[str, int] | None = None
    ) -> None:
        self.accounts = accounts
        self.assets = dict(assets or {})
        self.pairs = tuple(PairSpec(pair) if isinstance(pair, str) else pair for pair in pairs)
        self._book = Book()

    @property
    def state_hash(self) -> int:
        """A hash of all state that can affect later events, 1 .. 2^62 - 1."""
        return self._book.state_hash()

    @property
    def revocations(self) -> Revocations:
        """The revoked tokens."""
        return self._book.revocations

    @property
    def access_version(self) -> tuple[int, int]:
        """A value that changes whenever ``valid_from`` or ``is_closed`` may have another result."""
        return self._book.revocations.checksum, self._book.closed_accounts

    def is_closed(self, name: str) -> bool:
        """Return whether the account of a name was closed. Nodes ask for each request; a query would be slower."""
        trader = self._book.traders.get(name)
        return trader is not None and trader.is_closed

    @property
    def changed_mailboxes(self) -> set[Key]:
        """The mailboxes that have got an item or another owner since the caller cleared this set."""
        return self._book.mailboxes.changed

    @property
    def contested_mailboxes(self) -> set[Key]:
        """The mailboxes that a second session has tried to attach since the caller cleared this set."""
        return self._book.mailboxes.contested

    def fresh(self) -> OrderBook:
        """Return an empty book with the same configuration."""
        return OrderBook(self.pairs, self.accounts, self.assets)

    def visible(self, events: Sequence[RawEvent], start: int, principal: str, role: int) -> Sequence[RawEvent | None]:
        """Return ``events[start:]`` as ``principal`` may see them; see ``visibility``."""
        return visible(events, start, principal, role)

    def result(self, events: Sequence[tuple[tuple[int, int], RawEvent]]) -> CommandResult[int]:
        """Return the result of one command from its (sequence, raw event) pairs."""
        return CommandResult([typed(raw, sequence) for sequence, raw in events])

    def encode(self, commands: Sequence[Command]) -> bytes:
        return encode_commands(commands)

    def holds(self, body: bytes, count: int) -> bool:
        """Return whether a client's body may enter the log as ``count`` commands."""
        return self._book.commands.is_plain(body, count) or holds_commands(body, count)

    def is_urgent(self, body: bytes, count: int) -> bool:
        """Return whether a batch only cancels orders. An overloaded member rejects it last."""
        return only_cancels(self._book.commands, body, count)

    def valid_from(self, principal: str) -> int:
        """Return the first ``iat`` with which a token of this name is not revoked."""
        return self._book.revocations.valid_from(principal)

    def initial_commands(self) -> list[bytes]:
        commands: list[Command] = [EnableAccounts()] if self.accounts else []
        commands += [DefineAsset(asset, decimals, small_supply=True) for asset, decimals in self.assets.items()]
        commands += [DefinePair(replace(pair, revision=0)) for pair in self.pairs]
        return [encode_commands([command]) for command in commands]

    def apply(self, context: ApplyContext, body: bytes, count: int) -> Sequence[RawEvent]:
        """Execute a batch. Any bytes are allowed; an exception is a bug, and the node must stop."""
        return run_batch(
            self._book, body, count,
            context.index, context.now_ms, context.elapsed_ms,
            context.principal, context.role, context.issued != 0, context.session, context.machine_bytes,
        )  # fmt: skip

    def tick(self, context: ApplyContext) -> Sequence[RawEvent]:
        """Expire due orders, run timers, and continue mass cancels and busy pairs."""
        book = self._begin(context)
        run_tick(book)
        return end_step(book)

    def next_deadline(self) -> int | None:
        """Return the log time in ms at which ``tick`` has work, or None."""
        return self._book.next_deadline()

    def next_timeout(self) -> int | None:
        """Return the elapsed time in ms at which ``tick`` has work, or None."""
        earliest = self._book.timers.earliest
        return None if earliest == NEVER else earliest

    def session_closed(self, context: ApplyContext, cancel: bool) -> Sequence[RawEvent]:
        """Handle the end of the context's session: release its mailboxes, and with ``cancel``, cancel its orders."""
        book = self._begin(context)
        book.mailboxes.detach(context.session)
        if cancel:
            clear_session(book, context.session)
        return end_step(book)

    def counters(self) -> tuple[int, ...]:
        """Return the highest assigned order id, and the highest trade id of any pair."""
        return self._book.counters()

    def taken_over(self, context: ApplyContext, counters: Sequence[int], predecessors: int) -> Sequence[RawEvent]:
        """Skip ids for a new incarnation. A book with accounts then awaits ``ResumeAfterTakeover``."""
        book = self._begin(context)
        book.take_over(counters, predecessors)
        return book.end()

    def restrictions_since(self, earlier: OrderBook) -> list[bytes]:
        return [encode_commands([command]) for command in self.lost_restrictions(earlier)]

    def lost_restrictions(self, earlier: OrderBook) -> list[Restriction]:
        """Return the commands that give the book ``earlier`` the revocations, suspensions and freezes of this one.

        They only add restrictions. A suspension or a freeze that has ended since ``earlier`` stays in force there. A
        closed name whose account ``earlier`` lacks is closed there too, so that another person cannot get the name.

        If ``earlier`` still has the account, it may have balances and orders, and cannot be closed. Its holder then
        loses access by a revocation and a suspension. A freeze would keep the wallet from repeating the last payout.
        """
        book, old = self._book, earlier._book
        closed = sorted(name for name, each in book.traders.items() if each.is_closed and not earlier.is_closed(name))
        reopened = [name for name in closed if old.trader_named(name).has_account]
        revoked = [name for name, since in book.revocations.by_name.items() if since > old.revocations.valid_from(name)]
        commands: list[Restriction] = [Revoke(name) for name in sorted({*revoked, *reopened})]
        for trader, suspension in sorted(book.suspensions.by_trader.items()):
            adds_freeze = suspension.freeze_withdrawals and not old.suspensions.is_frozen(trader)
            if adds_freeze or trader not in old.suspensions.by_trader:
                commands.append(Suspend(trader, reason=suspension.reason, freeze_withdrawals=adds_freeze))
        for name in closed:
            if not old.trader_named(name).has_account:
                commands += [OpenAccount(name), CloseAccount(name)]
            elif name not in book.suspensions.by_trader and name not in old.suspensions.by_trader:
                commands.append(Suspend(name, reason="the account was closed before a restore"))
        return commands

    def query(self, query: Any) -> Any:
        """Answer a query, such as ``TopOfBook`` or ``Orders``. Raises ValueError for anything else."""
        if isinstance(query, Traders | OpenOrders):
            return page_of(self._book, query)
        if isinstance(query, OrderScan):
            return scan_orders(self._book, query)
        return answer(self._book, query)

    def broken_invariants(self) -> list[str]:
        """Answer ``BrokenInvariants`` for the check that the group makes with each snapshot."""
        try:
            return broken_invariants(self._book)
        except LookupError as error:  # an exception would prevent all further snapshots
            return [f"an order or a withdrawal needs a balance that does not exist: {error!r}"]

    def statistics(self) -> Statistics:
        """Return the counters for metrics."""
        return statistics(self._book)

    def snapshot(self) -> Iterator[bytes]:
        """Yield the state in chunks of at most 64 KiB. The book must not change meanwhile."""
        return dump(self._book)

    def restore(self, chunks: Iterable[bytes]) -> Iterator[None]:
        """Replace the state by a snapshot. Yields every few milliseconds.

        Queries use the old state until the new one is complete. Raises ValueError if the snapshot is invalid.
        """
        book = Book()
        try:
            yield from load(book, chunks)
            book, self._book = self._book, book
            yield from _release(book)
        finally:  # after an interruption, free the partial new state or the rest of the old one
            for _ in _release(book):
                pass

    def __del__(self) -> None:
        for _ in _release(self._book):
            pass

    def _begin(self, context: ApplyContext) -> Book:
        self._book.begin(context.index, context.now_ms, context.elapsed_ms, context.machine_bytes)
        return self._book


def _release(book: Book) -> Iterator[None]:
    """Free an unused book in slices. Its orders form reference cycles that garbage collection does not find."""
    for pair in book.pairs.values():
        pair.stops.discard()
    while book.reserved.discard():
        yield
    while book.kept.traders:  # kept orders first, because ``release`` clears the lists of a trader
        orders: list[LiveOrder] = []
        while book.kept.traders and len(orders) < _RELEASED_PER_SLICE:
            orders += kept_objects(book.kept.traders.pop())
        release(orders)
        yield
    while book.orders or book.expiries:
        release(book.orders.take(_RELEASED_PER_SLICE))
        del book.expiries[-_RELEASED_PER_SLICE:]
        yield
    while book.directory.discard(_RELEASED_PER_SLICE):
        yield
    while book.traders:
        for _ in range(min(len(book.traders), _RELEASED_PER_SLICE)):
            book.traders.popitem()
        yield
