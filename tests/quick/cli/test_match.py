"""``orderbook match`` executes a command file with the matching engine."""

import json
import re
from pathlib import Path
from typing import Any

import pytest

from support.cli.run import json_lines, run

TUTORIAL = """\
{"op":"place","id":1,"pair":"ETH/USDC","side":"ask","price":300000,"quantity":10,"trader":"alice"}
{"op":"place","id":2,"pair":"ETH/USDC","side":"ask","price":301000,"quantity":5,"trader":"alice"}
{"op":"place","id":3,"pair":"ETH/USDC","side":"bid","price":299000,"quantity":8,"trader":"bob"}
{"op":"place","id":4,"pair":"ETH/USDC","side":"bid","price":300500,"quantity":15,"trader":"bob"}
"""


def match(tmp_path: Path, text: str, *options: object) -> tuple[list[dict[str, Any]], dict[str, Any]]:
    """Execute a valid file, and return its events and the final book."""
    file, events, book = tmp_path / "in.jsonl", tmp_path / "events.jsonl", tmp_path / "book.json"
    file.write_text(text)
    result = run("match", file, "--events", events, "--book", book, *options)
    assert result.exit_code == 0, result.output
    return json_lines(events), json.loads(book.read_text())


def rejections(events: list[dict[str, Any]]) -> list[tuple[int, str]]:
    return [(event["line"], event["reason"]) for event in events if event["event"] == "rejected"]


def test_the_orders_of_the_tutorial_match(tmp_path: Path) -> None:
    events, book = match(tmp_path, TUTORIAL)
    assert [event["event"] for event in events] == ["accepted"] * 4 + ["fill"]
    fill = events[-1]
    assert fill | {
        "event": "fill", "line": 4, "sequence": [4, 1], "bid_order_id": 4, "ask_order_id": 1, "pair": "ETH/USDC",
        "price": 300000, "quantity": 10, "taker_side": "bid",
    } == fill  # fmt: skip
    assert book == {"ETH/USDC": {"bids": [[300500, 5, 1], [299000, 8, 1]], "asks": [[301000, 5, 1]]}}


def test_a_large_order_is_finished_before_the_next_line(tmp_path: Path) -> None:
    line = '{"op":"place","pair":"A/B","side":"%s","price":10,"quantity":%d,"trader":"x"}\n'
    events, book = match(tmp_path, line % ("ask", 1) * 11_000 + line % ("bid", 11_000) + line % ("bid", 7))
    assert [event["line"] for event in events if event["event"] == "fill"] == [11_001] * 11_000
    assert book == {"A/B": {"bids": [[10, 7, 1]], "asks": []}}


def test_order_options_cancels_and_amends_are_executed(tmp_path: Path) -> None:
    lines = [
        '{"op":"place","id":1,"pair":"A/B","side":"ask","price":10,"quantity":9,"trader":"x","tif":"gtd","expires":2000}',
        '{"op":"amend","id":1,"quantity":7}',
        '{"op":"cancel","id":1,"quantity":2,"trader":"x"}',
        '{"op":"place","id":2,"pair":"A/B","side":"bid","price":10,"quantity":1,"trader":"y","post_only":true}',
        '{"op":"place","id":3,"pair":"A/B","side":"bid","quantity":1,"trader":"y","type":"market"}',
        '{"op":"place","id":4,"pair":"A/B","side":"bid","price":10,"quantity":1,"trader":"x","self_trade":"cancel_newest"}',
        '{"t":2.0,"op":"place","id":5,"pair":"A/B","side":"bid","price":10,"quantity":1,"trader":"y","tif":"ioc"}',
    ]
    events, book = match(tmp_path, "\n".join(lines))
    assert [(event["line"], event["event"], event["sequence"][1]) for event in events] == [
        (1, "accepted", 0), (2, "amended", 0), (3, "cancelled", 0), (4, "rejected", 0), (5, "accepted", 0),
        (5, "fill", 1), (6, "accepted", 0), (6, "cancelled", 1), (7, "expired", 0), (7, "accepted", 1),
        (7, "cancelled", 2),
    ]  # fmt: skip
    assert rejections(events) == [(4, "would_cross")]
    assert book == {"A/B": {"bids": [], "asks": []}}


def place(**changes: Any) -> str:
    row = {"op": "place", "id": 1, "pair": "A/B", "side": "bid", "price": 10, "quantity": 5, "trader": "x"} | changes
    return json.dumps({key: value for key, value in row.items() if value is not ...})


