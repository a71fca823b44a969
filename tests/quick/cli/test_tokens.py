"""``orderbook keys`` and ``orderbook token`` produce what nodes accept."""

from __future__ import annotations

import stat
import subprocess
import sys
import time
from pathlib import Path

import pytest

from orderbook.protocol.tokens import TokenKeys
from raftgroup.roles import Role
from support.cli.run import run
from support.paths import needs_dev_full

NEW = ("--new", "--role", "trader", "--role", "observer", "--max-ttl", "10m")


def test_a_new_key_signs_a_valid_token(tmp_path: Path) -> None:
    file = tmp_path / "signing.pem"
    keys = run("keys", *NEW, file)
    assert keys.exit_code == 0 and stat.S_IMODE(file.stat().st_mode) == 0o600
    assert run("keys", file).stdout == keys.stdout
    minted = run(
        "token", "--signing-key", file, "--subject", "alice", "--role", "observer", "--ttl", "2m", "--audience", "g"
    )
    claims = TokenKeys.parse(keys.stdout).verify(minted.stdout.strip(), "g", time.time())
    assert (claims.subject, claims.role) == ("alice", Role.OBSERVER)
    assert 100 < claims.expires - time.time() <= 120
    again = run("keys", *NEW, file)
    assert again.exit_code == 1 and "already exists" in again.stderr


def test_both_keys_of_a_rotation_are_printed(tmp_path: Path) -> None:
    for name in ("one", "two"):
        assert run("keys", *NEW, tmp_path / name).exit_code == 0
    assert len(TokenKeys.parse(run("keys", tmp_path / "one", tmp_path / "two").stdout).ids) == 2


@needs_dev_full
def test_a_new_key_is_created_only_if_its_public_key_is_printed(tmp_path: Path) -> None:
    new, wrong = tmp_path / "new", tmp_path / "wrong"
    wrong.write_text("x")
    assert run("keys", *NEW, new, wrong).exit_code == 2
    with open("/dev/full", "wb") as full:
        program = [sys.executable, "-m", "orderbook", "keys", *NEW, new]
        assert subprocess.run(program, stdout=full, check=False).returncode == 5
    assert not new.exists()


@pytest.mark.parametrize(
    ("arguments", "problem"),
    [
        (("--subject", "alice", "--ttl", "5"), "a number followed by s, m, h or d"),
        (("--subject", "alice", "--ttl", "11m"), "a lifetime of up to 600 s, not 660 s"),
        (("--subject", "alice", "--role", "admin"), "may sign only for observer, trader, not for admin"),
        (("--subject", "a" * 257), "sub must have at most 256 bytes, not 257"),
    ],
)
def test_invalid_tokens(tmp_path: Path, arguments: tuple[str, ...], problem: str) -> None:
    run("keys", *NEW, tmp_path / "key")
    result = run("token", "--signing-key", tmp_path / "key", *arguments)
    assert result.exit_code == 2 and problem in result.stderr


@pytest.mark.parametrize("arguments", [NEW[:1], NEW[:3], NEW[1:], (*NEW[:1], *NEW[5:]), (*NEW[:6], "0s")])
def test_a_new_key_needs_roles_and_a_lifetime(tmp_path: Path, arguments: tuple[str, ...]) -> None:
    assert run("keys", *arguments, tmp_path / "key").exit_code == 2 and not (tmp_path / "key").exists()


def test_invalid_keys(tmp_path: Path) -> None:
    (tmp_path / "key").write_text("x")
    for command in (("keys", tmp_path / "key"), ("token", "--signing-key", tmp_path / "key", "--subject", "a")):
        result = run(*command)
        assert result.exit_code == 2 and "not an unencrypted private key in PEM" in result.stderr


def test_a_token_is_not_sent_unencrypted_to_another_machine() -> None:
    result = run("pairs", "--token", "x", "--node", "http://192.0.2.1:8443")
    assert result.exit_code == 2 and "only sent over https://" in " ".join(result.stderr.split())
