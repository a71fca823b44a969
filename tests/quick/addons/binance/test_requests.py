"""Keys, signatures, rate limits, the translation of orders, and errors."""

from __future__ import annotations

from decimal import localcontext
from fractions import Fraction
from typing import Any
from unittest.mock import Mock

import pytest

from orderbook.addons.binance import errors, new_orders, reports
from orderbook.addons.binance.endpoints import ENDPOINTS
from orderbook.addons.binance.errors import SpotError
from orderbook.addons.binance.key_checks import check_timestamp
from orderbook.addons.binance.parameters import Parameters
from orderbook.addons.binance.rate_limits import RateLimit
from orderbook.addons.binance.symbols import Symbols
from orderbook.addons.gateway.access import Issuer
from orderbook.addons.gateway.keys import Keys
from orderbook.book import CommandResult, Order, PlaceOrder, Rejected, RejectReason
from orderbook.client.errors import ApiRejected, CommandRejected, Unreachable
from orderbook.protocol.tokens import TokenKeys
from raftgroup.roles import Role
from raftgroup.sessions.errors import GroupError, OutcomeUnknown, Unavailable
from support.book.market import Market
from support.gateway.spot_client import SECRET, key_entry
from support.gateway.symbols import PAIR, SYMBOL, SYMBOLS
from support.server.tokens import Minter

LIMIT = "side=BUY&type=LIMIT&timeInForce=GTC&quantity=1&price=100"


def translated(query: str, form: str = "") -> Order:
    replaced = {term.partition("=")[0] for term in query.split("&")}
    parameters = Parameters.parse(
        query, "&".join(term for term in form.split("&") if term.partition("=")[0] not in replaced)
    )
    order = new_orders.new_order(parameters, SYMBOL, "alice", "id")
    parameters.reject_unread()
    return order


@pytest.mark.parametrize(
    ("query", "terms"),
    [
        ("type=LIMIT_MAKER&quantity=1.001&price=0.15000000", {"quantity": 1001, "price": 3, "post_only": True}),
        ("type=MARKET&quoteOrderQty=1.5", {"type": "market", "funds": 1_500_000}),
        ("type=STOP_LOSS&quantity=1&trailingDelta=30", {"type": "market", "quantity": 1000, "trailing_bps": 30}),
        (
            "type=TAKE_PROFIT&quantity=1&trailingDelta=30&stopPrice=2",
            {"type": "market", "quantity": 1000, "trailing_bps": 30, "activation_price": 40, "take_profit": True},
        ),
        (
            "type=TAKE_PROFIT_LIMIT&quantity=1&price=1&stopPrice=2&timeInForce=IOC",
            {"quantity": 1000, "price": 20, "trigger_price": 40, "take_profit": True, "time_in_force": "ioc"},
        ),
    ],
)
def test_orders_are_translated_exactly(query: str, terms: dict[str, Any]) -> None:
    shared = {"pair": "ETH/USDC", "side": "bid", "self_trade": "cancel_oldest", "client_order_id": "id"}
    assert translated(query, "side=BUY") == Order(
        None, trader="alice", **{"price": None, "quantity": 0} | shared | terms
    )


@pytest.mark.parametrize(
    ("change", "code", "text"),
    [
        ("price=100.01", -1013, "PRICE_FILTER"),
        ("price=0.05", -1013, "PRICE_FILTER"),
        ("quantity=0", -1013, "LOT_SIZE"),
        ("quantity=1.00000000000000000001", -1013, "LOT_SIZE"),
        ("quantity=1000&price=100.05", -1013, "NOTIONAL"),
        ("icebergQty=0.009", -1013, "ICEBERG_PARTS"),
        ("icebergQty=0.5&timeInForce=IOC", -1115, "GTC"),
        ("price=1e2", -1100, "price"),
        ("quantity=-1", -1100, "quantity"),
        ("newClientOrderId=a%0A", -1100, "newClientOrderId"),
        ("price=1&price=2", -1101, "repeated"),
        ("price=", -1102, "price"),
        ("stopPrice=90", -1104, "stopPrice"),
        ("type=PEGGED", -1116, "LIMIT_MAKER"),
        ("side=buy", -1117, "BUY, SELL"),
        ("type=MARKET&quoteOrderQty=1", -1104, "quantity"),
    ],
)
def test_invalid_orders_get_the_code_that_clients_expect(change: str, code: int, text: str) -> None:
    with pytest.raises(SpotError, match=text) as raised:
        translated(change, LIMIT)
    assert raised.value.code == code


