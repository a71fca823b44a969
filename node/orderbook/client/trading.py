"""The methods that ``AsyncClient``, ``Client`` and ``Exchange`` share. They convert decimals, and call a backend."""

from __future__ import annotations

from collections.abc import Iterable
from decimal import Decimal
from typing import Any, Literal
from uuid import UUID

from orderbook.book import (
    AmendOrder,
    Balances,
    CancelAll,
    CancelAllAfter,
    CancelOrder,
    ChangePair,
    Command,
    CommandResult,
    DefineAsset,
    DefinePair,
    DelistPair,
    Event,
    Fill,
    Fills,
    FindOrder,
    FinishedOrders,
    Halt,
    HaltPair,
    Order,
    Orders,
    OrderState,
    OrderType,
    PlaceOco,
    PlaceOrder,
    Resume,
    ResumeAfterTakeover,
    ResumePair,
    SelfTrade,
    Side,
    TimeInForce,
    TopOfBook,
    Transferred,
)
from orderbook.book.messages.constants import DEFAULT_DECIMALS
from orderbook.client.arguments import Time, check_selection, checks_arguments, duration, milliseconds, order_id
from orderbook.client.backend import Consistency, Document, Result, Start
from orderbook.client.errors import ApiRejected
from orderbook.client.pair_settings import pair_spec, read_settings
from orderbook.client.pairs import Amount, Pair, Step
from orderbook.client.profit import ProfitAndLoss
from orderbook.client.records import Balance, Book, Candle, Trade
from orderbook.client.routes import order_of, trade_of, transferred_of
from orderbook.client.streams import AsyncStream, Levels, LiveBook
from orderbook.client.traders import AsyncTraders
from orderbook.client.transfers import AsyncTransfers
from orderbook.protocol.candles import INTERVALS
from orderbook.protocol.feed_frames import FeedKind
from orderbook.protocol.market_data import LoggedEvent, ResumeToken

SideName = Side | Literal["buy", "sell", "bid", "ask"]
TimeInForceName = TimeInForce | Literal["gtc", "ioc", "fok", "gtd", "GTC", "IOC", "FOK", "GTD"]
SelfTradeName = SelfTrade | Literal["allow", "cancel_newest", "cancel_oldest", "cancel_both", "decrement"]

MAX_DEPTH = 1000
MARKET = "market"  # not None, because an empty book has that as its best price
_SIDES = {"buy": Side.BID, "sell": Side.ASK, "bid": Side.BID, "ask": Side.ASK}


