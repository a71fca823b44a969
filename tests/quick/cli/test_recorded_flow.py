"""``match`` reproduces the book and the trades of two real exchanges.

The data is in the directory that the variable RECORDED_FLOW names.
"""

import json
from pathlib import Path
from typing import Any

import pytest

from support.cli.run import json_lines, run
from support.paths import RECORDED_FLOW, needs_recorded_flow

pytestmark = needs_recorded_flow


@pytest.mark.parametrize(("feed", "trades"), [("coinbase", 97), ("independent-reserve", 0)])
def test_book_and_trades_match_the_exchange(tmp_path: Path, feed: str, trades: int) -> None:
    events, book = tmp_path / "events.jsonl", tmp_path / "book.json"
    instruments = RECORDED_FLOW / f"{feed}.instruments.json"
    result = run(
        "match", RECORDED_FLOW / f"{feed}.jsonl", "--instruments", instruments, "--events", events, "--book", book
    )  # fmt: skip
    assert result.exit_code == 0, result.output
    expected = json.loads((RECORDED_FLOW / f"{feed}.expected.json").read_text())
    produced = json_lines(events)
    fills = [event for event in produced if event["event"] == "fill"]
    assert [[fill["pair"], fill["price"], fill["quantity"], fill["taker_side"]] for fill in fills] == expected["fills"]
    assert len(fills) == trades
    assert not [event for event in produced if event["event"] == "rejected"]
    assert {pair: sides(levels) for pair, levels in json.loads(book.read_text()).items()} == {
        pair: sides(levels) for pair, levels in expected["book"].items()
    }


def sides(book: dict[str, Any]) -> dict[str, list[list[int]]]:
    """Price and quantity of each level, best first."""
    return {side: [level[:2] for level in book[side]] for side in ("bids", "asks")}
