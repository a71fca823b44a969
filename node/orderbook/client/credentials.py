"""The credentials of a client: its token, and the authorities that it trusts.

Tokens and authorities can be renewed without a restart. Their files are read again for each request and each new
connection. If a file can't be read at that moment, for example because it is being replaced, the last content is used.

A session and its orders belong to the subject (``sub``) of the token. They continue with a new token.
"""

from __future__ import annotations

import json
import logging
import ssl
from base64 import urlsafe_b64decode
from collections.abc import Callable
from contextlib import suppress
from copy import copy
from pathlib import Path
from typing import Any

MAX_TOKEN_BYTES = 16 << 10
OPEN_PRINCIPAL = "admin"  # of each client in a group without authentication

logger = logging.getLogger("orderbook.client")


class ClientCredentials:
    """How a client authenticates itself, and how it verifies the nodes.

    token: a JWT, or a function that returns one. The function is called for each request and each connection.
    token_file: a file with a JWT, instead of ``token``.
    ca: a PEM file with the authorities that may have signed the nodes' certificates.
    tls: an SSL context, instead of ``ca``. The default, True, trusts the authorities of the system.
    server_name: the name in the nodes' certificates, if it differs from the host of the URL, as with a port-forward.

    Raises ValueError for mutually exclusive arguments, an invalid token, or a file that can't be read.
    """

    def __init__(
        self,
        token: str | Callable[[], str] | None = None,
        token_file: Path | None = None,
        tls: ssl.SSLContext | bool = True,
        server_name: str | None = None,
        ca: Path | None = None,
    ) -> None:
        if ca is not None and tls is not True:
            raise ValueError("ca and tls exclude each other: both choose the certificates to trust")
        if token is not None and token_file is not None:
            raise ValueError("token and token_file exclude each other")
        self.tls = tls
        self.server_name = server_name
        self._ca = ca
        self.authorities = b""  # the content of ``ca``
        if ca is not None:
            self._load_authorities(ca)
        self.on_rejected: Callable[[], None] = lambda: None  # a node has answered 401
        self._mint = token if callable(token) else None
        initial = token() if callable(token) else token
        self._token = _checked(initial, "the token") if initial is not None else None
        self._file = token_file
        if token_file is not None:
            self._token = _read(token_file)

    @property
    def has_token(self) -> bool:
        return self._token is not None

    @property
    def subject(self) -> str:
        """The principal that the token names, unverified. Raises ValueError if the token is no JWT."""
        if self._token is None:
            return OPEN_PRINCIPAL
        try:
            return str(json.loads(urlsafe_b64decode(self._token.split(".")[1] + "=="))["sub"])
        except (ValueError, LookupError, TypeError) as error:
            raise ValueError("the token is not a JWT with a subject") from error

    @property
    def renewable(self) -> bool:
        """Whether a later request can have another token, so that a retry after a rejection makes sense."""
        return self._file is not None or self._mint is not None

    def with_token(self, mint: Callable[[], str], forget: Callable[[], None]) -> ClientCredentials:
        """Return credentials for another principal. They share the TLS context, and so the connections.

        ``forget`` is called when a node has rejected the token, so that ``mint`` doesn't return it again.
        """
        other = copy(self)
        other._file, other._mint, other._token, other.on_rejected = None, mint, mint(), forget
        return other

    def request_options(self, headers: dict[str, str] | None = None) -> dict[str, Any]:
        """Return the options for a request or a WebSocket of aiohttp, with the present token and authorities."""
        if self._ca is not None:
            with suppress(ValueError):  # keep the last authorities
                self._load_authorities(self._ca)
        options: dict[str, Any] = {"headers": {**self._authorization(), **(headers or {})}, "ssl": self.tls}
        if self.server_name is not None:
            options["server_hostname"] = self.server_name
        return options

    def _load_authorities(self, ca: Path) -> None:
        """Create a new context only if the file has changed, because aiohttp reuses connections by context."""
        try:
            content = ca.read_bytes()
        except OSError as error:
            raise ValueError(f"{ca}: {error.strerror}") from error
        if content != self.authorities:
            self.tls = trusting(ca)
            self.authorities = content

    def _authorization(self) -> dict[str, str]:
        if self._file is not None:
            with suppress(ValueError):  # keep the last token
                self._token = _read(self._file)
        if self._mint is not None:
            try:
                self._token = self._mint()
            except Exception:  # it must not hide the outcome of an earlier attempt, or end a stream
                logger.exception("the function for tokens has failed; using the last token")
        return {} if self._token is None else {"Authorization": f"Bearer {self._token}"}


ANONYMOUS = ClientCredentials()


def trusting(ca: Path) -> ssl.SSLContext:
    """Return a context for clients that trusts only the authorities in a PEM file. Raises ValueError."""
    try:
        return ssl.create_default_context(cafile=ca)
    except OSError as error:
        reason = error.strerror if not isinstance(error, ssl.SSLError) else "no certificates in PEM format"
        raise ValueError(f"{ca}: {reason}") from error


def _read(file: Path) -> str:
    try:
        with file.open("rb") as opened:
            return _checked(opened.read(MAX_TOKEN_BYTES + 1).decode("ascii"), str(file))
    except OSError as error:
        raise ValueError(f"{file}: {error.strerror}") from error
    except UnicodeDecodeError as error:
        raise ValueError(f"{file}: a token can have only ASCII characters") from error


def _checked(text: str, source: str) -> str:
    token = text.strip()
    if not token or len(token) > MAX_TOKEN_BYTES or not token.isascii() or not token.isprintable() or " " in token:
        raise ValueError(
            f"{source}: a token must have 1 to {MAX_TOKEN_BYTES} printable ASCII characters without spaces"
        )
    return token
