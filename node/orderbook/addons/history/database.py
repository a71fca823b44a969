"""The tables of the history, and its transactions. Only this module and ``views`` tell SQLite from PostgreSQL."""

from __future__ import annotations

import asyncio
import re
import shutil
import time
from collections.abc import Callable, Iterable, Iterator, Sequence
from concurrent.futures import ThreadPoolExecutor
from decimal import Decimal
from functools import cache
from pathlib import Path
from typing import Any, TypeVar, TypeVarTuple, get_args, get_type_hints

import msgspec
import sqlalchemy as sql
from sqlalchemy import Column, Connection, Dialect, Engine, Index, Table, exc
from sqlalchemy.dialects import postgresql, sqlite

from orderbook.addons.history.records import AuditRecord, Order, Position, Trade, Transfer
from orderbook.addons.history.volume import Space
from orderbook.installation import missing_extra
from orderbook.protocol.candles import Candle

SCHEMA_VERSION = 3  # after a release, a change to the tables needs a new version and a migration
CHUNK = 1000  # rows in memory, or parameters of a statement
READERS = 4  # threads, each with a connection
READ_SECONDS = 10.0  # ends a query that no index serves
LOCK_SECONDS = 30  # SQLite waits this long for another writer; PostgreSQL ends a transaction that is idle this long
TRUNCATE_SECONDS = 0.2  # an attempt to empty SQLite's log waits this long for readers, and so delays new entries
TRUNCATE_PAUSE_SECONDS = 5.0  # after an attempt that failed
_SQLITE_SETTINGS = ("journal_mode = WAL", "fullfsync = ON", "temp_store = MEMORY", "cache_size = -16384")
# A server without power doesn't close its connections. A URL can override these options of libpq.
_POSTGRESQL_OPTIONS = {
    "connect_timeout": "10",
    "keepalives_idle": "10",
    "keepalives_interval": "5",
    "tcp_user_timeout": "30000",
    "client_encoding": "utf8",
    "fallback_application_name": "orderbook history",
}
# A pooler in transaction mode gives each transaction another session, and rejects startup options. So the settings are
# local to a transaction. Only the first schema is searched, since later ones may have tables of other programs.
_POSTGRESQL_SETTINGS = (
    f"SET LOCAL idle_in_transaction_session_timeout = '{LOCK_SECONDS}s'; "
    "SELECT set_config('search_path', quote_ident(coalesce(current_schema(), '')), true)"
)
_OWN_SCHEMA = "give the role a schema for the history alone; see docs/platform/history.md#postgresql"
_READ_ONLY, _DISK_FULL = "25006", "53100"
_MAKE_ROOM = "enlarge the volume, or set a shorter retention; see docs/platform/history.md#size-the-volume"
_ADVICE = {  # by SQLSTATE
    "42501": f"the role must own the tables of the history, or be able to create them: {_OWN_SCHEMA}",
    "3F000": _OWN_SCHEMA,
    "42P07": _OWN_SCHEMA,
    _READ_ONLY: "the URL must lead to the primary server",
}

T = TypeVar("T")
Arguments = TypeVarTuple("Arguments")


class DatabaseError(Exception):
    """The database is unavailable, or its content doesn't allow the change. A write may have been committed."""


class DatabaseFull(DatabaseError):
    """The database has no room for a write."""


class _Exact(sql.TypeDecorator[Any]):
    """A decimal of any size. SQLite stores its digits as text, since it would round fractions and large numbers."""

    impl = sql.Text
    cache_ok = True

    def load_dialect_impl(self, dialect: Dialect) -> sql.types.TypeEngine[Any]:
        return dialect.type_descriptor(sql.Text() if dialect.name == "sqlite" else sql.Numeric())

    def process_bind_param(self, value: int | Decimal | None, dialect: Dialect) -> str | None:
        return None if value is None else str(value)

    def process_result_value(self, value: Any, dialect: Dialect) -> Any:
        return None if value is None else Decimal(value)


class _Sum(_Exact):
    cache_ok = True

    def process_result_value(self, value: Any, dialect: Dialect) -> int | None:
        return None if value is None else int(value)


class _AnyText(sql.TypeDecorator[str]):
    """Text from clients. PostgreSQL rejects the character NUL, so it is escaped as in a URL."""

    impl = sql.Text
    cache_ok = True

    def process_bind_param(self, value: str | None, dialect: Dialect) -> str | None:
        return value and value.replace("%", "%25").replace("\0", "%00")

    def process_result_value(self, value: str | None, dialect: Dialect) -> str | None:
        return value and value.replace("%00", "\0").replace("%25", "%")


TABLES = sql.MetaData()
_TYPES: dict[type, Any] = {
    int: sql.BigInteger,
    str: sql.Text,
    bool: sql.Boolean,
    bytes: sql.LargeBinary,
    Decimal: _Exact,
}
_FROM_CLIENTS = ("trader", "bid_trader", "ask_trader", "author", "reason", "principal")


