"""No read of a trader or an observer blocks a node, however large its state is.

The tests count the lines of Python that run without a pause, which does not depend on the speed of the machine. They
leave out the compiled modules of the engine, even while those are interpreted, and so cannot see a loop within them.
"""

from __future__ import annotations

import asyncio
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path
from typing import Any
from unittest.mock import AsyncMock, Mock, patch

import pytest

from orderbook.book import Attach, DefinePair, Deposit, Order, PairSpec, PlaceOrder, Side
from orderbook.book._compiled import COMPILED
from orderbook.book.messages.commands import Configure
from orderbook.protocol.fields import NoParameters
from orderbook.server.api.application import PART_BYTES, client_application
from orderbook.server.api.http.calls import Call
from orderbook.server.api.http.scheduler import RequestScheduler
from orderbook.server.api.routes.table import ROUTES
from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.groups.member import GroupMember
from raftgroup.roles import Role
from support.groups.members import PAIR, Members
from support.server.http_client import CheckedClient
from support.server.tokens import Minter
from support.waiting import until

LINES_IN_A_TURN = 40_000  # about 2 ms
LINES_OUTSIDE_OF_TURNS = 10_000  # no client is charged for them; the member's periodic work has up to half as many
ROWS, OPEN_ORDERS, PAIRS = 1_500, 10_000, 300
ENGINE = {"mypy_extensions", *(f"orderbook.book.{name}" for name in COMPILED)}
BUSY = "BTC/USDC"
MOST_EXPENSIVE = {
    "/v1/orders": ["?limit=10000", f"?pair={BUSY}", "?after=999999,999999"],
    "/v1/finished_orders": ["?limit=10000"],
    "/v1/orders/{id}": ["/v1/orders/1"],
    "/v1/client_order": ["?id=first"],
    "/v1/withdrawals": ["?limit=10000"],
    "/v1/balances": [""],
    "/v1/account": [""],
    "/v1/mailbox_items": ["?name=desk"],
    "/v1/mailboxes": [""],
    "/v1/book/{base}/{quote}": [f"/v1/book/{PAIR}?depth=1000"],
    "/v1/fills": ["?limit=10000", "?limit=1", "?since=0,0&limit=10000", "?limit=10000&consistency=weak&min_index=1"],
    "/v1/pairs": [""],
    "/v1/configuration": [""],
    "/v1/group": ["?consistency=strong"],
}


class Steps:
    """The most lines that have run without a pause, within a turn of the scheduler and outside of one."""

    def __init__(self) -> None:
        self.most = {True: 0, False: 0}
        self.turns = 0
        self._lines, self._is_turn = 0, False

    def _trace(self, frame: Any, event: str, _argument: Any) -> Any:
        if event == "call" and frame.f_globals.get("__name__") in ENGINE:
            return None
        self._lines += 1
        return self._trace

    def _begin(self, *, is_turn: bool) -> None:
        self.most[self._is_turn] = max(self.most[self._is_turn], self._lines)
        self._lines, self._is_turn = 0, is_turn

    @contextmanager
    def counting(self) -> Iterator[None]:
        run, turn = asyncio.Handle._run, RequestScheduler.turn

        def counted_run(handle: asyncio.Handle) -> None:
            earlier = sys.gettrace()
            sys.settrace(self._trace)
            try:
                run(handle)
            finally:
                sys.settrace(earlier)
                self._begin(is_turn=False)

        async def counted_turn(scheduler: RequestScheduler, principal: str, **options: bool) -> None:
            await turn(scheduler, principal, **options)
            self.turns += 1
            self._begin(is_turn=True)

        with patch.object(asyncio.Handle, "_run", counted_run), patch.object(RequestScheduler, "turn", counted_turn):
            yield


async def fill_the_book(group: GroupMember) -> None:
    """Give alice many fills, finished orders, items of a mailbox, and open orders at as many prices."""
    pairs = [PairSpec(BUSY, fills_kept=ROWS), *(PairSpec(f"A{number}/USDC") for number in range(PAIRS))]
    commands: list[Any] = [
        *map(DefinePair, pairs),
        Configure(finished_kept=ROWS),
        Attach("desk", True, 1, trader="alice"),
    ]
    for trader, asset in (("alice", "ETH"), ("alice", "BTC"), ("bob", "USDC")):
        commands.append(Deposit(asset, group.state.now_ms, trader, asset, 10**18))
    commands += [PlaceOrder(Order(None, BUSY, Side.ASK, 5, 1, "alice"))] * ROWS
    commands += [PlaceOrder(Order(None, BUSY, Side.BID, 5, ROWS, "bob"))]
    commands += [PlaceOrder(Order(1, PAIR, Side.ASK, 5, 1, "alice", client_order_id="first"))]
    commands += [PlaceOrder(Order(None, PAIR, Side.ASK, 5 + number, 1, "alice")) for number in range(OPEN_ORDERS)]
    assert [result.rejected for result in await group.execute_many(commands) if result.rejected] == []


def test_each_read_of_traders_and_observers_has_its_most_expensive_request_here() -> None:
    """The history process computes the answers of its routes, and the node only passes their bytes on."""
    reads = {route.path for route in ROUTES if route.method == "GET" and route.roles & {Role.WRITER, Role.OBSERVER}}
    assert {path for path in reads if not path.startswith("/v1/history")} == set(MOST_EXPENSIVE)


async def test_reads_run_in_short_turns(tmp_path: Path) -> None:
    members, minter = Members(tmp_path, accounts=True), Minter()
    await members.begin("a")
    await fill_the_book(members.groups["a"])
    http = await CheckedClient.open(client_application(members.runtime, members.groups["a"], access=minter.access()))
    too_long = {}
    for path, requests in MOST_EXPENSIVE.items():
        for url in (request if request.startswith("/") else path + request for request in requests):
            steps = Steps()
            with steps.counting():
                response = await http.client.get(url, headers=minter.header("trader", "alice"))
                body = await response.read()
            assert response.status == 200, body
            assert steps.turns > len(body) // PART_BYTES, url
            if steps.most[True] > LINES_IN_A_TURN or steps.most[False] > LINES_OUTSIDE_OF_TURNS:
                too_long[url] = steps.most
    await http.close()
    await members.close()
    assert too_long == {}


async def test_reads_that_have_waited_for_the_end_of_an_entry_do_not_all_run_at_once() -> None:
    state, ended = Mock(is_within_entry=True), asyncio.Event()
    group = Mock(state=state, between_entries=AsyncMock(side_effect=ended.wait), query=AsyncMock())
    scheduler = RequestScheduler(AsyncioRuntime(pytest.fail))
    call = Call(group, Mock(scheduler=scheduler), Mock(), None, NoParameters(), NoParameters(), None, None)
    reads = asyncio.gather(*(call.ask_again(None, 0) for _ in range(8)))
    await until(lambda: group.between_entries.await_count == 8, "the reads to wait")
    state.is_within_entry = False
    ended.set()
    await asyncio.sleep(0)
    assert group.query.await_count == 1
    await reads


@pytest.mark.parametrize("url", ["/", "/page/main.js", "/openapi.json"])
async def test_a_file_that_needs_no_token_waits_for_a_turn(http: CheckedClient, url: str) -> None:
    steps = Steps()
    with steps.counting():
        await (await http.client.get(url)).read()
    assert steps.turns
