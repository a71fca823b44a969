"""``kubectl orderbook status``: members and conditions of a group."""

from __future__ import annotations

import asyncio
import json
import time
from collections.abc import Mapping, Sequence
from datetime import datetime
from typing import Any, NamedTuple

import typer
from rich.text import Text

from orderbook.cli.framework.output import make_output_optional
from orderbook.cli.framework.tables import PlainTable, printable, show
from orderbook.cli.group.status import engine_problem, log_time_problem, version_problem
from orderbook.client.async_client import AsyncClient
from orderbook_operator.api.resource import Condition, OrderBookGroup
from orderbook_operator.controller.archive_status import log_time
from orderbook_operator.controller.cluster import ClusterError
from orderbook_operator.controller.status import image_tag
from orderbook_operator.plugin.endpoints import Endpoints, GroupAccess, find_access, list_pods, open_endpoints
from orderbook_operator.plugin.kubernetes import CommandError, open_kubernetes, reason_of, reports_errors
from orderbook_operator.plugin.options import (
    SUBJECT,
    AsJson,
    Authorities,
    Context,
    GroupName,
    Location,
    Login,
    Namespace,
    Token,
    TokenFile,
)
from orderbook_operator.policy.observation import ObservedPod
from raftgroup.lowlevel.client import GroupError

Json = dict[str, Any]

QUERY_SECONDS = 3.0


@reports_errors
def status(
    group: GroupName,
    namespace: Namespace = None,
    context: Context = None,
    token: Token = None,
    token_file: TokenFile = None,
    ca: Authorities = None,
    as_json: AsJson = False,
) -> None:
    """Show the members and conditions of a group.

    Roles, lag and applied index are read from the nodes. If that is not possible, the resource's status is shown, and
    the reason on standard error.

    Exit codes: 0 the group is ready, 1 it is not ready or does not exist, 2 invalid arguments, 3 the API server does
    not answer.

    Example: kubectl orderbook status eth -n trading
    """
    view = read_group(Location(namespace, context), group, Login(SUBJECT, "observer", token, token_file, ca))
    rows, leader = member_rows(view.resource, view.pods, view.documents), leader_of(view.documents)
    make_output_optional()  # the exit code says whether it is Ready
    if as_json:
        typer.echo(json.dumps(status_document(view.resource, rows, leader, view.problems)))
    else:
        _print(view, rows, leader)
    raise typer.Exit(0 if is_ready(view.resource) else 1)


class GroupView(NamedTuple):
    """A group as far as it could be read. ``documents`` are the answers of its nodes to /v1/group, by pod."""

    resource: OrderBookGroup
    pods: tuple[ObservedPod, ...]
    documents: dict[str, Json]
    problems: dict[str, str]


def read_group(location: Location, group: str, login: Login) -> GroupView:
    """Read as much as the permissions allow. Raises CommandError and ClusterError if the resource cannot be read."""
    view, found = asyncio.run(_read_resource(location, group, login))
    if found is None:
        return view
    try:
        with open_endpoints(found, login, all_pods=True) as endpoints:
            documents, silent = asyncio.run(query_nodes(endpoints))
    except CommandError as error:
        documents, silent = {}, {"nodes": str(error)}
    return GroupView(found.resource, found.pods, documents, silent)


async def _read_resource(location: Location, group: str, login: Login) -> tuple[GroupView, GroupAccess | None]:
    async with open_kubernetes(location) as kubernetes:
        resource = await kubernetes.group(group)
        problems = {}
        try:
            found = await find_access(kubernetes, group, login)
            return GroupView(found.resource, found.pods, {}, {}), found
        except (CommandError, ClusterError) as error:
            problems["nodes"] = reason_of(error)
        pods: tuple[ObservedPod, ...] = ()
        try:
            pods = await list_pods(kubernetes, group)
        except ClusterError as error:
            problems["pods"] = reason_of(error)
        return GroupView(resource, pods, {}, problems), None


