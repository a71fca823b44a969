"""Restarts and upgrades: an acknowledged command keeps its outcome, whatever code and process apply it again."""

import asyncio
import decimal
import logging
import sys
from collections import namedtuple
from contextlib import AsyncExitStack, suppress
from contextvars import ContextVar
from dataclasses import dataclass, field, make_dataclass
from decimal import Decimal
from enum import Flag, IntEnum
from functools import cached_property
from typing import Generic, NamedTuple, TypeVar
from unittest.mock import Mock

import pytest

from raftgroup import (
    ApplyContext,
    CommandFailed,
    GroupError,
    IncompatibleMachine,
    MemberStopped,
    Network,
    ReplicaOptions,
    StateMachine,
    Unavailable,
    UpgradePending,
)
from raftgroup.api.declaration import describe_attributes
from raftgroup.api.typed_machine import TypedMachine
from raftgroup.codec import Codec
from support.network.members import NETWORK

T = TypeVar("T")
SECONDS = 30.0
QUICK = ReplicaOptions(tick=0.01, announce_every=0.02, check_every=4, upgrade_delay=0)
ACCEPTING = QUICK._replace(accept_changes=True)

Job = make_dataclass("Job", [("number", int)])
UrgentJob = make_dataclass("Job", [("number", int), ("priority", int, 0)])


def queue(job=Job, version=1, first=(), rule=lambda job, context: None, **attributes):
    class Queue(StateMachine):
        signature = "queue"
        state: list[job]

        def apply(self, command: job, context: ApplyContext) -> int:
            rule(command, context)
            if len(self.state) < self.capacity:
                self.state.append(command)
            return context.machine_version

        def query(self, query):
            return [each.number for each in self.state]

    machine = Queue()
    vars(machine).update({"state": list(first), "version": version, "capacity": 10_000, **attributes})
    return machine


def negate(job, context):
    job.number = -job.number


@pytest.fixture
async def network(tmp_path):
    async with Network(NETWORK, tmp_path / "ada") as network:
        yield network


async def alone(network, machine, options=QUICK):
    group = await network.join(machine, key="key", initial_size=1, options=options)
    await group.when(SECONDS).online()
    return group


async def crash(group):
    await group._member.close()
    await group.close()


async def close(group):
    await group.close()


async def with_jobs(network, stop, job=Job, version=1):
    """Leave a directory with five jobs, and the result of a consistency check that has seen them."""
    group = await alone(network, queue(job, version), QUICK._replace(check_every=1))
    for number in range(5):
        await group.execute(job(number))
    state, last = group._member.state, group.committed
    await group._member.until(lambda: state.check_result and state.check_result[0] > last, SECONDS, "a check")
    await stop(group)


async def three(stack, root, options=QUICK):
    networks = [await stack.enter_async_context(Network(NETWORK, root / name)) for name in "abc"]
    for network in networks[1:]:
        await network.discovery.sync_with(networks[0].local.address)
    groups = [await each.join(queue(), key="key", options=options) for each in networks]
    for group in groups:
        await group.when(SECONDS).online()
    return networks, groups


@pytest.mark.parametrize("stop", [close, crash])
async def test_a_machine_that_differs_from_the_recorded_one_does_not_start(network, stop):
    await with_jobs(network, stop, UrgentJob, 2)
    for machine, message in [
        (queue(UrgentJob, 3, capacity=2), "capacity is 2, but the group has recorded 10000.*accept_changes"),
        (queue(UrgentJob, 2, limit=2), "limit was added without a new version"),
        (queue(UrgentJob, 2, first=[UrgentJob(9)]), "the initial state has changed"),
        (queue(UrgentJob, 1), "activated version 2 of 'queue', but this code has version 1"),
        (queue(Job, 2), "this code lacks .*the field Job.priority"),
    ]:
        with pytest.raises(IncompatibleMachine, match=message):
            await network.join(machine, key="key")
    assert (await (await alone(network, queue(UrgentJob, 3, limit=2))).query()).value == [0, 1, 2, 3, 4]


async def test_after_a_clean_stop_changed_code_applies_no_command_again(network):
    await with_jobs(network, close)
    assert (await (await alone(network, queue(rule=negate))).query()).value == [0, 1, 2, 3, 4]


async def test_after_a_crash_changed_code_is_found_and_changes_no_data(network):
    await with_jobs(network, crash)
    options = QUICK._replace(snapshot_entries=1, apply_slice=0)  # a snapshot is due after each entry
    group = await network.join(queue(UrgentJob, rule=negate), key="key", options=options)
    group._member.replica.snapshots.take = take = Mock()
    with pytest.raises(MemberStopped, match=r"the log leads to another state of 'queue'.*accept_changes"):
        await group.when(SECONDS).online()
    await network.__aexit__()
    take.assert_not_called()
    async with network:
        assert (await (await alone(network, queue())).query()).value == [0, 1, 2, 3, 4]


