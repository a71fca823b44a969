"""A venue with a large book runs without a rejection, a leak or a stall. Run this on an idle machine, with ``-s``.

The load is that of ``orderbook bench``. These variables change the run:

    ENDURANCE_RATE      orders per second; by default half of the sustainable rate, which the test measures first
    ENDURANCE_MINUTES   by default 20. Memory is compared only from 15 minutes on, because logs and feeds fill before
    ORDERBOOK_*         settings of the nodes, such as ORDERBOOK_RAFT__SNAPSHOT_EVERY for a short run
"""

import asyncio
import json
import os
from pathlib import Path

import pytest
import uvloop
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from cryptography.hazmat.primitives.serialization import Encoding, NoEncryption, PrivateFormat

from orderbook.bench.venue import Load, Period, search, sustainable_rate
from orderbook.bench.venue_group import Venue, local_venue
from orderbook.server import loop_lag

MINUTES = int(os.environ.get("ENDURANCE_MINUTES", "20"))
RATE = int(os.environ.get("ENDURANCE_RATE", "0"))
TRADERS, RESTING, MEMORY_MIB = 200, 400_000, 2048
PERIOD_SECONDS = loop_lag.WINDOW_SECONDS
WARM_UP_PERIODS = 2  # until the nodes no longer report the stalls of their start
MAX_STALL_MS = 50 - loop_lag.INTERVAL_SECONDS * 1000  # a stall is up to an interval longer than the nodes report

pytestmark = [pytest.mark.long, pytest.mark.timeout(MINUTES * 60 + 900)]


def show(period: Period) -> None:
    nodes = " ".join("{rss_mib} MiB {own_stall_ms}/{stall_ms} ms;".format(**node) for node in period.nodes.values())
    orders = f"{period.orders_per_second}/s {period.latency_ms}, {period.rejected:.2%} rejected {period.first_failure}"
    print(f"{orders}; memory and own/whole stall: {nodes}", flush=True)


async def half_of_the_sustainable_rate(root: Path) -> int:
    async with local_venue(root, TRADERS, 0, gateway=False, history=False) as venue:
        load = Load(venue, 5.0, show)
        await load.warm_up()
        return sustainable_rate(await search(load.run)) // 2


async def check_invariants_regularly(venue: Venue) -> None:
    """Read the results of the checks that the nodes make with their snapshots, as ``orderbook status`` does."""
    while True:
        for node in venue.admin.nodes:
            await asyncio.sleep(PERIOD_SECONDS)
            assert await venue.admin.check_invariants(node, consistency="weak") == []


async def endure(root: Path, rate: int) -> list[Period]:
    async with local_venue(root, TRADERS, RESTING, gateway=False, history=True) as venue:
        load = Load(venue, PERIOD_SECONDS, show)
        await load.warm_up()
        async with asyncio.TaskGroup() as tasks:
            checking = tasks.create_task(check_invariants_regularly(venue))
            periods = await load.run([rate] * (WARM_UP_PERIODS + round(MINUTES * 60 / PERIOD_SECONDS)))
            checking.cancel()
        assert await venue.has_equal_states()
        nodes, services = await venue.processes()
        assert [service.running for service in services] == [True]
        for line in (line for node in nodes for line in node.log_file.read_text().splitlines() if "blocked" in line):
            print(*map(json.loads(line).get, ("time", "node", "own_ms", "processor_ms", "at")))
    return periods


def test_a_large_venue_has_no_rejection_no_leak_and_no_stall(tmp_path, tmp_path_factory, monkeypatch) -> None:
    rate = RATE or (uvloop.run(half_of_the_sustainable_rate(tmp_path_factory.mktemp("search"))))
    assert rate, "this machine sustains no rate"
    key = tmp_path / "archive.pem"
    key.write_bytes(Ed25519PrivateKey.generate().private_bytes(Encoding.PEM, PrivateFormat.PKCS8, NoEncryption()))
    settings = {
        "MEMORY_BYTES": MEMORY_MIB << 20,
        "STREAMS__RETAINED_ENTRIES": 30_000,  # with the default, the feeds need all 20 minutes to fill their buffer
        "ARCHIVE__URL": (tmp_path / "archive").as_uri(),
        "ARCHIVE__SIGNING_KEY": key,
        "ARCHIVE__INTERVAL": 1,  # the contents of the archive are then checked every 12 minutes
        "ARCHIVE__SNAPSHOT_INTERVAL": 60,
    }
    for name, value in settings.items():
        monkeypatch.setenv(f"ORDERBOOK_{name}", os.environ.get(f"ORDERBOOK_{name}", str(value)))

    periods = uvloop.run(endure(tmp_path, rate))

    assert [period for period in periods if period.failures or period.rejected] == []
    assert list(tmp_path.glob("archive/*/snapshots/*"))
    for name in periods[0].nodes:
        samples = [period.nodes[name] for period in periods[WARM_UP_PERIODS:]]
        third, memory = len(samples) // 3, [sample["rss_mib"] for sample in samples]
        assert samples[-1]["snapshots"] > samples[0]["snapshots"], name
        assert max(sample["own_stall_ms"] for sample in samples) <= MAX_STALL_MS, name
        assert max(memory) < MEMORY_MIB / 2, "a snapshot can need as much again"
        if MINUTES >= 15:
            assert max(memory[-third:]) <= 1.05 * max(memory[:-third]), name
