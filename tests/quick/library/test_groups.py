"""The public API with real sockets and directories: state machines, their mistakes, and members that stop."""

import asyncio
import errno
from contextlib import AsyncExitStack
from dataclasses import dataclass, field, make_dataclass
from typing import Any

import pytest

from raftgroup import (
    ApplyContext,
    CommandFailed,
    Consistency,
    MemberStopped,
    Network,
    NotBootstrapped,
    OutcomeUnknown,
    ReplicaOptions,
    StateMachine,
    Unavailable,
)
from support.groups.counter_machine import Counter
from support.network.members import NETWORK

SECONDS = 30.0
QUICK = ReplicaOptions(tick=0.01, announce_every=0.02, snapshot_entries=10, tail_entries=2, check_every=4)


@dataclass
class Put:
    key: str
    values: list[int]


@dataclass
class Pop:
    key: str


class Lists(StateMachine):
    signature = "lists"
    state: dict[str, list[int]]

    def __init__(self, prefix: str) -> None:
        self.prefix = prefix
        self.state = {}

    def apply(self, command: Put | Pop, context: ApplyContext) -> list[int]:
        if isinstance(command, Pop):
            return self.state.pop(self.prefix + command.key)
        self.state[self.prefix + command.key] = command.values
        return command.values


def changed(**attributes: Any) -> Lists:
    return type("Changed", (Lists,), attributes)("")


def doing(action) -> Lists:
    def apply(self, command: Pop, context: ApplyContext) -> None:
        return action(self)

    return changed(apply=apply)


@pytest.fixture
async def network(tmp_path):
    async with Network(NETWORK, tmp_path / "ada") as network:
        yield network


async def alone(network, machine, options=QUICK):
    group = await network.join(machine, key="key", initial_size=1, options=options)
    await group.when(SECONDS).online()
    return group


async def three(stack, root, machines):
    networks = [await stack.enter_async_context(Network(NETWORK, root / name)) for name in "abc"]
    for network in networks[1:]:
        await network.discovery.sync_with(networks[0].local.address)
    groups = [
        await each.join(machine, key="key", options=QUICK) for each, machine in zip(networks, machines, strict=True)
    ]
    for group in groups:
        await group.when(SECONDS).online()
    return networks, groups


async def test_a_member_that_returns_gets_the_state_from_a_snapshot(tmp_path):
    async with AsyncExitStack() as stack:
        networks, groups = await three(stack, tmp_path, [Lists("x/")] * 3)
        assert await groups[0].when(SECONDS).leader() in "abc"
        await groups[2].close()
        for number in range(40):
            assert await groups[number % 2].execute(Put(str(number), [number])) == [number]
        back = await networks[2].join(Lists("x/"), key="key", options=QUICK)
        await back.when(SECONDS).committed().reaches(groups[1].committed)
        assert (await back.query(None, Consistency.WEAK)).value == {f"x/{n}": [n] for n in range(40)}
        assert await back.execute_many(Pop(str(n)) for n in range(2)) == [[0], [1]]
    assert [network.failure for network in networks] == [None] * 3


async def test_a_group_grows_and_shrinks_with_its_state(network, tmp_path):
    first = await alone(network, Lists(""))
    await first.execute(Put("a", [1]))
    with pytest.raises(TimeoutError, match="no node without a group is connected as bo, cy"):
        await first.change_members("ada", "bo", "cy", timeout=0.05)
    async with Network(NETWORK, tmp_path / "bo") as bo, Network(NETWORK, tmp_path / "cy") as cy:
        for each in (bo, cy):
            await each.discovery.sync_with(network.local.address)
        second, third = [await each.join(Lists(""), key="key", options=QUICK) for each in (bo, cy)]
        await first.change_members("ada", "bo", "cy")
        groups = {"ada": first, "bo": second, "cy": third}
        await second.when(SECONDS).online()
        leader = groups.pop(await first.when(SECONDS).leader())
        follower = next(iter(groups.values()))
        await leader.change_members(*groups)
        await leader.close()
        assert await follower.execute(Pop("a")) == [1]


async def test_a_caller_waits_for_a_condition_of_the_state(network):
    group = await alone(network, Lists(""))
    waiting = asyncio.create_task(group.when(SECONDS).query(None, lambda state: "b" in state))
    await group.execute(Put("a", [1]))
    with pytest.raises(TimeoutError, match="for a condition of the query None"):
        await group.when(0.01).query(None, lambda state: "b" in state)
    assert not waiting.done()
    await group.execute(Put("b", [2]))
    assert await waiting == {"a": [1], "b": [2]}


