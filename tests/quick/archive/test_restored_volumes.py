"""A group that runs on restored or copied volumes never calls a second history safe, and never writes one."""

import asyncio

import pytest

from raftgroup.archive.bucket import ArchiveError
from raftgroup.archive.catalog import Retention
from raftgroup.archive.objects import CutName, LogName
from raftgroup.archive.ownership import abandon
from raftgroup.groups.lifecycle.recovery import RecoveryRefused
from support.groups.sites import assert_fenced, eventually, on_sites

ADVICE = "restored from memory://a"


async def group_and_backup(sites, size=1):
    """Return a group that has archived the total 1, and a backup of its volumes at that moment."""
    site = await sites.begin(size=size)
    await site.add_safely(1)
    return site, await site.back_up_volumes()


async def restored_total(sites):
    return await (await (await sites.restore("a", "z")).online()).total()


def next_cut_of(site):
    return str(CutName(site.archive.position.index, site.group.identity.incarnation.hex()))


def record_safe_indexes(site):
    """Return a set that gets each ``safe_index`` that a member has after an entry."""
    seen = set()
    for member in site.members:
        member.on_applied.append(lambda applied, member=member: seen.add(member.safe_index))
    return seen


@pytest.mark.parametrize("size", [1, 3])
@on_sites
async def test_a_group_from_an_old_backup_stops_and_leaves_its_archive_as_it_is(sites, size):
    old, volumes = await group_and_backup(sites, size)
    await old.add_safely(2, 4)
    await old.stop()
    objects = dict(sites.bucket_at("a").objects)
    restored = await sites.start_from(volumes)
    safe_indexes = record_safe_indexes(restored)
    await assert_fenced(restored)
    assert ADVICE in restored.archive.demotion.fence
    with pytest.raises(ArchiveError, match=ADVICE):
        await restored.archiver.undemote("admin")
    assert (safe_indexes, sites.bucket_at("a").objects) == ({0}, objects)
    assert await restored_total(sites) == 7


@on_sites
async def test_a_group_from_a_backup_that_has_the_whole_archive_continues(sites):
    old, volumes = await group_and_backup(sites, size=3)
    await old.stop()
    await (await sites.start_from(volumes)).add_safely(2)
    assert await restored_total(sites) == 3


@on_sites
async def test_without_the_store_a_restored_group_trades_past_the_end_of_the_archive_and_stops_later(sites):
    old, volumes = await group_and_backup(sites)
    end = await old.add_safely(2)
    await old.stop()
    sites.bucket_at("a").failure_rate = 1.0
    restored = await sites.start_from(volumes)
    safe_indexes = record_safe_indexes(restored)
    while await restored.add(100) < end + 20:  # its log now has every index of the archive
        pass
    await asyncio.sleep(3)
    assert restored.archiver.problem is not None
    sites.bucket_at("a").failure_rate = 0.0
    await assert_fenced(restored)
    assert (safe_indexes, await restored_total(sites)) == ({0}, 3)


@on_sites
async def test_a_log_object_with_the_name_of_an_own_cut_is_compared_by_its_contents(sites):
    old, volumes = await group_and_backup(sites)
    await old.stop()
    ways = [sites.another_way_to("a", name) for name in "xy"]
    for way in ways:
        way.failure_rate = 1.0
    first, second = await asyncio.gather(sites.start_from(volumes, "x"), sites.start_from(volumes, "y"))
    for site in (first, second):
        site.archiver.options = site.archiver.options._replace(interval=3600)
    await asyncio.sleep(3)
    await asyncio.gather(first.add(2), second.add(4))
    for site in (first, second):
        site.archiver.hurry(site.group.applied_index)
    await asyncio.sleep(3)
    assert first.archive.cuts[-1].index == second.archive.cuts[-1].index
    ways[0].failure_rate = 0.0
    await eventually(lambda: not first.archive.cuts)
    await first.stop()
    await sites.bucket_at("a").delete(sites.objects("a", "cuts"))
    ways[1].failure_rate = 0.0
    await assert_fenced(second)
    assert await restored_total(sites) == 3


