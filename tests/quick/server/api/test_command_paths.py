"""Every command reaches the engine as the same bytes, and has the same events, on each path that offers it.

The commands follow from the declarations: each one with only its required fields, and then with each optional field.
So a new command or field needs no change here, unless it has a text that ``TEXTS`` and the default don't fit.
"""

from __future__ import annotations

import json
import time
from collections.abc import AsyncIterator, Iterator, Sequence
from contextlib import asynccontextmanager
from dataclasses import MISSING, is_dataclass, replace
from enum import EnumType
from pathlib import Path
from types import SimpleNamespace
from typing import Any, get_args, get_origin

import pytest

from orderbook import AsyncClient, Exchange, book
from orderbook.book.messages.codec import decode_commands
from orderbook.book.messages.commands import COMMANDS, TRADERS, record_of
from orderbook.book.messages.field_types import DeclaredField, Unit, choices, fields_of
from orderbook.cli.match.files import read_json_lines
from orderbook.cli.match.matcher import Matcher
from orderbook.client.transport.http import HttpConnection
from orderbook.server.api.application import client_application
from support.groups.members import PAIR, Members
from support.server.http_client import CheckedClient
from support.server.tokens import Minter

NOW_MS = time.time_ns() // 1_000_000
TEXTS = {"pair": PAIR, "asset": "ETH", "tick": "2", "lot": "2", "trader": "bob", "from_trader": "bob"}
ORDER_ROUTES = {  # these have handlers of their own
    book.PlaceOrder: "POST /v1/orders",
    book.PlaceOco: "POST /v1/oco_orders",
    book.AmendOrder: "PATCH /v1/orders/{id}",
    book.CancelOrder: "DELETE /v1/orders/{id}",
    book.CancelAll: "DELETE /v1/orders",
}
DEPOSITS = [book.Deposit(name, NOW_MS, name, "ETH", 10**15) for name in ("admin", "bob")]
# These values are out of range. JSON gets status 400 for them, but the other paths leave them to the engine.
INVALID = [
    book.PlaceOrder(book.Order(None, PAIR, "ask", 100, 0)),
    book.PlaceOrder(book.Order(None, PAIR, "ask", 100, 1, client_order_id="a b")),
    book.Suspend("eve", reason="x" * 201),
]
Events = list[Any]


def example(field: DeclaredField) -> Any:
    """Return a value that is within the range of a field, and is not its default."""
    kind, about = next(choices(field.hint))
    if is_dataclass(kind):
        return next(records(kind))
    if get_origin(kind) is Sequence:
        return [next(records(*get_args(kind)))]
    if isinstance(kind, EnumType):
        return [*kind][-1]
    if kind is int:
        return NOW_MS + 3_600_000 * (field.name == "expires") if about.unit is Unit.TIME else number(field)
    return True if kind is bool else TEXTS.get(field.name, "x")


def number(field: DeclaredField) -> int:
    """Return a small number. A duration is long instead, so that it does not end during the test."""
    return field.about.range[1] if field.about.unit is Unit.MILLISECONDS else 2 + len(field.name) % 7


def records(kind: Any) -> Iterator[Any]:
    some_of = kind.declaration.some_of[:1] if issubclass(kind, book.Command) else ()
    needed = [each for each in fields_of(kind) if each.default is MISSING or each.about.required]
    required = {each.name: example(each) for each in fields_of(kind) if each in needed or each.name in some_of}
    yield kind(**required)
    for field in fields_of(kind):
        if field.name not in required:
            yield kind(**required | {field.name: example(field)} | ({"quantity": 0} if field.name == "funds" else {}))


def script() -> Iterator[book.Command]:
    """Yield the examples. Before each one, the order that it names is open, unless the venue forbids that by then."""
    yield from DEPOSITS
    terms = {each.name: example(each) for each in fields_of(book.Order) if each.name in ("display", "expires")}
    order = book.PlaceOrder(replace(next(records(book.Order)), time_in_force="gtd", post_only=True, **terms))
    for kind in COMMANDS.values():
        if not kind.declaration.needs_session:
            for record in records(record_of(kind)):
                if kind.declaration.roles == TRADERS:
                    yield book.CancelOrder(order.order.id) if kind in (book.PlaceOrder, book.PlaceOco) else order
                yield record if type(record) is kind else kind(record)
    yield from INVALID


