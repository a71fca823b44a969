"""``orderbook archive`` on an archive in files, whose entries the tests choose."""

from __future__ import annotations

import json
import subprocess
import sys
from importlib.util import find_spec
from pathlib import Path

import msgpack
import pytest
from typer.testing import CliRunner

from orderbook.book import Halt, Order, OrderBook, PlaceOrder, Side
from orderbook.cli import application
from orderbook.server.configuration import ConfigurationError, load
from raftgroup.archive.objects import Branch, Log, LogName, Snapshot, SnapshotName, branch_name, encode
from raftgroup.archive.target import time_text
from raftgroup.groups.settings import encode_changes
from raftgroup.groups.state import ReplicatedState
from raftgroup.raft import Entry, EntryKind
from raftgroup.roles import Role
from raftgroup.sessions.envelope import EntryType, Proposal, Request
from support.groups.log_writer import apply_entry, entry_of

INCARNATION = "a" * 32
APP = application("archive")


class Archive:
    """Entry N has the log time N seconds. Objects end at 3, 6 and 9, and there is a snapshot at 7."""

    def __init__(self, root: Path) -> None:
        self.root = root
        self.state = ReplicatedState(OrderBook(["A/B"]))
        self.hashes: dict[int, str] = {}
        self.logs: list[Path] = []
        self._entries: list[Entry] = []
        self._store(branch_name(1), Branch(INCARNATION))
        self.append(by_admin(EntryType.PLAIN_COMMANDS, self.state.machine.initial_commands()[0], 1))
        for index in range(2, 10):
            self.append(order_of("alice", index), order_of("bob", 100 + index))
            if index % 3 == 0:
                self.cut()
            if index == 7:
                self.snapshot = self._store(str(SnapshotName(7, INCARNATION)), Snapshot(list(self.state.snapshot())))

    def append(self, *proposals: Proposal, second: int = 0) -> None:
        index = self.state.index + 1
        payload = entry_of(*proposals, stamp_ms=(second or index) * 1000, elapsed_ms=index * 1000)
        apply_entry(self.state, index, payload)
        self._entries.append(Entry(index, 1, EntryKind.NORMAL, payload))
        self.hashes[index] = f"{self.state.state_hash:016x}"

    def cut(self, state_hash: int = 0) -> None:
        name = LogName(self.state.index, self._entries[0].index, self.state.now_ms, INCARNATION)
        self.logs.append(self._store(str(name), Log(tuple(self._entries), state_hash or self.state.state_hash)))
        self._entries = []

    def _store(self, name, contents) -> Path:
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_bytes(encode(name, contents))
        return self.root / name

    def run(self, command, *options):
        words = ["archive", command, self.root.as_uri(), *map(str, options)]
        return CliRunner().invoke(APP, words, catch_exceptions=False)

    def restore(self, until=""):
        """Return the restored index after checking its hash, or the reason of the refusal."""
        done = self.run("restore", "--json", "--until", until)
        document = json.loads(done.stdout)
        if done.exit_code:
            return document["error"]["reason"]
        assert document["state_hash"] == self.hashes[document["index"]]
        return document["index"]

    def export(self, *options):
        return [json.loads(line) for line in self.run("export", *options).stdout.splitlines()]


def by_admin(kind: EntryType, body: bytes = b"", commands: int = 0) -> Proposal:
    return Proposal([Request(kind, body, commands)], "root", Role.ADMIN)


def order_of(trader: str, id: int) -> Proposal:
    body = OrderBook().encode(
        [PlaceOrder(Order(id=id, pair="A/B", side=Side.BID, price=10, quantity=1, trader=trader))]
    )
    return Proposal([Request(EntryType.PLAIN_COMMANDS, body, 1)], trader, Role.WRITER)


@pytest.fixture
def archive(tmp_path: Path) -> Archive:
    return Archive(tmp_path / "archive")


def test_every_index_and_time_can_be_restored(archive):
    expected = ["out_of_range", *range(1, 10), "out_of_range"]
    assert [archive.restore(index) for index in range(11)] == expected
    assert [archive.restore(time_text(index * 1000)) for index in range(11)] == expected
    assert [archive.restore(time_text(time_ms)) for time_ms in (3999, 4001)] == [3, 4]
    assert archive.restore() == 9
    assert f"all hashes are equal; the last one is {archive.hashes[9]}" in archive.run("verify").stdout


def test_a_time_selects_the_last_entry_after_log_time_was_set_back(archive):
    archive.append(by_admin(EntryType.TICK), second=1000)
    archive.cut()
    for kind in (EntryType.TICK, EntryType.SET_LOG_TIME_BACK, EntryType.TICK):
        archive.append(by_admin(kind))
    archive.cut()
    assert [archive.restore(time_text(second * 1000)) for second in (11, 12, 13)] == [9, 12, 13]


def test_a_missing_object_is_a_gap(archive):
    archive.logs[1].unlink()
    assert [archive.restore(until) for until in (3, 4, 6, 7, time_text(5000))] == [3, "gap", "gap", 7, "gap"]
    assert "gap: the entries 4 to 7" in archive.run("list").stdout
    assert archive.run("verify").exit_code == archive.run("export").exit_code == 1
    assert len(archive.export("--after", 7)) == 4
    archive.snapshot.unlink()
    assert archive.restore() == "gap"


