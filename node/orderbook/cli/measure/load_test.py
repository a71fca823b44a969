"""``orderbook load-test``: send orders to a running group, and check that it loses none.

One client sends batches at a constant rate, whether or not they are answered. Another client reads all events of the
log. Each answer must be in the log, with the same events (``order_ledger``). Run it while nodes are killed, updated,
drained or added, to verify that this costs no order.

The orders use the existing pairs of the group, and ids that no earlier run has used.
"""

from __future__ import annotations

import asyncio
import json
import signal
from collections import Counter
from collections.abc import Sequence
from contextlib import suppress
from random import Random
from time import perf_counter
from typing import Annotated, Any, cast

import typer

from orderbook.bench.nodes import percentiles
from orderbook.bench.order_flow import OrderFlow
from orderbook.bench.order_ledger import OrderLedger
from orderbook.bench.paced_load import EventReader, PacedTrader
from orderbook.book import EventKind, Rejected, RejectReason, typed
from orderbook.book.messages.constants import FIRST_ASSIGNED_ID
from orderbook.book.messages.raw_events import KIND, position_of
from orderbook.cli.framework.connection import DEFAULT_NODES, EXIT_REJECTED, EXIT_USAGE, Nodes, Timeout, run
from orderbook.cli.framework.output import make_output_optional
from orderbook.cli.framework.tables import printable, show_values
from orderbook.client.async_client import AsyncClient
from orderbook.protocol.order_frames import BatchAnswer