def keys_of(record: Any) -> Any:
    """Write a command as the reference describes its JSON."""
    if isinstance(record, list):
        return [*map(keys_of, record)]
    if not is_dataclass(record):
        return record
    if record_of(type(record)) is not type(record):
        return keys_of(getattr(record, fields_of(type(record))[0].name))
    given = [(field, getattr(record, field.name)) for field in fields_of(type(record))]
    keys = {
        field.name: str(value) if field.about.is_amount else keys_of(value)
        for field, value in given
        if value is not None and value != field.default
    }
    return {key: value for key, value in keys.items() if (key, "funds" in keys) != ("quantity", True)}


def comparable(events: Events) -> Events:
    """Remove the times and sequences, which depend on the clock and on the other entries of a log."""
    documents = [{field.name: getattr(event, field.name) for field in fields_of(type(event))} for event in events]
    return [
        (type(event).__name__, {key: value for key, value in keys.items() if not key.endswith(("_ms", "sequence"))})
        for event, keys in zip(events, documents, strict=True)
    ]


class Group:
    """The paths to a group. A command that a path does not offer takes the order stream."""

    def __init__(self, http: CheckedClient, client: AsyncClient) -> None:
        self.http, self.client, self.count, self.session = http, client, 0, 0

    async def order_stream(self, command: book.Command) -> Events:
        return (await self.client.execute(command)).events

    async def client_with_key(self, command: book.Command) -> Events:
        self.count += 1
        return (await self.client.execute(command, key=f"key-{self.count}")).events

    async def order_stream_in_json(self, command: book.Command) -> Events:
        if command.declaration.roles != TRADERS or command in INVALID:
            return await self.order_stream(command)
        if not self.session:
            self.socket = await self.http.client.ws_connect("/v1/streams/orders")
            await self.socket.send_json({"type": "open", "request": 0, "timeout_ms": 60_000})
            self.session = (await self.socket.receive_json())["session"]
        self.count += 1
        numbers = {"request": self.count, "session": self.session, "first": self.count, "acked": self.count - 1}
        commands = [{"op": command.declaration.op, **keys_of(command)}]
        await self.socket.send_json({"type": "batch", **numbers, "commands": commands})
        return [*map(book.from_json, (await self.socket.receive_json())["results"][0])]

    async def http_in_json(self, command: book.Command, headers: dict[str, str] | None = None) -> Events:
        route, keys = command.declaration.route or ORDER_ROUTES.get(type(command)), keys_of(command)
        if not route or command in INVALID:
            return await self.order_stream(command)
        for part, key in (("{base}/{quote}", "pair"), ("{id}", "id")):
            route = route.replace(part, str(keys.pop(key))) if part in route else route
        method, path = route.split()
        if method == "DELETE":
            content = {"params": {key: str(value).lower() if value is True else value for key, value in keys.items()}}
        else:
            content = {"json": keys or None}
        async with self.http.client.request(method, path, headers=headers, **content) as answer:
            document = await answer.json()
        assert answer.status in (200, 201, 422), document
        return [*map(book.from_json, document.get("error", document)["events"])]

    async def http_in_json_with_key(self, command: book.Command) -> Events:
        self.count += 1
        return await self.http_in_json(command, {"Idempotency-Key": f"key-{self.count}"})


@asynccontextmanager
async def opened(path: str, folder: Path) -> AsyncIterator[Any]:
    """Yield a function that executes a command on a path. Its venue has accounts and one pair."""
    if path == "file":
        matcher = Matcher([])
        matcher._context.principal = "admin"

        async def as_line(command: book.Command) -> Events:
            keys = {"t": NOW_MS / 1000, "op": command.declaration.op, **keys_of(command)}
            [line] = read_json_lines([json.dumps(keys).encode()])
            return [book.typed(event, (0, 0)) for event in matcher.execute(line._replace(number=matcher.lines + 1))]

        await as_line(book.EnableAccounts())
        await as_line(book.DefinePair(book.PairSpec(PAIR)))
        yield as_line
        return
    members = Members(folder, accounts=True)
    await members.begin("a")
    http = await CheckedClient.open(client_application(members.runtime, members.groups["a"]))
    try:
        async with AsyncClient(str(http.client.make_url(""))) as client:
            yield getattr(Group(http, client), path)
    finally:
        await http.close()
        await members.close()


