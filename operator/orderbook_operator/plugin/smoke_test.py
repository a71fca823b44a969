"""``kubectl orderbook smoke-test``: create a group of one node, match an order in it, and delete it.

The caller needs the rights to create groups, to get and delete this one, and to get its two Secrets.
"""

from __future__ import annotations

import asyncio
import time
from collections.abc import Awaitable, Callable
from decimal import Decimal
from typing import Annotated, Any

import typer

from orderbook.book import Fill, Side
from orderbook.cli.framework.connection import EXIT_UNAVAILABLE, EXIT_USAGE
from orderbook.cli.framework.options import new_key
from orderbook.cli.framework.output import make_output_optional
from orderbook.cli.venue.tokens import parse_duration
from orderbook.client.async_client import AsyncClient
from orderbook.client.credentials import ClientCredentials
from orderbook.protocol.market_data import SubscriptionRejected
from orderbook_operator.api import names
from orderbook_operator.api.resource import OrderBookGroup
from orderbook_operator.controller.cluster import GROUP, AlreadyExists, ClusterError, Conflict
from orderbook_operator.plugin.endpoints import (
    Endpoints,
    GroupAccess,
    find_access,
    open_endpoints,
    read_secret,
    token_factory,
)
from orderbook_operator.plugin.kubernetes import CommandError, Kubernetes, open_kubernetes, reports_errors
from orderbook_operator.plugin.options import Context, Location, Login, Namespace
from orderbook_operator.plugin.status import is_bad, is_ready

PAIR = "TRY/OUT"
PRICE, QUANTITY = 100, 5
LABEL = f"{names.API_GROUP}/smoke-test"  # marks the groups that this command may delete
LOOK_SECONDS = 0.5
TOKEN_SECONDS = 3600.0
DELETE_SECONDS = 60.0


