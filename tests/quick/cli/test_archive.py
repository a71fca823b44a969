"""``orderbook archive`` on an archive in files, whose entries the tests choose."""

from __future__ import annotations

import json
import subprocess
import sys
from importlib.util import find_spec
from pathlib import Path

import msgpack
import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from typer.testing import CliRunner

from orderbook.book import Deposit, Halt, Order, OrderBook, PlaceOrder, Revoke, Side, Suspend
from orderbook.cli import application
from orderbook.server.archiving import signing_key_of
from orderbook.server.configuration import ArchiveSection, ConfigurationError, load
from orderbook.server.credentials import CredentialError
from raftgroup.archive.objects import Log, LogName, Snapshot, SnapshotName, branch_name, encode, public_key_of
from raftgroup.archive.target import time_text
from raftgroup.groups.state.archive_state import Branch, Claimed, Left, encode_record
from raftgroup.groups.state.replicated import ReplicatedState
from raftgroup.groups.state.settings import encode_changes
from raftgroup.raft import Entry, EntryKind
from raftgroup.roles import Role
from raftgroup.sessions.envelope import EntryType, Proposal, Request
from support.groups.log_writer import apply_entry, entry_of
from support.process.archive_variables import PUBLIC_KEY, SIGNING_KEY

INCARNATION = "a" * 32
APP = application("archive")
FORGER = Ed25519PrivateKey.generate()
SOURCE = {"bootstrap.url": "s3://a", "bootstrap.unverified": True}
OWN = {"archive.url": "s3://b", "archive.signing_key": "key"}


class Archive:
    """Entry N has the log time N seconds. Objects end at 3, 6 and 9, and there is a snapshot at 7."""

    def __init__(self, root: Path, accounts: bool = False) -> None:
        self.root = root
        self.state = ReplicatedState(OrderBook(["A/B"], accounts))
        self.branch = Branch(INCARNATION, root.as_uri(), PUBLIC_KEY, 1)
        self.hashes: dict[int, str] = {}
        self.logs: list[Path] = []
        self._entries: list[Entry] = []
        self.store(branch_name(INCARNATION), self.branch)
        self.append(*(by_admin(EntryType.PLAIN_COMMANDS, each, 1) for each in self.state.machine.initial_commands()))
        for index in range(2, 10):
            self.append(order_of("alice", index), order_of("bob", 100 + index))
            if index % 3 == 0:
                self.cut()
            if index == 7:
                self.snapshot = self.store(str(SnapshotName(7, INCARNATION)), Snapshot(list(self.state.snapshot())))

    def append(self, *proposals: Proposal, second: int = 0) -> None:
        index = self.state.index + 1
        payload = entry_of(*proposals, stamp_ms=(second or index) * 1000, elapsed_ms=index * 1000)
        apply_entry(self.state, index, payload)
        self._entries.append(Entry(index, 1, EntryKind.NORMAL, payload))
        self.hashes[index] = f"{self.state.state_hash:016x}"

    def cut(self, state_hash: int = 0) -> None:
        name = LogName(self.state.index, self._entries[0].index, self.state.now_ms, INCARNATION)
        log = Log(tuple(self._entries), state_hash or self.state.state_hash, self.branch)
        self.logs.append(self.store(name, log))
        self._entries = []

    def store(self, name, contents, key=SIGNING_KEY) -> Path:
        name = str(name)
        (self.root / name).parent.mkdir(parents=True, exist_ok=True)
        (self.root / name).write_bytes(encode(name, contents, key))
        return self.root / name

    def run(self, command, *options, keys=("--public-key", PUBLIC_KEY)):
        words = ["archive", command, self.root.as_uri(), *keys, *map(str, options)]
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
        assert [archive.restore(index) for index in (3, 4, 8, "")] == [3, "damaged", 8, 9]
        assert archive.run("verify").exit_code == 1


def test_a_restore_says_what_it_has_skipped(archive):
    archive.snapshot.write_bytes(b"")
    assert archive.restore() == 9
    assert f"skipped: the object {INCARNATION}/snapshots/{archive.snapshot.name}" in archive.run("restore").stdout


def test_a_damaged_last_object_is_not_taken_for_the_end(archive):
    archive.logs[-1].write_bytes(b"junk")
    assert archive.run("verify").exit_code == 1
    done = archive.run("restore")
    assert done.exit_code == 1 and "--until 6" in done.output


def test_verify_fails_if_the_only_snapshot_is_damaged(archive):
    archive.logs[0].unlink()
    assert archive.run("verify").exit_code == 0
    archive.snapshot.write_bytes(b"junk")
    assert archive.run("verify").exit_code == 1 and archive.restore() == "damaged"


