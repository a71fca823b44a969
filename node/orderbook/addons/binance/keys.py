"""API keys, and the signatures of requests. This module has no I/O and no clock.

A key file is TOML:

    [[keys]]
    key = "Jx0mVq3Zr8TbN5wK"
    secret = "..."              # for HMAC-SHA256; for Ed25519, set public_key (PEM) instead
    trader = "alice"
    rights = ["read", "trade"]
"""

from __future__ import annotations

import base64
import hmac
import tomllib
from collections.abc import Iterable, Iterator
from functools import cached_property
from typing import Annotated, Literal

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

Right = Literal["read", "trade"]


class ApiKey(msgspec.Struct, forbid_unknown_fields=True, dict=True):
    """A key of a trader. ``read`` allows queries and user data; ``trade`` allows placing and cancelling orders."""

    key: Annotated[str, msgspec.Meta(pattern=r"\A[A-Za-z0-9_-]{16,128}\Z")]
    trader: str
    secret: Annotated[str, msgspec.Meta(min_length=16)] | None = None
    public_key: str | None = None
    rights: frozenset[Right] = frozenset({"read"})

    def __post_init__(self) -> None:
        if (self.secret is None) == (self._verifier is None):
            raise ValueError("a key needs either secret or public_key")
        if subject_problem(self.trader):
            raise ValueError("trader must have 1 to 256 bytes of printable characters, and must not be @fees")

    def __repr__(self) -> str:
        return f"<API key of {self.trader}>"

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


class _KeyFile(msgspec.Struct, forbid_unknown_fields=True):
    keys: tuple[ApiKey, ...] = ()


class Keys:
    """The keys of one version of the key file."""

    def __init__(self, keys: Iterable[ApiKey] = ()) -> None:
        self._by_name: dict[str, ApiKey] = {}
        for position, key in enumerate(keys):
            if self._by_name.setdefault(key.key, key) is not key:
                raise ValueError(f"keys[{position}] repeats an earlier key")
        self._by_listen_key = {key.listen_key: key for key in self._by_name.values()}

    @classmethod
    def parse(cls, text: str) -> Keys:
        """Parse a key file. Raises ValueError, which names the position and contains no secret."""
        return cls(msgspec.convert(tomllib.loads(text), _KeyFile).keys)

    def __iter__(self) -> Iterator[ApiKey]:
        return iter(self._by_name.values())

    def __contains__(self, key: ApiKey) -> bool:
        """Whether the key exists with the same secret, trader and rights."""
        return self._by_name.get(key.key) == key

    def has_name(self, name: str | None) -> bool:
        return name in self._by_name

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
