"""Statements and reports: running totals in decimals, and their comparison with the balances of the group.

The group has only its present balances. The node sends them with their log index, and the history sums all that it has
through exactly this index. The totals of a period are parts of the same sums.
"""

from __future__ import annotations

import json
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from decimal import Decimal
from functools import reduce
from operator import itemgetter
from typing import Any, NamedTuple

from sqlalchemy import Connection, func, or_, select

from orderbook.addons.history import totals
from orderbook.addons.history.database import AUDIT, LOST_TRADES, LOST_TRANSFERS
from orderbook.addons.history.records import Trade, Transfer
from orderbook.addons.history.totals import VENUE, Key, Sums, Totals
from orderbook.book import FEE_ACCOUNT
from orderbook.client.pairs import EXACT, plain
from orderbook.protocol import history_queries as queries
from orderbook.protocol.candles import END_OF_TIME
from orderbook.protocol.periods import Period, local_time
from orderbook.protocol.reports import AssetTotals, DiscountChange, Line, Note, PairTotals, Report, Statement

_CHANGES = ("deposits", "withdrawals", "moves", "trades", "fees")
_NONE = None, None


class Reach(NamedTuple):
    """What the history has for an answer. If it ``is_current``, ``log_index`` is that of the group's balances."""

    incarnation: str
    log_index: int
    time_ms: int
    is_current: bool
    gaps: Sequence[Any]
    kept_from_ms: int


def statement(
    connection: Connection, query: queries.Statement, reach: Reach, rows: Sequence[Trade | Transfer], more: bool
) -> Statement:
    """Return a statement with the lines of ``rows``."""
    traders = [query.trader, VENUE] if query.trader == FEE_ACCOUNT else [query.trader]
    sums = _totals(connection, query, reach, traders)
    balances = _balances(query, reach, sums, query.trader, query.balances)
    head = _head(connection, query.period, reach, query.trader, balances)
    if not sums[-1] and not query.balances:
        head["notes"].append(Note(code="empty", message="the history has no trade or transfer of this name at all"))
    if query.period.start_ms < reach.kept_from_ms:
        kept = _time(reach.kept_from_ms, query.period)
        message = f"retention has deleted the lines of trades before {kept}; the balances include these trades"
        head["notes"].append(Note(code="expired", message=message))
    lines = [line for row in rows for line in _lines(query, row)]
    discounts = _discounts(connection, query, reach)
    return Statement(**head, trader=query.trader, balances=balances, discounts=discounts, lines=lines, more=more)


def report(connection: Connection, query: queries.Report, reach: Reach) -> Report:
    sums = opening, closing, _ = _totals(connection, query, reach, [VENUE, FEE_ACCOUNT])
    by_pair: defaultdict[str, list[PairTotals]] = defaultdict(list)  # one for each revision
    for item, steps in query.pairs.items():
        keys, name = (Key(VENUE, item, side) for side in ("bid", "ask")), _pair_of(item)
        bids, asks = (closing.get(key, Sums()).plus(opening.get(key, Sums()), -1) for key in keys)
        if bids.events:
            base, quote = (query.decimals.get(asset, 0) for asset in name.split("/"))
            quantity, value = _product(bids.quantity, steps.lot), _product(bids.value, steps.tick, steps.lot)
            fees = {"base_fees": _amount(bids.fee, base), "quote_fees": _amount(asks.fee, quote)}
            by_pair[name].append(PairTotals(pair=name, trades=bids.events, quantity=quantity, value=value, **fees))
    pairs = [reduce(_sum, by_pair[name]) for name in sorted(by_pair)]
    supply = _balances(query, reach, sums, VENUE, query.supply) if query.decimals else []
    fee_account = _balances(query, reach, sums, FEE_ACCOUNT, query.balances) if query.decimals else []
    head = _head(connection, query.period, reach, VENUE, supply + fee_account)
    if not query.decimals:
        head["reconciled"] = False
        head["notes"].append(Note(code="empty", message="the group has no accounts or assets to compare"))
    return Report(**head, pairs=pairs, supply=supply, fee_account=fee_account)


def _pair_of(revision_name: str) -> str:
    return revision_name.partition("#")[0]


def _sum(first: PairTotals, second: PairTotals) -> PairTotals:
    names = "quantity", "value", "base_fees", "quote_fees"
    sums = {name: Decimal(plain(EXACT.add(getattr(first, name), getattr(second, name)))) for name in names}
    return PairTotals(pair=first.pair, trades=first.trades + second.trades, **sums)


# --- balances ---------------------------------------------------------------------------------------------------------


