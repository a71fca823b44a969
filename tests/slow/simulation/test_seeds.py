"""The seeds after those of the quick tier. A failure prints the seed and the command that repeats it."""

import pytest

from support.simulation.small_worlds import run


@pytest.mark.parametrize("seed", range(20, 200))
def test_every_invariant_holds_and_every_answer_is_correct(seed):
    run(seed)
