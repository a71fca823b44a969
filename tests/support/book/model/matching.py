"""What happens to an accepted order: it matches, rests, is triggered, and ends."""

from __future__ import annotations

from fractions import Fraction
from typing import Any

from support.book.model.state import FEES, MAX_AMOUNT, Fill, Order, Pair, Scan, State

NO_TRADE = (0, 0, 0, 0, False)


def emit(state: State, kind: str, order: Order, *fields: Any) -> list[Any]:
    return state.emit(kind, order.id, order.pair.name, order.side, order.price or 0, *fields, order.pair.revision)


def report(state: State, order: Order, execution: str, trade: tuple[Any, ...] = NO_TRADE) -> None:
    if execution not in ("duplicate", "status"):
        order.updated_ms = state.now
        order.has_reports = order.has_reports or order.trader in state.traders_with_reports()
    if order.has_reports or execution == "status":
        emit(
            state, "report", order, order.quantity, order.reported_open, order.trader, order.client_order_id,
            order.type, order.time_in_force, execution, order.status, order.reason,
            order.filled, min(order.value, MAX_AMOUNT), min(order.fee, MAX_AMOUNT), order.created_ms, order.updated_ms,
            *trade, order.expires or 0, order.post_only, order.self_trade,
            order.display or 0, order.funds or 0, order.worst_price or 0, order.trigger_price or 0, order.take_profit,
            order.trailing_ticks or 0, order.trailing_bps or 0, order.activation_price or 0,
            order.linked.id if order.linked else 0, order.client_list_id, order.label,
        )  # fmt: skip


def arrive(state: State, order: Order, phase: str) -> None:
    state.arrivals += 1
    order.arrival, order.phase, order.part = state.arrivals, phase, min(order.open, order.display or order.open)
    state.orders.append(order)


def take_out(state: State, order: Order) -> None:
    if (scan := state.scans.get(order.trader)) and scan.next is order:
        scan.next = _following(state, order)
    for orders in (state.orders, state.triggered):
        if order in orders:
            orders.remove(order)
    order.phase = "matching"


def _following(state: State, order: Order) -> Order | None:
    return next((each for each in state.orders_of(order.trader) if each.arrival > order.arrival), None)


# --- the end of an order ----------------------------------------------------------------------------------------------


def _finish(state: State, order: Order, status: str, reason: str | None = None) -> None:
    take_out(state, order)
    order.phase, order.reason, order.open = status, reason, 0
    if order.names:
        state.reserved[order] = state.elapsed + 120_000
    kept = state.kept.setdefault(order.trader, [])
    kept.append(order)
    del kept[: min(2, max(0, len(kept) - state.finished_kept))]
    for _ in range(2):
        if sum(map(len, state.kept.values())) > state.room // 4096:
            trader = next(iter(state.kept))
            del max(state.kept[trader], state.kept.get(order.trader, []), key=len)[0]
            if rest := state.kept.pop(trader):
                state.kept[trader] = rest


def _event_reason(order: Order, reason: str | None) -> str | None:
    return {"waiting": "while_waiting", "unfinished": "while_matching"}.get(order.phase, reason)


def end_alone(state: State, order: Order, reason: str | None) -> None:
    """Cancel an order but not its partner. Without a reason, it expires."""
    if shown := _event_reason(order, reason):
        emit(state, "cancelled", order, order.shown, 0, order.trader, shown)
    else:
        emit(state, "expired", order, order.shown, order.trader)
    _finish(state, order, "cancelled" if reason else "expired", reason)
    report(state, order, "ended")


def end(state: State, order: Order, reason: str | None) -> None:
    end_alone(state, order, reason)
    _cancel_partner(state, order)


def _cancel_partner(state: State, order: Order) -> None:
    if order.partner:
        is_requested = order.reason in ("requested", "session_closed", "trading_halted", "timer", "suspension")
        end_alone(state, order.partner, order.reason if is_requested else "linked_order")


def shrink(order: Order, quantity: int) -> None:
    order.quantity -= quantity
    order.open -= quantity
    order.part = min(order.part, order.open)


def cancel_part(state: State, order: Order, quantity: int, reason: str) -> None:
    if quantity >= order.reported_open:
        end(state, order, reason)
        return
    before = order.shown
    shrink(order, quantity)
    emit(state, "cancelled", order, before - order.shown, order.shown, order.trader, _event_reason(order, reason))
    report(state, order, "amended")


def remove_if_cancelled(state: State, order: Order) -> bool:
    """Carry out the pending cancel of an order, and return whether it had one."""
    reason = state.pending_cancel(order)
    if reason:
        end(state, order, reason)
    return bool(reason)


