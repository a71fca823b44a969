"""The index finds every order while it grows, for any pattern of ids."""

from random import Random

import pytest
from librt.vecs import vec
from mypy_extensions import i64

from orderbook.book.messages.constants import MAX_INTEGER
from orderbook.book.state.order_index import OrderIndex
from orderbook.book.state.orders import LiveOrder, TraderState
from orderbook.book.state.pairs import Pair

SIDE = Pair("A/B", 0, "1", "1", 0).bids
STEPS = [1, 3, 2**8, 2**20, 2**31 - 1, 2**32, 2**40]


def orders(step: int) -> list[LiveOrder]:
    trader = TraderState("bob")
    created = [LiveOrder(SIDE, trader) for _ in range(3_000)]
    for arrival, order in enumerate(created):
        order.number, order.arrival = MAX_INTEGER - arrival * step, arrival
    return created


@pytest.mark.parametrize("step", STEPS)
def test_orders_are_found_until_they_are_dropped(step: int) -> None:
    random, index = Random(step), OrderIndex()
    kept, dropped = [], []
    for order in orders(step):
        index.add(order)
        kept.append(order)
        if random.random() < 0.3:
            dropped.append(kept.pop(random.randrange(len(kept))))
            index.drop(dropped[-1])
    assert (len(index), index.by_arrival()) == (len(kept), kept)
    assert all(index.get(order.number) is order for order in kept)
    assert all(index.get(order.number) is order.index_next is None for order in dropped)
    with pytest.raises(KeyError):
        index.drop(dropped[0])


@pytest.mark.parametrize("step", STEPS)
def test_regular_ids_do_not_crowd_into_a_few_buckets(step: int) -> None:
    index = OrderIndex()
    for order in orders(step):
        index.add(order)
    assert sum(order.index_next is None for order in index.by_arrival()) >= 256


def test_prefetching_accepts_any_numbers_and_changes_nothing() -> None:
    index, added = OrderIndex(), orders(1)
    for order in added:
        index.add(order)
    index.prefetch(vec[i64]([*range(-5_000, 5_000), *(order.number for order in added)]))
    assert index.by_arrival() == added
