"""The connection to the API server, with the kubeconfig and context of kubectl, or in a pod with its service account.

Errors are raised as ``CommandError``, with a message and an exit code.
"""

from __future__ import annotations

import json
import os
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass
from functools import wraps
from pathlib import Path
from typing import Any

import typer
from kubernetes.aio import config
from kubernetes.aio.client import ApiClient, Configuration

from orderbook.cli.framework.connection import EXIT_REJECTED, EXIT_UNAVAILABLE, EXIT_USAGE, fail
from orderbook.cli.framework.output import EXIT_OUTCOME_UNKNOWN, make_output_optional
from orderbook_operator.api import names
from orderbook_operator.api.resource import OrderBookGroup, ResourceError
from orderbook_operator.controller.cluster import (
    GROUP,
    Cluster,
    ClusterError,
    NotFound,
    Refused,
    Throttled,
    Unreachable,
)
from orderbook_operator.plugin.options import Location
from raftgroup.lowlevel.client import GroupError

SERVICE_ACCOUNT_NAMESPACE = Path("/var/run/secrets/kubernetes.io/serviceaccount/namespace")
FORBIDDEN = (401, 403)


class CommandError(Exception):
    """An error that ends a command with this message and exit code."""

    def __init__(self, message: str, code: int = EXIT_REJECTED) -> None:
        super().__init__(message)
        self.code = code


@dataclass(frozen=True)
class Kubernetes:
    """The API server and the selected namespace. ``in_cluster`` means that the names of Services can be resolved."""

    cluster: Cluster
    api: ApiClient
    namespace: str
    in_cluster: bool
    context: str | None = None

    async def group(self, name: str) -> OrderBookGroup:
        """Return the group. Raises CommandError, which lists the existing groups if there is none with this name."""
        found = await self.cluster.get(GROUP, self.namespace, name)
        if found is None:
            raise CommandError(f"{names.KIND} {self.namespace}/{name} does not exist; {await self._existing()}")
        try:
            return OrderBookGroup.from_object(found)
        except ResourceError as error:
            raise CommandError(f"this version of kubectl orderbook cannot read the resource: {error}") from error

    async def _existing(self) -> str:
        try:
            if not await self.cluster.serves(GROUP):
                return f"the cluster does not have the kind {names.PLURAL}.{names.API_GROUP}: install the operator"
            found = await self.cluster.select(GROUP, self.namespace, {})
        except ClusterError as error:
            return f"the existing groups cannot be listed: {error.message}"
        listed = ", ".join(sorted(one["metadata"]["name"] for one in found))
        return f"existing groups: {listed}" if listed else "this namespace has no groups; select another one with -n"


@asynccontextmanager
async def open_kubernetes(location: Location) -> AsyncIterator[Kubernetes]:
    """Connect to the API server. Raises CommandError without a cluster, and for an unknown context."""
    configuration = Configuration()
    path = _kubeconfig()
    in_cluster = path is None and location.context is None and "KUBERNETES_SERVICE_HOST" in os.environ
    if in_cluster:
        with _configured():
            config.load_incluster_config(configuration)
        namespace = location.namespace or _own_namespace()
    elif path is None:
        raise CommandError("no cluster is configured: neither KUBECONFIG nor ~/.kube/config exists", EXIT_USAGE)
    else:
        default = _namespace_of(path, location.context)  # also checks that the context exists
        namespace = location.namespace or default
        with _configured():
            await config.load_kube_config(path, location.context, configuration, persist_config=False)
    async with ApiClient(configuration) as api:
        yield Kubernetes(Cluster(api), api, namespace, in_cluster, location.context)


def _kubeconfig() -> str | None:
    """Return the files in KUBECONFIG, or the default one, like kubectl."""
    listed = os.environ.get("KUBECONFIG") or str(Path.home() / ".kube" / "config")
    found = [part for part in listed.split(os.pathsep) if part and Path(part).exists()]
    return os.pathsep.join(found) or None


def _own_namespace() -> str:
    return SERVICE_ACCOUNT_NAMESPACE.read_text().strip()


def _namespace_of(path: str, context: str | None) -> str:
    with _configured():
        contexts, active = config.list_kube_config_contexts(path)
    known = {one["name"]: one for one in contexts}
    if context is not None and context not in known:
        raise CommandError(f"unknown context {context!r}; available: {', '.join(sorted(known))}", EXIT_USAGE)
    chosen = known[context] if context is not None else active
    return str(chosen["context"].get("namespace") or "default")


@contextmanager
def _configured() -> Iterator[None]:
    try:
        yield
    except config.ConfigException as error:
        raise CommandError(f"the kubeconfig is invalid: {error}", EXIT_USAGE) from error


# --- errors -----------------------------------------------------------------------------------------------------------


def to_command_error(error: ClusterError) -> CommandError:
    """Convert an error of the API server to one for users."""
    if isinstance(error, Refused):
        hint = " (log in again?)" if error.status == 401 else ""
        return CommandError(f"the API server rejected the request: {error.message}{hint}")
    if isinstance(error, NotFound):
        return CommandError(f"not found: {error}; is the operator installed?")
    if isinstance(error, Throttled | Unreachable):
        changes = not str(error).startswith(("get ", "list "))
        code = EXIT_OUTCOME_UNKNOWN if changes and isinstance(error, Unreachable) else EXIT_UNAVAILABLE
        return CommandError(f"the API server does not answer: {error}", code)
    return CommandError(str(error))


def reason_of(error: CommandError | ClusterError) -> str:
    return str(to_command_error(error) if isinstance(error, ClusterError) else error)


def reports_errors(command: Callable[..., None]) -> Callable[..., None]:
    """Wrap a command, so that its errors are printed (with --json as a document) and end it with an exit code."""

    @wraps(command)
    def called(**values: Any) -> None:
        as_json = bool(values.get("as_json"))
        try:
            command(**values)
        except ClusterError as error:
            _print_error(to_command_error(error), as_json)
        except CommandError as error:
            _print_error(error, as_json)
        except GroupError as error:
            fail(error, as_json=as_json)

    return called


def _print_error(problem: CommandError, as_json: bool) -> None:
    make_output_optional()
    if as_json:
        typer.echo(json.dumps({"error": {"message": str(problem)}}))
    else:
        typer.echo(f"kubectl orderbook: {problem}", err=True)
    raise typer.Exit(problem.code) from problem
