"""The key file: API keys for Binance's API, and the credentials of FIX sessions. This module has no I/O and no clock.

Each line has a JSON object with the fields of ``ApiKey`` or ``FixKey``. A key works only while the file has exactly one
valid line for it. Each line is parsed alone, so a mistake neither keeps a removed key nor affects another key.
"""

from __future__ import annotations

import base64
import hashlib
import hmac
import re
from collections import Counter
from collections.abc import Iterator
from datetime import datetime, time
from enum import StrEnum
from functools import cached_property
from ipaddress import IPv4Network, IPv6Network, ip_address, ip_network
from typing import Annotated, Literal, NamedTuple

import msgspec
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PublicKey
from cryptography.hazmat.primitives.serialization import load_pem_public_key

from orderbook.book import SelfTrade
from orderbook.protocol import patterns
from orderbook.protocol.tokens import subject_problem

_KEY = "[A-Za-z0-9_-]{16,128}"

Right = Literal["read", "trade"]


class SessionKind(StrEnum):
    """A drop copy receives the same execution reports as a session for orders, but cannot trade."""

    ORDERS = "orders"
    DROP_COPY = "drop_copy"
    MARKET_DATA = "market_data"


class _Terms(msgspec.Struct, forbid_unknown_fields=True, omit_defaults=True, dict=True, kw_only=True):
    """The fields of both kinds of keys. Without ``addresses``, all addresses are allowed."""

    trader: str
    label: str = ""
    expires: Annotated[datetime, msgspec.Meta(tz=True)] | None = None
    addresses: tuple[str, ...] | None = None

    def __post_init__(self) -> None:
        if subject_problem(self.trader) or self.trader.startswith("@"):  # such as @fees, @gateway and @history
            raise ValueError("trader must have 1 to 256 bytes of printable characters, and must not begin with @")
        if self.addresses is not None and not self._networks:
            raise ValueError("addresses must not be empty; omit the field to allow all addresses")

    def __repr__(self) -> str:
        return f"<key of {self.trader}>"

    @cached_property
    def _networks(self) -> list[IPv4Network | IPv6Network]:
        return [ip_network(address) for address in self.addresses or ()]

    def has_expired(self, now_ms: int) -> bool:
        return self.expires is not None and now_ms >= self.expires.timestamp() * 1000

    def allows(self, address: str) -> bool:
        """Whether a client with this IP address may use the key. The address is empty if it is unknown."""
        return not self._networks or (bool(address) and any(ip_address(address) in each for each in self._networks))


class FixKey(_Terms):
    """The credentials and the settings of a FIX session. ``comp_id`` is the SenderCompID of its client.

    After ``reset_time``, a time of day in UTC, the client's sequence numbers may begin at 1 again.
    """

    comp_id: str
    password: str
    kind: SessionKind = SessionKind.ORDERS
    cancel_on_disconnect: bool = False
    self_trade: SelfTrade = SelfTrade.ALLOW
    reset_time: Annotated[time, msgspec.Meta(tz=False)] | None = None

    def __post_init__(self) -> None:
        super().__post_init__()
        if not re.fullmatch(patterns.CLIENT_ORDER_ID, self.comp_id):
            raise ValueError("comp_id must have 1 to 36 characters from A-Z a-z 0-9 . : / _ -")
        if not re.fullmatch("[!-~]{16,128}", self.password):
            raise ValueError("password must have 16 to 128 printable ASCII characters without spaces")
        has_terms = self.cancel_on_disconnect or self.self_trade is not SelfTrade.ALLOW
        if has_terms and self.kind is not SessionKind.ORDERS:
            raise ValueError("cancel_on_disconnect and self_trade need the kind orders")

    @property
    def name(self) -> str:
        return self.comp_id

    @property
    def id(self) -> str:
        return self.comp_id

    @property
    def reset_ms(self) -> int | None:
        """``reset_time`` in milliseconds from 00:00."""
        at = self.reset_time
        return None if at is None else 1000 * (3600 * at.hour + 60 * at.minute + at.second)

    def has_password(self, password: str) -> bool:
        return hmac.compare_digest(self.password.encode(), password.encode(errors="replace"))


