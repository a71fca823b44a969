"""API keys, and the signatures of requests. This module has no I/O and no clock.

A key file has one JSON object on each line, with the fields of ``ApiKey``. A key works only while the file has exactly
one valid line for it. Each line is parsed alone, so a mistake neither keeps a removed key nor affects another key.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import re
from collections import Counter
from collections.abc import Iterator
from datetime import datetime
from functools import cached_property
from ipaddress import IPv4Network, IPv6Network, ip_address, ip_network
from typing import Annotated, Literal, NamedTuple

import msgspec
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey
from cryptography.hazmat.primitives.serialization import load_pem_public_key

from orderbook.addons.binance.errors import Code, SpotError
from orderbook.addons.binance.parameters import Parameters
from orderbook.protocol.tokens import subject_problem

DEFAULT_WINDOW_MS = 5_000
MAX_WINDOW_MS = 60_000
MAX_AHEAD_MS = 1_000
# Hummingbot corrects its clock only after these texts.
_TOO_EARLY = "Timestamp for this request was 1000ms ahead of the server's time."
_TOO_LATE = "Timestamp for this request is outside of the recvWindow."

_KEY = "[A-Za-z0-9_-]{16,128}"

Right = Literal["read", "trade"]


class ApiKey(msgspec.Struct, forbid_unknown_fields=True, omit_defaults=True, dict=True):
    """A key of a trader. ``read`` allows queries and user data; ``trade`` allows placing and cancelling orders.

    ``secret`` is for HMAC-SHA256, and ``public_key`` for Ed25519. Without ``addresses``, all addresses are allowed.
    """

    key: Annotated[str, msgspec.Meta(pattern=rf"\A{_KEY}\Z")]
    trader: str
    secret: Annotated[str, msgspec.Meta(min_length=16)] | None = None
    public_key: str | None = None
    rights: tuple[Right, ...] = ("read",)
    label: str = ""
    expires: Annotated[datetime, msgspec.Meta(tz=True)] | None = None
    addresses: tuple[str, ...] | None = None

    def __post_init__(self) -> None:
        if (self.secret is None) == (self._verifier is None):
            raise ValueError("a key needs either secret or public_key")
        if subject_problem(self.trader) or self.trader.startswith("@"):  # such as @fees, @gateway and @history
            raise ValueError("trader must have 1 to 256 bytes of printable characters, and must not begin with @")
        if self.addresses is not None and not self._networks:
            raise ValueError("addresses must not be empty; omit the field to allow all addresses")

    def __repr__(self) -> str:
        return f"<API key of {self.trader}>"

    @cached_property
    def _networks(self) -> list[IPv4Network | IPv6Network]:
        return [ip_network(address) for address in self.addresses or ()]

    @cached_property
    def _verifier(self) -> Ed25519PublicKey | None:
        if self.public_key is None:
            return None
        problem = "public_key must be an Ed25519 public key in PEM"
        try:
            loaded = load_pem_public_key(self.public_key.encode())
        except (ValueError, UnsupportedAlgorithm) as error:
            raise ValueError(problem) from error
        if not isinstance(loaded, Ed25519PublicKey):
            raise ValueError(problem)
        return loaded

    @property
    def listen_key(self) -> str:
        """The name of the trader's user data stream. Every gateway derives the same, until the secret changes."""
        return hmac.digest(self.key.encode(), f"listen key {self.secret or self.public_key}".encode(), "sha256").hex()

    def has_signed(self, payload: bytes, signature: str) -> bool:
        """Verify a signature: hexadecimal for HMAC, base64 for Ed25519."""
        try:
            if self.secret is not None:
                expected = hmac.digest(self.secret.encode(), payload, "sha256")
                return hmac.compare_digest(expected, bytes.fromhex(signature))
            assert self._verifier is not None
            self._verifier.verify(base64.b64decode(signature, validate=True), payload)
        except (ValueError, InvalidSignature):
            return False
        return True

    def id_of(self, payload: bytes) -> str:
        """Return a client order id for a signed payload. The signature would not do: it has several spellings."""
        return hmac.digest(f"id {self.secret or self.public_key}".encode(), payload, "sha256").hex()[:22]

    def require(self, right: Right) -> None:
        if right not in self.rights:
            raise SpotError(Code.KEY_REJECTED, f"the API key does not have the right {right!r}", 401)

    def has_expired(self, now_ms: int) -> bool:
        return self.expires is not None and now_ms >= self.expires.timestamp() * 1000

    def check_use(self, address: str, now_ms: int) -> None:
        """Raise SpotError if the key has expired, or does not allow the client's address."""
        if self.has_expired(now_ms):
            raise SpotError(Code.KEY_REJECTED, f"the API key expired at {self.expires}", 401)
        if self._networks:
            client = ip_address(address) if address else None
            if client is None or not any(client in network for network in self._networks):
                raise SpotError(Code.KEY_REJECTED, f"the API key does not allow the address {address}", 401)