@reports_errors
def smoke_test(
    group: Annotated[str, typer.Argument(metavar="NAME", help="Name of the temporary group.")] = "smoke-test",
    timeout: Annotated[str, typer.Option(help="Time limit, such as 90s or 5m.")] = "180s",
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Create a temporary group, match two orders in it, and delete it.

    Exit codes: 0 passed, 1 failed or not permitted, 2 invalid arguments, 3 not ready in time.

    Example: kubectl orderbook smoke-test --timeout 120s
    """
    try:
        time_limit = parse_duration(timeout, "--timeout")
    except ValueError as error:
        raise CommandError(str(error), EXIT_USAGE) from error
    make_output_optional()  # the exit code is the result
    location, deadline = Location(namespace, context), Deadline(time_limit)
    resource = asyncio.run(_in(location, lambda kubernetes: _make(kubernetes, group, deadline)))
    try:
        seconds = _match_orders(location, group, deadline)
    except BaseException:
        try:
            asyncio.run(_in(location, lambda kubernetes: _remove(kubernetes, resource)))
        except (CommandError, ClusterError) as error:
            typer.echo(f"the group {group} could not be deleted: {error}", err=True)
        raise
    asyncio.run(_in(location, lambda kubernetes: _remove(kubernetes, resource)))
    typer.echo(
        f"passed after {seconds:.1f} s: the orders matched and the observer received the fill; the group is deleted"
    )


class Deadline:
    def __init__(self, seconds: float) -> None:
        self._seconds = seconds
        self._began = time.monotonic()

    @property
    def spent(self) -> float:
        return time.monotonic() - self._began

    @property
    def left(self) -> float:
        return max(0.0, self._seconds - self.spent)

    def check(self, problem: str) -> None:
        """Raise CommandError with this text if the deadline has passed."""
        if self.left == 0:
            raise CommandError(f"timed out after {self._seconds:g} s: {problem}", EXIT_UNAVAILABLE)


def manifest(name: str, namespace: str) -> dict[str, Any]:
    """Return the smallest possible group. Its network policy admits all pods of the namespace as clients."""
    spec = {
        "replicas": 1,
        "pairs": [{"base": "TRY", "quote": "OUT", "tickSize": "1", "lotSize": "1"}],
        "storage": {"size": "1Gi", "retention": "Delete"},
        "networkPolicy": {"clientsFrom": [{"podSelector": {}}]},
    }
    metadata = {"name": name, "namespace": namespace, "labels": {LABEL: "true"}}
    return {"apiVersion": GROUP.api_version, "kind": GROUP.kind, "metadata": metadata, "spec": spec}


async def _in(location: Location, job: Callable[[Kubernetes], Awaitable[Any]]) -> Any:
    async with open_kubernetes(location) as kubernetes:
        return await job(kubernetes)


async def _make(kubernetes: Kubernetes, name: str, deadline: Deadline) -> OrderBookGroup:
    cluster, namespace = kubernetes.cluster, kubernetes.namespace
    while True:
        try:
            created = await cluster.create(manifest(name, namespace), namespace)
        except AlreadyExists:
            found = await cluster.get(GROUP, namespace, name)
            if found is not None and LABEL not in (found["metadata"].get("labels") or {}):
                raise CommandError(
                    f"the group {namespace}/{name} exists and was not created by a smoke test: choose another name"
                ) from None
            if found is not None:
                typer.echo(f"deleting the group {name} of an interrupted smoke test")
                await _delete(kubernetes, name, found["metadata"]["uid"])
            deadline.check(f"the group {name} of an interrupted smoke test is still being deleted")
            await asyncio.sleep(LOOK_SECONDS)
            continue
        typer.echo(f"created the group {namespace}/{name}")
        return OrderBookGroup.from_object(created)


async def _remove(kubernetes: Kubernetes, resource: OrderBookGroup) -> None:
    """Delete the group and wait until it is gone. Raises CommandError, ClusterError."""
    await _delete(kubernetes, resource.name, resource.uid)
    deadline = Deadline(DELETE_SECONDS)
    while (found := await kubernetes.cluster.get(GROUP, kubernetes.namespace, resource.name)) is not None:
        if found["metadata"]["uid"] != resource.uid:
            return
        deadline.check(f"the group {resource.name} still exists after its deletion; is the operator running?")
        await asyncio.sleep(LOOK_SECONDS)


async def _delete(kubernetes: Kubernetes, name: str, uid: str) -> None:
    try:
        await kubernetes.cluster.delete(GROUP.key(name), kubernetes.namespace, uid)
    except Conflict:
        return  # it was deleted and created again under this name


def _match_orders(location: Location, group: str, deadline: Deadline) -> float:
    """Trade in the group once it is ready. Return the seconds until the observer received the fill."""
    resource = asyncio.run(_in(location, lambda kubernetes: _ready(kubernetes, group, deadline)))
    typer.echo(f"ready after {deadline.spent:.1f} s, leader {resource.status.leader}")
    login = Login("smoke-test-observer", "observer")
    found, tokens = asyncio.run(_in(location, lambda kubernetes: _tokens(kubernetes, group, login)))
    with open_endpoints(found, login) as endpoints:
        fill = asyncio.run(_trade(endpoints, tokens, deadline))
    seen = (fill.pair, fill.price, fill.quantity)
    if seen != (PAIR, Decimal(PRICE), Decimal(QUANTITY)):
        raise CommandError(f"the observer received an unexpected fill: {fill}")
    return deadline.spent


async def _ready(kubernetes: Kubernetes, group: str, deadline: Deadline) -> OrderBookGroup:
    while True:
        resource = await kubernetes.group(group)
        if is_ready(resource):
            return resource
        bad = [f"{one.reason}: {one.message}" for one in resource.status.conditions if is_bad(one)]
        deadline.check(f"the group {group} is not ready; {'; '.join(bad) or 'is the operator running?'}")
        await asyncio.sleep(LOOK_SECONDS)


async def _tokens(kubernetes: Kubernetes, group: str, observer: Login) -> tuple[GroupAccess, dict[str, str]]:
    """Return the access of the observer, and a token for each trader."""
    found = await find_access(kubernetes, group, observer)
    authority = await read_secret(kubernetes, names.authority_secret(group), "an administrator to run it")
    now = time.time()
    made = {
        trader: token_factory(authority, trader, "trader", found.resource)(TOKEN_SECONDS, now)
        for trader in ("smoke-test-maker", "smoke-test-taker")
    }
    return found, made


async def _trade(endpoints: Endpoints, tokens: dict[str, str], deadline: Deadline) -> Fill[Decimal]:
    """Place both orders and return the fill that the observer receives. Raises GroupError, CommandError."""
    nodes, credentials = endpoints.addresses, endpoints.credentials
    try:
        async with (
            AsyncClient(nodes, credentials=credentials, timeout=deadline.left, use_proxy=False) as observer,
            asyncio.timeout(deadline.left),
        ):
            while PAIR not in await observer.pairs():  # noqa: ASYNC110 - a ready group may not have defined it yet
                await asyncio.sleep(LOOK_SECONDS)
            fills = await observer.fills(PAIR)
            for trader, side in (("smoke-test-maker", Side.ASK), ("smoke-test-taker", Side.BID)):
                own = ClientCredentials(tokens[trader], tls=credentials.tls, server_name=credentials.server_name)
                async with AsyncClient(nodes, credentials=own, timeout=deadline.left, use_proxy=False) as client:
                    await client.place(side, PAIR, QUANTITY, PRICE, key=new_key())
                typer.echo(f"{trader}: {side} {QUANTITY} {PAIR} at {PRICE}")
            fill = await anext(fills)
    except TimeoutError:
        raise CommandError("the observer did not receive the fill in time", EXIT_UNAVAILABLE) from None
    except SubscriptionRejected as error:
        raise CommandError(f"the observer's stream was rejected: {error}") from error
    typer.echo(f"smoke-test-observer: filled {fill.quantity} {fill.pair} at {fill.price}")
    return fill
