"""The levels of a side stay sorted while they are added and removed, across many blocks."""

from random import Random

import pytest

from orderbook.book.state.pairs import PriceLevels


def prices(levels: PriceLevels) -> list[int]:
    return [level.price for level in levels.best_first()]


@pytest.mark.parametrize("sign", [1, -1])
def test_levels_are_found_and_sorted_after_every_kind_of_change(sign: int) -> None:
    random = Random(sign)
    levels = PriceLevels(sign)
    kept = {}
    for share_added in (0.9, 0.5, 0.1):
        for _ in range(4_000):
            price = random.randint(1, 20_000)
            if random.random() < share_added:
                level = levels.get_or_add(price)
                assert kept.setdefault(price, level) is level
            elif kept:
                levels.drop(kept.pop(random.choice(list(kept))))
        assert prices(levels) == sorted(kept, reverse=sign > 0)
        assert len(levels) == len(kept)
        assert all(levels.get(price) is kept.get(price) for price in range(20_002))


@pytest.mark.parametrize("sign", [1, -1])
def test_a_side_can_be_emptied_from_its_best_level_on(sign: int) -> None:
    levels = PriceLevels(sign)
    for price in range(1, 3_001):
        levels.get_or_add(price)
    order = []
    while (best := levels.best()) is not None:
        order.append(best.price)
        levels.drop(best)
    assert order == sorted(range(1, 3_001), reverse=sign > 0)
    assert (len(levels), prices(levels), levels.get(1)) == (0, [], None)
