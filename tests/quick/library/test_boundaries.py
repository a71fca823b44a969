"""The library is independent of the exchange, and its parts for clients are independent of the rest."""

import re
import subprocess
import sys

import pytest

import raftgroup
from support.paths import ROOT

OF_THE_EXCHANGE = re.compile(r"orderbook|\b(orders|books?|trade[rs]?|traders|fills?|prices?|an order|obg\w*)\b")
IN_THE_USUAL_SENSE = re.compile(r"\bfill(s\b|\(|\)| up| the slots| ``)")  # the verb


def test_the_library_never_mentions_the_exchange():
    found = [
        f"{file.name}: {line}"
        for file in (ROOT / "node" / "raftgroup").rglob("*.py")
        for line in file.read_text().lower().replace("_", " ").splitlines()
        if OF_THE_EXCHANGE.search(IN_THE_USUAL_SENSE.sub("", line) if _is_about_space(file.name) else line)
    ]
    assert found == []


def _is_about_space(name: str) -> bool:
    return name in ("allocation.py", "segment.py", "wal.py", "connection_slots.py")


def test_the_modules_for_clients_load_no_member_and_nothing_of_posix():
    program = """
import asyncio, ctypes, os, sys, aiohttp, msgpack, msgspec
sys.modules["fcntl"] = sys.modules["resource"] = None
os.name, ctypes.CDLL = "nt", None
del os.fork
from raftgroup import asyncio_runtime, backoff, runtime
from raftgroup.network import sockets, tls
from raftgroup.sessions import client, errors
print(*sys.modules)
"""
    environment = {"PYTHONPATH": str(ROOT / "node")}
    done = subprocess.run([sys.executable, "-c", program], env=environment, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    assert re.findall(r"raftgroup\.(?:api|groups|raft|storage|streams)\b|orderbook", done.stdout) == []


def test_only_the_public_names_can_be_imported():
    assert all(getattr(raftgroup, name) for name in dir(raftgroup))
    with pytest.raises(AttributeError, match="Netwrok"):
        raftgroup.Netwrok  # noqa: B018


def test_a_group_shows_only_what_users_need():
    public = {name for name in dir(raftgroup.Group(None, None)) if not name.startswith("_")}
    assert public == {
        *("execute", "execute_many", "query", "when", "leader", "leaders", "while_leading", "committed", "close"),
        *("members", "change_members", "status", "recover", "backup"),
    }
