"""``kubectl orderbook diagnose``: collect data for a bug report in an archive, without secrets."""

from __future__ import annotations

import asyncio
import io
import json
import os
import platform
import tarfile
import time
from collections.abc import Awaitable, Mapping
from importlib.metadata import version
from pathlib import Path
from typing import Annotated, Any

import aiohttp
import typer
from kubernetes.aio.client import ApiException, CoreV1Api, VersionApi

from orderbook.cli.framework.connection import EXIT_USAGE
from orderbook.cli.framework.output import check_files, make_output_optional
from orderbook_operator.api import names
from orderbook_operator.controller.cluster import (
    CLAIM,
    DEPLOYMENT,
    DISRUPTION_BUDGET,
    EVENT,
    GROUP,
    NETWORK_POLICY,
    POD,
    REVISION,
    SECRET,
    SERVICE,
    SERVICE_ACCOUNT,
    STATEFUL_SET,
    Cluster,
    ClusterError,
)
from orderbook_operator.plugin.endpoints import Endpoints, GroupAccess, find_access, open_endpoints
from orderbook_operator.plugin.kubernetes import CommandError, Kubernetes, open_kubernetes, reason_of, reports_errors
from orderbook_operator.plugin.metrics import read_text
from orderbook_operator.plugin.options import SUBJECT, Context, GroupName, Location, Login, Namespace
from orderbook_operator.plugin.redaction import Redactor, secret_summary
from orderbook_operator.plugin.status import query_nodes
from orderbook_operator.plugin.top import METRICS_BYTES
from orderbook_operator.policy.from_manifests import parse_secret

LOG_SECONDS = 60.0
LOG_BYTES = 32 << 20
METRICS_SECONDS = 5.0
OPERATOR_LABELS = {"app.kubernetes.io/name": names.FIELD_MANAGER}
KINDS = (POD, SERVICE, SERVICE_ACCOUNT, CLAIM, STATEFUL_SET, REVISION, DEPLOYMENT, DISRUPTION_BUDGET, NETWORK_POLICY)

Json = dict[str, Any]


class Archive:
    """The files of an archive, in memory. ``problems`` contains what could not be read, and becomes a file too."""

    def __init__(self, name: str, redactor: Redactor) -> None:
        self.problems: dict[str, str] = {}
        self._name = name
        self._redactor = redactor
        self._files: dict[str, bytes] = {}

    def __len__(self) -> int:
        return len(self._files)

    def add_text(self, path: str, text: str) -> None:
        self._files[path] = self._redactor.text(text).encode("utf-8", "backslashreplace")

    def add_json(self, path: str, document: Any) -> None:
        self._files[path] = (json.dumps(self._redactor.document(document), indent=1) + "\n").encode()

    def missing(self, path: str, why: str) -> None:
        self.problems[path] = self._redactor.text(why)

    def write(self, file: Path, now: float) -> None:
        """Write the archive, readable only by its owner. Raises OSError, also if the file exists."""
        if self.problems:
            self.add_json("problems.json", self.problems)
        descriptor = os.open(file, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600)
        with os.fdopen(descriptor, "wb") as raw, tarfile.open(fileobj=raw, mode="w:gz") as archive:
            for path, content in sorted(self._files.items()):
                entry = tarfile.TarInfo(f"{self._name}/{path}")
                entry.size, entry.mtime, entry.mode = len(content), int(now), 0o600
                archive.addfile(entry, io.BytesIO(content))


