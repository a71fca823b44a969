"""Log entries from a real book, and what a history must contain for them."""

from __future__ import annotations

from datetime import UTC, datetime, timedelta
from random import Random
from typing import Any

from orderbook import book
from orderbook.addons.history.records import Batch, Entry
from orderbook.book import Command, Order, OrderBook, OrderType, PlaceOrder, Side
from orderbook.book.messages.enums import SelfTrade, TimeInForce
from orderbook.server.feeds.audit import audited
from support.book.market import Context

PAIRS = ("A/Q", "B/Q")
TRADERS = ("alice", "bob", "carol")
START_MS = 1_706_000_000_000  # in January of a leap year


class Log:
    def __init__(self, accounts: bool = False) -> None:
        self.book, self.context = OrderBook(), Context()
        self.context.now_ms = START_MS
        self.entries: list[Entry] = []
        fees = {"maker_fee": 1000, "taker_fee": 3000} if accounts else {}
        if accounts:
            self.do(book.EnableAccounts())
        self.do(*(book.DefinePair(book.PairSpec(pair, **fees)) for pair in PAIRS))
        for asset in "ABQ" if accounts else "":
            self.do(*(book.Deposit(f"{asset} {trader}", START_MS, trader, asset, 10**17) for trader in TRADERS))

    def do(self, *commands: Command) -> Entry:
        self.context.index += 1
        events = self.book.apply(self.context, self.book.encode(commands), len(commands))
        records = list(audited(events, [(0, self.context.principal, self.context.role)], ()))
        self.entries.append(Entry(self.context.index, self.context.now_ms, list(events), records))
        return self.entries[-1]

    def place(self, id: int | None, side: Side, price: int, quantity: int, trader: str, **terms: Any) -> None:
        self.do(PlaceOrder(Order(id, PAIRS[0], side, price, quantity, trader, **terms)))

    def do_at_random(self, random: Random) -> Entry:
        """Execute commands of all kinds, from no time to days after the last ones. Ids are used again."""
        self.context.now_ms += int(10 ** random.uniform(-1, 8.6))
        self.context.elapsed_ms = self.context.now_ms - START_MS
        return self.do(*(self._command(random) for _ in range(random.randint(1, 4))))

    def _command(self, random: Random) -> Command:
        id, price, quantity = random.randint(1, 40), random.randint(96, 104), random.randint(1, 12)
        side, pair = random.choice(list(Side)), random.choice(PAIRS)
        direction = 1 if side is Side.BID else -1
        market = {"type": OrderType.MARKET, "price": None}
        terms: list[dict[str, Any]] = [
            *[{}] * 5,
            {"client_order_id": f"c{id}"},
            {"display": 2},
            {"trigger_price": 100 + 2 * direction},
            {"time_in_force": TimeInForce.IOC},
            {"time_in_force": TimeInForce.GTD, "expires": self.context.now_ms + 5000},
            {"self_trade": random.choice(list(SelfTrade))},
            market,
            {**market, "worst_price": price},
            {**market, "quantity": 0, "funds": 550 * self.book.query(book.Pairs())[0].quote_units},
        ]
        usual = {"price": price, "quantity": quantity, "trader": random.choice(TRADERS)}
        order = Order(id, pair, side, **usual | random.choice(terms))
        oco = book.PlaceOco(order, 100 + 3 * direction, 100 + 4 * direction)
        changes = [book.CancelOrder(id), book.CancelOrder(id, 1), book.AmendOrder(id, price, quantity)]
        return random.choice([*[PlaceOrder(order)] * 6, oco, *changes])

    def batch(self, first: int = 1, last: int | None = None) -> Batch:
        return Batch(first, last or len(self.entries), self.entries[first - 1 : last])

    def fills(self, pair: str | None = None) -> list[dict[str, Any]]:
        events = [
            book.to_json(event, sequence=(entry.log_index, ordinal))
            for entry in self.entries
            for ordinal, event in enumerate(entry.events)
        ]
        return [event for event in events if event["event"] == "fill" and pair in (None, event["pair"])]


def random_log(entries: int) -> Log:
    log, random = Log(accounts=True), Random(1)
    while len(log.entries) < entries:
        log.do_at_random(random)
    return log


def figures(fills: list[dict[str, Any]]) -> dict[str, int]:
    """Return the fields of the candle of these fills, without code of the history."""
    prices = [fill["price"] for fill in fills]
    bought = [fill for fill in fills if fill["taker_side"] == "bid"]
    return {
        "open": prices[0],
        "high": max(prices),
        "low": min(prices),
        "close": prices[-1],
        "quantity": sum(fill["quantity"] for fill in fills),
        "value": sum(fill["price"] * fill["quantity"] for fill in fills),
        "taker_bid_quantity": sum(fill["quantity"] for fill in bought),
        "taker_bid_value": sum(fill["price"] * fill["quantity"] for fill in bought),
        "trades": len(fills),
        "first_id": fills[0]["trade_id"],
        "last_id": fills[-1]["trade_id"],
        "simulated": False,
        "tick": "1",
        "lot": "1",
    }


def period_start(interval: str, time_ms: int) -> int:
    day = datetime.fromtimestamp(time_ms // 1000, UTC).replace(hour=0, minute=0, second=0)
    if interval in ("1w", "1M"):
        return int((day - timedelta(days=day.weekday() if interval == "1w" else day.day - 1)).timestamp()) * 1000
    return time_ms - time_ms % (int(interval[:-1]) * {"s": 1, "m": 60, "h": 3600, "d": 86_400}[interval[-1]] * 1000)


def check_candles(
    candles: list[dict[str, int]], interval: str, fills: list[dict[str, Any]], tick: str = "1", lot: str = "1"
) -> None:
    """Assert that the candles are consecutive periods with the figures of a pair's fills, and with its steps."""
    start = candles[0]["start_ms"]
    for candle in candles:
        end = candle["end_ms"]
        assert period_start(interval, end) == start and period_start(interval, end + 1) == end + 1
        if within := [fill for fill in fills if start <= fill["time_ms"] <= end]:
            expected = figures(within)
        else:
            last = [fill for fill in fills if fill["time_ms"] < start][-1]
            expected = dict.fromkeys(candle, 0) | dict.fromkeys(("open", "high", "low", "close"), last["price"])
        assert candle == {**expected, "tick": tick, "lot": lot, "start_ms": start, "end_ms": end, "complete": True}
        start = end + 1
