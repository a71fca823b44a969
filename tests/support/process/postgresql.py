"""A PostgreSQL server of a test's own, on a Unix socket in a temporary directory."""

from __future__ import annotations

import os
import secrets
import shutil
import signal
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from itertools import count
from pathlib import Path

import psycopg
import pytest

from raftgroup.network.addresses import join_address

SECONDS = 100.0
USER = "nobody" if os.geteuid() == 0 else None  # PostgreSQL refuses to run as root


class PostgreSql:
    def __init__(self, programs: Path, directory: Path, fsync: bool) -> None:
        self._fsync = fsync
        self._programs = programs
        self._directory = directory
        self._log = directory / "log"
        self._host = ""
        self._port = 5432  # also a part of the name of the socket
        self._numbers = count()
        initdb = self._run("initdb", "--no-sync", "--auth=trust", "--username=tests", "--encoding=UTF8", "--no-locale")
        assert initdb.wait() == 0, self._log.read_text()
        self.start()

    def start(self) -> None:
        """Wait until the server accepts connections. After a kill, it exits until all old processes have ended."""
        options = ("-h", self._host, "-p", str(self._port), "-k", str(self._directory), f"--fsync={self._fsync}")
        deadline = time.monotonic() + SECONDS
        self._server = self._run("postgres", *options)
        while True:
            with suppress(psycopg.OperationalError), psycopg.connect(self._url("postgres")):
                return
            assert time.monotonic() < deadline, self._log.read_text()
            if self._server.poll() is not None:
                self._server = self._run("postgres", *options)
            time.sleep(0.05)

    def kill(self) -> None:
        """Kill the server and its children, each of which has its own process group."""
        self._server.send_signal(signal.SIGSTOP)
        for status in Path("/proc").glob("[0-9]*"):
            with suppress(FileNotFoundError, ProcessLookupError):
                if f"\nPPid:\t{self._server.pid}\n".encode() in (status / "status").read_bytes():
                    os.kill(int(status.name), signal.SIGKILL)
        self._server.kill()
        self._server.wait()

    def stop(self) -> None:
        self._server.send_signal(signal.SIGQUIT)
        self._server.wait()

    def new_database(self) -> str:
        """Create a database, and return its URL."""
        name = f"history_{next(self._numbers)}"
        with psycopg.connect(self._url("postgres"), autocommit=True) as connection:
            connection.execute(f"CREATE DATABASE {name}")
        return self._url(name)

    def listen(self, host: str, port: int) -> str:
        """Restart the server on a TCP port, and return a URL with a password."""
        password = secrets.token_hex()
        with psycopg.connect(self._url("postgres")) as connection:
            connection.execute(f"ALTER ROLE tests PASSWORD '{password}'")
        with (self._directory / "data" / "pg_hba.conf").open("a") as rules:
            rules.write("host all all all scram-sha-256\n")
        self.stop()
        self._host, self._port = host, port
        self.start()
        return f"postgresql://tests:{password}@{join_address(host, port)}/postgres"

    def _url(self, database: str) -> str:
        return f"postgresql://tests@/{database}?host={self._directory}&port={self._port}"

    def _run(self, program: str, *options: str) -> subprocess.Popen[bytes]:
        with self._log.open("ab") as log:
            command = [self._programs / program, "-D", "data", *options]
            return subprocess.Popen(command, cwd=self._directory, user=USER, stdout=log, stderr=log)


@contextmanager
def running_postgresql(fsync: bool = False) -> Iterator[PostgreSql]:
    """Tests need no ``fsync``, because a kill doesn't lose the kernel's cache."""
    initdb = shutil.which("initdb") or max(Path("/usr/lib/postgresql").glob("*/bin/initdb"), default=None)
    if initdb is None:
        pytest.skip("PostgreSQL is not installed (on Debian: apt install postgresql)")
    with tempfile.TemporaryDirectory(prefix="postgresql-", dir="/tmp") as directory:  # a short path that USER can reach
        if USER is not None:
            shutil.chown(directory, USER)
        server = PostgreSql(Path(initdb).parent, Path(directory), fsync)
        try:
            yield server
        finally:
            server.stop()