def key_id(key: str) -> str:
    """Return the name of a key in lists. The key itself is confidential, because it opens the user data stream."""
    return hashlib.sha256(key.encode()).hexdigest()[:12]


class Line(NamedTuple):
    """A line of a key file, with a key or with a problem. An empty line and a comment have neither."""

    text: bytes
    key: ApiKey | None = None
    problem: str = ""

    def names(self, key_or_id: str) -> bool:
        """Whether the line has this key. Invalid lines count too, because a repair would bring the key back."""
        words = [self.key.key] if self.key else re.findall(_KEY, self._invalid_text)
        return any(key_or_id in (word, key_id(word)) for word in words)

    def belongs_to(self, trader: str) -> bool:
        if self.key:
            return self.key.trader == trader
        return bool(re.search(rf'"trader"\W+{re.escape(msgspec.json.encode(trader).decode())}', self._invalid_text))

    @property
    def _invalid_text(self) -> str:
        return self.text.decode(errors="replace") if self.problem else ""


def read_lines(content: bytes) -> list[Line]:
    """Parse a key file. A problem contains no secret."""
    lines = [_read_line(text) for text in content.splitlines()]
    counts = Counter(line.key.key for line in lines if line.key)
    repeated = "another line has the same key"
    return [Line(line.text, None, repeated) if line.key and counts[line.key.key] > 1 else line for line in lines]


def _read_line(text: bytes) -> Line:
    if text.lstrip()[:1] in (b"", b"#"):
        return Line(text)
    try:
        return Line(text, msgspec.json.decode(text, type=ApiKey))
    except ValueError as error:
        return Line(text, None, str(error))


class Keys:
    """The valid keys of one version of the key file, and the problems of its other lines."""

    def __init__(self, content: bytes = b"") -> None:
        lines = read_lines(content)
        self.content = content
        self.problems = [f"line {number}: {line.problem}" for number, line in enumerate(lines, 1) if line.problem]
        self._by_name = {line.key.key: line.key for line in lines if line.key}
        self._by_listen_key = {key.listen_key: key for key in self._by_name.values()}

    def __iter__(self) -> Iterator[ApiKey]:
        return iter(self._by_name.values())

    def __contains__(self, key: ApiKey) -> bool:
        """Whether the key exists, and none of its fields has changed."""
        return self._by_name.get(key.key) == key

    def named(self, name: str | None) -> ApiKey:
        if not name:
            raise SpotError(Code.KEY_MISSING, "this request needs an API key", 401)
        if name not in self._by_name:
            raise SpotError(Code.KEY_REJECTED, "unknown API key", 401)
        return self._by_name[name]

    def with_listen_key(self, listen_key: str) -> ApiKey:
        if listen_key not in self._by_listen_key:
            raise SpotError(Code.UNKNOWN_LISTEN_KEY, "unknown listen key")
        return self._by_listen_key[listen_key]


def check_timestamp(parameters: Parameters, now_ms: int) -> None:
    """Reject a signed request that is older than its ``recvWindow``, or comes from the future."""
    window = parameters.decimal("recvWindow") if "recvWindow" in parameters else DEFAULT_WINDOW_MS
    if window > MAX_WINDOW_MS:
        raise SpotError(Code.INVALID_WINDOW, f"recvWindow must be at most {MAX_WINDOW_MS}")
    age = now_ms - parameters.time_ms("timestamp")
    if age <= -MAX_AHEAD_MS:
        raise SpotError(Code.INVALID_TIMESTAMP, f"{_TOO_EARLY} (it is {-age} ms ahead)")
    if age > window:
        raise SpotError(
            Code.INVALID_TIMESTAMP, f"{_TOO_LATE} (it is {age} ms old, and recvWindow is {float(window):g})"
        )
