"""Version 1 behaves as in the release before version 2, and its state can be raised."""

import pytest

from orderbook.book import constants as c
from support.book.market import Market, RestartingMarket
from support.book.version_1 import digest


@pytest.mark.parametrize(("seed", "recorded"), [(0, "a753de5a7f2c8011"), (1, "c7f55904248f4a40")])
def test_version_1_has_the_events_hashes_and_snapshots_of_the_older_release(seed, recorded):
    """The digests come from that release. If this fails, a rolling update from it would split the group."""
    assert digest(seed) == recorded


def test_the_raise_gives_the_same_state_from_a_log_and_from_a_snapshot():
    hashes = set()
    for market in (Market(version=1), RestartingMarket(version=1)):
        market.sell(c.FIRST_ASSIGNED_ID, c.MAX_INTEGER, at=2**40)
        market.buy(1, 1, at=2**40)
        market.context.machine_version = 2
        assert market.buy(2, 1, at=5, trigger_price=2**40) == ["rejected 2 would_trigger"]
        assert market.buy(None, 1, at=2**40)[0] == f"accepted {c.FIRST_ASSIGNED_ID + 1} rests 0"
        assert market.events[1].trade_id == 2
        market.cancel(c.FIRST_ASSIGNED_ID)
        old = market.find(c.FIRST_ASSIGNED_ID)
        assert (old.filled, old.created_ms, old.average_price) == (2, None, None)
        hashes.add(market.machine.state_hash)
    assert len(hashes) == 1
