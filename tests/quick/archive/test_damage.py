"""Forged, damaged and missing objects: readers pass them or refuse, and the group begins a new chain."""

import asyncio

import pytest

from raftgroup.archive.bucket import ArchiveError, Reason
from raftgroup.archive.catalog import Retention
from raftgroup.archive.objects import Damaged, LogName, Snapshot, SnapshotName, decode, encode, public_key_of
from raftgroup.archive.reader import Archive
from raftgroup.groups import administration
from raftgroup.groups.administration import PromotionRefused
from support.groups.sites import KEY, OTHER_KEY, eventually, on_sites


def spoil(objects, name, how):
    if how == "missing":
        del objects[name]
    else:
        objects[name] = objects[name][:-1] + bytes([objects[name][-1] ^ 1])


async def inspected_total(sites):
    return await (await (await sites.restore("a", "")).online()).total()


def test_an_object_is_valid_only_under_its_name_and_with_its_key():
    data = encode("name", Snapshot([b"state"]), KEY)
    assert data == encode("name", Snapshot([b"state"]), KEY)
    assert decode("name", data, Snapshot, [public_key_of(OTHER_KEY), public_key_of(KEY)]).chunks == [b"state"]
    assert decode("name", data, Snapshot, None).chunks == [b"state"]
    with pytest.raises(Damaged, match="not signed"):
        decode("name", data, Snapshot, [public_key_of(OTHER_KEY)])
    with pytest.raises(Damaged, match="checksum"):
        decode("other", data, Snapshot, None)
    for offset in range(len(data)):
        with pytest.raises(Damaged):
            decode(
                "name", data[:offset] + bytes([data[offset] ^ 1]) + data[offset + 1 :], Snapshot, [public_key_of(KEY)]
            )


@pytest.mark.parametrize("key", [OTHER_KEY, KEY], ids=["forged", "copied from another url"])
@on_sites
async def test_a_foreign_branch_is_ignored_and_reported(sites, key):
    site, forger = await sites.begin(), await sites.begin("x", size=3, key=key)
    await site.add_safely(1)
    await forger.lose_majority()
    await forger.recover()  # its branch has a higher number
    await forger.add_safely(1000)
    sites.bucket_at("a").objects |= {
        name: sites.bucket_at("x").objects[name] for name in sites.objects("x", "") if "-" in name
    }
    sites.bucket_at("a").objects |= {
        "notes.txt": b"",
        "photos/cat.png": b"",
        f"{site.archive.branch.incarnation}/log/x": b"",
    }
    await site.add_safely(2)
    standby = await sites.standby("a", "b")
    origin = await standby.promote()
    assert await standby.total() == 3
    assert any(forger.archive.branch.incarnation in each for each in origin.takeover.skipped)


@on_sites
async def test_an_archive_without_the_key_can_be_read_unverified(sites):
    await (await sites.begin(key=OTHER_KEY)).add_safely(1)
    with pytest.raises(ArchiveError) as caught:
        await Archive(sites.bucket_at("a"), [public_key_of(KEY)]).catalog()
    assert caught.value.reason is Reason.WRONG_KEY
    assert (await Archive(sites.bucket_at("a"), None).catalog()).chains


@pytest.mark.parametrize("how", ["missing", "damaged"])
@on_sites
async def test_no_small_object_is_needed(sites, how):
    site = await sites.begin()
    await site.add_safely(1, 2)
    for name in ("claim", *sites.objects("a", "branch")):
        spoil(sites.bucket_at("a").objects, name, how)
    await site.add_safely(4)
    assert await (await (await sites.restore("a", "b")).online()).total() == 7


@pytest.mark.parametrize("how", ["missing", "damaged"])
@on_sites
async def test_a_standby_continues_from_a_later_snapshot(sites, how):
    site = await sites.begin()
    await site.add_safely(1, 2, 4)
    spoil(sites.bucket_at("a").objects, sites.objects("a", "log")[-2], how)
    standby = await sites.standby("a", "b")
    with pytest.raises(PromotionRefused, match="can be replayed only up to"):
        await standby.promote()
    assert await standby.total() == 1
    await site.archive_a_snapshot()
    origin = await standby.promote()
    assert await standby.total() == 7
    assert "were not replayed" in origin.takeover.skipped[-1]


