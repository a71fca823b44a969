"""The engine and the model of the rules agree on many long streams of commands, and hidden state stays hidden."""

import pytest

from support.book.streams import run_streams
from support.book.twins import run_twins


@pytest.mark.long
@pytest.mark.timeout(3600)
def test_many_long_streams_have_the_same_results() -> None:
    run_streams(range(100, 160), 1_000)


@pytest.mark.long
@pytest.mark.timeout(3600)
def test_many_books_that_differ_only_in_hidden_state_look_the_same() -> None:
    run_twins(range(100, 600), 200)