async def start_without_writing(sites, volumes, host):
    """Start a copy that has compared its log with the archive, and whose writes fail until the test allows them."""
    way = sites.another_way_to("a", host)
    way.is_full = True
    copy = await sites.start_from(volumes, host)
    await eventually(lambda: all(member.safe_index for member in copy.members))
    return copy, way


@on_sites
async def test_an_idle_group_stops_when_its_copy_has_archived_first(sites):
    living, volumes = await group_and_backup(sites, size=3)
    copy = await sites.start_from(volumes)
    await copy.add_safely(2)
    await assert_fenced(living)
    await copy.add_safely(4)
    assert await restored_total(sites) == 7


@on_sites
async def test_a_copy_that_found_nothing_at_its_start_stops_before_it_writes(sites):
    living, volumes = await group_and_backup(sites, size=3)
    copy, way = await start_without_writing(sites, volumes, "x")
    copy.configure("x", interval=3600)  # from now on, it looks at the archive only to write
    position, safe_indexes = copy.archive.position.index, record_safe_indexes(copy)
    await copy.add(100)
    await living.add_safely(2)
    await asyncio.sleep(3)
    objects, way.is_full = dict(way.objects), False
    await assert_fenced(copy)
    assert (max(safe_indexes), way.objects) == (position, objects)
    await living.add_safely(4)
    assert await restored_total(sites) == 7


@pytest.mark.parametrize("delay", [0.01, 0.1, 0.5, 2.0])
@pytest.mark.parametrize("is_damaged", [False, True], ids=["with a recorded cut", "with a damaged cut"])
@on_sites
async def test_of_two_histories_that_write_at_the_same_moment_at_most_one_is_safe(sites, delay, is_damaged):
    old, volumes = await group_and_backup(sites)
    await old.stop()
    both, ways = zip(*[await start_without_writing(sites, volumes, host) for host in "xy"], strict=True)
    if is_damaged:
        ways[0].objects[next_cut_of(old)] = b"damage"
    indexes = [await site.add(amount) for site, amount in zip(both, (2, 4), strict=True)]
    for site, way, host in zip(both, ways, "xy", strict=True):
        way.is_full, way.longest_delay = False, delay
        site.configure(host, interval=3600)  # the new archivers begin to write in the same instant
    waits = [site.group.until_safe(index, 120) for site, index in zip(both, indexes, strict=True)]
    errors = await asyncio.gather(*waits, return_exceptions=True)
    totals = [total for total, error in zip((3, 5), errors, strict=True) if error is None]
    assert len(totals) <= 1 if is_damaged else totals == [await restored_total(sites)]


@on_sites
async def test_a_copy_that_returns_after_retention_has_deleted_its_position_stops(sites):
    living, volumes = await group_and_backup(sites)
    living.configure("a", retention=Retention(snapshots=1))
    copy, way = await start_without_writing(sites, volumes, "x")
    way.failure_rate, name = 1.0, next_cut_of(copy)
    copy.configure("x", interval=3600)
    for _ in range(3):
        await living.add_safely(2)
        await living.archive_a_snapshot()
    await eventually(lambda: name not in way.objects)
    assert len(sites.objects("a", "cuts")) <= len(sites.objects("a", "log"))
    way.failure_rate, way.is_full = 0.0, False
    await assert_fenced(copy)
    assert await restored_total(sites) == 7


@on_sites
async def test_a_copy_with_a_new_url_does_not_fence_the_living_group(sites):
    living, volumes = await group_and_backup(sites)
    await living.add_safely(2)
    sites.bucket_at("a").longest_delay = 1.0
    await assert_fenced(await sites.start_from(volumes, "b"))
    await living.add_safely(4)


@on_sites
async def test_nothing_is_safe_in_a_backup_from_before_a_takeover(sites):
    old, volumes = await group_and_backup(sites)
    await old.stop()
    assert await restored_total(sites) == 1
    restored = await sites.start_from(volumes)
    safe_indexes = record_safe_indexes(restored)
    await assert_fenced(restored)
    assert safe_indexes == {0}


