"""Restarts and upgrades: an acknowledged command keeps its outcome, whatever code and process apply it again."""

import asyncio
import decimal
import logging
import sys
from contextlib import AsyncExitStack
from contextvars import ContextVar
from dataclasses import dataclass, make_dataclass
from decimal import Decimal
from functools import cached_property
from unittest.mock import Mock

import pytest

from raftgroup import (
    ApplyContext,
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
from support.network.members import NETWORK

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