async def query_nodes(endpoints: Endpoints) -> tuple[dict[str, Json], dict[str, str]]:
    """Return the answers of the nodes to /v1/group, and the errors of the others."""
    documents: dict[str, Json] = {}
    problems: dict[str, str] = {}

    async def ask(name: str, url: str) -> None:
        try:
            async with AsyncClient(
                url, credentials=endpoints.credentials, timeout=QUERY_SECONDS, use_proxy=False
            ) as client:
                documents[name] = await client.request("GET", "/v1/group")
        except GroupError as error:
            problems[name] = str(error)

    await asyncio.gather(*(ask(name, url) for name, url in endpoints.nodes.items()))
    return documents, problems


def _print(view: GroupView, rows: list[MemberRow], leader: Json | None) -> None:
    typer.echo(printable(summary_line(view.resource, leader)))
    typer.echo()
    table = PlainTable("member", "role", "ready", "lag", "applied", "version", "zone", "machine", "", "id")
    for row in rows:
        ready = {True: Text("yes"), False: Text("no", style="yellow"), None: Text("?")}[row.ready]
        numbers = ["?" if one is None else str(one) for one in (row.lag, row.applied)]
        phase = Text(printable(row.phase), style="" if row.phase == "online" else "yellow")
        table.add_row(row.name, row.role, ready, *numbers, row.version, row.zone, row.machine, phase, row.id)
    show(table)
    typer.echo()
    conditions, now = PlainTable("condition", "", "since", "reason", "message"), time.time()
    for one in view.resource.status.conditions:
        word = Text(one.status, style="yellow" if is_bad(one) else "")
        ago = age(one.last_transition_time, now)
        conditions.add_row(one.type, word, ago, one.reason, one.message)
    show(conditions)
    checks = (log_time_problem, version_problem, engine_problem)
    for problem in filter(None, (check(view.documents.values()) for check in checks)):
        typer.echo(problem)
    if not is_current(view.resource):
        typer.echo("the operator has not processed the newest spec yet")
    for what, problem in view.problems.items():
        typer.echo(printable(f"{what}: {problem}"), err=True)


# --- what is shown ----------------------------------------------------------------------------------------------------

_NORMALLY_FALSE = ("Progressing", "Degraded", "Paused", "ArchiveGap", "VersionRaisePending")


class MemberRow(NamedTuple):
    """A row of the table of members. ``lag`` is in entries behind the leader or the archive, or None if unknown."""

    name: str
    id: str
    role: str
    ready: bool | None
    lag: int | None
    applied: int | None
    version: str
    zone: str
    machine: str
    phase: str


def leader_of(documents: Mapping[str, Json]) -> Json | None:
    """Return the answer of the leader with the highest term."""
    leading = [document for document in documents.values() if document["role"] == "leader"]
    return max(leading, key=lambda document: document["term"], default=None)


def member_rows(
    resource: OrderBookGroup, pods: Sequence[ObservedPod], documents: Mapping[str, Json]
) -> list[MemberRow]:
    """Return the members in the leader's configuration, or without a leader those in the status of the resource.

    A standby and a group that has not started have no members, so their pods are returned.
    """
    leader = leader_of(documents)
    known = {(one.name, one.id): one for one in resource.status.members}
    if leader is None and not known:
        return [_unassigned_row(resource, pod, documents.get(pod.name)) for pod in pods]
    if leader is not None:
        listed = [
            (one["name"], one["id"], "leader" if one["leader"] else one["role"], one["lag"])
            for one in leader["configuration"]["members"]
        ]
    else:
        listed = [(one.name, one.id, one.role, None) for one in resource.status.members]
    by_pod = {pod.name: pod for pod in pods}
    rows = []
    for name, id, role, lag in listed:
        known_member, pod, document = known.get((name, id)), by_pod.get(name), documents.get(name)
        is_same = document is not None and document["id"] == id
        rows.append(
            MemberRow(
                *(name, id, role, pod.ready if pod else None, lag),
                document["applied"] if document is not None and is_same else None,
                known_member.version or "" if known_member else "",
                (known_member.zone or "" if known_member else "") or (pod.zone if pod else ""),
                pod.node if pod else "",
                _phase(document, pod, is_same=is_same),
            )
        )
    return sorted(rows, key=lambda row: (len(row.name), row.name, row.id))