def test_the_least_size_and_required_self_trade_prevention_are_listed_and_checked() -> None:
    strict = PAIR._replace(min_quantity=20, min_value=5_000_000, prevent_self_trade=True)
    symbol = Symbols([strict], {"ETH": 8, "USDC": 6}).named("ETHUSDC")
    filters = {one["filterType"]: one for one in symbol.document()["filters"]}
    assert (filters["LOT_SIZE"]["minQty"], filters["NOTIONAL"]["minNotional"]) == ("0.020", "5.000000")
    assert "NONE" not in symbol.document()["allowedSelfTradePreventionModes"]
    for terms, text in (
        ("type=MARKET&quantity=0.019", "LOT_SIZE"),
        ("type=MARKET&quoteOrderQty=4.9", "NOTIONAL"),
        ("type=LIMIT_MAKER&quantity=1&price=4.95", "NOTIONAL"),
        ("type=MARKET&quantity=1&selfTradePreventionMode=NONE", "self-trade prevention mode"),
    ):
        with pytest.raises(SpotError, match=text):
            new_orders.new_order(Parameters.parse(f"side=SELL&{terms}", ""), symbol, "alice", "id")


@pytest.mark.parametrize(("kind", "price"), [("TAKE_PROFIT", "2.00"), ("TAKE_PROFIT", ""), ("STOP_LOSS", "9.00")])
def test_a_trailing_stop_is_reported_with_the_type_and_the_stop_price_of_its_request(kind: str, price: str) -> None:
    market = Market()
    market.trade(at=100)
    query = f"side=BUY&type={kind}&quantity=1&trailingDelta=30" + (price and f"&stopPrice={price}")
    market.do(PlaceOrder(translated(query)))
    report = reports.execution_report(SYMBOL, market.reports[0])
    assert (report["o"], report["P"], report["d"]) == (kind, price or "0.00", 30)


def test_filters_come_from_the_settings_of_the_pair() -> None:
    filters = {one.pop("filterType"): one for one in SYMBOL.document()["filters"]}
    assert filters["PRICE_FILTER"] == {"minPrice": "0.10", "maxPrice": "50000.00", "tickSize": "0.05"}
    assert filters["LOT_SIZE"] == {"minQty": "0.001", "maxQty": "1000.000", "stepSize": "0.001"}
    assert filters["PERCENT_PRICE"] == {"multiplierUp": "1.0250", "multiplierDown": "0.9750", "avgPriceMins": 0}
    assert filters["NOTIONAL"]["maxNotional"] == "100000.000000"


def test_the_collar_is_no_filter_while_it_does_not_follow_the_last_trade() -> None:
    moved = Symbols([PAIR._replace(reference_price=7)], {"ETH": 8, "USDC": 6}).named("ETHUSDC")
    assert "PERCENT_PRICE" not in [one["filterType"] for one in moved.document()["filters"]]


def test_numbers_are_exact_and_have_no_exponent_in_any_decimal_context() -> None:
    fine = PAIR._replace(tick="0.000000005", lot="200", base_units=200, quote_units=10**12)
    with localcontext(prec=2):
        symbol = Symbols([fine], {"ETH": 0, "USDC": 18}).named("ETHUSDC")
        assert symbol.levels([(0, 0), (123_457, 12_345)]) == [("0.000000000", "0"), ("0.000617285", "2469000")]
        assert symbol.value(10**30 + 1) == f"{10**24}.000001000000000000"
        assert symbol.average_price(Fraction(1001, 2)) == "0.000002502"
        assert symbol.read_price(Parameters({"price": "0.000617285"}), "price") == 123_457


@pytest.mark.parametrize(("query", "assets"), [("", ["ETH", "USDC"]), ("asset=ETH", ["ETH"])])
async def test_the_details_of_assets_that_xchange_needs_to_start(query: str, assets: list[str]) -> None:
    [endpoint] = [one for one in ENDPOINTS if one.route == "GET /sapi/v1/asset/assetDetail"]
    details = await endpoint.handler(Mock(parameters=Parameters.parse(query), venue=Mock(symbols=SYMBOLS)))
    assert {asset: one["withdrawStatus"] for asset, one in details.items()} == dict.fromkeys(assets, False)


def test_a_rejection_by_the_book_keeps_its_details() -> None:
    rejected = Rejected(1, RejectReason.VALUE_ABOVE_LIMIT, "alice", "ETH/USDC", 0, "at most 5 units", sequence=(1, 0))
    found = errors.translate(CommandRejected(CommandResult([rejected])))
    assert (found.code, found.data) == (-1013, {"detail": "rejected: value above limit: at most 5 units"})


