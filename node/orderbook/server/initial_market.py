"""A node's configured accounts, assets and pairs. Each new leader defines those that the group never had."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Any

from orderbook.book import OrderBook, PairSpec, Role, typed
from orderbook.book.messages.constants import MAX_DECIMALS, MAX_UNCONFIRMED_DECIMALS
from orderbook.book.messages.events import Rejected
from orderbook.book.rules.assets import supply_limit
from orderbook.client.pair_settings import SETTINGS, pair_spec, parse_settings
from orderbook.protocol import patterns
from raftgroup.lowlevel.member import Settings, shares
from raftgroup.state_machine import ApplyContext

_STEPS = ("tick", "lot")


def parse_pair(text: str) -> tuple[str, dict[str, Any]]:
    """Parse a pair and its settings, such as ``ETH/USDC:tick=0.01:lot=0.001:taker_fee=0.1%``. Raises ValueError."""
    name, *parts = text.split(":")
    if not re.fullmatch(patterns.PAIR, name):
        raise ValueError(f"{patterns.MEANINGS[patterns.PAIR]}, not {name!r}")
    try:
        settings = parse_settings(parts, (*_STEPS, "fills_kept", "halted", *SETTINGS))
    except ValueError as error:
        raise ValueError(f"{name}: {error}") from error
    if not settings.keys() >= {*_STEPS}:
        raise ValueError(f"{name} needs a tick and a lot, as in {name}:tick=0.01:lot=0.001")
    return name, settings


def with_steps(text: str) -> str:
    """Give a pair for ``parse_pair`` a tick and a lot of 1 if it lacks them. This is for experiments."""
    return text + "".join(f":{step}=1" for step in _STEPS if f":{step}=" not in text)


def _spec(text: str, decimals: dict[str, int] | None) -> PairSpec:
    name, settings = parse_pair(text)
    try:
        return pair_spec(name, decimals, **settings)
    except ValueError as error:
        raise ValueError(f"{name} can't be defined: {error}") from error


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
    decimals = dict(map(parse_asset, assets)) if accounts == "spot" else None
    book = OrderBook([_spec(pair, decimals) for pair in pairs], decimals is not None, decimals)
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
