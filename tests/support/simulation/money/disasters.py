"""What happens to the groups of a money world, and what their administrator does. No takeover is forced.

The administrator is careless: each step begins a few seconds after the last one, whether or not that one is complete.
"""

from __future__ import annotations

import asyncio
from collections.abc import Awaitable, Callable
from contextlib import suppress
from random import Random
from typing import TYPE_CHECKING, Any

import msgspec

from raftgroup.archive.bucket import ArchiveError
from raftgroup.archive.fences import CLAIM, Fence, fence_name
from raftgroup.archive.objects import INCARNATION, LogName, branch_name, encode
from raftgroup.archive.source import Start
from raftgroup.archive.target import END
from raftgroup.groups import administration
from raftgroup.groups.lifecycle.recovery import RecoveryRefused
from raftgroup.groups.member import GroupMember
from raftgroup.groups.state.archive_state import Branch, Promotion
from raftgroup.raft import Member, MembershipRejected
from raftgroup.sessions.errors import GroupError
from support.simulation.money.sites import Machine, Site, Source
from support.simulation.node import End

if TYPE_CHECKING:
    from support.simulation.money.world import MoneyWorld

ATTEMPTS = 12  # of a request
DAMAGE = b"damage"


async def restore(world: MoneyWorld, random: Random, site: Site) -> None:
    _lose(world, random, site)
    _start_restore(world, random, supersede=random.random() < 0.5)


async def promote(world: MoneyWorld, random: Random, site: Site) -> None:
    standby = _start_standby(world, random)
    await asyncio.sleep(random.uniform(0.5, 3))
    _lose(world, random, site)
    await _promote(world, random, standby, supersede=random.random() < 0.5)


async def promote_two(world: MoneyWorld, random: Random, site: Site) -> None:
    standbys, supersede = [_start_standby(world, random) for _ in range(2)], random.random() < 0.5
    await asyncio.sleep(2)
    _lose(world, random, site)
    await asyncio.gather(*(_promote(world, random, standby, supersede=supersede) for standby in standbys))


async def supersede_a_successor(world: MoneyWorld, random: Random, site: Site) -> None:
    """The successor loses the store as soon as it has started, so it may trade without archiving anything."""
    successor = _start_restore(world, random, supersede=True)
    await world.until(lambda: successor.has_started, 5)
    await asyncio.sleep(random.random() ** 2)
    _cut_off(world, random, successor)
    await asyncio.sleep(random.random() * 3)
    _start_restore(world, random, supersede=True)


async def move_as_planned(world: MoneyWorld, random: Random, site: Site) -> None:
    standby = _start_standby(world, random)
    await asyncio.sleep(random.random() * 2)
    demotion = await _request(random, site, lambda node: node.archiver.demote("admin", 2))
    if demotion is not None and random.random() < 0.8:
        await _promote(world, random, standby, token=demotion.token)
    else:
        standby.destroy()
        await _request(random, site, lambda node: node.archiver.undemote("admin"))


async def recover(world: MoneyWorld, random: Random, site: Site) -> None:
    """Recover from any member. The others have lost their disks, or run on behind a partition."""
    members = [node for node in site.nodes.values() if node.replica is not None]
    if len(members) < 3:
        return await restore(world, random, site)
    survivor, *others = random.sample(members, 3)
    site.peers.partition([survivor.member_name], [node.member_name for node in others])
    if random.random() < 0.7:  # otherwise the archive soon has more than the survivor
        _cut_off(world, random, site, others)
    are_lost = random.random() < 0.6
    for node in others if are_lost else ():
        node.end(End.POWER, "permanently")
        del site.nodes[node.name]
    before = survivor.incarnation
    await world.until(lambda: survivor.group is not None and survivor.group.leader is None, 4)
    await _request(random, site, _recover, survivor, lambda: survivor.incarnation != before)
    if survivor.incarnation in ("", before):
        _start_restore(world, random, supersede=True)
    elif are_lost:
        await _add_members(world, random, survivor, others)
    return None


