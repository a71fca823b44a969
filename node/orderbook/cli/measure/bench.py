"""``orderbook bench``: its options, its table and its plot."""

from __future__ import annotations

import json
import sys
import tempfile
from collections.abc import Sequence
from contextlib import AbstractAsyncContextManager, ExitStack
from math import log10
from pathlib import Path
from typing import Annotated, Any, NoReturn

import msgspec
import typer
import uvloop

from orderbook.bench.venue import LATE_MS, LIMIT_MS, Load, Period, highest_rate, search, sustainable_rate
from orderbook.bench.venue_group import FUNDS, Access, GatewayKind, Venue, local_venue, remote_venue
from orderbook.bench.venue_traders import PAIR
from orderbook.cli.framework.connection import EXIT_REJECTED, AsJson, Authorities, fail, parse_nodes, use_credentials
from orderbook.cli.venue.tokens import read_signing_key
from orderbook.client.credentials import ClientCredentials
from orderbook.client.errors import GroupError
from orderbook.server.local_group import NodeDied

Directory = Annotated[
    Path | None,
    typer.Option(
        metavar="DIR", help="Directory for the group's data; should be on a real disk.", exists=True, file_okay=False
    ),
]
_HEADING = "orders/s  executed   p50 ms   p99 ms  rejected (cancels)  µs of processor time for an order"
_DECADE = 15  # columns of the plot for a factor of 10


def bench(
    rate: Annotated[
        list[int] | None,
        typer.Option(metavar="N", help="Orders per second, instead of the search; repeatable.", min=1, max=1_000_000),
    ] = None,
    seconds: Annotated[float, typer.Option(help="Duration of each rate.", min=0.1, max=3600)] = 5.0,
    repeat: Annotated[int, typer.Option(help="Send the rates of --rate so many times.", min=1, max=10_000)] = 1,
    traders: Annotated[int, typer.Option(help="Traders, each with a connection.", min=1, max=900)] = 200,
    resting: Annotated[int, typer.Option(help="Further orders that stay in the book.", min=0, max=10_000_000)] = 0,
    gateway: Annotated[GatewayKind | None, typer.Option(help="Trade through a gateway of this kind.")] = None,
    history: Annotated[bool, typer.Option("--history", help="Run a history beside the nodes.")] = False,
    directory: Directory = None,
    node: Annotated[str | None, typer.Option(metavar="URL,...", help="All nodes of a running group.")] = None,
    signing_key: Annotated[Path | None, typer.Option(help="With --node: a key for the roles admin and trader.")] = None,
    audience: Annotated[str, typer.Option(help="With --node: the nodes' setting auth.audience.")] = "orderbook",
    ca: Authorities = None,
    yes: Annotated[bool, typer.Option("--yes", help="With --node: don't ask before changing the group.")] = False,
    as_json: AsJson = False,
) -> None:
    """Find the rate that a group sustains under the load of a real venue.

    Each trader has a token, an account and a TLS connection to one of three nodes. It sends single orders as JSON, at
    random times, without waiting for answers. A rate is sustainable if 99 % of the orders are answered within 50 ms,
    and none is rejected or fails. The search takes about a minute.

    Several --rate follow each other without a pause, which shows an overload and the recovery from it. With --node,
    the load goes to a running group, where it leaves a pair, accounts and trades. Otherwise this starts a new group on
    this machine, and deletes it at the end.

    Exit codes: 0 done, 1 an order failed or the states of the nodes differ, 2 invalid arguments.

    Example: orderbook bench

    Example: orderbook bench --rate 20000 --rate 1000 --json
    """
    if (node is None) != (signing_key is None):
        raise typer.BadParameter("--node and --signing-key must be set together")
    if node is not None and (gateway or history or directory):
        raise typer.BadParameter("--gateway, --history and --directory are for a new group, and exclude --node")
    if repeat > 1 and not rate:
        raise typer.BadParameter("--repeat needs --rate")
    with ExitStack() as cleanup:
        if node is not None and signing_key is not None:
            opening = remote_venue(_access(node, signing_key, ca, audience, traders, yes), traders, resting)
        else:
            temporary = tempfile.TemporaryDirectory(prefix="orderbook-bench-", dir=directory or Path.cwd())
            root = Path(cleanup.enter_context(temporary)).resolve()
            opening = local_venue(root, traders, resting, gateway=gateway, history=history)
        try:
            periods, is_equal = uvloop.run(_measure(opening, (rate or []) * repeat, seconds, as_json))
        except GroupError as error:
            fail(error, as_json=as_json)
        except (OSError, NodeDied) as error:
            _exit(str(error) or "a node did not answer in time")
    _report(periods, is_equal, as_json)


