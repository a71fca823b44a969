"""The transactions that change the history. Each function runs as one, through ``Database``.

A transaction first locks the position, and skips the entries up to it. It computes its rows from the batch and from
rows that it reads under this lock, and stores the new position with them. So each entry is written exactly once, with
any number of writers, and also if a writer never learns whether its commit succeeded.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import Any

import msgspec
from msgspec.structs import astuple
from sqlalchemy import Connection, Table, func, inspect, literal, select

from orderbook.addons.history import records, totals, views
from orderbook.addons.history.database import (
    AUDIT,
    CANDLES,
    CHUNK,
    ENTRIES,
    EXPIRED_TRADES,
    GAPS,
    LOST_AUDIT,
    LOST_TRADES,
    LOST_TRANSFERS,
    ORDERS,
    POSITION,
    SCHEMA_VERSION,
    TABLES,
    TRADES,
    TRANSFERS,
    DatabaseError,
    chunks,
    store,
    used_bytes,
)
from orderbook.addons.history.reader import last_time_ms, traded_pairs
from orderbook.addons.history.records import Batch, Definition, Entry, Order, Position, Trade
from orderbook.book import Fill
from orderbook.protocol.candles import DAY, END_OF_TIME, MINUTE, SECOND, STORED, Candle
from raftgroup.state_machine import RawEvent

EXPIRY_BYTES = 100_000  # of the stored events that a transaction of ``expire`` deletes
_AUDITED_WITH_ORDERS = ("order_placed", "order_amended", "order_cancelled", "cancelled_all", "timer_set")


def prepare(connection: Connection) -> Position:
    """Create the tables of a new database, and return the position."""
    if not inspect(connection).has_table(POSITION.name):
        TABLES.create_all(connection, checkfirst=False)  # fails if another program has a table with one of the names
        views.create(connection)
        connection.execute(POSITION.insert().values(schema_version=SCHEMA_VERSION, **Position("", 0)._asdict()))
    _check_version(connection.execute(select(POSITION.c.schema_version)).scalar_one())  # other columns may differ
    return _lock(connection)


def store_simulated_past(connection: Connection, past: Iterable[tuple[str, list[tuple[int, Candle]]]]) -> None:
    """Store candles without trades, given as (pair, [(start, candle)]), unless the history has followed a group.

    Statements and reports never read candles, so they can't include these.
    """
    if prepare(connection).log_index:
        return
    connection.execute(CANDLES.delete())  # those of a start that failed
    for pair, seconds in past:
        candles: dict[tuple[int, int], Candle] = {}
        for time_ms, second in seconds:
            records.add_second(candles, time_ms, second)
        store(connection, CANDLES, [(pair, *key, *candle) for key, candle in candles.items()])


def append(connection: Connection, incarnation: str, batch: Batch) -> Position:
    """Write the part of a batch that is after the position. Raises DatabaseError if it doesn't connect to it."""
    position = _lock(connection)
    if position.incarnation != incarnation or position.log_index < batch.first - 1:
        raise _moved(position)
    if position.log_index >= batch.last:
        return position
    views.define_assets(connection, batch.assets)
    if batch.missing:
        known = [(pair.pair, one.revision, one.tick, one.lot) for pair in batch.pairs for one in pair.all_steps()]
        views.define_pairs(connection, (Definition(position.log_index + 1, *steps) for steps in known))
        position = _add_gap(connection, position, batch)
        connection.execute(ORDERS.update().where(~ORDERS.c.finished).values(complete=False))
    stored = [(entry, records.stored_events(entry)) for entry in batch.entries if entry.log_index > position.log_index]
    entries = [entry for entry, events in stored if events]
    store(connection, ENTRIES, [(*entry[:2], msgspec.msgpack.encode(events)) for entry, events in stored if events])
    if position.gaps and entries:
        earliest_ms = min(entry.time_ms for entry in entries)  # also ends a gap from before log time was set back
        connection.execute(GAPS.update().where(GAPS.c.end_ms > earliest_ms).values(end_ms=earliest_ms))
    views.define_pairs(connection, records.definitions_of(entries))
    trades = [trade for entry in entries for trade in records.trades_of(entry)]
    store(connection, TRADES, trades)
    _add_to_candles(connection, trades)
    transfers = [transfer for entry in entries for transfer in records.transfers_of(entry)]
    store(connection, TRANSFERS, transfers)
    totals.add(connection, [*trades, *transfers])
    totals.add_quarters(connection, entries)
    store(connection, AUDIT, (record for entry, _ in stored for record in records.audit_records_of(entry)))
    orders = _open_orders(connection, records.earlier_order_ids(entries))
    store(connection, ORDERS, map(astuple, records.apply(orders, entries)), replace=True)
    return _move(connection, position._replace(log_index=batch.last))