async def test_an_accepted_difference_is_recorded_also_for_members_that_are_added_later(network, tmp_path, caplog):
    await with_jobs(network, crash)
    group = await alone(network, queue(capacity=2), ACCEPTING)
    assert "capacity is 2, but the group has recorded 10000" in caplog.text
    await group.when(SECONDS).upgraded()
    await group._member.until(lambda: group._member.replica.node.first_index > 5, SECONDS, "a snapshot")
    async with Network(NETWORK, tmp_path / "bo") as bo:
        await bo.discovery.sync_with(network.local.address)
        added = await bo.join(queue(capacity=2), key="key", options=QUICK)
        await group.change_members("ada", "bo")
        assert await added.when(SECONDS).query(None) == [0, 1]
    await group.close()
    await network.join(queue(capacity=2), key="key")


async def test_members_are_upgraded_and_rolled_back_one_at_a_time_under_load(tmp_path):
    options = QUICK._replace(snapshot_entries=20, tail_entries=2)
    async with AsyncExitStack() as stack:
        networks, groups = await three(stack, tmp_path, options)
        jobs, sent = [Job] * 3, 0

        async def send(*members):
            nonlocal sent
            for member in members * 4:
                assert await groups[member].execute(jobs[member](sent)) == 1
                sent += 1

        async def restart(member, job, version):
            await asyncio.gather(groups[member].close(), send(*({0, 1, 2} - {member})))
            await send(*({0, 1, 2} - {member}))
            jobs[member] = job
            groups[member] = await networks[member].join(queue(job, version), key="key", options=options)

        for member, job, version in [(0, UrgentJob, 2), (1, UrgentJob, 2), (1, Job, 1), (2, UrgentJob, 2)]:
            await restart(member, job, version)
            await send(member)
            with pytest.raises(UpgradePending, match=r"command\.priority: the field Job\.priority is new"):
                await groups[0].execute(UrgentJob(-1, 1))
        await restart(1, UrgentJob, 2)
        await groups[1].when(SECONDS).upgraded()
        assert await groups[1].execute(UrgentJob(sent, 1)) == 2
        for group in groups:
            await group.when(SECONDS).query(None, lambda numbers: numbers == list(range(sent + 1)))
    assert [network.failure for network in networks] == [None] * 3


async def test_a_new_field_needs_no_version_and_is_not_active_before_the_delay(network):
    await with_jobs(network, close)
    group = await alone(network, queue(UrgentJob), QUICK._replace(upgrade_delay=3600))
    await group.execute(UrgentJob(5))
    with pytest.raises(TimeoutError, match="needs all members to run the same code"):
        await group.when(0.05).upgraded()
    await group.close()
    await (await alone(network, queue())).close()
    group = await alone(network, queue(UrgentJob))
    await group.when(SECONDS).upgraded()
    assert await group.execute(UrgentJob(6, 1)) == 1


async def test_a_restarted_member_is_unavailable_until_it_has_applied_its_log(tmp_path):
    async with AsyncExitStack() as stack:
        networks, groups = await three(stack, tmp_path)
        await groups[0].execute(Job(1))
        for group in groups:
            await crash(group)
        first = await networks[0].join(queue(), key="key", options=QUICK)
        for call in (first.query(None, "weak"), first.execute(Job(9), timeout=0.01)):
            with pytest.raises(Unavailable, match="not_online"):
                await call
        waiting = asyncio.ensure_future(first.when(SECONDS).query(None, lambda numbers: True))
        for network in networks[1:]:
            await network.join(queue(), key="key", options=QUICK)
        assert await waiting == [1]


def applied(machine, command):
    typed = TypedMachine(machine)
    return typed.result([((1, 0), event) for event in typed.apply(ApplyContext(), typed.encode([command]), 1)])


def test_apply_sees_no_context_of_the_program(monkeypatch):
    user = ContextVar("user", default="none")

    class Fees(StateMachine):
        signature = "fees"
        state: int = 0

        def apply(self, command: Decimal, context: ApplyContext) -> str:
            return f"{round(command, 2)} {user.get()}"

    monkeypatch.setattr(decimal.DefaultContext, "rounding", decimal.ROUND_HALF_UP)
    user.set("ada")
    with decimal.localcontext(rounding=decimal.ROUND_HALF_UP):
        assert applied(Fees(), Decimal("0.125")) == "0.12 none"


def test_a_new_field_of_the_state_must_not_be_set_before_it_is_active():
    old, new = TypedMachine(queue()), TypedMachine(queue(UrgentJob, 2, rule=lambda job, _: setattr(job, "priority", 1)))
    new.activate(old.declaration)
    with pytest.raises(TypeError, match=r"state\[0\].priority: .* only if `context.machine_version`"):
        new.apply(ApplyContext(), old.encode([Job(1)]), 1)


