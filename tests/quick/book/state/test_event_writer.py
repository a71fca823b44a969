"""Events are written as msgpack, and decode to the same values at every boundary between its formats."""

import pytest

from orderbook.book import PlaceOrder, Role, Side
from orderbook.book.state.event_writer import EventWriter
from raftgroup.packing import PackedEvents
from support.book.market import Market, order

BOUNDARIES = [1, 127, 128, 255, 256, 2**16, 2**31 - 1, 2**31, 2**32, 2**53 - 1]


@pytest.mark.parametrize("value", [-1, 0, *BOUNDARIES, True, False, "", "x" * 31, "x" * 32, "é" * 16, "😀" * 256])
def test_a_field_keeps_its_value_and_type(value: int | str) -> None:
    writer = EventWriter()
    writer.write(9, value, 5)
    assert repr(list(writer.take())) == repr([(9, -1, value, 5)])
    assert not writer.take()


@pytest.mark.parametrize("quantity", BOUNDARIES)
def test_the_resting_quantity_is_corrected_after_the_fills(quantity: int) -> None:
    for resting in (number for number in (0, *BOUNDARIES) if number < quantity):
        market = Market()
        market.sell(1, quantity - resting, at=300)
        assert market.buy(2, quantity, at=300) == [f"accepted 2 rests {resting}", f"fill 2x1 {quantity - resting}@300"]


def test_events_stay_packed_and_count_those_without_a_command() -> None:
    market = Market()
    market.sell(1, 5, at=300, tif="gtd", expires=10)
    market.context.now_ms = 10
    body = market.machine.encode([PlaceOrder(order(2, Side.BID, 5, 300, "bob"))])
    events = market.machine.apply(market.context, body, 1)
    assert isinstance(events, PackedEvents)
    assert (len(events), events.unrequested, [event[1] for event in events]) == (2, 1, [-1, 0])
    assert market.machine.visible(events, 0, "root", Role.ADMIN).data is events.data
    assert list(market.machine.visible(events, 1, "root", Role.ADMIN)) == [events[1]]


def test_stored_events_share_a_long_name() -> None:
    """Otherwise they would use several times the memory that is counted for them."""
    writer = EventWriter()
    writer.write(9, "😀" * 256)
    first = writer.take()
    writer.write(9, "😀" * 256)
    assert writer.take()[0][2] is first[0][2]
