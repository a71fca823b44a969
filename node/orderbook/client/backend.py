"""Connect the methods of a client, which use decimals, to a backend, which counts in ticks, lots and units.

The backend is a group (``transport.remote``) or a book in this process (``orderbook.exchange``). To convert numbers,
the client caches the *listing*: the pairs with their *steps* (tick and lot), and the assets with their decimals.

Suppose that ETH/USDC has a tick of 0.01 and a lot of 0.001.
Then ``place("bid", "ETH/USDC", "2", "3005.00")`` does this:

1. It takes the command lock, so that later commands can't overtake it while it waits in step 2.
2. It looks up the pair, and reads the listing if the pair is not cached yet.
3. It submits an order of 2,000 lots at 300,500 ticks, and releases the lock. It waits for the answer without the lock,
   so that many orders can be in flight.
4. It converts the events of the answer to decimals. If they are a rejection, it raises CommandRejected.

The cached listing can be outdated in two ways:

- A pair or an asset is new. The client reads the listing again whenever it meets a name that it doesn't have.
- A pair was delisted and listed again, perhaps with other steps. Each event, order and book names the *revision* of its
  pair, so the client reads the listing again when it meets a new revision. A command names the revision too, and the
  book rejects an outdated one.
"""

from __future__ import annotations

import asyncio
import secrets
from collections.abc import Awaitable, Callable, Iterable, Mapping, Sequence
from contextlib import suppress
from contextvars import ContextVar
from decimal import Decimal
from typing import Any, Literal, Protocol

from orderbook.book import (
    Command,
    CommandResult,
    FindOrder,
    Move,
    PairDefined,
    Rejected,
    RejectReason,
)
from orderbook.client.arguments import check_selection, checks_arguments
from orderbook.client.errors import CommandRejected, GroupError, OutcomeUnknown, Unavailable, Unreachable, advice_for
from orderbook.client.mistyped_names import describe_missing_account
from orderbook.client.pairs import Listing, Pair, PairSteps, Step
from orderbook.client.streams import Items
from orderbook.protocol.feed_frames import FeedKind
from orderbook.protocol.market_data import EventSequence, ResumeToken

Consistency = Literal["strong", "weak"]
Start = ResumeToken | EventSequence | None
Result = CommandResult[Decimal]
Document = dict[str, Any]

# When the call that holds the command lock began. All its waits share one timeout, which counts from this time.
call_started: ContextVar[float | None] = ContextVar("call_started", default=None)


class Backend(Protocol):
    """A group, or a book in this process. All numbers are ticks, lots and units."""

    def submit(self, commands: Sequence[Command], key: str | None) -> Awaitable[list[CommandResult[int]]]:
        """Execute commands, and return the result of each.

        Commands without an idempotency key are executed in the order of the calls. With a key, pass only one command.
        """
        ...

    async def settle(self) -> None:
        """Wait until the commands that were submitted without a key have ended, and those of abandoned calls."""
        ...

    async def wait_for_abandoned(self, key: str | None) -> None:
        """Wait for the commands of abandoned calls that a new command with this key, or with none, could overtake."""
        ...

    async def query(self, query: Any, consistency: Consistency) -> tuple[Any, int]:
        """Answer a query of the book, and return the log index of the answer too. An empty trader is the principal."""
        ...

    async def listing(self, consistency: Consistency) -> Listing: ...

    async def history(self, table: str, parameters: Mapping[str, Any], limit: int | None) -> Iterable[Document]:
        """Return rows of /v1/history/``table``, oldest first: the last ``limit``, or the first from ``start_ms``."""
        ...

    async def has_all_trades(self, pair: str, trader: str, start_ms: int | None) -> bool:
        """Return whether the history has every trade of a trader, or every one from ``start_ms`` on."""
        ...

    async def withdrawals(self, trader: str) -> Document:
        """Return the answer of /v1/withdrawals, with all its pages. For an admin, an empty trader means all."""
        ...

    async def transfer(self, reference: str, wait: float) -> Document:
        """Return the answer of /v1/transfer. Wait at most ``wait`` seconds until an open request is payable."""
        ...

    def new_reference(self) -> str: ...

    async def subscribe(self, kind: FeedKind, pair: str | None, start: Start, trader: str | None = None) -> Items: ...

    def principal(self) -> str: ...

    def version_note(self) -> str:
        """Return the end of an error message that names the versions of the client and the node, if they differ."""
        ...

    async def sleep(self, seconds: float) -> None: ...

    def time_ms(self) -> int: ...

    def monotonic(self) -> float:
        """Return the seconds of the clock for timeouts."""
        ...


