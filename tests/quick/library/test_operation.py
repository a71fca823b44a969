"""Operating a group through the public API: its members, its leader, monitoring, recovery and backups."""

import asyncio
import shutil
from contextlib import AsyncExitStack

import aiohttp
import pytest
from prometheus_client import CollectorRegistry

from raftgroup import (
    ApplyContext,
    GroupCollector,
    IncompatibleMachine,
    MemberStopped,
    Network,
    NotBootstrapped,
    ProbeServer,
    RecoveryRefused,
    ReplicaOptions,
    StateMachine,
    StorageError,
    Unavailable,
)
from raftgroup.storage import add_ancestor
from support.network.members import NETWORK
from support.waiting import until

SECONDS = 30.0
QUICK = ReplicaOptions(tick=0.01, announce_every=0.02, announce_without_leader_every=0.05, check_every=4)


class Words(StateMachine):
    signature = "words"
    state: str = ""

    def apply(self, command: str, context: ApplyContext) -> str:
        self.state += command
        return self.state


class OtherWords(Words):
    signature = "other"


class Site:
    """Members by name, each with its own network and directory."""

    def __init__(self, root):
        self.root = root
        self.networks = {}
        self.groups = {}

    def __getitem__(self, name):
        return self.groups[name]

    async def start(self, names, incarnation=b"", **arguments):
        options = QUICK._replace(incarnation=incarnation)
        for name in names:
            network = await Network(NETWORK, self.root / name).__aenter__()
            others, self.networks[name] = list(self.networks.values()), network
            for other in others:
                network.discovery.add(other.local.address)
            self.groups[name] = await network.join(Words(), key="key", options=options, **arguments)

    async def online(self, names):
        for name in names:
            await self[name].when(SECONDS).online()

    async def stop(self, names, lose_data=False):
        for name in names:
            await self.networks.pop(name).__aexit__()
            if lose_data:
                shutil.rmtree(self.root / name)

    async def by_role(self):
        """Return the names of the leader and of the others."""
        leader = await self[next(iter(self.networks))].when(SECONDS).leader()
        return leader, *(name for name in self.networks if name != leader)


@pytest.fixture
async def site(tmp_path):
    site = Site(tmp_path)
    yield site
    await site.stop(list(site.networks))


@pytest.fixture
async def three(site):
    await site.start("abc")
    await site.online("abc")
    await site["a"].execute("x")
    return site


@pytest.fixture
async def alone(site):
    await site.start("a", initial_size=1)
    await site.online("a")
    return site["a"]


def roles(group):
    return {member.name: member.role for member in group.members}


# --- members ----------------------------------------------------------------------------------------------------------


async def test_learners_read_and_send_commands_but_are_no_part_of_the_majority(alone, site):
    await site.start("bc")
    assert site["b"].members == ()
    await alone.change_members("a", learners=["b", "c"])
    await site.online("bc")
    assert roles(site["b"]) == {"a": "voter", "b": "learner", "c": "learner"}
    assert await site["b"].execute("x") == (await site["c"].query()).value == "x"
    await site.stop("bc")
    assert await alone.execute("y") == "xy"


async def test_a_learner_exchanges_its_role_with_the_leader_and_removes_itself(alone, site):
    await site.start("b")
    await alone.change_members("a", learners=["b"])
    await site.online("b")
    await site["b"].change_members("b", learners=["a"])
    assert roles(site["b"]) == {"a": "learner", "b": "voter"}
    assert await alone.execute("x") == "x"
    await alone.change_members("b")
    assert roles(site["b"]) == {"b": "voter"}
    await until(lambda: alone.status().phase == "unassigned")


async def test_a_follower_replaces_the_leader_by_a_new_member(three):
    leader, *staying = await three.by_role()
    await three.start("d")
    await three[staying[0]].change_members(*staying, "d")
    assert roles(three[staying[0]]) == dict.fromkeys([*staying, "d"], "voter")
    await three.stop([leader, staying[1]])
    assert await three["d"].execute("y") == "xy"


async def test_a_change_that_would_leave_no_majority_is_rejected_with_its_reason(three):
    leader, follower, stopped = await three.by_role()
    await three.stop([stopped])
    await until(lambda: any(member.active is False for member in three[leader].members))
    with pytest.raises(TimeoutError, match=f"no majority without {stopped}"):
        await three[follower].change_members(follower, stopped, timeout=0.5)
    assert await three[follower].execute("y") == "xy"


@pytest.mark.parametrize(
    ("voters", "learners", "error"),
    [((), ["a"], TypeError), (["a"], "bo", TypeError), ([["a"]], (), TypeError), (["a"], ["a"], ValueError)],
)
async def test_the_names_of_a_change_are_checked(alone, voters, learners, error):
    with pytest.raises(error, match="name"):
        await alone.change_members(*voters, learners=learners)


# --- the leader -------------------------------------------------------------------------------------------------------


