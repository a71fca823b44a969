"""The directories that tests read."""

import os
from pathlib import Path

import pytest

ROOT = Path(__file__).resolve().parents[2]
RECORDED_FLOW = (ROOT / os.environ.get("RECORDED_FLOW", "recorded-flow")).resolve()  # not part of a checkout

needs_recorded_flow = pytest.mark.skipif(
    not (RECORDED_FLOW / "coinbase.jsonl").exists(), reason=f"no recorded flow in {RECORDED_FLOW} (set RECORDED_FLOW)"
)
needs_dev_full = pytest.mark.skipif(not Path("/dev/full").exists(), reason="needs the device /dev/full")
