"""Certificates and token keys of a node, loaded from files at the start and whenever they change.

The files form one or two parts: the node's certificate with the CA certificates and token keys, and the separate
certificate for clients if there is one. A part is loaded completely or not at all. It is rejected if a certificate and
its key don't match, if the CA certificates don't verify the node's own certificate, or if a file is invalid. The node
then keeps the previous version of this part, and the other part is not affected.

``CredentialWatcher`` reads the files every second in a thread. Kubernetes replaces all files of a volume at once,
so files that change while they are read are read again. New credentials apply to new connections.
"""

from __future__ import annotations

import asyncio
import logging
import ssl
from collections.abc import Callable, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from hashlib import sha256
from pathlib import Path
from typing import NamedTuple

from cryptography import x509

from orderbook.protocol.tokens import TokenKeys
from orderbook.server.api.http.calls import CredentialReport
from orderbook.server.configuration import NodeConfiguration
from raftgroup.lowlevel.client import (
    PEER_NAME,
    ReplaceableContext,
    client_listener_context,
    describe_tls_error,
    peer_client_context,
    peer_problem,
    peer_server_context,
    try_handshake,
)
from raftgroup.runtime import Runtime, run_on

REFRESH_SECONDS = 1.0  # streams must end within two seconds after their key has lost a right
MAX_FILE_BYTES = 1 << 20
_MAX_READS = 3
_CHECKS_BEFORE_RETRY = 30  # of rejected files that don't change: a certificate may have become valid since
_logger = logging.getLogger("orderbook.credentials")


class CredentialError(ValueError):
    """A file is missing or invalid. The message names the configuration key, the file and the reason."""


class CredentialFiles(NamedTuple):
    """The paths from the configuration. None means not used."""

    certificate: Path | None = None
    key: Path | None = None
    ca: Path | None = None
    client_certificate: Path | None = None
    client_key: Path | None = None
    token_keys: Path | None = None

    @property
    def parts(self) -> tuple[CredentialFiles, ...]:
        """Return one or two sets of files that are loaded independently."""
        if self.client_certificate is None:
            return (self,)
        clients = CredentialFiles(client_certificate=self.client_certificate, client_key=self.client_key)
        return self._replace(client_certificate=None, client_key=None), clients

    @classmethod
    def of(cls, configuration: NodeConfiguration) -> CredentialFiles:
        tls, auth = configuration.tls, configuration.auth
        keys = auth.keys if auth.mode == "tokens" else None
        return cls(tls.certificate, tls.key, tls.ca, tls.client_certificate, tls.client_key, keys)


@dataclass(frozen=True, slots=True)
class Credentials:
    """The loaded credentials of one part, or of all ``parts`` together. ``content`` is a hash of the files."""

    content: bytes
    report: CredentialReport
    peer_server: ssl.SSLContext | None = None
    peer_client: ssl.SSLContext | None = None
    clients: ssl.SSLContext | None = None
    token_keys: TokenKeys | None = None
    parts: tuple[Credentials, ...] = ()


def load(files: CredentialFiles) -> Credentials:
    """Read all files. Raises CredentialError."""
    return _together([load_part(part) for part in files.parts])


def load_part(files: CredentialFiles) -> Credentials:
    """Read the files of one part. Raises CredentialError."""
    for _ in range(_MAX_READS):
        content = _read(files)
        try:
            loaded = _from_content(files, content)
        except CredentialError:
            if _read(files) == content:
                raise
        else:
            if _read(files) == content:
                return loaded
    raise CredentialError("the credential files keep changing while they are read")


def _together(parts: Sequence[Credentials]) -> Credentials:
    """Combine the parts. The certificate for clients comes from the last one."""
    own, clients = parts[0], parts[-1]
    report = own.report._replace(
        client_certificate=clients.report.client_certificate,
        client_certificate_expires=clients.report.client_certificate_expires,
    )
    content = b"".join(part.content for part in parts)
    return replace(own, content=content, report=report, clients=clients.clients, parts=tuple(parts))


