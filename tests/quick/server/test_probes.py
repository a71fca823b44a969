"""The health checks of a node, from its start to its end."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest
import pytest_asyncio
from aiohttp.test_utils import TestClient, TestServer

from orderbook.server.health import NodeHealth
from orderbook.server.probes import probe_application, why_not_ready
from raftgroup.groups.administration import STALLED_SECONDS
from raftgroup.groups.replica.replica import Phase
from support.groups.members import Members
from support.waiting import until


class Probes:
    def __init__(self, client: TestClient, health: NodeHealth) -> None:  # type: ignore[type-arg]
        self.client = client
        self.health = health

    async def ask(self, path: str) -> str:
        """Return the reason, which is empty for status 200."""
        answer = await self.client.get(path)
        document = await answer.json()
        assert (answer.status == 200) is document["ok"] is (document["reason"] == "")
        assert answer.status in (200, 503)
        return str(document["reason"])

    async def all(self) -> list[str]:
        return [await self.ask(path) for path in ("/startupz", "/livez", "/readyz")]


@pytest_asyncio.fixture
async def members(tmp_path: Path) -> AsyncIterator[Members]:
    members = Members(tmp_path, tick=0.01)
    yield members
    await members.close()


@pytest_asyncio.fixture
async def probes(members: Members) -> AsyncIterator[Probes]:
    health = NodeHealth(name="a")
    client = TestClient(TestServer(probe_application(members.runtime, health)))
    await client.start_server()
    yield Probes(client, health)
    await client.close()


async def test_a_recovering_node_is_alive_but_not_started(probes: Probes) -> None:
    assert await probes.all() == ["recovering the data directory", "", "starting"]


async def test_a_node_without_a_group_reports_what_it_waits_for(members: Members, probes: Probes) -> None:
    probes.health.group = await members.open("a", 3)
    started, alive, ready = await probes.all()
    assert (started, alive) == ("", "")
    assert ready.startswith("unassigned: waiting for exactly")


async def test_a_member_is_ready_until_it_drains(members: Members, probes: Probes) -> None:
    await members.begin("a")
    probes.health.group = members.groups["a"]
    assert await probes.all() == ["", "", ""]
    probes.health.draining = True
    assert await probes.all() == ["", "", "draining"]


async def test_a_disconnected_member_is_alive_but_not_ready(members: Members, probes: Probes) -> None:
    await members.begin("a", "b", "c")
    group = probes.health.group = members.groups["a"]
    replica = group.replica
    assert replica is not None
    await until(lambda: why_not_ready(probes.health) == "", "the member to be ready")
    members.channels["a"].cut()
    await until(lambda: not replica.leader, "the leader to be lost")
    assert await probes.all() == ["", "", "no_leader"]


async def test_a_member_that_has_to_catch_up_is_not_ready(
    members: Members, probes: Probes, monkeypatch: pytest.MonkeyPatch
) -> None:
    await members.begin("a")
    group = probes.health.group = members.groups["a"]
    assert group.replica is not None
    monkeypatch.setattr(group.replica._apply_lag, "keeps_up", lambda applied, commit: False)
    assert await probes.ask("/readyz") == "catching_up"


@pytest.mark.parametrize("phase", [Phase.QUARANTINED, Phase.HALTED, Phase.RESTORING])
async def test_a_member_without_readable_state_is_alive_but_not_ready(
    members: Members, probes: Probes, phase: Phase, monkeypatch: pytest.MonkeyPatch
) -> None:
    await members.begin("a")
    group = probes.health.group = members.groups["a"]
    assert group.replica is not None
    monkeypatch.setattr(group.replica, "phase", phase)
    assert await probes.all() == ["", "", phase.value]


async def test_a_member_that_has_stopped_or_has_no_ticks_is_not_alive(members: Members, probes: Probes) -> None:
    await members.begin("a")
    group = probes.health.group = members.groups["a"]
    replica = group.replica
    assert replica is not None
    replica.stop()
    assert await probes.ask("/livez") == "this member has stopped"
    replica.phase = Phase.MEMBER  # as if its timers had stopped
    replica.statistics.ticked_at = members.runtime.monotonic() - STALLED_SECONDS - 10 * replica.options.tick - 1
    assert (await probes.ask("/livez")).startswith("no tick for")
    replica.phase = Phase.STOPPED


async def test_requests_for_an_unknown_host_name_are_rejected(probes: Probes) -> None:
    for path in ("/metrics", "/readyz"):
        assert (await probes.client.get(path, headers={"Host": "rebound.example:9464"})).status == 403
        assert (await probes.client.get(path, headers={"Host": "10.0.0.7:9464"})).status != 403


async def test_other_paths_are_not_found(probes: Probes) -> None:
    assert (await probes.client.get("/v1/pairs")).status == 404
