"""Events, snapshots and hashes are equal under any hash seed, both compiled and interpreted."""

import os
import subprocess
import sys
from functools import cache

import pytest

from orderbook.book import FORM
from orderbook.book._compiled import OPTION
from support.paths import RECORDED_FLOW, ROOT

TESTS = ROOT / "tests"
RECORDED = RECORDED_FLOW / "coinbase.jsonl"

compiled_here = pytest.mark.skipif(
    FORM != "compiled", reason="the engine is not compiled here: no C compiler, or no make build"
)


@cache
def transcript(hash_seed: str, *options: str) -> list[str]:
    """Return the output of ``transcript.py``: the form, the fingerprint and the hashes."""
    flows = [str(RECORDED)] if RECORDED.exists() else []
    path = os.pathsep.join(str(folder) for folder in (ROOT / "node", TESTS))
    environment = {**os.environ, "PYTHONPATH": path, "PYTHONHASHSEED": hash_seed}
    command = [sys.executable, *options, "-m", "support.book.transcript", *flows]
    done = subprocess.run(command, check=True, capture_output=True, text=True, env=environment)
    return done.stdout.split()


def test_two_hash_seeds_give_the_same_results() -> None:
    assert transcript("1") == transcript("2")


@compiled_here
def test_the_compiled_and_the_interpreted_form_give_the_same_results() -> None:
    form, *compiled = transcript("1")
    other, *interpreted = transcript("1", "-X", OPTION)
    assert (form, other) == ("compiled", "interpreted")
    assert compiled == interpreted