def content_of(files: CredentialFiles) -> bytes:
    """Return a hash of all files, or an empty one if a file can't be read."""
    with suppress(CredentialError):
        return _digest(_read(files))
    return b""


def _read(files: CredentialFiles) -> dict[str, bytes]:
    content = {}
    for key, path in files._asdict().items():
        if path is None:
            continue
        try:
            with path.open("rb") as opened:
                content[key] = opened.read(MAX_FILE_BYTES + 1)
        except OSError as error:
            raise CredentialError(f"{_key(key)} = {str(path)!r}: {error.strerror}") from error
        if not 0 < len(content[key]) <= MAX_FILE_BYTES:
            raise CredentialError(f"{_key(key)} = {str(path)!r}: expected a file of 1 to {MAX_FILE_BYTES} bytes")
    return content


def _digest(content: dict[str, bytes]) -> bytes:
    return sha256(b"".join(key.encode() + sha256(data).digest() for key, data in content.items())).digest()


def _from_content(files: CredentialFiles, content: dict[str, bytes]) -> Credentials:
    expires = {key: _expiry(files, key, content[key]) for key in _CHAINS if key in content}
    hashes = {key: sha256(data).hexdigest() for key, data in content.items()}
    report = CredentialReport(
        hashes.get("certificate"),
        expires.get("certificate"),
        hashes.get("client_certificate"),
        expires.get("client_certificate"),
        hashes.get("ca"),
        hashes.get("token_keys"),
    )
    keys = _token_keys(files, content) if "token_keys" in content else None
    if files.certificate is None or files.key is None:
        clients = _clients_context(files, "client_certificate") if files.client_certificate is not None else None
        return Credentials(_digest(content), report, clients=clients, token_keys=keys)
    server, client = _peer_contexts(files, content["ca"])
    return Credentials(_digest(content), report, server, client, _clients_context(files, "certificate"), keys)


def _clients_context(files: CredentialFiles, chain: str) -> ssl.SSLContext:
    """Return the TLS context of the client port. ``chain`` is the configuration key of its certificate."""
    try:
        return client_listener_context(str(getattr(files, chain)), str(getattr(files, _CHAINS[chain])))
    except (OSError, ValueError) as error:
        raise CredentialError(_message(files, chain, error)) from error


def _peer_contexts(files: CredentialFiles, trust: bytes) -> tuple[ssl.SSLContext, ssl.SSLContext]:
    """Return the TLS contexts for accepting and for opening connections between peers.

    Checks them with a handshake of this node with itself.
    """
    chain = str(files.certificate), str(files.key)
    try:
        bundle = trust.decode("ascii")
        x509.load_pem_x509_certificates(trust)
    except ValueError as error:
        raise CredentialError(f"{_key('ca')} = {str(files.ca)!r}: the file contains no PEM certificates") from error
    try:
        server, client = peer_server_context(*chain, bundle), peer_client_context(*chain, bundle)
    except (OSError, ValueError) as error:
        raise CredentialError(_message(files, "certificate", error)) from error
    try:
        problem = peer_problem(try_handshake(server, client, PEER_NAME))
    except ssl.SSLError as error:
        problem = describe_tls_error(error)
    if problem:
        where = f"{_key('certificate')} = {str(files.certificate)!r}"
        raise CredentialError(f"{where}: peers that trust {str(files.ca)!r} would reject it: {problem}")
    return server, client


def _token_keys(files: CredentialFiles, content: dict[str, bytes]) -> TokenKeys:
    try:
        return TokenKeys.parse(content["token_keys"].decode())
    except ValueError as error:
        raise CredentialError(f"{_key('token_keys')} = {str(files.token_keys)!r}: {error}") from error