class _CommandLock:
    """A fair lock, so that commands keep their order while one of them waits for a read or for its answer.

    If the holder of the lock finds the group unavailable, the commands that already wait for the lock fail too.
    Otherwise each of them would wait for a whole timeout, one after the other.
    """

    def __init__(self, backend: Backend) -> None:
        self._backend = backend
        self._lock = asyncio.Lock()
        self._outages = 0
        self._last_problem = ""

    async def __aenter__(self) -> None:
        outages_before, started = self._outages, self._backend.monotonic()
        await self._lock.acquire()
        if self._outages != outages_before:
            self._lock.release()
            raise Unreachable({"not sent, because an earlier call has failed": self._last_problem}, "")
        call_started.set(started)

    async def __aexit__(self, kind: object, error: BaseException | None, trace: object) -> None:
        call_started.set(None)
        if error is not None and isinstance(error, Unavailable | OutcomeUnknown):
            self._outages, self._last_problem = self._outages + 1, str(error)
        self._lock.release()


@checks_arguments
class BaseClient:
    """The base of all clients. It sends commands and queries to a backend, and converts the answers to decimals."""

    def __init__(self, backend: Backend, trader: str) -> None:
        self._trader = trader
        self._backend = backend
        self._listing = Listing()
        self._command_lock = _CommandLock(backend)

    @property
    def trader(self) -> str:
        """The name of this client in fills and orders: the argument ``trader``, or else the subject of the token."""
        return self._trader or self._backend.principal()

    async def pairs(self, *, delisted: bool = False, consistency: Consistency = "strong") -> dict[str, Pair]:
        """Return the pairs by name, in the order of their definition. ``delisted`` adds the delisted ones."""
        self._listing = await self._backend.listing(_checked(consistency))
        return {name: pair for name, pair in self._listing.pairs.items() if delisted or not pair.delisted}

    async def _run(
        self, command: Command | Callable[[], Awaitable[Command]], key: str | None, pair: str = ""
    ) -> Result:
        """Submit a command in the order of the calls, and return its result in decimals. Raises CommandRejected.

        If the command needs the listing, pass a function that creates it. The function runs with the command lock.
        It raises ValueError if a number is not a multiple of its step. The cached steps of ``pair`` may be the cause,
        so this method then reads the listing and calls the function once more.
        """
        async with self._command_lock:
            try:
                created = await command() if callable(command) else command
            except ValueError:
                if not (callable(command) and pair in self._listing.pairs):
                    raise
                await self.pairs(consistency="weak")
                created = await command()
            results = self._backend.submit([created], key)
        return await self._result_in_decimals(created, (await results)[0])

    async def _run_with_new_key(self, command: Command, advice: str = "") -> Result:
        """Execute an administrative command or a transfer. The caller must hold the command lock.

        The command gets a new idempotency key. So it needs no session, and also works while the group has no capacity
        for further sessions. A command with a key could overtake those of the session, so this waits for them first.

        The user never sees the key. ``advice`` replaces it in an OutcomeUnknown, and says how to retry safely.
        """
        await self._backend.settle()
        key = secrets.token_hex(16)
        try:
            [result] = await self._backend.submit([command], key)
        except OutcomeUnknown as error:
            raise OutcomeUnknown(str(error).removesuffix(advice_for(key)) + advice) from error
        return await self._result_in_decimals(command, result)

    async def _result_in_decimals(self, command: Command, result: Any) -> Result:
        """Convert the events of a result to decimals, and return the result. Raises CommandRejected."""
        for event in result.events:
            if type(event) is PairDefined or not self._listing.convert(event):
                await self._convert_after_change(event)
        if result.rejected is not None:
            if result.rejected.reason is RejectReason.MALFORMED:  # an older node may not know the command
                result.rejected.message = (result.rejected.message + self._backend.version_note()).removeprefix("; ")
            if result.rejected.reason is RejectReason.WRONG_REVISION:
                self._listing = Listing()  # the next order reads the new steps
            if result.rejected.reason is RejectReason.INSUFFICIENT_FUNDS:
                await self._explain_missing_account(command, result.rejected)
            raise CommandRejected(result)
        return result  # type: ignore[no-any-return]

    async def _explain_missing_account(self, command: Command, rejected: Rejected) -> None:
        """Extend the message if the funds are missing because an admin or a wallet has mistyped a name."""

        async def query(question: Any) -> Any:
            return (await self._ask(question, "weak"))[0]

        if isinstance(command, Move):
            payers = [movement.from_trader for movement in command.movements]
        else:
            payers = [rejected.trader]
        with suppress(GroupError):  # a failed read must not hide the rejection
            for payer in dict.fromkeys(payers):
                if payer != self._backend.principal() and (missing := await describe_missing_account(query, payer)):
                    rejected.message += f". {missing}"
                    return

    async def _convert_after_change(self, event: Any) -> None:
        """Convert an event that needs a new listing.

        If the listing can't be read, this raises OutcomeUnknown. Unavailable would tell the caller to send a command
        again that was already executed.
        """
        try:
            await self._in_decimals(event)
        except GroupError as error:
            raise OutcomeUnknown(f"the command was executed, but its pair could not be read: {error}") from error

    async def _ask(self, query: Any, consistency: Consistency) -> tuple[Any, int]:
        """Return the unconverted answer to a query, and the log index of the answer."""
        check_selection(query._asdict() if hasattr(query, "_asdict") else {})
        return await self._backend.query(query, _checked(consistency))

    async def _rows(self, query: Any, consistency: Consistency) -> list[Any]:
        """Return the orders or fills that answer a query, in decimals."""
        rows, _ = await self._ask(query, consistency)
        return await self._all_in_decimals(rows)

    async def _all_in_decimals(self, rows: list[Any]) -> list[Any]:
        return [await self._in_decimals(row) for row in rows]

    async def _in_decimals(self, record: Any) -> Any:
        """Convert an event, an order or a balance in place, and return it. Read the listing first if necessary."""
        if type(record) is PairDefined and self._listing.has_other_steps(record):
            await self.pairs()
        if not self._listing.convert(record) and not await self._reload_until(lambda: self._listing.convert(record)):
            raise GroupError(f"the group no longer has the pair or the asset of {record}")
        return record

    async def _reload_until(self, is_listed: Callable[[], bool]) -> bool:
        """Read the listing again for a name that is new to this client, and return whether it is listed now.

        A weak read is fast, but a node that lags may not have the name either. A strong read then decides.
        """
        await self.pairs(consistency="weak")
        if is_listed():
            return True
        await self.pairs()
        return is_listed()

    async def _pair(self, name: str) -> Pair:
        """Return a cached pair. Its limits and steps may be outdated. Raises ValueError for an unknown name."""
        if name not in self._listing.pairs and not await self._reload_until(lambda: name in self._listing.pairs):
            raise ValueError(f"unknown pair {name}; the group has: {', '.join(self._listing.pairs) or 'none'}")
        return self._listing.pairs[name]

    async def _steps(self, pair: str, revision: int) -> PairSteps:
        """Return the steps of a revision that the group has named."""
        if self._listing.steps(pair, revision) is None:
            await self._reload_until(lambda: self._listing.steps(pair, revision) is not None)
        if (steps := self._listing.steps(pair, revision)) is None:
            raise GroupError(f"the group no longer has revision {revision} of {pair}")
        return steps

    async def _checked_pair(self, pair: str | None) -> str | None:
        """Check the optional argument ``pair`` of a method, and return it. Raises ValueError for an unknown name."""
        return None if pair is None else (await self._pair(pair)).name

    async def _asset(self, name: str) -> Step:
        """Return the smallest unit of an asset. Raises ValueError for an unknown name."""
        if name not in self._listing.assets and not await self._reload_until(lambda: name in self._listing.assets):
            known = ", ".join(self._listing.assets) or "none; it needs --accounts spot, or Exchange(accounts=True)"
            raise ValueError(f"unknown asset {name}; the group has: {known}")
        return self._listing.assets[name]

    async def _pair_of(self, id: int | str, trader: str, pair: str | None) -> PairSteps:
        """Return the steps of an order. They are needed to convert the numbers of an amend or a cancel.

        If the group doesn't have the order, this returns the pair that the caller has named. Without such a name, it
        raises the same CommandRejected as the book would.
        """
        await self._backend.settle()  # the order may be in flight
        order, index = await self._ask(FindOrder(id, trader or self._trader), "strong")
        if order is None or isinstance(order, int):  # an int is the id of an order that is no longer kept
            if pair is not None:
                await self.pairs()
                return await self._pair(pair)
            number, reason = id if isinstance(id, int) else 0, RejectReason.UNKNOWN_ORDER
            rejected = Rejected(
                number, reason, trader or self._trader, "", self._backend.time_ms(), sequence=(index, 0)
            )
            raise CommandRejected(CommandResult([rejected]))
        if pair not in (None, order.pair):
            raise ValueError(f"order {id} belongs to {order.pair}, not to {pair}")
        return await self._steps(order.pair, order.revision)


def _checked(consistency: Consistency) -> Consistency:
    if consistency not in ("strong", "weak"):
        raise ValueError(f'consistency must be "strong" or "weak", not {consistency!r}')
    return consistency
