"""Loading credentials from files: complete or not at all, with errors that name the file, and again after a change."""

from __future__ import annotations

import asyncio
import logging
import time
from collections.abc import AsyncIterator
from contextlib import nullcontext
from hashlib import sha256
from pathlib import Path
from unittest.mock import Mock

import pytest
import pytest_asyncio

from orderbook.server import credentials
from orderbook.server.credentials import CredentialError, CredentialFiles, Credentials, CredentialWatcher, load
from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.network.certificates import Issued, issue_peer, issue_server, new_authority
from support.groups.virtual_runtime import ImmediateRuntime
from support.server.tokens import Minter
from support.waiting import until

HOUR = 3600.0


class Secret:
    """A mounted Secret: files behind a link ``..data``, which Kubernetes replaces at once."""

    def __init__(self, root: Path) -> None:
        self._root = root
        self._versions = 0
        self.content: dict[str, str] = {}

    def write(self, **content: str) -> None:
        self.content |= content
        self._versions += 1
        version = self._root / f"..{self._versions}"
        version.mkdir(parents=True)
        for name, text in self.content.items():
            (version / name.replace("_", ".")).write_text(text)
            link = self._root / name.replace("_", ".")
            if not link.is_symlink():
                link.symlink_to(Path("..data") / link.name)
        fresh = self._root / "..data_tmp"
        fresh.symlink_to(version.name)
        fresh.rename(self._root / "..data")

    def path(self, name: str) -> Path:
        return self._root / name

    @property
    def files(self) -> CredentialFiles:
        return CredentialFiles(
            self.path("tls.crt"), self.path("tls.key"), self.path("ca.crt"), token_keys=self.path("tokens.json")
        )


def peer(authority: Issued, lifetime: float = HOUR) -> Issued:
    return issue_peer(authority, "g", ["localhost"], time.time(), lifetime)


def chain(issued: Issued) -> dict[str, str]:
    return {"tls_crt": issued.certificate, "tls_key": issued.key}


AUTHORITY = new_authority("ca", time.time(), HOUR)
OTHER = new_authority("other", time.time(), HOUR)
MINTER = Minter()


@pytest.fixture
def secret(tmp_path: Path) -> Secret:
    secret = Secret(tmp_path)
    secret.write(**chain(peer(AUTHORITY)), ca_crt=AUTHORITY.certificate, tokens_json=MINTER.jwks)
    return secret


def digest(text: str) -> str:
    return sha256(text.encode()).hexdigest()


def test_the_report_contains_the_hashes_and_the_expiry(secret: Secret) -> None:
    report = load(secret.files).report
    assert report.certificate == digest(secret.content["tls_crt"])
    assert report.trust == digest(secret.content["ca_crt"])
    assert report.token_keys == digest(secret.content["tokens_json"])
    assert report.certificate_expires == pytest.approx(time.time() + HOUR, abs=60)
    assert report.client_certificate is None


def test_without_files_the_report_is_empty() -> None:
    assert load(CredentialFiles()).report == (None,) * 6


def test_clients_can_get_another_certificate(secret: Secret) -> None:
    listener = issue_server(OTHER, "eth.example", ["eth.example"], time.time(), HOUR / 2)
    secret.write(client_crt=listener.certificate, client_key=listener.key)
    files = secret.files._replace(client_certificate=secret.path("client.crt"), client_key=secret.path("client.key"))
    report = load(files).report
    assert report.client_certificate == digest(listener.certificate)
    assert report.client_certificate_expires == pytest.approx(time.time() + HOUR / 2, abs=60)


@pytest.mark.parametrize(
    ("changed", "message"),
    [
        ({"tls_crt": "x"}, r"tls.certificate = '.*tls.crt': the file contains no PEM certificates"),
        ({"tls_crt": ""}, r"tls.certificate = '.*tls.crt': expected a file of 1 to 1048576 bytes"),
        ({"tls_key": peer(AUTHORITY).key}, r"tls.certificate = '.*tls.crt' and its key '.*tls.key' can't be used"),
        ({"tls_key": "x"}, r"and its key '.*tls.key' can't be used"),
        ({"ca_crt": "x"}, r"tls.ca = '.*ca.crt': the file contains no PEM certificates"),
        ({"ca_crt": OTHER.certificate}, "peers that trust '.*ca.crt' would reject it: certificate verify failed"),
        (chain(peer(AUTHORITY, -60.0)), "certificate has expired"),
        (chain(issue_server(AUTHORITY, "s", ["h"], time.time(), HOUR)), "peers that trust"),
        ({"tokens_json": "{}"}, r"auth.keys = '.*tokens.json': a JWKS is"),
        ({"tokens_json": "é"}, r"auth.keys = '.*tokens.json': not JSON"),
    ],
)
def test_an_invalid_file_is_rejected_by_name(secret: Secret, changed: dict[str, str], message: str) -> None:
    secret.write(**changed)
    with pytest.raises(CredentialError, match=message):
        load(secret.files)