@dataclass
class Nested:
    value: "Nested | float | Decimal"


@pytest.mark.parametrize(
    ("value", "depth", "message"),
    [(float("nan"), 1, "NaN"), (Decimal("NaN"), 1, "NaN"), (1.0, 60, "50 levels"), (1.0, 2000, "50 levels")],
)
def test_a_command_whose_effect_could_depend_on_the_process_is_not_sent(value, depth, message):
    for _ in range(depth):
        value = Nested(value)
    with pytest.raises(ValueError, match=message):
        TypedMachine(queue(Nested)).encode([value])


def test_a_cached_property_in_the_state_is_rejected():
    job = make_dataclass("Job", [("number", int)], namespace={"text": cached_property(str)})
    with pytest.raises(TypeError, match=r"Job\.text is a cached_property"):
        TypedMachine(queue(job))


def test_a_member_with_other_options_of_python_does_not_start(monkeypatch):
    recorded = TypedMachine(queue()).declaration
    monkeypatch.setattr(sys, "get_int_max_str_digits", lambda: 640)
    with pytest.raises(IncompatibleMachine, match="int_max_str_digits is 640"):
        TypedMachine(queue()).check_declaration(recorded)


class Limits:
    def __init__(self, most):
        self.most, self.itself, self.check = most, self, lambda: most


def test_attributes_are_described_by_their_values_and_not_by_their_addresses():
    def described(value):
        return describe_attributes(queue(value=value))["value"]

    one, other = Limits(1), Limits(1)
    assert described(one) == described(other) != described(Limits(2))
    assert described({0, 8}) == described({8, 0})
    assert described(["a" * 500, 1]) != described(["a" * 500, 2])
    assert described(logging.Logger("a", logging.INFO)) == described(logging.Logger("a", logging.DEBUG))


def job_with(annotation, *default):
    return make_dataclass("Job", [("number", int), ("extra", annotation, *default)])


def row(*names):
    return NamedTuple("Row", [(name, int) for name in names])


@dataclass
class Box(Generic[T]):
    value: T


def levels(names, kind=IntEnum):
    return job_with(kind("Level", names))


@pytest.mark.parametrize(
    ("old", "new", "message"),
    [
        (Job, job_with(Decimal, 0), "the default of the new field Job.extra: expected Decimal, not int 0"),
        (Job, job_with(str, None), "the default of the new field Job.extra: expected str, not None"),
        (job_with(int, 0), job_with(int, 5), "the default of Job.extra is 5, but the group has recorded 0"),
        (job_with(int, 0), job_with(int | None), "the default of Job.extra was removed"),
        (levels("LOW HIGH"), levels("LOW MIDDLE HIGH"), "the value of Level.HIGH is 3, but the group has recorded 2"),
        (levels("READ WRITE", Flag), levels("WRITE READ", Flag), "the value of Level.READ is 2, but"),
        (row("price", "time"), row("time", "price"), "lacks the order of Row.price before Row.time"),
        (tuple[Box[int], Box[str]], tuple[Box[str], Box[int]], r"lacks int in command\[0\]<Box>.value"),
    ],
)
def test_a_change_of_classes_that_gives_old_commands_another_meaning_is_rejected(old, new, message):
    with pytest.raises(IncompatibleMachine, match=message):
        TypedMachine(queue(new, 2)).check_declaration(TypedMachine(queue(old)).declaration)


@pytest.mark.parametrize(
    ("old", "new", "command"),
    [
        (Job, job_with(Decimal, Decimal(0)), lambda job: job(1, Decimal("0.00"))),
        (Job, job_with(float, 0.0), lambda job: job(1, -0.0)),
        (Job, job_with(tuple[float, ...], (1.0,)), lambda job: job(1, (1,))),
        (tuple[Box[int], Box[int | None]], tuple[Box[int | None], Box[int | None]], lambda _: (Box(None), Box(1))),
        (Flag("Mode", {"READ": 1}), Flag("Mode", {"READ": 1, "ADMIN": 6}), lambda mode: mode.ADMIN),
    ],
)
def test_a_command_that_an_old_member_would_not_decode_to_the_same_value_is_not_sent(old, new, command):
    machine = TypedMachine(queue(new))
    machine.activate(TypedMachine(queue(old)).declaration)
    with pytest.raises(UpgradePending):
        machine.encode([command(new)])


def test_a_class_in_an_attribute_or_a_default_can_get_a_field():
    def declared(limits, version, **values):
        return TypedMachine(queue(job_with(limits, field(default_factory=limits)), version, limits=limits(**values)))

    old = declared(make_dataclass("Limits", [("most", int, 5)]), 1).declaration
    wider = make_dataclass("Limits", [("most", int, 5), ("least", int, 0)])
    declared(wider, 2).check_declaration(old)
    with pytest.raises(IncompatibleMachine, match=r"limits\.most is 6, but the group has recorded 5"):
        declared(wider, 2, most=6).check_declaration(old)