async def _recover(node: Machine) -> bytes | None:
    identity, raft = node.identity, node.replica and node.replica.node
    if raft is None:
        return None
    try:
        return await node.group.recover(Member(identity.name, identity.member_id), raft.last_term, raft.last_index)
    except RecoveryRefused as refusal:
        node.site.world.happened["refused recoveries"] += 1
        node.site.scheduler.note(node.name, f"is not recovered: {refusal}")
        return b"" if "restore" in str(refusal) else None


async def _add_members(world: MoneyWorld, random: Random, survivor: Machine, others: list[Machine]) -> None:
    site = survivor.site
    for node in others if site.nodes else ():
        node.wipe()
        node.given, node.restart_at = bytes.fromhex(survivor.incarnation), world.scheduler.now
        site.nodes[node.name] = node
    site.peers.heal()

    async def add(node: Machine) -> bool | None:
        if node.replica is None:
            return None
        voters, learners = node.replica.node.configuration.voters, node.replica.node.configuration.learners
        new = list(node.group.unassigned_nodes.values())
        wanted = (voters + learners, []) if len(learners) == len(others) else (voters, new)
        with suppress(MembershipRejected):
            await administration.change_members(node.group, *wanted, node.replica.node.configuration_index, 2)
        return None

    await _request(random, site, add, survivor, lambda: _count_voters(survivor) > 1)


def _count_voters(node: Machine) -> int:
    return len(node.replica.node.configuration.voters) if node.replica is not None else 0


async def restore_the_volumes(world: MoneyWorld, random: Random, site: Site) -> None:
    """Start machines on a backup of the volumes, in place of the group or beside it."""
    backup = {node: node.disk.copy() for node in site.nodes.values()}
    if not backup or not all(node.incarnation for node in backup):
        return await restore(world, random, site)
    world.invariants.forked.update(node.incarnation for node in backup)
    if random.random() < 0.4:  # so that both may find the archive where they have left it
        _cut_off(world, random, site)
    await asyncio.sleep(random.random() ** 2 * 4)
    if random.random() < 0.5:
        site.destroy()
    copy = world.add_site(site.source, len(backup))
    copy.start_on(backup)
    if random.random() < 0.5:
        _cut_off(world, random, copy)
    return None


async def change_the_place(world: MoneyWorld, random: Random, site: Site) -> None:
    """Give the machines a new URL and key in a rolling update."""
    storage = world.new_storage()
    for node in list(site.nodes.values()):
        node.storage = storage
        node.stop(random.random() * 0.5)
        await asyncio.sleep(random.uniform(0.5, 2))


async def damage_objects(world: MoneyWorld, random: Random, site: Site) -> None:
    """Damage objects for a while, until they are restored from a backup. Then let the group check its archive."""
    objects = world.store.at(world.archives()[-1]).objects
    logs = sorted(filter(None, map(LogName.parse, objects)))
    names = [str(logs[-1]), branch_name(logs[-1].incarnation), *random.choices(sorted(objects), k=2)]
    for name in random.sample(names, random.randint(1, 4)):
        objects[name] += DAMAGE
        world.later(random.uniform(2, 6), _repair, objects, name)
    if random.random() < 0.5:
        await _request(random, site, lambda node: node.archiver.check())
    else:
        _start_restore(world, random, supersede=True)


def _repair(objects: dict[str, bytes], name: str) -> None:
    if name in objects:
        objects[name] = objects[name].removesuffix(DAMAGE)