def _access(nodes: str, signing_key: Path, ca: Path | None, audience: str, traders: int, yes: bool) -> Access:
    key = read_signing_key(signing_key)
    try:
        use_credentials(ClientCredentials(ca=ca))
        access = Access(parse_nodes(nodes, mints_tokens=True), key, ca, audience)
        for role in ("admin", "trader"):
            access.token("bench", role)
    except ValueError as error:
        raise typer.BadParameter(str(error)) from error
    changes = (
        f"This defines the pair {PAIR}, deposits {int(FUNDS):,} of its two assets for each of the traders bench-0 to "
        f"bench-{traders - 1}, and lets them trade. The pair, the accounts and the trades stay in the group, its "
        "history and its archive. The load delays other clients, and can overload the group."
    )
    typer.echo(changes, err=True)
    if not yes and not (sys.stdin.isatty() and typer.confirm("Continue?", err=True)):
        raise typer.BadParameter("nothing was changed; confirm with --yes")
    return access


async def _measure(
    opening: AbstractAsyncContextManager[Venue], rates: list[int], seconds: float, as_json: bool
) -> tuple[list[Period], bool | None]:
    def show(period: Period) -> None:
        typer.echo(msgspec.json.encode(period).decode() if as_json else _row(period))

    async with opening as opened:
        if not as_json:
            typer.echo(_HEADING)
        load = Load(opened, seconds, show)
        await load.warm_up()
        return await (load.run(rates) if rates else search(load.run)), await opened.has_equal_states()


def _report(periods: Sequence[Period], is_equal: bool | None, as_json: bool) -> None:
    sustainable, highest = sustainable_rate(periods), highest_rate(periods)
    if as_json:
        typer.echo(json.dumps({"sustainable_rate": sustainable, "highest_rate": highest, "state_hash_equal": is_equal}))
    else:
        typer.echo("\n".join(["", *plot(periods), ""]))
        typer.echo(f"sustainable: {sustainable:,} orders/s (p99 below {LIMIT_MS} ms); highest: {highest:,} orders/s")
    if is_equal is False:
        _exit("the states of the nodes differ")
    if failed := [period for period in periods if period.failures]:
        _exit(f"{sum(period.failures for period in failed):,} orders failed; the first: {failed[0].first_failure}")


def _row(period: Period) -> str:
    latency = "".join(
        f"{period.latency_ms[name]:9.1f}" if period.latency_ms else f"{'-':>9}" for name in ("p50", "p99")
    )
    costs: dict[str, Any] = period.cpu_us_per_order or {}
    notes = [
        f"{name.replace('client', 'load')} {max(cost) if isinstance(cost, list) else cost:.0f}"
        for name, cost in costs.items()
    ]
    if period.normal_after_seconds and period.normal_after_seconds >= 0.1:
        notes.append(f"normal after {period.normal_after_seconds:.1f} s")
    if period.load_late_ms > LATE_MS:
        notes.append(f"the load itself was {period.load_late_ms:.0f} ms late")
    if period.failures:
        notes.append(f"{period.failures:,} failed")
    rejected = f"{period.rejected:.1%} ({period.rejected_cancels:.1%})"
    return f"{period.rate:8,}{period.orders_per_second:10,}{latency}{rejected:>20}  {', '.join(notes)}"


def plot(periods: Sequence[Period]) -> list[str]:
    """Return a bar for each rate, on a logarithmic scale from 1 ms to 10 s. Of repeats, the slowest counts."""

    def column(milliseconds: float) -> int:
        return round(min(max(log10(milliseconds), 0), 4) * _DECADE)

    measured = [
        (period.rate, period.latency_ms["p99"], period.latency_ms["p50"]) for period in periods if period.latency_ms
    ]
    axis = "".join(f"{label:{_DECADE}}" for label in ("1 ms", "10 ms", "100 ms", "1 s", "10 s"))
    lines = [f"{'orders/s':8}  {axis.rstrip()}"]
    for rate, (p99, p50) in {rate: latencies for rate, *latencies in sorted(measured)}.items():
        bar = f"{'#' * (column(p50) + 1):=<{column(p99) + 1}}".ljust(column(LIMIT_MS))
        lines.append(f"{rate:8,}  {bar[: column(LIMIT_MS)]}|{bar[column(LIMIT_MS) + 1 :]}")
    return [*lines, f"{'':8}  # p50, = p99, | {LIMIT_MS} ms"]


def _exit(problem: str) -> NoReturn:
    typer.echo(f"Error: {problem}", err=True)
    raise typer.Exit(EXIT_REJECTED)