def test_the_error_names_a_missing_file(secret: Secret) -> None:
    secret.path("tls.key").unlink()
    with pytest.raises(CredentialError, match=r"tls.key = '.*tls.key': No such file"):
        load(secret.files)


def test_the_size_of_a_file_is_limited(secret: Secret, monkeypatch: pytest.MonkeyPatch) -> None:
    most = max(len(text) for text in secret.content.values())
    monkeypatch.setattr(credentials, "MAX_FILE_BYTES", most)
    assert load(secret.files).report.certificate
    monkeypatch.setattr(credentials, "MAX_FILE_BYTES", most - 1)
    with pytest.raises(CredentialError, match=f"expected a file of 1 to {most - 1} bytes"):
        load(secret.files)


@pytest.mark.parametrize(
    "changed",
    [{**chain(peer(OTHER)), "ca_crt": OTHER.certificate}, {"tokens_json": Minter().jwks}],
    ids=["files that don't match", "files that match"],
)
def test_files_that_change_while_they_are_read_are_read_again(
    secret: Secret, monkeypatch: pytest.MonkeyPatch, changed: dict[str, str]
) -> None:
    read, changes = credentials._read, [changed]

    def read_slowly(files: CredentialFiles) -> dict[str, bytes]:
        content = read(files)
        if changes:
            secret.write(**changes.pop())
        return content

    monkeypatch.setattr(credentials, "_read", read_slowly)
    report = load(secret.files).report
    now = [digest(secret.content[name]) for name in ("tls_crt", "ca_crt", "tokens_json")]
    assert [report.certificate, report.trust, report.token_keys] == now


# --- reloading -------------------------------------------------------------------------------------------------------


class Watched:
    def __init__(self, files: CredentialFiles) -> None:
        self.failures: list[BaseException] = []
        self.changes: list[Credentials] = []
        self.watch = CredentialWatcher(AsyncioRuntime(self.failures.append), files, load(files), 0.01)
        self.watch.on_change = self.changes.append
        self.watch.start()


@pytest_asyncio.fixture
async def watched(secret: Secret) -> AsyncIterator[Watched]:
    watched = Watched(secret.files)
    yield watched
    watched.watch.close()
    assert watched.failures == []


async def test_a_replaced_directory_is_loaded_completely(secret: Secret, watched: Watched) -> None:
    watch, newer = watched.watch, Minter()
    assert watch.clients is not None and watch.peer_server is not None
    before = watch.clients.current, watch.peer_server.current
    both = AUTHORITY.certificate + OTHER.certificate
    secret.write(**chain(peer(OTHER)), ca_crt=both, tokens_json=newer.jwks)
    await until(lambda: watch.loaded == 1, "the new files to be loaded")
    assert watch.current.report.trust == digest(both)
    assert watch.current.report.token_keys == digest(newer.jwks)
    assert watch.clients.current is not before[0] and watch.peer_server.current is not before[1]
    assert [change.report for change in watched.changes] == [watch.current.report]


async def test_invalid_files_change_nothing_and_are_logged_once(secret: Secret, watched: Watched, caplog) -> None:
    watch = watched.watch
    good = dict(secret.content)
    before = watch.current
    secret.write(ca_crt=OTHER.certificate)  # doesn't verify the node's own certificate
    await until(lambda: watch.refused == 1, "the first version to be rejected")
    secret.write(tokens_json="{}", ca_crt=good["ca_crt"])
    await until(lambda: watch.refused == 2, "the second version to be rejected")
    assert watch.current is before and watched.changes == []
    errors = [record for record in caplog.records if record.levelno == logging.ERROR]
    assert len(errors) == 2 and "ca.crt" in errors[0].fields["detail"] and "tokens.json" in errors[1].fields["detail"]
    secret.write(**good)
    newer = Minter()
    secret.write(tokens_json=newer.jwks)
    await until(lambda: watch.loaded == 1, "the valid version to be loaded")
    assert watch.refused == 2 and watch.current.report.token_keys == digest(newer.jwks)