def _add_gap(connection: Connection, position: Position, batch: Batch) -> Position:
    """Record missing entries. They extend the gap before them, since nodes drop further entries while it is written."""
    adjacent = GAPS.update().where(GAPS.c.last == position.log_index, GAPS.c.reason == batch.missing)
    if connection.execute(adjacent.values(last=batch.last)).rowcount:
        return position
    gap = position.log_index + 1, batch.last, batch.missing, last_time_ms(connection), END_OF_TIME
    store(connection, GAPS, [gap])
    return position._replace(gaps=position.gaps + 1)


def _lock(connection: Connection) -> Position:
    row = connection.execute(POSITION.select().with_for_update()).one()  # SQLite is locked from the start
    _check_version(row.schema_version)
    return Position(row.incarnation, row.log_index, row.gaps, row.kept_from_ms)


def _check_version(version: int) -> None:
    if version != SCHEMA_VERSION:
        raise DatabaseError(f"the tables have version {version}, but this program needs {SCHEMA_VERSION}")


def _move(connection: Connection, position: Position) -> Position:
    connection.execute(POSITION.update(), position._asdict())
    return position


def _moved(position: Position) -> DatabaseError:
    return DatabaseError(f"the position has changed to {position.log_index} of incarnation {position.incarnation}")


def _open_orders(connection: Connection, ids: set[int]) -> dict[int, Order]:
    """Return the newest order of each id. Clients may use the id of a finished order again."""
    found = {}
    for some in chunks(list(ids)):
        unfinished = ORDERS.select().where(ORDERS.c.id.in_(some), ~ORDERS.c.finished)
        for row in sorted(connection.execute(unfinished), key=lambda row: (row.log_index, row.ordinal)):
            found[row.id] = Order(*row)
    return found


def _add_to_candles(connection: Connection, trades: list[Trade]) -> None:
    changed: list[tuple[Any, ...]] = []
    steps = views.steps_of(connection, (trade.pair for trade in trades)) if trades else {}
    for pair, candles in records.candles_of(trades, steps).items():
        for starts in chunks(list({start_ms for _, start_ms in candles})):
            where = CANDLES.c.pair == pair, CANDLES.c.length_ms.in_(STORED), CANDLES.c.start_ms.in_(starts)
            for _, length_ms, start_ms, *stored in connection.execute(CANDLES.select().where(*where)):
                if added := candles.get((length_ms, start_ms)):
                    candles[length_ms, start_ms] = Candle(*stored).followed_by(added)
        changed += [(pair, *key, *candle) for key, candle in candles.items()]
    store(connection, CANDLES, changed, replace=True)


# --- retention --------------------------------------------------------------------------------------------------------