async def test_another_key_for_a_directory_with_data_causes_a_warning(network, caplog):
    await (await alone(network, Lists(""))).close()
    await (await alone(network, Lists(""))).close()
    assert "empty state" not in caplog.text
    await network.join(Lists(""), key="other")
    assert "ada starts 'lists' with an empty state" in caplog.text


async def test_a_restarted_member_continues_with_its_snapshot(network):
    group = await alone(network, Lists(""))
    for number in range(15):
        await group.execute(Put("a", [number]))
    await group._member.replica.snapshots.take()
    await group.close()
    assert (await (await alone(network, Lists(""))).query()).value == {"a": [14]}


async def test_callers_share_no_objects_with_the_state(network):
    machine, command = Lists(""), Put("a", [1])
    group = await alone(network, machine)
    (await group.execute(command)).append(2)
    command.values.append(3)
    (await group.query()).value["a"].append(4)
    machine.state["b"] = []
    assert (await group.query()).value == {"a": [1]}


@pytest.mark.parametrize(
    ("command", "message"), [(Put, "expected Put or Pop"), (Put("a", ["1"]), r"command.values\[0\]: expected int")]
)
async def test_an_invalid_command_and_the_rest_of_its_call_are_not_sent(network, command, message):
    group = await alone(network, Lists(""))
    with pytest.raises(TypeError, match=message):
        await group.execute_many([Put("b", []), command])
    assert (await group.query()).value == {}


async def test_an_exception_in_apply_fails_only_its_command_also_after_a_restart(network):
    group = await alone(network, Lists(""))
    with pytest.raises(CommandFailed, match=r"Lists.apply raised KeyError\('typo'\)") as raised:
        await group.execute_many([Pop("typo"), Put("a", [1])])
    assert "self.state.pop" in raised.value.__notes__[0]
    await group.close()
    assert await (await alone(network, Lists(""))).execute(Pop("a")) == [1]


async def test_an_invalid_result_fails_its_command(network):
    group = await alone(network, doing(lambda self: 5))
    with pytest.raises(CommandFailed, match="returned an invalid result: expected None, not int 5"):
        await group.execute(Pop("a"))


async def test_a_failure_among_many_commands_has_its_position_and_all_results(network):
    group = await alone(network, Lists(""))
    with pytest.raises(CommandFailed, match="'b'") as raised:
        await group.execute_many([Put("a", [1]), Pop("b"), Pop("c"), Pop("a")])
    first, failed, also_failed, last = raised.value.results
    assert (raised.value.position, first, failed, also_failed.position, last) == (1, [1], raised.value, 2, [1])


@pytest.mark.parametrize("error", [PermissionError("not the owner"), TimeoutError()])
async def test_an_os_error_without_a_number_fails_only_its_command(network, error):
    def reject(self):
        raise error

    with pytest.raises(CommandFailed, match=type(error).__name__):
        await (await alone(network, doing(reject))).execute(Pop("a"))


@pytest.mark.parametrize("typo", [lambda self: amount, lambda self: self.stat])  # noqa: F821
async def test_a_misspelled_name_fails_only_its_command(network, typo):
    with pytest.raises(CommandFailed, match=r"NameError|AttributeError"):
        await (await alone(network, doing(typo))).execute(Pop("a"))


async def test_an_exception_that_cannot_be_shown_fails_only_its_command(network):
    with pytest.raises(CommandFailed, match="apply raised KeyError"):
        await (await alone(network, doing(lambda self: self.state[10**5000]))).execute(Pop("a"))


async def test_a_result_is_limited_and_counts_with_its_size(network):
    def apply(self, command: int, context: ApplyContext) -> bytes:
        return bytes(command)

    group = await alone(network, changed(apply=apply))
    assert await group.execute(500_000) == bytes(500_000)
    assert 500_000 < group._member.state.sessions.kept_bytes < 510_000
    with pytest.raises(CommandFailed, match="a result can have at most 1048576 bytes"):
        await group.execute(1 << 20)


@pytest.mark.parametrize("is_cancelled", [False, True])
async def test_a_strong_query_waits_for_the_commands_that_execute_has_abandoned(network, monkeypatch, is_cancelled):
    group = await alone(network, Lists(""))
    await group.execute(Put("a", [1]))
    with monkeypatch.context() as patch:
        patch.setattr(
            "raftgroup.groups.local.LocalTransport._submit",
            lambda self, request, done, context=None: done(None, Unavailable("no_leader")),
        )
        call = asyncio.ensure_future(group.execute(Pop("a"), timeout=SECONDS if is_cancelled else 0.01))
        await asyncio.sleep(0)
        if is_cancelled:
            call.cancel()
        with pytest.raises(asyncio.CancelledError if is_cancelled else OutcomeUnknown):
            await call
        with pytest.raises(Unavailable, match="deadline"):
            await group.query(timeout=0.05)
        assert (await group.query(None, Consistency.WEAK)).value == {"a": [1]}
    assert (await group.query()).value == {}


