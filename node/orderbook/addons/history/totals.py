"""Running totals of trades and transfers. A total at any quarter of an hour takes one look-up, however old it is.

A row has the sums of everything *before* its time. There is one for each quarter with a change, and one for the end of
time. So the total before a time is the first row from that time on. A change adds to all later rows: usually only to
the last one, but to more after log time was set back. Retention deletes none of them.
"""

from __future__ import annotations

from bisect import bisect_left
from collections import defaultdict
from collections.abc import Iterable, Iterator, Sequence
from operator import eq
from typing import NamedTuple

from sqlalchemy import Connection, func, select

from orderbook.addons.history.database import CHUNK, ENTRIES, QUARTERS, RUNNING_TOTALS, TRADES, TRANSFERS, chunks, store
from orderbook.addons.history.records import Entry, Trade, Transfer
from orderbook.protocol.candles import END_OF_TIME
from orderbook.protocol.history_queries import revision_name
from orderbook.protocol.periods import QUARTER

VENUE = ""  # as a trader: the sum of all traders
MAX_UNDONE = 50_000  # trades or transfers that a query may subtract


class Key(NamedTuple):
    """``item`` and ``kind`` are the ``revision_name`` of a pair and a side, or an asset and a type of transfer."""

    trader: str
    item: str
    kind: str


class Sums(NamedTuple):
    """Of trades: lots, ticks times lots, and units. Of transfers: the ``changes`` of a ``Transfer``."""

    events: int = 0
    quantity: int = 0
    value: int = 0
    fee: int = 0

    def plus(self, other: Sums, sign: int = 1) -> Sums:
        return Sums(*[own + sign * added for own, added in zip(self, other, strict=True)])


Totals = dict[Key, Sums]
_NOTHING = Sums()


def _changes_of(rows: Iterable[Trade | Transfer]) -> dict[Key, dict[int, Sums]]:
    """Return what the rows add to each total, by the start of the quarter."""
    parts: defaultdict[tuple[str, str, str, int], list[tuple[int, int, int]]] = defaultdict(list)
    for row in rows:
        quarter_ms = row.time_ms - row.time_ms % QUARTER
        if isinstance(row, Transfer):
            for trader in row.trader, VENUE:
                parts[trader, row.asset, row.type, quarter_ms].append((*row.changes(), 0))
            continue
        item = revision_name(row.pair, row.revision)
        for side, owner, fee in ("bid", row.bid_trader, row.bid_fee), ("ask", row.ask_trader, row.ask_fee):
            for trader in owner, VENUE:
                parts[trader, item, side, quarter_ms].append((row.quantity, row.price * row.quantity, fee))
    changes: defaultdict[Key, dict[int, Sums]] = defaultdict(dict)
    for (trader, item, kind, quarter_ms), figures in parts.items():
        changes[Key(trader, item, kind)][quarter_ms] = Sums(len(figures), *map(sum, zip(*figures, strict=True)))
    return changes


def add(connection: Connection, rows: Iterable[Trade | Transfer], sign: int = 1) -> None:
    """Add trades and transfers to the totals. The sign -1 undoes that."""
    changes, table = _changes_of(rows), RUNNING_TOTALS
    stored = {key: {END_OF_TIME: _NOTHING} for key in changes}
    for keys in chunks(list(changes)):
        later = table.select().where(
            table.c.trader.in_({key.trader for key in keys}),
            table.c.item.in_({key.item for key in keys}),
            table.c.before_ms >= min(min(changes[key]) for key in keys),
        )
        for trader, item, kind, before_ms, *figures in connection.execute(later):
            stored.get(Key(trader, item, kind), {})[before_ms] = Sums(*figures)
    changed = []
    for key, by_quarter in changes.items():
        times, added, new = sorted(stored[key]), _NOTHING, {}
        for time_ms in sorted({*times, *by_quarter}):
            new[time_ms] = stored[key][times[bisect_left(times, time_ms)]].plus(added, sign)
            added = added.plus(by_quarter.get(time_ms, _NOTHING))
        needed = {sums.events: time_ms for time_ms, sums in new.items()}  # of equal rows, the last one
        for time_ms, sums in new.items():
            if needed[sums.events] == time_ms and new[END_OF_TIME].events:
                changed.append((*key, time_ms, *sums))
            else:
                connection.execute(table.delete().where(*map(eq, table.primary_key, (*key, time_ms))))
    store(connection, table, changed, replace=True)


