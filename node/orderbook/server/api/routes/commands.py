"""The routes that follow from the declarations of commands, and the route for commands that are already encoded.

For example, ``@command(c.HALT_PAIR, ADMINS, "POST /v1/pairs/{base}/{quote}/halt")`` gives a route that takes the pair
from its path and the other fields from its body, executes the command, and returns its events. Orders have handlers of
their own in ``orders``, because their responses contain more.

``POST /v1/commands`` takes the bytes that a client would send on the order stream. The Python client uses it for a
command with an idempotency key. Only the engine validates the values in these bytes, so the key does not change how
they are rejected. A role that may not send the command gets status 403, as on the command's own route.
"""

from __future__ import annotations

from typing import Any

from msgspec.structs import fields

from orderbook.book import CancelAll, CancelOrder, Command, EventKind, to_json
from orderbook.book.messages.codec import decode_commands, pack_command
from orderbook.book.messages.commands import COMMANDS, FRONTENDS, TRADERS, Declaration
from orderbook.protocol import responses
from orderbook.protocol.fields import NoParameters, PairPath
from orderbook.server.api.http.calls import Call, Outcomes, Response, Route, route, summary_of
from orderbook.server.api.http.command_bodies import body_of
from orderbook.server.api.http.errors import ApiError, invalid
from orderbook.server.api.http.permissions import EVERYONE, require


def executed(outcomes: Outcomes, **more: Any) -> dict[str, Any]:
    """Return the response to a command that was executed."""
    events = outcomes.documents()
    return {"index": outcomes.index, **more, "events": events, "events_omitted": outcomes.omitted}


@route("POST /v1/commands", EVERYONE, responses.CommandAnswered, keyed=True)
async def execute_encoded(call: Call[NoParameters, NoParameters, bytes]) -> Response:
    """Execute a command in the encoding of the order stream; its role is checked as on its own route.

    The status is 200 even if the book rejects it, like an answer on the order stream.
    """
    return await _execute_encoded(call, _kind_of(call))


@route("DELETE /v1/commands", TRADERS, responses.CommandAnswered, keyed=True)
async def cancel_encoded(call: Call[NoParameters, NoParameters, bytes]) -> Response:
    """Execute an encoded cancel; like every DELETE, it is admitted even while the trader's other requests are not.

    A node admits a request before it reads the body, so only the method can tell it that this is a cancel.
    """
    if (kind := _kind_of(call)) not in (CancelOrder, CancelAll):
        raise invalid([("body", "expected a cancel; send other commands with POST")])
    return await _execute_encoded(call, kind)


def _kind_of(call: Call[Any, Any, bytes]) -> type[Command] | None:
    """Return the class of the encoded command, or None for a code of a later version, which the book rejects."""
    rows = decode_commands(call.body) if call.group.machine.holds(call.body, 1) else None
    if rows is None or type(rows[0]) is not tuple or not rows[0] or type(rows[0][0]) is not int:
        raise invalid([("body", "expected a msgpack array with one command")])
    return COMMANDS.get(rows[0][0])


async def _execute_encoded(call: Call[Any, Any, bytes], kind: type[Command] | None) -> Response:
    require(TRADERS | FRONTENDS if kind is None else kind.declaration.roles, call.principal.role, call.node.access)
    outcomes = await call.run_encoded(call.body, 1)
    more = {} if kind is None else _follow_up(call, kind.declaration, outcomes.index)
    return Response(executed(outcomes, **more), headers=outcomes.headers)


async def _execute(call: Call[Any, Any, Any], command: Command) -> Response:
    declaration = command.declaration
    try:
        pack_command(command.encoded())
    except ValueError as error:
        raise invalid([("body", str(error))]) from error
    try:
        outcomes = await call.run_one(command)
    except ApiError as rejection:
        rejection.more |= _follow_up(call, declaration, rejection.more["index"])
        raise
    first, _ = outcomes.by_command[0][0]
    if declaration.is_transfer:
        is_new = outcomes.find(EventKind.TRANSFER_REPEATED) is None
    else:
        is_new = declaration.creates and to_json(first)["is_new"]
    document = executed(outcomes, **_follow_up(call, declaration, outcomes.index))
    return Response(document, 201 if is_new else 200, outcomes.headers)


def _follow_up(call: Call[Any, Any, Any], declaration: Declaration, index: int) -> dict[str, Any]:
    """Do what a declaration requests after its command is applied, and return the further keys of the response."""
    if declaration.archive_at_once and call.node.archiver is not None:
        call.node.archiver.hurry(index)
    return {"incarnation": call.incarnation} if declaration.is_transfer else {}


def _route(kind: Any) -> Route:
    declaration = kind.declaration
    method, path = declaration.route.split()
    in_url = ("pair",) if "{base}/{quote}" in path else ()
    body = body_of(kind, *in_url)

    async def handler(call: Call[Any, Any, Any]) -> Response:
        from_url = {name: getattr(call.path, name) for name in in_url}
        return await _execute(call, (call.body or body()).command(**from_url))

    handler.__name__ = declaration.op  # the operationId in /openapi.json
    statuses = (200, 201) if declaration.creates or declaration.is_transfer else (200,)
    return Route(
        method,
        path,
        summary_of(kind),
        handler,
        dict.fromkeys(statuses, responses.TransferExecuted if declaration.is_transfer else responses.Executed),
        roles=declaration.roles,
        path_model=PairPath if in_url else NoParameters,
        body=body if fields(body) else None,
        body_optional=not (declaration.some_of or any(field.required for field in fields(body))),
        keyed=True,
        executes=True,
    )


DECLARED_ROUTES = tuple(_route(kind) for kind in COMMANDS.values() if kind.declaration.route)