def _expiry(files: CredentialFiles, key: str, chain: bytes) -> int:
    try:
        certificates = x509.load_pem_x509_certificates(chain)
    except ValueError as error:
        path = getattr(files, key)
        raise CredentialError(f"{_key(key)} = {str(path)!r}: the file contains no PEM certificates") from error
    return int(min(certificate.not_valid_after_utc.timestamp() for certificate in certificates))


def _message(files: CredentialFiles, key: str, error: Exception) -> str:
    reason = describe_tls_error(error) if isinstance(error, ssl.SSLError) else str(error)
    pair = f"{_key(key)} = {str(getattr(files, key))!r} and its key {str(getattr(files, _CHAINS[key]))!r}"
    return f"{pair} can't be used: {reason}"


def _key(name: str) -> str:
    return "auth.keys" if name == "token_keys" else f"tls.{name}"


_CHAINS = {"certificate": "key", "client_certificate": "client_key"}


class _WatchedPart:
    """A part with its loaded credentials, the hash of its files at the last check, and the checks since a change."""

    def __init__(self, files: CredentialFiles, loaded: Credentials) -> None:
        self.files = files
        self.loaded = loaded
        self.content = loaded.content
        self.unchanged_checks = 0


class CredentialWatcher:
    """Keeps the credentials up to date and calls ``on_change`` for each new version.

    ``loaded`` and ``refused`` count the changes that were loaded and rejected.
    """

    def __init__(
        self, runtime: Runtime, files: CredentialFiles, first: Credentials, every: float = REFRESH_SECONDS
    ) -> None:
        self.current = first
        self.loaded = 0
        self.refused = 0
        self.on_change: Callable[[Credentials], object] = lambda credentials: None
        self.peer_server = _replaceable(first.peer_server)
        self.peer_client = _replaceable(first.peer_client)
        self.clients = _replaceable(first.clients)
        self._runtime = runtime
        self._files = files
        self._every = every
        self._parts = [_WatchedPart(part, loaded) for part, loaded in zip(files.parts, first.parts, strict=True)]
        self._worker = runtime.worker("credentials")
        self._task: asyncio.Task[None] | None = None

    def start(self) -> None:
        if any(path is not None for path in self._files):
            self._task = self._runtime.spawn(self._watch(), "watch the credentials")

    def close(self) -> None:
        if self._task is not None:
            self._task.cancel()
        self._worker.close()

    async def _watch(self) -> None:
        while True:
            await asyncio.sleep(self._every)
            for part in self._parts:
                await self._check(part)

    async def _check(self, part: _WatchedPart) -> None:
        content = await run_on(self._worker, lambda: content_of(part.files))
        has_changed = content != part.content
        part.unchanged_checks = 0 if has_changed else part.unchanged_checks + 1
        part.content = content
        if content != part.loaded.content and part.unchanged_checks % _CHECKS_BEFORE_RETRY == 0:
            await self._load(part, is_retry=not has_changed)

    async def _load(self, part: _WatchedPart, *, is_retry: bool) -> None:
        try:
            loaded = await run_on(self._worker, lambda: load_part(part.files))
        except CredentialError as error:
            if not is_retry:
                self.refused += 1
                fields = {"detail": str(error)}
                _logger.error("new credentials rejected, keeping the previous ones", extra={"fields": fields})
        else:
            part.content, part.loaded = loaded.content, loaded
            self._replace(_together([one.loaded for one in self._parts]))

    def _replace(self, loaded: Credentials) -> None:
        self.current = loaded
        self.loaded += 1
        for context, new in (
            (self.peer_server, loaded.peer_server),
            (self.peer_client, loaded.peer_client),
            (self.clients, loaded.clients),
        ):
            if context is not None and new is not None:
                context.current = new
        _logger.info("credentials reloaded", extra={"fields": loaded.report._asdict()})
        self.on_change(loaded)


def _replaceable(context: ssl.SSLContext | None) -> ReplaceableContext | None:
    return None if context is None else ReplaceableContext(context)
