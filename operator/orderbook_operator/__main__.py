"""``orderbook-operator``: the process. It creates all parts, and stops them in reverse order.

Exit codes: 0 stopped, 1 failed (see the log), 2 invalid configuration.
"""

from __future__ import annotations

import asyncio
import logging
import os
import re
import signal
import socket
from contextlib import AsyncExitStack
from dataclasses import dataclass, field
from pathlib import Path
from random import Random
from typing import Annotated, Any, Literal

import typer
from aiohttp import web
from prometheus_client import disable_created_metrics

from orderbook.cli.framework.program import with_strict_values
from orderbook.installation import missing_extra
from orderbook.server import logs
from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.lowlevel.network import ALL_ADDRESSES, HttpServer
from raftgroup.runtime import Runtime

try:  # every installation has this program, also one without the extra
    from orderbook_operator.api import names
    from orderbook_operator.api.allowed import Allowed
    from orderbook_operator.controller import act, probes
    from orderbook_operator.controller.cluster import connect
    from orderbook_operator.controller.events import Recorder
    from orderbook_operator.controller.groups import Groups, log_fields
    from orderbook_operator.controller.lease import Lease
    from orderbook_operator.controller.metrics import Metrics
    from orderbook_operator.controller.namespace_rights import NamespaceRights
    from orderbook_operator.controller.nodes import open_node_clients
    from orderbook_operator.controller.observe import ClusterCache, Observer
    from orderbook_operator.controller.reconcile import Reconciler
    from orderbook_operator.controller.watches import Watches
except ModuleNotFoundError as error:
    raise SystemExit(missing_extra("orderbook-operator", "operator", error)) from error

IN_CLUSTER_NAMESPACE = Path("/var/run/secrets/kubernetes.io/serviceaccount/namespace")
STOP_SECONDS = 3.0

_logger = logging.getLogger("orderbook.operator")


@dataclass(frozen=True)
class Options:
    """The options. Without ``namespaces``, the operator manages all. ``namespace`` is its own, where the Lease is."""

    namespaces: tuple[str, ...]
    namespace: str
    image: str
    lease: str = "orderbook-operator"
    read_nodes: bool = True
    service_account: str = ""
    host: str = ALL_ADDRESSES
    port: int = 9465
    log: Literal["auto", "human", "json"] = "auto"
    allowed: Allowed = field(default_factory=Allowed)


async def serve(options: Options) -> int:
    """Run until SIGTERM or a failure, and return the exit code."""
    loop = asyncio.get_running_loop()
    ended: asyncio.Future[int] = loop.create_future()

    def end(code: int) -> None:
        if not ended.done():
            ended.set_result(code)

    def failed(error: BaseException) -> None:
        _logger.critical("the operator has failed: %s", error, exc_info=error)
        end(1)

    async with AsyncExitStack() as parts:
        metrics, health = Metrics(), probes.OperatorHealth()
        instance = f"{socket.gethostname()}-{os.urandom(4).hex()}"
        cluster = await parts.enter_async_context(connect(metrics.requested))
        runtime = AsyncioRuntime(failed)
        nodes = await parts.enter_async_context(open_node_clients(runtime))
        lease = Lease(cluster, options.namespace, options.lease, instance)
        cluster_cache = ClusterCache(cluster, may_read_nodes=options.read_nodes)
        observer = Observer(
            cluster,
            nodes,
            cluster_cache,
            default_image=options.image,
            operator_namespace=options.namespace,
            allowed=options.allowed,
        )
        actor = act.Actor(cluster, nodes)
        rights = NamespaceRights(cluster, options.namespace, options.service_account)
        reconciler = Reconciler(cluster, rights, observer, actor, Recorder(cluster, instance), metrics, lease.valid)
        groups = Groups(reconciler, metrics, Random())
        watches = Watches(cluster, groups, options.namespaces, Random())
        metrics.is_leading = lease.valid
        metrics.broken_watches = lambda: watches.broken
        health.since_lease_attempt = lambda: loop.time() - lease.tried_at
        health.since_reconciliation = groups.stalled_for
        health.why_not_watching = watches.why_broken
        await _listen(parts, runtime, probes.application(health, metrics), options)

        tasks = {
            "watches": asyncio.create_task(watches.run()),
            "lease": asyncio.create_task(lease.run()),
            "leading": asyncio.create_task(_lead(lease, groups)),
        }
        for task in (*tasks.values(), groups.failure):
            task.add_done_callback(lambda done: _ended(done, failed))
        _handle_signals(end)
        code = await ended
        await _stop(tasks)
        return code


def _ended(task: asyncio.Future[Any], failed: Any) -> None:
    """Report the failure of a task. Tasks end only when they are cancelled."""
    error = None if task.cancelled() else task.exception()
    if error is not None:
        failed(error)


async def _lead(lease: Lease, groups: Groups) -> None:
    while True:
        await lease.acquired()
        _logger.info("acquired the lease", extra={"fields": {"holder": lease.holder}})
        groups.start()
        try:
            await lease.lost()
        finally:
            await groups.stop()
        _logger.warning("lost the lease; waiting to acquire it again")


