"""Views in decimals for SQL users, and the tables ``pairs`` and ``assets`` that they need.

A pair that is listed again can get other steps. So ``pairs`` has a row for each revision, and each trade and order
names its own. A candle has its steps itself.
"""

from __future__ import annotations

import re
from collections.abc import Iterable
from decimal import Decimal

from sqlalchemy import Connection, text

from orderbook.addons.history.database import ASSETS, PAIRS, store
from orderbook.addons.history.records import Definition, StepsByRevision
from orderbook.book.messages.queries import AssetView

_LAST_MS = 253_402_300_799_999  # the end of the year 9999; a later time from a client would fail the whole query
# What the upper-case functions in the views stand for. SQLite has no decimals: it rounds to the 15 digits of a float.
_FUNCTIONS = {
    "postgresql": {
        "DECIMAL": r"(\1)",
        "TIME": rf"CASE WHEN \1 <= {_LAST_MS} THEN TIMESTAMPTZ 'epoch' + \1 * INTERVAL '1 millisecond' END",
        "TEXT": r"replace(\1, '%25', '%')",
    },
    "sqlite": {
        "DECIMAL": r"CASE WHEN \1 IS NOT NULL THEN CAST(printf('%.15g', \1) AS REAL) END",
        "TIME": r"strftime('%Y-%m-%d %H:%M:%f', \1 / 1000.0, 'unixepoch')",
        "TEXT": r"replace(\1, '%25', '%')",
    },
}
# Without accounts there are no assets, and a value is in ticks times lots.
_UNITS = """LEFT JOIN (
    SELECT pairs.*, coalesce(b.unit, lot) AS base_unit, coalesce(q.unit, tick * lot) AS quote_unit
    FROM pairs LEFT JOIN assets b ON b.asset = base LEFT JOIN assets q ON q.asset = quote
) p ON p.pair = r.pair AND p.revision = r.revision"""
_VIEWS = {
    "decimal_trades": f"""
        log_index, ordinal, time_ms, TIME(time_ms) AS time, id, r.pair, DECIMAL(price * tick) AS price,
        DECIMAL(quantity * lot) AS quantity, DECIMAL(price * tick * quantity * lot) AS value, taker_side,
        bid_order_id, ask_order_id, TEXT(bid_trader) AS bid_trader, TEXT(ask_trader) AS ask_trader,
        DECIMAL(bid_fee * base_unit) AS bid_fee, base AS bid_fee_asset,
        DECIMAL(ask_fee * quote_unit) AS ask_fee, quote AS ask_fee_asset
        FROM trades r {_UNITS}""",
    "decimal_orders": f"""
        log_index, ordinal, time_ms, TIME(time_ms) AS time, id, r.pair, TEXT(trader) AS trader, side, type,
        time_in_force, status, reason, DECIMAL(price * tick) AS price, DECIMAL(trigger_price * tick) AS trigger_price,
        DECIMAL(quantity * lot) AS quantity, DECIMAL(funds * quote_unit) AS funds, DECIMAL(open * lot) AS open,
        DECIMAL(filled * lot) AS filled, DECIMAL(value * quote_unit) AS value,
        DECIMAL(fee * CASE side WHEN 'bid' THEN base_unit ELSE quote_unit END) AS fee,
        CASE side WHEN 'bid' THEN base ELSE quote END AS fee_asset,
        client_order_id, TIME(expires) AS expires, TIME(updated_ms) AS updated, finished, complete
        FROM orders r {_UNITS}""",
    "decimal_transfers": """
        log_index, ordinal, time_ms, TIME(time_ms) AS time, TEXT(trader) AS trader, reference, type, status, r.asset,
        DECIMAL(amount * unit) AS amount, is_credit, DECIMAL(free * unit) AS free, DECIMAL(held * unit) AS held,
        TIME(transfer_ms) AS transfer_time, TEXT(author) AS author, TEXT(reason) AS reason
        FROM transfers r LEFT JOIN assets a ON a.asset = r.asset""",
    "decimal_candles": """
        pair, length_ms, start_ms, TIME(start_ms) AS start, DECIMAL(open * tick) AS open,
        DECIMAL(high * tick) AS high, DECIMAL(low * tick) AS low, DECIMAL(close * tick) AS close,
        DECIMAL(quantity * lot) AS quantity, DECIMAL(value * tick * lot) AS value, trades, first_id = 0 AS simulated
        FROM (
            SELECT pair, length_ms, start_ms, open, high, low, close, quantity, value, trades, first_id,
            CAST(tick AS NUMERIC) AS tick, CAST(lot AS NUMERIC) AS lot FROM candles
        ) r""",
}


def create(connection: Connection) -> None:
    for name, select in _VIEWS.items():
        statement = f"CREATE VIEW {name} AS SELECT {select}"
        for function, expression in _FUNCTIONS[connection.dialect.name].items():
            statement = re.sub(rf"\b{function}\(([^()]*)\)", expression, statement)
        connection.execute(text(statement))


def define_pairs(connection: Connection, definitions: Iterable[Definition]) -> None:
    for index, pair, revision, tick, lot in definitions:
        known = connection.execute(PAIRS.select().filter_by(pair=pair, revision=revision)).first()
        if known is None or (known.tick, known.lot) != (Decimal(tick), Decimal(lot)):
            row = pair, revision, index, *pair.split("/"), Decimal(tick), Decimal(lot)
            store(connection, PAIRS, [row], replace=True)


def steps_of(connection: Connection, pairs: Iterable[str]) -> StepsByRevision:
    """Return the tick and the lot of each revision of some pairs."""
    rows = connection.execute(PAIRS.select().where(PAIRS.c.pair.in_(set(pairs))))
    return {(row.pair, row.revision): (f"{row.tick:f}", f"{row.lot:f}") for row in rows}


def define_assets(connection: Connection, assets: Iterable[AssetView]) -> None:
    rows = ((asset.asset, asset.decimals, Decimal(1).scaleb(-asset.decimals)) for asset in assets)
    store(connection, ASSETS, rows, replace=True)


def rewind(connection: Connection, shared: int) -> None:
    """Undo the definitions after the index ``shared``. An asset is replaced if it is defined again."""
    connection.execute(PAIRS.delete().where(PAIRS.c.first_index > shared))
