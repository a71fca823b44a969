"""Real nodes archive to real S3 servers under load and faults. Restores have the hashes that the live group had."""

from __future__ import annotations

import asyncio
import json
import random
import subprocess
import sys
from collections.abc import AsyncIterator, Callable, Iterator
from contextlib import asynccontextmanager, suppress
from pathlib import Path
from typing import Any, NamedTuple

import pytest

from orderbook.book import OrderBook
from orderbook.client.errors import ApiRejected
from orderbook.server.local_group import LocalGroup
from raftgroup.archive.bucket import ArchiveError, Reason
from raftgroup.archive.catalog import Catalog
from raftgroup.archive.object_store import ObjectStoreBucket
from raftgroup.archive.reader import Archive
from raftgroup.archive.replay import Replay, verify
from raftgroup.archive.target import Target
from raftgroup.sessions.errors import OutcomeUnknown
from support.client.json_api import ApiClient
from support.process import object_stores as stores
from support.process.archive_variables import PUBLIC_KEY, archiving_to, starting_from
from support.process.object_stores import BUCKET, Proxy, proxy_to, rejects, s3_server, write_credentials
from support.process.processes import (
    ENVIRONMENT,
    SECONDS,
    Running,
    command,
    end_group,
    json_lines,
    path_with,
    running_group,
    under_load,
)
from support.waiting import until

RATE = 500
FAST = {
    **ENVIRONMENT,
    "ORDERBOOK_ARCHIVE__INTERVAL": "0.2",
    "ORDERBOOK_ARCHIVE__SNAPSHOT_INTERVAL": "1",
    "ORDERBOOK_RAFT__SNAPSHOT_EVERY": "100",
    "ORDERBOOK_STORAGE__SEGMENT_BYTES": str(1 << 20),
}
NO_TAIL = {"ORDERBOOK_RAFT__TAIL_ENTRIES": "0"}  # members keep entries only for the archive
UNTIL = "ORDERBOOK_BOOTSTRAP__UNTIL"
ORDER = {"pair": "ETH/USDC", "side": "bid", "price": 100, "quantity": 5, "trader": "alice"}
OUTAGES = {  # by the text that the node reports
    "error sending request": stores.is_away,
    "NoSuchBucket": rejects(404, "NoSuchBucket"),
    "QuotaExceeded": rejects(507, "QuotaExceeded", "PUT"),
    "TooManyRequests": rejects(429, "TooManyRequests"),
    "SlowDown": rejects(503, "SlowDown"),
    "RequestTimeTooSkewed": rejects(403, "RequestTimeTooSkewed"),
}

Status = dict[str, Any]


def servers(usual: str, other: str) -> pytest.MarkDecorator:
    return pytest.mark.parametrize("server", [usual, pytest.param(other, marks=pytest.mark.long)], indirect=True)


@pytest.fixture
def server(request: pytest.FixtureRequest, tmp_path: Path) -> Iterator[str]:
    with s3_server(request.param, tmp_path) as address:
        yield address


async def status_when(api: ApiClient, holds: Callable[[Status], object]) -> Status:
    """Return the status of the first node for which ``holds`` is true."""
    status = None
    with suppress(TimeoutError):
        async with asyncio.timeout(SECONDS):
            while True:
                for address in api.addresses:
                    if holds(status := await api.group(address, consistency="weak")):
                        return status
                await asyncio.sleep(0.1)
    raise AssertionError(f"timed out with {status}")


async def archived(api: ApiClient) -> Status:
    """Make a change, and wait until it is archived."""
    index = (await api.define_pair({"pair": "ETH/USDC", "tick": "1", "lot": "1"}))["index"]
    return await status_when(api, lambda status: status["archive"] and status["archive"]["index"] >= index)


class Archiving(NamedTuple):
    running: Running
    proxy: Proxy
    archive: Archive  # without the proxy
    root: Path

    async def reports(self, text: str) -> Status:
        return await status_when(self.running.api, lambda status: text in str(status["archive"]["problem"]))

    async def check_restores(self) -> Catalog:
        """Verify the archive, and compare restores at random indexes with the hashes of the live group."""
        status = await archived(self.running.api)
        catalog, runtime = await self.archive.catalog(), self.running.runtime
        assert len(catalog.gaps) <= status["archive"]["gaps"]
        lines = [line.split() for line in (self.root / "hashes").read_text().split("\n")[:-1]]
        hashes = {int(index): int(state_hash, 16) for index, _, state_hash in lines}
        for chain in catalog.chains:
            await verify(runtime, self.archive, OrderBook(), chain)
            for index in random.choices([index for index in hashes if chain.first <= index <= chain.last], k=8):
                replay = Replay(runtime, self.archive, OrderBook())
                await replay.restore(catalog, Target(index))
                assert (replay.state.index, replay.state.state_hash) == (index, hashes[index])
        return catalog