class ApiKey(_Terms):
    """A key for Binance's API. ``read`` allows queries and user data; ``trade`` allows placing and cancelling orders.

    ``secret`` is for HMAC-SHA256, and ``public_key`` for Ed25519.
    """

    key: Annotated[str, msgspec.Meta(pattern=rf"\A{_KEY}\Z")]
    secret: Annotated[str, msgspec.Meta(min_length=16)] | None = None
    public_key: str | None = None
    rights: tuple[Right, ...] = ("read",)

    def __post_init__(self) -> None:
        if (self.secret is None) == (self._verifier is None):
            raise ValueError("a key needs either secret or public_key")
        super().__post_init__()

    @property
    def name(self) -> str:
        return self.key

    @property
    def id(self) -> str:
        return key_id(self.key)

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


Key = ApiKey | FixKey


def key_id(key: str) -> str:
    """Return the name of a key in lists. The key itself is confidential, because it opens the user data stream."""
    return hashlib.sha256(key.encode()).hexdigest()[:12]


class Line(NamedTuple):
    """A line of a key file, with a key or with a problem. An empty line and a comment have neither."""

    text: bytes
    key: Key | None = None
    problem: str = ""

    def names(self, key_or_id: str) -> bool:
        """Whether the line has this key. Invalid lines count too, because a repair would bring the key back."""
        if self.key:
            return key_or_id in (self.key.name, self.key.id)
        words = re.findall(_KEY, self._invalid_text)
        return any(key_or_id in (word, key_id(word)) for word in words) or self._mentions("comp_id", key_or_id)

    def belongs_to(self, trader: str) -> bool:
        return self.key.trader == trader if self.key else self._mentions("trader", trader)

    def _mentions(self, field: str, value: str) -> bool:
        return bool(re.search(rf'"{field}"\W+{re.escape(msgspec.json.encode(value).decode())}', self._invalid_text))

    @property
    def _invalid_text(self) -> str:
        return self.text.decode(errors="replace") if self.problem else ""


def read_lines(content: bytes) -> list[Line]:
    """Parse a key file. A problem contains no secret."""
    lines = [_read_line(text) for text in content.splitlines()]
    counts = Counter(line.key.name for line in lines if line.key)
    repeated = "another line has the same key"
    return [Line(line.text, None, repeated) if line.key and counts[line.key.name] > 1 else line for line in lines]


def _read_line(text: bytes) -> Line:
    if text.lstrip()[:1] in (b"", b"#"):
        return Line(text)
    try:
        is_fix = "comp_id" in msgspec.json.decode(text, type=dict[str, msgspec.Raw])
        key: Key = msgspec.json.decode(text, type=FixKey) if is_fix else msgspec.json.decode(text, type=ApiKey)
        return Line(text, key)
    except ValueError as error:
        return Line(text, None, str(error))


class Keys:
    """The valid keys of one version of the key file, and the problems of its other lines."""

    def __init__(self, content: bytes = b"") -> None:
        lines = read_lines(content)
        self.content = content
        self.problems = [f"line {number}: {line.problem}" for number, line in enumerate(lines, 1) if line.problem]
        self._by_name = {line.key.name: line.key for line in lines if line.key}
        self._by_listen_key = {key.listen_key: key for key in self if isinstance(key, ApiKey)}

    def __iter__(self) -> Iterator[Key]:
        return iter(self._by_name.values())

    def __contains__(self, key: Key) -> bool:
        """Whether the key exists, and none of its fields has changed."""
        return self._by_name.get(key.name) == key

    def named(self, name: str) -> Key | None:
        return self._by_name.get(name)

    def with_listen_key(self, listen_key: str) -> ApiKey | None:
        return self._by_listen_key.get(listen_key)

    def changes_since(self, earlier: Keys) -> Iterator[tuple[str, dict[str, str]]]:
        """Yield "added", "changed" or "removed" for each key that differs, with fields for a log. None is secret."""
        for name, key in (earlier._by_name | self._by_name).items():
            old, fields = earlier.named(name), {"id": key.id, "trader": key.trader}
            if old is None:
                yield "added", fields
            elif self.named(name) is None:
                yield "removed", fields
            elif old != key:
                before, after = msgspec.structs.asdict(old), msgspec.structs.asdict(key)
                changed = [field for field in before | after if before.get(field) != after.get(field)]
                yield "changed", fields | {"old_trader": old.trader, "changed": ",".join(changed)}