@checks_arguments
class AsyncTrading(AsyncTransfers, AsyncTraders):
    """Orders, market data, accounts and the administration of a market.

    Prices, quantities and amounts are a ``Decimal``, a string or an int, in the units that people use. One that is not
    a multiple of its step raises ValueError, and a float raises TypeError; nothing is sent then. Times are milliseconds
    since 1970; an argument can also be a ``datetime`` with a time zone. The integers and strings of numpy count as
    those of Python. ``trader`` defaults to the client's; only admins can name others. All methods raise the errors of
    ``orderbook.client.errors``.

    Reads are linearizable. With ``consistency="weak"`` a node answers alone, which is faster and may be outdated.
    """

    # --- orders -------------------------------------------------------------------------------------------------------

    async def place(
        self,
        side: SideName,
        pair: str,
        quantity: Amount | None = None,
        price: Amount | None = None,
        *,
        time_in_force: TimeInForceName = "gtc",
        expires: Time | None = None,
        post_only: bool = False,
        self_trade: SelfTradeName = "allow",
        display: Amount | None = None,
        funds: Amount | None = None,
        worst_price: Amount | None = None,
        trigger_price: Amount | None = None,
        take_profit: bool = False,
        trailing_ticks: int | None = None,
        trailing_bps: int | None = None,
        activation_price: Amount | None = None,
        reuses_id_of: int | None = None,
        client_order_id: str | UUID = "",
        id: int | None = None,
        trader: str = "",
        key: str | None = None,
    ) -> Result:
        """Place an order: ``place("sell", "ETH/USDC", "2", "3005.00")``.

        side: "buy" or "sell". Results use the names "bid" and "ask", which are accepted too.
        price: the limit price, or "market" for a market order. Every order needs it, also a stop.
        time_in_force: "gtc", "ioc", "fok" or "gtd". As for ``side`` and "market", upper case is accepted too.
        expires: the time at which an order with the time in force "gtd" ends.
        display: the visible quantity of an iceberg.
        funds: the amount of the quote asset that a market order spends or receives at most, instead of ``quantity``.
        worst_price: the limit of a market order.
        trigger_price, trailing_ticks, trailing_bps: one of them makes the order a stop.
        activation_price: a trailing stop begins to trail when a trade reaches it.
        reuses_id_of: the id of a finished order. This one may take its ``client_order_id``.
        take_profit: reverses the direction of ``trigger_price`` and ``activation_price``.
        client_order_id: your name for the order. A second order with it is rejected.
        id: the number of the order; by default the book assigns one. Only admins may choose that of a stop.
        key: an idempotency key. A repeat with it, even by another process, returns the first result. A command with a
            key travels alone, and is not ordered with those in flight.

        docs/reference/matching.md has the rules. The result has the ``order_id`` and the immediate ``fills``. Raises
        CommandRejected.
        """
        if (quantity is None) == (funds is None):
            raise ValueError("an order needs either quantity or funds")
        if price is None:
            raise TypeError(f'an order needs a price; for a market order, pass price="{MARKET}"')

        async def command() -> Command:
            found, at_market = await self._pair(pair), is_market(price)
            order = Order(
                id=id,
                pair=pair,
                side=_side(side),
                price=None if at_market else found.tick.count(price, "price"),
                quantity=_count(found.lot, quantity, "quantity") or 0,
                trader=trader or self._trader,
                type=OrderType.MARKET if at_market else OrderType.LIMIT,
                time_in_force=_time_in_force(time_in_force),
                expires=milliseconds(expires, "expires"),
                post_only=post_only,
                self_trade=SelfTrade.parse(self_trade, "self_trade"),
                client_order_id=str(client_order_id),
                display=_count(found.lot, display, "display"),
                funds=_count(found.quote_unit, funds, "funds"),
                worst_price=_count(found.tick, worst_price, "worst_price"),
                trigger_price=_count(found.tick, trigger_price, "trigger_price"),
                take_profit=take_profit,
                trailing_ticks=trailing_ticks,
                trailing_bps=trailing_bps,
                activation_price=_count(found.tick, activation_price, "activation_price"),
                reuses_id_of=reuses_id_of,
                revision=found.revision,
            )
            return PlaceOrder(order)

        return await self._run(command, key, pair)

    async def place_oco(
        self,
        side: SideName,
        pair: str,
        quantity: Amount,
        price: Amount,
        *,
        trigger_price: Amount,
        stop_limit_price: Amount | None = None,
        stop_worst_price: Amount | None = None,
        time_in_force: TimeInForceName = "gtc",
        expires: Time | None = None,
        post_only: bool = False,
        self_trade: SelfTradeName = "allow",
        display: Amount | None = None,
        client_order_id: str | UUID = "",
        stop_client_order_id: str | UUID = "",
        client_list_id: str | UUID = "",
        id: int | None = None,
        stop_id: int | None = None,
        trader: str = "",
        key: str | None = None,
    ) -> Result:
        """Place a limit order and a stop of the same side and quantity, of which one cancels the other.

        Without ``stop_limit_price`` the stop is a market order. ``order_id`` of the result is the limit order, and its
        reports name the stop as ``linked_order_id``. ``client_list_id`` is a further client order id of both. The other
        arguments are those of ``place``.
        """

        async def command() -> Command:
            found = await self._pair(pair)
            order = Order(
                id=id,
                pair=pair,
                side=_side(side),
                price=found.tick.count(price, "price"),
                quantity=found.lot.count(quantity, "quantity"),
                trader=trader or self._trader,
                time_in_force=_time_in_force(time_in_force),
                expires=milliseconds(expires, "expires"),
                post_only=post_only,
                self_trade=SelfTrade.parse(self_trade, "self_trade"),
                client_order_id=str(client_order_id),
                display=_count(found.lot, display, "display"),
                revision=found.revision,
            )
            return PlaceOco(
                order,
                found.tick.count(trigger_price, "trigger_price"),
                _count(found.tick, stop_limit_price, "stop_limit_price"),
                _count(found.tick, stop_worst_price, "stop_worst_price"),
                stop_id,
                str(stop_client_order_id),
                str(client_list_id),
            )

        return await self._run(command, key, pair)

    async def cancel(
        self,
        id: int | str | UUID,
        quantity: Amount | None = None,
        *,
        unless_filled: bool = False,
        pair: str | None = None,
        trader: str = "",
        key: str | None = None,
    ) -> Result:
        """Cancel an order, or only ``quantity`` of it. A string is a client order id.

        ``pair`` is as for ``amend``. Raises CommandRejected with the reason "unknown_order" if the order is not open,
        and with "has_fills" if ``unless_filled`` applies.
        """
        id = order_id(id)

        async def command() -> Command:
            if quantity is None:
                await self._backend.wait_for_abandoned(key)
                return CancelOrder(id, None, trader or self._trader, unless_filled)
            found = await self._pair_of(id, trader, pair)
            lots = found.lot.count(quantity, "quantity")
            return CancelOrder(id, lots, trader or self._trader, unless_filled, found.revision)

        return await self._run(command, key)

    async def amend(
        self,
        id: int | str | UUID,
        *,
        price: Amount | None = None,
        quantity: Amount | None = None,
        only_reduce: bool = False,
        pair: str | None = None,
        trader: str = "",
        key: str | None = None,
    ) -> Result:
        """Change the price of an order, or its total quantity including the filled part. A string is a client order id.

        It reads the order first, to find its pair; ``execute(AmendOrder(…))`` saves that time. To repeat a ``key``
        after the group has dropped the order, name its ``pair``. Raises CommandRejected.
        """
        id = order_id(id)
        if price is None and quantity is None:
            raise ValueError("amend needs a price, a quantity or both")

        async def command() -> Command:
            found = await self._pair_of(id, trader, pair)
            changes = _count(found.tick, price, "price"), _count(found.lot, quantity, "quantity")
            return AmendOrder(id, *changes, trader or self._trader, only_reduce, revision=found.revision)

        return await self._run(command, key)

    async def cancel_all(self, pair: str | None = None, *, trader: str = "", key: str | None = None) -> Result:
        """Cancel all open orders and waiting stops of a trader, in one pair or in all."""

        async def command() -> Command:
            await self._backend.wait_for_abandoned(key)
            return CancelAll(trader or self._trader, await self._checked_pair(pair))

        return await self._run(command, key)

    async def cancel_all_after(self, seconds: float, *, trader: str = "", key: str | None = None) -> Result:
        """Cancel all orders of a trader unless this is called again within ``seconds``, up to a day. 0 stops that."""
        timeout_ms = max(round(duration(seconds, "seconds") * 1000), 1) if seconds else 0
        return await self._run(CancelAllAfter(timeout_ms, trader or self._trader), key)

    async def order(
        self, id: int | str | UUID, *, trader: str = "", consistency: Consistency = "strong"
    ) -> OrderState[Decimal] | None:
        """Return an open order, or a finished one that the group keeps, or None. A string is a client order id.

        If that id is reserved but its order is no longer kept, raises ApiRejected with ``document["order_id"]``.
        """
        id = order_id(id)
        found, _ = await self._ask(FindOrder(id, trader or self._trader), consistency)
        if isinstance(found, int):
            message = f"{id} is order {found}, which has finished and is no longer kept; a history has it"
            raise ApiRejected(404, {"code": "unknown_order", "message": message, "order_id": found})
        return None if found is None else await self._in_decimals(found)

    async def orders(
        self,
        pair: str | None = None,
        *,
        trader: str = "",
        limit: int | None = None,
        consistency: Consistency = "strong",
    ) -> list[OrderState[Decimal]]:
        """Return the open orders and waiting stops of a trader, in the order of their arrival."""
        query = Orders(trader or self._trader, await self._checked_pair(pair), _limit(limit))
        return await self._rows(query, consistency)

    async def finished_orders(
        self,
        pair: str | None = None,
        *,
        trader: str = "",
        limit: int | None = None,
        consistency: Consistency = "strong",
    ) -> list[OrderState[Decimal]]:
        """Return the finished orders that the group keeps (by default 100 of each trader), the last one first."""
        query = FinishedOrders(trader or self._trader, await self._checked_pair(pair), _limit(limit))
        return await self._rows(query, consistency)

    # --- ticks and lots -----------------------------------------------------------------------------------------------

    async def execute(self, command: Command, *, key: str | None = None) -> CommandResult[int]:
        """Execute a command of ``orderbook.book``. Its numbers are ticks, lots and units.

        A rejection is no error here, but ``result.rejected``. The client's ``trader`` does not apply.
        """
        async with self._command_lock:
            results = self._backend.submit([command], key)
        return (await results)[0]

    async def execute_many(self, commands: Iterable[Command]) -> list[CommandResult[int]]:
        """Execute commands like ``execute``, in order, and return a result for each. This is the fastest way to trade.

        Up to 1,000 share a log entry, and many entries are in flight at a time. If only some are executed, for example
        because the group has lost its majority meanwhile, this raises OutcomeUnknown.
        """
        async with self._command_lock:
            results = self._backend.submit(list(commands), None)
        return await results

    async def query(self, query: Any, *, consistency: Consistency = "strong") -> Any:
        """Answer a query of ``orderbook.book`` in ticks, lots and units.

        These are possible: TopOfBook, Fills, FindOrder, Orders, FinishedOrders, Pairs, Assets, Balances, HasAccount,
        IsClosed, Traders, OpenOrders.
        """
        return (await self._ask(query, consistency))[0]

    # --- market data --------------------------------------------------------------------------------------------------

    async def pair(self, name: str, *, consistency: Consistency = "strong") -> Pair:
        """Return a pair with its present limits and last price. Raises ValueError if it is not defined."""
        await self.pairs(consistency=consistency)
        return await self._pair(name)

    async def book(self, pair: str, depth: int = 10, *, consistency: Consistency = "strong") -> Book:
        """Return the best ``depth`` price levels of both sides, up to 1,000."""
        top, index = await self._ask(TopOfBook((await self._pair(pair)).name, _depth(depth)), consistency)
        return Book.of(await self._steps(pair, top.revision), top.bids, top.asks, index)

    async def recent_fills(
        self, pair: str | None = None, *, consistency: Consistency = "strong"
    ) -> list[Fill[Decimal]]:
        """Return the last fills, oldest first. A group keeps 1,000 of each pair by default, even without a history."""
        return await self._rows(Fills(await self._checked_pair(pair)), consistency)

    async def fills(self, pair: str | None = None, *, start: Start = None) -> AsyncStream[Fill[Decimal]]:
        """Subscribe to the fills of all traders, in one pair or in all. Only admins see the names of other traders.

        The stream begins with the next fill. ``start`` is the ``token`` of an earlier stream, or a sequence; ``(0, 0)``
        is the beginning of the log. Raises SubscriptionRejected.
        """
        items = await self._backend.subscribe(FeedKind.FILLS, await self._checked_pair(pair), _position(start))
        return AsyncStream(items, self._in_decimals)

    async def events(
        self, pair: str | None = None, *, trader: str = "", start: Start = None
    ) -> AsyncStream[Event[Decimal]]:
        """Subscribe to the events of a trader, and those that concern all traders. ``start`` is as for ``fills``.

        An admin gets the events of all traders if neither this call nor the client names one.
        """

        async def convert(logged: LoggedEvent) -> Event[Decimal]:
            return await self._in_decimals(logged.typed)  # type: ignore[no-any-return]

        check_selection({"trader": trader or self._trader})
        wanted = await self._checked_pair(pair), _position(start), trader or self._trader or None
        return AsyncStream(await self._backend.subscribe(FeedKind.EVENTS, *wanted), convert)

    async def live_book(self, pair: str, depth: int = 10) -> AsyncStream[Book]:
        """Subscribe to the book of a pair. The first item is the present book, and each further one the newest."""

        async def convert(levels: Levels) -> Book:
            bids, asks, index, revision = levels
            return Book.of(await self._steps(pair, revision), bids, asks, index)

        name, depth = (await self._pair(pair)).name, _depth(depth)
        return AsyncStream(LiveBook(await self._backend.subscribe(FeedKind.BOOK, name, None), name, depth), convert)

    # --- history ------------------------------------------------------------------------------------------------------

    async def trades(
        self,
        pair: str,
        *,
        own: bool = False,
        trader: str = "",
        start_ms: Time | None = None,
        end_ms: Time | None = None,
        limit: int | None = None,
    ) -> list[Trade[Decimal]]:
        """Return the past trades in a pair, oldest first. ``own`` or ``trader`` selects those of one trader.

        Both times are inclusive. ``limit`` selects the last rows, or with ``start_ms`` the first ones. Like the three
        methods below, it needs a history (docs/platform/history.md), and otherwise raises ApiRejected with code
        "no_history". Without a period, it returns all that the history has kept. The code is "not_retained" if
        ``start_ms`` or ``end_ms`` is before the retention of trades and orders.
        """
        of_trader = {"own": "true", "trader": trader or self._trader or None} if own or trader else {}
        rows = await self._history("fills", await self._checked_pair(pair), start_ms, end_ms, limit, of_trader)
        name = trader or self.trader
        return await self._all_in_decimals([trade_of(row, name) for row in rows])

    async def past_orders(
        self,
        pair: str | None = None,
        *,
        trader: str = "",
        start_ms: Time | None = None,
        end_ms: Time | None = None,
        limit: int | None = None,
    ) -> list[OrderState[Decimal]]:
        """Return all open and finished orders that a trader placed in a period, oldest first."""
        of_trader = {"trader": trader or self._trader or None}
        rows = await self._history("orders", await self._checked_pair(pair), start_ms, end_ms, limit, of_trader)
        return await self._all_in_decimals([*map(order_of, rows)])

    async def past_transfers(
        self,
        *,
        trader: str = "",
        reference: str | None = None,
        start_ms: Time | None = None,
        end_ms: Time | None = None,
        limit: int | None = None,
    ) -> list[Transferred[Decimal]]:
        """Return each deposit, step of a withdrawal and side of a movement in a period of log time, oldest first.

        An admin gets those of all traders if neither this call nor the client names one.
        """
        wanted = {"trader": trader or self._trader or None, "reference": reference}
        rows = await self._history("transfers", None, start_ms, end_ms, limit, wanted)
        return [await self._in_decimals(transferred_of(row)) for row in rows]

    async def candles(
        self,
        pair: str,
        interval: str = "1m",
        *,
        start_ms: Time | None = None,
        end_ms: Time | None = None,
        limit: int | None = None,
    ) -> list[Candle[Decimal]]:
        """Return the candles of a pair from its first trade until now, oldest first.

        ``interval`` is 1s, 1m, 3m, 5m, 15m, 30m, 1h, 2h, 4h, 6h, 8h, 12h, 1d, 3d, 1w or 1M.
        """
        if interval not in INTERVALS:
            raise ValueError(f"interval must be one of {', '.join(INTERVALS)}, not {interval!r}")
        wanted = await self._checked_pair(pair), start_ms, end_ms, limit, {"interval": interval}
        return [Candle.of(row) for row in await self._history("candles", *wanted)]

    async def profit_and_loss(
        self, pair: str, *, trader: str = "", start_ms: Time | None = None
    ) -> ProfitAndLoss[Decimal]:
        """Return the position, the profit and the fees of a trader in a pair. It needs a history, like ``trades``.

        The position begins at 0 with the first trade, or at ``start_ms``. Deposits and withdrawals don't count.
        """
        trades = await self.trades(pair, own=True, trader=trader, start_ms=start_ms)
        complete = await self._backend.has_all_trades(pair, trader or self._trader, milliseconds(start_ms, "start_ms"))
        return ProfitAndLoss.of(await self.pair(pair), trader or self.trader, trades, complete)

    # --- accounts -----------------------------------------------------------------------------------------------------

    async def balances(self, *, trader: str = "", consistency: Consistency = "strong") -> dict[str, Balance[Decimal]]:
        """Return the balances of a trader by asset, also those that are 0. The result is empty without accounts."""
        account, _ = await self._ask(Balances(trader or self._trader), consistency)
        if account is None:
            return {}
        found = {row.asset: await self._in_decimals(Balance(row.asset, row.free, row.held)) for row in account.balances}
        if not found:
            await self.pairs(consistency=consistency)
        zero = {name: Balance(name, Decimal(0), Decimal(0)) for name in self._listing.assets}
        return dict(sorted((zero | found).items()))

    # --- administration -----------------------------------------------------------------------------------------------

    async def define_asset(self, asset: str, decimals: int = DEFAULT_DECIMALS, *, small_supply: bool = False) -> Result:
        """Define an asset with 0 to 18 decimals. This and all methods below need the role admin.

        With 10 or more decimals, the supply stays below a billion; ``small_supply`` confirms that. A new pair defines
        its unknown assets with the default.
        """
        return await self._administer(DefineAsset(asset, decimals, small_supply))

    async def define_pair(
        self, /, pair: str, tick: Amount, lot: Amount, *, fills_kept: int = 1000, halted: bool = False, **settings: Any
    ) -> Result:
        """List a pair in one step: ``define_pair("ETH/USDC", tick="0.01", lot="0.001", taker_fee="0.1%")``.

        The settings are those of ``change_pair``. A ``halted`` pair trades after ``resume``. A repeat changes nothing.
        A delisted pair is listed again, with the same or another tick and lot.
        """
        async with self._command_lock:
            if settings:
                await self.pairs()  # for the decimals of the quote asset
            spec = pair_spec(pair, self._listing.decimals, tick, lot, fills_kept=fills_kept, halted=halted, **settings)
            return await self._run_with_new_key(DefinePair(spec))

    async def change_pair(self, /, pair: str, **settings: Any) -> Result:
        """Change limits and fees of a pair: ``change_pair("ETH/USDC", max_value="1000000 USDC", max_price="none")``.

        min_price, max_price, min_quantity, max_quantity, min_value, max_value, reference_price: amounts. A string may
            end with its asset.
        maker_fee, taker_fee, collar: percentages such as "0.1%", or fractions.
        prevent_self_trade: a bool.

        "none" removes a limit.
        """
        async with self._command_lock:
            found = await self.pair(pair)
            fields = read_settings(found, settings)
            if not fields:
                raise ValueError("change_pair needs at least one limit or fee")
            return await self._run_with_new_key(ChangePair(pair, revision=found.revision, **fields))

    async def delist_pair(self, pair: str) -> Result:
        """Close a halted pair without orders. Its past stays readable, and ``define_pair`` lists it again."""
        return await self._administer(DelistPair(pair))

    async def halt(self, pair: str | None = None, *, cancel: bool = False) -> Result:
        """Reject new orders in a pair, or in all pairs (the kill switch). ``cancel`` also cancels the open orders."""
        return await self._administer(Halt(cancel) if pair is None else HaltPair(pair, cancel))

    async def resume(self, pair: str | None = None) -> Result:
        """Undo ``halt`` of a pair, or the kill switch."""
        return await self._administer(Resume() if pair is None else ResumePair(pair))

    async def resume_after_takeover(self) -> Result:
        """Allow orders and payouts again after a recovery, a restore or a promotion. Halts stay in place."""
        return await self._administer(ResumeAfterTakeover())

    # --- time ---------------------------------------------------------------------------------------------------------

    async def sleep(self, seconds: float) -> None:
        """Let time pass. A client waits, and an ``Exchange`` advances its clock."""
        await self._backend.sleep(duration(seconds, "seconds"))

    def time_ms(self) -> int:
        """Return the time of this machine, or of the clock of an ``Exchange``."""
        return self._backend.time_ms()

    # --- internals ----------------------------------------------------------------------------------------------------

    async def _administer(self, command: Command) -> Result:
        async with self._command_lock:
            return await self._run_with_new_key(command)

    async def _history(
        self, table: str, pair: str | None, start: Time | None, end: Time | None, limit: int | None, more: Document
    ) -> Iterable[Document]:
        period = {"start_ms": milliseconds(start, "start_ms"), "end_ms": milliseconds(end, "end_ms")}
        check_selection(parameters := {"pair": pair, **period, **more})
        return await self._backend.history(table, parameters, _limit(limit))