async def test_work_moves_with_the_leader_and_a_follower_sees_each_leader(three):
    working = set()

    async def serve(name):
        async def work():
            working.add(name)
            try:
                await asyncio.Event().wait()
            finally:
                working.remove(name)

        await three[name].while_leading(work)

    tasks = [asyncio.create_task(serve(name)) for name in "abc"]
    leaders = three["a"].leaders()
    first = await anext(leaders)
    await until(lambda: working == {three["a"].leader})
    for leader in ("b" if first == "c" else "c", "a"):
        await three["a"].change_members(leader, learners=set("abc") - {leader})
        while await anext(leaders) != leader:
            pass
        await until(lambda: working == {leader})  # noqa: B023
    await three.stop("abc")
    ended = await asyncio.gather(*tasks, return_exceptions=True)
    assert [type(each) for each in ended] == [Unavailable] * 3
    assert not working


async def test_work_that_ends_by_itself_gives_its_result_or_its_error(alone):
    assert await alone.while_leading(lambda: alone.execute("x")) == "x"
    with pytest.raises(TypeError):
        await alone.while_leading(lambda: alone.execute(5))


# --- monitoring -------------------------------------------------------------------------------------------------------


async def test_probes_and_metrics_follow_a_member_from_its_start_to_its_end(site):
    await site.start("a", initial_size=2)
    async with AsyncExitStack() as stack:
        probes = await stack.enter_async_context(ProbeServer(site["a"], port=0))
        http = await stack.enter_async_context(aiohttp.ClientSession(f"http://127.0.0.1:{probes.port}"))

        async def get(path):
            async with http.get(path) as response:
                return response.status, await response.text()

        status, reason = await get("/readyz")
        assert status == 503 and "waiting for exactly 2 members" in reason and "no peer is connected" in reason
        assert not site["a"].status().upgraded
        assert await get("/livez") == (200, "ok\n")
        assert 'raftgroup_online{group="words"} 0.0' in (await get("/metrics"))[1]
        await site.start("b", initial_size=2)
        await site.online("a")
        assert await get("/readyz") == (200, "ok\n")
        _, metrics = await get("/metrics")
        assert 'raftgroup_connected{group="words",member="b",role="voter"} 1.0' in metrics and "python_info" in metrics
        assert 'raftgroup_upgraded{group="words"} 1.0' in metrics
        await site["a"].close()
        assert [(await get(path))[0] for path in ("/livez", "/readyz", "/metrics")] == [503, 503, 200]


async def test_another_thread_collects_the_metrics_of_several_groups(alone, site):
    other = await site.networks["a"].join(OtherWords(), key="key", initial_size=2)
    await alone.execute("x")
    registry = CollectorRegistry(auto_describe=True)
    registry.register(GroupCollector(alone, other))

    async def value(name, group):
        return await asyncio.to_thread(registry.get_sample_value, name, {"group": group})

    assert [await value("raftgroup_is_leader", group) for group in ("words", "other")] == [1, 0]
    assert await value("raftgroup_request_seconds_count", "words") == 1
    with pytest.raises(ValueError, match="different signatures"):
        GroupCollector(alone, alone)


# --- recovery ---------------------------------------------------------------------------------------------------------


async def test_a_survivor_recovers_the_group_after_two_directories_were_lost(three):
    await three.stop("bc", lose_data=True)
    await three.stop("a")
    await three.start("abc")
    with pytest.raises(NotBootstrapped):
        await three["b"].recover(wait=0)
    incarnation = await three["a"].recover(wait=0)
    await three["a"].change_members("a", "b", "c")
    await three.stop("a")
    await three.online("b")
    assert await three["b"].execute("y") == "xy"
    assert three["b"].status().incarnation == incarnation


async def test_a_lost_majority_is_named_as_such_although_empty_members_have_its_names(three):
    await three.stop("bc", lose_data=True)
    await three.stop("a")
    await three.start("abc")
    await until(lambda: "b, c started with empty directories" in three["a"].status().waits_for)
    assert "call recover" in three["a"].status().waits_for
    assert [member.connected for member in three["a"].members] == [True, False, False]
    await until(lambda: "needs a leader" in three["b"].status().waits_for)


async def test_of_survivors_that_recover_at_the_same_time_only_one_continues(site):
    await site.start("abcde", initial_size=5)
    await site.online("abcde")
    await site["a"].execute("x")
    await until(lambda: site["a"].status().last_index == site["b"].status().last_index)
    await site.stop("abcde")
    await site.start("ab")
    await until(lambda: all(member.connected for name in "ab" for member in site[name].members[:2]))
    outcomes = await asyncio.gather(*(site[name].recover(wait=0) for name in "ab"), return_exceptions=True)
    assert [type(outcome) for outcome in outcomes].count(bytes) == 1
    winner = "a" if type(outcomes[0]) is bytes else "b"
    assert await site[winner].execute("y") == "xy"


async def test_a_group_that_elects_a_leader_is_not_recovered(three):
    await three.stop("abc")
    await three.start("abc")
    with pytest.raises(RecoveryRefused, match="has a leader"):
        await three["a"].recover()


