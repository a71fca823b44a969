"""Fences and demotions: a successor has every entry that was safe, and only one group continues."""

import asyncio

import pytest

from raftgroup.archive.bucket import ArchiveError, Reason
from raftgroup.archive.ownership import abandon
from raftgroup.archive.target import Target
from raftgroup.groups.administration import PromotionRefused
from raftgroup.groups.lifecycle.recovery import RecoveryRefused
from support.groups.sites import OTHER_KEY, assert_fenced, eventually, on_sites

FENCE = "fences/000001"


async def recover_and_stop(sites):
    """Return the second incarnation at the URL "a". Each of the two has archived a command."""
    site = await sites.begin(size=3)
    await site.add_safely(1)
    await site.lose_majority()
    await site.recover()
    await site.add_safely(2)
    await site.stop()
    return site.group.identity.incarnation.hex()


async def refusal_of(site):
    """Return the problem of nodes that don't start their group."""
    await asyncio.sleep(4)
    assert site.group.replica is None
    return site.source.problem


@on_sites
async def test_an_entry_is_safe_when_it_is_archived_and_a_caller_need_not_wait_for_the_interval(sites):
    site = await sites.begin(size=3)
    site.configure("a", interval=3600)
    await site.add_safely(1)
    index = await site.add(2)
    await asyncio.sleep(5)
    assert site.group.safe_index < index
    for member in site.members:  # also at a follower
        await member.until_safe(await site.add(3), timeout=2)


@on_sites
async def test_a_member_without_an_archiver_calls_only_the_archived_entries_safe(sites):
    """A node can lack the configuration of the archive that its group has."""
    site = await sites.begin()
    await site.add_safely(1)
    site.archiver.close()
    site.group.archiver = None
    index = await site.add(2)
    assert 0 < site.group.safe_index < index


@on_sites
async def test_a_promotion_fences_an_idle_group(sites):
    old = await sites.begin(size=3)
    await old.add_safely(1, 2)
    new = await sites.standby("a", "b", size=3)
    origin = await new.promote()
    await assert_fenced(old)
    await new.add_safely(4)
    assert (await new.total(), new.takeovers, origin.takeover.forced) == (7, [[3, 1]], "")
    assert "memory://b" in old.archive.demotion.fence


@on_sites
async def test_every_takeover_keeps_the_lineage_and_another_group_has_its_own(sites):
    first = await sites.begin(size=3)
    await first.add_safely(1)
    [lineage] = {member.state.lineage for member in first.members}
    await first.lose_majority()
    await first.recover()
    await first.add_safely(2)
    restored = await sites.restore("a", "b")
    await restored.online()
    await restored.add_safely(3)
    promoted = await sites.standby("b", "c")
    await promoted.promote()
    assert {site.group.state.lineage for site in (first, restored, promoted)} == {lineage}
    assert (await sites.begin("d")).group.state.lineage not in (0, lineage)


@on_sites
async def test_an_object_that_is_stored_after_the_fence_is_not_safe(sites):
    old = await sites.begin()
    old.configure("a", interval=3600)
    await old.add_safely(1)
    await (await sites.restore("a", "b")).online()
    with pytest.raises(TimeoutError):
        await old.add_safely(2, timeout=5)
    assert old.archive.position.name == sites.objects("a", "log")[-2]
    await assert_fenced(old)


@on_sites
async def test_of_two_standbys_only_one_is_promoted_and_the_other_can_supersede_it(sites):
    await (await sites.begin()).add_safely(1)
    first, second = await sites.standby("a", "b"), await sites.standby("a", "c")
    await first.promote()
    await first.add_safely(2)
    with pytest.raises(PromotionRefused, match="with the archive memory://b"):
        await second.promote(force=True)
    assert not sites.bucket_at("c").objects
    await second.promote(supersede=True)
    assert (await second.total(), second.takeovers[-1]) == (3, [3, 1])
    assert second.archive.branch.parent_url == "memory://b"
    await assert_fenced(first)