def _handle_signals(end: Any) -> None:
    for number in (signal.SIGTERM, signal.SIGINT):
        asyncio.get_running_loop().add_signal_handler(number, end, 0)


async def _listen(parts: AsyncExitStack, runtime: Runtime, application: web.Application, options: Options) -> None:
    server = HttpServer(runtime, application)
    parts.push_async_callback(server.close)
    await server.start(options.host, options.port)
    _logger.info("listening", extra={"fields": {"address": server.address}})


async def _stop(tasks: dict[str, asyncio.Task[None]]) -> None:
    """Stop the reconciliations, release the lease, and end the watches."""
    _logger.info("stopping")
    for name in ("leading", "lease", "watches"):
        tasks[name].cancel()
        await asyncio.wait((tasks[name],), timeout=STOP_SECONDS)


def run(
    namespace: Annotated[
        list[str] | None,
        typer.Option(help="Namespace with groups to manage; can be repeated. By default all."),
    ] = None,
    image: Annotated[str, typer.Option(envvar="ORDERBOOK_IMAGE", help="Default image of the nodes.")] = "",
    operator_namespace: Annotated[
        str,
        typer.Option(
            envvar="ORDERBOOK_OPERATOR_NAMESPACE", help="Namespace of the operator; by default that of the pod."
        ),
    ] = "",
    lease: Annotated[str, typer.Option(help="Name of the Lease in this namespace.")] = "orderbook-operator",
    read_nodes: Annotated[
        bool, typer.Option(envvar="ORDERBOOK_OPERATOR_READ_NODES", help="Read cluster nodes and volumes.")
    ] = True,
    service_account: Annotated[
        str,
        typer.Option(help="ServiceAccount to which the operator grants its permissions in namespaces with groups."),
    ] = "",
    host: Annotated[str, typer.Option(help="Address for probes and metrics; * for all.")] = ALL_ADDRESSES,
    port: Annotated[int, typer.Option(help="Port for probes and metrics.")] = 9465,
    log: Annotated[str, typer.Option(help="Format of the log: auto, human or json.")] = "auto",
    allow: Annotated[
        str,
        typer.Option(envvar="ORDERBOOK_OPERATOR_ALLOW", help="Settings that groups may use, in JSON; see the chart."),
    ] = "",
) -> None:
    """Manage the OrderBookGroups of a Kubernetes cluster until SIGTERM.

    Instead of --namespace, ORDERBOOK_OPERATOR_NAMESPACES can contain a list with commas. Exit codes: 0 stopped, 1
    failed, 2 invalid configuration.
    """
    listed = os.environ.get("ORDERBOOK_OPERATOR_NAMESPACES", "")
    namespaces = namespace or [part.strip() for part in listed.split(",") if part.strip()]
    own = operator_namespace or (IN_CLUSTER_NAMESPACE.read_text().strip() if IN_CLUSTER_NAMESPACE.exists() else "")
    problem = _problem(image, own, log, allow) or _problem_of_namespaces(listed, namespaces)
    if problem:
        typer.echo(f"orderbook-operator: {problem}", err=True)
        raise typer.Exit(2)
    style: Any = log
    allowed = Allowed.from_json(allow)
    options = Options(tuple(namespaces), own, image, lease, read_nodes, service_account, host, port, style, allowed)
    logs.set_up(options.log, names.FIELD_MANAGER, log_fields)
    logging.getLogger("kopf").setLevel(logging.CRITICAL)  # watches.py logs the reason when it ends
    disable_created_metrics()  # type: ignore[no-untyped-call]  # they would double the series
    raise typer.Exit(asyncio.run(serve(options)))


def _problem(image: str, namespace: str, log: str, allow: str) -> str:
    if not image:
        return "--image or ORDERBOOK_IMAGE is required: the default image of the nodes"
    if not namespace:
        return "--operator-namespace is required outside a pod"
    if log not in ("auto", "human", "json"):
        return f"--log must be auto, human or json, not {log!r}"
    try:
        Allowed.from_json(allow)
    except ValueError as error:
        return f"--allow: {error}"
    return ""


def _problem_of_namespaces(listed: str, namespaces: list[str]) -> str:
    """Return a problem with the namespaces. Without this check, a misspelt list could select all namespaces."""
    if listed.strip() and not namespaces:
        return f"ORDERBOOK_OPERATOR_NAMESPACES contains no namespace: {listed!r}"
    for name in namespaces:
        if re.fullmatch(r"[a-z0-9]([-a-z0-9]{0,61}[a-z0-9])?", name) is None:
            return f"invalid namespace {name!r}; separate several with commas"
    return ""


def application() -> typer.Typer:
    app = typer.Typer(add_completion=False)
    app.command()(with_strict_values(run))
    return app


def main() -> None:
    application()()


if __name__ == "__main__":
    main()
