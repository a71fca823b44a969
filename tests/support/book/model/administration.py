"""The commands of administrators."""

from __future__ import annotations

import re
from dataclasses import replace
from fractions import Fraction
from operator import attrgetter
from typing import Any

from support.book.model import matching
from support.book.model.state import DAY_MS, FEES, MAX_AMOUNT, Pair, State, require, within

ASSET = re.compile(r"[A-Za-z0-9][A-Za-z0-9._-]{0,31}")
PAIR = re.compile(f"{ASSET.pattern}/{ASSET.pattern}")

_band = attrgetter("max_quantity", "min_price", "max_price")
_controls = attrgetter(
    "max_value", "collar_bps", "reference_price", "maker_fee", "taker_fee", "min_quantity", "min_value",
    "prevent_self_trade",
)  # fmt: skip


def _given(fields: dict[str, Any]) -> dict[str, Any]:
    return {name: value for name, value in fields.items() if value is not None}


def _pair(state: State, name: str) -> Pair:
    require(name in state.pairs, "unknown_pair")
    return state.pairs[name]


def _check_pair_limits(state: State, pair: Pair) -> None:
    require(all(map(within, _band(pair))) and pair.min_price <= pair.max_price, "invalid_limit")
    require(within(pair.fills_kept, 0, 100_000) and within(pair.max_value, 0, MAX_AMOUNT), "invalid_limit")
    require(within(pair.collar_bps, 0, 10_000) and within(pair.reference_price, 0), "invalid_limit")
    require(within(pair.maker_fee, 0, 10**6) and within(pair.taker_fee, 0, 10**6), "invalid_limit")
    require(within(pair.min_quantity, 0, pair.max_quantity), "invalid_limit")
    require(within(pair.min_value, 0, pair.max_value or MAX_AMOUNT), "invalid_limit")
    require(state.has_accounts or not (pair.maker_fee or pair.taker_fee), "no_accounts")


def _check_names(names: list[str], others: list[str]) -> None:
    symbols = {name: name.replace("/", "").lower() for name in (*names, *others)}
    require(all([*symbols.values()].count(symbols[name]) == 1 for name in names), "name_collides")


def _check_assets(state: State, names: list[str]) -> None:
    freed = {asset for pair in state.pairs.values() if pair.is_freed for asset in pair.assets}
    used = {asset for pair in state.pairs.values() if not pair.is_freed for asset in pair.assets}
    taken = [asset for asset in state.decimals if asset in used or asset not in freed or state.supply(asset)]
    settled = state.decimals.keys() - (freed - used)
    _check_names([name for name in names if name not in settled], taken + names)


def define_pair(state: State, spec: dict[str, Any]) -> None:
    new = Pair(spec["pair"], **_given(spec | {"pair": None, "revision": None}))
    require(PAIR.fullmatch(new.name) and not (state.has_accounts and len(set(new.assets)) == 1), "invalid_pair")
    require(Fraction(new.tick) > 0 and Fraction(new.lot) > 0, "invalid_increment")
    _check_pair_limits(state, new)
    require(spec["revision"] is None or 0 <= spec["revision"] <= 1024, "invalid_limit")
    pair = state.pairs.get(new.name, new)
    new.revision = spec["revision"] or 0
    if pair.delisted:
        new.revision = pair.revision + 1 if spec["revision"] is None else spec["revision"]
        require(pair.revision < new.revision <= 1024, "pair_delisted")
        new.last_trade_id, new.has_traded = pair.last_trade_id, pair.has_traded
        new.earlier = (*pair.earlier, (pair.tick, pair.lot, pair.base_units, pair.quote_units, pair.revision))
        pair = new
    require((pair.tick, pair.lot) == (new.tick, new.lot), "pair_exists")
    if pair is new:
        require(state.definitions < 1024, "too_many_pairs")
        _check_names([new.name], [other.name for other in state.pairs.values() if not other.is_freed])
        if state.has_accounts:
            _check_assets(state, new.assets)
    if state.has_accounts:
        decimals = state.decimals | {asset: state.decimals.get(asset, 8) for asset in pair.assets}
        require(len(decimals) <= 2048, "too_many_assets")
        base, quote = (Fraction(pair.lot) * 10 ** decimals[asset] for asset in pair.assets)
        quote *= Fraction(pair.tick)
        require(base.denominator == quote.denominator == 1, "too_few_decimals")
        require(max(base, quote) <= MAX_AMOUNT, "invalid_increment")
        state.decimals, pair.base_units, pair.quote_units = decimals, int(base), int(quote)
    if pair is new:
        state.pairs.pop(pair.name, None)
        state.pairs[pair.name] = pair
        state.definitions += 1
    fixed = (pair.name, pair.tick, pair.lot, pair.fills_kept)
    state.emit("pair_defined", *fixed, *_band(pair), pair is new, *_controls(pair), pair.revision)
    if pair is new and pair.halted:
        state.emit("halted", pair.name)


