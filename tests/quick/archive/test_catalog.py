"""What follows from the names in an archive, and what the group replicates about it."""

import pytest

from raftgroup.archive.bucket import ArchiveError
from raftgroup.archive.catalog import DAY_MS, Catalog, Retention, lineage
from raftgroup.archive.objects import LogName, SnapshotName
from raftgroup.archive.writer import writer_rank
from raftgroup.groups.state.archive_state import ArchiveState, Branch, Cut, Position


def catalog_of(snapshots, *logs):
    """The log time of an entry is its index in days."""
    names = [LogName(last, first, last * DAY_MS, "a") for first, last in logs]
    return Catalog("a", [SnapshotName(index, "a") for index in snapshots], names)


@pytest.mark.parametrize(
    ("catalog", "chains", "gaps"),
    [
        (catalog_of([], (1, 10), (11, 20)), [(0, 20)], []),
        (catalog_of([15], (11, 20), (16, 20), (21, 30)), [(15, 30)], []),
        (catalog_of([11], (1, 10), (12, 20)), [(0, 10), (11, 20)], [(11, 11)]),
        (catalog_of([25], (1, 10), (21, 30)), [(0, 10), (25, 30)], [(11, 25)]),
        (catalog_of([], (1, 10), (21, 30)), [(0, 10)], [(11, 30)]),
        (catalog_of([25, 99], (5, 10), (21, 30)), [(25, 30)], []),
    ],
)
def test_chains_and_gaps(catalog, chains, gaps):
    assert [(chain.first, chain.last) for chain in catalog.chains] == chains
    assert [(gap.first, gap.last) for gap in catalog.gaps] == gaps


@pytest.mark.parametrize(("index", "reason"), [(4, "out_of_range"), (11, "gap"), (19, "gap"), (31, "out_of_range")])
def test_an_index_outside_of_the_chains_is_rejected(index, reason):
    with pytest.raises(ArchiveError) as refusal:
        catalog_of([5, 20], (6, 10), (21, 30)).chain_of(index)
    assert refusal.value.reason == reason


@pytest.mark.parametrize(
    ("retention", "archived", "first"),
    [
        (Retention(), 40, 0),
        (Retention(snapshots=1), 40, 35),
        (Retention(snapshots=1), 30, 30),
        (Retention(snapshots=3), 40, 15),
        (Retention(snapshots=9), 40, 0),
        (Retention(days=10), 40, 30),
        (Retention(days=11), 40, 15),
        (Retention(days=11, snapshots=1), 40, 15),
        (Retention(days=1, snapshots=3), 40, 15),
        (Retention(days=99), 40, 0),
    ],
)
def test_retention_keeps_one_chain_from_the_oldest_needed_snapshot(retention, archived, first):
    catalog = catalog_of([15, 30, 35], (1, 10), (11, 20), (21, 30), (31, 40))
    snapshots, logs = catalog.expired(retention, archived, archived, 40 * DAY_MS)
    rest = Catalog("a", set(catalog.snapshots) - set(snapshots), set(catalog.logs) - set(logs))
    assert [(chain.first, chain.last) for chain in rest.chains] == [(first, 40)]


@pytest.mark.parametrize(("read", "now", "first"), [(35, 40, 35), (31, 40, 30), (0, 36, 15), (0, 37, 30), (0, 47, 35)])
def test_retention_waits_a_week_for_a_reader(read, now, first):
    catalog = catalog_of([15, 30, 35], (1, 10), (11, 20), (21, 30), (31, 40))
    snapshots, _ = catalog.expired(Retention(snapshots=1), 40, read, now * DAY_MS)
    assert min(set(catalog.snapshots) - set(snapshots)).index == first


def test_a_history_includes_its_ancestors_up_to_the_shared_index():
    parts = [("a", 1, "z", 5, "memory://old"), ("b", 2, "a", 20), ("c", 3, "a", 10), ("d", 4, "b", 30)]
    branches = [Branch(incarnation, "", "", *rest) for incarnation, *rest in parts]
    assert list(lineage(branches, "d").items())[1:] == [("b", 30), ("a", 20)]


def test_the_last_writer_continues_unless_it_leads():
    assert [writer_rank(name, "abc", "a", "c") for name in "abcx"] == [2, 1, 0, 3]
    assert [writer_rank(name, "abc", "c", "c") for name in "abc"] == [0, 1, 2]


def test_outdated_cuts_and_reports_have_no_effect():
    archive = ArchiveState(branch=Branch("a", "", ""))
    for index in range(1, 10):
        archive = archive.with_cut(Cut(index, 0, 0))
    archive = archive.with_position(Position(5))
    assert archive.cuts[0].index == 6
    assert archive.with_position(Position(9, url="memory://old")) == archive
    assert archive.with_position(Position(4)) == archive.with_cut(Cut(7, 0, 0)) == archive
