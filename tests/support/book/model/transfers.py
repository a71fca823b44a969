"""Deposits, withdrawals and moves. The steps are those of "The order of checks" in docs/reference/transfers.md."""

from __future__ import annotations

import re
from collections import Counter
from functools import partial
from hashlib import sha256
from typing import Any

from support.book.model.state import DAY_MS, END_OF_9999, MAX_AMOUNT, Leg, State, Transfer, has_share, require, within

REFERENCE = re.compile(r"[ -~]{1,128}")


def roles_of(command: str, has_token: bool) -> set[str]:
    if command in ("SettleWithdrawal", "VoidWithdrawal") and has_token:
        return {"wallet"}
    return {"frontend", "wallet", "admin"} if command == "RequestWithdrawal" else {"wallet", "admin"}


def deposit(state: State, reference: str, time_ms: int, trader: str, asset: str, amount: int, reason: str) -> None:
    new = Transfer(reference, "deposit", time_ms, [Leg(trader, asset, amount, True)])
    if _is_new(state, new, reason):
        require(state.supply(asset) + amount <= MAX_AMOUNT, "supply_above_limit")
        _store(state, new)
        _book(state, new, reason)


def request(state: State, reference: str, time_ms: int, trader: str, asset: str, amount: int, reason: str) -> None:
    new = Transfer(reference, "withdrawal", time_ms, [Leg(trader, asset, amount, False)], "held")
    if _is_new(state, new, reason):
        require(not state.is_frozen(trader), "withdrawals_frozen")
        require(amount <= state.free(trader, asset), "insufficient_funds")
        require(len(state.requests_of(trader)) < 100, "too_many_withdrawals")
        require(
            has_share(len(state.requests_of(trader)), len(state.requests), state.room // 8192), "too_many_withdrawals"
        )
        _store(state, new)
        state.requests[new] = (state.index, state.earlier_events + len(state.events))
        _emit(state, new, new.legs[0], reason)


def move(state: State, reference: str, time_ms: int, movements: list[dict[str, Any]], reason: str) -> None:
    require(1 <= len(movements) <= 16, "malformed")
    sides = (("from_trader", False), ("to_trader", True))
    legs = [
        Leg(each[side], each["asset"], each["amount"], is_credit) for each in movements for side, is_credit in sides
    ]
    new = Transfer(reference, "move", time_ms, legs)
    if _is_new(state, new, reason):
        is_frozen = any(state.is_frozen(each["from_trader"]) for each in movements)
        require(state.role == "admin" or not is_frozen, "withdrawals_frozen")
        changes: Counter[tuple[str, str]] = Counter()
        for leg in legs:
            changes[leg.trader, leg.asset] += leg.change
            require(state.free(leg.trader, leg.asset) + changes[leg.trader, leg.asset] >= 0, "insufficient_funds")
        _store(state, new)
        _book(state, new, reason)


def decide(state: State, reference: str, reason: str, status: str) -> None:
    require(state.has_accounts, "no_accounts")
    require(REFERENCE.fullmatch(reference), "invalid_reference")
    require(len(reason) <= 200, "invalid_reason")
    require(reference in state.references, "unknown_reference")
    known = state.references[reference]
    require(known.type == "withdrawal", "reference_conflict")
    if known.status != "held":
        require(known.status == status, "decision_conflict")
        _emit_repeat(state, known)
        return
    known.status = status
    del state.requests[known]
    if status == "settled":
        _book(state, known, reason)
    else:
        _emit(state, known, known.legs[0], reason)


def _is_new(state: State, new: Transfer, reason: str) -> bool:
    """Steps 1 to 5. A repeat is answered here."""
    require(state.has_accounts, "no_accounts")
    require(REFERENCE.fullmatch(new.reference), "invalid_reference")
    require(new.type == "deposit" or not new.reference.startswith("bank:"), "invalid_reference")
    require(within(new.time_ms, 1, END_OF_9999), "invalid_time")
    require(len(reason) <= 200 and (reason or new.type != "move"), "invalid_reason")
    for legs in zip(new.legs[::2], new.legs[1::2], strict=True) if new.type == "move" else [new.legs]:
        traders = {leg.trader for leg in legs if 1 <= len(leg.trader) <= 256}
        require(len(traders) == len(legs), "invalid_trader")
        require(legs[0].asset in state.decimals, "unknown_asset")
        require(within(legs[0].amount, 1, MAX_AMOUNT), "invalid_amount")
    if known := state.references.get(new.reference):
        require((known.type, known.time_ms, known.legs) == (new.type, new.time_ms, new.legs), "reference_conflict")
        _emit_repeat(state, known)
        return False
    require(-3650 * DAY_MS <= new.time_ms - state.now <= DAY_MS, "invalid_time")
    require(new.time_ms > state.horizon, "transfer_too_old")
    return True


def _store(state: State, new: Transfer) -> None:
    """Steps 7 and 8, and then the rules of "Memory"."""
    credited = {(leg.trader, list(state.decimals).index(leg.asset)) for leg in new.legs if leg.is_credit}
    require(credited <= state.slots() or state.size() < state.room, "book_full")
    past = [each for each in state.references.values() if each.status != "held" and each.time_ms < state.now]
    past.sort(key=lambda each: (each.time_ms, sha256(each.reference.encode()).digest()))
    require(past or not state.is_share_full(), "references_full")
    for oldest in past[:2]:
        if state.is_share_full() or oldest.time_ms < state.now - state.reference_days * DAY_MS:
            del state.references[oldest.reference]
            state.horizon = max(state.horizon, oldest.time_ms)
    state.references[new.reference] = new


def _book(state: State, transfer: Transfer, reason: str) -> None:
    for leg in transfer.legs:
        state.owned[leg.trader, leg.asset] += leg.change
        state.accounts |= {leg.trader} - state.closed
        _emit(state, transfer, leg, reason)
    state.drop_empty_accounts()


def _emit(state: State, transfer: Transfer, leg: Leg, reason: str) -> None:
    trader, asset, amount, is_credit = leg
    state.emit(
        "transferred", trader, transfer.reference, transfer.type, transfer.status, asset, amount, is_credit,
        state.free(trader, asset), state.held(trader, asset), transfer.time_ms, state.now, state.principal, reason,
    )  # fmt: skip


def _emit_repeat(state: State, known: Transfer) -> None:
    state.emit("transfer_repeated", state.principal, known.reference, known.type, known.status, known.time_ms)


COMMANDS = {
    "Deposit": deposit,
    "RequestWithdrawal": request,
    "SettleWithdrawal": partial(decide, status="settled"),
    "VoidWithdrawal": partial(decide, status="voided"),
    "Move": move,
}