def delist_pair(state: State, pair: str) -> None:
    found = _pair(state, pair)
    require(found not in state.closing_pairs, "cancels_pending")
    require(found.halted and all(order.pair is not found for order in state.orders), "pair_in_use")
    state.emit("pair_delisted", pair, not found.delisted)
    found.delisted = True


def change_pair(state: State, pair: str, revision: int, **limits: int | None) -> None:
    changed = _pair(state, pair)
    require(not changed.delisted, "pair_delisted")
    require(revision == changed.revision, "wrong_revision")
    _check_pair_limits(state, replace(changed, **_given(limits)))
    vars(changed).update(_given(limits))
    if limits["reference_price"] is not None:
        changed.command_centre = changed.centre
    state.emit("pair_changed", pair, *_band(changed), *_controls(changed), revision)


def halt_pair(state: State, pair: str, cancel: bool) -> None:
    _pair(state, pair).halted = True
    state.emit("halted", pair)
    if cancel:
        matching.cancel_pair(state, state.pairs[pair])


def resume_pair(state: State, pair: str) -> None:
    require(not _pair(state, pair).delisted, "pair_delisted")
    require(_pair(state, pair) not in state.closing_pairs, "cancels_pending")
    state.pairs[pair].halted = False
    state.emit("resumed", pair)


def halt(state: State, cancel: bool) -> None:
    state.halted = True
    state.emit("killed")
    for pair in state.pairs.values() if cancel else ():
        matching.cancel_pair(state, pair)


def resume(state: State) -> None:
    require(not state.closing_pairs, "cancels_pending")
    state.halted = False
    state.emit("resumed", "")


def resume_after_takeover(state: State) -> None:
    state.emit("takeover_resumed", state.awaits_resume)
    state.awaits_resume = False


def configure(
    state: State, trader: str, finished_kept: int | None, reference_days: int | None, **limits: int | None
) -> None:
    require(len(trader) <= 256, "invalid_trader")
    require(all(within(limit, 0, 10**9) for limit in limits.values()), "invalid_limit")
    require(within(limits["rate_window_ms"], 1, DAY_MS), "invalid_limit")
    require(finished_kept is None or (not trader and 1 <= finished_kept <= 10_000), "invalid_limit")
    require(reference_days is None or (not trader and 1 <= reference_days <= 3_650), "invalid_limit")
    state.reference_days = reference_days or state.reference_days
    state.finished_kept = finished_kept or state.finished_kept
    state.limits.setdefault(trader, {}).update(_given(limits))
    if trader and not _given(limits):
        del state.limits[trader]
    values = [state.limits.get(trader, {}).get(name, -1) for name in limits]
    values += (-1, -1) if trader else (state.finished_kept, state.reference_days)
    if limits["max_stops"] is finished_kept is reference_days is None:
        values[-3:] = (-1, -1, -1)
    state.emit("configured", trader, *values)