def before(connection: Connection, traders: Sequence[str], times: Sequence[int], index: int) -> list[Totals]:
    """Return the totals of some traders before each of these quarters, without the entries after an index."""
    last, first, found = RUNNING_TOTALS.alias(), RUNNING_TOTALS.alias(), []
    undone = _changes_of(row for rows in _rows_after(connection, index) for row in rows)
    for time_ms in times:
        same_key = [first.c[name] == last.c[name] for name in Key._fields]
        rows = select(first).where(*same_key, first.c.before_ms >= time_ms).order_by(first.c.before_ms).limit(1)
        sums = (rows.with_only_columns(first.c[name]).scalar_subquery() for name in Sums._fields)
        wanted = select(*last.c[Key._fields], *sums).where(last.c.trader.in_(traders), last.c.before_ms == END_OF_TIME)
        totals = {Key(*row[:3]): Sums(*row[3:]) for row in connection.execute(wanted)}
        for key in totals.keys() & undone.keys():
            for quarter_ms, change in undone[key].items():
                totals[key] = totals[key].plus(change, -1 if quarter_ms < time_ms else 0)
        found.append({key: sums for key, sums in totals.items() if sums.events})
    return found


def is_far_ahead(connection: Connection, index: int) -> bool:
    """Return whether ``before`` would have to read too many rows after an index."""
    later = (select(table.c.log_index).where(table.c.log_index > index) for table in (TRADES, TRANSFERS))
    return any(connection.scalar(rows.offset(MAX_UNDONE).limit(1)) for rows in later)


def rewind(connection: Connection, shared: int) -> None:
    """Undo the entries after an index. Their trades and transfers must still be stored."""
    for rows in _rows_after(connection, shared):
        add(connection, rows, -1)
    last = select(func.max(ENTRIES.c.log_index)).where(ENTRIES.c.log_index <= shared).scalar_subquery()
    connection.execute(QUARTERS.delete().where(QUARTERS.c.first_index > shared))
    connection.execute(QUARTERS.update().where(QUARTERS.c.last_index > shared).values(last_index=last))


def _rows_after(connection: Connection, index: int) -> Iterator[list[Trade | Transfer]]:
    """Yield the trades and the transfers of the entries after an index, in parts."""
    for table, record in (TRADES, Trade), (TRANSFERS, Transfer):
        later = table.select().where(table.c.log_index > index).execution_options(yield_per=CHUNK)
        for rows in connection.execute(later).partitions():
            yield [record(*row) for row in rows]


# --- the log indexes of a time ----------------------------------------------------------------------------------------


def add_quarters(connection: Connection, entries: Iterable[Entry]) -> None:
    indexes: defaultdict[int, list[int]] = defaultdict(list)
    for entry in entries:
        indexes[entry.time_ms - entry.time_ms % QUARTER].append(entry.log_index)
    for starts in chunks(list(indexes)):
        for start_ms, first, _ in connection.execute(QUARTERS.select().where(QUARTERS.c.start_ms.in_(starts))):
            indexes[start_ms].append(first)
    store(connection, QUARTERS, [(start_ms, min(some), max(some)) for start_ms, some in indexes.items()], replace=True)


def index_range(connection: Connection, start_ms: int, end_ms: int) -> tuple[int, int]:
    """Return a first and a last index around the entries of a period. Without entries, the last is that before it."""
    within = QUARTERS.c.start_ms.between(start_ms - start_ms % QUARTER, end_ms - 1)
    bounds = select(func.min(QUARTERS.c.first_index), func.max(QUARTERS.c.last_index)).where(within)
    first, last = connection.execute(bounds).one()
    if first is not None:
        return first, last
    earlier = select(QUARTERS.c.last_index).where(QUARTERS.c.start_ms < end_ms).order_by(QUARTERS.c.start_ms.desc())
    last = connection.scalar(earlier.limit(1)) or 0
    return last + 1, last


def was_set_back(connection: Connection, time_ms: int) -> bool:
    """Return whether an entry from before a quarter follows one from that quarter or a later one."""
    first_later = connection.scalar(select(func.min(QUARTERS.c.first_index)).where(QUARTERS.c.start_ms >= time_ms))
    earlier = select(QUARTERS.c.last_index).where(QUARTERS.c.start_ms < time_ms).order_by(QUARTERS.c.last_index.desc())
    return (connection.scalar(earlier.limit(1)) or 0) > (first_later or END_OF_TIME)