@on_sites
async def test_a_superseded_successor_without_objects_never_has_a_safe_entry(sites):
    await (await sites.begin()).add_safely(1)
    first = await sites.restore("a", "b")
    first.archiver.close()
    await first.online()
    second = await (await sites.restore("a", "c", supersede=True)).online()
    assert (await second.total(), second.takeovers) == (1, [[1, 2]])
    first.archivers.clear()
    first.configure("b")
    await assert_fenced(first)


@on_sites
async def test_a_recovery_that_has_archived_nothing_counts_as_a_predecessor(sites):
    incarnation = await recover_and_stop(sites)
    for name in sites.objects("a", "log"):
        if name.startswith(incarnation):
            del sites.bucket_at("a").objects[name]
    assert (await (await sites.restore("a", "b")).online()).takeovers == [[1, 2]]


@on_sites
async def test_a_takeover_does_not_pass_a_branch_that_it_cannot_read(sites):
    incarnation = await recover_and_stop(sites)
    objects = sites.bucket_at("a").objects
    objects |= {name: b"damaged" for name in objects if name.startswith(incarnation)}
    assert "its branch is damaged" in str(await refusal_of(await sites.restore("a", "b", supersede=True)))


@on_sites
async def test_a_forged_successor_cannot_offer_an_outdated_copy(sites):
    old = await sites.begin()
    await old.add_safely(1)
    site = await (await sites.restore("a", "b")).online()
    await site.add_safely(2)
    copy = {name: data for name, data in sites.bucket_at("b").objects.items() if name.count("/") > 1}
    await site.add_safely(4)
    to_copy, further = (b'{"successor": "%s", "url": "memory://%s"}' % (b"0" * 32, name) for name in (b"x", b"y"))
    sites.bucket_at("b").objects["fences/000002"] = to_copy
    sites.bucket_at("x").objects |= {**copy, "claim": to_copy, FENCE: further, "fences/000002": further}
    sites.bucket_at("y").objects["claim"] = further
    assert (await refusal_of(await sites.restore("a", "c", supersede=True))).reason is Reason.WRONG_KEY


@on_sites
async def test_superseding_needs_the_key_of_the_successor(sites):
    await (await sites.begin()).add_safely(1)
    await (await (await sites.restore("a", "b", key=OTHER_KEY)).online()).add_safely(2)
    assert (await refusal_of(await sites.restore("a", "c", supersede=True))).reason is Reason.WRONG_KEY


@pytest.mark.parametrize("fence", [b"stop", b'{"successor": "%s", "url": "memory://nowhere"}' % (b"0" * 32)])
@on_sites
async def test_a_forged_fence_stops_a_group_until_it_is_deleted(sites, fence):
    site = await sites.begin()
    await site.add_safely(1)
    sites.bucket_at("a").objects[FENCE] = fence
    await assert_fenced(site)
    restore = await sites.restore("a", "b", supersede=True)
    assert "can't be found" in str(await refusal_of(restore))
    await restore.stop()
    with pytest.raises(ArchiveError, match=FENCE):
        await site.archiver.undemote("admin")
    del sites.bucket_at("a").objects[FENCE]
    await site.archiver.undemote("admin")
    await site.add_safely(2)


@pytest.mark.parametrize("force", [False, True])
@on_sites
async def test_a_takeover_into_a_used_url_does_not_stop_the_old_group(sites, force):
    old = await sites.begin()
    await old.add_safely(1)
    await (await sites.begin("b")).add_safely(1)
    assert (await refusal_of(await sites.restore("a", "b", force=force))).reason is Reason.FOREIGN
    await old.add_safely(2)


@on_sites
async def test_a_promotion_without_the_store_must_be_forced_and_says_so(sites):
    await (await sites.begin()).add_safely(1)
    new = await sites.standby("a", "b")
    await eventually(lambda: new.group.state)
    sites.bucket_at("a").failure_rate = 1.0
    with pytest.raises(PromotionRefused, match="the request failed"):
        await new.promote()
    await new.promote(force=True)
    await new.add_safely(2)
    assert (await new.total(), "the request failed" in new.archive.forced) == (3, True)


@on_sites
async def test_a_takeover_from_a_copy_of_the_bucket_must_be_forced(sites):
    await (await sites.begin()).add_safely(1)
    sites.bucket_at("mirror").objects.update(sites.bucket_at("a").objects)
    assert "is a copy of memory://a" in str(await refusal_of(await sites.restore("mirror", "b")))