def _table(name: str, fields: dict[str, Any], key: int, sums: Sequence[str] = ()) -> Table:
    """Define a table with a column for each field. The first ``key`` ones are its primary key."""
    columns: list[Column[Any]] = []
    for index, (field, hint) in enumerate(fields.items()):
        kind, *optional = get_args(hint) or (hint,)
        stored = _Sum if field in sums else _AnyText if field in _FROM_CLIENTS else _TYPES[kind]
        columns.append(Column(field, stored, primary_key=index < key, nullable=bool(optional), autoincrement=False))
    return Table(name, TABLES, *columns)


POSITION = _table("history_position", {"schema_version": int, **get_type_hints(Position)}, key=1)
# The times are those of the entries around the gap; ``end_ms`` is END_OF_TIME until there is a later one.
GAPS = _table("gaps", {"first": int, "last": int, "reason": str, "start_ms": int, "end_ms": int}, key=1)
ENTRIES = _table("entries", {"log_index": int, "time_ms": int, "events": bytes}, key=1)
TRADES = _table("trades", get_type_hints(Trade), key=2, sums=["aggregate_quantity"])
LOST_TRADES = _table("lost_trades", {"incarnation": str, **get_type_hints(Trade)}, key=0, sums=["aggregate_quantity"])
TRANSFERS = _table("transfers", get_type_hints(Transfer), key=2)
LOST_TRANSFERS = _table("lost_transfers", {"incarnation": str, **get_type_hints(Transfer)}, key=0)
AUDIT = _table("audit_trail", get_type_hints(AuditRecord), key=2)
LOST_AUDIT = _table("lost_audit_trail", {"incarnation": str, **get_type_hints(AuditRecord)}, key=0)
ORDERS = _table("orders", get_type_hints(Order), key=2, sums=["value", "fee", "ticks"])
PAIRS = _table(
    "pairs",
    {"pair": str, "revision": int, "first_index": int, "base": str, "quote": str, "tick": Decimal, "lot": Decimal},
    key=2,
)
ASSETS = _table("assets", {"asset": str, "decimals": int, "unit": Decimal}, key=1)
# The last trade id that retention has deleted.
EXPIRED_TRADES = _table("expired_trades", {"trader": str, "pair": str, "last_id": int}, key=2)
# ``totals`` describes these two.
QUARTERS = _table("quarters", {"start_ms": int, "first_index": int, "last_index": int}, key=1)
RUNNING_TOTALS = _table(
    "running_totals",
    {"trader": str, "item": str, "kind": str} | dict.fromkeys(("before_ms", "events", "quantity", "value", "fee"), int),
    key=4,
    sums=["quantity", "value", "fee"],
)
CANDLES = _table(
    "candles",
    {"pair": str, "length_ms": int, "start_ms": int, **get_type_hints(Candle)},
    key=3,
    # Prices can exceed 64 bits in a tick that divides those of several revisions.
    sums=["open", "high", "low", "close", "quantity", "value", "taker_bid_quantity", "taker_bid_value"],
)

for _rows, *_names in (
    (TRADES, "pair"),
    (TRADES, "pair", "id"),
    (TRADES, "pair", "time_ms"),
    (TRADES, "bid_trader"),
    (TRADES, "ask_trader"),
    (ORDERS, "trader"),
    (ORDERS, "trader", "id"),
    (ORDERS, "trader", "client_order_id"),
    (TRANSFERS, "trader"),
    (TRANSFERS, "reference"),
    (TRANSFERS, "time_ms"),
    (LOST_TRADES, "time_ms"),
    (LOST_TRANSFERS, "time_ms"),
    (AUDIT, "time_ms"),
    (AUDIT, "principal"),
    (AUDIT, "event"),
    (AUDIT, "trader"),
):
    Index("_".join([_rows.name, "by", *_names]), *_rows.c[(*_names, "log_index", "ordinal")])
# Without the last two columns, SQLite prefers the primary key, and reads all quarters of a trader.
Index("running_totals_by_time", *RUNNING_TOTALS.c["trader", "before_ms", "item", "kind"])
Index("quarters_by_index", QUARTERS.c.last_index)
_LINKED = ORDERS.c.linked_order_id.is_not(None)
Index("linked_orders", *ORDERS.c["trader", "log_index", "ordinal"], sqlite_where=_LINKED, postgresql_where=_LINKED)
Index("unfinished_orders", ORDERS.c.id, sqlite_where=~ORDERS.c.finished, postgresql_where=~ORDERS.c.finished)
Index(
    "finished_orders",
    ORDERS.c.updated_index,
    sqlite_where=ORDERS.c.finished == sql.true(),
    postgresql_where=ORDERS.c.finished,
)


