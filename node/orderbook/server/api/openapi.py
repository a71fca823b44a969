"""Generates /openapi.json (OpenAPI 3.1) from the table of routes and the models of requests and responses."""

from __future__ import annotations

import inspect
import json
from collections.abc import Iterable, Mapping
from itertools import filterfalse
from typing import Any, get_args

import msgspec
from pydantic import BaseModel, TypeAdapter
from pydantic.json_schema import models_json_schema

from orderbook.installation import program_version
from orderbook.protocol.feed_frames import JSON_SUBPROTOCOL, MSGPACK_SUBPROTOCOL
from orderbook.protocol.fields import Parameters
from orderbook.protocol.order_frames import MSGPACK_TYPE
from orderbook.protocol.patterns import END
from orderbook.protocol.responses import ErrorResponse, StreamErrorResponse
from orderbook.server.api import meanings
from orderbook.server.api.http.calls import INDEX_HEADER, REPLAYED_HEADER, Route
from orderbook.server.api.http.json_input import Input, is_pydantic
from orderbook.server.api.http.permissions import either
from orderbook.server.api.streams import feed_messages, order_stream_json

Document = dict[str, Any]

_REFERENCE = "#/components/schemas/{model}"
_STRUCT_REFERENCE = "#/components/schemas/{name}"
_MEANINGS = {
    400: "Invalid request. `problems` contains each invalid field and what is allowed.",
    401: "No valid token.",
    403: "The client's role is not sufficient.",
    408: "The body did not arrive in time. Not executed.",
    409: "Not executed: the group is demoted, or its membership, leadership or archive conflicts. See `code`.",
    413: "The body is larger than 1 MiB.",
    415: "The body is not declared with the media type of the route.",
    421: "Only the leader can do this. `leader` is its name.",
    422: "Rejected by the group. See `reason`.",
    429: "Too many requests of this principal are in progress at this node. Not executed; safe to retry after a pause.",
    500: "Internal error of this node.",
    503: "Not executed. See `reason`. Safe to retry.",
    504: "Outcome unknown. Only a repeat with the same Idempotency-Key is safe.",
}
_KEY_PARAMETER = {
    "name": "Idempotency-Key",
    "in": "header",
    "required": False,
    "description": (
        "Makes a repeat safe: requests with the same key are executed once and get the same result. "
        "A different request with the same key is rejected (422)."
    ),
    "schema": {"type": "string", "minLength": 1, "maxLength": 256, "pattern": "^[ -~]+$"},
}
_INDEX = {"description": "log index of the state that the response describes", "schema": {"type": "string"}}
_REPLAYED = {"description": "`true` if this is the stored result of an earlier request", "schema": {"type": "string"}}
_RETRY = {"description": "seconds to wait before a retry", "schema": {"type": "string"}}
STREAMS: Mapping[str, str] = {
    "/v1/streams/orders": "Send orders and receive a reply to each request (WebSocket, msgpack or JSON)",
    "/v1/streams/fills": "Receive fills, starting at any recent sequence (WebSocket, msgpack or JSON)",
    "/v1/streams/events": "Receive events, starting at any recent sequence (WebSocket, msgpack or JSON)",
    "/v1/streams/book": "Receive a snapshot of the book and then its changes (WebSocket, msgpack or JSON)",
}
_FEED_QUERY = {
    "from": (
        "^([0-9]{1,18},[0-9]{1,18}|oldest)$",
        "the first sequence, or `oldest` for all that this node still has; by default only new events",
    ),
    "incarnation": ("^[0-9a-f]{32}$", "the incarnation of the group to which the sequence belongs"),
    "pair": ("^[^/]+/[^/]+$", "by default all pairs"),
    "trader": ("^.{1,256}$", "for admins and auditors: send what this trader would get"),
    "audit": ("^true$", "for admins and auditors: add the audit trail to all events; only in msgpack"),
}
_STREAM_QUERY: Mapping[str, Mapping[str, tuple[str, str]]] = {"/v1/streams/orders": {}}
_CLIENT_MESSAGES: Mapping[str, Any] = {"/v1/streams/orders": order_stream_json.Request}
_NODE_MESSAGES: Mapping[str, Any] = {
    "/v1/streams/orders": order_stream_json.Reply,
    "/v1/streams/fills": feed_messages.FillsMessage,
    "/v1/streams/events": feed_messages.EventsMessage,
    "/v1/streams/book": feed_messages.BookMessage,
}


def document(routes: Iterable[Route], streams: Iterable[str] = STREAMS) -> Document:
    """Return the document. ``streams`` are the WebSocket routes that the node serves."""
    routes = tuple(routes)
    paths: dict[str, Document] = {}
    for route in routes:
        paths.setdefault(route.path, {})[route.method.lower()] = _operation(route)
    for path in streams:
        paths[path] = {"get": _stream(path)}
    return {
        "openapi": "3.1.0",
        "info": {
            "title": "OrderBookGroup",
            "version": program_version(),
            "description": "A node of a replicated order book. Prices and quantities are integers of ticks and lots.",
        },
        "paths": paths,
        "components": {
            "schemas": _described(_schemas(routes)),
            "securitySchemes": {"token": {"type": "http", "scheme": "bearer", "bearerFormat": "JWT"}},
        },
        "security": [{}, {"token": []}],
    }


def _operation(route: Route) -> Document:
    parameters = [*_parameters("path", route.path_model), *_parameters("query", route.query_model)]
    if route.keyed:
        parameters.append(_KEY_PARAMETER)
    operation: Document = {
        "operationId": route.handler.__name__,
        "summary": route.summary,
        "description": f"Requires the role {either(route.roles)}.",
        "parameters": parameters,
        "responses": {str(status): _response(route, status) for status in route.statuses},
    }
    if route.body is not None:
        operation["requestBody"] = {
            "required": not route.body_optional,
            "content": {"application/json": {"schema": _input(route.body)}},
        }
    elif route.takes_msgpack:
        operation["requestBody"] = {"required": True, "content": {MSGPACK_TYPE: {}}}
    return operation