@on_sites
async def test_a_recovery_from_restored_volumes_is_refused_even_if_their_log_is_longer_than_the_archive(sites):
    old, volumes = await group_and_backup(sites, size=3)
    end = await old.add_safely(2)
    await old.stop()
    sites.bucket_at("a").failure_rate = 1.0
    restored = await sites.start_from(volumes)
    while await restored.add(100) < end + 20:
        pass
    await restored.lose_majority()
    sites.bucket_at("a").failure_rate = 0.0
    with pytest.raises(RecoveryRefused, match="which the log of this member lacks; restore"):
        await restored.recover()


@pytest.mark.parametrize("kind", ["cut", "log"])
@on_sites
async def test_an_unsigned_object_after_the_position_does_not_stop_a_group(sites, kind):
    old, volumes = await group_and_backup(sites)
    await old.stop()
    index, incarnation = old.archive.position.index, old.group.identity.incarnation.hex()
    name = next_cut_of(old) if kind == "cut" else str(LogName(index + 1, index + 1, 1, incarnation))
    sites.bucket_at("a").objects[name] = b"forged"
    await (await sites.start_from(volumes)).add_safely(2, 4)
    assert await restored_total(sites) == 7


@on_sites
async def test_a_group_does_not_return_to_an_abandoned_url_or_take_its_objects_there_for_another_history(sites):
    site = await sites.begin()
    await site.add_safely(1, 2)
    await abandon(site.group.replica, "memory://a", "admin")
    assert "is not empty" in str(await eventually(lambda: site.archiver.problem))
    site.configure("b")
    await site.add_safely(4)
    site.configure("a")
    assert "is not empty" in str(await eventually(lambda: site.archiver.problem))
    await site.add_safely(8)


async def backup_from_before_an_abandoned_url(sites):
    """Return volumes that have the URL "a". Their group has since abandoned it, and has archived the total 3 at "b"."""
    old, volumes = await group_and_backup(sites)
    sites.bucket_at("a").failure_rate = 1.0
    old.configure("b")
    await abandon(old.group.replica, "memory://a", "admin")
    await old.add_safely(2)
    await old.stop()
    return volumes


@on_sites
async def test_a_backup_from_before_an_abandoned_url_stops_because_of_the_entries_at_its_new_url(sites):
    volumes = await backup_from_before_an_abandoned_url(sites)
    sites.bucket_at("a").failure_rate = 0.0  # this URL has no fence, and no later entry
    restored = await sites.start_from(volumes, "b")
    await assert_fenced(restored)
    assert "restored from memory://b" in restored.archive.demotion.fence


@on_sites
async def test_a_backup_that_abandons_its_url_again_writes_no_second_history_at_the_new_one(sites):
    volumes, new = await backup_from_before_an_abandoned_url(sites), sites.bucket_at("b")
    objects, new.failure_rate = dict(new.objects), 1.0
    restored = await sites.start_from(volumes, "b")
    for _ in range(10):  # its cuts pass the end of the archive
        await restored.add(100)
        await asyncio.sleep(1.5)
    await abandon(restored.group.replica, "memory://a", "admin")
    new.failure_rate = 0.0
    with pytest.raises(TimeoutError):
        await restored.add_safely(100, timeout=10)
    assert "is not empty" in str(restored.archiver.problem)
    assert new.objects == objects


@on_sites
async def test_a_member_that_has_started_without_the_archive_of_its_group_calls_nothing_safe(sites):
    old, volumes = await group_and_backup(sites)
    await old.stop()
    restored = await sites.start_from(volumes, host="")
    await restored.add(2)
    assert (restored.group.archiver, restored.group.safe_index) == (None, 0)


@on_sites
async def test_the_waiting_cuts_are_bounded_and_the_archive_is_complete_afterwards(sites, monkeypatch):
    monkeypatch.setattr("raftgroup.archive.writer.MAX_CUTS", 4)
    site = await sites.begin()
    await site.add_safely(1)
    sites.bucket_at("a").failure_rate = 1.0
    for _ in range(10):
        await site.add(1)
        await asyncio.sleep(1.5)
    assert len(site.archive.cuts) == 4
    sites.bucket_at("a").failure_rate = 0.0
    await site.add_safely(1)
    assert (site.archive.position.gaps, await restored_total(sites)) == (0, 12)
