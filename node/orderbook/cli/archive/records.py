"""Writes the records of an export as JSON Lines or Parquet."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from typing import IO, Any

import msgspec

from orderbook.book.messages.raw_events import LAYOUTS, enum_in
from orderbook.cli.archive.export import Record

ROW_GROUP = 50_000

Write = Callable[[Record], Any]


@contextmanager
def json_lines(file: IO[bytes]) -> Iterator[Write]:
    yield lambda record: file.write(msgspec.json.encode(record) + b"\n")


@contextmanager
def parquet(file: IO[bytes]) -> Iterator[Write]:
    """Write one table with the fields of all events. ``detail`` is JSON text, and amounts are integers."""
    import pyarrow
    import pyarrow.parquet

    types = {int: pyarrow.int64(), str: pyarrow.string(), bool: pyarrow.bool_()}
    as_given = pyarrow.schema([(name, types[kind]) for name, kind in _columns().items()])
    schema = as_given.set(as_given.get_field_index("time"), pyarrow.field("time", pyarrow.timestamp("ms", "UTC")))
    amounts = {name for layout in LAYOUTS.values() for name in layout.amounts}
    rows: list[Record] = []
    with pyarrow.parquet.ParquetWriter(file, schema) as writer:

        def flush() -> None:
            writer.write_table(pyarrow.Table.from_pylist(rows, as_given).cast(schema))
            rows.clear()

        def write(record: Record) -> None:
            record = record | {name: int(record[name]) for name in record.keys() & amounts}
            rows.append({**record, "detail": json.dumps(record["detail"])} if "detail" in record else record)
            if len(rows) >= ROW_GROUP:
                flush()

        yield write
        flush()


def _columns() -> dict[str, type]:
    columns: dict[str, type] = {"index": int, "ordinal": int, "time": str, "principal": str, "event": str}
    for layout in LAYOUTS.values():
        for name, hint in layout.types.items():
            columns[name] = hint if hint in (str, bool) else str if enum_in(hint) else int
    return columns | {"detail": str}
