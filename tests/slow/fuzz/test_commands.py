"""No command raises in ``apply`` or breaks an invariant, whatever value is in any of its fields.

Each field of each command gets each of the ``VALUES``. Then the book trades and cancels, because a value that was
accepted can do its harm later.
"""

from __future__ import annotations

import json
from collections.abc import Iterator
from dataclasses import fields, replace
from typing import Any

import msgpack
import pytest

from orderbook import book
from orderbook.book import Order, OrderBook, OrderType, PairSpec, PlaceOrder, Side, TimeInForce
from orderbook.book.messages.raw_events import to_json
from support.book.event_invariants import Audit
from support.book.invariants import check_structure
from support.book.market import PAIR, Context, restored

VALUES = (
    None, True, False, -1, 0, 1, 2, 10_000, 1_000_000, 2**31, 2**53 - 1, 2**53, 2**64 - 1, -(2**63), 1.5, b"1", [], "",
    "0", "-1", "²", "٣", "\0", "first", str(2**62 - 1), str(2**62), "9" * 19, "9" * 5_000, "@fees",
)  # fmt: skip
LIMIT = Order(None, PAIR, Side.BID, 101, 9, "bob")
MARKET = replace(LIMIT, price=None, type=OrderType.MARKET, worst_price=110)
ASK = Order(None, PAIR, Side.ASK, 101, 5, "alice")


def limits(*values: int) -> dict[str, int]:
    """Name the first limits of a pair."""
    return dict(zip((field.name for field in fields(book.messages.commands.PairLimits)), values, strict=False))


COMMANDS: list[book.Command] = [
    PlaceOrder(replace(LIMIT, client_order_id="a", display=3, time_in_force=TimeInForce.GTD, expires=9_000)),
    PlaceOrder(replace(MARKET, quantity=0, funds=70_000, trigger_price=101)),
    PlaceOrder(replace(MARKET, trailing_bps=50)),
    PlaceOrder(replace(MARKET, side=Side.ASK, worst_price=None, trailing_ticks=1)),
    book.PlaceOco(replace(LIMIT, price=98), 101, None, 105, 77, "stop"),
    book.CancelOrder("first", 1, "alice"),
    book.AmendOrder("first", 99, 7, "alice", False, "second", PAIR, 0, Side.ASK),
    book.ReportOrder("first", "alice"),
    book.Attach("DESK", True, 1, True, "alice"),
    book.Deliver("DESK", 1, 2, 3, "request", book.AmendOrder("first", 99), "alice"),
    book.Append("DESK", 1, "text", False, 0, "alice"),
    book.DropMailbox("OLD", "bob"),
    book.CancelAll("alice", PAIR),
    book.CancelAllAfter(1, "alice"),
    book.DefinePair(PairSpec("BTC/USDC", "0.5", "2", 1, **limits(9, 1, 9, 9, 9, 9, 0, 0), halted=True, revision=1)),
    book.ChangePair(PAIR, **limits(99, 1, 999, 10**9, 900, 100, 0, 0)),
    book.HaltPair(PAIR, True),
    book.ResumePair(PAIR),
    book.DelistPair("SOL/USDC"),
    book.Configure(9, 9, 9, "", 9, 9, 9),
    book.Halt(True),
    book.Resume(),
    book.Suspend("alice", True, "why", True),
    book.Revoke("alice"),
    book.Reinstate("alice"),
    book.OpenAccount("eve"),
    book.CloseAccount("eve"),
    book.SetDiscount("alice", 9, 9),
    book.EnableAccounts(),
    book.DefineAsset("BTC", 2),
    book.Deposit("new", 1, "bob", "ETH", 5, "why"),
    book.RequestWithdrawal("new", 1, "bob", "ETH", 5),
    book.SettleWithdrawal("first", "why"),
    book.VoidWithdrawal("first"),
    book.Move("new", 1, [book.Movement("bob", "eve", "ETH", 5), book.Movement("eve", "alice", "ETH", 5)], "why"),
    book.ResumeAfterTakeover(),
]
ACCOUNTS: list[book.Command] = [
    book.EnableAccounts(),
    *(book.DefineAsset(asset, 2) for asset in ("ETH", "USDC")),
    *(book.Deposit(name + asset, 1, name, asset, 2**60) for name in ("alice", "bob") for asset in ("ETH", "USDC")),
    book.RequestWithdrawal("first", 1, "bob", "ETH", 5),
    book.DefinePair(PairSpec(PAIR, maker_fee=999, taker_fee=999_999)),
]
BEFORE = [
    book.DefinePair(PairSpec(PAIR)),
    book.DefinePair(PairSpec("SOL/USDC", halted=True)),
    PlaceOrder(replace(ASK, client_order_id="first", display=3)),
    book.Attach("DESK", True, 1, trader="alice"),
]
AFTER = [PlaceOrder(order) for order in (LIMIT, replace(ASK, price=1, quantity=30), LIMIT, ASK, MARKET, MARKET)]


def variants(row: tuple[Any, ...]) -> Iterator[tuple[Any, ...]]:
    for place in range(len(row) + 1):
        yield row[:place]
        for value in VALUES:
            yield (*row[:place], value, *row[place + 1 :])


def apply_between_trades(row: tuple[Any, ...], accounts: bool) -> list[Any]:
    """Return the events of ``row``."""
    machine, context, audit = OrderBook(), Context(), Audit()
    context.session = 1
    machine.apply(context, machine.encode([book.Attach("OLD", True, 1, trader="bob")]), 1)
    machine.session_closed(context, False)
    context.session = 2
    before = [command.encoded() for command in ACCOUNTS * accounts + BEFORE]
    events = list(machine.apply(context, msgpack.packb(before), len(before)))
    state_hash = machine.state_hash
    own = list(machine.apply(context, msgpack.packb([row]), 1))
    json.dumps([to_json(event) for event in own])
    if own[0][0] == book.EventKind.REJECTED:
        assert machine.state_hash == state_hash
        return own
    machine = restored(machine)
    events += [*own, *machine.apply(context, machine.encode(AFTER), len(AFTER))]
    audit.check(machine, events)
    check_structure(machine)
    context.index = context.now_ms = context.elapsed_ms = 10**9
    audit.check(machine, machine.apply(context, machine.encode([book.Halt(True)]), 1))
    return own


@pytest.mark.parametrize("accounts", [True, False])
def test_any_value_in_any_field(accounts: bool) -> None:
    for command in COMMANDS:
        for row in variants(command.encoded()):
            try:
                apply_between_trades(row, accounts)
            except Exception as error:
                error.add_note(f"command: {row!r:.300}")
                raise


def test_the_original_commands_are_valid_and_of_every_kind() -> None:
    assert set(map(type, COMMANDS)) == set(book.messages.commands.COMMANDS.values())
    for command in COMMANDS:
        assert apply_between_trades(command.encoded(), True)[0][0] != book.EventKind.REJECTED, command