@pytest.mark.parametrize(
    ("line", "reason"),
    [
        (place(quantity=-1), "invalid_quantity"),
        (place(quantity=0), "invalid_quantity"),
        (place(quantity=1.5), "invalid_quantity"),
        (place(quantity=5.0), "invalid_quantity"),
        (place(quantity="5"), "invalid_quantity"),
        (place(quantity=True), "invalid_quantity"),
        (place(quantity=...), "invalid_quantity"),
        (place(quantity=2**53), "invalid_quantity"),
        (place(quantity=10**40), "invalid_quantity"),
        (place(price=...), "invalid_price"),
        (place(price=0), "invalid_price"),
        (place(price=[1]), "invalid_price"),
        (place(type="market"), "invalid_price"),
        (place(id=2**52), "invalid_id"),
        (place(id="1"), "invalid_id"),
        (place(id=-(2**70)), "invalid_id"),
        (place(side="buy"), "invalid_side"),
        (place(side="BID"), "invalid_side"),
        (place(side=...), "invalid_side"),
        (place(type="stop"), "invalid_type"),
        (place(tif="day"), "invalid_time_in_force"),
        (place(tif=1), "invalid_time_in_force"),
        (place(post_only="yes"), "invalid_post_only"),
        (place(self_trade="never"), "invalid_self_trade"),
        (place(trader=""), "invalid_trader"),
        (place(trader={}), "invalid_trader"),
        (place(trader="\ud800"), "invalid_trader"),
        (place(pair=...), "invalid_pair"),
        (place(pair="AB"), "unknown_pair"),
        ('{"op":"cancel"}', "invalid_id"),
        ('{"op":"cancel","id":1}', "unknown_order"),
        ('{"op":"amend","id":1,"quantity":2}', "unknown_order"),
    ],
)
def test_an_invalid_value_rejects_the_command_and_the_run_continues(tmp_path: Path, line: str, reason: str) -> None:
    events, _ = match(tmp_path, f"{line}\n{place(id=7)}\n")
    assert rejections(events) == [(1, reason)]
    assert (events[-1]["event"], events[-1]["line"]) == ("accepted", 2)


@pytest.mark.parametrize(
    "line",
    [
        "",
        "nonsense",
        "[]",
        "5",
        "null",
        '"place"',
        "{}",
        '{"op":"buy"}',
        '{"op":7}',
        '{"op":["place"]}',
        "{",
        "[" * 99_999,
        '{"op":"place"} x',
        place()[:-1] + ',"quantity":1000}',
        place(t="5"),
        place(t=-1),
        place(t=1e999),
        place(timeInForce="ioc"),
        place(**{"post-only": True}),
        "\ufeff{}",
        "1" * 5_000,
    ],
)
def test_an_invalid_line_is_named_and_prevents_the_run(tmp_path: Path, line: str) -> None:
    file = tmp_path / "in.jsonl"
    file.write_text(f"{place()}\n{place(id=2)}\n{line}\n{place(id=3)}\n")
    result = run("match", file, "--events", tmp_path / "events")
    assert result.exit_code == 2
    assert "line 3" in result.stderr
    assert not (tmp_path / "events").exists()
    piped = run("match", "-", "--events", tmp_path / "events", stdin=file.read_bytes())  # it can be read only once
    assert (piped.exit_code, "line 3" in piped.stderr) == (2, True)
    assert [event["line"] for event in json_lines(tmp_path / "events")] == [1, 2]


@pytest.mark.parametrize(
    ("line", "problem"), [('{"op":"place","id":1', "',' delimiter, at character 21"), ("", "value, at")]
)
def test_a_json_error_names_its_place_in_the_line(line: str, problem: str) -> None:
    printed = run("match", "-", stdin=f"{place()}\n{line}\n".encode()).stderr
    assert f"line 2: invalid JSON: Expecting {problem}" in printed and printed.count("line") == 1


def test_invalid_utf_8_ends_the_run(tmp_path: Path) -> None:
    file = tmp_path / "in.jsonl"
    file.write_bytes(b'{"op":"place","trader":"\xff"}\n')
    result = run("match", file)
    assert (result.exit_code, "line 1" in result.stderr) == (2, True)


def test_expired_orders_are_reported_also_by_a_line_with_a_new_pair(tmp_path: Path) -> None:
    lines = [
        '{"op":"place","id":1,"pair":"A/B","side":"bid","price":10,"quantity":9,"trader":"x","tif":"gtd","expires":1001}',
        '{"t":1.001,"op":"place","id":2,"pair":"C/D","side":"bid","price":10,"quantity":7,"trader":"x"}',
    ]
    events, book = match(tmp_path, "\n".join(lines))
    assert [(event["line"], event["event"]) for event in events] == [(1, "accepted"), (2, "expired"), (2, "accepted")]
    assert book["A/B"]["bids"] == []


