"""TLS contexts that can be replaced while a process runs, and the rules for the certificates of peers.

All members of a group can use the same certificate, because pods get new addresses that no certificate contains. A
dialler therefore expects the DNS name ``PEER_NAME``, whatever address it dials. A certificate is valid for a peer if

- the trust bundle for peers verifies it, and it has not expired;
- it contains the DNS name ``PEER_NAME``, which certificates for the clients' port don't;
- its extended key usage, if any, allows serverAuth and clientAuth, because a peer accepts and dials.

TLS sessions are never resumed between peers, because a resumed session isn't checked against the trust bundle.
"""

from __future__ import annotations

import ssl
from collections.abc import Mapping
from pathlib import Path
from typing import Any, NamedTuple, Self

PEER_NAME = "peer.raftgroup.internal"
_MAX_TURNS = 10


class ReplaceableContext(ssl.SSLContext):
    """A context that uses ``current`` for each new connection. Open connections are not affected.

    asyncio and uvloop call ``wrap_bio`` for each connection. So certificate, trust and versions can all be replaced.
    """

    current: ssl.SSLContext

    def __new__(cls, current: ssl.SSLContext) -> Self:
        made: Self = super().__new__(cls, current.protocol)
        made.current = current
        return made

    def __init__(self, current: ssl.SSLContext) -> None:
        super().__init__()

    def wrap_bio(self, *args: Any, **options: Any) -> ssl.SSLObject:
        return self.current.wrap_bio(*args, **options)


def peer_server_context(certificate: str, key: str, trust: str) -> ssl.SSLContext:
    """Return a context that accepts peers. Raises OSError and ssl.SSLError.

    ``certificate`` and ``key`` are paths, ``trust`` is the bundle as PEM.
    """
    return _for_peers(ssl.Purpose.CLIENT_AUTH, certificate, key, trust)


def peer_client_context(certificate: str, key: str, trust: str) -> ssl.SSLContext:
    """Return a context that dials peers, with ``PEER_NAME`` as ``server_hostname``."""
    return _for_peers(ssl.Purpose.SERVER_AUTH, certificate, key, trust)


def _for_peers(purpose: ssl.Purpose, certificate: str, key: str, trust: str) -> ssl.SSLContext:
    context = ssl.create_default_context(purpose, cadata=trust)
    context.verify_mode = ssl.CERT_REQUIRED
    context.minimum_version = ssl.TLSVersion.TLSv1_3
    context.options |= ssl.OP_NO_TICKET
    if purpose is ssl.Purpose.CLIENT_AUTH:
        context.num_tickets = 0
    context.load_cert_chain(certificate, key)
    return context


class Tls(NamedTuple):
    """The PEM files for mutual TLS between members. All members can use the same ones.

    Attributes:
        certificate: must have the DNS name ``peer.raftgroup.internal``, and allow the use as server and as client.
        key: the private key of the certificate, not encrypted.
        ca: the authorities whose certificates this member accepts.
    """

    certificate: str | Path
    key: str | Path
    ca: str | Path


def peer_contexts(files: Tls) -> tuple[ssl.SSLContext, ssl.SSLContext]:
    """Return the contexts that accept and dial peers. Raises ValueError if peers with these files can't connect."""
    certificate, key, ca = map(str, files)
    for field, path in zip(files._fields, files, strict=True):
        try:
            is_pem = b"-----BEGIN " in Path(path).read_bytes()
        except OSError as error:
            raise ValueError(f"tls.{field}: can't read {path}: {error.strerror}") from error
        if not is_pem:
            raise ValueError(f"tls.{field}: {path} is not a PEM file")
    chain = certificate, key, Path(ca).read_bytes().decode("ascii", "ignore")
    try:
        server, client = peer_server_context(*chain), peer_client_context(*chain)
    except ssl.SSLError as error:
        wanted = f"{certificate} must be a certificate, {key} its private key, and {ca} certificates"
        raise ValueError(f"tls: {wanted} ({describe_tls_error(error)})") from error
    try:
        problem = peer_problem(try_handshake(server, client, PEER_NAME))
    except ssl.SSLError as error:
        problem = describe_tls_error(error)
    if problem:
        wanted = f"issue one with {ca}, for the DNS name {PEER_NAME}, and for the use as server and as client"
        raise ValueError(f"tls.certificate: other members would reject {certificate} ({problem}); {wanted}")
    return server, client


def client_listener_context(certificate: str, key: str) -> ssl.SSLContext:
    """Return a context that accepts clients. They need no certificate, because they authenticate with a token."""
    context = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    context.load_cert_chain(certificate, key)
    return context


def peer_problem(certificate: Mapping[str, Any] | None) -> str:
    """Return why a verified certificate, from ``getpeercert``, is not valid for a peer; empty if it is."""
    names = [value for kind, value in (certificate or {}).get("subjectAltName", ()) if kind == "DNS"]
    return "" if PEER_NAME in names else f"the certificate is not a peer's: it doesn't contain the name {PEER_NAME}"


def tls_failure(error: BaseException | None) -> ssl.SSLError | None:
    """Return the TLS error that caused an exception, None if there is none."""
    for _ in range(_MAX_TURNS):
        # aiohttp wraps the original SSLError in another one without its details.
        inner = getattr(error, "certificate_error", None) or getattr(error, "os_error", None)
        if isinstance(inner, BaseException) and inner is not error:
            error = inner
        elif error is None or isinstance(error, ssl.SSLError):
            return error
        else:
            error = error.__cause__ or error.__context__
    return None


def describe_tls_error(error: ssl.SSLError) -> str:
    """Describe a TLS error without OpenSSL's source references."""
    if isinstance(error, ssl.SSLCertVerificationError):
        return f"certificate verify failed: {error.verify_message}"
    return _MEANINGS.get(error.reason or "", (error.reason or str(error)).lower().replace("_", " "))


_MEANINGS = {
    "HTTP_REQUEST": "plaintext request on a TLS port",
    "WRONG_VERSION_NUMBER": "not a TLS connection; check that both sides use TLS",
    "PEER_DID_NOT_RETURN_A_CERTIFICATE": "no client certificate",
    "TLSV1_ALERT_UNKNOWN_CA": "the other side does not trust the certificate of this side",
    "TLSV13_ALERT_CERTIFICATE_REQUIRED": "the other side requires a client certificate",
    "SSLV3_ALERT_CERTIFICATE_EXPIRED": "the other side rejected the certificate of this side: expired",
    "SSLV3_ALERT_BAD_CERTIFICATE": "the other side rejected the certificate of this side",
    "SSLV3_ALERT_UNSUPPORTED_CERTIFICATE": "the other side rejected the certificate of this side: wrong key usage",
}


def try_handshake(server: ssl.SSLContext, client: ssl.SSLContext, name: str) -> Mapping[str, Any]:
    """Connect two contexts in memory, and return the client's certificate. Raises ssl.SSLError.

    If a node's own files don't work together, they don't work between two nodes either.
    """
    to_server, to_client = ssl.MemoryBIO(), ssl.MemoryBIO()
    accepting = server.wrap_bio(to_server, to_client, server_side=True)
    dialling = client.wrap_bio(to_client, to_server, server_hostname=name)
    done = {accepting: False, dialling: False}
    for _ in range(_MAX_TURNS):
        for side in done:
            if not done[side]:
                try:
                    side.do_handshake()
                    done[side] = True
                except ssl.SSLWantReadError:
                    continue
        if all(done.values()):
            return accepting.getpeercert() or {}
    raise ssl.SSLError("the handshake did not complete")