async def recovered_without_b_and_c(site):
    await site.stop("bc")
    await until(lambda: site["a"].leader is None)
    incarnation = await site["a"].recover(wait=0)
    assert await site["a"].execute("y") == "xy"
    return incarnation


async def test_an_old_majority_with_the_new_incarnation_forms_no_group_and_is_added_again(three):
    incarnation = await recovered_without_b_and_c(three)
    await three.stop("a")
    await three.start("bc", incarnation)
    with pytest.raises(NotBootstrapped, match=incarnation.hex()):
        await three["b"].execute("lost")
    await three.start("a", incarnation)
    await three["a"].change_members("a", "b", "c")
    await three.online("b")
    assert await three["b"].execute("z") == "xyz"


async def test_an_old_majority_without_the_new_incarnation_stops_when_it_meets_the_survivor(three):
    incarnation = await recovered_without_b_and_c(three)
    for name in "bc":
        with pytest.raises(MemberStopped, match=f"a has recovered.*{incarnation.hex()}"):
            await three.start(name)
            await three.online(name)
        await three.stop(name)
    assert await three["a"].execute("z") == "xyz"
    assert not list(three.root.glob("*/groups/*/aside-*"))


async def test_a_recovery_that_was_interrupted_stops_no_member(three):
    setup, incarnation = three["a"]._member.setup, three["a"].status().incarnation
    await three.stop("a")
    add_ancestor(setup.filesystem, setup.directory, incarnation)
    await three.start("a")
    await three.online("a")
    assert await three["b"].execute("y") == "xy"


async def test_an_incarnation_as_text_is_rejected(site):
    with pytest.raises(ValueError, match="16 bytes"):
        await site.start("a", "00" * 16)


# --- backups ----------------------------------------------------------------------------------------------------------


async def test_a_new_group_starts_from_the_newest_backup_and_only_once(three, tmp_path):
    older, newer = tmp_path / "older", tmp_path / "newer"
    first = await three["b"].backup(older)
    await three["a"].execute("y")
    assert await three["c"].backup(newer) > first
    await three["a"].execute("lost")
    await three.stop("abc")
    await three.start("de", restore=older)
    await three.start("f", restore=newer)
    await three.online("def")
    assert await three["d"].execute("z") == "xyz"
    with pytest.raises(MemberStopped, match="restored the group without this member"):
        await three.start("a")
        await three.online("a")
    await three.stop("adef")
    newer.unlink()
    await three.start("def", restore=newer)
    await three.online("e")
    assert (await three["e"].query()).value == "xyz"


async def test_two_groups_with_one_key_warn_of_each_other(site, caplog, monkeypatch):
    monkeypatch.setattr("raftgroup.api.diagnosis.REPORT_SECONDS", 0.02)
    for name in "ab":
        await site.start(name, initial_size=1)
        await site.online(name)
        await site.stop(name)
    await site.start("ab")
    await until(lambda: "a in 'words': another group with this key runs at b" in caplog.text)


async def test_a_backup_that_can_not_be_used_is_rejected_and_starts_no_group(alone, site, tmp_path):
    good, cut = tmp_path / "good", tmp_path / "cut"
    await alone.execute("x")
    await alone.backup(good)
    cut.write_bytes(good.read_bytes()[:-9])
    async with Network(NETWORK, tmp_path / "new") as network:
        for machine, path, message in (
            (Words(), tmp_path / "missing", "No such file"),
            (Words(), cut, "exceeds the file"),
            (OtherWords(), good, "state machine 'words'"),
        ):
            with pytest.raises(StorageError, match=f"can't restore the backup {path}: .*{message}"):
                await network.join(machine, key="new", initial_size=1, restore=path)
        group = await network.join(Words(), key="new", initial_size=1, options=QUICK, restore=good)
        await group.when(SECONDS).online()
        assert await group.execute("y") == "xy"


async def test_a_backup_that_fails_leaves_no_file_and_a_working_member(alone, tmp_path):
    with pytest.raises(StorageError, match=r"can't write the backup .*Is a directory"):
        await alone.backup(tmp_path / "a")
    assert [path.name for path in tmp_path.iterdir()] == ["a"]
    assert await alone.execute("x") == "x"


async def test_newer_code_restores_a_backup_and_older_code_refuses_to(alone, tmp_path):
    newer, path = type("Newer", (Words,), {"version": 2})(), tmp_path / "backup"
    await alone.execute("x")
    await alone.backup(path)
    async with Network(NETWORK, tmp_path / "new") as network:
        options = QUICK._replace(upgrade_delay=0)
        group = await network.join(newer, key="new", initial_size=1, options=options, restore=path)
        await group.when(SECONDS).upgraded()
        assert group.status().upgraded
        assert await group.execute("y") == "xy"
        await group.backup(path)
        with pytest.raises(IncompatibleMachine, match="version"):
            await network.join(Words(), key="old", initial_size=1, restore=path)