@asynccontextmanager
async def archiving(root: Path, server: str, size: int = 3, **more: str) -> AsyncIterator[Archiving]:
    url = f"s3://{BUCKET}/exchange"
    async with proxy_to(server) as proxy:
        environment = {
            **archiving_to(url, root),
            "ORDERBOOK_ARCHIVE__CREDENTIALS": str(write_credentials(root / "credentials", proxy.address)),
            "PYTHONPATH": path_with("recording_hashes"),
            "RECORDED_HASHES": str(root / "hashes"),
        }
        async with running_group(root / "group", size, environment=FAST | environment | more) as running:
            await archived(running.api)
            bucket = ObjectStoreBucket(url, write_credentials(root / "direct", server))
            yield Archiving(running, proxy, Archive(bucket, [PUBLIC_KEY]), root)


@pytest.mark.parametrize("server", ["seaweedfs", "moto"], indirect=True)
async def test_a_store_creates_a_name_once_and_lists_from_a_name(server: str, tmp_path: Path) -> None:
    credentials = write_credentials(tmp_path / "credentials", server)
    for url in (f"s3://{BUCKET}/a/b", (tmp_path / "new folder").as_uri()):
        bucket = ObjectStoreBucket(url, credentials)
        assert await bucket.names("log") == []
        assert [await bucket.create(f"log/{name}", b"first") for name in "123"] == [True] * 3
        assert not await bucket.create("log/1", b"second")
        assert await bucket.read("log/1") == b"first"
        assert sorted(await bucket.names("log", "log/1")) == ["log/2", "log/3"]
        await bucket.delete(["log/1", "log/2"])
        assert [await bucket.exists(f"log/{name}") for name in "123"] == [False, False, True]
    with pytest.raises(ArchiveError, match="NoSuchBucket"):
        await ObjectStoreBucket("s3://missing", credentials).names("log")


@servers("seaweedfs", "moto")
async def test_faults_of_the_store_cost_no_order_and_leave_no_gap(server: str, tmp_path: Path, request: Any) -> None:
    async with archiving(tmp_path, server) as it:

        async def faults() -> None:
            for text, it.proxy.fault in OUTAGES.items():
                await it.reports(text)
                await it.running.api.place(ORDER)
            if "seaweedfs" in request.node.name:
                write_credentials(tmp_path / "credentials", it.proxy.address, "a wrong secret")
                it.proxy.fault = rejects(403, "ExpiredToken", "PUT")  # the nodes read the files after a failure
                assert (await it.reports("SignatureDoesNotMatch"))["archive"]["problem"]["reason"] == "denied"
                write_credentials(tmp_path / "credentials", it.proxy.address)
            for it.proxy.fault in (stores.has_a_wrong_clock, stores.loses_answers, stores.is_slow, stores.works):
                await archived(it.running.api)

        await under_load(it.running, faults, RATE)
        assert not (await it.check_restores()).gaps


@pytest.mark.parametrize(
    ("server", "requests"),
    [("moto", [0]), *(pytest.param(kind, range(6), marks=pytest.mark.long) for kind in ("moto", "seaweedfs"))],
    indirect=["server"],
)
async def test_the_writer_is_killed_between_two_requests(server: str, requests: list[int], tmp_path: Path) -> None:
    """``requests`` are counted from the creation of an object. Writing the next one takes four."""
    async with archiving(tmp_path, server) as it:

        async def kill_after(count: int) -> None:
            group, methods, reached, killed = it.running.group, [], asyncio.Event(), asyncio.Event()

            async def hold(request: Any, forward: stores.Forward) -> Any:
                answer = await forward()
                if methods or request.method == "PUT":
                    methods.append(request.method)
                if len(methods) > count:
                    reached.set()
                    await killed.wait()
                return answer

            name = (await archived(it.running.api))["archive"]["writer"]
            writer = next(node for node in group.nodes if node.name == name)
            it.proxy.fault = hold
            await reached.wait()
            await group.kill(writer)
            killed.set()
            others = [node.endpoints().clients for node in group.nodes if node is not writer]
            await archived(ApiClient(it.running.runtime, it.running.http, others, timeout=SECONDS))
            await group.start_node(writer)

        async def kills() -> None:
            for count in requests:
                await kill_after(count)

        await under_load(it.running, kills, RATE)
        assert not (await it.check_restores()).gaps