def _unassigned_row(resource: OrderBookGroup, pod: ObservedPod, document: Json | None) -> MemberRow:
    role = resource.spec.bootstrap.mode if resource.spec.bootstrap is not None else "unassigned"
    id, phase = document["id"] if document else "", _phase(document, pod, is_same=True)
    row = MemberRow(pod.name, id, role, pod.ready, None, None, image_tag(pod.image), pod.zone, pod.node, phase)
    replay = document.get("bootstrap") if document else None
    if replay is None:
        return row
    if replay["problem"]:
        phase = f"cannot use the archive ({replay['problem']['reason']})"
    elif replay["index"]:
        phase = f"at {log_time(replay['time_ms'])}"
    return row._replace(lag=max(0, replay["archive_index"] - replay["index"]), applied=replay["index"], phase=phase)


def _phase(document: Json | None, pod: ObservedPod | None, *, is_same: bool) -> str:
    if document is not None and is_same:
        return "online" if document["online"] else str(document["waits_for"] or document["phase"])
    if document is not None:
        return f"its pod has another member, {document['id']}"
    if pod is None:
        return "no pod"
    return pod.waiting or ("terminating" if pod.terminating else "no answer")


def summary_line(resource: OrderBookGroup, leader: Json | None) -> str:
    status = resource.status
    led = f"leader {leader['name']} (term {leader['term']})" if leader else ""
    if not led:
        led = (
            f"leader {status.leader} (term {status.term}) according to the status"
            if status.leader
            else "no known leader"
        )
    parts = [
        status.phase or "not processed by an operator yet",
        f"{status.ready or '0/' + str(resource.spec.replicas)} ready",
    ]
    if (bootstrap := resource.spec.bootstrap) is not None and leader is None and not status.members:
        parts.append(f"{bootstrap.mode} of {bootstrap.source.url}")
    else:
        parts += [led, f"{status.pairs or 0} pairs", *([f"rules version {status.version}"] if status.version else [])]
    return f"{resource.namespace}/{resource.name}: " + ", ".join(parts)


def is_bad(condition: Condition) -> bool:
    return condition.status != ("False" if condition.type in _NORMALLY_FALSE else "True")


def is_ready(resource: OrderBookGroup) -> bool:
    condition = resource.status.condition("Ready")
    return condition is not None and condition.status == "True" and is_current(resource)


def is_current(resource: OrderBookGroup) -> bool:
    """Return whether the operator has processed the newest spec."""
    return (resource.status.observed_generation or 0) >= resource.metadata.generation


def age(timestamp: str, now: float) -> str:
    """Return the age of a timestamp in the format of kubectl."""
    seconds = max(0, int(now - datetime.fromisoformat(timestamp.replace("Z", "+00:00")).timestamp()))
    for unit, size in (("d", 86400), ("h", 3600), ("m", 60)):
        if seconds >= 2 * size:
            return f"{seconds // size}{unit}"
    return f"{seconds}s"


def status_document(
    resource: OrderBookGroup, rows: Sequence[MemberRow], leader: Json | None, problems: Mapping[str, str]
) -> Json:
    """Return the output for --json. ``problems`` are errors by node or by requested object."""
    status = resource.status.model_dump(mode="json", exclude_none=True)
    return {
        "namespace": resource.namespace,
        "name": resource.name,
        "phase": resource.status.phase,
        "ready": is_ready(resource),
        "leader": leader["name"] if leader else None,
        "term": leader["term"] if leader else None,
        "incarnation": resource.status.incarnation,
        "conditions": status.get("conditions", []),
        "members": [row._asdict() for row in rows],
        "problems": dict(problems),
    }
