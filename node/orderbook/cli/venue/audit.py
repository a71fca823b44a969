"""``orderbook audit``: the audit trail, from the history."""

from __future__ import annotations

from decimal import Decimal
from typing import Annotated, Any

import typer

from orderbook.book.messages.constants import MAX_INTEGER
from orderbook.cli.framework.connection import DEFAULT_NODES, AsJson, Nodes, Timeout, run
from orderbook.cli.framework.options import LastDay, OnlyDay, Zone, period_of
from orderbook.cli.framework.tables import PlainTable, print_json, show
from orderbook.client.async_client import AsyncClient
from orderbook.client.pair_settings import percent
from orderbook.client.pairs import MILLIONTH, plain
from orderbook.client.records import AuditRecord
from orderbook.client.routes import joined
from orderbook.protocol.periods import local_time

LATEST = 100


def audit(
    principal: Annotated[str | None, typer.Option(metavar="NAME", help="Show only what this name did.")] = None,
    event: Annotated[str | None, typer.Option(metavar="KIND", help="Show only this kind, such as halted.")] = None,
    trader: Annotated[str | None, typer.Option(metavar="NAME", help="Show only what concerns this trader.")] = None,
    day: OnlyDay = None,
    last_day: LastDay = None,
    zone: Zone = "UTC",
    limit: Annotated[int | None, typer.Option(help="Show at most this many records.", min=1)] = None,
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """Show the changes of the venue and the group, with their authors.

    It shows the latest 100 records, or all of --day, oldest first. It needs a history, and the role admin or auditor.
    Limits are in ticks, lots and units.

    Exit codes: 0 done, 1 rejected, 2 invalid arguments, 3 unavailable.

    Example: orderbook audit --trader bob
    """
    wanted: dict[str, Any] = {"limit": limit or LATEST}
    if period := period_of(day, last_day, zone):
        wanted = {"start_ms": period.start_ms, "end_ms": period.end_ms - 1, "limit": limit}

    async def job(client: AsyncClient) -> list[AuditRecord]:
        return await client.audit_trail(principal=principal, event=event, trader=trader, **wanted)

    records = run(node, job, timeout=timeout, as_json=as_json)
    if as_json:
        print_json({"records": records})
        return
    table = PlainTable("sequence", "time", "principal", "event", "detail")
    for record in records:
        given = {name: value for name, value in record.detail.items() if value not in ("", None) and name != "is_new"}
        detail = " ".join(f"{name}={_text(name, value)}" for name, value in given.items())
        time = local_time(record.time_ms, zone).isoformat(" ", "seconds")
        table.add_row(f"{joined(record.sequence)}", time, record.principal or "(group)", record.event, detail)
    show(table)


def _text(name: str, value: Any) -> str:
    if name in ("maker_fee", "taker_fee"):
        return percent(MILLIONTH.times(value))
    if value == MAX_INTEGER:
        return "none"
    if isinstance(value, list):
        return ",".join(map(str, value))
    if isinstance(value, bool):
        return str(value).lower()
    return plain(value) if isinstance(value, Decimal) else str(value)
