"""The simulator finds each planted bug within the stated number of seeds."""

from pathlib import Path

import pytest

from simulation.bugs import BUGS, row_of
from simulation.world import World


@pytest.mark.parametrize("bug", BUGS, ids=lambda bug: bug.__name__)
def test_the_simulator_finds(bug, monkeypatch):
    bug(monkeypatch)
    for tried, world in enumerate(BUGS[bug].worlds(), 1):
        try:
            world.run()
        except Exception as error:  # noqa: BLE001 - any failure counts
            print(f"found after {tried} seeds: {error!r:.200}")
            monkeypatch.undo()
            World(world.seed, world.schedule, world.shape).run()  # the failure must be caused by the bug
            return
    pytest.fail(f"not found within {BUGS[bug].seeds} seeds")


def test_the_table_in_the_docs_lists_all_bugs():
    text = (Path(__file__).parents[2] / "docs" / "reliability.md").read_text()
    for bug in BUGS:
        assert any(line.startswith(row_of(bug)) for line in text.splitlines())
    assert sum(text.count(f"| {seeds} |") for seeds in {hunt.seeds for hunt in BUGS.values()}) == len(BUGS)