# --- matching ---------------------------------------------------------------------------------------------------------


def execute(state: State, taker: Order) -> int:
    """Match an order, and return the displayed quantity with which it rests."""
    while not taker.is_finished and (makers := state.makers_for(taker)):
        if not taker.wanted_at(makers[0].price):
            if taker.fills:
                _finish(state, taker, "filled")
                report(state, taker, "ended")
            break
        if reasons := [reason for reason, lots in _bounds(state, taker, makers[0].price).items() if not lots]:
            end(state, taker, reasons[0])
            break
        if not state.matches and taker.time_in_force != "fok":
            arrive(state, taker, "unfinished")
            _continued(state, taker, 0)
            return 0
        if state.matches:
            state.use_match(taker.trader)
        if not remove_if_cancelled(state, makers[0]):
            _meet(state, taker, makers[0])
    if taker.is_finished:
        return 0
    if taker.can_rest:
        arrive(state, taker, "resting")
    elif _waits_again(state, taker):
        arrive(state, taker, "waiting")
        taker.pair.exhausted.add(taker.side)
        state.triggered = [stop for stop in state.triggered if not stop.is_passed_over]
        report(state, taker, "waiting")
        return 0
    else:
        end(state, taker, "market_remainder" if taker.type == "market" else "ioc_remainder")
    return taker.shown


def _waits_again(state: State, order: Order) -> bool:
    is_market_stop = order.is_stop and order.type == "market" and order.time_in_force != "ioc"
    return is_market_stop and order.limit != order.own_limit and not state.makers_for(order)


def _bounds(state: State, taker: Order, price: int) -> dict[str, int]:
    """Return the most lots that a taker may trade at this price, by the reason for which it is cancelled at 0."""
    bounds = {"value_limit": taker.lots_within(taker.pair.max_value, price)}
    if state.has_accounts and not taker.holds:
        bounds["out_of_funds"] = state.free(taker.trader, taker.gives) // taker.cost_of_lot(price)
    return bounds


def _continued(state: State, order: Order, resting: int) -> None:
    emit(state, "continued", order, order.shown_total, order.shown, resting, order.trader)


def _meet(state: State, taker: Order, maker: Order) -> None:
    mode = taker.mode if maker.trader == taker.trader else "allow"
    if mode in ("allow", "decrement"):
        _cancel_partner(state, maker)
        _cancel_partner(state, taker)
    if mode == "allow":
        _fill(state, taker, maker)
    if mode == "decrement":
        quantity = min(maker.open, taker.open)
        cancel_part(state, maker, quantity, "self_trade")
        cancel_part(state, taker, quantity, "self_trade_taker")
    if mode in ("cancel_oldest", "cancel_both"):
        end(state, maker, "self_trade")
    if mode in ("cancel_newest", "cancel_both"):
        end(state, taker, "self_trade_taker")


def _fill(state: State, taker: Order, maker: Order) -> None:
    pair, price = maker.pair, maker.price
    quantity = min(maker.part, taker.wanted_at(price), *_bounds(state, taker, price).values())
    pair.last_trade_id = max(pair.last_trade_id, state.trade_floor) + 1
    pair.has_traded = True
    pair.last_price, pair.reference_price, pair.command_centre = price, 0, pair.command_centre or price
    if not maker.display or maker.filled < maker.display:
        state.count(taker.trader)
    maker.part -= quantity
    fees = {
        order: _receive(state, order, other, Fill(price, quantity), order is maker)
        for order, other in ((maker, taker), (taker, maker))
    }
    state.drop_empty_accounts()
    bid, ask = (taker, maker) if taker.is_bid else (maker, taker)
    state.emit(
        "fill", bid.id, ask.id, pair.name, price, quantity, taker.side, bid.shown, ask.shown, state.now,
        bid.trader, ask.trader, pair.last_trade_id, pair.revision,
    )  # fmt: skip
    for order, fee in fees.items():
        following = [each.price for each in state.makers_for(order)[:1] if order.funds]
        if not any(map(order.wanted_at, (price, *following))):
            _finish(state, order, "filled")
        report(state, order, "trade", (pair.last_trade_id, price, quantity, fee, order is maker))
    if maker.open and not maker.part:
        take_out(state, maker)
        displayed = sum(each.part for each in state.queue(pair, maker.side) if each.price == price)
        arrive(state, maker, "resting")
        if not state.matches and taker.time_in_force == "fok":
            maker.part = max(maker.part, min(maker.open, taker.open - displayed))
        maker.part = min(maker.part, state.room_in_level(maker))
        _continued(state, maker, maker.part)
    for stop in state.orders_in(pair, "waiting"):
        if stop in state.triggered or stop.is_passed_over:
            continue
        if stop.is_triggered_by(price):
            state.triggered.append(stop)
        elif stop.is_trailing:
            stop.trail(price)


