"""Administer a group: ``orderbook status``, ``members``, ``halt``, ``transfer``, ``recover`` and others."""

from __future__ import annotations

import asyncio
import json
from collections.abc import Iterable
from datetime import UTC, datetime, timedelta
from typing import Annotated, Any

import typer
from rich.text import Text

from orderbook.book.administration import is_pair_name
from orderbook.cli.connection import (
    DEFAULT_NODES,
    EXIT_REJECTED,
    EXIT_UNAVAILABLE,
    AsJson,
    Connection,
    Nodes,
    Patience,
    run,
)
from orderbook.cli.output import make_output_optional
from orderbook.cli.tables import PlainTable, printable, show
from orderbook.client.api import ApiRejected
from orderbook.installation import INTERPRETED
from raftgroup.network.admission import Place
from raftgroup.raft.errors import TransferReason
from raftgroup.sessions.errors import GroupError, Unavailable

CATCH_UP_SECONDS = 60.0
POLL_SECONDS = 0.1
NORMAL_DRIFT_MS = 1_000  # between the times of two leaders: each is within 500 ms of the median of the clocks
_AFTER_RECOVERY = (
    "the data of the other members belongs to the previous incarnation: stop them, delete their data, start them, "
    "and add each one with: orderbook members --add NAME"
)

ALMOST_FULL = 0.8  # the threshold of the alert OrderBookFilling


def status(
    node: Nodes = DEFAULT_NODES,
    patience: Annotated[float, typer.Option(help="Wait this long for each node.", min=0.0)] = 2.0,
    as_json: AsJson = False,
) -> None:
    """Show the state of each node, and check the laws of accounts if the group has any.

    Exit codes: 0 all nodes are online, 1 some are not, they belong to different groups, or a law is broken, 2 invalid
    arguments, 3 no node answers.

    Example: orderbook status --node http://127.0.0.1:8443,http://127.0.0.1:8444
    """

    async def ask(connection: Connection, address: str) -> dict[str, Any]:
        try:
            return {"address": address, **await connection.api.group(address, consistency="weak")}
        except GroupError as error:
            return {"address": address, "online": False, "error": str(error)}

    async def job(connection: Connection) -> list[dict[str, Any]]:
        found = list(await asyncio.gather(*(ask(connection, address) for address in connection.api.addresses)))
        await _check_laws(connection, found)
        return found

    found = run(node, job, patience=patience)
    make_output_optional()  # the exit code is the result
    if as_json:
        typer.echo(json.dumps(found))
    else:
        _print_status(found)
    if all("error" in one for one in found):
        raise typer.Exit(EXIT_UNAVAILABLE)
    if any(one.get("auth") == "none" for one in found):
        typer.echo("warning: auth is none, so every client that reaches these nodes is an admin", err=True)
    split = _different_groups(found)
    conflicts = sorted({line for one in found for line in _name_conflicts(one)})
    checks = (log_time_problem, full_book_problem, version_problem, engine_problem)
    for problem in (*(check(found) for check in checks), split, *conflicts):
        if problem:
            typer.echo(f"warning: {problem}", err=True)
    broken = any(one.get("laws", {}).get("violations") for one in found)
    raise typer.Exit(0 if all(one["online"] for one in found) and not split and not broken else EXIT_REJECTED)


async def _check_laws(connection: Connection, found: list[dict[str, Any]]) -> None:
    """Add ``laws`` to the status of one node. The check pauses that node, so a follower is preferred."""
    able = [one for one in found if one["online"] and one.get("accounts") == "spot"]
    if able:
        one = min(able, key=lambda one: one["role"] == "leader")
        try:
            one["laws"] = await connection.api.laws(one["address"], consistency="weak")
        except GroupError as error:
            one["laws"] = {"error": str(error)}


def _laws_text(laws: dict[str, Any]) -> str:
    if "error" in laws:
        return f"not checked: {laws['error']}"
    return f"BROKEN: {'; '.join(laws['violations'])}" if laws["violations"] else "all hold"


def _name_conflicts(one: dict[str, Any]) -> list[str]:
    return [
        f"two processes use the name {conflict['name']}: the one at {_place(conflict['kept'])} keeps it, the one at "
        f"{_place(conflict['refused'])} is rejected; stop one of them"
        for conflict in one.get("name_conflicts", ())
    ]


def _place(place: dict[str, str]) -> str:
    return str(Place(**place))


def _different_groups(found: list[dict[str, Any]]) -> str:
    """Return the group of each node if they belong to several, otherwise an empty text."""
    groups: dict[str, list[str]] = {}
    for one in found:
        if one.get("incarnation"):
            groups.setdefault(one["incarnation"], []).append(one["name"])
    if len(groups) < 2:
        return ""
    members = "; ".join(f"{', '.join(names)}: incarnation {incarnation}" for incarnation, names in groups.items())
    return f"these nodes belong to different groups, or to different incarnations of one: {members}"