def store(connection: Connection, table: Table, rows: Iterable[Sequence[Any]], *, replace: bool = False) -> None:
    """Insert rows with different keys. Without ``replace``, an existing key is an error."""
    names, dialect = table.c.keys(), connection.dialect
    values = [dict(zip(names, row, strict=True)) for row in rows]
    if values and dialect.name == "sqlite":
        connection.execute(_insert(dialect.name, table, replace), values)
    elif values:  # one statement, since PostgreSQL would parse and plan an unprepared one again for each row
        for name, column in table.c.items():
            if isinstance(kind := column.type, sql.TypeDecorator):
                for value in values:
                    value[name] = kind.process_bind_param(value[name], dialect)
            elif isinstance(kind, sql.LargeBinary):
                for value in values:
                    value[name] = "\\x" + value[name].hex()
        connection.execute(_insert(dialect.name, table, replace), {"rows": msgspec.json.encode(values).decode()})


def chunks(items: Sequence[T]) -> Iterator[Sequence[T]]:
    return (items[start : start + CHUNK] for start in range(0, len(items), CHUNK))


@cache
def _insert(dialect: str, table: Table, replace: bool) -> sql.Insert:
    names, document = table.c.keys(), sql.cast(sql.bindparam("rows", type_=sql.Text), sql.JSON)
    rows = sql.func.json_populate_recordset(sql.literal_column(f"NULL::{table.name}"), document).table_valued(*names)
    insert = sqlite.insert(table) if dialect == "sqlite" else postgresql.insert(table).from_select(names, rows.select())
    changes = {column.name: insert.excluded[column.name] for column in table.c if not column.primary_key}
    return insert.on_conflict_do_update(index_elements=list(table.primary_key), set_=changes) if replace else insert


class Database:
    """Runs functions as transactions, in threads. Everything raises DatabaseError.

    ``name`` is the path of a SQLite file or the URL of a PostgreSQL database. The first transaction connects.
    With ``max_bytes``, a write fails if the file would become larger. ``free_bytes`` is the room for new rows on the
    volume of a SQLite file, as of the last write.
    """

    def __init__(self, name: str, max_bytes: int = 0) -> None:
        if max_bytes and "://" in name:
            raise DatabaseError("only a SQLite file can have a size limit; for PostgreSQL, use --retention-days")
        self.max_bytes = max_bytes
        self.free_bytes: int | None = None
        self._file = None if "://" in name else Path(name)
        self._truncate_at = 0.0
        self._engine = _postgresql(name) if self._file is None else _sqlite(name)
        self._writer = ThreadPoolExecutor(1, "history writer")
        self._readers = ThreadPoolExecutor(READERS, "history reader")

    async def write(self, job: Callable[[Connection, *Arguments], T], *arguments: *Arguments) -> T:
        return await asyncio.wrap_future(self._writer.submit(self._transaction, job, arguments))

    async def delete(self, job: Callable[[Connection, *Arguments], T], *arguments: *Arguments) -> T:
        """Like ``write``, for a job that frees space. It may use the reserve of the volume."""
        return await asyncio.wrap_future(self._writer.submit(self._transaction, job, arguments, deletes=True))

    async def read(self, job: Callable[[Connection, *Arguments], T], *arguments: *Arguments) -> T:
        """Run ``job`` on a snapshot of the database."""
        return await asyncio.wrap_future(self._readers.submit(self._transaction, job, arguments, only_reads=True))

    def close(self) -> None:
        """Wait for the running transactions, and disconnect."""
        for threads in (self._writer, self._readers):
            threads.shutdown(cancel_futures=True)
        self._engine.dispose()

    def _transaction(
        self, job: Callable[..., T], arguments: tuple[Any, ...], *, only_reads: bool = False, deletes: bool = False
    ) -> T:
        begin = _begin_sqlite if self._engine.name == "sqlite" else _begin_postgresql
        try:
            with self._engine.begin() as connection:
                if self._file is not None and not only_reads:
                    self._keep_room(connection, self._file, deletes)
                begin(connection, only_reads)
                return job(connection, *arguments)
        except exc.DBAPIError as error:
            state = getattr(error.orig, "sqlstate", None) or ""
            if state == _READ_ONLY:
                self._engine.dispose()  # after a switchover, new connections reach the new primary
            message = " ".join(str(error.orig).partition("\nLINE ")[0].split())
            if state == _DISK_FULL or getattr(error.orig, "sqlite_errorname", "") == "SQLITE_FULL":
                advice = f"the file is limited to {self.max_bytes / 1e6:g} MB" if self.max_bytes else _MAKE_ROOM
                raise DatabaseFull(f"{message}; {advice}") from error
            raise DatabaseError(f"{message}; {_ADVICE[state]}" if state in _ADVICE else message) from error

    def _keep_room(self, connection: Connection, file: Path, deletes: bool) -> None:
        """Shrink SQLite's log if it is large, and limit the growth of the file in the next transaction."""
        connection.connection.set_progress_handler(None, 0)  # the deadline of an earlier read
        space = _measure(connection, file)
        if space.needs_empty_log or (space.has_large_log and time.monotonic() >= self._truncate_at):
            if not _truncate_log(connection):
                self._truncate_at = time.monotonic() + TRUNCATE_PAUSE_SECONDS
            space = _measure(connection, file)
        self.free_bytes = space.free
        if space.needs_empty_log:
            raise DatabaseError("the volume is nearly full, and a long read keeps SQLite from emptying its log")
        largest = min(space.largest_file(deletes), self.max_bytes or space.volume)
        connection.exec_driver_sql(f"PRAGMA max_page_count = {max(1, largest // _pragma(connection, 'page_size'))}")


