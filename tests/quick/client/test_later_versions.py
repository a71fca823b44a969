"""A client skips what a later version adds, and names both versions if it can't work with a node."""

from __future__ import annotations

import pickle
import re
from dataclasses import replace
from inspect import getsource
from typing import Annotated, Any, Literal, get_args, get_origin

import msgpack
import pytest
from pydantic import BaseModel, TypeAdapter, ValidationError

from orderbook import ApiRejected, AsyncClient, CommandRejected, OutcomeUnknown
from orderbook.book import Accepted, Attach, CancelOrder, Deliver, EventKind, Order, PlaceOrder, from_json, to_json
from orderbook.book.messages.levels import level_changes
from orderbook.book.messages.mailbox_items import pack_event_item
from orderbook.book.messages.raw_events import LAYOUTS, addition_in, typed
from orderbook.client.errors import GroupError
from orderbook.protocol import reports, responses
from orderbook.protocol.feed_frames import FeedKind
from orderbook.protocol.fields import FROM_ANY_VERSION
from orderbook.protocol.market_data import SubscriptionRejected
from orderbook.protocol.order_frames import ReplyKind
from orderbook.server.api.streams import feeds, order_stream
from support.client.later_version import BOTH_VERSIONS, LaterVersion, unchanged
from support.client.mailbox_owner import Owner
from support.client.nodes import PAIR, SECONDS, Nodes, take

LATER = 127  # as the code of a kind or of a value
NAMES_BOTH = re.escape(BOTH_VERSIONS)


@pytest.fixture
def later(monkeypatch: pytest.MonkeyPatch) -> LaterVersion:
    return LaterVersion(monkeypatch)


@pytest.fixture
async def nodes(tmp_path, later):
    async with Nodes(tmp_path) as started:
        yield started


def example_of(kind: int) -> tuple[Any, ...]:
    return (kind, 0, *({str: "x", bool: True}.get(hint, 1) for hint in LAYOUTS[kind].types.values()))


@pytest.mark.parametrize("kind", EventKind)
def test_each_event_may_get_a_further_field(kind: EventKind) -> None:
    raw = example_of(kind)
    longer, document = (*raw, "later"), to_json(raw, sequence=(5, 1))
    assert typed(longer, (5, 1)) == from_json(document | {"later": 1}) == typed(raw, (5, 1))
    assert (to_json(longer, sequence=(5, 1)), level_changes(longer)) == (document, level_changes(raw))
    assert addition_in(longer) and not addition_in(raw)


@pytest.mark.parametrize(
    ("kind", "name", "position"), [(kind, *enum[:2]) for kind in EventKind for enum in LAYOUTS[kind].enums]
)
def test_each_enum_of_an_event_may_get_a_further_value(kind: EventKind, name: str, position: int) -> None:
    raw = example_of(kind)
    changed = (*raw[:position], LATER, *raw[position + 1 :])
    event = typed(changed, (5, 1))
    assert event == replace(typed(raw, (5, 1)), **{name: "unknown_127"}) == pickle.loads(pickle.dumps(event))
    assert getattr(event, name).code == LATER and name in addition_in(changed)
    assert from_json(to_json(changed, sequence=(5, 1))) == event
    with pytest.raises(ValueError, match="must be one of"):
        type(getattr(event, name)).parse("unknown_127", name)


def fields_with_names(hint: Any, owner: str = "", field_hint: Any = None) -> dict[str, Any]:
    """Return the type of each field with a ``Literal`` in a model, and in the models that it contains."""
    if isinstance(hint, type) and issubclass(hint, BaseModel):
        parts = [
            (f.annotation, f"{hint.__name__}.{name}", f.rebuild_annotation()) for name, f in hint.model_fields.items()
        ]
    elif get_origin(hint) is Literal:
        return {owner: field_hint}
    else:
        parts = [(part, owner, field_hint) for part in get_args(hint)[: 1 if get_origin(hint) is Annotated else None]]
    return {name: found for part in parts for name, found in fields_with_names(*part).items()}


