"""Trading programs trade with the simulated population while the leader and then a gateway are killed.

Each reports the orders that it has recorded. They must be exactly those of the group, with the same filled quantities.
"""

from __future__ import annotations

import time
from pathlib import Path

import pytest

from support.clients.exchange import command_of, running_exchange

pytestmark = [pytest.mark.long, pytest.mark.timeout(900)]


@pytest.mark.parametrize(
    ("client", "file", "orders", "lose_answer"),
    [
        pytest.param("python-binance", "python_binance_bot.py", 30, True, id="python-binance"),
        pytest.param("binance-sdk-spot", "binance_sdk_bot.py", 15, True, id="binance-sdk-spot"),
        pytest.param("go-binance", "go_binance_bot", 15, True, id="go-binance"),
        pytest.param("xchange", "XChangeBot.java", 15, True, id="xchange"),
        pytest.param("nautilus-trader", "nautilus_bot.py", 12, True, id="nautilus-trader"),
        # freqtrade does not retry an order after a lost answer.
        pytest.param("freqtrade", "freqtrade_bot.py", 3, False, id="freqtrade"),
    ],
)
async def test_program_and_group_agree_on_all_orders(
    tmp_path: Path, client: str, file: str, orders: int, lose_answer: bool
) -> None:
    command = command_of(client, file)
    async with running_exchange(tmp_path) as exchange:
        await exchange.populate()
        began = time.monotonic()
        program = await exchange.run(*command)
        await exchange.kill_leader_and_gateway(program, orders, lose_answer=lose_answer)
        seen = await program.result()

        actual = await exchange.orders()
        assert sorted(seen) == [[order["id"], order["filled"]] for order in actual]
        assert {order["side"] for order in actual if order["filled"]} == {"bid", "ask"}
        print(f"{client}: {len(actual)} orders in {time.monotonic() - began:.0f} s")
