"""Market data over HTTP: the book, fills, pairs and the consistency of reads."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Any

import pytest
import pytest_asyncio

from orderbook.server.api.application import client_application
from support.groups.members import PAIR, Members
from support.server.http_client import CheckedClient
from support.server.tokens import Minter

MINTER = Minter()


async def trade(http: CheckedClient, count: int, pair: str = PAIR, **options: Any) -> None:
    """Create ``count`` fills of 1 lot at 100, 101, ..."""
    asks = [{"pair": pair, "side": "ask", "price": 100 + n, "quantity": 1, "trader": "alice"} for n in range(count)]
    await http.call("POST", "/v1/orders", asks, **options)
    bid = {"pair": pair, "side": "bid", "price": 100 + count, "quantity": count, "trader": "bob"}
    await http.call("POST", "/v1/orders", bid, 201, **options)


def prices(answer: Any) -> list[int]:
    return [fill["price"] for fill in answer.document["fills"]]


async def test_the_book_contains_the_best_levels(http: CheckedClient) -> None:
    orders = [(1, "bid", 99, 5), (2, "bid", 98, 3), (3, "bid", 99, 2), (4, "ask", 101, 7), (5, "ask", 102, 1)]
    for id, side, price, quantity in orders:
        body = {"id": id, "pair": PAIR, "side": side, "price": price, "quantity": quantity, "trader": "alice"}
        await http.call("POST", "/v1/orders", body, 201)
    book = (await http.call("GET", f"/v1/book/{PAIR}")).document
    assert (book["pair"], book["bids"]) == (PAIR, [[99, 7, 2], [98, 3, 1]])
    assert book["asks"] == [[101, 7, 1], [102, 1, 1]]
    book = (await http.call("GET", f"/v1/book/{PAIR}?depth=1")).document
    assert (book["bids"], book["asks"]) == ([[99, 7, 2]], [[101, 7, 1]])


async def test_an_undefined_pair_is_404(http: CheckedClient) -> None:
    for path in ("/v1/book/NO/PAIR", "/v1/fills?pair=NO/PAIR", "/v1/orders?pair=NO/PAIR"):
        assert (await http.call("GET", path, expect=404)).error["code"] == "unknown_pair"


async def test_fills_after_a_sequence_are_returned_from_the_oldest(http: CheckedClient) -> None:
    await trade(http, 4)
    everything = await http.call("GET", f"/v1/fills?pair={PAIR}&since=0,0")
    assert (prices(everything), everything.document["more"]) == ([100, 101, 102, 103], False)
    page = await http.call("GET", "/v1/fills?since=0,0&limit=3")
    assert (prices(page), page.document["more"]) == ([100, 101, 102], True)
    index, ordinal = page.document["fills"][-1]["sequence"]
    rest = await http.call("GET", f"/v1/fills?since={index},{ordinal}&limit=3")
    assert (prices(rest), rest.document["more"]) == ([103], False)
    assert rest.document["fills"][0]["taker_side"] == "bid"


async def test_without_a_sequence_the_latest_fills_are_returned(http: CheckedClient) -> None:
    await trade(http, 4)
    newest = await http.call("GET", "/v1/fills?limit=2")
    assert (prices(newest), newest.document["more"]) == ([102, 103], True)
    assert prices(await http.call("GET", "/v1/fills")) == [100, 101, 102, 103]


async def test_missing_fills_are_reported_as_a_gap(http: CheckedClient) -> None:
    await http.call("POST", "/v1/pairs", {"pair": "BTC/USD", "fills_kept": 2, "tick": "1", "lot": "1"}, 201)
    await trade(http, 2, "BTC/USD")
    before = (await http.call("GET", "/v1/fills?since=0,0")).document
    assert (len(before["fills"]), before["gap"]) == (2, False)
    seen = ",".join(map(str, before["fills"][-1]["sequence"]))
    await trade(http, 3, "BTC/USD")
    for query in (f"since={seen}", f"since={seen}&pair=BTC/USD", f"since={seen}&limit=1"):
        assert (await http.call("GET", f"/v1/fills?{query}")).document["gap"] is True, query
    newest = (await http.call("GET", "/v1/fills")).document
    assert (prices(await http.call("GET", "/v1/fills")), newest["gap"]) == ([101, 102], False)
    seen = ",".join(map(str, newest["fills"][0]["sequence"]))
    for query in (f"since={seen}", f"since=0,0&pair={PAIR}"):
        assert (await http.call("GET", f"/v1/fills?{query}")).document["gap"] is False, query


@pytest_asyncio.fixture
async def guarded(alone: Members) -> AsyncIterator[CheckedClient]:
    """A node with tokens, where anonymous clients are observers."""
    client = await CheckedClient.open(
        client_application(alone.runtime, alone.groups["a"], access=MINTER.access("observer"))
    )
    yield client
    await client.close()


async def test_only_traders_themselves_and_admins_see_names_in_fills(guarded: CheckedClient) -> None:
    admin = MINTER.header("admin", "root")
    await trade(guarded, 1, headers=admin)

    async def names(**options: Any) -> tuple[str, str]:
        [fill] = (await guarded.call("GET", "/v1/fills", **options)).document["fills"]
        return fill["bid_trader"], fill["ask_trader"]

    assert await names(headers=admin) == ("bob", "alice")
    assert await names(headers=MINTER.header("trader", "alice")) == ("", "alice")
    assert await names(headers=MINTER.header("trader", "bob")) == ("bob", "")
    assert await names(headers=MINTER.header("trader", "carol")) == ("", "")
    assert await names(headers=MINTER.header("observer", "alice")) == ("", "")
    assert await names() == ("", "")


async def test_the_book_and_pairs_contain_no_traders(http: CheckedClient) -> None:
    await trade(http, 1)
    for path in (f"/v1/book/{PAIR}", "/v1/pairs"):
        assert "alice" not in str((await http.call("GET", path)).document)


async def test_pairs_are_listed_with_their_limits_and_halts(http: CheckedClient) -> None:
    await http.call("POST", "/v1/pairs", {"pair": "BTC/USD", "tick": "0.010", "lot": "0.5", "max_price": 500}, 201)
    await http.call("POST", "/v1/pairs/BTC/USD/halt")
    answer = (await http.call("GET", "/v1/pairs")).document
    assert [pair["pair"] for pair in answer["pairs"]] == [PAIR, "BTC/USD"]
    pair = answer["pairs"][1]
    assert (pair["tick"], pair["lot"], pair["max_price"], pair["halted"]) == ("0.01", "0.5", 500, True)
    assert answer["halted"] is False


async def test_a_weak_read_waits_for_min_index(http: CheckedClient, alone: Members) -> None:
    at = (await http.call("GET", "/v1/pairs?consistency=weak")).document["index"]
    assert (await http.call("GET", f"/v1/pairs?consistency=weak&min_index={at}")).document["index"] == at
    placed = await http.call("POST", "/v1/pairs", {"pair": "A/B", "tick": "1", "lot": "1"}, 201)
    written = placed.document["index"]
    assert written > at
    answer = (await http.call("GET", f"/v1/pairs?consistency=weak&min_index={written}")).document
    assert [pair["pair"] for pair in answer["pairs"]] == [PAIR, "A/B"]


async def test_a_min_index_in_the_future_is_unavailable(http: CheckedClient, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("raftgroup.groups.member.GroupMember.query.__kwdefaults__", {"min_index": 0, "timeout": 0.05})
    refused = await http.call("GET", "/v1/pairs?consistency=weak&min_index=1000000", expect=503)
    assert (refused.error["code"], refused.error["reason"]) == ("unavailable", "deadline")


async def test_min_index_requires_a_weak_read(http: CheckedClient) -> None:
    refused = await http.call("GET", "/v1/pairs?min_index=1", expect=400)
    assert "consistency=weak" in refused.error["message"]