def test_a_damaged_or_renamed_object_is_rejected(archive):
    data = archive.logs[1].read_bytes()
    for wrong in (b"", data[:-1], data[:50] + bytes([data[50] ^ 1]) + data[51:], archive.logs[0].read_bytes()):
        archive.logs[1].write_bytes(wrong)
        assert [archive.restore(index) for index in (3, 4, 8)] == [3, "damaged", 8]


def test_verify_reads_every_snapshot(archive):
    archive.snapshot.write_bytes(archive.snapshot.read_bytes()[:-1])
    done = archive.run("verify")
    assert done.exit_code == 1 and archive.snapshot.name in done.output


def test_a_restore_inside_an_object_is_proven_by_the_hash_at_its_end(archive):
    archive.append(order_of("alice", 10))
    archive.append(order_of("alice", 11))
    archive.cut(state_hash=1)
    assert [archive.restore(index) for index in (9, 10, 11)] == [9, "damaged", "damaged"]


def test_an_unknown_version_of_the_machine_is_rejected(archive):
    archive.state.machine.version = 99
    archive.append(by_admin(EntryType.SET_MACHINE_VERSION, msgpack.packb(99)))
    archive.cut()
    assert archive.restore() == "unknown_version"


def test_wrong_arguments_change_nothing(archive, tmp_path):
    assert archive.run("restore", "--until", "2026-01-01T00:00:00").exit_code == 2
    assert archive.run("restore", "--dir", tmp_path).exit_code == 2
    archive.root = tmp_path / "missing"
    assert archive.restore() == "empty" and not archive.root.exists()


def test_events_are_exported_with_the_principal_of_their_request(archive):
    records = archive.export("--after", 4, "--until", time_text(5000))
    found = [(each["index"], each["ordinal"], each["principal"], each["event"], each["order_id"]) for each in records]
    assert found == [(5, 0, "alice", "accepted", 5), (5, 1, "bob", "accepted", 105)]


def test_the_audit_trail_has_what_administrators_did(archive):
    archive.append(by_admin(EntryType.PLAIN_COMMANDS, OrderBook().encode([Halt(True)]), 1))
    archive.append(by_admin(EntryType.CONFIGURE, encode_changes({"max_keys": 5})))
    archive.append(by_admin(EntryType.CONFIGURE, b"malformed"))
    archive.append(by_admin(EntryType.RECOVERY, msgpack.packb(5)), second=500)
    archive.cut()
    records = archive.export("--audit")
    assert [each["event"] for each in records] == [
        "pair_defined",
        "killed",
        "settings_changed",
        "interrupted",
        "recovered",
    ]
    assert [records[2][key] for key in ("time", "principal", "detail")] == [time_text(11_000), "root", {"max_keys": 5}]


def test_the_audit_trail_names_the_author_of_a_membership_change(archive):
    archive.append(by_admin(EntryType.TICK))
    archive.append(Proposal([Request(EntryType.TICK)], "", Role.ADMIN))
    archive.cut()
    [record] = archive.export("--audit", "--after", 9)
    assert (record["event"], record["principal"]) == ("members_change_requested", "root")


@pytest.mark.skipif(find_spec("pyarrow") is None, reason="needs pyarrow, which make test-all installs")
def test_parquet_has_the_same_records(archive, tmp_path):
    """pyarrow runs in other processes, because its threads would stay in this one, which forks in later tests."""
    file = tmp_path / "events.parquet"
    export = ["archive", "export", archive.root.as_uri(), "--format", "parquet", "--output", file]
    subprocess.run([sys.executable, "-m", "orderbook", *export], check=True)
    program = "import json, sys, pyarrow.parquet as p; t = p.ParquetFile(sys.argv[1]).read(use_threads=False)\n"
    program += "print(json.dumps([t['time'].cast('int64').to_pylist(), t.drop(['time']).to_pylist()]))"
    times, rows = json.loads(subprocess.check_output([sys.executable, "-c", program, file]))
    rows = [{key: value for key, value in row.items() if value is not None} for row in rows]
    assert [row | {"time": time_text(time_ms)} for row, time_ms in zip(rows, times, strict=True)] == archive.export()


@pytest.mark.parametrize(
    ("flags", "message"),
    [
        ({"archive.url": "/backups"}, "expected s3://"),
        ({"bootstrap.url": "s3://a"}, "must be set together"),
        ({"bootstrap.mode": "restore"}, "must be set together"),
        ({"bootstrap.mode": "restore", "bootstrap.url": "s3://a", "bootstrap.until": "noon"}, "expected an index"),
        ({"bootstrap.mode": "standby", "bootstrap.url": "s3://a", "bootstrap.until": 5}, "bootstrap.until requires"),
        ({"bootstrap.mode": "standby", "bootstrap.url": "s3://a", "archive.url": "s3://a/"}, "must differ"),
    ],
)
def test_a_node_rejects_an_inconsistent_configuration(flags, message):
    with pytest.raises(ConfigurationError, match=message):
        load(None, {}, {"name": "a", "data": "d", "key": "12345678", "auth.mode": "none", **flags})