def expire(connection: Connection, retention_ms: int, wall_ms: int, log_ms: int = 0) -> bool:
    """Delete some of the oldest entries, with their trades and the orders that ended in them. Return whether it did.

    Only whole days expire, because a rewind computes the candles of a day from its trades. Both log time and
    ``wall_ms`` must have passed the retention, so that one wrong clock deletes nothing. ``log_ms`` is the log time of
    the group, which goes on while a full database stores no entry. The day of the last stored entry always stays.
    """
    position = _lock(connection)
    stored_ms = last_time_ms(connection)
    expired_ms = min(wall_ms, max(log_ms, stored_ms)) - retention_ms
    return _delete_before(connection, position, max(position.kept_from_ms, min(expired_ms, stored_ms) // DAY * DAY))


def make_room(connection: Connection, wanted_bytes: int) -> bool:
    """Delete some of the oldest entries as ``expire`` does, if SQLite uses more than this. Return whether it did.

    Whole seconds are deleted, but never the newest one. A deleted minute also loses its candles of single seconds.
    The audit records of orders, mass cancels and timers go with them: a bot with the role admin adds them all day.
    After log time was set back, old entries can have later times than the newest one. They go when they are the oldest.
    """
    position = _lock(connection)
    if used_bytes(connection) <= wanted_bytes:
        return False
    oldest_ms = connection.scalar(select(ENTRIES.c.time_ms).order_by(ENTRIES.c.log_index).limit(1)) or 0
    newest_ms = last_time_ms(connection)
    wanted_ms = SECOND if oldest_ms > newest_ms else min(oldest_ms + SECOND, newest_ms)
    before_ms = max(position.kept_from_ms, wanted_ms // SECOND * SECOND)
    if not _delete_before(connection, position, before_ms, or_after_ms=newest_ms):
        return False
    of_orders = AUDIT.c.event.concat("").in_(_AUDITED_WITH_ORDERS)  # so SQLite uses the index of the time
    connection.execute(AUDIT.delete().where(AUDIT.c.time_ms.between(position.kept_from_ms, before_ms - 1), of_orders))
    _merge_seconds(connection, position.kept_from_ms // MINUTE * MINUTE, before_ms // MINUTE * MINUTE)
    return True


def _merge_seconds(connection: Connection, start_ms: int, end_ms: int) -> None:
    """Put the trades of each of these minutes into its first second. Queries find past prices only in seconds."""
    for pair in list(traded_pairs(connection)) if start_ms < end_ms else ():
        within = CANDLES.c.pair == pair, CANDLES.c.start_ms.between(start_ms, end_ms - 1)
        minutes = connection.execute(CANDLES.select().where(*within, CANDLES.c.length_ms == MINUTE)).all()
        connection.execute(CANDLES.delete().where(*within, CANDLES.c.length_ms == SECOND))
        store(connection, CANDLES, [(pair, SECOND, *minute[2:]) for minute in minutes])


def _delete_before(connection: Connection, position: Position, before_ms: int, or_after_ms: int = END_OF_TIME) -> bool:
    oldest = select(ENTRIES.c.log_index, ENTRIES.c.time_ms, func.length(ENTRIES.c.events)).order_by(ENTRIES.c.log_index)
    last = size = 0
    for index, time_ms, length in connection.execute(oldest.limit(CHUNK)).all():
        if before_ms <= time_ms <= or_after_ms or size >= EXPIRY_BYTES:
            break
        last, size = index, size + length
    if not last:
        return False
    expired = select(*TRADES.c["id", "pair", "bid_trader", "ask_trader"]).where(TRADES.c.log_index <= last)
    ids = {(name, pair): id for id, pair, *names in sorted(connection.execute(expired)) for name in names}
    connection.execute(TRADES.delete().where(TRADES.c.log_index <= last))
    connection.execute(ORDERS.delete().where(ORDERS.c.finished, ORDERS.c.updated_index <= last))
    connection.execute(ENTRIES.delete().where(ENTRIES.c.log_index <= last))
    store(connection, EXPIRED_TRADES, [(*key, id) for key, id in ids.items()], replace=True)  # in the freed pages
    _move(connection, position._replace(kept_from_ms=before_ms))
    return True


# --- a new incarnation ------------------------------------------------------------------------------------------------


def last_shared_fill(connection: Connection, fills: list[Fill[int]]) -> int:
    """Return the index of the last of these fills that the history has too, or 0."""
    compared = ("time_ms", "pair", "price", "quantity", "bid_order_id", "ask_order_id")
    for fill in reversed(fills):
        index, ordinal = fill.sequence
        terms = {name: getattr(fill, name) for name in compared}
        same = TRADES.select().filter_by(log_index=index, ordinal=ordinal, **terms)
        if connection.execute(same).first() is not None:
            return index
    return 0


def count_shared_entries(connection: Connection, entries: list[Entry]) -> int:
    """Count these entries through the last one that the history has too. Each must have stored events."""
    if not entries:
        return 0
    stored = {entry.log_index: entry for entry in _entries(connection, entries[0].log_index, entries[-1].log_index)}
    wanted = (records.entry_of(*entry[:2], records.stored_events(entry)) for entry in entries)
    return max((count for count, entry in enumerate(wanted, 1) if stored.get(entry.log_index) == entry), default=0)


def rewind(connection: Connection, old: str, new: str, shared: int) -> Position:
    """Undo the entries after the index ``shared``, and continue with the incarnation ``new``. Raises DatabaseError."""
    position = _lock(connection)
    if position.incarnation == new:
        return position
    if position.incarnation != old or position.log_index < shared:
        raise _moved(position)
    if not shared and any(connection.execute(table.select().limit(1)).first() for table in (ORDERS, TRANSFERS)):
        raise DatabaseError(
            f"it has the history of incarnation {old}, and nothing shows that the group's incarnation {new} "
            "continues it; check the addresses of the nodes, or use an empty database"
        )
    if last_time_ms(connection, shared) // DAY * DAY < position.kept_from_ms:  # it needs all trades of that day
        raise DatabaseError(
            f"incarnation {new} branches off before the rows that retention has kept; use an empty database"
        )
    totals.rewind(connection, shared)
    _rewind_trades(connection, old, shared)
    _move_aside(connection, TRANSFERS, LOST_TRANSFERS, old, shared)
    _move_aside(connection, AUDIT, LOST_AUDIT, old, shared)
    _rewind_orders(connection, shared)
    views.rewind(connection, shared)
    connection.execute(ENTRIES.delete().where(ENTRIES.c.log_index > shared))
    connection.execute(GAPS.delete().where(GAPS.c.first > shared))
    connection.execute(GAPS.update().where(GAPS.c.last > shared).values(last=shared))
    is_last = ~select(ENTRIES.c.log_index).where(ENTRIES.c.log_index > GAPS.c.last).exists()
    connection.execute(GAPS.update().where(is_last).values(end_ms=END_OF_TIME))
    gaps = connection.execute(select(func.count()).select_from(GAPS)).scalar_one()
    return _move(connection, Position(new, shared, gaps, position.kept_from_ms))


def _move_aside(connection: Connection, table: Table, aside: Table, incarnation: str, shared: int) -> None:
    is_lost = table.c.log_index > shared
    connection.execute(aside.insert().from_select(aside.c.keys(), select(literal(incarnation), table).where(is_lost)))
    connection.execute(table.delete().where(is_lost))


def _rewind_trades(connection: Connection, incarnation: str, shared: int) -> None:
    """Move the later trades aside, and compute the candles of their days again."""
    is_lost = TRADES.c.log_index > shared
    first_times = select(TRADES.c.pair, func.min(TRADES.c.time_ms)).where(is_lost).group_by(TRADES.c.pair)
    days = {pair: time_ms - time_ms % DAY for pair, time_ms in connection.execute(first_times)}
    _move_aside(connection, TRADES, LOST_TRADES, incarnation, shared)
    for pair, day_ms in days.items():
        connection.execute(CANDLES.delete().where(CANDLES.c.pair == pair, CANDLES.c.start_ms >= day_ms))
        kept = TRADES.select().where(TRADES.c.pair == pair, TRADES.c.time_ms >= day_ms).order_by(*TRADES.primary_key)
        for rows in connection.execute(kept.execution_options(yield_per=CHUNK)).partitions():
            _add_to_candles(connection, [*map(Trade._make, rows)])


def _rewind_orders(connection: Connection, shared: int) -> None:
    """Delete the later orders. Compute the earlier orders that changed later again, from the stored events."""
    connection.execute(ORDERS.delete().where(ORDERS.c.log_index > shared))
    changed = [Order(*row) for row in connection.execute(ORDERS.select().where(ORDERS.c.updated_index > shared))]
    if changed:
        entries = _entries(connection, min(order.log_index for order in changed), shared)
        store(connection, ORDERS, map(astuple, records.recomputed(changed, entries)), replace=True)


def _entries(connection: Connection, first: int, last: int) -> Iterator[Entry]:
    stored = ENTRIES.select().where(ENTRIES.c.log_index.between(first, last)).order_by(ENTRIES.c.log_index)
    for index, time_ms, events in connection.execute(stored.execution_options(yield_per=CHUNK // 10)):
        yield records.entry_of(index, time_ms, msgspec.msgpack.decode(events, type=dict[int, RawEvent]))