def test_verify_reads_an_object_that_no_chain_needs(archive):
    (archive.root / str(LogName(5, 4, 5000, INCARNATION))).write_bytes(b"junk")
    archive.logs[0].unlink()
    archive.logs[1].unlink()
    assert archive.restore() == 9 and archive.run("verify").exit_code == 1


def test_verify_can_demand_an_index_and_an_age(archive):
    demands = [("--min-index", 9), ("--min-index", 10), ("--max-age", "99999d"), ("--max-age", "1h"), ("--max-age", 1)]
    assert [archive.run("verify", *demand).exit_code for demand in demands] == [0, 1, 0, 1, 2]


def test_a_forged_branch_is_ignored_and_reported(archive):
    forged = Branch("b" * 32, archive.root.as_uri(), PUBLIC_KEY, 2, INCARNATION, 6)
    archive.store(branch_name(forged.incarnation), forged, FORGER)
    archive.store(LogName(20, 7, 20_000, forged.incarnation), Log((), 1, forged), FORGER)
    assert archive.restore() == 9
    assert archive.run("verify").exit_code == 1
    for command in ("list", "verify", "restore", "export"):
        assert f"the branch {forged.incarnation} is ignored" in archive.run(command).output


def test_the_record_of_a_branch_and_foreign_files_do_not_matter(archive):
    (archive.root / branch_name(INCARNATION)).unlink()
    (archive.root / INCARNATION / "log" / ".DS_Store").write_text("junk")
    assert archive.restore() == 9 and archive.run("verify").exit_code == 0


def test_list_shows_parents_and_fences(archive):
    url = archive.root.as_uri()
    archive.store(branch_name("b" * 32), Branch("b" * 32, url, PUBLIC_KEY, 2, INCARNATION, 9))
    (archive.root / "fences").mkdir()
    (archive.root / "fences/000001").write_text(json.dumps({"successor": "b" * 32, "url": url}))
    assert archive.run("list").stdout.splitlines()[-2:] == [
        f"branch 1: {INCARNATION}, fenced by {'b' * 32} at {url}",
        f"branch 2: {'b' * 32}, continues {INCARNATION} after index 9",
    ]


@pytest.mark.parametrize("command", ["list", "verify", "restore", "export"])
def test_reading_needs_the_public_key_or_an_explicit_option(archive, command):
    assert archive.run(command, keys=["--unverified"]).exit_code == 0
    for keys, code in (([], 2), (["--public-key", public_key_of(FORGER)], 1)):
        done = archive.run(command, keys=keys)
        assert done.exit_code == code and "archive.public_key in the status" in done.output
    assert archive.run(command, keys=["--public-key", PUBLIC_KEY[1:]]).exit_code == 2


def test_keygen_creates_a_key_once_and_a_node_can_read_it(tmp_path):
    file = tmp_path / "archive.pem"
    section = ArchiveSection(url="s3://a", signing_key=file)
    with pytest.raises(CredentialError, match=r"archive\.signing_key = .*No such file"):
        signing_key_of(section)
    printed = {CliRunner().invoke(APP, ["archive", "keygen", str(file)]).stdout for _ in range(2)}
    assert printed == {public_key_of(signing_key_of(section)) + "\n"} and file.stat().st_mode & 0o077 == 0


def test_a_restore_to_an_earlier_moment_lists_the_transfers_that_it_undoes(tmp_path):
    archive = Archive(tmp_path / "archive", accounts=True)
    for reference in ("kept", "undone", "damaged"):
        deposit = OrderBook().encode([Deposit(reference, 1, "alice", "A", 5)])
        archive.append(by_admin(EntryType.PLAIN_COMMANDS, deposit, 1))
        archive.cut()
    archive.logs[-1].write_bytes(b"junk")
    restored = json.loads(archive.run("restore", "--until", 10, "--json").stdout)
    assert [transfer["reference"] for transfer in restored["undone_transfers"]] == ["undone"]
    assert "undone transfers is incomplete" in restored["skipped"][0]
    assert " undone " in archive.run("restore", "--until", 10).stdout.splitlines()[-1]


def test_a_restore_to_an_earlier_moment_lists_the_restrictions_that_it_keeps(tmp_path):
    archive = Archive(tmp_path / "archive", accounts=True)
    for commands in ([Suspend("early")], [Revoke("eve"), Suspend("bob", freeze_withdrawals=True), Suspend("carol")]):
        archive.append(by_admin(EntryType.PLAIN_COMMANDS, OrderBook().encode(commands), len(commands)))
        archive.cut()
    assert archive.run("restore", "--until", 10).stdout.splitlines()[-4:] == [
        "a takeover from this state keeps these later restrictions:",
        "  eve: tokens revoked",
        "  bob: suspended and frozen",
        "  carol: suspended",
    ]
    assert json.loads(archive.run("restore", "--json").stdout)["kept_restrictions"] == []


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


