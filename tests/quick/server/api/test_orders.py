"""Orders over HTTP: the responses, and the effect on the book."""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from typing import Any

import pytest
import pytest_asyncio

from orderbook.book.messages.constants import FIRST_ASSIGNED_ID
from orderbook.server.api.application import client_application
from orderbook.server.api.http import calls
from orderbook.server.api.http.scheduler import RequestScheduler
from raftgroup.sessions.errors import OutcomeUnknown
from raftgroup.storage import OBSTACLES
from support.groups.members import PAIR, SECONDS, Members
from support.server.http_client import CheckedClient
from support.server.tokens import Minter


def order(id: int | None = None, side: str = "bid", price: int | None = 100, quantity: int = 10, **more: Any) -> Any:
    named = {"id": id, "price": price, "trader": "alice"} | more
    return {"pair": PAIR, "side": side, "quantity": quantity, **{k: v for k, v in named.items() if v is not None}}


async def test_an_order_rests_and_is_found(http: CheckedClient) -> None:
    placed = await http.call("POST", "/v1/orders", order(1), 201)
    assert placed.document["order_id"] == 1
    [event] = placed.document["events"]
    assert event["event"] == "accepted"
    assert event["sequence"] == [placed.document["index"], 0]
    assert (event["price"], event["quantity"], event["resting"], event["trader"]) == (100, 10, 10, "alice")
    found = (await http.call("GET", "/v1/orders/1")).document["order"]
    assert (found["id"], found["open"], found["side"], found["expires"]) == (1, 10, "bid", None)


async def test_a_client_whose_requests_fill_its_share_can_cancel(http: CheckedClient, monkeypatch: Any) -> None:
    await http.call("POST", "/v1/orders", order(1), 201)
    with monkeypatch.context() as patch:
        patch.setattr(RequestScheduler, "leave", lambda *_: None)  # as if the following requests were slow
        patch.setattr("raftgroup.groups.admission.fair_queue.exceeds_share", lambda own, *_: own == 1)
        await http.call("GET", "/v1/orders/1")
        await http.call("GET", "/v1/orders/1", None, 429)
        await http.call("DELETE", "/v1/orders/1")


async def test_an_answer_has_at_most_1000_open_orders(http: CheckedClient) -> None:
    await http.client.post("/v1/orders", json=[order(id) for id in range(1, 1002)])
    answer = await (await http.client.get("/v1/orders?trader=alice&limit=10000")).json()
    assert ([each["id"] for each in answer["orders"]], answer["more"]) == ([*range(1, 1001)], True)


async def test_the_response_to_a_crossing_order_contains_its_fills(http: CheckedClient) -> None:
    await http.call("POST", "/v1/orders", order(1, "ask", 100, 4), 201)
    await http.call("POST", "/v1/orders", order(2, "ask", 101, 4), 201)
    taken = (await http.call("POST", "/v1/orders", order(3, "bid", 101, 10, trader="bob"), 201)).document
    assert [event["event"] for event in taken["events"]] == ["accepted", "fill", "fill"]
    assert [event["sequence"] for event in taken["events"]] == [[taken["index"], n] for n in range(3)]
    assert [(event["price"], event["quantity"]) for event in taken["events"][1:]] == [(100, 4), (101, 4)]
    assert taken["events"][0]["resting"] == 2


async def test_an_order_without_an_id_gets_one(http: CheckedClient) -> None:
    placed = await http.call("POST", "/v1/orders", order(), 201)
    assert placed.document["order_id"] == FIRST_ASSIGNED_ID
    await http.call("GET", f"/v1/orders/{FIRST_ASSIGNED_ID}")


async def test_every_field_reaches_the_book(http: CheckedClient) -> None:
    await http.call("POST", "/v1/orders", order(1, time_in_force="gtd", expires=9_000_000_000_000, post_only=True), 201)
    found = (await http.call("GET", "/v1/orders/1")).document["order"]
    assert (found["time_in_force"], found["expires"], found["post_only"]) == ("gtd", 9_000_000_000_000, True)
    await http.call("POST", "/v1/orders", order(2, "ask", 200), 201)
    market = order(3, "bid", None, 4, type="market", self_trade="cancel_newest")
    events = (await http.call("POST", "/v1/orders", market, 201)).document["events"]
    assert [(event["event"], event["price"]) for event in events] == [("accepted", None), ("cancelled", None)]
    assert events[1]["reason"] == "self_trade_taker"
    ioc = order(4, "bid", 100, 4, time_in_force="ioc")
    events = (await http.call("POST", "/v1/orders", ioc, 201)).document["events"]
    assert events[-1]["reason"] == "ioc_remainder"