def _print_status(found: list[dict[str, Any]]) -> None:
    table = PlainTable("node", "address", "role", "term", "leader", "applied", "state hash", "log end", "phase", "id")
    for one in found:
        if "error" in one:
            table.add_row("", one["address"], "", "", "", "", "", "", Text("no answer", style="red"))
            continue
        absent = one["name_refused"] or one["waits_for"] or one["phase"] + ", not online"
        phase = Text(one["phase"]) if one["online"] else Text(printable(absent), style="yellow")
        if one["disk"] != "ok":
            phase.append(f", disk: {printable(one['disk'])}", style="yellow")
        state = (one["role"], str(one["term"]), one["leader"] or "none", str(one["applied"]), one["state_hash"])
        table.add_row(one["name"], one["address"], *state, f"{one['last_term']}/{one['last_index']}", phase, one["id"])
    show(table)
    for laws in (one["laws"] for one in found if "laws" in one):
        typer.echo(printable(f"laws of accounts: {_laws_text(laws)}"))


def members(
    add: Annotated[str | None, typer.Option(metavar="NODE", help="Add a node that belongs to no group.")] = None,
    remove: Annotated[str | None, typer.Option(metavar="MEMBER", help="Remove a member.")] = None,
    node: Nodes = DEFAULT_NODES,
    patience: Patience = 15.0,
    as_json: AsJson = False,
) -> None:
    """List the members of a group, add one, or remove one.

    A new member is a learner until it has caught up with the leader, and then becomes a voter.

    Exit codes: 0 done, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook members --add node-4 --node http://127.0.0.1:8443
    """

    async def job(connection: Connection) -> dict[str, Any]:
        if add is not None:
            await _add(connection, add)
        if remove is not None:
            await _remove(connection, remove)
        return await _leader_status(connection)

    document = run(node, job, patience=patience, as_json=as_json)
    if as_json:
        keys = ("leader", "term", "configuration", "unassigned_nodes")
        typer.echo(json.dumps({key: document[key] for key in keys}))
        return
    table = PlainTable("member", "id", "role", "match", "lag", "state")
    for member in document["configuration"]["members"]:
        lag = ["" if member[key] is None else str(member[key]) for key in ("match", "lag")]
        table.add_row(member["name"], member["id"], member["role"], *lag, "leader" if member["leader"] else "")
    for node_found in document["unassigned_nodes"]:
        table.add_row(node_found["name"], node_found["id"], "none", "", "", "unassigned")
    show(table)


async def _leader_status(connection: Connection) -> dict[str, Any]:
    """Return the group's status as reported by the leader, which alone knows the lag of each member."""
    document = await connection.api.group(consistency="strong")
    for address in connection.api.addresses:
        if document["role"] == "leader":
            break
        try:
            seen = await connection.api.group(address, consistency="strong")
        except GroupError:
            continue
        document = seen if seen["role"] == "leader" else document
    return document


async def _change(connection: Connection, seen: dict[str, Any], voters: list[Any], learners: list[Any]) -> None:
    def named(rows: list[Any]) -> list[dict[str, str]]:
        return [{"name": row["name"], "id": row["id"]} for row in rows]

    await connection.api.change_members(named(voters), named(learners), seen["configuration"]["index"])


def _by_role(seen: dict[str, Any], role: str) -> list[Any]:
    return [member for member in seen["configuration"]["members"] if member["role"] == role]


async def _add(connection: Connection, name: str) -> None:
    """Add a node as a learner, and make it a voter when it has caught up."""
    await _add_learner(connection, name)
    until = connection.runtime.monotonic() + CATCH_UP_SECONDS
    while True:
        seen = await _leader_status(connection)
        learners = _by_role(seen, "learner")
        learner = next((row for row in learners if row["name"] == name), None)
        if learner is None:
            raise typer.BadParameter(f"{name} was removed while it was catching up")
        if learner["caught_up"]:
            break
        if connection.runtime.monotonic() > until:
            raise Unavailable("deadline")
        await asyncio.sleep(POLL_SECONDS)
    others = [row for row in learners if row["name"] != name]
    await _change(connection, seen, [*_by_role(seen, "voter"), learner], others)