def suspend(state: State, trader: str, cancel: bool, reason: str, freeze_withdrawals: bool | None) -> None:
    require(1 <= len(trader) <= 256, "invalid_trader")
    require(len(reason) <= 200, "invalid_reason")
    old_reason, was_frozen, since = state.suspended.get(trader, ("", False, state.now))
    terms = (reason or old_reason, was_frozen if freeze_withdrawals is None else freeze_withdrawals)
    state.suspended[trader] = (*terms, since)
    state.emit("suspended", trader, *terms)
    if cancel:
        matching.cancel_trader(state, trader, None, "suspension")


def reinstate(state: State, trader: str) -> None:
    require(1 <= len(trader) <= 256, "invalid_trader")
    state.suspended.pop(trader, None)
    state.emit("reinstated", trader)


def revoke(state: State, name: str) -> None:
    require(1 <= len(name) <= 256, "invalid_trader")
    state.valid_from[name] = state.now // 1000 + 11
    state.emit("tokens_revoked", name, state.valid_from[name] * 1000)


def enable_accounts(state: State) -> None:
    require(state.has_accounts or not state.pairs, "accounts_fixed")
    state.emit("accounts_enabled", not state.has_accounts)
    state.has_accounts = True


def open_account(state: State, trader: str) -> None:
    require(state.has_accounts, "no_accounts")
    require(1 <= len(trader) <= 256, "invalid_trader")
    require(trader not in state.closed, "account_closed")
    require(trader in state.accounts or state.size() < state.room, "book_full")
    state.emit("account_opened", trader, trader not in state.accounts)
    state.accounts.add(trader)


def close_account(state: State, trader: str) -> None:
    require(state.has_accounts, "no_accounts")
    require(1 <= len(trader) <= 256 and trader != FEES, "invalid_trader")
    is_empty = not state.orders_of(trader) and not any(state.owned[trader, asset] for asset in state.decimals)
    require(is_empty or trader not in state.accounts, "account_not_empty")
    state.emit("account_closed", trader, trader in state.accounts)
    if trader in state.accounts:
        state.accounts.remove(trader)
        state.closed.add(trader)
        for key in [key for key in state.mailboxes if key[0] == trader]:
            del state.mailboxes[key]
            state.emit("mailbox_dropped", *key)


def set_discount(state: State, trader: str, maker_bps: int | None, taker_bps: int | None) -> None:
    require(state.has_accounts, "no_accounts")
    require(1 <= len(trader) <= 256, "invalid_trader")
    require(within(maker_bps, 0, 10_000) and within(taker_bps, 0, 10_000), "invalid_limit")
    old_maker, old_taker = state.discounts.pop(trader, (0, 0))
    new = (old_maker if maker_bps is None else maker_bps, old_taker if taker_bps is None else taker_bps)
    if any(new):
        state.discounts[trader] = new
    state.emit("discount_set", trader, *new)


def define_asset(state: State, asset: str, decimals: int, small_supply: bool) -> None:
    require(state.has_accounts, "no_accounts")
    require(ASSET.fullmatch(asset) and 0 <= decimals <= 18, "invalid_asset")
    require(state.decimals.get(asset, decimals) == decimals, "asset_exists")
    if asset not in state.decimals:
        _check_assets(state, [asset])
    require(asset in state.decimals or len(state.decimals) < 2048, "too_many_assets")
    require(asset in state.decimals or decimals < 10 or small_supply, "small_supply_unconfirmed")
    state.emit("asset_defined", asset, decimals, asset not in state.decimals)
    state.decimals[asset] = decimals


COMMANDS = {
    "DefinePair": define_pair,
    "ChangePair": change_pair,
    "HaltPair": halt_pair,
    "ResumePair": resume_pair,
    "DelistPair": delist_pair,
    "Halt": halt,
    "Resume": resume,
    "ResumeAfterTakeover": resume_after_takeover,
    "Configure": configure,
    "Suspend": suspend,
    "Reinstate": reinstate,
    "Revoke": revoke,
    "EnableAccounts": enable_accounts,
    "OpenAccount": open_account,
    "CloseAccount": close_account,
    "SetDiscount": set_discount,
    "DefineAsset": define_asset,
}