def _receive(state: State, order: Order, other: Order, fill: Fill, is_maker: bool) -> int:
    """Move what ``order`` receives from ``other``, and return the fee."""
    account, rate = (order.trader, other.gives), order.maker_fee if is_maker else order.taker_fee
    owed = state.unpaid.get(account, 0) + Fraction(order.received(fill) * rate, 10**6)
    fee = int(owed)
    order.fills.append(fill._replace(fee=fee))
    order.open -= fill.quantity
    if state.has_accounts:
        order.has_reports = True
        state.unpaid[account] = owed - fee
        state.owned[other.trader, other.gives] -= order.received(fill)
        state.owned[account] += order.received(fill) - fee
        if fee:
            state.owned[FEES, other.gives] += fee
            state.accounts.add(FEES)
    return fee


def start_stops(state: State, pair: Pair) -> None:
    while state.matches and (stop := next((each for each in state.triggered if each.pair is pair), None)):
        state.use_match(stop.trader)
        if remove_if_cancelled(state, stop):
            continue
        _cancel_partner(state, stop)
        take_out(state, stop)
        stop.limit, stop.has_started = stop.limit_now(), True
        stop.price = stop.price and stop.limit
        if not stop.holds:
            state.give_rates(stop)
        report(state, stop, "triggered")
        if stop.price and not (pair.in_band(stop.price) and state.level_has_room(stop)):
            end(state, stop, "price_limit")
        elif execute(state, stop):
            _continued(state, stop, stop.part)
    state.busy = [each for each in dict.fromkeys([*state.busy, pair]) if state.is_busy(each)]


def continue_busy_pairs(state: State) -> None:
    for pair in [each for each in state.busy if state.can_match(each)]:
        if not state.matches:
            break
        state.busy = [each for each in state.busy if each is not pair]
        for order in state.orders_in(pair, "unfinished"):
            if not remove_if_cancelled(state, order):
                take_out(state, order)
                if execute(state, order):
                    _continued(state, order, order.part)
        start_stops(state, pair)
    state.count_matches()


# --- mass cancels -----------------------------------------------------------------------------------------------------


def _examine(state: State, orders: list[Order], reason: str, pair: str | None = None) -> Order | None:
    """Cancel the orders in one or all pairs. Return the first one for which the budget was too small."""
    for order in orders:
        if order.is_finished:
            continue
        if not state.cancels:
            return order
        state.cancels -= 1
        if pair in (None, order.pair.name):
            end(state, order, reason)
    return None


def cancel_trader(state: State, trader: str, pair: str | None, reason: str) -> None:
    before = len(state.orders)
    rest = _examine(state, state.orders_of(trader), reason, pair)
    if rest:
        again = trader in state.scans
        scan = state.scans.setdefault(trader, Scan(rest))
        scan.again, scan.through[pair], scan.reason = again, state.arrivals, scan.reason if pair else reason
    state.emit("cancelled_all", trader, pair or "", before - len(state.orders), bool(rest))


def cancel_pair(state: State, pair: Pair) -> None:
    resting = state.queue(pair, "bid") + state.queue(pair, "ask")
    orders = state.orders_in(pair, "unfinished") + resting + state.orders_in(pair, "waiting")
    _set_pending(state.closing_pairs, pair, _examine(state, orders, "trading_halted"))


def cancel_session(state: State, session: int) -> None:
    orders = [order for order in state.orders if order.session == session]
    _set_pending(state.closing_sessions, session, _examine(state, orders, "session_closed"))


def _set_pending(pending: list[Any], subject: Pair | int, rest: Order | None) -> None:
    if subject not in pending:
        pending.append(subject)
    if not rest:
        pending.remove(subject)


def _continue_scan(state: State, trader: str) -> None:
    scan = state.scans[trader]
    while state.cancels:
        if not scan.next and scan.again:
            scan.next, scan.again = next(iter(state.orders_of(trader)), None), False
        if not scan.next:
            del state.scans[trader]
            return
        state.cancels -= 1
        if reason := scan.reason_for(scan.next):
            end(state, scan.next, reason)
        else:
            scan.next = _following(state, scan.next) if scan.next.arrival <= max(scan.through.values()) else None


def continue_mass_cancels(state: State) -> None:
    kinds = (state.closing_pairs, cancel_pair), (state.closing_sessions, cancel_session), (state.scans, _continue_scan)
    for pending, cancel in kinds:
        for subject in list(pending)[: state.cancels]:
            if state.cancels:
                cancel(state, subject)