def _totals(connection: Connection, query: queries.OfPeriod, reach: Reach, traders: list[str]) -> list[Totals]:
    return totals.before(
        connection, traders, (query.period.start_ms, query.period.end_ms, END_OF_TIME), reach.log_index
    )


def _by_asset(query: queries.OfPeriod, sums: Totals, trader: str) -> defaultdict[str, Counter[str]]:
    """Return the units that each of ``_CHANGES`` has added to each asset, and those in open withdrawals."""
    assets: defaultdict[str, Counter[str]] = defaultdict(Counter)
    for (owner, item, kind), (_, quantity, value, fee) in sums.items():
        if kind not in ("bid", "ask"):
            if owner == trader:
                assets[item].update({f"{kind}s": quantity, "withdrawing": value})
            continue
        (base, quote), pair, sign = _pair_of(item).split("/"), query.pairs[item], 1 if kind == "bid" else -1
        received = assets[base if kind == "bid" else quote]
        if owner == trader:
            assets[base]["trades"] += sign * quantity * pair.base_units
            assets[quote]["trades"] -= sign * value * pair.quote_units
            received["fees"] -= fee
        if owner == VENUE and trader in (VENUE, FEE_ACCOUNT):
            received["fees"] += fee
    return assets


def _balances(
    query: queries.OfPeriod, reach: Reach, sums: list[Totals], trader: str, in_group: Mapping[str, int]
) -> list[AssetTotals]:
    """Return the assets that had a balance or a change in the period, or that differ from the group."""
    parts, rows = [_by_asset(query, each, trader) for each in sums], []
    is_held_known = all(gap.start_ms >= query.period.end_ms for gap in reach.gaps)
    for asset in sorted({*parts[-1], *in_group} & query.decimals.keys()):
        first, last, _ = by_time = [part[asset] for part in parts]
        opening, closing, present = (sum(each[name] for name in _CHANGES) for each in by_time)
        difference = in_group.get(asset, 0) - present
        missed = difference if _is_derived(query.period, reach) else 0
        units: dict[str, Any] = {name: last[name] - first[name] for name in _CHANGES}
        units |= {"opening": opening + missed, "closing": closing + missed}
        if any(units.values()) or first != last or (difference and reach.is_current):
            units["withdrawing"] = last["withdrawing"] if is_held_known else None
            units["in_group"], units["difference"] = (present + difference, difference) if reach.is_current else _NONE
            amounts = {name: one if one is None else _amount(one, query.decimals[asset]) for name, one in units.items()}
            rows.append(AssetTotals.model_validate({"asset": asset, **amounts}))
    return rows


def _is_derived(period: Period, reach: Reach) -> bool:
    """Return whether all gaps are before a period. Its balances then follow from the group's and the later changes."""
    return reach.is_current and bool(reach.gaps) and all(gap.end_ms < period.start_ms for gap in reach.gaps)


def _is_incomplete(period: Period, reach: Reach) -> bool:
    """Return whether a gap can affect the figures. Two gaps can cancel out, so a difference of 0 proves nothing."""
    return any(gap.start_ms < period.end_ms for gap in reach.gaps) and not _is_derived(period, reach)


def _discounts(connection: Connection, query: queries.Statement, reach: Reach) -> list[DiscountChange]:
    """Return the trader's discount at the start of the period, unless that is 0, and its changes in the period."""
    # No index matches an expression. So the database reads the few discounts, and not all records of the trader.
    wanted = AUDIT.c.event == "discount_set", AUDIT.c.trader + "" == query.trader, AUDIT.c.log_index <= reach.log_index
    records = select(AUDIT.c.time_ms, AUDIT.c.detail).where(*wanted).order_by(*AUDIT.primary_key)
    changes: list[DiscountChange] = []
    present = 0, 0
    for time_ms, detail in connection.execute(records):
        new = maker, taker = itemgetter("maker_bps", "taker_bps")(json.loads(detail))
        if new == present or time_ms >= query.period.end_ms:
            continue
        present = new
        if time_ms < query.period.start_ms:
            changes.clear()
        if changes or any(new):
            changes.append(DiscountChange(time=_time(time_ms, query.period), maker_bps=maker, taker_bps=taker))
    return changes


# --- notes ------------------------------------------------------------------------------------------------------------


