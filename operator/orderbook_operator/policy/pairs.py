"""The assets and pairs of the spec, compared with those in the order book.

They are defined, and the limits and fees of pairs are updated. They are never removed, and decimals never change.
Defining one twice has no effect. What the book would reject is reported instead of sent.

Only an administrator delists a pair, because that cancels orders. The operator lists it again if the spec has a greater
revision than the book. The pair then gets that revision, so the same spec never undoes a later delisting.

The order matters: a book with a pair cannot get accounts, and a pair gives its unknown assets the default decimals.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, NamedTuple

from orderbook.book.messages.names import collision
from orderbook.client.pair_settings import SETTINGS, pair_spec
from orderbook_operator.api.market_settings import Asset, Pair, PairFees
from orderbook_operator.api.spec import Spec
from orderbook_operator.policy.actions import ChangePair, DefineAsset, DefinePair
from orderbook_operator.policy.decision import NOTHING, Plan, Reason, do, wait
from orderbook_operator.policy.observation import LIMITS, Observation, PairDefinition


class Market(NamedTuple):
    """The pairs of an order book, and the decimals by asset. Without accounts, ``decimals`` is None."""

    pairs: tuple[PairDefinition, ...]
    decimals: Mapping[str, int] | None


def plan(observed: Observation) -> Plan:
    group = observed.group
    if group is None:
        return NOTHING
    result = _next_changes(observed.resource.spec, Market(group.pairs, group.decimals))
    if result.actions and group.demotion is not None:
        return Plan(waits=result.waits) + wait(Reason.DEMOTED, "assets and pairs cannot change in a demoted group")
    return result


def all_changes(spec: Spec, market: Market) -> Plan:
    """Return what the operator would change until the order book matches the spec, and what it would report."""
    first = _next_changes(spec, market)
    assets = {action.name: action.decimals for action in first.actions if isinstance(action, DefineAsset)}
    if not assets:
        return first
    return do(*first.actions) + _next_changes(spec, market._replace(decimals={**(market.decimals or {}), **assets}))


def settings_of(pair: Pair) -> dict[str, Any]:
    """Return the limits and fees as the spec writes them, by their names in ``SETTINGS``."""
    fees = pair.fees or PairFees()
    given = dict(pair.limits) | {"maker_fee": fees.maker, "taker_fee": fees.taker}
    return {name: "none" if given[name] is None else given[name] for name in SETTINGS}


def _next_changes(spec: Spec, market: Market) -> Plan:
    accounts = "none" if market.decimals is None else "spot"
    if accounts != spec.accounts:
        message = f"the data of the group has accounts: {accounts}; create the group again with this value"
        return wait(Reason.ACCOUNTS_DIFFER, message)
    result = sum((_asset(asset, market) for asset in spec.assets), NOTHING)
    if result.actions:
        return result
    known = {(pair.base, pair.quote): pair for pair in market.pairs}
    for pair in spec.pairs:
        result += _pair(pair, known.get((pair.base, pair.quote)), market)
    return result


def _asset(asset: Asset, market: Market) -> Plan:
    known = (market.decimals or {}).get(asset.name)
    if known is None:
        problem = _collision(market, asset.name)
        return wait(Reason.PAIR_REFUSED, problem) if problem else do(DefineAsset(asset.name, asset.decimals))
    if known != asset.decimals:
        return wait(Reason.ACCOUNTS_DIFFER, f"{asset.name} has {known} decimals, which cannot be changed")
    return NOTHING


def _collision(market: Market, *names: str) -> str:
    """Describe how a new pair or asset collides with one of the group. Return an empty text if none does."""
    kept = [pair for pair in market.pairs if pair.has_traded or not pair.delisted]
    freed = {name for pair in market.pairs for name in pair[:2]} - {name for pair in kept for name in pair[:2]}
    pairs, assets = [f"{pair.base}/{pair.quote}" for pair in kept], sorted((market.decimals or {}).keys() - freed)
    return next(filter(None, (collision(name, pairs if "/" in name else assets) for name in names)), "")


def _limits(pair: Pair, market: Market) -> dict[str, int]:
    """Return the values of ``LIMITS``. Raises ValueError."""
    spec = pair_spec(pair.name, market.decimals, pair.tick_size, pair.lot_size, **settings_of(pair))
    return {name: getattr(spec, name) for name in LIMITS}


def _pair(pair: Pair, known: PairDefinition | None, market: Market) -> Plan:
    """Define a pair, list it again, or change it."""
    if known is not None and (obstacle := _obstacle(pair, known)) is not None:
        return obstacle
    listed = None if known is None or known.delisted else known
    try:
        limits = _limits(pair, market)
    except ValueError as error:
        return wait(Reason.PAIR_REFUSED, f"{pair.name}: {error}")
    if listed is not None and listed.has_last_price:
        del limits["reference_price"]  # each trade clears it, and setting it again would move the collar back
    terms = (("fills_kept", pair.fills_kept), *limits.items())
    target = PairDefinition(pair.base, pair.quote, str(pair.tick_size), str(pair.lot_size), terms, pair.start_halted)
    if listed is None:
        problem = _collision(market, pair.name, pair.base, pair.quote)
        return (
            wait(Reason.PAIR_REFUSED, problem) if problem else do(DefinePair(target._replace(revision=pair.revision)))
        )
    return (
        NOTHING if limits.items() <= set(listed.limits) else do(ChangePair(target._replace(revision=listed.revision)))
    )


def _obstacle(pair: Pair, known: PairDefinition) -> Plan | None:
    """Return what an administrator must do before the pair in the book can match the spec, or None."""
    raise_it = f"set its revision to {known.revision + 1}"
    if known.delisted:
        message = f"{pair.name} is delisted; remove it from the spec, or {raise_it} to list it again"
        return wait(Reason.PAIR_REFUSED, message) if pair.revision <= known.revision else None
    if pair.revision > known.revision:
        message = f"{pair.name} has revision {known.revision}; halt and delist it, so that it can get {pair.revision}"
        return wait(Reason.PAIR_DIFFERS, message)
    if (known.tick, known.lot) != (pair.tick_size, pair.lot_size):
        message = f"{pair.name} has tick {known.tick} and lot {known.lot}; to change them, {raise_it} and delist it"
        return wait(Reason.PAIR_DIFFERS, message)
    return None
