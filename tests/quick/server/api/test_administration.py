"""Administration over HTTP: pairs, limits, halts, settings and snapshots."""

from __future__ import annotations

from datetime import UTC, datetime
from typing import Any

import pytest

from raftgroup.groups.state.settings import Settings
from support.groups.members import PAIR, Members
from support.server.http_client import CheckedClient

HOUR_MS = 3_600_000
DAY_MS = 24 * HOUR_MS


def order(id: int, pair: str = PAIR, price: int = 100, quantity: int = 1) -> Any:
    return {"id": id, "pair": pair, "side": "bid", "price": price, "quantity": quantity, "trader": "alice"}


async def test_a_pair_is_defined_once(http: CheckedClient) -> None:
    defined = (
        await http.call("POST", "/v1/pairs", {"pair": "A/B", "tick": "0.10", "fills_kept": 5, "lot": "1"}, 201)
    ).document
    assert (defined["events"][0]["tick"], defined["events"][0]["fills_kept"]) == ("0.1", 5)
    again = (await http.call("POST", "/v1/pairs", {"pair": "A/B", "tick": "0.1", "lot": "1"}, 200)).document
    assert again["events"][0]["is_new"] is False
    refused = await http.call("POST", "/v1/pairs", {"pair": "A/B", "tick": "0.2", "lot": "1"}, 422)
    assert refused.error["reason"] == "pair_exists"
    assert (await http.call("POST", "/v1/pairs", {"pair": "C/D", "tick": "0", "lot": "1"}, 422)).error["reason"] == (
        "invalid_increment"
    )


async def test_limits_of_a_pair_can_be_changed_individually(http: CheckedClient) -> None:
    await http.call("PATCH", f"/v1/pairs/{PAIR}", {"max_quantity": 5})
    await http.call("PATCH", f"/v1/pairs/{PAIR}", {"min_price": 10, "max_price": 20})
    pair = (await http.call("GET", "/v1/pairs")).document["pairs"][0]
    assert (pair["max_quantity"], pair["min_price"], pair["max_price"]) == (5, 10, 20)
    for body, reason in ((order(1, price=15, quantity=6), "quantity_above_limit"), (order(1), "price_out_of_band")):
        assert (await http.call("POST", "/v1/orders", body, 422)).error["reason"] == reason
    assert (await http.call("PATCH", f"/v1/pairs/{PAIR}", {"min_price": 30}, 422)).error["reason"] == "invalid_limit"
    assert (await http.call("PATCH", "/v1/pairs/NO/PAIR", {"min_price": 3}, 422)).error["reason"] == "unknown_pair"
    await http.call("PATCH", f"/v1/pairs/{PAIR}", {}, 400)


async def test_a_halted_pair_rejects_orders_until_it_is_resumed(http: CheckedClient) -> None:
    await http.call("POST", "/v1/pairs", {"pair": "A/B", "tick": "1", "lot": "1"}, 201)
    await http.call("POST", "/v1/orders", [order(1), order(2, "A/B")])
    halted = (await http.call("POST", f"/v1/pairs/{PAIR}/halt", {"cancel": True})).document
    assert [event["event"] for event in halted["events"]] == ["halted", "cancelled"]
    assert (await http.call("POST", "/v1/orders", order(3), 422)).error["reason"] == "pair_halted"
    await http.call("POST", "/v1/orders", order(3, "A/B"), 201)
    await http.call("POST", f"/v1/pairs/{PAIR}/resume")
    await http.call("POST", "/v1/orders", order(4), 201)
    for path in ("/v1/pairs/NO/PAIR/halt", "/v1/pairs/NO/PAIR/resume"):
        assert (await http.call("POST", path, expect=422)).error["reason"] == "unknown_pair"


async def test_the_kill_switch_halts_all_pairs(http: CheckedClient) -> None:
    await http.call("POST", "/v1/orders", order(1), 201)
    killed = (await http.call("POST", "/v1/halt")).document
    assert [event["event"] for event in killed["events"]] == ["killed"]
    assert (await http.call("GET", "/v1/pairs")).document["halted"] is True
    assert (await http.call("POST", "/v1/orders", order(2), 422)).error["reason"] == "halted"
    await http.call("DELETE", "/v1/orders/1")
    assert (await http.call("POST", "/v1/resume")).document["events"][0]["event"] == "resumed"
    await http.call("POST", "/v1/orders", order(2), 201)
    killed = (await http.call("POST", "/v1/halt", {"cancel": True})).document
    assert [event["event"] for event in killed["events"]] == ["killed", "cancelled"]


async def test_admin_commands_accept_an_idempotency_key(http: CheckedClient) -> None:
    headers = {"Idempotency-Key": "define"}
    first = await http.call("POST", "/v1/pairs", {"pair": "A/B", "tick": "1", "lot": "1"}, 201, headers=headers)
    again = await http.call("POST", "/v1/pairs", {"pair": "A/B", "tick": "1", "lot": "1"}, 201, headers=headers)
    assert again.document == first.document
    await http.call("POST", "/v1/pairs", {"pair": "C/D", "tick": "1", "lot": "1"}, 422, headers=headers)