def test_each_set_of_names_in_a_model_that_the_client_reads_may_get_a_further_one() -> None:
    models = vars(responses) | vars(reports)
    names = set(re.findall(r'_read\("(\w+)"', getsource(AsyncClient)))
    found = {field: hint for name in names for field, hint in fields_with_names(models[name]).items()}
    assert {"GroupResponse.phase", "ArchiveProblem.reason"} <= set(found)
    for field, hint in found.items():
        assert TypeAdapter(hint).validate_python("later", context=FROM_ANY_VERSION) == "later", field
        with pytest.raises(ValidationError):
            TypeAdapter(hint).validate_python("later")


def hide_acceptances(later: LaterVersion) -> None:
    """Turn each ``accepted`` into an unknown kind, and add a field to all else."""

    def longer(raw: Any) -> list[Any]:
        omitted = [0] if raw[0] == EventKind.FILL else []  # its revision
        return [*raw, *omitted, "later"]

    later.change_event = lambda raw: [LATER, raw[1]] if raw[0] == EventKind.ACCEPTED else longer(raw)
    later.change_object = lambda found: found | ({"event": "later"} if found.get("event") == "accepted" else {})


async def test_unknown_events_are_skipped_and_the_others_keep_their_sequences(nodes, later) -> None:
    client = nodes.client()
    await client.place("ask", PAIR, 10, 300)
    events, fills = await client.events(), await client.fills()
    hide_acceptances(later)
    results = [await client.place("bid", PAIR, 1, 300, key=key) for key in (None, "k", None)]
    traded = [fill for result in results for fill in result.events]
    assert [(fill.quantity, fill.sequence[1]) for fill in traded] == [(1, 1)] * 3
    assert await take(fills, 3) == traded and await take(events, 1) == traded[:1]
    assert await take(await client.events(start=events.token), 2) == traded[1:]
    feed = client.open_feed(FeedKind.EVENTS, start=(results[0].index, 0))
    assert [event.is_known for event in await take(feed, 2)] == [False, True]


async def test_an_unknown_reason_is_a_rejection_and_unknown_values_of_reads_are_kept(nodes, later) -> None:
    client = nodes.client()
    placed = await client.place("ask", PAIR, 10, 300)
    later.change_event = lambda raw: [*raw[:3], LATER, *raw[4:]]
    words = ("reason", "status", "time_in_force", "phase", "role", "disk")
    later.change_object = lambda found: found | {word: "later" for word in words if word in found}
    for key, reason in ((None, "unknown_127"), ("k", "later")):
        with pytest.raises(CommandRejected) as raised:
            await client.place("bid", PAIR, 1, 300, post_only=True, key=key)
        assert pickle.loads(pickle.dumps(raised.value)).reason == reason
    order, status = await client.order(placed.order_id), await client.status()
    assert (order.status, order.reason, order.time_in_force, status.phase, status.disk) == ("later",) * 5
    later.change_reply = lambda reply: (
        [ReplyKind.REJECTED, reply[1], LATER, 0] if reply[0] == ReplyKind.ANSWER else reply
    )
    with pytest.raises(ApiRejected, match=f"unknown outcome 127; {NAMES_BOTH}"):
        await client.place("bid", PAIR, 1, 200)


async def test_a_mailbox_keeps_the_number_of_an_unknown_event(nodes, later) -> None:
    session = Owner(nodes.gateway())
    [attached] = await session.send([Attach("desk", True, 1, trader="bob")])
    unknown = pack_event_item(7, (0, 5, 0), msgpack.packb([LATER, 0]), b"request")
    later.change_reply = lambda reply: [*reply[:4], [unknown], True] if reply[0] == ReplyKind.ITEMS else reply
    order = PlaceOrder(Order(None, PAIR, "bid", 100, 1, client_order_id="a"))
    await session.send([Deliver("desk", 0, 2, 3, "request", order, "bob")])
    [item] = (await session.read(attached, 2)).items
    assert (item.number, item.event, item.text, item.is_admin) == (2, None, "", True)
    for items in ([b"short"], "no list"):
        later.change_reply = lambda reply, items=items: (
            [*reply[:4], items, True] if reply[0] == ReplyKind.ITEMS else reply
        )
        with pytest.raises(GroupError, match=NAMES_BOTH):
            await session.read(attached, 2)


