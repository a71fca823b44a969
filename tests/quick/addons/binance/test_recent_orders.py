"""The gateway remembers the pairs of its last orders."""

from unittest.mock import Mock

import pytest

from orderbook.addons.binance import recent_orders


def test_only_recent_orders_are_remembered_and_none_after_a_recovery(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(recent_orders, "MAX_IDS", 4)
    orders = recent_orders.RecentOrders()
    for id in range(3):
        orders.add("alice", Mock(order_id=id, client_order_id=str(id), pair="A/B"))
    assert [orders.take_pair(*named) for named in (("alice", 0), ("bob", 1), ("alice", "1"))] == [None, None, "A/B"]
    orders.clear()
    assert orders.take_pair("alice", 2) is None
