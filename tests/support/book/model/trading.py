"""The commands of traders. The steps are those of "The order of checks" in docs/reference/matching.md."""

from __future__ import annotations

import re
from collections import Counter
from dataclasses import replace
from typing import Any

from support.book.model import matching
from support.book.model.state import (
    ASSIGNED_IDS,
    DAY_MS,
    END_OF_9999,
    MAX_AMOUNT,
    Order,
    Rejected,
    State,
    has_share,
    require,
    within,
)

CLIENT_ORDER_ID = re.compile(r"[A-Za-z0-9.:/_-]{1,36}")
SELF_TRADE_MODES = ("allow", "cancel_newest", "cancel_oldest", "cancel_both", "decrement")


class Duplicate(Rejected):
    def __init__(self, first: Order) -> None:
        super().__init__("duplicate_client_order_id")
        self.first = first


def place_order(state: State, order: dict[str, Any]) -> None:
    _place(state, _read(state, order))


def place_oco(state: State, order: dict[str, Any], trigger_price: int, **terms: Any) -> None:
    limit = _read(state, order)
    require(limit.can_rest and not limit.is_stop, "invalid_type")
    price = terms["stop_limit_price"]
    stop = Order(
        terms["stop_id"], limit.pair, limit.side, price, limit.quantity, limit.trader,
        "market" if price is None else "limit", limit.time_in_force, limit.expires, limit.self_trade,
        client_order_id=terms["stop_client_order_id"], worst_price=terms["stop_worst_price"],
        trigger_price=trigger_price, linked=limit,
    )  # fmt: skip
    limit.linked = stop
    require(stop.id is None or (_may_choose(stop.id) and stop.id != limit.id and state.role == "admin"), "invalid_id")
    _check_prices(stop)
    limit.client_list_id = stop.client_list_id = terms["client_list_id"]
    names = [*limit.names, stop.client_order_id] if stop.client_order_id else limit.names
    require(len(set(names)) == len(names) and all(map(CLIENT_ORDER_ID.fullmatch, names)), "invalid_client_order_id")
    _check_details(stop)
    stop.reuses_id_of = limit.reuses_id_of
    require(trigger_price > limit.price if limit.is_bid else trigger_price < limit.price, "invalid_trigger")
    _place(state, limit, stop)


def _place(state: State, *orders: Order) -> None:
    for earlier, order in enumerate(orders):
        order.open = order.pair.max_quantity if order.funds else order.quantity
        order.limit = (order.price or order.worst_price or 0) if order.is_stop else order.limit_now()
        if order.is_trailing and order.pair.last_price and not order.activation_price:
            order.trail(order.pair.last_price)
        _check_client_order_id(state, order)
        _check_limits(state, order)
        _check_capacity(state, order, earlier)
        _check_funds(state, order)
    _check_liquidity(state, orders[0])
    _count_command(state, orders[0], orders[0].quantity)
    for order in orders:
        while order.id is None:
            order.id = None if any(each.id == state.next_id for each in state.orders) else state.next_id
            state.next_id += 1
    orders[0].pair.begin_command()
    for order in reversed(orders):
        _accept(state, order)
    matching.start_stops(state, orders[0].pair)