def test_any_day_can_be_exported(archive):
    march_29 = 1_774_738_800  # it begins at this second in Berlin, and has 23 hours
    for id, hours in enumerate((0, 22.9, 23, 100), 10):
        archive.append(order_of("alice", id), second=march_29 + int(hours * 3600))
    archive.cut()

    def indexes(*options):
        done = archive.run("export", "--zone", "Europe/Berlin", *options)
        assert done.exit_code == 0, done.output
        return sorted({json.loads(line)["index"] for line in done.stdout.splitlines()}), "archive ends" in done.stderr

    assert indexes("--day", "2026-03-29") == ([10, 11], False)
    assert indexes("--day", "2026-03-31") == ([], False)
    assert indexes("--day", "2026-03-30", "--last-day", "2030-01-01") == ([12, 13], True)
    assert indexes("--day", "2030-01-01") == ([], True)
    assert indexes("--after", time_text(0), "--until", time_text(2000)) == ([1, 2], False)
    assert indexes("--until", time_text(0)) == ([], False)
    for wrong in ("--day", "2026-02-30"), ("--zone", "Berlin"), ("--last-day", "2026-03-29"):
        assert archive.run("export", *wrong).exit_code == 2
    archive.logs[0].unlink()
    assert "--after 7 exports" in archive.run("export", "--after", time_text(0)).stderr


def test_the_audit_trail_has_what_administrators_did(archive):
    archive.append(by_admin(EntryType.PLAIN_COMMANDS, OrderBook().encode([Halt(True)]), 1))
    archive.append(by_admin(EntryType.CONFIGURE, encode_changes({"max_keys": 5})))
    archive.append(by_admin(EntryType.CONFIGURE, b"malformed"))
    archive.append(by_admin(EntryType.RECOVERY, msgpack.packb([5, "no fence"])), second=500)
    archive.cut()
    records = archive.export("--audit")
    assert [each["event"] for each in records] == [
        "pair_defined",
        "killed",
        "settings_changed",
        "taken_over",
        "interrupted",
        "recovered",
    ]
    assert records[-1]["detail"] == {"forced": "no fence"}
    assert [records[2][key] for key in ("time", "principal", "detail")] == [time_text(11_000), "root", {"max_keys": 5}]


def test_the_audit_trail_has_demotions_and_changes_of_the_place(archive):
    for fence in ("", "", "a fence"):
        archive.append(by_admin(EntryType.DEMOTE, msgpack.packb(fence)))
    archive.append(by_admin(EntryType.UNDEMOTE))
    old, new = Branch(INCARNATION, "s3://a", ""), Branch(INCARNATION, "s3://b", "", parent_url="s3://a")
    for change in (Claimed(old), Claimed(new), Left("s3://a"), Left("s3://a"), Left("s3://b", is_forced=True)):
        archive.append(by_admin(EntryType.ARCHIVE_CHANGED, encode_record(change)))
    archive.cut()
    records = archive.export("--audit", "--after", 9)
    events = ["demoted", "demoted", "undemoted", "archive_moved", "archive_abandoned"]
    assert [(each["principal"], each["event"]) for each in records] == [("root", event) for event in events]
    assert (records[1]["detail"]["fence"], records[3]["detail"]) == ("a fence", {"from": "s3://a", "to": "s3://b"})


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
    export = ["archive", "export", archive.root.as_uri(), "--unverified", "--format", "parquet", "--output", file]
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
        ({"bootstrap.mode": "standby", **SOURCE, **OWN, "archive.url": "s3://a/"}, "must differ"),
        ({"archive.url": "s3://a"}, "requires archive.signing_key"),
        ({"bootstrap.mode": "restore", **SOURCE}, "requires archive.url"),
        ({"bootstrap.mode": "inspect", **SOURCE, **OWN}, "can't have an archive.url"),
        ({"bootstrap.mode": "standby", **SOURCE, **OWN, "bootstrap.force": True}, "bootstrap.force requires"),
        ({"bootstrap.mode": "inspect", "bootstrap.url": "s3://a"}, "either bootstrap.public_keys"),
        (
            {"bootstrap.mode": "inspect", **SOURCE, "bootstrap.public_keys": [PUBLIC_KEY]},
            "either bootstrap.public_keys",
        ),
        ({"bootstrap.public_keys": ["abc"]}, "64 lower-case"),
    ],
)
def test_a_node_rejects_an_inconsistent_configuration(flags, message):
    with pytest.raises(ConfigurationError, match=message):
        load(None, {}, {"name": "a", "data": "d", "key": "12345678", "auth.mode": "none", **flags})