@reports_errors
def diagnose(
    group: GroupName,
    file: Annotated[
        Path | None,
        typer.Option("--file", "-f", help="Archive to write; by default orderbook-GROUP-TIME.tar.gz."),
    ] = None,
    lines: Annotated[int, typer.Option(help="Maximum number of lines of each log.", min=1)] = 20_000,
    operator_namespace: Annotated[
        str | None, typer.Option(metavar="NAMESPACE", help="Namespace of the operator, to include its logs.")
    ] = "orderbook-system",
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Write an archive for a bug report.

    It contains the resource and its objects, Events, logs, metrics, and the status of each node. Tokens and private
    keys are removed, also from logs; Secrets are reduced to the names, sizes and digests of their values. The archive
    lists what could not be read.

    Exit codes: 0 written, 1 not permitted or the file already exists, 2 invalid arguments, 3 the API server does not
    answer.

    Example: kubectl orderbook diagnose eth -n trading
    """
    now = time.time()
    stem = time.strftime(f"orderbook-{group}-%Y%m%dT%H%M%SZ", time.gmtime(now))
    target = file or Path(f"{stem}.tar.gz")
    if not target.name.endswith(".tar.gz"):
        raise CommandError(f"--file must end in .tar.gz, not {target}", EXIT_USAGE)
    if target.exists():  # before the data is collected
        raise CommandError(f"{target} already exists")
    check_files({}, {"--file": target})
    archive = collect(Location(namespace, context), group, stem, lines, operator_namespace or "")
    try:
        archive.write(target, now)
    except OSError as error:
        raise CommandError(f"{target}: {error.strerror}") from error
    make_output_optional()  # the archive is written
    typer.echo(f"{target}: {len(archive)} files without secrets; check the archive before you share it")
    for what, why in archive.problems.items():
        typer.echo(f"could not read {what}: {why}", err=True)


def collect(location: Location, group: str, stem: str, lines: int, operator_namespace: str) -> Archive:
    """Collect the data. Raises CommandError if the group does not exist, and ClusterError."""
    login = Login(SUBJECT, "observer")

    async def from_cluster() -> tuple[Archive, GroupAccess | None]:
        async with open_kubernetes(location) as kubernetes:
            resource = await kubernetes.group(group)
            secrets = await _secrets(kubernetes, group, resource.spec.tls.secret)
            readable = [parse_secret(one, ours=True).data for one in secrets.values() if not isinstance(one, str)]
            archive = Archive(stem, Redactor(readable))
            for name, secret in secrets.items():
                if isinstance(secret, str):
                    archive.missing(f"secrets/{name}.json", secret)
                else:
                    archive.add_json(f"secrets/{name}.json", secret_summary(secret))
            await _objects(kubernetes, group, archive)
            await _logs(kubernetes, kubernetes.namespace, names.selector(group), lines, archive)
            await _logs(kubernetes, kubernetes.namespace, names.addon_selector(group), lines, archive)
            if operator_namespace:
                await _logs(kubernetes, operator_namespace, OPERATOR_LABELS, lines, archive)
            await _versions(kubernetes, archive)
            try:
                return archive, await find_access(kubernetes, group, login)
            except (CommandError, ClusterError) as error:
                archive.missing("nodes", reason_of(error))
                return archive, None

    archive, found = asyncio.run(from_cluster())
    if found is not None:
        try:
            with open_endpoints(found, login, all_pods=True, probes=True) as endpoints:
                asyncio.run(_nodes(endpoints, archive))
        except CommandError as error:
            archive.missing("nodes", str(error))
    return archive


async def _secrets(kubernetes: Kubernetes, group: str, own: str | None) -> dict[str, Json | str]:
    """Return the Secrets by name, or the reason why one could not be read."""
    found: dict[str, Json | str] = {}
    for name in (
        names.identity_secret(group),
        names.authority_secret(group),
        names.credentials_secret(group),
        *([own] if own else []),
    ):
        try:
            found[name] = await kubernetes.cluster.get(SECRET, kubernetes.namespace, name) or "not found"
        except ClusterError as error:
            found[name] = reason_of(error)
    return found


async def _objects(kubernetes: Kubernetes, group: str, archive: Archive) -> None:
    cluster, namespace = kubernetes.cluster, kubernetes.namespace
    selector = {names.GROUP_LABEL: group}

    async def listed(path: str, asked: Awaitable[Any]) -> None:
        try:
            archive.add_json(path, await asked)
        except ClusterError as error:
            archive.missing(path, reason_of(error))

    await listed("group.json", cluster.get(GROUP, namespace, group))
    for kind in KINDS:
        await listed(f"objects/{kind.plural}.json", cluster.select(kind, namespace, selector))
    await listed("events.json", _events(cluster, namespace, group))


async def _events(cluster: Cluster, namespace: str, group: str) -> list[Json]:
    """Return the Events of the group and its objects, ordered by time."""
    found = await cluster.select(EVENT, namespace, {})
    ours = [one for one in found if _is_of(one["involvedObject"].get("name", ""), group)]
    return sorted(ours, key=lambda one: str(one.get("lastTimestamp") or one["metadata"]["creationTimestamp"]))


def _is_of(name: str, group: str) -> bool:
    return name == group or name.startswith((f"{group}-", f"{names.DATA_VOLUME}-{group}-"))


async def _logs(
    kubernetes: Kubernetes, namespace: str, labels: Mapping[str, str], lines: int, archive: Archive
) -> None:
    """Add the logs of each pod, also of its previous process."""
    try:
        pods = await kubernetes.cluster.select(POD, namespace, labels)
    except ClusterError as error:
        archive.missing(f"logs of {namespace}", reason_of(error))
        return
    for pod in pods:
        name = pod["metadata"]["name"]
        statuses = (pod.get("status") or {}).get("containerStatuses") or ()
        for container in statuses:
            stem = f"logs/{name}.{container['name']}"
            for path, previous in ((f"{stem}.log", False), (f"{stem}.previous.log", True)):
                if previous and not container.get("restartCount"):
                    continue
                try:
                    archive.add_text(path, await _log(kubernetes, namespace, name, container["name"], lines, previous))
                except ApiException as error:
                    archive.missing(path, str(error.reason or error.status))
                except (aiohttp.ClientError, TimeoutError, OSError) as error:
                    archive.missing(path, str(error) or type(error).__name__)


async def _log(kubernetes: Kubernetes, namespace: str, pod: str, container: str, lines: int, previous: bool) -> str:
    read = CoreV1Api(kubernetes.api).read_namespaced_pod_log
    limits: Json = {"tail_lines": lines, "limit_bytes": LOG_BYTES, "timestamps": True, "_request_timeout": LOG_SECONDS}
    return str(await read(pod, namespace, container=container, previous=previous, **limits))


async def _versions(kubernetes: Kubernetes, archive: Archive) -> None:
    document: Json = {
        "plugin": version("orderbook-group"),
        "python": platform.python_version(),
        "client": version("kubernetes"),
    }
    try:
        server = await VersionApi(kubernetes.api).get_code(_request_timeout=METRICS_SECONDS)
        document["kubernetes"] = server.git_version
    except (ApiException, aiohttp.ClientError, TimeoutError, OSError) as error:
        archive.missing("version of Kubernetes", str(error))
    archive.add_json("versions.json", document)


async def _nodes(endpoints: Endpoints, archive: Archive) -> None:
    documents, silent = await query_nodes(endpoints)
    for name, document in documents.items():
        archive.add_json(f"nodes/{name}/group.json", document)
    for name, why in silent.items():
        archive.missing(f"nodes/{name}/group.json", why)
    async with aiohttp.ClientSession(timeout=aiohttp.ClientTimeout(total=METRICS_SECONDS)) as http:
        for name, url in endpoints.probes.items():
            path = f"nodes/{name}/metrics.txt"
            try:
                async with http.get(f"{url}/metrics") as response:
                    archive.add_text(path, await read_text(response, METRICS_BYTES))
            except (aiohttp.ClientError, TimeoutError, OSError) as error:
                archive.missing(path, str(error) or type(error).__name__)