def _sqlite(path: str) -> Engine:
    engine = sql.create_engine(sql.URL.create("sqlite", database=path), connect_args={"timeout": LOCK_SECONDS})

    @sql.event.listens_for(engine, "connect")
    def configure(connection: Any, _record: Any) -> None:
        connection.isolation_level = None  # sqlite3 would begin a transaction only at its first write
        for setting in _SQLITE_SETTINGS:
            connection.execute(f"PRAGMA {setting}")

    return engine


def used_bytes(connection: Connection) -> int:
    """Return the size of a SQLite file without its free pages."""
    pages, free_pages = _page_bytes(connection)
    return pages - free_pages


def _page_bytes(connection: Connection) -> tuple[int, int]:
    """Return the size of all pages, and that of the free ones."""
    pages, free, size = (_pragma(connection, name) for name in ("page_count", "freelist_count", "page_size"))
    return pages * size, free * size


def _pragma(connection: Connection, text: str) -> int:
    """Return the first value that a pragma returns."""
    return int(connection.exec_driver_sql(f"PRAGMA {text}").scalar_one())


def _measure(connection: Connection, file: Path) -> Space:
    pages = _page_bytes(connection)  # this read creates the log
    try:
        file = file.resolve()  # the log is beside the target of a link
        volume = shutil.disk_usage(file.parent)
        return Space(volume.total, volume.free, file.stat().st_size, Path(f"{file}-wal").stat().st_size, *pages)
    except OSError as error:
        raise DatabaseError(f"can't measure the free space: {error}") from error


def _truncate_log(connection: Connection) -> bool:
    """Copy the log into the file and empty it. Return False if a reader still needs it.

    SQLite's own checkpoints never shrink the log. While reads overlap, they can't even reuse it, since they don't wait.
    """
    _pragma(connection, f"busy_timeout = {TRUNCATE_SECONDS * 1000:.0f}")
    try:
        return not _pragma(connection, "wal_checkpoint(TRUNCATE)")
    finally:
        _pragma(connection, f"busy_timeout = {LOCK_SECONDS * 1000}")


def _begin_sqlite(connection: Connection, only_reads: bool) -> None:
    deadline = time.monotonic() + READ_SECONDS
    connection.connection.set_progress_handler((lambda: time.monotonic() > deadline) if only_reads else None, 100_000)
    connection.exec_driver_sql("BEGIN" if only_reads else "BEGIN IMMEDIATE")


def _postgresql(url: str) -> Engine:
    try:
        import psycopg
    except ImportError as error:
        raise DatabaseError(missing_extra("PostgreSQL", "postgresql", error)) from error
    try:
        options = _POSTGRESQL_OPTIONS | psycopg.conninfo.conninfo_to_dict(url)
        if "@" in str(options.get("host")) or not re.fullmatch("[0-9,]*", str(options.get("port", ""))):
            raise ValueError  # an unescaped password ends there, and libpq would show it in its errors
    except (psycopg.ProgrammingError, ValueError) as error:
        typo = re.search(r'invalid URI query parameter: "\w+"', str(error))  # other messages may contain the password
        expected = "the database must be a file or postgresql://USER:PASSWORD@HOST:PORT/NAME, with options of libpq"
        raise DatabaseError(f"{typo[0]}; {expected}" if typo else expected) from None
    return sql.create_engine(
        "postgresql+psycopg://",
        connect_args={**options, "prepare_threshold": None},  # a prepared statement belongs to a session
        isolation_level="READ COMMITTED",
        pool_pre_ping=True,  # poolers close idle connections
    )


def _begin_postgresql(connection: Connection, only_reads: bool) -> None:
    reading = f"SET TRANSACTION ISOLATION LEVEL REPEATABLE READ; SET LOCAL statement_timeout = '{READ_SECONDS}s'; "
    connection.exec_driver_sql(reading + _POSTGRESQL_SETTINGS if only_reads else _POSTGRESQL_SETTINGS)