@on_sites
async def test_a_takeover_through_another_store_with_the_same_url_must_be_forced(sites):
    sites.bucket_at("a").store_name = "store.east"
    old = await sites.begin()
    await old.add_safely(1)
    sites.another_way_to("a", "replica").store_name = "store.west"
    new = await sites.standby("replica", "b")
    with pytest.raises(PromotionRefused, match=r"may be a replica.*store.west.*SAME_STORE_AS=store.east"):
        await new.promote()
    await old.add_safely(2)  # if both names reach one store, the refusal has not stopped the old group
    assert "may be a replica" in (await new.promote(force=True)).takeover.forced


@on_sites
async def test_a_copy_for_inspection_writes_nothing_and_has_nothing_safe(sites):
    old = await sites.begin()
    await old.add_safely(1)
    await old.stop()
    before = dict(sites.bucket_at("a").objects)
    copy = await (await sites.restore("a", "")).online()
    copy.configure("b")
    await copy.add(2)
    await eventually(lambda: copy.archiver.problem)
    assert (copy.group.safe_index, sites.bucket_at("a").objects, sites.bucket_at("b").objects) == (0, before, {})


@on_sites
async def test_a_restore_to_an_earlier_moment_gets_the_counters_of_the_end(sites):
    old = await sites.begin()
    index = await old.add_safely(1)
    end = await old.add_safely(2)
    new = await (await sites.restore("a", "b", target=Target(index))).online()
    assert (await new.total(), new.takeovers) == (1, [[3, 1]])
    assert new.archive.origin.takeover.end_index >= end
    await assert_fenced(old)


# --- a planned move ---------------------------------------------------------------------------------------------------


@on_sites
async def test_a_promotion_with_the_token_of_a_demotion_loses_nothing(sites):
    old = await sites.begin(size=3)
    old.configure("a", interval=3600)
    await old.add_safely(1)
    new = await sites.standby("a", "b")
    await old.add(2)
    token = (await old.archiver.demote("admin")).token
    assert (await old.archivers[1].demote("admin")).token == token
    await new.promote(token=token)
    await new.add_safely(4)
    assert await new.total() == 7


@on_sites
async def test_the_token_of_a_demotion_that_has_ended_is_refused_before_the_fence(sites):
    old = await sites.begin()
    token = (await old.archiver.demote("admin")).token
    await old.archiver.undemote("admin")
    await old.add_safely(1)
    with pytest.raises(PromotionRefused, match="without a demotion"):
        await (await sites.standby("a", "b")).promote(token=token, force=True)
    await old.add_safely(2)


# --- a lost majority --------------------------------------------------------------------------------------------------


@on_sites
async def test_a_recovery_fences_the_old_majority_and_a_standby_follows_it(sites):
    site = await sites.begin(size=3)
    await site.add_safely(1)
    standby = await sites.standby("a", "b")
    await site.lose_majority()
    await site.recover()
    await site.add_safely(2)
    await eventually(lambda: site.members[1].state.archive.is_fenced)
    await standby.promote()
    assert (await standby.total(), standby.takeovers) == (3, [[1, 1], [3, 1]])


@on_sites
async def test_a_survivor_that_lacks_the_end_of_the_archive_is_refused_unless_forced(sites):
    site = await sites.begin(size=3)
    await site.add_safely(1)
    await site.lose_majority()
    await site.members[1].execute(["add", 2])
    await site.members[1].until_safe(site.members[1].applied_index, 60)
    with pytest.raises(RecoveryRefused, match="which the log of this member lacks; restore"):
        await site.recover()
    assert FENCE not in sites.bucket_at("a").objects
    await site.recover(force=True)
    await site.add_safely(4)
    assert (await site.total(), "lacks" in site.archive.forced) == (5, True)