def noting(*more_fields, note=str, compare_state=True):
    """Return a machine that stores its last command, and None for an empty one."""
    notes = make_dataclass("Notes", [("last", note, field(default="")), *more_fields])

    def apply(self, command: str, context: ApplyContext) -> None:
        self.state.last = command or None

    body = {"signature": "notes", "state": notes(), "compare_state": compare_state, "apply": apply}
    return type("Noting", (StateMachine,), {**body, "__annotations__": {"state": notes}})()


@pytest.mark.parametrize("has_snapshot", [False, True])
@pytest.mark.parametrize(
    ("old", "new"),
    [
        (noting(), noting(("count", int, field(default=0)))),
        (noting(), noting(note=str | None)),
        (noting(), noting(compare_state=False)),
        (noting(compare_state=False), noting()),
    ],
    ids=["field", "optional", "comparison off", "comparison on"],
)
async def test_a_changed_class_continues_with_the_data_of_the_old_one(network, old, new, has_snapshot):
    for machine, last in ((old, ""), (new, "7")):
        group = await alone(network, machine, QUICK._replace(snapshot_entries=1000))
        assert (await group.query()).value.last == last
        statistics = group._member.replica.statistics
        for number in range(8):
            await group.execute(str(number))
            if has_snapshot and number == 1:
                assert await group._member.replica.snapshots.take() is None
        await group._member.until(lambda: statistics.checks_equal > 0, SECONDS, "a check")  # noqa: B023
        await group.close()


@pytest.mark.parametrize(
    ("batches", "is_restored", "compare_state", "takes_snapshot"),
    [(255, False, False, False), (3, True, False, False), (4, False, True, False), (4, False, False, True)],
    ids=["late", "after a restore", "at a comparison", "at a snapshot"],
)
async def test_a_value_of_another_type_is_reported_and_the_corrected_class_continues(
    tmp_path, batches, is_restored, compare_state, takes_snapshot
):
    options = QUICK._replace(snapshot_entries=1000, check_every=1 if compare_state else 1000)
    async with Network(NETWORK, tmp_path / "ada") as network:
        group = await alone(network, noting(compare_state=compare_state), options)
        if is_restored:
            await group.execute("a")
            await group._member.replica.snapshots.take()
            await group.close()
            group = await alone(network, noting(compare_state=compare_state), options)
        for _ in range(batches):
            await group.execute("a")
        with pytest.raises(MemberStopped, match=r"state.last: expected str, not None; correct the annotation"):
            await group.execute("")
            if takes_snapshot:
                group._member.replica.snapshots.take()
            await group.when(SECONDS).committed().reaches(10_000)
    async with Network(NETWORK, tmp_path / "ada") as network:
        corrected = noting(note=str | None, compare_state=compare_state)
        group = await alone(network, corrected, options._replace(accept_changes=True))
        assert (await group.query()).value.last is None


async def _asynchronous(self, command: Pop, context: ApplyContext) -> None: ...


@pytest.mark.parametrize(
    ("machine", "message"),
    [
        (Lists, "an instance, not a class"),
        (object(), "must be a subclass"),
        (type("Bare", (StateMachine,), {})(), 'signature = "bare"'),
        (changed(apply=StateMachine.apply), "must define `def apply"),
        (changed(apply=lambda self, command: None), "must define `def apply"),
        (changed(apply=lambda self, command, context: None), "with the annotations"),
        (changed(apply=_asynchronous), "must not be async"),
        (changed(__annotations__={"state": Any}), "must declare the type of its state"),
        (changed(__annotations__={"state": dict}), "Changed: state: the annotation dict is not supported"),
        (changed(__annotations__={"state": "Missing"}), "'Missing' is not defined"),
        (changed(__annotations__={"state": list[int]}), "Changed: state: expected list, not dict"),
        (changed(version="2"), "Changed.version must be an integer"),
        (changed(__init__=lambda self, prefix: None), "no initial state"),
    ],
)
async def test_join_reports_a_mistake_in_the_class(network, machine, message):
    with pytest.raises(TypeError, match=message):
        await network.join(machine, key="key")


@pytest.mark.parametrize(
    ("action", "message"),
    [
        (lambda self: self.state.update(a=None), r"state.values\(\)\[0\]: expected list, not None"),
        (lambda self: self.state.update(dict.fromkeys("ab", list(range(2)))), "the same list object twice"),  # noqa: RUF024
        (lambda self: setattr(self, "count", 1), "Changed.count has changed"),
    ],
)
async def test_a_state_that_a_snapshot_would_not_restore_stops_the_member_early(network, action, message):
    group = await alone(network, doing(action))
    with pytest.raises(MemberStopped, match=message):
        await group.execute(Pop("a"))


