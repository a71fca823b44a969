"""Reduces the schedule of a failing seed to the faults that the failure needs (Zeller's delta debugging).

Parts of the schedule are removed, the larger ones first, as long as the run still fails with an error of the same type.
The number of runs is limited, so the result may not be minimal.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import NamedTuple

from support.simulation.archive_world import world_of
from support.simulation.schedule import Fault, draw_schedule
from support.simulation.world import draw_shape

RUNS = 200


class Minimised(NamedTuple):
    """``faults`` holds each remaining fault with its position in the seed's schedule."""

    seed: int
    faults: list[tuple[int, Fault]]
    failure: str


def minimised(seed: int, runs: int = RUNS) -> Minimised | None:
    """Minimise the faults of a seed. Return None if the seed doesn't fail."""
    schedule = draw_schedule(seed, draw_shape(seed).seconds)
    everything = list(range(len(schedule)))

    def failure(numbers: list[int]) -> Exception | None:
        try:
            world_of(seed, [schedule[number] for number in numbers]).run()
        except Exception as error:  # noqa: BLE001 - any error is a failure of the seed
            return error
        return None

    first = failure(everything)
    if first is None:
        return None
    kept = fewest(everything, lambda numbers: type(failure(numbers)) is type(first), runs)
    return Minimised(seed, [(number, schedule[number]) for number in kept], f"{type(first).__name__}: {first}")


def fewest(items: list[int], fails: Callable[[list[int]], bool], runs: int) -> list[int]:
    """Return a small subset of ``items`` for which ``fails`` is true, with at most ``runs`` calls."""
    kept = list(items)
    size = len(kept)
    while size and runs > 0:
        start = 0
        while start < len(kept) and runs > 0:
            fewer = kept[:start] + kept[start + size :]
            runs -= 1
            if fails(fewer):
                kept = fewer
            else:
                start += size
        size //= 2
    return kept
