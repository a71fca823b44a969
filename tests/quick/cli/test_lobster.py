"""Reading LOBSTER message files."""

import json
from collections import Counter
from pathlib import Path
from typing import Any

import pytest

from orderbook.cli.match.lobster import pair_of, read_lobster
from support.cli.run import json_lines, run

MESSAGES = """\
34200.017,5,0,1,2238200,-1
34200.100,1,11,18,2238100,1
34200.189,1,12,21,2238100,1
34200.190,1,13,20,2239600,-1
34200.200,2,12,1,2238100,1
34200.250,4,11,18,2238100,1
34200.260,4,12,5,2238100,1
34200.270,4,99,5,2238100,1
34200.280,3,13,20,2239600,-1
34200.290,3,98,20,2239600,-1
34200.300,6,0,100,2238000,1
34200.400,7,0,0,-1,-1
34200.410,1,14,1,2238000,1
34200.500,7,0,0,0,-1
34200.600,7,0,0,1,-1
34200.700,1,15,7,2238000,1
"""


def test_messages_produce_the_expected_book(tmp_path: Path) -> None:
    file, events, book = tmp_path / "AAPL_2012-06-21_34200000_message_1.csv", tmp_path / "events", tmp_path / "book"
    file.write_text(MESSAGES)
    result = run("match", file, "--format", "lobster", "--events", events, "--book", book)
    assert result.exit_code == 0, result.output
    assert json.loads(book.read_text()) == {"AAPL/USD": {"bids": [[2238100, 15, 1], [2238000, 7, 1]], "asks": []}}
    produced = json_lines(events)
    fills = [(event["bid_order_id"], event["quantity"]) for event in produced if event["event"] == "fill"]
    assert fills == [(11, 18), (12, 5)]
    rejected = [(event["line"], event["reason"]) for event in produced if event["event"] == "rejected"]
    assert rejected == [(10, "unknown_order"), (13, "pair_halted")]
    assert result.stdout.splitlines()[1:] == [
        "executions of orders that the file did not place (skipped): 1",
        "executions of hidden orders (skipped): 1",
        "cross trades (skipped): 1",
    ]


def test_an_execution_of_an_unknown_order_is_skipped() -> None:
    rows = [line.row for line in read_lobster([b"1.0,4,99,5,2238100,1\n"], "A/USD", Counter())]
    assert rows == []


def matched(tmp_path: Path, *messages: str) -> tuple[Any, Any, list[dict[str, Any]]]:
    """Match messages after two asks of 100 shares at 500. Return the book, the deviations and the events."""
    file, events, book = tmp_path / "A_message.csv", tmp_path / "events", tmp_path / "book"
    file.write_text("".join(f"34200.1,{one}\n" for one in ("1,101,100,500,-1", "1,102,100,500,-1", *messages)))
    result = run("match", file, "--format", "lobster", "--events", events, "--book", book, "--json")
    assert result.exit_code == 0, result.output
    return json.loads(book.read_text())["A/USD"], json.loads(result.stdout)["deviations"], json_lines(events)


@pytest.mark.parametrize(
    ("messages", "asks", "fills"),
    [
        (["4,102,40,500,-1", "4,101,100,500,-1"], [[500, 60, 1]], [101]),
        (["4,102,100,500,-1"], [[500, 100, 1]], []),
        (["4,101,150,500,-1", "4,102,1,500,-1"], [[500, 99, 1]], [102]),
        (["4,101,40,499,-1"], [[500, 160, 2]], []),
        (["1,103,9,501,-1", "4,103,4,501,-1"], [[500, 200, 2], [501, 5, 1]], []),
        (["7,0,0,-1,-1", "4,101,40,500,-1", "7,0,0,1,-1", "4,101,60,500,-1"], [[500, 100, 1]], [101]),
    ],
    ids=["second in its queue", "all of it", "too large", "another price", "behind a better price", "in a halt"],
)
def test_an_execution_out_of_turn_reduces_the_order_that_it_names(
    tmp_path: Path, messages: list[str], asks: list[list[int]], fills: list[int]
) -> None:
    book, deviations, events = matched(tmp_path, *messages)
    assert (book, deviations) == ({"bids": [], "asks": asks}, {"executions_out_of_turn": 1})
    assert [event["ask_order_id"] for event in events if event["event"] == "fill"] == fills


def test_a_new_order_cancels_the_stale_orders_that_it_crosses(tmp_path: Path) -> None:
    book, deviations, events = matched(tmp_path, "1,103,9,501,-1", "1,104,30,500,1")
    assert (book, deviations) == ({"bids": [[500, 30, 1]], "asks": [[501, 9, 1]]}, {"stale_orders": 2})
    assert [(event["event"], event["order_id"], event["sequence"]) for event in events[3:]] == [
        ("cancelled", 101, [4, 0]),
        ("cancelled", 102, [4, 1]),
        ("accepted", 104, [4, 2]),
    ]


def test_time_is_in_milliseconds_after_midnight() -> None:
    [line] = read_lobster([b"34200.189,1,12,21,2238100,-1\n"], "A/USD", Counter())
    assert line == (1, 34_200_189, (1, 12, "A/USD", 2, 2238100, 21, "lobster"), "A/USD")


@pytest.mark.parametrize(
    ("seconds", "milliseconds"),
    [("1.001", 1001), ("1.0019", 1001), ("34200.017459617", 34_200_017), ("1.9999999", 2000)],
)
def test_milliseconds_are_exact_despite_floats(seconds: str, milliseconds: int) -> None:
    [line] = read_lobster([f"{seconds},1,12,21,2238100,-1\n".encode()], "A/USD", Counter())
    assert line.time_ms == milliseconds


@pytest.mark.parametrize(
    "text",
    [
        "",
        "1.0,1,2,3",
        "x,1,2,3,4,5",
        "1.0,8,2,3,4,1",
        "1.0,1,a,3,4,1",
        "inf,1,2,3,4,1",
        "ü",
        f"1.0,1,{2**64},3,4,1",
        "1.0,1,1_0,3,4,1",
        "1.0,1, 5,3,4,1",
        "nan,1,5,3,4,1",
        "1.0,1,5,3,4,0",
    ],
)
def test_an_invalid_message_ends_the_run(tmp_path: Path, text: str) -> None:
    file = tmp_path / "MSFT_message.csv"
    file.write_text(f"1.0,1,2,3,4,1\n{text}\n")
    result = run("match", file, "--format", "lobster")
    assert (result.exit_code, "line 2" in result.stderr) == (2, True)


def test_the_pair_is_named_by_the_file() -> None:
    assert pair_of("AAPL_2012-06-21_message_10.csv").pair == "AAPL/USD"
    assert pair_of("amzn.csv").pair == "AMZN/USD"


@pytest.mark.parametrize(("name", "pair"), [("-", "STOCK/USD"), ("AAPL (1).csv", "AAPL/USD"), ("ü.csv", "STOCK/USD")])
def test_a_pipe_and_any_file_name_give_a_valid_pair(name: str, pair: str) -> None:
    assert pair_of(name).pair == pair


@pytest.mark.parametrize("row", ["5859400,200,5853300,18", "5859400,200,5853300,18,5859800,200,5853000,150"])
def test_the_error_for_the_order_book_file_names_the_right_file(tmp_path: Path, row: str) -> None:
    file = tmp_path / "AAPL_orderbook_1.csv"
    file.write_text(f"{row}\n")
    result = run("match", file, "--format", "lobster")
    assert (result.exit_code, "use the message file" in result.stderr) == (2, True)
