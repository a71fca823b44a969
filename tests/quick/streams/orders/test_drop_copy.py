"""Members receive copies of the orders that clients send."""

from __future__ import annotations

from typing import Any

import msgpack
from hypothesis import given
from hypothesis import strategies as st

from orderbook.book import CancelOrder, Order, OrderType, PlaceOrder, SelfTrade, Side, TimeInForce, encode_commands
from orderbook.protocol.order_frames import RequestKind, pack
from orderbook.server.orders.drop_copy import DropCopy, order_of
from raftgroup.roles import Role
from support.streams.brokers import Members, taken
from support.streams.log_node import Reader

PAIR = "ETH/USDC"


def batch(first: int, *commands: Any, session: int = 9, metadata: dict[str, str] | None = None) -> bytes:
    return pack(RequestKind.BATCH, 1, session, first, len(commands), 0, encode_commands(commands), metadata)


def placed(id: int, trader: str = "") -> PlaceOrder:
    return PlaceOrder(Order(id, PAIR, Side.BID, 300, 10, trader))


class Node:
    """A member with clients, and another one with a consumer."""

    def __init__(self, most: int = 5_000) -> None:
        self.members = Members("a", "b")
        self.drop_copy = DropCopy(self.members.runtime, self.members["a"], most)
        self.answered: list[bytes] = []

    def client(self, principal: str = "alice", role: Role = Role.WRITER) -> Any:
        return self.drop_copy.attach(Reader(principal, role, 1 << 20), self.answered.append)


async def test_each_connected_client_is_a_producer():
    node = Node()
    consumer = node.members["b"].consume(Order)
    clients = [node.client(name) for name in ("alice", "bob")]
    node.members.run()
    assert consumer.producers == 2
    clients[0].close()
    node.members.run()
    assert consumer.producers == 1


async def test_orders_are_copied_once_and_all_messages_are_passed_on():
    node = Node()
    consumer, client = node.members["b"].consume(Order), node.client()
    node.members.run()
    messages = [
        batch(1, placed(1), CancelOrder(1), placed(2, "alice")),
        batch(4, placed(3), metadata={"traceparent": "x"}),
    ]
    for message in [*messages, messages[0], messages[1], b"no request", pack(RequestKind.KEEP_ALIVE, 2, 9, 0)]:
        client.on_message(message)
    node.members.run()
    assert [(order.id, order.trader) for order in await taken(consumer)] == [(1, "alice"), (2, "alice"), (3, "alice")]
    assert node.answered[:4] == [*messages, *messages]
    assert len(node.answered) == 6


async def test_messages_of_observers_are_not_copied():
    node = Node()
    consumer, client = node.members["b"].consume(Order), node.client(role=Role.OBSERVER)
    node.members.run()
    client.on_message(batch(1, placed(1)))
    node.members.run()
    assert await taken(consumer) == []
    assert len(node.answered) == 1


async def test_orders_above_the_rate_limit_are_skipped_and_counted_as_lost():
    node = Node(most=3)
    consumer, client = node.members["b"].consume(Order), node.client()
    node.members.run()
    client.on_message(batch(1, *(placed(number) for number in range(1, 11))))
    node.members.run(0.9)
    client.on_message(batch(11, placed(11)))
    node.members.run(0.2)
    client.on_message(batch(12, placed(12)))
    node.members.run()
    deliveries = consumer.deliveries()
    seen = [await anext(deliveries) for _ in range(4)]
    assert [(item.message.id, item.lost) for item in seen] == [(1, 0), (2, 0), (3, 0), (12, 8)]
    assert len(node.answered) == 3


_orders = st.builds(
    Order,
    st.one_of(st.none(), st.integers(0, 1 << 62)),
    st.text(max_size=20),
    st.sampled_from(list(Side)),
    st.one_of(st.none(), st.integers(0, 1 << 62)),
    st.integers(0, 1 << 62),
    st.text(min_size=1, max_size=20),
    st.sampled_from(list(OrderType)),
    st.sampled_from(list(TimeInForce)),
    st.one_of(st.none(), st.integers(0, 1 << 62)),
    st.booleans(),
    st.sampled_from(list(SelfTrade)),
)


@given(_orders)
def test_a_copy_equals_the_order(order):
    (row,) = msgpack.unpackb(encode_commands([PlaceOrder(order)]), use_list=False)
    assert order_of(row, "carol") == order


_wild = st.recursive(
    st.one_of(st.none(), st.booleans(), st.integers(-(1 << 63), 1 << 63), st.text(max_size=3), st.binary(max_size=3)),
    lambda inner: st.lists(inner, max_size=13).map(tuple),
    max_leaves=30,
)


@given(st.one_of(_wild, st.lists(_wild, min_size=5, max_size=12).map(lambda rest: (1, *rest))))
def test_arbitrary_commands_are_decoded_or_ignored(row):
    order = order_of(row, "alice")
    assert order is None or type(order) is Order
