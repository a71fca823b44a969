"""How ``orderbook watch`` follows the feeds of a pair."""

from __future__ import annotations

from orderbook.book import Fill, Side
from orderbook.book.messages.levels import LevelChange
from orderbook.book.messages.queries import PairView
from orderbook.cli.watch.market_view import CHANGE_SHOWN_MS, NOTE_SHOWN_MS, Level, MarketView, Trade
from orderbook.client.pairs import Pair
from orderbook.protocol.market_data import BookDelta, BookSnapshot, Gap

PAIR = "A/B"


def view(depth: int = 10) -> MarketView:
    made = MarketView(Pair.of(PairView(PAIR, "0.5", "1", 0, 9, 1, 9, False)), depth)
    made.update(BookSnapshot((1, 0), PAIR, [(10, 4, 1), (9, 2, 2)], [(12, 5, 1)]), 0)
    return made


def fill(index: int, price: int) -> Fill:
    return Fill(1, 2, PAIR, price, 1, Side.BID, 0, 0, 0, "", "", index, sequence=(index, 0))


def test_totals_add_up_from_the_best_level() -> None:
    assert view().levels(Side.BID, 0) == [Level(10, 4, 1, 4, 0), Level(9, 2, 2, 6, 0)]
    assert view(depth=1).levels(Side.BID, 0) == [Level(10, 4, 1, 4, 0)]
    assert (view().best, view().spread) == ((10, 12), 2)


def test_a_change_is_marked_for_a_while() -> None:
    seen = view()
    changes = [LevelChange(PAIR, Side.BID, 10, -1, 0), LevelChange(PAIR, Side.ASK, 12, 3, 1)]
    seen.update(BookDelta((2, 0), 0, changes), 5000)
    assert seen.levels(Side.BID, 5000)[0] == Level(10, 3, 1, 3, -1)
    assert seen.levels(Side.ASK, 5000)[0] == Level(12, 8, 2, 8, 1)
    assert seen.levels(Side.BID, 5000 + CHANGE_SHOWN_MS)[0].moved == 0


def test_earlier_trades_follow_those_of_the_feed_without_duplicates() -> None:
    seen = view()
    seen.update(fill(7, 11), 0)
    seen.add_earlier_trades([Trade.of(fill(index, 10)) for index in (7, 6, 5)])
    seen.update(fill(7, 11), 0)
    seen.update(fill(8, 12), 0)
    assert [trade.sequence[0] for trade in seen.trades] == [8, 7, 6, 5]
    assert (seen.last, seen.last_move) == (Trade.of(fill(8, 12)), 1)


def test_a_gap_is_reported_for_a_while() -> None:
    seen = view()
    seen.update(Gap((5, 0), (9, 0)), 1000)
    seen.update(BookSnapshot((9, 0), PAIR, [], []), 2000)
    notes = [text for _, text in seen.notes(2000)]
    assert "reloaded" in notes[0] and "(9, 0)" in notes[1]
    assert seen.levels(Side.BID, 2000) == [], "the new snapshot replaces the old levels"
    assert seen.notes(2000 + NOTE_SHOWN_MS) == []


def test_the_time_of_the_disconnection_is_kept() -> None:
    seen = view()
    seen.set_connected(True, 1000)
    assert seen.disconnected_since_ms is None
    seen.set_connected(False, 2000)
    seen.set_connected(False, 3000)
    assert seen.disconnected_since_ms == 2000
    seen.set_connected(True, 4000)
    assert seen.disconnected_since_ms is None