async def test_a_member_that_stops_fails_all_waiting_and_later_calls_with_the_cause(network):
    def fail(self):
        raise OSError(errno.EIO, "no disk")

    group = await alone(network, doing(fail))
    consumer, producer = network.streams.consume(Put), network.streams.produce(Pop)
    calls = [
        lambda: group.when().committed().reaches(1000),
        lambda: group.query(None, Consistency.WEAK, min_index=1000, timeout=SECONDS),
        lambda: anext(consumer),
        lambda: consumer.when().subscribed().minimum_of(1),
        lambda: producer.when().subscribed().minimum_of(1),
        lambda: group.execute(Pop("a")),
    ]
    async with asyncio.timeout(SECONDS):
        errors = await asyncio.gather(*(call() for call in calls), return_exceptions=True)
        calls += [group.when().online, group.when().leader, group.query, lambda: producer.send(Pop("a"))]
        errors += await asyncio.gather(*(call() for call in calls), return_exceptions=True)
    assert network.failure.strerror == "no disk"
    assert [(type(error), error.__cause__) for error in errors] == [(MemberStopped, network.failure)] * 16


async def test_waiting_for_a_member_ends_if_it_fails_before_it_is_online(network):
    class Broken(Counter):
        def initial_commands(self):
            raise TypeError("a bug")

    with pytest.raises(MemberStopped, match="TypeError: a bug"):
        await alone(network, Broken())


async def test_a_member_with_another_state_stops_and_the_others_continue(tmp_path):
    def forget(self, command: Put | Pop, context: ApplyContext) -> list[int]:
        return []

    async with AsyncExitStack() as stack:
        _, groups = await three(stack, tmp_path, [Lists(""), Lists(""), changed(apply=forget)])
        for number in range(8):
            await groups[0].execute(Put("a", [number]))
        with pytest.raises(MemberStopped, match="differs between members"):
            await groups[2].when(SECONDS).committed().reaches(1000)
        assert await groups[1].execute(Pop("a")) == [7]


async def test_a_closed_group_fails_waiting_and_later_calls(network):
    group = await alone(network, Lists(""))
    waiting = asyncio.ensure_future(group.when().committed().reaches(1000))
    await asyncio.sleep(0)
    await group.close()
    for call in (waiting, group.when().online(), group.execute(Pop("a")), group.query()):
        with pytest.raises(Unavailable, match="stopped"):
            await call
    assert group.leader is None


async def test_a_machine_of_bytes_returns_its_events(network):
    group = await alone(network, Counter(version=1))
    assert await group.execute_many([["add", 1], ["add", 2]]) == [[("added", 0, 1)], [("added", 1, 3)]]


async def test_a_member_without_a_quorum_is_not_bootstrapped(network):
    group = await network.join(Lists(""), key="key")
    assert (network.local.name, group.leader, group.committed) == ("ada", None, 0)
    assert network.local.address.startswith("127.0.0.1:")
    with pytest.raises(TimeoutError, match="online: "):
        await group.when(0.05).online()
    with pytest.raises(NotBootstrapped):
        await group.execute(Pop("a"))


async def test_invalid_arguments_are_rejected(network, tmp_path):
    with pytest.raises(ValueError, match="must not be empty"):
        await network.join(Lists(""), key="")
    with pytest.raises(ValueError, match="upgrade_delay must be from 0"):
        await network.join(Lists(""), key="key", options=ReplicaOptions(upgrade_delay=-1))
    with pytest.raises(ValueError, match="1 to 99"):
        await network.join(Lists(""), key="key", initial_size=0)
    group = await network.join(Lists(""), key="key")
    with pytest.raises(ValueError, match="already joined"):
        await network.join(Lists(""), key="key")
    with pytest.raises(ValueError, match="'stong' is not a valid Consistency"):
        await group.query(None, "stong")
    with pytest.raises(RuntimeError, match="async with"):
        await Network(NETWORK, tmp_path / "bea").join(Lists(""), key="key")


async def test_a_stream_reaches_a_member_without_a_group_and_executes_nothing(network, tmp_path):
    group = await alone(network, Lists(""))
    async with Network(NETWORK, tmp_path / "bea") as other:
        await other.discovery.sync_with(network.local.address)
        producer, consumer = network.streams.produce(Put), other.streams.consume(Put)
        await consumer.when(SECONDS).subscribed()
        assert await producer.send(Put("a", [1])) == 1
        assert await anext(consumer) == Put("a", [1])
    assert (await group.query()).value == {}