async def forge_objects(world: MoneyWorld, random: Random, site: Site) -> None:
    """Act as an attacker who can only create objects. The administrator restores, and later deletes them."""
    url, storage = world.archives()[-1], world.new_storage(is_trusted=False)
    objects, elsewhere = world.store.at(url).objects, world.store.at(storage.url).objects
    logs = sorted(filter(None, map(LogName.parse, objects)))
    last, forger = logs[-1], "f" * 32
    number = 1 + sum(name.startswith("fences/") for name in objects)
    forged = {
        branch_name(forger): Branch(forger, url, "", number + 1, last.incarnation, last.last),
        str(LogName(last.last + 1, last.last + 1, last.time_ms, last.incarnation)): last,
    }
    added = {name: encode(name, forged[name], storage.key) for name in random.sample(sorted(forged), 1)}
    if random.random() < 0.5:  # a successor whose archive is an outdated copy, and which has a successor itself
        further = world.new_storage(is_trusted=False).url
        fences = [msgspec.json.encode(Fence(forger, each)) for each in (storage.url, further)]
        late = set(map(str, logs[len(logs) // 2 + 1 :]))
        copy = {name: data for name, data in objects.items() if name not in late and INCARNATION.match(name)}
        objects.setdefault(fence_name(number), fences[0])
        elsewhere.update({fence_name(CLAIM): fences[0], fence_name(1): fences[1]})
        world.store.at(further).objects[fence_name(CLAIM)] = fences[1]
        added, objects = copy, elsewhere
    _start_restore(world, random, supersede=True)
    await asyncio.sleep(random.random() * 2)
    added = {name: data for name, data in added.items() if name not in objects}
    objects.update(added)
    await asyncio.sleep(random.uniform(1, 4))
    for name in added:
        objects.pop(name, None)


def _lose(world: MoneyWorld, random: Random, site: Site) -> None:
    """Choose the fate of a group that will be replaced."""
    fate = random.choice(("loses all disks", "runs on", "runs on without the store", "comes back"))
    world.count(f"an old group {fate}", site.name)
    if fate == "loses all disks":
        site.destroy()
    elif fate == "runs on without the store":
        _cut_off(world, random, site)
    elif fate == "comes back":
        for node in site.nodes.values():
            node.end_for(End.POWER, random.uniform(2, 6))


def _cut_off(world: MoneyWorld, random: Random, site: Site, nodes: list[Machine] | None = None) -> None:
    world.disturb_the_store(nodes or list(site.nodes.values()), 1.0, 0.1, random.uniform(2, 8))


def _start_restore(world: MoneyWorld, random: Random, supersede: bool) -> Site:
    return world.add_site(Source(_some_archive(world, random), Start(None, END, supersede=supersede)))


def _start_standby(world: MoneyWorld, random: Random) -> Site:
    return world.add_site(Source(_some_archive(world, random), Start(None, None)))


def _some_archive(world: MoneyWorld, random: Random) -> str:
    archives = world.archives()
    return archives[-1] if random.random() < 0.8 else random.choice(archives)


async def _promote(world: MoneyWorld, random: Random, standby: Site, **how: Any) -> None:
    def promote(node: Machine) -> Awaitable[Any]:
        return administration.promote(node.group, Promotion("admin", node.runtime.wall_ms(), **how), 2)

    await _request(random, standby, promote, is_done=lambda: standby.has_started)
    if not standby.has_started:
        world.count("a promotion is given up", standby.name)
        standby.destroy()


async def _request(
    random: Random,
    site: Site,
    job: Callable[[Machine], Awaitable[Any]],
    node: Machine | None = None,
    is_done: Callable[[], bool] | None = None,
) -> Any:
    """Repeat a request to any machine until it returns a value, or ``is_done``. Return None after giving up."""
    for _ in range(ATTEMPTS):
        if not site.nodes or (is_done is not None and is_done()):
            break
        chosen = node or random.choice(list(site.nodes.values()))

        def run(group: GroupMember, chosen: Machine = chosen) -> Awaitable[Any]:
            return job(chosen)

        try:
            if (answer := await chosen.call(run)) is not None or is_done is None:
                return answer
        except (GroupError, ArchiveError) as error:
            site.scheduler.note(chosen.name, f"answers the administrator: {error}")
        await asyncio.sleep(0.3)
    return None


DISASTERS = (
    restore,
    promote,
    promote_two,
    supersede_a_successor,
    move_as_planned,
    recover,
    recover,
    restore_the_volumes,
    restore_the_volumes,
    change_the_place,
    damage_objects,
    forge_objects,
)
