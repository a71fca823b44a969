"""A PostgreSQL server of a test's own, as companies offer it: with TLS, without privileges, and behind a pooler."""

from __future__ import annotations

import os
import secrets
import shutil
import signal
import socket
import subprocess
import tempfile
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

import psycopg
import pytest

from raftgroup.network.addresses import join_address
from raftgroup.network.certificates import issue_server, new_authority
from support.ports import free_ports

SECONDS = 100.0
DAY = 86_400
LOOPBACK = "127.0.0.1"
USER = "nobody" if os.geteuid() == 0 else None  # PostgreSQL refuses to run as root
OWN_SCHEMA = "CREATE SCHEMA history AUTHORIZATION history"
_POOLER = """
[databases]
* = host={host} port={server_port}
[pgbouncer]
listen_addr = {host}
listen_port = {port}
unix_socket_dir =
pool_mode = transaction
default_pool_size = 2
server_round_robin = 1
server_login_retry = 0.1
auth_type = scram-sha-256
auth_file = users
client_tls_sslmode = require
client_tls_cert_file = data/server.crt
client_tls_key_file = data/server.key
server_tls_sslmode = require
"""


class PostgreSql:
    def __init__(self, programs: Path, directory: Path, fsync: bool) -> None:
        self._fsync = fsync
        self._programs = programs
        self._directory = directory
        self._log = directory / "log"
        self._host, self._port = LOOPBACK, free_ports(1)
        self._authority = new_authority("company", time.time() - 60, DAY)
        self._password = secrets.token_hex()
        self._pooler: subprocess.Popen[bytes] | None = None
        self._pooler_port = free_ports(1)
        self.ca = self._write("ca.crt", self._authority.certificate)
        initdb = self._run("initdb", "--no-sync", "--auth=trust", "--username=tests", "--encoding=UTF8", "--no-locale")
        assert initdb.wait() == 0, self._log.read_text()
        self._write("data/pg_hba.conf", "local all tests trust\nhostssl all all all scram-sha-256\n")
        self.start()
        self._administer(f"CREATE ROLE history LOGIN PASSWORD '{self._password}'")

    def start(self) -> None:
        """Wait until the server accepts connections. After a kill, it exits until all old processes have ended."""
        options = ("-h", self._host, "-p", str(self._port), "-k", str(self._directory), f"--fsync={self._fsync}")
        options += ("--ssl=on",)
        issued = issue_server(self._authority, "database", [LOOPBACK, self._host], time.time() - 60, DAY)
        self._write("data/server.crt", issued.certificate)
        self._write("data/server.key", issued.key)
        deadline = time.monotonic() + SECONDS
        self._server = self._run("postgres", *options)
        while True:
            with suppress(psycopg.OperationalError), psycopg.connect(self._socket()):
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
        self.kill_pooler()
        self._server.send_signal(signal.SIGQUIT)
        self._server.wait()

    def start_pooler(self) -> None:
        """Start PgBouncer. It has two sessions, and uses them in turn."""
        program = shutil.which("pgbouncer") or shutil.which("/usr/sbin/pgbouncer")
        if program is None:
            pytest.skip("PgBouncer is not installed (on Debian: apt install pgbouncer)")
        self._write("users", f'"history" "{self._password}"\n')
        self._write("pooler.ini", _POOLER.format(host=LOOPBACK, port=self._pooler_port, server_port=self._port))
        with self._log.open("ab") as log:
            self._pooler = subprocess.Popen([program, "pooler.ini"], cwd=self._directory, user=USER, stderr=log)
        deadline = time.monotonic() + SECONDS
        while True:
            with suppress(OSError), socket.create_connection((LOOPBACK, self._pooler_port)):
                return
            assert time.monotonic() < deadline and self._pooler.poll() is None, self._log.read_text()
            time.sleep(0.05)

    def kill_pooler(self) -> None:
        if self._pooler is not None:
            self._pooler.kill()
            self._pooler.wait()

    def empty_database(self, *statements: str) -> str:
        """Empty the database, and return its URL, through the pooler if there is one.

        A superuser then executes ``statements``. By default, the role of the URL gets only a schema.
        """
        public = "CREATE SCHEMA public", "GRANT USAGE ON SCHEMA public TO PUBLIC"
        self._administer("DROP SCHEMA IF EXISTS history, public CASCADE", *public, *statements or (OWN_SCHEMA,))
        return f"{self._url(self._pooler_port if self._pooler else self._port)}&sslrootcert={self.ca}"

    def listen(self, host: str, port: int) -> str:
        """Restart the server at another address, and return a URL that needs ``ca`` in PGSSLROOTCERT."""
        self._administer(OWN_SCHEMA)
        self.stop()
        self._host, self._port = host, port
        self.start()
        return self._url(port)

    def _administer(self, *statements: str) -> None:
        with psycopg.connect(self._socket(), autocommit=True) as connection:
            for statement in statements:
                connection.execute(statement)

    def _socket(self) -> str:
        return f"postgresql://tests@/postgres?host={self._directory}&port={self._port}"

    def _url(self, port: int) -> str:
        return f"postgresql://history:{self._password}@{join_address(self._host, port)}/postgres?sslmode=verify-full"

    def _write(self, name: str, text: str) -> Path:
        file = self._directory / name
        file.write_text(text)
        file.chmod(0o600)
        if USER is not None:
            shutil.chown(file, USER)
        return file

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
