"""The engine and the model of the rules agree on many long streams of commands."""

import pytest

from support.book.streams import run_streams


@pytest.mark.long
@pytest.mark.timeout(3600)
def test_many_long_streams_have_the_same_results() -> None:
    run_streams(range(100, 160), 1_000)