@pytest.mark.long
@pytest.mark.timeout(600)
@pytest.mark.parametrize("server", ["seaweedfs", "moto"], indirect=True)
async def test_the_store_is_away_for_minutes(server: str, tmp_path: Path) -> None:
    async with archiving(tmp_path, server, ORDERBOOK_ARCHIVE__INTERVAL="2", **NO_TAIL) as it:
        it.proxy.fault = stores.is_away
        await under_load(it.running, lambda: asyncio.sleep(150), RATE)
        assert (await it.reports("unavailable"))["archive"]["lag_seconds"] >= 149
        it.proxy.fault = stores.works
        assert not (await it.check_restores()).gaps


@servers("moto", "seaweedfs")
async def test_an_outage_beyond_the_limit_leaves_a_recorded_gap(server: str, tmp_path: Path) -> None:
    async with archiving(tmp_path, server, 1, ORDERBOOK_ARCHIVE__KEEP_BYTES="65536", **NO_TAIL) as it:

        async def fails_after_an_object(request: Any, forward: stores.Forward) -> Any:
            """The group never learns of this object, but the gap begins after it."""
            if request.method == "PUT":
                it.proxy.fault = rejects(403, "AccessDenied")
            return await forward()

        await archived(it.running.api)
        it.proxy.fault = fails_after_an_object
        await it.running.api.place(ORDER)
        await it.reports("AccessDenied")
        while not (await it.running.api.group())["archive"]["overflowed"]:
            for _ in range(100):
                await it.running.api.place(ORDER)
        it.proxy.fault = stores.works
        catalog = await it.check_restores()
        gap = (await it.running.api.group())["archive"]["last_gap"]
        assert (gap["first"], gap["last"]) == (catalog.gaps[-1].first, catalog.gaps[-1].last)
        with pytest.raises(ArchiveError) as refusal:
            catalog.chain_of(gap["first"])
        assert refusal.value.reason is Reason.GAP
        assert f"orderbook_archive_gaps {len(catalog.gaps)}.0" in await probe(it.running, "/metrics")


async def test_an_idle_group_writes_to_a_changed_url(tmp_path: Path) -> None:
    old, new = (tmp_path / "old").as_uri(), (tmp_path / "new").as_uri()
    async with running_group(tmp_path / "group", environment=FAST | archiving_to(old, tmp_path)) as running:
        last = (await archived(running.api))["archive"]["index"]
        for node in running.group.nodes:
            await running.group.kill(node)
            await running.group.start(FAST | archiving_to(new, tmp_path))
            await running.settled()
        await status_when(running.api, lambda status: status["archive"]["url"] == new)
        await until(lambda: list((tmp_path / "new").glob("*/log/*[0-9]")), "an object", seconds=SECONDS)
        archive = Archive(ObjectStoreBucket(new), [PUBLIC_KEY])
        replay = Replay(running.runtime, archive, OrderBook())
        await replay.restore(await archive.catalog(), Target())
        assert replay.state.index >= last
    assert f" at {new}" in (await command("archive", "list", old, "--public-key", PUBLIC_KEY)).out


async def probe(running: Running, path: str) -> str:
    async with running.http.get(running.group.nodes[0].endpoints().probes + path) as response:
        return await response.text()


@asynccontextmanager
async def other_nodes(first: Running, root: Path, size: int, variables: dict[str, str]) -> AsyncIterator[Running]:
    """Run nodes that may never become a group."""
    group = LocalGroup(first.runtime, root, size)
    try:
        await group.start(FAST | variables)
        yield first._replace(group=group, api=ApiClient(first.runtime, first.http, group.addresses(), timeout=SECONDS))
    finally:
        await end_group(group)


