"""The pages about the HTTP API and the streams, from the document that nodes serve as /openapi.json."""

from __future__ import annotations

from collections.abc import Iterator
from functools import cache

from orderbook.server.api import openapi
from orderbook.server.api.routes.table import ROUTES
from tools.generators.markdown import FIELDS, Row, Schema, anchor, code, field, kind, page, prose, sentence, table

_SOURCE = "/openapi.json (node/orderbook/server/api)"
_OBJECTS = "schemas.md"


@cache
def _document() -> Schema:
    return openapi.document(ROUTES)


def _operations(*, of_streams: bool) -> dict[str, Schema]:
    return {
        f"{method.upper()} {path}": operation
        for path, methods in _document()["paths"].items()
        for method, operation in methods.items()
        if ("x-websocket" in operation) == of_streams
    }


def routes() -> str:
    operations = _operations(of_streams=False)
    responses = [pair for operation in operations.values() for pair in operation["responses"].items()]
    meanings = {(status, one["description"]) for status, one in responses if status >= "400" and status != "404"}
    headers = {name: header for _, one in responses for name, header in one.get("headers", {}).items()}
    blocks = [block for heading, operation in operations.items() for block in _route(heading, operation, meanings)]
    return page(
        "HTTP API",
        _SOURCE,
        "Every node serves these routes on its port for clients, and describes them in `/openapi.json`. Bodies are "
        "JSON. Prices and quantities are integers of ticks and lots. Send a token as `Authorization: Bearer TOKEN`. "
        "The WebSockets are on the page [Streams](streams.md).",
        table(("route", "purpose"), ((f"[`{key}`]({anchor(key)})", one["summary"]) for key, one in operations.items())),
        "## Headers of responses",
        table(("header", "meaning"), ((f"`{name}`", sentence(one["description"])) for name, one in headers.items())),
        "## Errors",
        f"An error has the body [ErrorResponse]({_OBJECTS}#errorresponse).",
        table(("status", "meaning"), ((status, prose(meaning)) for status, meaning in sorted(meanings))),
        "## Routes",
        *blocks,
    )


def _route(heading: str, operation: Schema, common: set[tuple[str, str]]) -> Iterator[str]:
    yield f"### {heading}"
    yield f"{sentence(operation['summary'])} {operation['description']}"
    yield table(FIELDS, _parameters(operation))
    if body := operation.get("requestBody"):
        yield f"Body{'' if body['required'] else ' (optional)'}: {_content(body)}."
    errors, lines = [], []
    for status, response in operation["responses"].items():
        if (status, response["description"]) in common:
            errors.append(status)
        else:
            summary = sentence((response["description"] or "").partition("\n\n")[0])
            lines.append(f"- **{status}** {summary}" + (f" Body: {_content(response)}." if status < "400" else ""))
    yield "\n".join((*lines, f"- [Errors](#errors): {', '.join(errors)}."))


def _content(message: Schema) -> str:
    return " or ".join(
        kind(content["schema"], _OBJECTS) if media_type == "application/json" else f"`{media_type}`"
        for media_type, content in message["content"].items()
    )


def _parameters(operation: Schema) -> Iterator[Row]:
    for one in operation["parameters"]:
        schema = one["schema"] | {"description": one["description"]}
        name, *rest = field(one["name"], schema, required=one["required"], objects=_OBJECTS)
        yield f"{name} ({one['in']})", *rest


def streams() -> str:
    blocks = []
    for heading, operation in _operations(of_streams=True).items():
        socket = operation["x-websocket"]
        blocks += [f"## {heading}", f"{sentence(operation['summary'])} Subprotocols: {code(socket['subprotocols'])}."]
        blocks.append(table(FIELDS, _parameters(operation)))
        for side in "client", "node":
            if side in socket:
                blocks.append(table((f"the {side} sends", "type", "description"), _messages(socket[side])))
    return page(
        "Streams",
        _SOURCE,
        "Every node serves these WebSockets on its port for clients. The subprotocol selects the encoding; this page "
        "describes JSON. Clients must ignore messages with an unknown `type`. If a node doesn't open a WebSocket, "
        f"it answers with [StreamErrorResponse]({_OBJECTS}#streamerrorresponse); after status 503, try another node.",
        *blocks,
    )


def _messages(union: Schema) -> Iterator[Row]:
    for choice in union.get("oneOf") or union["anyOf"]:
        message = _document()["components"]["schemas"][choice["$ref"].rpartition("/")[2]]
        summary = sentence(message.get("description", "").partition("\n\n")[0])
        yield kind(choice, _OBJECTS), kind(message["properties"]["type"]), summary


def schemas() -> str:
    parts: dict[bool, list[str]] = {True: [], False: []}
    for name, schema in sorted(_document()["components"]["schemas"].items()):
        required = schema.get("required", ())
        rows = (field(key, one, required=key in required) for key, one in schema.get("properties", {}).items())
        body = table(FIELDS, rows) if "properties" in schema else kind(schema)
        parts[name.endswith("Event")] += [f"### {name}", prose(schema.get("description")), body]
    return page(
        "JSON objects",
        _SOURCE,
        "The bodies of the [HTTP API](http.md) and the messages of the [streams](streams.md). A required field must be "
        "in a request, and is always in a response. Amounts are integers in strings, because JavaScript can't "
        "represent all of them as numbers. `/openapi.json` also has the patterns of strings.",
        "## Objects",
        *parts[False],
        "## Events",
        *parts[True],
    )
