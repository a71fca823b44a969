"""The assets and pairs of the spec, compared with those in the order book.

They are defined, and the limits and fees of pairs are updated. They are never removed, and decimals, tick, lot and the
number of kept fills never change. Defining one twice has no effect. A delisted pair is never defined again, and what
the book would reject is reported instead of sent.

The order matters: a book with a pair cannot get accounts, and a pair gives its unknown assets the default decimals.
"""

from __future__ import annotations

from typing import Any

from orderbook.book.assets import collision
from orderbook.client.pair_settings import SETTINGS, pair_spec
from orderbook_operator.api.market_settings import Asset, Pair, PairFees
from orderbook_operator.policy.actions import ChangePair, DefineAsset, DefinePair
from orderbook_operator.policy.decision import NOTHING, Plan, Reason, do, wait
from orderbook_operator.policy.observation import LIMITS, Observation, ObservedGroup, PairDefinition


def plan(observed: Observation) -> Plan:
    result = _changes(observed)
    if result.actions and observed.group is not None and observed.group.demotion is not None:
        return Plan(waits=result.waits) + wait(Reason.DEMOTED, "assets and pairs cannot change in a demoted group")
    return result


def _changes(observed: Observation) -> Plan:
    group, spec = observed.group, observed.resource.spec
    if group is None:
        return NOTHING
    accounts = "none" if group.decimals is None else "spot"
    if accounts != spec.accounts:
        message = f"the data of the group has accounts: {accounts}; create the group again with this value"
        return wait(Reason.ACCOUNTS_DIFFER, message)
    result = sum((_asset(asset, group) for asset in spec.assets), NOTHING)
    if result.actions:
        return result
    known = {(pair.base, pair.quote): pair for pair in group.pairs}
    for pair in spec.pairs:
        result += _pair(pair, known.get((pair.base, pair.quote)), group)
    return result


def _asset(asset: Asset, group: ObservedGroup) -> Plan:
    known = (group.decimals or {}).get(asset.name)
    if known is None:
        problem = _collision(group, asset.name)
        return wait(Reason.PAIR_REFUSED, problem) if problem else do(DefineAsset(asset.name, asset.decimals))
    if known != asset.decimals:
        return wait(Reason.ACCOUNTS_DIFFER, f"{asset.name} has {known} decimals, which cannot be changed")
    return NOTHING


def _collision(group: ObservedGroup, *names: str) -> str:
    """Describe how a new pair or asset collides with one of the group. Return an empty text if none does."""
    kept = [pair for pair in group.pairs if pair.has_traded or not pair.delisted]
    freed = {name for pair in group.pairs for name in pair[:2]} - {name for pair in kept for name in pair[:2]}
    pairs, assets = [f"{pair.base}/{pair.quote}" for pair in kept], sorted((group.decimals or {}).keys() - freed)
    return next(filter(None, (collision(name, pairs if "/" in name else assets) for name in names)), "")


def _limits(pair: Pair, group: ObservedGroup) -> dict[str, int]:
    """Return the values of ``LIMITS``. Raises ValueError."""
    fees = pair.fees or PairFees()
    given = dict(pair.limits) | {"maker_fee": fees.maker, "taker_fee": fees.taker}
    settings: dict[str, Any] = {name: "none" if given[name] is None else given[name] for name in SETTINGS}
    spec = pair_spec(pair.name, group.decimals, pair.tick_size, pair.lot_size, **settings)
    return {name: getattr(spec, name) for name in LIMITS}


def _pair(pair: Pair, known: PairDefinition | None, group: ObservedGroup) -> Plan:
    """Define or change a pair."""
    if known is not None and known.delisted:
        advice = "" if known.has_traded else ", or define it again with `kubectl orderbook pairs`"
        return wait(Reason.PAIR_REFUSED, f"{pair.name} is delisted; remove it from the spec{advice}")
    if known is not None and (known.tick, known.lot) != (pair.tick_size, pair.lot_size):
        message = f"{pair.name} has tick {known.tick} and lot {known.lot}, which cannot be changed"
        return wait(Reason.PAIR_DIFFERS, message)
    try:
        limits = _limits(pair, group)
    except ValueError as error:
        return wait(Reason.PAIR_REFUSED, f"{pair.name}: {error}")
    if known is not None and known.has_traded:
        del limits["reference_price"]  # each trade clears it, and setting it again would move the collar back
    terms = (("fills_kept", pair.fills_kept), *limits.items())
    target = PairDefinition(pair.base, pair.quote, str(pair.tick_size), str(pair.lot_size), terms, pair.start_halted)
    if known is None:
        problem = _collision(group, pair.name, pair.base, pair.quote)
        return wait(Reason.PAIR_REFUSED, problem) if problem else do(DefinePair(target))
    return NOTHING if limits.items() <= set(known.limits) else do(ChangePair(target))