async def test_settings_can_be_changed_and_read(http: CheckedClient) -> None:
    before = (await http.call("GET", "/v1/configuration")).document
    assert before["settings"] == Settings()._asdict()
    assert before["limits"] == {
        "max_open_orders": 0,
        "rate_commands": 0,
        "rate_window_ms": 1000,
        "max_stops": 0,
        "finished_kept": 100,
        "reference_days": 35,
    }
    answer = (await http.call("PUT", "/v1/configuration", {"settings": {"max_sessions": 7}})).document
    assert answer["settings"] == {**before["settings"], "max_sessions": 7}
    assert (await http.call("GET", "/v1/configuration")).document["settings"] == answer["settings"]


async def test_contradicting_settings_are_rejected(http: CheckedClient) -> None:
    body = {"settings": {"min_session_timeout_ms": 60_000, "max_session_timeout_ms": 1_000}}
    refused = await http.call("PUT", "/v1/configuration", body, 422)
    assert refused.error["reason"] == "contradicting_settings"
    assert (await http.call("GET", "/v1/configuration")).document["settings"] == Settings()._asdict()


async def test_default_limits_and_limits_of_a_trader(http: CheckedClient) -> None:
    await http.call("PUT", "/v1/configuration", {"limits": {"max_open_orders": 1}})
    await http.call("POST", "/v1/orders", order(1), 201)
    assert (await http.call("POST", "/v1/orders", order(2), 422)).error["reason"] == "too_many_open_orders"
    answer = await http.call("PUT", "/v1/configuration", {"limits": {"trader": "alice", "max_open_orders": 2}})
    assert (answer.document["trader"], answer.document["limits"]["max_open_orders"]) == ("alice", 2)
    await http.call("POST", "/v1/orders", order(2), 201)
    own = (await http.call("GET", "/v1/configuration?trader=alice")).document["limits"]["max_open_orders"]
    common = (await http.call("GET", "/v1/configuration?trader=bob")).document["limits"]["max_open_orders"]
    assert (own, common) == (2, 1)


@pytest.mark.parametrize(
    "body", [{}, {"settings": {"max_sessions": 5}, "limits": {"max_open_orders": 1}}, {"settings": {"max_keys": 0}}]
)
async def test_configuration_is_either_settings_or_limits(http: CheckedClient, body: Any) -> None:
    await http.call("PUT", "/v1/configuration", body, 400)


async def test_log_time_can_be_set_back(http: CheckedClient, alone: Members) -> None:
    replica = alone.groups["a"].replica
    assert replica is not None
    now_ms = alone.runtime.wall_ms()
    replica.state.now_ms = now_ms + DAY_MS  # as if an entry was written while the clock was ahead
    good = {"time_in_force": "gtd", "expires": now_ms + HOUR_MS}
    refused = await http.call("POST", "/v1/orders", order(1) | good, 422)
    tomorrow = datetime.fromtimestamp((now_ms + DAY_MS) / 1000, UTC).isoformat(timespec="milliseconds")
    assert refused.error["message"].startswith(f"rejected: expiry passed: log time is {tomorrow}; ")
    await http.call("POST", "/v1/orders", order(2) | {"time_in_force": "gtd", "expires": now_ms + 2 * DAY_MS}, 201)
    ahead_ms = (await http.call("GET", "/v1/group")).document["log_time_ahead_ms"]
    assert DAY_MS - HOUR_MS < ahead_ms <= DAY_MS

    done = (await http.call("POST", "/v1/log_time")).document
    assert done["log_time_ms"] + done["set_back_ms"] == now_ms + DAY_MS
    assert (done["orders_with_expiry"], done["first_expiry_ms"]) == (1, now_ms + 2 * DAY_MS)
    assert (await http.call("GET", "/v1/group")).document["log_time_ahead_ms"] == 0
    await http.call("POST", "/v1/orders", order(1) | good, 201)
    again = (await http.call("POST", "/v1/log_time")).document
    assert (again["set_back_ms"], again["orders_with_expiry"]) == (0, 2)
    assert again["first_expiry_ms"] == now_ms + HOUR_MS


async def test_a_snapshot_contains_all_applied_entries(http: CheckedClient, alone: Members) -> None:
    placed = (await http.call("POST", "/v1/orders", order(1), 201)).document["index"]
    taken = (await http.call("POST", "/v1/snapshot")).document["index"]
    assert taken >= placed
    assert alone.groups["a"].storage.snapshot_index == taken
    again = (await http.call("POST", "/v1/snapshot")).document["index"]
    assert again >= taken


async def test_a_failed_snapshot_is_500_with_the_reason(http: CheckedClient, monkeypatch: pytest.MonkeyPatch) -> None:
    def fail(*_arguments: Any) -> None:
        raise OSError("no such device")

    monkeypatch.setattr("raftgroup.storage.store.Store.snapshot_committed", fail)
    refused = await http.call("POST", "/v1/snapshot", expect=500)
    assert (refused.error["code"], "no such device" in refused.error["message"]) == ("snapshot_failed", True)