@pytest.mark.parametrize(
    ("change", "reason"),
    [
        ({"pair": "NO/PAIR"}, "unknown_pair"),
        ({"type": "market"}, "invalid_price"),
        ({"price": None}, "invalid_price"),
        ({"post_only": True, "price": 500}, "would_cross"),
        ({"time_in_force": "fok", "quantity": 1000}, "would_not_fill"),
        ({"time_in_force": "gtd"}, "invalid_expiry"),
        ({"time_in_force": "gtd", "expires": 1}, "expiry_passed"),
        ({"id": 7}, "duplicate_order_id"),
    ],
)
async def test_a_rejected_order_changes_nothing(http: CheckedClient, change: dict[str, Any], reason: str) -> None:
    await http.call("POST", "/v1/orders", order(7, "ask", 400), 201)
    before = (await http.call("GET", f"/v1/book/{PAIR}")).document
    body = {key: value for key, value in (order(8, price=500) | change).items() if value is not None}
    refused = await http.call("POST", "/v1/orders", body, 422)
    assert (refused.error["code"], refused.error["reason"]) == ("rejected", reason)
    assert refused.error["events"][0]["event"] == "rejected"
    assert int(refused.headers["Orderbook-Index"]) == refused.error["index"]
    after = (await http.call("GET", f"/v1/book/{PAIR}")).document
    assert (after["bids"], after["asks"]) == (before["bids"], before["asks"])


async def test_a_list_is_one_batch_with_a_result_for_each_order(http: CheckedClient) -> None:
    batch = [order(1, "ask"), order(2, pair="NO/PAIR"), order(3, "bid", quantity=4, trader="bob"), order()]
    answered = (await http.call("POST", "/v1/orders", batch)).document
    assert [result["outcome"] for result in answered["results"]] == ["accepted", "rejected", "accepted", "accepted"]
    assert [result["order_id"] for result in answered["results"]] == [1, 2, 3, FIRST_ASSIGNED_ID]
    assert [result["reason"] for result in answered["results"]] == [None, "unknown_pair", None, None]
    sequences = [event["sequence"] for result in answered["results"] for event in result["events"]]
    assert sequences == [[answered["index"], ordinal] for ordinal in range(len(sequences))]


async def test_a_list_has_1_to_4096_orders(http: CheckedClient) -> None:
    batch = [{"pair": PAIR, "side": "bid", "price": 1 + n, "quantity": 1} for n in range(4096)]
    answered = await (await http.client.post("/v1/orders", json=batch)).json()  # checking the schema would take seconds
    assert {result["outcome"] for result in answered["results"]} == {"accepted"}
    assert len(answered["results"]) == 4096
    await http.call("POST", "/v1/orders", [*batch, batch[0]], 400)
    await http.call("POST", "/v1/orders", [], 400)


async def test_a_list_with_an_invalid_order_is_rejected(http: CheckedClient) -> None:
    refused = await http.call("POST", "/v1/orders", [order(1), order(2, quantity=0)], 400)
    assert refused.error["problems"][0]["field"] == "body[1].quantity"
    await http.call("GET", "/v1/orders/1", expect=404)


async def test_amend_changes_the_price_the_total_or_both(http: CheckedClient) -> None:
    await http.call("POST", "/v1/orders", order(1, quantity=10), 201)
    amended = (await http.call("PATCH", "/v1/orders/1", {"quantity": 6})).document
    assert (amended["order_id"], amended["events"][0]["event"]) == (1, "amended")
    assert amended["events"][0]["kept_place"] is True
    await http.call("PATCH", "/v1/orders/1", {"price": 90, "quantity": 20, "trader": "alice"})
    found = (await http.call("GET", "/v1/orders/1")).document["order"]
    assert (found["price"], found["quantity"], found["open"]) == (90, 20, 20)
    refused = await http.call("PATCH", "/v1/orders/2", {"quantity": 6}, 422)
    assert refused.error["reason"] == "unknown_order"
    refused = await http.call("PATCH", "/v1/orders/1", {}, 400)
    assert "at least one of price, quantity" in refused.error["message"]