def is_market(price: object) -> bool:
    """Return whether a price is the word "market", in any case."""
    return isinstance(price, str) and price.lower() == MARKET


def _side(name: object) -> Side:
    side = _SIDES.get(name.lower()) if isinstance(name, str) else None
    if side is None:
        raise ValueError(f"side must be one of {', '.join(_SIDES)}, not {name!r}")
    return side


def _time_in_force(name: object) -> TimeInForce:
    return TimeInForce.parse(name.lower() if isinstance(name, str) else name, "time_in_force")


def _count(step: Step, value: Amount | None, what: str) -> int | None:
    return None if value is None else step.count(value, what)


def _position(start: object) -> Start:
    """Check the start of a stream. After a trip through JSON, its tuples are lists."""
    match start:
        case None:
            return None
        case ResumeToken(bytes(incarnation), (int(index), int(ordinal))):
            return ResumeToken(incarnation, (index, ordinal))
        case (int(index), int(ordinal)):
            return index, ordinal
    raise ValueError(f"start must be a ResumeToken(bytes, (index, ordinal)) or (index, ordinal), not {start!r:.80}")


def _limit(limit: int | None) -> int | None:
    if limit is not None and limit < 1:
        raise ValueError(f"limit must be an integer from 1, or None for all rows, not {limit!r}")
    return limit


def _depth(depth: int) -> int:
    if not 1 <= depth <= MAX_DEPTH:
        raise ValueError(f"depth must be an integer from 1 to {MAX_DEPTH}, not {depth!r}")
    return depth