def test_a_delisted_pair_keeps_its_symbol_only_if_it_has_traded() -> None:
    delisted = [PAIR._replace(pair=name, delisted=True, has_traded=name == "A/C") for name in ("A/BC", "A/C")]
    symbols = Symbols([PAIR._replace(pair="AB/C"), *delisted], dict.fromkeys(("A", "AB", "BC", "C"), 8)).by_name
    assert [(each.pair, each.status) for each in symbols.values()] == [("AB/C", "TRADING"), ("A/C", "BREAK")]


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        (key_entry("alice") * 2, "another line has the same key"),
        (key_entry("alice", rights="admin"), "rights"),
        (key_entry("", "name"), "trader must"),
        (key_entry("alice", secret=None, public_key=SECRET), "Ed25519"),
        (key_entry("alice", secret=None), "either secret or public_key"),
        (key_entry("alice", right="read"), "unknown field"),
        (key_entry("alice", expires="2030-01-01T00:00:00"), "timezone"),
        (key_entry("alice", addresses=[]), "must not be empty"),
        (key_entry("alice", addresses=["10.0.0.1/8"]), "host bits"),
        (key_entry("alice")[:-3] + b"\n", "truncated"),
        (key_entry("alice").replace(b"alice", b"\xff"), "utf-8"),
    ],
)
def test_an_invalid_line_costs_only_its_own_key_and_shows_no_secret(text: bytes, problem: str) -> None:
    keys = Keys(key_entry("bob") + b"\n# a comment\n" + text + key_entry("carol"))
    assert [key.trader for key in keys] == ["bob", "carol"]
    assert keys.problems[0].startswith("line 4: ") and problem.lower() in keys.problems[0].lower()
    assert SECRET not in str(keys.problems)


@pytest.mark.parametrize(
    ("valid", "invalid"),
    [("95000", "94999"), ("100999", "101000"), ("40000&recvWindow=60000", "40000&recvWindow=60001")],
)
def test_the_limits_of_a_timestamp(valid: str, invalid: str) -> None:
    check_timestamp(Parameters.parse(f"timestamp={valid}"), 100_000)
    with pytest.raises(SpotError):
        check_timestamp(Parameters.parse(f"timestamp={invalid}"), 100_000)


def test_a_rate_limit_counts_each_client_until_the_end_of_the_window() -> None:
    limit = RateLimit("ORDERS", 3, 10, "SECOND")
    limit.charge("alice", 3, 10_000)
    limit.charge("bob", 1, 10_000)
    with pytest.raises(SpotError) as raised:
        limit.charge("alice", 1, 17_500)
    assert (raised.value.status, raised.value.code, raised.value.retry_ms) == (429, -1015, 2_500)
    limit.charge("alice", 3, 20_000)


@pytest.mark.parametrize(
    ("error", "status", "code"),
    [
        (OutcomeUnknown("node-1: no answer"), 504, -1007),
        (Unreachable({"node-1": "refused"}, ""), 503, -1001),
        (Unavailable("over_budget"), 429, -1003),
        (ApiRejected(422, {"reason": "pair_busy"}), 503, -1001),
        (ApiRejected(422, {"reason": "rate_limited"}), 429, -1015),
        (ApiRejected(422, {"reason": "price_outside_collar"}), 400, -1013),
        (ApiRejected(401, {"message": "node-1 does not trust the key"}), 502, -1000),
    ],
)
def test_failures_of_the_group_tell_whether_a_retry_is_safe(error: GroupError, status: int, code: int) -> None:
    found = errors.translate(error)
    assert (found.status, found.code) == (status, code)
    assert "node-1" not in str(found.document())


def test_the_key_of_a_closed_account_is_rejected() -> None:
    found = errors.translate(ApiRejected(403, {"code": "forbidden", "reason": "account_closed"}))
    assert (found.status, found.code) == (401, errors.Code.KEY_REJECTED)


def test_the_translated_reasons_exist() -> None:
    assert {*errors._FILTERS, *errors._REJECTIONS} <= {reason.name.lower() for reason in RejectReason}


def test_tokens_are_renewed_before_they_expire_and_after_a_new_signing_key() -> None:
    runtime, old, new = Mock(), Minter(), Minter()
    issuer = Issuer(runtime.wall_ms, old.audience)
    issuer.load(old.key.text())
    for now in range(0, 3600, 100):
        runtime.wall_ms.return_value = now * 1000
        claims = TokenKeys.parse(old.jwks).verify(issuer.token("alice"), old.audience, now + 60)
        assert (claims.subject, claims.role) == ("alice", Role.WRITER)
    issuer.token(None)
    issuer.load(new.key.text())
    assert TokenKeys.parse(new.jwks).verify(issuer.token(None), new.audience, 3600).role == Role.OBSERVER