async def _add_learner(connection: Connection, name: str) -> None:
    """Add a node as a learner. If it has just been started, wait until the leader has discovered it."""
    until = connection.runtime.monotonic() + connection.api.patience
    while True:
        seen = await _leader_status(connection)
        members = {row["name"]: row["role"] for row in seen["configuration"]["members"]}
        if members.get(name) == "learner":
            return
        if name in members:
            raise typer.BadParameter(f"{name} is already a {members[name]}")
        found = next((row for row in seen["unassigned_nodes"] if row["name"] == name), None)
        if found is not None:
            await _change(connection, seen, _by_role(seen, "voter"), [*_by_role(seen, "learner"), found])
            return
        if connection.runtime.monotonic() > until:
            names = ", ".join(row["name"] for row in seen["unassigned_nodes"]) or "none"
            raise typer.BadParameter(f"unknown node {name}; unassigned nodes: {names}")
        await asyncio.sleep(POLL_SECONDS)


async def _remove(connection: Connection, name: str) -> None:
    seen = await _leader_status(connection)
    voters, learners = ([row for row in _by_role(seen, role) if row["name"] != name] for role in ("voter", "learner"))
    if len(voters) + len(learners) == len(_by_role(seen, "voter")) + len(_by_role(seen, "learner")):
        raise typer.BadParameter(f"{name} is not a member of the group")
    await _change(connection, seen, voters, learners)


def halt(
    pair: Annotated[str | None, typer.Argument(help="Pair, such as ETH/USDC.")] = None,
    every: Annotated[bool, typer.Option("--all", help="Halt all pairs (kill switch).")] = False,
    cancel: Annotated[bool, typer.Option("--cancel", help="Also cancel all open orders.")] = False,
    node: Nodes = DEFAULT_NODES,
    patience: Patience = 15.0,
    as_json: AsJson = False,
) -> None:
    """Halt trading in a pair, or in all pairs.

    A halted pair rejects new orders and amendments. Orders can still be cancelled.

    Exit codes: 0 halted, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook halt ETH/USDC --cancel
    """
    _one_or_all(pair, every)
    document = run(
        node, lambda connection: connection.api.halt(pair, cancel=cancel), patience=patience, as_json=as_json
    )
    _print_executed(document, f"halted {pair or 'all pairs'}", as_json)


def resume(
    pair: Annotated[str | None, typer.Argument(help="Pair, such as ETH/USDC.")] = None,
    every: Annotated[bool, typer.Option("--all", help="Turn off the kill switch.")] = False,
    node: Nodes = DEFAULT_NODES,
    patience: Patience = 15.0,
    as_json: AsJson = False,
) -> None:
    """Resume trading in a halted pair, or turn off the kill switch.

    Pairs that were also halted one by one stay halted when the kill switch is turned off.

    Exit codes: 0 resumed, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook resume ETH/USDC
    """
    _one_or_all(pair, every)
    document = run(node, lambda connection: connection.api.resume(pair), patience=patience, as_json=as_json)
    _print_executed(document, f"resumed {pair or 'trading'}", as_json)


def transfer(
    to: Annotated[str, typer.Argument(metavar="MEMBER", help="The new leader, a voter.")],
    node: Nodes = DEFAULT_NODES,
    patience: Patience = 15.0,
    as_json: AsJson = False,
) -> None:
    """Transfer leadership to another member.

    Exit codes: 0 transferred, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook transfer node-2 --node http://127.0.0.1:8443,http://127.0.0.1:8444
    """

    async def job(connection: Connection) -> dict[str, Any]:
        try:
            return await connection.api.transfer(to)
        except ApiRejected as error:
            if error.reason != TransferReason.ALREADY_LEADER:
                raise
            return {"leader": to}

    document = run(node, job, patience=patience, as_json=as_json)
    typer.echo(json.dumps(document) if as_json else f"leader: {document['leader']}")


def snapshot(
    node: Nodes = DEFAULT_NODES,
    every: Annotated[bool, typer.Option("--all", help="Use all given nodes, not only the first that answers.")] = False,
    patience: Patience = 15.0,
    as_json: AsJson = False,
) -> None:
    """Write a snapshot of a node's state to its disk.

    Exit codes: 0 written, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook snapshot --node http://127.0.0.1:8443
    """

    async def job(connection: Connection) -> list[dict[str, Any]]:
        if every:
            return [{"address": one, **await connection.api.snapshot(one)} for one in connection.api.addresses]
        document = await connection.api.snapshot()
        return [{"address": connection.api.address, **document}]

    for document in run(node, job, patience=patience, as_json=as_json):
        done = f"{document['address']}: snapshot at index {document['index']}"
        typer.echo(json.dumps(document) if as_json else done)