async def test_rejected_files_are_tried_again(
    secret: Secret, watched: Watched, monkeypatch: pytest.MonkeyPatch
) -> None:
    """A certificate may become valid although no file changes."""
    load_part, refusals = credentials.load_part, [CredentialError("not valid yet")] * 3

    def load_later(files: CredentialFiles) -> Credentials:
        if refusals:
            raise refusals.pop()
        return load_part(files)

    monkeypatch.setattr(credentials, "load_part", load_later)
    secret.write(**chain(peer(AUTHORITY)))
    await until(lambda: watched.watch.loaded == 1, "the files to be loaded")
    assert watched.watch.refused == 1, "a retry is not counted"


async def test_certificates_for_clients_and_peers_are_loaded_independently(secret: Secret, tmp_path: Path) -> None:
    shown = Secret(tmp_path / "clients")
    listener = issue_server(OTHER, "eth.example", ["eth.example"], time.time(), HOUR)
    shown.write(tls_crt=listener.certificate, tls_key=listener.key)
    watched = Watched(secret.files._replace(client_certificate=shown.path("tls.crt"), client_key=shown.path("tls.key")))
    watch = watched.watch
    try:
        assert watch.clients is not None and watch.peer_server is not None
        clients, peers = watch.clients.current, watch.peer_server.current
        shown.write(tls_key="x")
        await until(lambda: watch.refused == 1, "the invalid key for clients to be rejected")
        renewed = peer(AUTHORITY)
        secret.write(**chain(renewed))
        await until(lambda: watch.loaded == 1, "the new certificate for peers to be loaded")
        assert watch.current.report.certificate == digest(renewed.certificate)
        assert watch.current.report.client_certificate == digest(listener.certificate)
        assert watch.clients.current is clients and watch.peer_server.current is not peers

        peers = watch.peer_server.current
        secret.write(ca_crt="x")
        await until(lambda: watch.refused == 2, "the invalid CA file to be rejected")
        newer = issue_server(OTHER, "eth.example", ["eth.example"], time.time(), HOUR)
        shown.write(tls_crt=newer.certificate, tls_key=newer.key)
        await until(lambda: watch.loaded == 2, "the new certificate for clients to be loaded")
        assert watch.current.report.client_certificate == digest(newer.certificate)
        assert watch.clients.current is not clients and watch.peer_server.current is peers
    finally:
        watch.close()
    assert watched.failures == []


@pytest.mark.parametrize("changes", [2, 3])
def test_files_that_keep_changing_are_read_three_times(
    secret: Secret, monkeypatch: pytest.MonkeyPatch, changes: int
) -> None:
    content = credentials._read(secret.files)
    monkeypatch.setattr(credentials, "_read", Mock(side_effect=[content, {}] * changes + [content] * 2))
    with pytest.raises(CredentialError, match="keep changing") if changes == 3 else nullcontext():
        load(secret.files)


async def test_a_change_is_read_within_a_second_and_retried_every_thirty(
    secret: Secret, monkeypatch: pytest.MonkeyPatch
) -> None:
    runtime, attempts = ImmediateRuntime(), []
    watcher = CredentialWatcher(runtime, secret.files, load(secret.files))

    async def sleep(seconds: float) -> None:
        runtime.advance(seconds)
        if runtime.now > 70:
            watcher.close()
            await asyncio.sleep(0)

    def reject(files: CredentialFiles) -> Credentials:
        attempts.append(runtime.now)
        raise CredentialError("not valid yet")

    monkeypatch.setattr(credentials, "asyncio", Mock(sleep=sleep))
    monkeypatch.setattr(credentials, "load_part", reject)
    secret.write(tokens_json="{}")
    watcher.start()
    await asyncio.wait(runtime.tasks)
    assert attempts == [1, 31, 61]


async def test_outgoing_connections_get_a_renewed_certificate(secret: Secret, watched: Watched) -> None:
    secret.write(**chain(peer(AUTHORITY)))
    await until(lambda: watched.changes, "the new files to be loaded")
    assert watched.watch.peer_client.current is watched.changes[0].peer_client