FIRST_IDS = (1 << 40, FIRST_ASSIGNED_ID // 2)  # range of the first order id of a run
REPORT_SECONDS = 1.0
CATCH_UP_SECONDS = 60.0  # for reading the rest of the log
_REASON = position_of(Rejected, "reason")
_ADVICE = {
    RejectReason.INSUFFICIENT_FUNDS: "In a group with accounts, orders need funds. Give a trader both assets of each "
    "pair with `orderbook deposit`, and name it with --trader.",
    RejectReason.NOT_PERMITTED: "Use a token with the role admin.",
}


def load_test(
    rate: Annotated[int, typer.Option(help="Commands per second.", min=1, max=1_000_000)] = 500,
    batch: Annotated[int, typer.Option(help="Commands per batch.", min=1, max=4096)] = 10,
    seconds: Annotated[float | None, typer.Option(help="Duration; by default until Ctrl-C or SIGTERM.", min=0)] = None,
    trader: Annotated[
        list[str] | None,
        typer.Option(metavar="NAME", help="Trade as this trader; repeatable. By default trader-000 to trader-199."),
    ] = None,
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 60.0,
    as_json: Annotated[bool, typer.Option("--json", help="Print a line of JSON every second and at the end.")] = False,
) -> None:
    """Send orders to a running group, and check that it loses none.

    This places real orders in all pairs of the group, and needs the role admin. The prices are near 100,000 ticks, and
    the quantities up to 100 lots. In a group with accounts, name traders that have funds with --trader.

    The summary counts rejections by reason. Some with the reason unknown_order are normal, because an order can be
    filled before its cancellation arrives.

    Exit codes: 0 every order was executed exactly once, 1 an order was lost, duplicated or failed, or none was
    accepted, 2 invalid arguments or the group has no pairs, 3 unavailable.

    Example: orderbook load-test --rate 1000 --seconds 60
    """
    make_output_optional()  # the exit code is the result

    async def job(client: AsyncClient) -> tuple[dict[str, Any], Rejected | None]:
        soak = _Soak(client, rate, batch, as_json)
        return await soak.run(seconds, trader or ()), soak.first_rejection

    summary, rejection = run(node, job, timeout=timeout, as_json=as_json)
    if as_json:
        typer.echo(json.dumps(summary))
    else:
        show_values(summary)
    if not summary["accepted"]:
        why = f"; the first rejection was: {rejection}. {_ADVICE.get(rejection.reason, '')}" if rejection else ""
        typer.echo(printable(f"Error: no order was accepted{why}".rstrip()), err=True)
        raise typer.Exit(EXIT_REJECTED)
    failures = summary["lost"] + summary["duplicated"] + summary["failed"]
    raise typer.Exit(EXIT_REJECTED if failures else 0)


class _Soak:
    def __init__(self, client: AsyncClient, rate: int, batch: int, as_json: bool) -> None:
        self.first_rejection: Rejected | None = None
        self._accepted = 0  # orders
        self._rejected = Counter[RejectReason]()  # commands
        self._client = client
        self._interval = batch / rate
        self._batch = batch
        self._as_json = as_json
        self._first_id = Random().randrange(*FIRST_IDS)
        self._ledger = OrderLedger(self._first_id)
        self._latencies: list[float] = []
        self._answered_at = 0.0
        self._longest_gap = 0.0
        self._last_index = 0

    async def run(self, seconds: float | None, traders: Sequence[str]) -> dict[str, Any]:
        """Send orders for a time or until a signal. Return the summary. Raises GroupError, FeedBroken."""
        flow = OrderFlow(self._first_id, self._first_id, pairs=await self._pairs(), traders=traders)
        reader = EventReader(self._client, self._ledger)
        await reader.ready()
        trader = PacedTrader(self._client, flow, self._batch, self._on_answer)
        ended = asyncio.Event()
        for number in (signal.SIGTERM, signal.SIGINT):
            asyncio.get_running_loop().add_signal_handler(number, ended.set)
        began = self._answered_at = perf_counter()
        reporting = asyncio.create_task(self._report(trader, ended))
        running = asyncio.create_task(trader.run(self._interval, ended))
        with suppress(TimeoutError):
            async with asyncio.timeout(seconds):
                await asyncio.shield(running)
        ended.set()
        await asyncio.gather(running, reporting)
        spent = perf_counter() - began
        async with asyncio.timeout(CATCH_UP_SECONDS):
            await reader.reached(self._last_index)
        trader.close()
        await reader.close()
        return self._summary(trader, spent)

    async def _pairs(self) -> Sequence[str]:
        names = list(await self._client.pairs())
        if not names:
            typer.echo("Error: the group has no pairs; define one with `orderbook pairs --define`", err=True)
            raise typer.Exit(EXIT_USAGE)
        return names

    def _on_answer(self, answer: BatchAnswer, sent: float) -> None:
        now = perf_counter()
        self._longest_gap = max(self._longest_gap, now - max(self._answered_at, sent))
        self._answered_at = now
        self._latencies.append(now - sent)
        self._last_index = max(self._last_index, answer.log_index)
        self._ledger.answered(self._batch, answer.log_index, answer.first_ordinal, answer.events)
        for event in answer.events:
            if event[KIND] == EventKind.ACCEPTED:
                self._accepted += 1
            elif event[KIND] == EventKind.REJECTED:
                self._rejected[RejectReason.of(event[_REASON])] += 1
                if self.first_rejection is None:
                    self.first_rejection = cast(Rejected, typed(tuple(event), (answer.log_index, 0)))

    async def _report(self, trader: PacedTrader, ended: asyncio.Event) -> None:
        reported = 0
        while not ended.is_set():
            with suppress(TimeoutError):
                async with asyncio.timeout(REPORT_SECONDS):
                    await ended.wait()
            recent = sorted(self._latencies[reported:])
            reported = len(self._latencies)
            line = {
                "sent": trader.commands,
                "acknowledged": self._ledger.acknowledged,
                "accepted": self._accepted,
                "rejected": self._rejected.total(),
                "failed": len(trader.errors) * self._batch,
                "latency_ms": percentiles(recent, (50, 99)) if recent else None,
            }
            if self._as_json:
                typer.echo(json.dumps(line))

    def _summary(self, trader: PacedTrader, spent: float) -> dict[str, Any]:
        return {
            "sent": trader.commands,
            "acknowledged": self._ledger.acknowledged,
            "accepted": self._accepted,
            "rejected": self._rejected.total(),
            "rejections": dict(self._rejected.most_common()),
            "lost": self._ledger.lost,
            "duplicated": self._ledger.duplicated,
            "failed": len(trader.errors) * self._batch,
            "failures": sorted({str(error) for error in trader.errors})[:5],
            "seconds": round(spent, 1),
            "latency_ms": percentiles(sorted(self._latencies), (50, 95, 99, 99.9)) if self._latencies else None,
            "longest_gap_ms": round(self._longest_gap * 1000, 1),
        }
