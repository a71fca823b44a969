"""``orderbook api-keys`` on a file."""

from __future__ import annotations

import json
import stat
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from orderbook.addons.gateway.keys import Keys, key_id
from orderbook.cli.venue.api_keys import new_key, store_key
from orderbook.cli.venue.key_file import KeyFile
from support.cli.run import run
from support.gateway.spot_client import key_entry, key_of


@pytest.fixture
def file(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Path:
    monkeypatch.setenv("ORDERBOOK_GATEWAY_KEYS", str(tmp_path / "keys.jsonl"))
    return tmp_path / "keys.jsonl"


def test_a_key_is_added_listed_without_its_secrets_and_revoked(file: Path) -> None:
    terms = ("--label=bot", "--right=read", "--expires=2100-01-01T01:00+01:00", "--allow=2001:db8::/32")
    added = json.loads(run("api-keys", "add", "alice", *terms, "--json").stdout)
    [key] = Keys(file.read_bytes())
    assert (key.key, key.secret, stat.S_IMODE(file.stat().st_mode)) == (added["key"], added["secret"], 0o600)
    row = run("api-keys", "list").stdout.splitlines()[1].split()
    assert row == [added["id"], "alice", "bot", "read", "2100-01-01T00:00:00+00:00", "2001:db8::/32"]
    listed = run("api-keys", "list", "--json").stdout
    assert added["key"] not in listed and added["secret"] not in listed
    assert [run("api-keys", "revoke", added["id"]).exit_code for _ in range(2)] == [0, 1]
    assert file.read_bytes() == b""


@pytest.mark.parametrize("which", [key_of("alice"), key_id(key_of("alice")), "--trader=alice"])
def test_revoke_removes_the_invalid_lines_of_a_key_too_and_keeps_all_others(file: Path, which: str) -> None:
    others = b"# alice\n\xff\n" + key_entry("alice2")[:-5] + b"\n" + key_entry("bob")
    file.write_bytes(key_entry("alice") + others + key_entry("alice")[:-5])
    checked = run("api-keys", "check")
    assert checked.exit_code == 1 and "invalid lines: 3" in checked.stdout and f"{file}: line 6: " in checked.stderr
    assert run("api-keys", "revoke", which).stdout == "revoked keys: 2\n"
    assert file.read_bytes() == others


def test_a_fix_session_is_added_once_listed_without_its_password_and_revoked(file: Path) -> None:
    terms = ("--fix=ALICE1", "--cancel-on-disconnect", "--self-trade=cancel_newest", "--reset-time=21:30")
    added = json.loads(run("api-keys", "add", "alice", *terms, "--json").stdout)
    [key] = Keys(file.read_bytes())
    assert (key.comp_id, key.cancel_on_disconnect, key.self_trade) == ("ALICE1", True, "cancel_newest")
    assert str(key.reset_time) == "21:30:00"
    assert key.has_password(added["password"]) and added["password"] not in repr(key)
    assert run("api-keys", "list").stdout.splitlines()[1].split() == ["ALICE1", "alice", "fix:orders", "never", "all"]
    assert added["password"] not in run("api-keys", "list", "--json").stdout
    assert run("api-keys", "add", "bob", "--fix=ALICE1").exit_code == 2
    with file.open("ab") as opened:
        opened.write(file.read_bytes()[:-5])  # its repair would bring the session back
    assert run("api-keys", "revoke", "ALICE1").stdout == "revoked keys: 2\n"


@pytest.mark.parametrize(
    ("options", "problem"),
    [
        (["--fix=A B"], "comp_id must"),
        (["--kind=drop_copy"], "need --fix"),
        (["--fix=A", "--right=read"], "--fix excludes"),
        (["--fix=A", "--kind=drop_copy", "--cancel-on-disconnect"], "kind orders"),
    ],
)
def test_options_that_do_not_fit_a_fix_session_are_rejected(file: Path, options: list[str], problem: str) -> None:
    result = run("api-keys", "add", "alice", *options)
    assert (result.exit_code, problem in result.stderr, file.exists()) == (2, True, False)


def test_concurrent_commands_lose_no_key(file: Path) -> None:
    with ThreadPoolExecutor(8) as threads:
        list(threads.map(lambda number: store_key(KeyFile(file), new_key(f"t{number}")), range(16)))
    assert len(list(Keys(file.read_bytes()))) == 16


@pytest.mark.parametrize(("before", "after"), [(0o640, 0o640), (0o644, 0o600)])
def test_a_file_keeps_its_links_and_a_private_mode(file: Path, before: int, after: int) -> None:
    target = file.with_name("target")
    target.write_bytes(key_entry("bob").strip())
    target.chmod(before)
    file.symlink_to(target)
    run("api-keys", "add", "alice")
    assert (len(list(Keys(target.read_bytes()))), stat.S_IMODE(target.stat().st_mode)) == (2, after)


@pytest.mark.parametrize(
    "option",
    ["--expires=2100-01-01", "--expires=2001-01-01T00:00Z", "--expires=999999999d", "--allow=x", "--public-key=none"],
)
def test_an_invalid_option_adds_no_key(file: Path, option: str) -> None:
    assert run("api-keys", "add", "alice", option).exit_code == 2 and not file.exists()


def test_no_key_has_the_name_with_which_the_gateway_reads_market_data(file: Path) -> None:
    assert run("api-keys", "add", "@gateway").exit_code == 2 and not file.exists()
