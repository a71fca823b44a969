"""``orderbook status``: the state of each node, and warnings about their group."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from datetime import timedelta
from typing import Annotated, Any

import typer
from rich.text import Text

from orderbook.cli.framework.connection import DEFAULT_NODES, EXIT_REJECTED, EXIT_UNAVAILABLE, AsJson, Nodes, run
from orderbook.cli.framework.output import make_output_optional
from orderbook.cli.framework.tables import PlainTable, print_json, printable, show
from orderbook.client.async_client import AsyncClient
from orderbook.client.errors import GroupError
from orderbook.installation import INTERPRETED
from raftgroup.lowlevel.client import Location

NORMAL_DRIFT_MS = 1_000  # between the times of two leaders: each is within 500 ms of the median of the clocks
FILLING = 0.6  # the threshold of the alert OrderBookFilling


def status(
    node: Nodes = DEFAULT_NODES,
    timeout: Annotated[float, typer.Option(help="Wait this long for each node, at least 1 s.", min=0.0)] = 5.0,
    as_json: AsJson = False,
) -> None:
    """Show the state of each node, and a check of the invariants of accounts if the group has any.

    A node checks the invariants with each snapshot. To check the present state, run `orderbook admin snapshot` first.

    Exit codes: 0 all nodes are online, 1 some are not, they belong to different groups, or an invariant is broken, 2
    invalid arguments, 3 no node answers.

    Example: orderbook status --node http://127.0.0.1:8443,http://127.0.0.1:8444
    """

    async def job(client: AsyncClient) -> list[dict[str, Any]]:
        found = [
            {"address": address, "online": False, "error": str(one)}
            if isinstance(one, GroupError)
            else {"address": address, **one.model_dump(mode="json")}
            for address, one in (await client.statuses()).items()
        ]
        await _check_invariants(client, found)
        return found

    found = run(node, job, timeout=0.0, attempt_timeout=max(timeout, 1.0))
    make_output_optional()  # the exit code is the result
    if as_json:
        print_json(found)
    else:
        _print_status(found)
    if all("error" in one for one in found):
        raise typer.Exit(EXIT_UNAVAILABLE)
    if any(one.get("auth") == "none" for one in found):
        typer.echo("warning: auth is none, so every client that reaches these nodes is an admin", err=True)
    split = _different_groups(found)
    conflicts = sorted({line for one in found for line in _name_conflicts(one)})
    archives = sorted({printable(line) for one in found for line in _archive_problems(one)})
    checks = (takeover_problem, log_time_problem, full_book_problem, version_problem, engine_problem)
    for problem in (*(check(found) for check in checks), split, *conflicts, *archives):
        if problem:
            typer.echo(f"warning: {problem}", err=True)
    broken = any(one.get("invariants", {}).get("violations") for one in found)
    raise typer.Exit(0 if all(one["online"] for one in found) and not split and not broken else EXIT_REJECTED)


async def _check_invariants(client: AsyncClient, found: list[dict[str, Any]]) -> None:
    """Add ``invariants`` to the status of one node. Its first check can need a fork, so a follower is preferred."""
    able = [one for one in found if one["online"] and one.get("accounts") == "spot"]
    if able:
        one = min(able, key=lambda one: one["role"] == "leader")
        try:
            weak = {"consistency": "weak"}
            one["invariants"] = await client.request("GET", "/v1/invariants", weak, node=one["address"])
        except GroupError as error:
            one["invariants"] = {"error": str(error)}


def _invariants_text(invariants: dict[str, Any]) -> str:
    if "error" in invariants:
        return f"not checked: {invariants['error']}"
    result = f"BROKEN: {'; '.join(invariants['violations'])}" if invariants["violations"] else "all hold"
    return f"{result} (checked at index {invariants['index']})"


def _name_conflicts(one: dict[str, Any]) -> list[str]:
    return [
        f"two processes use the name {conflict['name']}: the one at {_location(conflict['kept'])} keeps it, the one at "
        f"{_location(conflict['refused'])} is rejected; stop one of them"
        for conflict in one.get("name_conflicts", ())
    ]


def _archive_problems(one: dict[str, Any]) -> Iterator[str]:
    archive, bootstrap, origin = (one.get(field) or {} for field in ("archive", "bootstrap", "origin"))
    if demotion := one.get("demotion"):
        why = demotion["fence"] or f"promote a standby with --demotion {demotion['token']}, or use archive undemote"
        yield f"the group is demoted and executes no commands: {why}"
    if one.get("forced") and one["awaits_resume"]:
        yield f"the last takeover was forced, so reconcile the money: {one['forced']}"
    if origin.get("mode") == "inspect":
        yield "this group is a copy for inspection, and pays nothing out"
    for part in (archive, bootstrap):
        if problem := part.get("problem"):
            yield f"archive: {problem['message']}"
    for skipped in bootstrap.get("skipped", ()):
        yield f"archive: skipped: {skipped}"


def _location(location: dict[str, str]) -> str:
    return str(Location(**location))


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
    for one in found:
        if "error" in one:
            typer.echo(printable(one["error"]), err=True)
    for invariants in (one["invariants"] for one in found if "invariants" in one):
        typer.echo(printable(f"invariants of accounts: {_invariants_text(invariants)}"))


def takeover_problem(documents: Iterable[dict[str, Any]]) -> str:
    """Return a warning if an answer to /v1/group shows that the book awaits a resume, otherwise ""."""
    if not any(document.get("awaits_resume") for document in documents):
        return ""
    return (
        "after a takeover, the group accepts no orders and pays nothing out; reconcile the wallet (runbook "
        "OrderBookAwaitsResume), and then: admin resume --takeover"
    )


def log_time_problem(documents: Iterable[dict[str, Any]]) -> str:
    """Return a warning if the leader's answer to /v1/group shows log time ahead of the clocks, otherwise ""."""
    ahead_ms = max((document.get("log_time_ahead_ms") or 0 for document in documents), default=0)
    if ahead_ms <= NORMAL_DRIFT_MS:
        return ""
    return (
        f"log time is {duration(ahead_ms)} ahead of the members' clocks and stands still until they reach it; "
        "to correct it: admin set-log-time-back"
    )


def full_book_problem(documents: Iterable[dict[str, Any]]) -> str:
    """Return a warning if an answer to /v1/group shows that the order book is filling, otherwise ""."""
    filled = max((document.get("book_filled") or 0.0 for document in documents), default=0.0)
    if filled <= FILLING:
        return ""
    return f"open orders use {filled:.0%} of their memory; towards 75%, the largest traders are rejected"


def version_problem(documents: Iterable[dict[str, Any]]) -> str:
    """Return a warning if the leader's answer to /v1/group announces new matching rules, otherwise ""."""
    for document in documents:
        if coming := document.get("version_raise"):
            return (
                f"the rules version will be raised to {coming['version']} in {duration(coming['in_ms'])}; after that, "
                "older programs can't run this group; to postpone it: admin configuration hold_machine_version=1"
            )
    return ""


def engine_problem(documents: Iterable[dict[str, Any]]) -> str:
    """Return a warning if answers to /v1/group show an interpreted matching engine, otherwise ""."""
    names = [document["name"] for document in documents if document.get("engine") == "interpreted"]
    return f"{printable(', '.join(names))}: {INTERPRETED}" if names else ""


def duration(milliseconds: int) -> str:
    return str(timedelta(seconds=round(milliseconds / 1000)))
