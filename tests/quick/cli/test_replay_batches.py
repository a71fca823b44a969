"""Dividing a command file into the same batches each time."""

from typing import Any

import pytest
from hypothesis import given
from hypothesis import strategies as st

from orderbook.book import DefinePair, PairSpec
from orderbook.book.messages import constants as c
from orderbook.book.messages.codec import decode_commands, holds_commands
from orderbook.cli.match.matcher import InvalidLine, Line
from orderbook.cli.replay.batches import NO_LINE, Batch, BatchLimits, divide
from raftgroup.sessions.envelope import MAX_BODY_BYTES


def place(number: int, pair: str | None = "A/B", time_ms: int | None = None, trader: str = "bob") -> Line:
    return Line(number, time_ms, (c.PLACE, number, pair, c.BID, 100, 1, trader), pair)


def rows(batches: list[Batch]) -> list[Any]:
    return [row for batch in batches for row in decode_commands(batch.body) or ()]


lines = st.lists(
    st.tuples(st.sampled_from(["A/B", "C/D", "E/F", None]), st.none() | st.integers(0, 500)), max_size=60
).map(lambda drawn: [place(number, pair, time_ms) for number, (pair, time_ms) in enumerate(drawn, start=1)])
all_limits = st.builds(BatchLimits, st.integers(1, 20), st.sampled_from([0, 1, 10, 100]))
pairs = st.none() | st.just([PairSpec("A/B", "0.01", "0.1"), PairSpec("C/D")])


@given(lines, pairs, all_limits)
def test_batches_contain_every_line_once_and_in_order(
    lines: list[Line], pairs: list[PairSpec] | None, limits: BatchLimits
) -> None:
    batches = list(divide(lines, pairs, limits))
    assert batches == list(divide(lines, pairs, limits))
    assert [number for batch in batches for number in batch.lines if number] == [line.number for line in lines]
    assert [row for row in rows(batches) if row[0] == c.PLACE] == [line.row for line in lines]
    following = 1
    for batch in batches:
        assert batch.first == following
        assert len(decode_commands(batch.body) or ()) == len(batch.lines) <= limits.commands
        following = batch.last + 1


@given(lines, all_limits)
def test_a_pair_is_defined_before_the_line_that_first_names_it(lines: list[Line], limits: BatchLimits) -> None:
    known = set()
    for row in rows(list(divide(lines, None, limits))):
        if row[0] == c.DEFINE_PAIR:
            assert row[1] not in known
            known.add(row[1])
        else:
            assert row[2] is None or row[2] in known


def test_known_pairs_are_defined_by_a_preamble() -> None:
    first, second = divide([place(1), place(2)], [PairSpec("A/B", "0.01")], BatchLimits(100))
    assert first.is_preamble and first.lines == [NO_LINE]
    assert rows([first]) == [DefinePair(PairSpec("A/B", "0.01", revision=0)).encoded()]
    assert second.lines == [1, 2] and not second.is_preamble


def test_without_known_pairs_there_is_no_preamble() -> None:
    [batch] = divide([place(1)], None, BatchLimits(100))
    assert batch.lines == [NO_LINE, 1] and not batch.is_preamble


def test_no_batch_spans_two_slices_of_time() -> None:
    lines = [place(n, time_ms=time) for n, time in enumerate([0, 9, 10, 11, 25], start=1)]
    found = [batch.lines for batch in divide(lines, [], BatchLimits(100, slice_ms=10))]
    assert found == [[1, 2], [3, 4], [5]]


def test_a_batch_fits_into_a_log_entry() -> None:
    lines = [place(n, trader="x" * 900) for n in range(1, 2001)]
    batches = list(divide(lines, [], BatchLimits(4096)))
    assert len(batches) == 2
    assert all(len(batch.body) <= MAX_BODY_BYTES for batch in batches)


def test_very_long_text_is_shortened_and_still_too_long() -> None:
    [batch] = divide([place(1, trader="x" * 5_000_000)], [], BatchLimits(10))
    assert len(batch.body) < 2000
    assert len(rows([batch])[0][6]) > c.MAX_TRADER


@pytest.mark.parametrize("pair", ["A/B", "\U0001f600" * 1000], ids=["trader", "pair and trader"])
def test_a_node_accepts_the_batch_of_a_long_text_with_wide_characters(pair: str) -> None:
    batches = list(divide([place(1, pair, trader="\U0001f600" * 1000)], None, BatchLimits(1)))
    assert all(holds_commands(batch.body, 1) for batch in batches)
    assert len(rows(batches)[-1][6]) > c.MAX_TRADER


def test_a_line_that_no_node_would_accept_is_named() -> None:
    name = "\U0001f600" * 256
    with pytest.raises(InvalidLine, match="line 7: a command can have at most 2048 bytes"):
        list(divide([place(7, name, trader=name)], None, BatchLimits(1)))