def _parameters(location: str, model: type[Parameters]) -> list[Document]:
    schema = model.model_json_schema(ref_template=_REFERENCE)
    required = schema.get("required", [])
    return [
        {
            "name": name,
            "in": location,
            "required": name in required,
            "description": meanings.description(model.__name__, name, described),
            "schema": _parameter_schema(described),
        }
        for name, described in schema.get("properties", {}).items()
    ]


def _described(schemas: Document) -> Document:
    for owner, schema in schemas.items():
        for name, field in schema.get("properties", {}).items():
            field["description"] = meanings.description(owner, name, field)
    return schemas


def _parameter_schema(schema: Document) -> Document:
    """Return the schema of a parameter. Null in the model means that the parameter can be omitted."""
    kept = {key: value for key, value in schema.items() if key not in ("title", "default", "anyOf", "description")}
    for choice in schema.get("anyOf", []):
        if choice.get("type") != "null":
            kept.update({key: value for key, value in choice.items() if key != "description"})
    if schema.get("default") is not None:
        kept["default"] = schema["default"]
    return kept


def _input(model: Any) -> Document:
    """Return the schema of a type for ``json_input``."""
    if is_pydantic(model):
        return {"$ref": _REFERENCE.format(model=model.__name__)}
    [schema], _ = msgspec.json.schema_components([model], ref_template=_STRUCT_REFERENCE)
    return schema


def _response(route: Route, status: int) -> Document:
    if status in route.responses:
        model: type[BaseModel] = route.responses[status]
        headers = {INDEX_HEADER: _INDEX} | ({REPLAYED_HEADER: _REPLAYED} if route.keyed else {})
        response: Document = {"description": inspect.getdoc(model), "headers": headers}
    else:
        model = ErrorResponse
        response = {"description": route.missing if status == 404 else _MEANINGS[status]}
        if status in (429, 503):
            response["headers"] = {"Retry-After": _RETRY}
    response["content"] = {"application/json": {"schema": {"$ref": _REFERENCE.format(model=model.__name__)}}}
    if status == 200 and "format" in route.query_model.model_fields:
        response["content"]["text/csv"] = {"schema": {"type": "string"}}
    return response


def _stream(path: str) -> Document:
    query = _STREAM_QUERY.get(path, _FEED_QUERY)
    failure = {"application/json": {"schema": {"$ref": _REFERENCE.format(model=StreamErrorResponse.__name__)}}}
    return {
        "x-websocket": _websocket(path),
        "operationId": "stream_" + path.rsplit("/", 1)[1],
        "summary": STREAMS[path],
        "parameters": [
            {
                "name": name,
                "in": "query",
                "required": False,
                "description": meaning,
                "schema": {"type": "string", "pattern": pattern},
            }
            for name, (pattern, meaning) in query.items()
        ],
        "responses": {
            "101": {"description": "The WebSocket is open."},
            "4XX": {"description": "The WebSocket was not opened.", "content": failure},
            "503": {"description": "This node can't serve the stream now. Try another one.", "content": failure},
        },
    }


def _websocket(path: str) -> Document:
    """Describe the subprotocols and the JSON messages of client and node. OpenAPI itself can't express them."""
    described: Document = {"subprotocols": [MSGPACK_SUBPROTOCOL, JSON_SUBPROTOCOL]}
    if path in _CLIENT_MESSAGES:
        described["client"] = _input(_CLIENT_MESSAGES[path])
    described["node"] = TypeAdapter(_NODE_MESSAGES[path]).json_schema(ref_template=_REFERENCE)
    del described["node"]["$defs"]
    return described


def _schemas(routes: Iterable[Route]) -> Document:
    """Return the schemas of all models by name."""
    sent = [*(route.body for route in routes if route.body is not None), *_CLIENT_MESSAGES.values()]
    answered: list[type[BaseModel]] = [model for route in routes for model in route.responses.values()]
    answered += [model for messages in _NODE_MESSAGES.values() for model in get_args(get_args(messages)[0])]
    wanted = [(model, "validation") for model in sent if is_pydantic(model)]
    wanted += [(model, "serialization") for model in [*answered, ErrorResponse, StreamErrorResponse]]
    _, models = models_json_schema(list(dict.fromkeys(wanted)), ref_template=_REFERENCE)  # type: ignore[arg-type]
    return dict(sorted((models["$defs"] | _struct_schemas(filterfalse(is_pydantic, sent))).items()))


def _struct_schemas(models: Iterable[Any]) -> Document:
    """Return the schemas of the structs in these types. Like those of pydantic, they contain their enums and tags."""
    _, schemas = msgspec.json.schema_components(models, ref_template=_STRUCT_REFERENCE)
    schemas = json.loads(json.dumps(schemas).replace(json.dumps(END)[1:], '"'))  # JSON Schema has no END
    structs = [Input]
    for struct in structs:
        structs += struct.__subclasses__()
        if schema := schemas.get(struct.__name__):
            schema |= struct.rules
            if (config := struct.__struct_config__).tag:
                schema["properties"][config.tag_field] = {"type": "string", "const": config.tag}
            for key in schema["properties"].values():
                for part in (key, *key.get("anyOf", ())):
                    if enum := schemas.get(part.get("$ref", "").rpartition("/")[2], {}).get("enum"):
                        del part["$ref"]
                        part |= {"type": "string", "enum": enum}
    return {name: schema for name, schema in schemas.items() if "properties" in schema}
