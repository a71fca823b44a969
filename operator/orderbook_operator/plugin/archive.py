"""``kubectl orderbook archive``: how far a group is archived, and how far a restore or a standby has got."""

from __future__ import annotations

import json
from collections.abc import Iterator, Mapping

import typer

from orderbook.cli.framework.output import make_output_optional
from orderbook.cli.framework.tables import printable
from orderbook_operator.controller.answers import parse_archive, parse_origin, parse_replay
from orderbook_operator.controller.archive_status import (
    describe_gaps,
    describe_hole,
    describe_origin,
    describe_skipped,
    log_time,
    why_behind,
)
from orderbook_operator.controller.nodes import Json
from orderbook_operator.plugin.kubernetes import CommandError, reports_errors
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
from orderbook_operator.plugin.status import leader_of, read_group


@reports_errors
def archive(
    group: GroupName,
    namespace: Namespace = None,
    context: Context = None,
    token: Token = None,
    token_file: TokenFile = None,
    ca: Authorities = None,
    as_json: AsJson = False,
) -> None:
    """Show how far a group is archived, or the progress of a restore or a standby.

    Exit codes: 0 no problem, 1 the archive is behind, fenced, cannot be read or is not reported by any node, 2
    invalid arguments, 3 the API server does not answer.

    Example: kubectl orderbook archive eth -n trading
    """
    view = read_group(Location(namespace, context), group, Login(SUBJECT, "admin", token, token_file, ca))
    for what, problem in view.problems.items():
        typer.echo(printable(f"{what}: {problem}"), err=True)
    document = archive_document(view.documents)
    if not any(document.values()):
        advice = "set spec.archive" if view.resource.spec.archive is None else f"run kubectl orderbook status {group}"
        raise CommandError(f"no node of {group} reports an archive; {advice}")
    make_output_optional()
    typer.echo(json.dumps(document) if as_json else "\n".join(map(printable, lines(document))))
    raise typer.Exit(1 if has_problem(document) else 0)


def archive_document(documents: Mapping[str, Json]) -> Json:
    """Return the output for --json, from the answers of the nodes. Without a leader, the most advanced node is used."""
    newest = leader_of(documents) or max(documents.values(), key=lambda one: one["applied"] or 0, default={})
    replays = {pod: one["bootstrap"] for pod, one in sorted(documents.items()) if one.get("bootstrap")}
    return {**{part: newest.get(part) for part in ("archive", "demotion", "origin", "forced")}, "bootstrap": replays}


def has_problem(document: Json) -> bool:
    is_behind = document["archive"] is not None and bool(why_behind(parse_archive(document["archive"])))
    is_fenced = document["demotion"] is not None and bool(document["demotion"]["fence"])
    return (
        is_behind
        or is_fenced
        or any(replay["problem"] or replay["refusal"] for replay in document["bootstrap"].values())
    )


def lines(document: Json) -> Iterator[str]:
    if (written := document["archive"]) is not None:
        parsed = parse_archive(written)
        yield f"archive   {parsed.url}, written by {written['writer'] or 'no member'} every {parsed.interval:g} s"
        if parsed.moving_to:
            yield f"moving    to {parsed.moving_to}"
        yield f"key       {parsed.public_key or 'none yet'}"
        yield f"archived  {_position(written)}"
        yield f"behind    {written['lag_entries']} entries, {parsed.lag_seconds:.1f} s"
        yield f"gaps      {describe_gaps(parsed) or 'none'}"
        if hole := describe_hole(parsed):
            yield f"hole      {hole}"
        if problem := why_behind(parsed) or parsed.problem:
            yield f"problem   {problem}"
    if (demotion := document["demotion"]) is not None:
        yield f"fenced    {demotion['fence']}" if demotion["fence"] else f"demoted   with the token {demotion['token']}"
    if document["forced"]:
        yield f"forced    {document['forced']}"
    if document["origin"] is not None:
        yield f"origin    {describe_origin(parse_origin(document['origin']))}"
    for pod, replay in document["bootstrap"].items():
        end = f"the archive ends at {replay['archive_index']}"
        yield f"{pod}  {replay['mode']} of {replay['url']}: {_position(replay)}; {end}"
        state = parse_replay(replay)
        if state.skipped:
            yield f"{pod}  {describe_skipped(state.skipped)}"
        if state.refusal:
            yield f"{pod}  refused the last promotion: {state.refusal}"
        if state.problem:
            yield f"{pod}  problem {state.problem}"


def _position(part: Json) -> str:
    return f"up to index {part['index']} ({log_time(part['time_ms'])})" if part["index"] else "nothing yet"