async def test_cancel_removes_all_or_a_part(http: CheckedClient) -> None:
    await http.call("POST", "/v1/orders", order(1, quantity=10), 201)
    part = (await http.call("DELETE", "/v1/orders/1?quantity=4")).document
    assert (part["events"][0]["quantity"], part["events"][0]["open"]) == (4, 6)
    rest = (await http.call("DELETE", "/v1/orders/1?trader=alice")).document
    assert (rest["events"][0]["quantity"], rest["events"][0]["open"]) == (6, 0)
    assert (await http.call("DELETE", "/v1/orders/1", expect=422)).error["reason"] == "unknown_order"


async def test_cancel_all_can_be_limited_to_a_pair(http: CheckedClient) -> None:
    await http.call("POST", "/v1/pairs", {"pair": "A/B", "tick": "1", "lot": "1"}, 201)
    orders = [order(1), order(2, pair="A/B"), order(3, trader="bob"), order(4)]
    await http.call("POST", "/v1/orders", orders)
    assert (await http.call("DELETE", "/v1/orders?trader=alice&pair=A/B")).document["orders"] == 1
    gone = (await http.call("DELETE", "/v1/orders?trader=alice")).document
    assert gone["orders"] == 2
    assert [event["event"] for event in gone["events"]] == ["cancelled", "cancelled", "cancelled_all"]
    assert (await http.call("GET", "/v1/orders?trader=bob")).document["orders"][0]["id"] == 3


async def test_orders_are_listed_in_order_of_arrival_up_to_a_limit(http: CheckedClient) -> None:
    await http.call("POST", "/v1/orders", [order(id) for id in (3, 1, 2)])
    await http.call("POST", "/v1/orders", order(9, trader=None), 201)  # the trader defaults to the principal
    listed = (await http.call("GET", "/v1/orders?trader=alice&limit=2")).document
    assert ([found["id"] for found in listed["orders"]], listed["more"]) == ([3, 1], True)
    listed = (await http.call("GET", f"/v1/orders?trader=alice&pair={PAIR}")).document
    assert ([found["id"] for found in listed["orders"]], listed["more"]) == ([3, 1, 2], False)
    assert [found["id"] for found in (await http.call("GET", "/v1/orders")).document["orders"]] == [9]
    assert (await http.call("GET", "/v1/orders?trader=nobody")).document["orders"] == []


async def test_pages_stay_complete_when_orders_are_removed(http: CheckedClient) -> None:
    await http.call("POST", "/v1/orders", [order(id) for id in (5, 3, 1, 2)])
    page = (await http.call("GET", "/v1/orders?trader=alice&limit=2")).document
    last = page["orders"][-1]
    await http.call("DELETE", f"/v1/orders/{last['id']}")
    rest = (await http.call("GET", f"/v1/orders?trader=alice&limit=2&after={last['id']},{last['arrival']}")).document
    assert ([found["id"] for found in rest["orders"]], rest["more"]) == ([1, 2], False)


async def test_a_cursor_without_an_order_returns_later_arrivals(http: CheckedClient) -> None:
    await http.call("POST", "/v1/orders", [order(1), order(2)])
    first, _ = (await http.call("GET", "/v1/orders?trader=alice")).document["orders"]
    for place, ids in (f"9999999999999999,{first['arrival']}", [2]), ("1,9999999999999999", []):
        listed = (await http.call("GET", f"/v1/orders?trader=alice&after={place}")).document
        assert [found["id"] for found in listed["orders"]] == ids


@pytest.mark.parametrize("after", ["", "1", "0,1", "1,0", "1,-2", "1,2,3", "a,b"])
async def test_an_invalid_cursor_is_rejected(http: CheckedClient, after: str) -> None:
    refused = await http.call("GET", f"/v1/orders?after={after}", expect=400)
    assert [problem["field"] for problem in refused.document["error"]["problems"]] == ["query.after"]