def _check_funds(state: State, order: Order) -> None:
    """Step 9."""
    free = state.free(order.trader, order.gives) if state.has_accounts else MAX_AMOUNT
    lots = order.quantity if order.time_in_force == "fok" else 1
    least = order.need if order.holds else lots * order.cost_of_lot(_first_price(state, order) or 1)
    require(not state.has_accounts or least <= free, "insufficient_funds")
    if order.time_in_force == "fok" and not order.holds:
        order.limit = min(order.limit, min(free, order.pair.max_value or free) // (lots * order.pair.quote_units))


def _accept(state: State, order: Order) -> None:
    order.session = state.session
    order.label = state.label if order.client_order_id else ""
    state.give_rates(order)
    order.created_ms = state.now
    details = (order.client_order_id, order.display, order.funds, order.worst_price, order.is_stop, order.linked)
    order.has_reports = any(details)
    terms = (order.expires or 0, order.post_only, order.self_trade)
    event = matching.emit(state, "accepted", order, order.shown_total)
    if order.is_stop:
        matching.arrive(state, order, "waiting")
    matching.report(state, order, "new")
    resting = 0 if order.is_stop else matching.execute(state, order)
    event[-1:-1] = (resting, order.trader, order.type, order.time_in_force, *terms)


def owner_of(state: State, trader: str) -> str:
    require(state.role in ("trader", "admin"), "not_permitted")
    require(len(trader) <= 256, "invalid_trader")
    require(state.role == "admin" or trader in ("", state.principal), "not_owner")
    return trader or state.principal


def _may_choose(id: int) -> bool:
    return 1 <= id < 2**52 and id not in ASSIGNED_IDS


def _read(state: State, fields: dict[str, Any]) -> Order:
    """Steps 1 to 4."""
    trader = owner_of(state, fields["trader"])
    require(fields["pair"] in state.pairs, "unknown_pair")
    require(fields["revision"] == state.pairs[fields["pair"]].revision, "wrong_revision")
    order = Order(**fields | {"trader": trader, "pair": state.pairs[fields["pair"]]})
    require(order.side in ("bid", "ask"), "invalid_side")
    require(order.id is None or _may_choose(order.id), "invalid_id")
    require(within(order.quantity) if order.funds is None else order.quantity == 0, "invalid_quantity")
    require(order.type in ("limit", "market"), "invalid_type")
    require(order.time_in_force in ("gtc", "ioc", "fok", "gtd"), "invalid_time_in_force")
    require((order.expires is not None) == (order.time_in_force == "gtd"), "invalid_expiry")
    require(within(order.expires, 1, END_OF_9999), "invalid_expiry")
    require(order.self_trade in SELF_TRADE_MODES, "invalid_self_trade")
    require(order.type == "limit" or order.is_stop or not order.expires, "invalid_time_in_force")
    require(order.can_rest or not order.post_only, "invalid_post_only")
    _check_prices(order)
    _check_details(order)
    require(order.id is None or not order.is_stop or state.role == "admin", "invalid_id")
    return order


def _check_prices(order: Order) -> None:
    if order.type == "limit":
        require(order.price and within(order.price) and order.worst_price is None, "invalid_price")
    else:
        require(order.price is None and within(order.worst_price), "invalid_price")


def _check_details(order: Order) -> None:
    require(not order.client_order_id or CLIENT_ORDER_ID.fullmatch(order.client_order_id), "invalid_client_order_id")
    if order.reuses_id_of is not None:
        is_valid = order.client_order_id and within(order.reuses_id_of) and order.reuses_id_of != order.id
        require(is_valid, "invalid_client_order_id")
    if order.display is not None:
        require(order.can_rest and 1 <= order.display <= order.quantity <= 100 * order.display, "invalid_display")
    if order.funds is not None:
        require(order.type == "market" and within(order.funds, 1, MAX_AMOUNT), "invalid_funds")
        require(order.time_in_force != "fok" and order.self_trade != "decrement", "invalid_funds")
    if order.is_stop:
        triggers = (order.trigger_price, order.trailing_ticks, order.trailing_bps)
        require(triggers.count(None) == 2 and all(map(within, triggers)), "invalid_trigger")
        require(within(order.trailing_bps, 1, 9_999), "invalid_trigger")
        require(order.time_in_force != "fok" and not order.post_only, "invalid_trigger")
    require(order.is_stop or not order.take_profit, "invalid_trigger")
    require(order.activation_price is None or (order.is_trailing and within(order.activation_price)), "invalid_trigger")


def _check_client_order_id(state: State, order: Order) -> None:
    """Step 5."""
    for name in order.names:
        first = state.named(order.trader, name)
        if first and not (first.is_finished and first.id == order.reuses_id_of):
            raise Duplicate(first)
    if order.names:
        _check_share_of_ids(state, order.trader)


def _check_share_of_ids(state: State, trader: str) -> None:
    most, used = state.room // 128, Counter(each.trader for each in state.reserved for _ in each.names)
    own = used[trader]
    require(own < 16 * (most - used.total()) or own * 16 * len(used) <= most, "too_many_client_order_ids")
    require(state.may_grow(trader, 56 * own), "too_many_client_order_ids")


def _check_halts(state: State, order: Order) -> None:
    require(not state.awaits_resume, "awaits_resume")
    require(not state.halted, "halted")
    require(not order.pair.halted, "pair_delisted" if order.pair.delisted else "pair_halted")
    require(order.trader not in state.suspended, "trader_suspended")
    require(order.trader not in state.closed, "account_closed")


def _check_limits(state: State, order: Order) -> None:
    """Steps 6 and 7."""
    pair = order.pair
    _check_halts(state, order)
    require(not _open_order(state, order.id, order.trader), "duplicate_order_id")
    require(not state.is_busy(pair), "pair_busy")
    require(order.quantity <= pair.max_quantity, "quantity_above_limit")
    price = order.price
    if price:
        require(pair.in_band(price), "price_out_of_band")
        require(order.is_stop or pair.in_collar(price), "price_outside_collar")
    first = _first_price(state, order)
    if price and first and order.is_stop:
        price = min(price, first) if order.is_bid else max(price, first)
    _check_least(order, price or first)
    _check_least_part(order, price)
    _check_value(order, first)
    require(order.expires is None or order.expires > state.now, "expiry_passed")
    _check_rate(state, order.trader)


def _first_price(state: State, order: Order) -> int:
    if order.is_stop and not order.arrival:
        return order.trigger_price or order.activation_price or 0
    return next((each.price for each in state.queue(order.pair, "ask" if order.is_bid else "bid")), 0)


def _check_least(order: Order, price: int) -> None:
    pair = order.pair
    require(order.funds or order.quantity >= pair.min_quantity, "quantity_below_limit")
    value = order.funds or price * order.quantity * pair.quote_units
    require(not value or value >= pair.min_value, "value_below_limit")


def _check_least_part(order: Order, price: int) -> None:
    if order.display:
        _check_least(replace(order, quantity=order.display), price)


def _check_value(order: Order, first_price: int) -> None:
    pair = order.pair
    price = max(order.price or 0, first_price) if pair.max_value and not order.is_bid else order.price or first_price
    value = order.funds or price * order.quantity * pair.quote_units
    require(value <= (pair.max_value or MAX_AMOUNT), "value_above_limit")


def _check_rate(state: State, trader: str) -> None:
    require(not state.is_over_rate(trader), "rate_limited")


def _count_command(state: State, order: Order, added: int) -> None:
    state.count(order.trader, max(1, len(range(0, added, order.display))) if order.display else 1)


def _check_capacity(state: State, order: Order, earlier: int) -> None:
    """Step 8. ``earlier`` counts the orders of the same command."""
    if not order.can_rest and not order.is_stop:
        return
    own = state.orders_of(order.trader)
    require(state.size() < state.room, "book_full")
    if most := state.limit_of(order.trader, "max_open_orders"):
        require(len(own) + earlier < most, "too_many_open_orders")
    if not state.has_own_order_limit(order.trader):
        require(has_share(sum(each.size for each in own), state.size(), state.room), "share_of_book_full")
    if not order.is_stop:
        require(state.level_has_room(order), "level_full")
        return
    stops = sum(each.phase == "waiting" for each in own)
    require(not 0 < state.limit_of(order.trader, "max_stops") <= stops, "too_many_stops")
    if order.is_trailing:
        waiting = state.orders_in(order.pair, "waiting")
        owners = [each.trader for each in waiting if each.is_trailing and not each.has_started]
        require(has_share(owners.count(order.trader), len(owners), 500), "too_many_stops")
    last = order.pair.last_price
    require(not order.is_triggered_by(last) and not order.is_activated_by(last), "would_trigger")


def _check_liquidity(state: State, order: Order) -> None:
    """Step 10."""
    if order.post_only:
        crosses, matches = _search(state, replace(order, open=1, trader=""))
        reasons = ["would_cross"] if crosses else []
    elif order.time_in_force == "fok":
        fills, matches = _search(state, order)
        reasons = [] if fills else ["would_not_fill"]
    else:
        return
    if matches > state.matches:
        reasons.append("search_limit_exceeded")
    if reasons:
        raise Rejected(*reasons)


def _search(state: State, taker: Order) -> tuple[bool, int]:
    """Return whether the order would be filled, and the matches that count towards the bound."""
    missing, matches = taker.open, 0
    for maker in state.makers_for(taker):
        matches += 1
        if state.pending_cancel(maker):
            continue
        if maker.trader != taker.trader or taker.mode == "allow":
            missing -= maker.part
        elif taker.mode != "cancel_oldest":
            break
        if missing <= 0:
            return True, matches
    return False, matches


def _open_order(state: State, id: int | str | None, trader: str, *, of_any: bool = True) -> Order | None:
    for order in state.orders if of_any else state.orders_of(trader):
        if order.id == id:
            return None if matching.remove_if_cancelled(state, order) else order
    return None


def _own_order(state: State, id: int | str, trader: str, quantity: int | None = None) -> Order:
    owner = owner_of(state, trader)
    require(CLIENT_ORDER_ID.fullmatch(id) if isinstance(id, str) else within(id), "invalid_id")
    require(within(quantity), "invalid_quantity")
    if isinstance(id, str):
        named = state.named(owner, id)
        id = named.id if named and not named.is_finished else 0
    order = _open_order(state, id, owner, of_any=state.role == "admin" and not trader)
    if order is None:
        raise Rejected("unknown_order")
    return order


def cancel_order(
    state: State, id: int | str, quantity: int | None, trader: str, unless_filled: bool, revision: int, **identity: Any
) -> None:
    order = _own_order(state, id, trader, quantity)
    _check_identity(order, **identity)
    require(quantity is None or revision == order.pair.revision, "wrong_revision")
    require(not (unless_filled and order.fills), "has_fills")
    quantity = quantity or order.open
    require(quantity >= order.reported_open or (order.phase != "waiting" and not order.partner), "not_amendable")
    if quantity < order.reported_open:
        _check_least(replace(order, quantity=order.quantity - quantity), order.price or 0)
        _check_rate(state, order.trader)
        state.count(order.trader)
    matching.cancel_part(state, order, quantity, "requested")


def known_order(state: State, id: int | str, trader: str) -> Order | None:
    """Return the open or kept order that a command names."""
    owner, of_any = trader or state.principal, state.role == "admin" and not trader
    orders = [*state.kept.get(owner, ()), *(state.orders if of_any and isinstance(id, int) else state.orders_of(owner))]
    return next((each for each in reversed(orders) if id == each.id or id in each.names), None)


def report_order(state: State, id: int | str, trader: str) -> None:
    owner_of(state, trader)
    require(CLIENT_ORDER_ID.fullmatch(id) if isinstance(id, str) else within(id), "invalid_id")
    order = known_order(state, id, trader)
    if order is None:
        raise Rejected("unknown_order")
    matching.report(state, order, "status")


def _check_identity(order: Order, pair: str, side: str | None, orig_client_order_id: str) -> None:
    require(side in (None, order.side) and pair in ("", order.pair.name), "unknown_order")
    require(orig_client_order_id in ("", order.client_order_id), "unknown_order")


def _check_names(state: State, order: Order, client_order_id: str, revision: int, **terms: Any) -> None:
    _check_identity(order, terms["pair"], terms["side"], terms["orig_client_order_id"])
    require(revision == order.pair.revision, "wrong_revision")
    require(order.post_only or not terms["post_only"], "not_amendable")
    require(terms["display"] in (None, order.display or 0), "not_amendable")
    require(terms["expires"] in (None, order.expires or 0), "not_amendable")
    require(order.phase != "waiting" and not order.partner, "not_amendable")
    if client_order_id:
        require(order.client_order_id and order.reuses_id_of is None, "not_amendable")
        require(CLIENT_ORDER_ID.fullmatch(client_order_id), "invalid_client_order_id")
        if first := state.named(order.trader, client_order_id):
            raise Duplicate(first)
        _check_share_of_ids(state, order.trader)


def amend_order(
    state: State, id: int | str, price: int | None, quantity: int | None, trader: str, only_reduce: bool, **names: Any
) -> None:
    order = _own_order(state, id, trader)
    _check_names(state, order, **names)
    require(within((order.price or 0) if price is None else price), "invalid_price")
    require(within(quantity), "invalid_quantity")
    price, quantity = price or order.price, quantity or order.quantity
    only_shrinks = price == order.price and quantity <= order.quantity
    keeps_place = only_shrinks or (price == order.price and order.display is not None)
    require(not only_reduce or (price == order.price and quantity < order.quantity), "not_amendable")
    new = replace(order, price=price, limit=price, quantity=quantity, open=quantity - order.filled)
    _check_amend(state, order, new, only_shrinks)
    if names["client_order_id"]:  # the old id is reserved like that of a finished order
        state.reserved[replace(order, phase="cancelled", client_list_id="")] = state.elapsed + 120_000
        order.client_order_id, order.label = names["client_order_id"], state.label or order.label
    _count_command(state, order, quantity - order.quantity)
    order.pair.begin_command()
    old = (order.price, order.shown_total, order.shown)
    if not only_shrinks:
        state.give_rates(order)
    matching.shrink(order, order.quantity - quantity)
    if not keeps_place:
        matching.take_out(state, order)
        order.price = order.limit = price
    event = matching.emit(state, "amended", order, order.shown_total, order.shown)
    matching.report(state, order, "amended")
    event[-1:-1] = (order.shown if keeps_place else matching.execute(state, order), order.trader, *old, keeps_place)
    matching.start_stops(state, order.pair)


def _check_amend(state: State, old: Order, new: Order, only_shrinks: bool) -> None:
    pair = old.pair
    _check_halts(state, old)
    require(not state.is_busy(pair), "pair_busy")
    require(new.open > 0, "quantity_below_filled")
    require(new.quantity <= max(old.quantity * (new.price == old.price), pair.max_quantity), "quantity_above_limit")
    require(not old.display or new.quantity <= 100 * old.display, "invalid_display")
    if not only_shrinks:
        require(pair.in_band(new.price), "price_out_of_band")
        require(pair.in_collar(new.price), "price_outside_collar")
    _check_least(new, new.price)
    if not only_shrinks:
        _check_least_part(new, new.price)
        _check_value(new, _first_price(state, new))
    _check_rate(state, old.trader)
    if not only_shrinks:
        own = [each.size for each in state.orders_of(old.trader)]
        require(len(own) == 1 or state.may_grow(old.trader, sum(own)), "share_of_book_full")
    require(only_shrinks or state.level_has_room(new), "level_full")
    require(not state.has_accounts or new.need - old.need <= state.free(old.trader, old.gives), "insufficient_funds")
    _check_liquidity(state, new)


def cancel_all(state: State, trader: str, pair: str | None) -> None:
    owner = owner_of(state, trader)
    require(pair is None or pair in state.pairs, "unknown_pair")
    state.count_without_debt(owner)
    matching.cancel_trader(state, owner, pair, "requested")


def cancel_all_after(state: State, timeout_ms: int, trader: str) -> None:
    owner = owner_of(state, trader)
    require(within(timeout_ms, 0, DAY_MS), "invalid_timeout")
    if timeout_ms:
        require(owner in state.traders() or state.size() < state.room, "book_full")
        state.timers[owner] = state.elapsed + timeout_ms
    else:
        state.timers.pop(owner, None)
    state.count_without_debt(owner)
    state.emit("timer_set", owner, timeout_ms)


COMMANDS = {
    "PlaceOrder": place_order,
    "PlaceOco": place_oco,
    "CancelOrder": cancel_order,
    "AmendOrder": amend_order,
    "ReportOrder": report_order,
    "CancelAll": cancel_all,
    "CancelAllAfter": cancel_all_after,
}
