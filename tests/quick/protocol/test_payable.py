"""The conditions under which a wallet may pay out a request."""

import pytest

from orderbook.book.messages.queries import WithdrawalView
from orderbook.protocol.payable import is_payable

REQUEST = WithdrawalView("w", "bob", "USDC", 5, 1, (7, 3), awaits_resume=False, frozen=False, halted=False)


def test_a_request_is_payable_when_its_own_entry_is_safe() -> None:
    assert [is_payable(REQUEST, safe_index) for safe_index in (0, 6, 7, 8)] == [False, False, True, True]


@pytest.mark.parametrize("obstacle", ["awaits_resume", "frozen", "halted"])
def test_each_obstacle_stops_a_safe_request(obstacle: str) -> None:
    assert not is_payable(REQUEST._replace(**{obstacle: True}), 8)
