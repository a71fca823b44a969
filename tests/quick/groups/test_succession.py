"""After a recovery, members with the new incarnation configured don't continue the old one."""

import pytest

from orderbook.book import Order, OrderCount, PlaceOrder, Side
from raftgroup.raft import Member
from raftgroup.sessions.errors import NotBootstrapped
from raftgroup.storage import Disk, StorageError, add_ancestor, ancestors
from support.groups.real_members import RealMembers, until


@pytest.fixture
async def members(tmp_path):
    members = RealMembers(tmp_path)
    yield members
    await members.close()


def order(id: int) -> PlaceOrder:
    return PlaceOrder(Order(id, "ETH/USDC", Side.BID, 100, 10, "alice"))


async def recovered(members: RealMembers) -> tuple[str, list[str], bytes, bytes]:
    """Recover one of three members. Return its name, the other names, and the old and new incarnation."""
    await members.start("a", "b", "c")
    await members.online()
    survivor = members.a_follower()
    name, old = survivor.identity.name, survivor.identity.incarnation
    others = [other for other in sorted(members.groups) if other != name]
    for other in others:
        await members.stop(other)
    await until(lambda: not survivor.replica.leader, "it has no leader any more")
    node, own = survivor.replica.node, Member(name, survivor.identity.member_id)
    new = await survivor.recover(own, node.last_term, node.last_index)
    await survivor.when().online()
    await survivor.execute(order(1))
    return name, others, old, new


async def test_a_majority_of_the_old_incarnation_takes_no_part(members):
    survivor, others, old, new = await recovered(members)
    await members.stop(survivor)
    for other in others:
        await members.open(other, incarnation=new)
    first, second = (members.groups[other] for other in others)
    await until(lambda: len(first.setup.channel.peers()) == 1, "they are connected")
    with pytest.raises(NotBootstrapped, match="waiting for a member of the configured incarnation"):
        await first.execute(order(2))
    assert first.replica is None and second.replica is None
    assert {first.identity.incarnation, second.identity.incarnation} == {old}


async def test_old_directories_are_moved_aside_when_a_new_member_is_connected(members, tmp_path):
    survivor, others, _, new = await recovered(members)
    leader = members.groups[survivor]
    for other in others:
        await members.open(other, incarnation=new)
    await until(lambda: sorted(leader.unassigned_nodes) == others, "they come back as new members")
    for other in others:
        assert (tmp_path / other / "aside-0001").is_dir()
        assert members.groups[other].identity.incarnation == b""
    assert (await leader.query(OrderCount())).value == 1


async def test_the_survivor_can_be_opened_with_the_old_incarnation(members):
    survivor, _, old, new = await recovered(members)
    for given in (old, new, b""):
        await members.stop(survivor)
        again = await members.open(survivor, incarnation=given)
        await again.when().online()
        assert again.identity.incarnation == new
        assert (await again.query(OrderCount())).value == 1


async def test_the_survivor_takes_no_part_with_an_unrelated_incarnation(members):
    survivor, _, _, _ = await recovered(members)
    await members.stop(survivor)
    again = await members.open(survivor, incarnation=bytes(16))
    assert again.replica is None and bytes(16).hex() in again.waits_for


def test_ancestors_are_stored_in_order(tmp_path):
    directory, disk = str(tmp_path), Disk()
    assert ancestors(disk, directory) == ()
    lineage = (b"a" * 16, b"b" * 16)
    for ancestor in (*lineage, lineage[0]):
        add_ancestor(disk, directory, ancestor)
    assert ancestors(disk, directory) == lineage
    (tmp_path / "ancestors").write_bytes(b"short")
    with pytest.raises(StorageError, match="is damaged: it has 5 bytes"):
        ancestors(disk, directory)