@on_sites
async def test_an_invalid_object_at_the_end_needs_force(sites):
    site = await sites.begin()
    await site.add_safely(1, 2)
    await site.stop()
    spoil(sites.bucket_at("a").objects, sites.objects("a", "log")[-1], "damaged")
    refused = await sites.restore("a", "b")
    assert (await eventually(lambda: refused.source.problem)).reason is Reason.DAMAGED
    await refused.stop()
    forced = await (await sites.restore("a", "b", force=True)).online()
    assert (await forced.total(), "its checksum is wrong" in forced.archive.forced) == (1, True)


@on_sites
async def test_a_restore_passes_a_damaged_snapshot_and_an_invalid_object_among_valid_ones(sites):
    site = await sites.begin()
    await site.add_safely(1, 2)
    await site.archive_a_snapshot()
    end = await site.add_safely(4)
    spoil(sites.bucket_at("a").objects, sites.objects("a", "snapshots")[0], "damaged")
    sites.bucket_at("a").objects[str(LogName(end, 1, 5, site.archive.branch.incarnation))] = b"junk"
    assert await inspected_total(sites) == 7


@on_sites
async def test_a_writer_passes_names_that_invalid_objects_have_taken(sites):
    site = await sites.begin()
    await site.add_safely(1)
    bucket, taken = sites.bucket_at("a"), []

    def take_name(name, _data):
        if not taken and (LogName.parse(name) or SnapshotName.parse(name)):
            taken.append(bucket.objects.setdefault(name, b"junk"))

    bucket.on_create = take_name
    await site.add_safely(2)
    await administration.snapshot(site.group)
    taken.clear()
    spoil(bucket.objects, site.archive.position.name, "missing")
    await site.add_safely(4)
    assert (await inspected_total(sites), taken) == (7, [b"junk"])


@pytest.mark.parametrize("kind", ["log", "snapshots"])
@pytest.mark.parametrize("how", ["missing", "damaged"])
@on_sites
async def test_an_idle_group_finds_a_hole_and_begins_a_new_chain(sites, kind, how):
    site = await sites.begin()
    site.configure("a", interval=0.01, retention=Retention(snapshots=1))
    await site.add_safely(1, 0, 0)
    await site.archive_a_snapshot()
    await site.add_safely(2, 4)
    assert await site.archiver.check() == ""
    spoil(sites.bucket_at("a").objects, sites.objects("a", kind)[-2 if kind == "log" else -1], how)
    await asyncio.sleep(12)
    assert (site.archive.holes, how in site.archive.last_hole) == (1, True)
    assert (await site.archiver.check(), await inspected_total(sites)) == ("", 7)


@on_sites
async def test_a_group_fills_an_emptied_url_again(sites):
    site = await sites.begin()
    await site.add_safely(1)
    sites.bucket_at("a").objects.clear()
    assert "is missing" in await site.archiver.check()
    await site.add_safely(2)
    assert await inspected_total(sites) == 3


async def open_without_objects(site, sites, url, key=KEY):
    """Let the first member open a branch, but write nothing to it."""
    site.configure(url, key, only=0)
    site.archiver.close()
    while site.archiver.ownership.has_work(site.group.replica):
        await site.archiver.ownership.advance(site.group.replica)
    site.archivers.clear()
    return sites.bucket_at(url).objects


@pytest.mark.parametrize("last", [1, 1 << 64])
@on_sites
async def test_a_forged_name_does_not_make_a_branch_without_objects_the_newest(sites, last):
    site = await sites.begin(size=3)
    await site.add_safely(1)
    await site.lose_majority()
    site.archiver.close()
    await site.recover()
    site.archivers.clear()
    objects = await open_without_objects(site, sites, "a")
    branch = site.archive.branch
    objects[str(LogName(last, 1, 0, branch.incarnation))] = b"junk"
    assert (await Archive(sites.bucket_at("a"), [public_key_of(KEY)]).catalog()).incarnation == branch.parent


@on_sites
async def test_old_objects_that_are_copied_to_a_new_url_are_not_its_archive(sites):
    site = await sites.begin()
    await site.add_safely(1)
    early = {name: sites.bucket_at("a").objects[name] for name in sites.objects("a", "log")}
    await site.add_safely(2)
    (await open_without_objects(site, sites, "b")).update(early)
    assert await (await (await sites.restore("a", "c", supersede=True)).online()).total() == 3


@on_sites
async def test_nothing_is_safe_while_an_invalid_object_has_the_name_of_the_branch(sites):
    bucket = sites.bucket_at("a")
    bucket.on_create = lambda name, _data: name.endswith("/branch") and bucket.objects.setdefault(name, b"junk")
    site = await sites.begin()
    with pytest.raises(TimeoutError):
        await site.add_safely(1, timeout=5)
    assert "branch is damaged" in str(site.archiver.problem)