def _head(connection: Connection, period: Period, reach: Reach, trader: str, rows: list[AssetTotals]) -> dict[str, Any]:
    differing = sorted({row.asset for row in rows if row.difference})
    notes = [*_notes(period, reach, differing), *_takeover_notes(connection, period, trader)]
    if any(totals.was_set_back(connection, time_ms) for time_ms in (period.start_ms, period.end_ms)):
        message = "log time was set back across the start or the end of the period; entries count for the day of"
        notes.append(Note(code="clock", message=f"{message} their wrong time, so a balance can lack earlier changes"))
    return {
        **period._asdict(),
        **{name: getattr(reach, name) for name in ("incarnation", "time_ms", "kept_from_ms")},
        "index": reach.log_index,
        "gaps": len(reach.gaps),
        "closing_index": min(totals.index_range(connection, period.start_ms, period.end_ms)[1], reach.log_index),
        "reconciled": reach.is_current and not _is_incomplete(period, reach) and not differing,
        "notes": notes,
    }


def _notes(period: Period, reach: Reach, differing: list[str]) -> Iterator[Note]:
    now = _time(reach.time_ms, period)
    if not reach.is_current:
        yield Note(code="behind", message=f"the history is behind the group, at {now}; nothing was compared")
    if reach.time_ms < period.end_ms:
        yield Note(code="open", message=f"the period is not over; the figures end at {now}")
    if reach.gaps:
        first, last = reach.gaps[0], reach.gaps[-1]
        end = _time(min(last.end_ms, reach.time_ms), period)
        if first.first == 1 and first is last:
            yield Note(code="began_late", message=f"the history began late, at {end}")
        else:
            start = "its start" if first.first == 1 else _time(first.start_ms, period)
            yield Note(code="gap", message=f"the history lacks entries between {start} and {end}; see /v1/history")
        if _is_derived(period, reach):
            message = "the period is complete; its balances are computed back from those of the group"
            yield Note(code="derived", message=message)
        if _is_incomplete(period, reach):
            yield Note(code="incomplete", message="the figures lack the changes in the missing entries")
    elif differing:
        yield Note(code="mismatch", message=f"the history differs from the group in {', '.join(differing)}")


def _takeover_notes(connection: Connection, period: Period, trader: str) -> Iterator[Note]:
    counts = []
    for table, names in (LOST_TRADES, ("bid_trader", "ask_trader")), (LOST_TRANSFERS, ("trader",)):
        lost = select(func.count()).where(table.c.time_ms.between(period.start_ms, period.end_ms - 1))
        own = lost if trader == VENUE else lost.where(or_(*(table.c[name] == trader for name in names)))
        counts.append(connection.execute(own).scalar_one())
    if any(counts):
        message = "a recovery or a restore dropped entries of the period, which are not included"
        yield Note(code="takeover", message=f"{message} (trades: {counts[0]}, steps of transfers: {counts[1]})")


# --- lines ------------------------------------------------------------------------------------------------------------


def _lines(query: queries.Statement, row: Trade | Transfer) -> Iterator[Line]:
    def line(asset: str, units: dict[str, int], **texts: Any) -> Line:
        amounts = {name: _amount(each, query.decimals[asset]) for name, each in units.items()}
        position = {"time": _time(row.time_ms, query.period, "milliseconds"), "sequence": [row.log_index, row.ordinal]}
        return Line.model_validate({"asset": asset, **position, **amounts, **texts})

    if isinstance(row, Transfer):
        type = row.type if row.status == "settled" else f"withdrawal_{row.status}"
        units = dict(zip(("amount", "withdrawing"), row.changes(), strict=True))
        yield line(row.asset, units, type=type, reference=row.reference, detail=row.reason)
        return
    (base, quote), pair = row.pair.split("/"), query.pairs[queries.revision_name(row.pair, row.revision)]
    quantity, value = row.quantity * pair.base_units, row.price * row.quantity * pair.quote_units
    terms = {"pair": row.pair, "price": _product(row.price, pair.tick), "reference": str(row.id)}
    if row.bid_trader == query.trader:
        terms |= {"type": "buy", "detail": f"order {row.bid_order_id}"}
        yield line(base, {"amount": quantity, "fee": -row.bid_fee}, **terms)
        yield line(quote, {"amount": -value}, **terms)
    if row.ask_trader == query.trader:
        terms |= {"type": "sell", "detail": f"order {row.ask_order_id}"}
        yield line(base, {"amount": -quantity}, **terms)
        yield line(quote, {"amount": value, "fee": -row.ask_fee}, **terms)


def _amount(units: int, decimals: int) -> Decimal:
    return _product(units, f"1E-{decimals}")


def _product(count: int, step: str, other_step: str = "1") -> Decimal:
    return Decimal(plain(EXACT.multiply(count, EXACT.multiply(Decimal(step), Decimal(other_step)))))


def _time(time_ms: int, period: Period, precision: str = "seconds") -> str:
    return local_time(time_ms, period.zone).isoformat(timespec=precision)
