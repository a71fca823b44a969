"""The answers to ``queries``, as the documents of /v1/history. Each is read from one snapshot of the database."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from functools import reduce
from operator import attrgetter
from typing import Any

from sqlalchemy import ColumnElement, Connection, Select, Table, func, select, tuple_, union_all

from orderbook.addons.history.database import CANDLES, ENTRIES, GAPS, ORDERS, POSITION, TRADES, TRANSFERS
from orderbook.addons.history.records import Order, Position, Trade, Transfer
from orderbook.protocol import history_queries as queries
from orderbook.protocol.candles import END_OF_TIME, INTERVALS, SECOND, Candle, cover, series

MAX_GAPS = 1000  # in an answer

Document = dict[str, Any]
Conditions = Sequence[ColumnElement[bool]]


class Behind(Exception):
    """The history has not reached the incarnation or the index of a request."""


def position(connection: Connection) -> Position:
    return Position(*connection.execute(select(*POSITION.c[Position._fields])).one())


def answer(connection: Connection, request: queries.Request) -> Document:
    """Return the answer to a request. Raises Behind."""
    at = position(connection)
    if at.incarnation != request.incarnation:
        raise Behind(f"it has not reached the incarnation {request.incarnation}")
    if at.log_index < request.min_index:
        raise Behind(f"it has reached index {at.log_index}, but not yet {request.min_index}")
    last_ms = connection.scalar(select(ENTRIES.c.time_ms).order_by(ENTRIES.c.log_index.desc()).limit(1))
    now_ms = max(request.now_ms, last_ms or 0)  # the candles must include all trades through the index
    return {"index": at.log_index, "gaps": at.gaps, **_answer(connection, request.query, now_ms)}


def _answer(connection: Connection, query: queries.Query, now_ms: int) -> Document:
    match query:
        case queries.Status():
            newest = connection.execute(GAPS.select().order_by(GAPS.c.first.desc()).limit(MAX_GAPS)).all()
            return {"missing": [{"first": first, "last": last, "reason": why} for first, last, why in newest[::-1]]}
        case queries.Fills():
            return _fills(connection, query)
        case queries.Aggregates():
            first_fills = [TRADES.c.pair == query.pair, TRADES.c.aggregate_quantity > 0]
            rows, more = _page(connection, TRADES, query.page, [first_fills])
            return {"aggregates": [Trade(*row).aggregate_document() for row in rows], "more": more}
        case queries.Orders():
            wanted = _equal(ORDERS, query, "trader", "pair", "id", "client_order_id", "finished")
            rows, more = _page(connection, ORDERS, query.page, [wanted])
            return {"orders": [Order(*row).document() for row in rows], "more": more}
        case queries.Transfers():
            rows, more = _page(connection, TRANSFERS, query.page, [_equal(TRANSFERS, query, "trader", "reference")])
            return {"transfers": [Transfer(*row).document() for row in rows], "more": more}
        case queries.Candles():
            return {"candles": _candles(connection, query, now_ms)}
        case queries.Statistics():
            start_ms = max(0, now_ms - query.window_ms) if query.start_ms is None else min(query.start_ms, now_ms)
            pairs = _traded_pairs(connection) if query.pair is None else [query.pair]
            found = (_statistics(connection, pair, start_ms - start_ms % SECOND, now_ms) for pair in pairs)
            return {"statistics": [each for each in found if each is not None]}


def _fills(connection: Connection, query: queries.Fills) -> Document:
    alternatives = [_equal(TRADES, query, "pair")]
    if query.trader is not None:
        # No index matches an expression. So the database reads the fills of the trader, and not all of the pair.
        of_pair = [] if query.pair is None else [TRADES.c.pair + "" == query.pair]
        bids, asks = [*of_pair, TRADES.c.bid_trader == query.trader], [*of_pair, TRADES.c.ask_trader == query.trader]
        if query.order_id is not None:
            bids.append(TRADES.c.bid_order_id == query.order_id)
            asks.append(TRADES.c.ask_order_id == query.order_id)
        alternatives = [bids, asks]
    rows, more = _page(connection, TRADES, query.page, alternatives)
    return {"fills": [Trade(*row).document(query.viewer) for row in rows], "more": more}


def _equal(table: Table, query: queries.Query, *names: str) -> list[ColumnElement[bool]]:
    return [table.c[name] == getattr(query, name) for name in names if getattr(query, name) is not None]


def _page(
    connection: Connection, table: Table, page: queries.Page, alternatives: Sequence[Conditions]
) -> tuple[list[Any], bool]:
    """Return a page of the rows that meet any of the alternatives, and whether there are more.

    Each alternative is a separate statement, since the databases would sort all rows that match an OR.
    """
    order = [table.c.log_index, table.c.ordinal]
    bounds = []
    if page.since is not None:
        bounds.append(tuple_(*order) > page.since)
    if page.before is not None:
        bounds.append(tuple_(*order) < page.before)
    if page.from_id is not None:
        bounds.append(table.c.id >= page.from_id)
        order.insert(0, table.c.id)
    if page.start_ms is not None or page.end_ms is not None:
        if not bounds:
            order.insert(0, table.c.time_ms)  # lets the database use an index
        bounds.append(table.c.time_ms.between(page.start_ms or 0, END_OF_TIME if page.end_ms is None else page.end_ms))
    direction = [column.asc() if page.has_lower_bound else column.desc() for column in order]
    statement = table.select().where(*bounds).order_by(*direction).limit(page.limit + 1)
    found = {row for conditions in alternatives for row in connection.execute(statement.where(*conditions))}
    rows = sorted(found, key=attrgetter(*(column.name for column in order)))
    return rows[: page.limit] if page.has_lower_bound else rows[-page.limit :], len(rows) > page.limit


def _candles(connection: Connection, query: queries.Candles, now_ms: int) -> list[Document]:
    interval, page = INTERVALS[query.interval], query.page
    oldest = _stored(query.pair, SECOND, 0, END_OF_TIME).order_by(CANDLES.c.start_ms).limit(1)
    first_ms = connection.scalar(oldest)
    if first_ms is None:
        return []
    first = interval.number(first_ms)
    last = interval.number(now_ms if page.end_ms is None else min(now_ms, page.end_ms))
    if page.start_ms is None:
        numbers = range(first, last + 1)[-page.limit :]
    else:
        numbers = range(max(first, interval.number(min(page.start_ms - 1, now_ms)) + 1), last + 1)[: page.limit]
    if not numbers:
        return []
    start_ms, end_ms = interval.start(numbers.start), interval.start(numbers.stop)
    rows = connection.execute(_stored(query.pair, interval.stored_ms, start_ms, end_ms).order_by(CANDLES.c.start_ms))
    parts = [(row[0], Candle(*row[1:])) for row in rows]
    return [
        {"start_ms": interval.start(number), "end_ms": interval.start(number + 1) - 1, **candle._asdict()}
        for number, candle in series(interval, numbers, parts, _price_before(connection, query.pair, start_ms) or 0)
    ]


def _traded_pairs(connection: Connection) -> Iterator[str]:
    """Yield the pairs by skipping through an index. DISTINCT would read all of it."""
    pair: str | None = ""
    while pair := connection.scalar(select(func.min(TRADES.c.pair)).where(TRADES.c.pair > pair)):
        yield pair


def _statistics(connection: Connection, pair: str, start_ms: int, now_ms: int) -> Document | None:
    newest, _ = _page(connection, TRADES, queries.Page(limit=1), [[TRADES.c.pair == pair]])
    if not newest:
        return None
    last = Trade(*newest[0])
    rows = connection.execute(union_all(*(_stored(pair, *part) for part in cover(start_ms))))
    total = reduce(Candle.followed_by, (Candle(*row[1:]) for row in sorted(rows)), Candle.empty(last.price))
    return {
        "pair": pair,
        "start_ms": start_ms,
        "end_ms": now_ms,
        **total._asdict(),
        "previous_close": _price_before(connection, pair, start_ms),
        "last_quantity": last.quantity,
        "last_time_ms": last.time_ms,
    }


def _stored(pair: str, length_ms: int, start_ms: int, end_ms: int) -> Select[*tuple[Any, ...]]:
    """Select the start and the fields of the candles that start from ``start_ms`` until before ``end_ms``."""
    return select(CANDLES.c.start_ms, *CANDLES.c[Candle._fields]).where(
        CANDLES.c.pair == pair, CANDLES.c.length_ms == length_ms, CANDLES.c.start_ms.between(start_ms, end_ms - 1)
    )


def _price_before(connection: Connection, pair: str, time_ms: int) -> int | None:
    row = connection.execute(_stored(pair, SECOND, 0, time_ms).order_by(CANDLES.c.start_ms.desc()).limit(1)).first()
    return None if row is None else Candle(*row[1:]).close
