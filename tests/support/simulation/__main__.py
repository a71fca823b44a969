"""Run many seeds, or repeat one: ``PYTHONPATH=node:tests python -m support.simulation --seeds 0-999``.

--seed N        run one seed; if it fails, print the end of its trace
--minimise      with --seed: remove faults as long as the run still fails with the same type of error
--faults 0,4,7  inject only these faults of the seed's schedule
--coverage      with --seeds: report the line and branch coverage of the product
--seeds A-B     run many seeds on all cores, minimise the first failures, and print a summary

From the seed 1000000000 on, groups write an archive (``archive_world``). From 2000000000 on, they take over
from each other while a wallet pays out (``money``). From 3000000000 on, FIX clients trade (``fix``).
"""

from __future__ import annotations

import argparse
import logging
import os
import sys
import time
import traceback
from collections import Counter
from collections.abc import Iterator
from concurrent.futures import ProcessPoolExecutor
from typing import NamedTuple

from support.simulation.archive_world import world_of
from support.simulation.minimise import Minimised, minimised
from support.simulation.schedule import draw_schedule
from support.simulation.world import Report, draw_shape

SHOWN_LINES = 80
PROGRESS_EVERY = 100  # seeds
MINIMISED = 3  # number of failing seeds that a long run minimises


class Outcome(NamedTuple):
    seed: int
    report: Report | None
    failure: str  # empty if the run passed


def try_seed(seed: int) -> Outcome:
    try:
        return Outcome(seed, world_of(seed).run(), "")
    except Exception as error:  # noqa: BLE001 - any error is a failure of the seed
        return Outcome(seed, None, f"{type(error).__name__}: {error}")


def repeat_command(seed: int) -> str:
    return f"PYTHONPATH=node:tests python -m support.simulation --seed {seed}"


def run_one(seed: int, numbers: list[int] | None, lines: int) -> int:
    schedule = draw_schedule(seed, draw_shape(seed).seconds)
    faults = schedule if numbers is None else [schedule[number] for number in numbers]
    world = world_of(seed, faults)
    try:
        report = world.run()
    except Exception as error:  # noqa: BLE001
        for at, source, what in list(world.scheduler.lines)[-lines:]:
            print(f"{at:9.4f}  {source:10}  {what}")
        traceback.print_exception(error)
        print(f"seed {seed} fails; again: {repeat_command(seed)}")
        return 1
    print(f"seed {seed}: {report.steps} steps, {report.virtual_seconds:.1f} virtual s, trace {report.digest}")
    print(f"  {_describe(report.counts)}\n  faults: {_describe(report.faults)}")
    print(f"  commands: {_describe(report.commands)}\n  entries: {_describe(report.entries)}")
    print(f"  events: {_describe(report.events) or 'none'}")
    return 0


def minimise(seed: int) -> int:
    found = minimised(seed)
    if found is None:
        print(f"seed {seed} doesn't fail")
        return 0
    _print_minimised(found)
    return 1


def _print_minimised(found: Minimised) -> None:
    for number, fault in found.faults:
        print(f"{number:4}  {fault.at:9.4f}  {fault.kind}")
    numbers = ",".join(str(number) for number, _ in found.faults)
    command = repeat_command(found.seed) + (f" --faults {numbers}" if numbers else " --faults none")
    print(f"{found.failure}; {len(found.faults)} faults are enough; again: {command}", flush=True)


class Total:
    """The summed statistics of many runs."""

    def __init__(self) -> None:
        self.failures: list[Outcome] = []
        self.faults: Counter[str] = Counter()
        self.counts: Counter[str] = Counter()
        self.commands: Counter[str] = Counter()
        self.entries: Counter[str] = Counter()
        self.events: Counter[str] = Counter()
        self.hours = 0.0
        self.steps = 0
        self.seeds = 0
        self._began = time.monotonic()

    def add(self, outcome: Outcome) -> None:
        self.seeds += 1
        if outcome.report is None:
            self.failures.append(outcome)
            return
        self.faults += outcome.report.faults
        self.counts += outcome.report.counts
        self.commands += outcome.report.commands
        self.entries += outcome.report.entries
        self.events += outcome.report.events
        self.hours += outcome.report.virtual_seconds / 3600
        self.steps += outcome.report.steps

    def line(self) -> str:
        took = time.monotonic() - self._began
        return (
            f"{self.seeds} seeds, {len(self.failures)} failures, {self.hours:.1f} simulated hours, "
            f"{self.steps} steps in {took:.0f} s ({self.steps / took:.0f} steps/s)"
        )


def run_many(first: int, last: int, processes: int) -> int:
    total = Total()
    for outcome in _outcomes(first, last, processes):
        total.add(outcome)
        if outcome.report is None:
            print(f"seed {outcome.seed} fails: {outcome.failure}\n  again: {repeat_command(outcome.seed)}", flush=True)
        if total.seeds % PROGRESS_EVERY == 0:
            print(total.line(), flush=True)
    summary = total.line()
    for outcome in total.failures[:MINIMISED]:
        minimise(outcome.seed)
    print(f"faults: {_describe(total.faults)}\ncommands: {_describe(total.commands)}")
    print(f"entries: {_describe(total.entries)}\nevents of books: {_describe(total.events)}")
    print(f"{_describe(total.counts)}\n{summary}, on {processes} processes")
    return 1 if total.failures else 0


def cover(first: int, last: int, processes: int) -> int:
    from support.simulation.reached import reached, table  # `make test` does not install coverage.py

    files, failed = reached(first, last, processes)
    print(table(files))
    return 1 if failed else 0


def _outcomes(first: int, last: int, processes: int) -> Iterator[Outcome]:
    seeds = range(first, last + 1)
    if processes == 1:
        yield from map(try_seed, seeds)
        return
    with ProcessPoolExecutor(processes) as pool:
        yield from pool.map(try_seed, seeds, chunksize=5)


def _describe(counter: Counter[str]) -> str:
    return ", ".join(f"{name} {number}" for name, number in sorted(counter.items()))


def _range_of(text: str) -> tuple[int, int]:
    first, _, last = text.partition("-")
    return int(first), int(last or first)


def _numbers_of(text: str) -> list[int]:
    return [] if text == "none" else [int(number) for number in text.split(",")]


def main() -> int:
    parser = argparse.ArgumentParser(prog="simulation", description=__doc__.split("\n", 1)[0])
    which = parser.add_mutually_exclusive_group(required=True)
    which.add_argument("--seed", type=int)
    which.add_argument("--seeds", metavar="A-B", type=_range_of)
    parser.add_argument("--faults", type=_numbers_of, help="comma-separated numbers of faults, or none")
    parser.add_argument("--coverage", action="store_true")
    parser.add_argument("--minimise", action="store_true")
    parser.add_argument("--lines", type=int, default=SHOWN_LINES, help="number of trace lines to print")
    parser.add_argument("--processes", type=int, default=os.cpu_count() or 1)
    options = parser.parse_args()
    logging.getLogger("raftgroup.network").setLevel(logging.ERROR)  # the faults cause many warnings
    logging.getLogger("raftgroup.archive").setLevel(logging.CRITICAL)
    if options.seeds is not None and options.coverage:
        return cover(*options.seeds, options.processes)
    if options.seeds is not None:
        return run_many(*options.seeds, options.processes)
    if options.minimise:
        return minimise(options.seed)
    return run_one(options.seed, options.faults, options.lines)


if __name__ == "__main__":
    sys.exit(main())