async def order_ids(api: ApiClient) -> list[int]:
    return [order["id"] for order in (await api.orders("alice"))["orders"]]


async def test_a_standby_answers_reads_and_is_promoted(tmp_path: Path) -> None:
    url, own = (tmp_path / "archive").as_uri(), (tmp_path / "own").as_uri()
    variables = starting_from(url, "standby") | archiving_to(own, tmp_path)
    async with (
        running_group(tmp_path / "first", 1, ["ETH/USDC"], FAST | archiving_to(url, tmp_path)) as first,
        other_nodes(first, tmp_path / "standby", 3, variables) as standby,
    ):
        index = (await first.api.place({**ORDER, "id": 1}))["index"]
        address = standby.api.addresses[0]
        await status_when(standby.api, lambda status: status["name"] == "node-1" and status["applied"] >= index)
        async with first.http.get(f"{address}/v1/orders/1") as response:
            assert (response.status, response.headers["Orderbook-Standby"]) == (200, "true")
        async with first.http.post(f"{address}/v1/orders", json=ORDER) as response:
            assert (response.status, (await response.json())["error"]["reason"]) == (503, "standby")
        assert json.loads(await probe(standby, "/readyz"))["ok"]
        assert "orderbook_bootstrap_standby 1.0" in await probe(standby, "/metrics")
        with pytest.raises(ApiRejected, match="did not start as a standby"):
            await first.api.promote()
        await first.api.place({**ORDER, "id": 2})
        await archived(first.api)
        await first.group.kill(first.group.nodes[0])

        with suppress(OutcomeUnknown):  # a stalled machine; the promotion continues
            await standby.api.promote(source_index=10_000)
        await standby.agreed()
        origin = (await standby.api.promote())["origin"]
        assert (origin["promoted_by"], origin["lost_entries"]) == ("admin", 10_000 - origin["index"])
        await standby.api.place({**ORDER, "id": 3})
        assert await order_ids(standby.api) == [1, 2, 3]
        await archived(standby.api)
    trail = json_lines((await command("archive", "export", own, "--public-key", PUBLIC_KEY, "--audit")).out)
    assert ("admin", "promoted") in [(record["principal"], record["event"]) for record in trail]


async def test_a_new_group_is_restored_to_before_a_mistake(tmp_path: Path) -> None:
    url = (tmp_path / "archive").as_uri()
    async with running_group(tmp_path / "first", 1, ["ETH/USDC"], FAST | archiving_to(url, tmp_path)) as first:
        await first.api.place({**ORDER, "id": 1})
        before = await first.api.group(consistency="strong")
        await first.api.halt(cancel=True)
        await archived(first.api)
        source = starting_from(url, "restore") | archiving_to((tmp_path / "own").as_uri(), tmp_path)
        async with other_nodes(first, tmp_path / "new", 1, source | {UNTIL: "999999"}) as new:
            await status_when(new.api, lambda status: "out_of_range" in str(status["bootstrap"]["problem"]))
            assert not json.loads(await probe(new, "/readyz"))["ok"]
        copy, options = tmp_path / "copy", ("--public-key", PUBLIC_KEY, "--until", before["index"])
        done = await command("archive", "restore", url, *options, "--dir", copy, "--nodes", 1)
        assert before["state_hash"] in done.out, done.err
        async with other_nodes(first, copy, 1, archiving_to(url, tmp_path)) as new:
            assert await order_ids(new.api) == [1]
            status = await status_when(new.api, lambda status: "for inspection" in str(status["archive"]["problem"]))
            assert (status["origin"]["mode"], status["safe_index"]) == ("inspect", 0)
        assert (await first.api.group())["demotion"] is None
        async with other_nodes(first, tmp_path / "new", 1, source | {UNTIL: str(before["index"])}) as new:
            assert await order_ids(new.api) == [1]
            status = await new.api.group()
            assert status["origin"]["state_hash"] == before["state_hash"]
            assert status["incarnation"] != status["origin"]["incarnation"] == before["incarnation"]
        await status_when(first.api, lambda status: status["demotion"])


def test_a_node_imports_obstore_only_for_an_archive() -> None:
    program = "import sys, orderbook.cli.run.node, orderbook.server.node; sys.exit('obstore' in sys.modules)"
    subprocess.run([sys.executable, "-c", program], check=True)
