"""The accounts, assets and pairs in a node's configuration. Each new leader defines those that the group lacks."""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import fields
from typing import Any

from orderbook.book import OrderBook, PairSpec, Role, typed
from orderbook.book.assets import supply_limit
from orderbook.book.constants import MAX_DECIMALS, MAX_UNCONFIRMED_DECIMALS
from orderbook.book.events import Rejected
from orderbook.protocol import patterns
from orderbook.protocol.strict import true_or_false, whole_number
from raftgroup.groups.settings import Settings, shares
from raftgroup.state_machine import ApplyContext

_SETTINGS = [field.name for field in fields(PairSpec)][1:]
_READERS: dict[str, Any] = {"tick": str, "lot": str, "prevent_self_trade": true_or_false}


def parse_pair(text: str) -> PairSpec:
    """Parse a pair with optional settings, such as ``ETH/USDC:tick=0.01:taker_fee=1000``. Raises ValueError."""
    name, *parts = text.split(":")
    if not re.fullmatch(patterns.PAIR, name):
        raise ValueError(f"{patterns.MEANINGS[patterns.PAIR]}, not {name!r}")
    settings: dict[str, Any] = {}
    for part in parts:
        key, _, value = part.partition("=")
        if key not in _SETTINGS or key in settings:
            raise ValueError(f"unknown or repeated setting {key!r} of {name}; expected {', '.join(_SETTINGS)}")
        try:
            settings[key] = _READERS.get(key, whole_number)(value)
        except ValueError as error:
            raise ValueError(f"{key} of {name}: {error}") from error
    return PairSpec(name, **settings)


def parse_asset(text: str) -> tuple[str, int]:
    """Parse an asset and its decimals, such as ``USDC:6`` or ``ETH:18:small_supply``. Raises ValueError."""
    unconfirmed = text.removesuffix(":small_supply")
    name, _, decimals = unconfirmed.partition(":")
    if not re.fullmatch(patterns.ASSET, name) or decimals not in map(str, range(MAX_DECIMALS + 1)):
        raise ValueError(f"expected an asset and its 0 to {MAX_DECIMALS} decimals, such as USDC:6, not {text!r}")
    if int(decimals) > MAX_UNCONFIRMED_DECIMALS and text == unconfirmed:
        advice = f"use at most {MAX_UNCONFIRMED_DECIMALS} decimals, or confirm with {text}:small_supply"
        raise ValueError(f"{supply_limit(name, int(decimals))}; {advice}")
    return name, int(decimals)


def order_book(accounts: str, assets: Sequence[str], pairs: Sequence[str]) -> OrderBook:
    """Return the state machine for these keys. Raises ValueError if a new group would reject a definition."""
    if assets and accounts == "none":
        raise ValueError("assets require accounts = 'spot'")
    book = OrderBook(map(parse_pair, pairs), accounts == "spot", dict(map(parse_asset, assets)))
    if len(book.assets) < len(assets):
        raise ValueError(f"an asset is repeated in {', '.join(assets)}")
    trial, context = book.fresh(), ApplyContext()
    context.role, context.machine_version = Role.ADMIN, book.version
    context.machine_bytes = shares(Settings()).machine
    for body in book.initial_commands():
        event = typed(trial.apply(context, body, 1)[-1], (0, 0))
        if isinstance(event, Rejected):
            reason = event.reason.replace("_", " ")
            raise ValueError(f"{event.pair or 'an asset'} can't be defined: {reason}: {event.message}".rstrip(": "))
    return book
