"""When an administrative call is complete, and how members are listed. The test plays the followers."""

from unittest.mock import Mock

from raftgroup.groups.administration import change_members, status
from raftgroup.groups.replica.replica import Phase
from raftgroup.storage import Identity
from support.raft import alone


def group_with(node, reachable=()):
    replica = Mock(node=node, phase=Phase.MEMBER, leads=node.leads, leader=node.leader)
    group = Mock(
        replica=replica, unassigned_nodes={}, waits_for="", identity=Identity(*alone.THREE.voters[0], b"", b"")
    )
    group.setup.channel.peers.return_value = reachable
    return group


def leader():
    node = alone.node()
    alone.elect(node)
    alone.sent(node)
    alone.confirm(node, 2)
    return node


async def test_a_change_is_complete_when_its_final_configuration_is_committed():
    node, steps = leader(), []
    group = group_with(node)

    async def until(complete, timeout, what):
        for _ in range(3):
            steps.append((complete(), status(group).joint, status(group).configuration_committed))
            alone.finish(node)
            alone.confirm(node, 2)

    group.until = until
    assert await change_members(group, alone.THREE.voters[:1], [], 0) == 3
    assert steps == [(False, True, False), (False, False, False), (True, False, True)]
    assert group.replica.wake.called


def test_the_leader_lists_the_role_and_the_durable_entries_of_each_member():
    node = leader()
    node.propose_membership(alone.THREE.voters[:1], [], 0)
    listed = [(one.role, one.leads, one.match, one.lag) for one in status(group_with(node)).members]
    assert listed == [("voter", True, 1, 1), ("outgoing", False, 1, 1), ("outgoing", False, 0, 2)]
    node.step_down()
    assert {one.match for one in status(group_with(node)).members} == {None}


def test_unreachable_voters_are_named_only_without_a_leader():
    _, second, third = (voter.name for voter in alone.THREE.voters)
    assert status(group_with(alone.node(), [second])).waits_for.endswith(f"not reachable: {third}")
    assert status(group_with(alone.node(), [second, third])).waits_for == ""
    assert status(group_with(leader())).waits_for == ""
