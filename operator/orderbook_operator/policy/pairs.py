"""The assets and pairs of the spec, compared with those in the order book.

They are defined, and the limits and fees of pairs are updated. They are never removed, and decimals, tick, lot and the
number of kept fills never change. Defining one twice has no effect.

The order matters: a book with a pair cannot get accounts, and a pair gives its unknown assets the default decimals.
"""

from __future__ import annotations

from collections.abc import Mapping

from orderbook_operator.api.market_settings import Asset, Pair, PairFees
from orderbook_operator.policy.actions import ChangePair, DefineAsset, DefinePair
from orderbook_operator.policy.decision import NOTHING, Plan, Reason, do, wait
from orderbook_operator.policy.observation import Observation, PairDefinition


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
    result = sum((_asset(asset, group.decimals or {}) for asset in spec.assets), NOTHING)
    if result.actions:
        return result
    known = {(pair.base, pair.quote): pair for pair in group.pairs}
    for pair in spec.pairs:
        result += _pair(pair, known.get((pair.base, pair.quote)))
    return result


def _asset(asset: Asset, decimals: Mapping[str, int]) -> Plan:
    known = decimals.get(asset.name)
    if known is None:
        return do(DefineAsset(asset.name, asset.decimals))
    if known != asset.decimals:
        return wait(Reason.ACCOUNTS_DIFFER, f"{asset.name} has {known} decimals, which cannot be changed")
    return NOTHING


def _limits(pair: Pair) -> dict[str, int]:
    """Return the values of ``observation.LIMITS``."""
    limits, fees = pair.limits, pair.fees or PairFees()
    return {
        "max_quantity": limits.max_quantity,
        "min_price": limits.min_price,
        "max_price": limits.max_price,
        "max_value": limits.max_value or 0,
        "collar_bps": limits.collar_bps or 0,
        "reference_price": limits.reference_price or 0,
        "maker_fee": fees.maker,
        "taker_fee": fees.taker,
        "min_quantity": limits.min_quantity or 0,
        "min_value": limits.min_value or 0,
        "prevent_self_trade": limits.prevent_self_trade,
    }


def _pair(pair: Pair, known: PairDefinition | None) -> Plan:
    """Define or change a pair."""
    limits = _limits(pair)
    if known is not None and known.has_traded:
        del limits["reference_price"]  # each trade clears it, and setting it again would move the collar back
    terms = (("fills_kept", pair.fills_kept), *limits.items())
    target = PairDefinition(pair.base, pair.quote, str(pair.tick_size), str(pair.lot_size), terms)
    if known is None:
        return do(DefinePair(target))
    if (known.tick, known.lot) != (target.tick, target.lot):
        message = f"{pair.name} has tick {known.tick} and lot {known.lot}, which cannot be changed"
        return wait(Reason.PAIR_DIFFERS, message)
    return NOTHING if limits.items() <= set(known.limits) else do(ChangePair(target))