async def test_an_unreadable_answer_fails_its_call_and_the_client_continues(nodes, later) -> None:
    client = nodes.client(timeout=10 * SECONDS)
    await client.place("ask", PAIR, 1, 300)
    damages = (
        lambda answer: [*answer[:4], [[EventKind.ACCEPTED, 0]]],  # an event lacks fields
        lambda answer: [*answer[:4], [[LATER, 0]]],  # no event is known
        lambda answer: answer[:3],
        lambda answer: [LATER, answer[1]],
    )
    for damage in damages:
        later.change_reply = lambda reply, damage=damage: damage(reply) if reply[0] == ReplyKind.ANSWER else reply
        with pytest.raises(OutcomeUnknown, match=NAMES_BOTH):
            await client.place("ask", PAIR, 1, 300)
        later.change_reply = unchanged
        await client.place("ask", PAIR, 1, 300)
    later.change_object = lambda found: {name: value for name, value in found.items() if name not in ("side", "phase")}
    with pytest.raises(OutcomeUnknown, match=NAMES_BOTH):
        await client.place("ask", PAIR, 1, 300, key="k")
    for read in (client.orders, client.status):
        with pytest.raises(GroupError, match=NAMES_BOTH):
            await read()
    assert (await client.book(PAIR)).asks[0].orders == 2 + 2 * len(damages)


async def test_a_reply_of_an_unknown_kind_that_answers_no_request_is_ignored(nodes, later) -> None:
    later.change_reply = lambda reply: [ReplyKind.SEVERAL, 0, [[LATER, 0, "notice"], reply]]
    assert type((await nodes.client().place("ask", PAIR, 1, 300)).events[0]) is Accepted


async def test_a_feed_ends_at_an_unreadable_event_and_repeats_none_before_it(nodes, later) -> None:
    client = nodes.client()
    for _ in range(2):
        await client.place("ask", PAIR, 1, 300)
    first, second = (await client.place("bid", PAIR, 2, 300)).fills
    later.change_event = lambda raw: raw[:4] if raw[-1] == second.trade_id else raw
    feed = client.open_feed(FeedKind.FILLS, start=first.sequence, timeout=0.05)
    assert (await anext(feed)).sequence == first.sequence
    with pytest.raises(SubscriptionRejected, match=NAMES_BOTH):
        await anext(feed)
    assert feed.token.next == second.sequence


async def test_a_request_that_the_node_does_not_understand_names_both_versions(nodes, monkeypatch) -> None:
    client = nodes.client()
    for path, parameters in (("/v1/later", {}), ("/v1/pairs", {"later": 1})):
        with pytest.raises(ApiRejected, match=NAMES_BOTH):
            await client.request("GET", path, parameters)
    with monkeypatch.context() as patch, pytest.raises(CommandRejected, match=NAMES_BOTH):
        patch.setattr("orderbook.client.transport.batches.pack_command", lambda _row: msgpack.packb([LATER]))
        await client.cancel(1)
    monkeypatch.setattr(order_stream, "SUBPROTOCOL", "orderbook.v2.msgpack")
    monkeypatch.setattr(feeds, "MSGPACK_SUBPROTOCOL", "orderbook.v2.msgpack")
    with pytest.raises(ApiRejected, match=NAMES_BOTH):
        await nodes.client().execute(CancelOrder(1))
    with pytest.raises(SubscriptionRejected, match=NAMES_BOTH):
        await client.fills()