def recover(
    survivor: Annotated[str, typer.Argument(metavar="NAME/ID", help="Member whose data is kept, as shown by status.")],
    last_term: Annotated[int, typer.Option(help="Term of its log end, as shown by status.", min=0)],
    last_index: Annotated[int, typer.Option(help="Index of its log end, as shown by status.", min=0)],
    node: Annotated[str, typer.Option("--node", metavar="URL", help="URL of this member.")],
    patience: Patience = 15.0,
    as_json: AsJson = False,
) -> None:
    """Recover a group that has permanently lost its majority.

    The group continues with the data of one member. Entries that exist only on other members are lost. Stop the other
    members first; otherwise two of them could form a majority and continue the old group.

    The recovered group has a new incarnation: it rejects members of the old one and ends all client sessions.

    Exit codes: 0 recovered, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook recover node-2/8123 --last-term 7 --last-index 5012 --node http://127.0.0.1:8444
    """
    name, _, id = survivor.rpartition("/")
    if not name or not id.isdecimal():
        raise typer.BadParameter(f"a member has the form NAME/ID, not {survivor!r}")
    document = run(
        node,
        lambda connection: connection.api.recover(connection.api.addresses[0], name, id, last_term, last_index),
        patience=patience,
        as_json=as_json,
    )
    typer.echo(json.dumps(document) if as_json else f"incarnation: {document['incarnation']}")
    if not as_json:
        typer.echo(_AFTER_RECOVERY, err=True)


def set_log_time_back(node: Nodes = DEFAULT_NODES, patience: Patience = 15.0, as_json: AsJson = False) -> None:
    """Set log time back to the members' clocks.

    Log time is the clock that decides when orders expire. If the clocks were ahead, it stands still until they reach it
    again. Orders that expired meanwhile stay cancelled. The command changes nothing if log time is not ahead, and is
    safe to repeat.

    Exit codes: 0 done, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook set-log-time-back --node http://127.0.0.1:8443
    """
    document = run(node, lambda connection: connection.api.set_log_time_back(), patience=patience, as_json=as_json)
    if as_json:
        typer.echo(json.dumps(document))
        return
    typer.echo(f"log time: {_date(document['log_time_ms'])}, set back by {_duration(document['set_back_ms'])}")
    orders, first_ms = document["orders_with_expiry"], document["first_expiry_ms"]
    first = f"; the first one expires at {_date(first_ms)}" if first_ms is not None else ""
    typer.echo(f"open orders with an expiry: {orders}{first}")


def log_time_problem(documents: Iterable[dict[str, Any]]) -> str:
    """Return a warning if the leader's answer to /v1/group shows log time ahead of the clocks, otherwise ""."""
    ahead_ms = max((document.get("log_time_ahead_ms") or 0 for document in documents), default=0)
    if ahead_ms <= NORMAL_DRIFT_MS:
        return ""
    return (
        f"log time is {_duration(ahead_ms)} ahead of the members' clocks and stands still until they reach it; "
        "to correct it: set-log-time-back"
    )


def full_book_problem(documents: Iterable[dict[str, Any]]) -> str:
    """Return a warning if an answer to /v1/group shows that the order book is almost full, otherwise ""."""
    filled = max((document.get("book_filled") or 0.0 for document in documents), default=0.0)
    if filled <= ALMOST_FULL:
        return ""
    return f"open orders use {filled:.0%} of their memory; a full order book rejects new orders"


def version_problem(documents: Iterable[dict[str, Any]]) -> str:
    """Return a warning if the leader's answer to /v1/group announces new matching rules, otherwise ""."""
    for document in documents:
        if coming := document.get("version_raise"):
            return (
                f"the rules version will be raised to {coming['version']} in {_duration(coming['in_ms'])}; after that, "
                "older programs can't run this group; to postpone it: configuration hold_machine_version=1"
            )
    return ""


def engine_problem(documents: Iterable[dict[str, Any]]) -> str:
    """Return a warning if answers to /v1/group show an interpreted matching engine, otherwise ""."""
    names = [document["name"] for document in documents if document.get("engine") == "interpreted"]
    return f"{printable(', '.join(names))}: {INTERPRETED}" if names else ""


def _duration(milliseconds: int) -> str:
    return str(timedelta(seconds=round(milliseconds / 1000)))


def _date(milliseconds: int) -> str:
    return datetime.fromtimestamp(milliseconds // 1000, UTC).isoformat()


def _one_or_all(pair: str | None, every: bool) -> None:
    if every == (pair is not None):
        raise typer.BadParameter("give either a pair or --all")
    if pair is not None and not is_pair_name(pair):
        raise typer.BadParameter(f"a pair has the form BASE/QUOTE, not {pair!r}")


def _print_executed(document: dict[str, Any], done: str, as_json: bool) -> None:
    cancelled = sum(event["event"] == "cancelled" for event in document["events"])
    bound = "at least " if document["events_omitted"] else ""
    text = f"{done}; orders cancelled: {bound}{cancelled}" if cancelled else done
    typer.echo(json.dumps(document) if as_json else text)