@on_sites
async def test_a_recovery_through_another_store_with_the_same_url_must_be_forced(sites):
    site = await sites.begin(size=3)
    await site.add_safely(1)
    await site.lose_majority()
    sites.another_way_to("a", "replica").store_name = "store.west"
    site.configure("replica", only=0)
    with pytest.raises(RecoveryRefused, match="may be a replica"):
        await site.recover()
    assert FENCE not in sites.bucket_at("a").objects
    await site.recover(force=True)
    assert "may be a replica" in site.archive.forced


@on_sites
async def test_a_recovery_obeys_the_fence_of_a_restore_even_if_forced(sites):
    site = await sites.begin(size=3)
    await site.add_safely(1)
    await site.lose_majority()
    await (await sites.restore("a", "b")).online()
    with pytest.raises(RecoveryRefused, match="memory://b"):
        await site.recover(force=True)


@on_sites
async def test_a_recovery_that_was_forced_without_the_store_writes_its_fence_later(sites):
    site = await sites.begin(size=3)
    await site.add_safely(1)
    await site.lose_majority()
    sites.bucket_at("a").failure_rate = 1.0
    await site.recover(force=True)
    sites.bucket_at("a").failure_rate = 0.0
    await site.add_safely(2)
    await eventually(lambda: site.members[1].state.archive.is_fenced)


# --- another URL ------------------------------------------------------------------------------------------------------


@on_sites
async def test_a_group_that_changes_its_url_leaves_a_fence_that_leads_to_it(sites):
    site = await sites.begin(size=3)
    await site.add_safely(1)
    site.configure("b", OTHER_KEY, only=2)
    await eventually(lambda: site.archive.branch.url == "memory://b")
    await site.add_safely(2)  # only one member has the key
    site.configure("b", OTHER_KEY)
    await site.add_safely(4)
    assert "with the archive memory://b" in str(await refusal_of(await sites.restore("a", "c")))
    assert (site.archive.demotion, site.archiver.problem) == (None, None)


@on_sites
async def test_a_group_does_not_return_to_a_url_that_it_has_left(sites):
    site = await sites.begin()
    await site.add_safely(1)
    site.configure("b")
    await eventually(lambda: site.archive.branch.url == "memory://b")
    site.configure("a")
    await site.add_safely(2)
    assert "which is not empty" in str(await eventually(lambda: site.archiver.problem))
    assert await (await (await sites.restore("a", "c", supersede=True)).online()).total() == 3


@on_sites
async def test_a_group_can_change_its_url_and_key_before_it_has_opened_its_branch(sites):
    await (await sites.begin()).add_safely(1)
    site = await sites.restore("a", "b")
    site.configure("c", OTHER_KEY)
    await (await site.online()).add_safely(2)
    assert site.archive.position.url == "memory://c"
    assert b"memory://c" in sites.bucket_at("b").objects["fences/000002"]


@on_sites
async def test_a_demotion_can_end_while_the_group_has_fenced_its_own_archive_for_a_move(sites):
    site = await sites.begin()
    await site.add_safely(1)
    await site.archiver.demote("admin")
    sites.bucket_at("a").longest_delay = 1.0
    site.configure("b")
    await eventually(lambda: FENCE in sites.bucket_at("a").objects)
    assert site.archive.next_branch is not None
    await site.archiver.undemote("admin")
    await site.add_safely(2)
    assert site.archive.position.url == "memory://b"


@on_sites
async def test_a_url_that_is_gone_must_be_abandoned(sites):
    site = await sites.begin()
    await site.add_safely(1)
    sites.bucket_at("a").failure_rate = 1.0
    site.configure("b")
    with pytest.raises(TimeoutError):
        await site.add_safely(2, timeout=5)
    await abandon(site.group.replica, "memory://a", "admin")
    await site.add_safely(4)
    assert await (await (await sites.restore("b", "c")).online()).total() == 7


@on_sites
async def test_a_group_does_not_write_with_another_key_or_at_the_url_of_another_group(sites):
    site = await sites.begin()
    await site.add_safely(1)
    stranger = await sites.begin()
    site.configure("a", OTHER_KEY)
    await eventually(lambda: site.archiver.problem and stranger.archiver.problem)
    assert (site.archiver.problem.reason, stranger.archiver.problem.reason) == (Reason.WRONG_KEY, Reason.FOREIGN)
    assert stranger.group.safe_index == 0