def test_a_time_may_be_null_and_a_text_may_have_a_colon(tmp_path: Path) -> None:
    events, _ = match(tmp_path, place(t=None, client_order_id="a:b"))
    assert [event["event"] for event in events] == ["accepted", "report"]
    assert events[1]["client_order_id"] == "a:b"


@pytest.mark.parametrize("op", ["halt_pair", "resume_pair", "delist_pair"])
def test_only_an_order_defines_its_pair(tmp_path: Path, op: str) -> None:
    events, book = match(tmp_path, json.dumps({"op": op, "pair": "ETH/USDT"}))
    assert (rejections(events), book) == ([(1, "unknown_pair")], {})


def test_time_does_not_go_back(tmp_path: Path) -> None:
    lines = [place(id=1, t=2), place(id=2, t=1, tif="gtd", expires=1500)]
    events, _ = match(tmp_path, "\n".join(lines))
    assert rejections(events) == [(2, "expiry_passed")]


def test_with_instruments_only_their_pairs_are_traded(tmp_path: Path) -> None:
    instruments = tmp_path / "instruments.json"
    instruments.write_text('{"A/B":{"tick":"0.01","lot":"0.001"}}')
    events, book = match(tmp_path, f"{place()}\n{place(id=2, pair='C/D')}\n", "--instruments", instruments)
    assert rejections(events) == [(2, "unknown_pair")]
    assert list(book) == ["A/B"]


@pytest.mark.parametrize(
    "text",
    [
        "",
        "[]",
        '{"A/B":1}',
        '{"A/B":{"tick":"1"}}',
        '{"A/B":{"tick":0.01,"lot":"1"}}',
        '{"AB":{"tick":"1","lot":"1"}}',
        '{"A/B":{"tick":"-1","lot":"1"}}',
    ],
)
def test_invalid_instruments_are_rejected(tmp_path: Path, text: str) -> None:
    file, instruments = tmp_path / "in.jsonl", tmp_path / "instruments.json"
    file.write_text(place())
    instruments.write_text(text)
    assert run("match", file, "--instruments", instruments).exit_code == 2


def test_a_missing_file(tmp_path: Path) -> None:
    result = run("match", tmp_path / "nothing")
    assert (result.exit_code, "nothing" in result.stderr) == (2, True)


def test_standard_input_and_output() -> None:
    result = run("match", "-", "--book", "-", "--json", stdin=TUTORIAL.encode())
    assert result.exit_code == 0
    assert json.loads(result.stdout) == {
        "ETH/USDC": {"bids": [[300500, 5, 1], [299000, 8, 1]], "asks": [[301000, 5, 1]]}
    }
    assert json.loads(result.stderr)["events"] == {"accepted": 4, "fill": 1}


def test_the_summary_is_printed_to_standard_output(tmp_path: Path) -> None:
    result = run("match", "-", stdin=TUTORIAL.encode())
    assert result.stdout.startswith("4 commands: 4 accepted, 1 fill; state hash ")


def test_the_same_file_gives_the_same_hash() -> None:
    hashes = {json.loads(run("match", "-", "--json", stdin=TUTORIAL.encode()).stdout)["state_hash"] for _ in range(2)}
    assert len(hashes) == 1


def test_time_in_force_has_two_names(tmp_path: Path) -> None:
    order = '{"op":"place","id":%d,"pair":"A/B","side":"bid","price":10,"quantity":1,"trader":"x",%s}'
    keys = [
        '"tif":"ioc"',
        '"time_in_force":"ioc"',
        '"tif":"ioc","time_in_force":"ioc"',
        '"tif":null,"time_in_force":"ioc"',
    ]
    events, book = match(tmp_path, "\n".join(order % (number, key) for number, key in enumerate(keys, start=1)))
    assert [event["event"] for event in events] == ["accepted", "cancelled"] * len(keys)
    assert book == {"A/B": {"bids": [], "asks": []}}
    result = run("match", "-", stdin=(order % (1, '"tif":"gtc","time_in_force":"ioc"')).encode())
    assert result.exit_code == 2
    assert 'line 1: "tif" and "time_in_force" mean the same and have different values' in result.stderr


@pytest.mark.parametrize("command", ["match", "replay"])
def test_help_names_the_keys_of_a_line(command: str) -> None:
    assert {"time_in_force", "post_only", "self_trade"} <= set(re.findall(r"\w+", run(command, "--help").output))
