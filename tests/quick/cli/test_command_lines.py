"""A line of a command file means the same as the command of the library."""

from __future__ import annotations

import json
from pathlib import Path
from typing import Any

import pytest

from orderbook import book
from orderbook.cli.match.files import INVALID, read_json_lines
from orderbook.cli.match.matcher import InvalidLine
from support.cli.run import run

ASK = {"pair": "A/B", "side": "ask", "price": 9, "quantity": 4}
ORDER = (None, "A/B", book.Side.ASK, 9, 4)
TRANSFER = {"trader": "bob", "asset": "A", "reference": "r", "time_ms": 2}


@pytest.mark.parametrize(
    ("op", "keys", "command"),
    [
        (
            "place",
            {**ASK, "display": 2, "trailing_bps": 7},
            book.PlaceOrder(book.Order(*ORDER, display=2, trailing_bps=7)),
        ),
        ("oco", {**ASK, "trigger_price": 5, "stop_limit_price": 3}, book.PlaceOco(book.Order(*ORDER), 5, 3)),
        ("amend", {"client_order_id": "7", "price": 3}, book.AmendOrder("7", 3)),
        ("cancel", {"client_order_id": 7}, book.CancelOrder(INVALID)),
        ("cancel", {"id": "7"}, book.CancelOrder("7")),
        ("cancel", {"id": 7, "trader": ""}, book.CancelOrder(7, trader=INVALID)),
        ("cancel", {"id": 7, "unless_filled": 0}, book.CancelOrder(7, unless_filled=INVALID)),
        ("cancel_all", {"trader": "bob", "pair": "A/B"}, book.CancelAll("bob", "A/B")),
        ("change_pair", {"pair": "A/B", "max_value": "8"}, book.ChangePair("A/B", max_value=8)),
        ("deposit", {**TRANSFER, "amount": "1.5"}, book.Deposit("r", 2, "bob", "A", INVALID)),
        ("request_withdrawal", {**TRANSFER, "amount": 2**61}, book.RequestWithdrawal("r", 2, "bob", "A", 2**61)),
        ("void_withdrawal", {"reference": "r", "reason": "why"}, book.VoidWithdrawal("r", "why")),
        ("suspend", {"trader": "bob", "cancel": True}, book.Suspend("bob", cancel=True)),
        ("reinstate", {"trader": "bob"}, book.Reinstate("bob")),
    ],
)
def test_each_key_reaches_its_field(op: str, keys: dict[str, Any], command: book.Command) -> None:
    [line] = read_json_lines([json.dumps({"op": op, **keys}).encode()])
    assert line.row == command.encoded()


@pytest.mark.parametrize("program", ["match", "replay"])
@pytest.mark.parametrize(
    "typo",
    [
        {"op": "place", **ASK, "triger_price": 5},
        {"op": "oco", **ASK, "triger_price": 5},
        {"op": "oco", "order": ASK | {"triger_price": 5}, "trigger_price": 5},
    ],
)
def test_a_file_with_an_unknown_key_is_refused_before_its_first_line(
    tmp_path: Path, program: str, typo: dict[str, Any]
) -> None:
    """No group runs here, so ``replay`` can report the line only before it connects."""
    file, events = tmp_path / "orders.jsonl", tmp_path / "events.jsonl"
    file.write_text(f"{json.dumps({'op': 'place', **ASK})}\n{json.dumps(typo)}\n")
    result = run(program, file, "--events", events)
    assert result.exit_code == 2
    assert 'line 2: unknown key "triger_price"; did you mean "trigger_price"?' in result.output
    assert not events.exists()


def test_a_replay_with_a_command_that_is_too_large_is_refused_before_its_first_line(tmp_path: Path) -> None:
    file, wide = tmp_path / "orders.jsonl", "\U0001f600" * 256
    lines = [{"op": "place", **ASK}, {"op": "place", **ASK, "pair": wide, "trader": wide}]
    file.write_text("".join(f"{json.dumps(line)}\n" for line in lines))
    result = run("replay", file)
    assert (result.exit_code, "line 2: a command can have at most" in result.output) == (2, True)


def test_a_cancel_names_its_order_once() -> None:
    with pytest.raises(InvalidLine, match='either "id" or "client_order_id"'):
        list(read_json_lines([b'{"op":"cancel","id":1,"client_order_id":"x"}']))