async def test_the_events_in_a_response_are_limited(http: CheckedClient, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(calls, "MAX_EVENTS", 3)
    await http.call("POST", "/v1/orders", [order(id, "ask", quantity=1) for id in range(1, 9)])
    swept = (await http.call("POST", "/v1/orders", order(9, quantity=6, trader="bob"), 201)).document
    assert [event["event"] for event in swept["events"]] == ["accepted", "fill", "fill"]
    assert swept["events_omitted"] == 4
    gone = (await http.call("DELETE", "/v1/orders?trader=alice")).document
    assert (gone["orders"], gone["events_omitted"]) == (2, 0)
    listed = [order(20, "ask", quantity=1), order(21, quantity=1, trader="bob"), order(22), order(23, pair="NO/PAIR")]
    results = (await http.call("POST", "/v1/orders", listed)).document
    assert [result["outcome"] for result in results["results"]] == ["accepted", "accepted", "accepted", "rejected"]


# --- idempotency ------------------------------------------------------------------------------------------------------


async def test_a_repeat_with_the_same_key_returns_the_stored_result(http: CheckedClient) -> None:
    headers = {"Idempotency-Key": "monday 1"}
    first = await http.call("POST", "/v1/orders", order(), 201, headers=headers)
    again = await http.call("POST", "/v1/orders", order(), 201, headers=headers)
    assert again.document == first.document
    assert ("Idempotent-Replayed" in first.headers, again.headers["Idempotent-Replayed"]) == (False, "true")
    assert len((await http.call("GET", "/v1/orders?trader=alice")).document["orders"]) == 1


async def test_a_rejection_is_repeated_too(http: CheckedClient) -> None:
    headers = {"Idempotency-Key": "k"}
    first = await http.call("POST", "/v1/orders", order(1, pair="A/B"), 422, headers=headers)
    await http.call("POST", "/v1/pairs", {"pair": "A/B", "tick": "1", "lot": "1"}, 201)
    again = await http.call("POST", "/v1/orders", order(1, pair="A/B"), 422, headers=headers)
    assert again.document == first.document


async def test_another_request_with_the_same_key_is_rejected(http: CheckedClient) -> None:
    headers = {"Idempotency-Key": "k"}
    placed = await http.call("POST", "/v1/orders", order(1), 201, headers=headers)
    for method, path, body in (
        ("POST", "/v1/orders", order(2)),
        ("POST", "/v1/orders", [order(1)] * 2),
        ("DELETE", "/v1/orders/1", None),
    ):
        refused = await http.call(method, path, body, 422, headers=headers)
        assert refused.error["code"] == "key_reused"
        assert str(placed.document["index"]) in refused.error["message"]
    await http.call("GET", "/v1/orders/2", expect=404)


@pytest.mark.parametrize("key", ["", "a" * 257, "tab\there", "é"])
async def test_an_invalid_key_is_rejected(http: CheckedClient, key: str) -> None:
    refused = await http.call("POST", "/v1/orders", order(1), 400, headers={"Idempotency-Key": key})
    assert refused.error["problems"][0]["field"] == "header.Idempotency-Key"


async def test_a_repeated_key_header_is_rejected(http: CheckedClient) -> None:
    headers = [("Idempotency-Key", "a"), ("Idempotency-Key", "b")]
    refused = await http.call("POST", "/v1/orders", order(1), 400, headers=headers)
    assert [problem["field"] for problem in refused.error["problems"]] == ["header.Idempotency-Key"]


# --- failures ---------------------------------------------------------------------------------------------------------


async def test_an_unknown_outcome_is_504(http: CheckedClient, alone: Members) -> None:
    replica = alone.groups["a"].replica
    assert replica is not None
    replica.submit = lambda *arguments: arguments[3](None, OutcomeUnknown("the leader changed"))  # type: ignore[method-assign]
    refused = await http.call("POST", "/v1/orders", order(1), 504)
    assert (refused.error["code"], "the leader changed" in refused.error["message"]) == ("outcome_unknown", True)


@pytest.mark.parametrize("obstacle", OBSTACLES)
async def test_a_full_disk_is_503_with_the_reason(
    http: CheckedClient, alone: Members, monkeypatch: pytest.MonkeyPatch, obstacle: str
) -> None:
    monkeypatch.setattr("raftgroup.storage.store.Store.health", obstacle)
    async with asyncio.timeout(SECONDS):
        while (await http.client.post("/v1/orders", json=order())).status != 503:
            pass  # until the member has checked its disk
    refused = await http.call("POST", "/v1/orders", order(), 503)
    assert (refused.error["code"], refused.error["reason"]) == ("unavailable", f"disk_{obstacle}")
    assert (await http.call("GET", "/v1/group")).document["disk"] == obstacle


async def test_an_internal_error_is_500_and_the_next_request_works(
    http: CheckedClient, alone: Members, monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    with monkeypatch.context() as patch:
        patch.setattr("raftgroup.groups.member.GroupMember.query", None)
        refused = await http.call("GET", "/v1/pairs", expect=500)
    assert refused.error["code"] == "internal"
    assert "TypeError" not in str(refused.document)
    assert "TypeError" in caplog.text
    await http.call("GET", "/v1/pairs")


# --- authorization ----------------------------------------------------------------------------------------------------


@pytest_asyncio.fixture
async def guarded(alone: Members) -> AsyncIterator[CheckedClient]:
    application = client_application(alone.runtime, alone.groups["a"], access=MINTER.access())
    client = await CheckedClient.open(application)
    yield client
    await client.close()


MINTER = Minter()
ALICE, BOB = MINTER.header("trader", "alice"), MINTER.header("trader", "bob")
OBSERVER, ADMIN = MINTER.header("observer", "eve"), MINTER.header("admin", "root")


async def test_a_request_without_a_token_is_401(guarded: CheckedClient) -> None:
    assert (await guarded.call("GET", "/v1/pairs", expect=401)).error["code"] == "unauthorized"


async def test_a_trader_can_access_only_its_own_orders(guarded: CheckedClient) -> None:
    own = order(1, trader=None)
    placed = await guarded.call("POST", "/v1/orders", own, 201, headers=ALICE)
    assert placed.document["events"][0]["trader"] == "alice"
    refused = await guarded.call("POST", "/v1/orders", order(2, trader="alice"), 422, headers=BOB)
    assert refused.error["reason"] == "not_owner"
    assert (await guarded.call("GET", "/v1/group", headers=BOB)).document["state_hash"] == ""
    assert (await guarded.call("DELETE", "/v1/orders/1", expect=422, headers=BOB)).error["reason"] == "unknown_order"
    await guarded.call("GET", "/v1/orders/1", expect=404, headers=BOB)
    await guarded.call("GET", "/v1/orders?trader=alice", expect=403, headers=BOB)
    await guarded.call("GET", "/v1/orders?trader=alice", headers=ADMIN)
    await guarded.call("DELETE", "/v1/orders/1", headers=ADMIN)


async def test_a_trader_does_not_see_the_name_of_its_counterparty(guarded: CheckedClient) -> None:
    await guarded.call("POST", "/v1/orders", order(1, "ask", trader=None), 201, headers=ALICE)
    taken = await guarded.call("POST", "/v1/orders", order(2, trader=None), 201, headers=BOB)
    fill = taken.document["events"][1]
    assert (fill["bid_trader"], fill["ask_trader"]) == ("bob", "")


async def test_each_route_checks_the_role(guarded: CheckedClient) -> None:
    for method, path, body in (
        ("POST", "/v1/orders", order(1)),
        ("GET", "/v1/orders", None),
        ("DELETE", "/v1/orders/1", None),
        ("GET", "/v1/configuration", None),
        ("POST", "/v1/halt", None),
    ):
        assert (await guarded.call(method, path, body, 403, headers=OBSERVER)).error["code"] == "forbidden"
    for method, path, body in (
        ("POST", "/v1/pairs", {"pair": "A/B", "tick": "1", "lot": "1"}),
        ("POST", "/v1/halt", None),
        ("PUT", "/v1/configuration", {"limits": {"max_open_orders": 0}}),
        ("PUT", "/v1/members", {"voters": [{"name": "a", "id": 1}], "expected_configuration_index": 0}),
        ("POST", "/v1/leadership", {"to": "a"}),
        ("POST", "/v1/snapshot", None),
        ("GET", "/v1/configuration?trader=bob", None),
    ):
        assert (await guarded.call(method, path, body, 403, headers=ALICE)).error["code"] == "forbidden"
    for path in (f"/v1/book/{PAIR}", "/v1/fills", "/v1/pairs", "/v1/group"):
        await guarded.call("GET", path, headers=OBSERVER)