@pytest.mark.parametrize(
    "path", ["order_stream", "order_stream_in_json", "client_with_key", "http_in_json", "http_in_json_with_key", "file"]
)
async def test_a_path_gives_the_same_results_as_an_exchange(
    path: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    bodies, apply = [], book.OrderBook.apply

    def recording(machine: book.OrderBook, context: Any, body: bytes, count: int) -> Any:
        bodies.append(body)
        return apply(machine, context, body, count)

    monkeypatch.setattr(book.OrderBook, "apply", recording)
    exchange, rejected = Exchange((), accounts=True, start_ms=NOW_MS), []
    exchange.execute(book.DefinePair(book.PairSpec(PAIR)))
    async with opened(path, tmp_path) as execute:
        for command in script():
            found = await execute(command)
            assert decode_commands(bodies[-1]) == (command.encoded(),), command
            expected = exchange.execute(command)
            assert comparable(found) == comparable(expected.events), command
            rejected.append(expected.rejected is not None)
    assert 10 < sum(rejected) < len(rejected) / 2


def encoded(*commands: book.Command, **headers: str) -> dict[str, Any]:
    return {"data": book.encode_commands(commands), "headers": {"Content-Type": "application/msgpack", **headers}}


@pytest.mark.parametrize("data", [b"", b"\x90", b"\x91\x90", b"\x91\x01", b"\x91\x91\x90", b"\x92\x91\x10\x91\x10"])
async def test_an_encoded_body_must_be_one_command(http: CheckedClient, data: bytes) -> None:
    await http.call("POST", "/v1/commands", expect=400, **encoded() | {"data": data})
    await http.call("POST", "/v1/commands", expect=415, data=data)


async def test_an_encoded_command_has_the_roles_and_the_effects_of_its_route(alone: Members) -> None:
    minter, hurried = Minter(), []
    archiver = SimpleNamespace(hurry=hurried.append)
    application = client_application(alone.runtime, alone.groups["a"], access=minter.access(), archiver=archiver)
    http = await CheckedClient.open(application)
    admin, trader = minter.header("admin", "root"), minter.header("trader", "eve")
    try:
        await http.call("POST", "/v1/commands", expect=403, **encoded(book.Suspend("bob"), **trader))
        await http.call("DELETE", "/v1/commands", expect=400, **encoded(book.Suspend("bob"), **admin))
        for role in ("observer", "auditor"):
            await http.call("POST", "/v1/commands", expect=403, **encoded(book.CancelAll(), **minter.header(role, "o")))
        commands = (book.Suspend("bob"), book.Revoke("bob"), book.Reinstate("bob"), DEPOSITS[0])
        answers = [(await http.call("POST", "/v1/commands", **encoded(each, **admin))).document for each in commands]
        assert hurried == [answer["index"] for answer in answers[:2]]
        assert ["incarnation" in answer for answer in answers] == [False, False, False, True]
        needs_session = await http.call("POST", "/v1/commands", **encoded(book.Attach("A", True, 1), **trader))
        assert [event["event"] for event in needs_session.document["events"]] == ["rejected"]
    finally:
        await http.close()


async def test_a_cancel_with_a_key_uses_the_method_that_a_node_prefers(
    http: CheckedClient, monkeypatch: pytest.MonkeyPatch
) -> None:
    methods, call = [], HttpConnection.call

    async def recording(connection: HttpConnection, method: str, path: str, **options: Any) -> Any:
        methods.extend([method] if path == "/v1/commands" else [])
        return await call(connection, method, path, **options)

    monkeypatch.setattr(HttpConnection, "call", recording)
    async with AsyncClient(str(http.client.make_url(""))) as client:
        for number, command in enumerate((book.CancelOrder(1), book.CancelAll(), book.Resume())):
            await client.execute(command, key=f"key-{number}")
    assert methods == ["DELETE", "DELETE", "POST"]


@pytest.mark.parametrize("key", [None, "a"])
def test_an_exchange_refuses_a_command_that_a_client_cannot_encode(key: str | None) -> None:
    with pytest.raises(ValueError, match="at most 2048 bytes"):
        Exchange().execute(book.CancelOrder("x" * 5000), key=key)