class Tagged(namedtuple("Tagged", "tags", defaults=[[]])):
    tags: list[str]


@pytest.mark.parametrize(
    ("job", "message"),
    [(tuple[Job, UrgentJob], "two different classes are named Job"), (Tagged, "Tagged.tags has a mutable default")],
)
def test_classes_that_the_group_could_not_keep_apart_are_rejected(job, message):
    with pytest.raises(TypeError, match=message):
        TypedMachine(queue(job))


@pytest.mark.parametrize("accept_changes", [False, True])
@pytest.mark.parametrize("newer", [queue(UrgentJob), queue(version=2), queue(UrgentJob, 2, limit=1)])
def test_a_rollback_after_the_activation_is_never_accepted(newer, accept_changes):
    with pytest.raises(IncompatibleMachine, match="start the newer code") as raised:
        TypedMachine(queue(), accept_changes).check_declaration(TypedMachine(newer).declaration)
    assert "accept_changes" not in str(raised.value)


def test_a_snapshot_does_not_split_an_object_that_the_state_contains_twice():
    machine = TypedMachine(queue())
    machine._machine.state += [Job(1)] * 2
    with pytest.raises(TypeError, match="the same Job object twice"):
        list(machine.snapshot())


def test_a_result_of_newer_code_does_not_look_like_a_command_that_was_not_sent():
    events = [((1, 0), ("returned", 0, Codec(str, "result", tagged=True).encode("new")))]  # from a snapshot
    with pytest.raises(CommandFailed, match="executed the command, but this code can't decode its result"):
        TypedMachine(queue()).result(events)


async def test_a_timeout_names_the_members_that_delay_the_upgrade(tmp_path):
    async with AsyncExitStack() as stack:
        networks, groups = await three(stack, tmp_path)

        async def times_out(member, message):
            async with asyncio.timeout(SECONDS):
                while True:
                    with pytest.raises(TimeoutError) as raised:
                        await groups[member].when(0.02).upgraded()
                    if str(raised.value).endswith(message):
                        return

        for member in (0, 1):
            await groups[member].close()
            groups[member] = await networks[member].join(queue(UrgentJob), key="key", options=QUICK)
        for member in (0, 1):  # at least one of them is a follower
            await times_out(member, "other code runs on c")
        await groups[2].close()
        await times_out(0, "c can't be reached (start or remove it)")


async def test_a_member_that_is_added_after_an_upgrade_and_a_restart_needs_no_old_rule(network, tmp_path):
    await with_jobs(network, close)
    group = await alone(network, queue(version=2))
    await group.when(SECONDS).upgraded()
    await group.close()
    group = await alone(network, queue(version=2, rule=negate))
    assert await state_of_a_new_member(network, group, tmp_path, queue(version=2, rule=negate)) == [0, 1, 2, 3, 4]


async def test_an_accepted_change_of_a_rule_also_holds_for_members_that_are_added_later(network, tmp_path):
    await with_jobs(network, crash)
    group = await alone(network, queue(rule=negate), ACCEPTING)
    await group.when(SECONDS).upgraded()
    await group._member.until(lambda: group._member.replica.node.first_index > 5, SECONDS, "a snapshot")
    assert await state_of_a_new_member(network, group, tmp_path, queue(rule=negate)) == [0, -1, -2, -3, -4]


async def state_of_a_new_member(network, group, root, machine):
    async with Network(NETWORK, root / "bo") as bo:
        await bo.discovery.sync_with(network.local.address)
        added = await bo.join(machine, key="key", options=QUICK)
        await group.change_members("ada", learners=["bo"])
        await added.when(SECONDS).online()
        return (await added.query()).value


async def test_a_group_in_which_all_members_differ_continues_with_the_state_of_one(tmp_path):
    async with AsyncExitStack() as stack:
        networks, groups = await three(stack, tmp_path, QUICK._replace(check_every=1000))
        for number, group in enumerate(groups):
            group._member.machine._machine.state.append(Job(number))
        for group in groups:
            await group.close()  # the snapshots now differ
        groups = [await each.join(queue(), key="key", options=QUICK._replace(check_every=1)) for each in networks]
        async with asyncio.timeout(SECONDS):
            while not any(network.failure for network in networks):
                with suppress(GroupError):
                    await groups[0].execute(Job(9), timeout=0.1)
                await asyncio.sleep(0)
    async with Network(NETWORK, tmp_path / "a") as first:
        group = await first.join(queue(), key="key", options=ACCEPTING)
        await group.recover(wait=0)
        await group.when(SECONDS).online()
        await group.close()
        assert (await (await alone(first, queue())).query()).value[0] == 0
