"""Client tokens and their public keys.

Tokens are JWTs signed with Ed25519 (``alg`` EdDSA). The public keys are a JWKS (RFC 7517).

    claim      meaning
    sub        the trader's name, 1 to 256 bytes of UTF-8
    role       one of ``ROLES``
    aud        the name of the group
    exp        expiry in seconds since the epoch; required
    iat        the time of issue; required, and at most ``LEEWAY_SECONDS`` in the future
    nbf        optional; at most ``LEEWAY_SECONDS`` in the future

``kid`` in the header is the thumbprint of the key (RFC 7638), so a key has the same id everywhere. No other algorithm
is accepted, whatever the header contains.

Each key in the JWKS has ``roles``, for which it may sign, and ``max_ttl``, the most seconds from ``iat`` to ``exp``.
The file of a private key repeats both in a line of JSON before its PEM. That copy only prevents mistakes.
A key for ``gateway`` also signs for ``observer`` and ``trader``. A gateway reads with such tokens, and can act for any
trader anyway.

A group without authentication reads ``sub`` and ``role`` of an *unsigned* token (RFC 7519, section 6), so that a client
can act as a trader there. ``TokenKeys`` never accepts such a token.

This module has no I/O and no clock. The nodes, the command line and other issuers of tokens use it.
"""

from __future__ import annotations

import base64
import json
from collections.abc import Iterable, Mapping
from enum import StrEnum
from hashlib import sha256
from typing import Any, NamedTuple

import jwt
from cryptography.exceptions import UnsupportedAlgorithm
from cryptography.hazmat.primitives import serialization
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey, Ed25519PublicKey

from orderbook.protocol import strict
from raftgroup.roles import Role

ALGORITHM = "EdDSA"
LEEWAY_SECONDS = 10
MAX_SUBJECT_BYTES = 256
MAX_TOKEN_BYTES = 4096
MAX_KEYS = 16
MAX_LIFETIME_SECONDS = 10 * 366 * 86400
ROLES: Mapping[str, Role] = {
    "observer": Role.OBSERVER,
    "trader": Role.WRITER,
    "gateway": Role.PROXY,
    "frontend": Role.REQUESTER,
    "wallet": Role.SERVICE,
    "auditor": Role.AUDITOR,
    "admin": Role.ADMIN,
}
ROLE_NAMES: Mapping[Role, str] = {role: name for name, role in ROLES.items()}
_SIGNED_BY_GATEWAYS = ("observer", "trader")


class Refusal(StrEnum):
    """Reasons for rejecting a token. The set is closed, so callers can match on it."""

    MISSING = "token_missing"
    MALFORMED = "token_malformed"  # not a JWT, or another algorithm
    UNKNOWN_KEY = "token_key_unknown"  # unknown or removed key
    BAD_SIGNATURE = "token_signature"
    EXPIRED = "token_expired"
    REVOKED = "token_revoked"
    ACCOUNT_CLOSED = "account_closed"  # no later token of this trader is valid either
    NOT_YET_VALID = "token_not_yet_valid"
    WRONG_AUDIENCE = "token_audience"
    WRONG_CLAIMS = "token_claims"  # a claim is missing or invalid


class TokenRefused(Exception):
    """The token was rejected. The message contains no part of the token except its claims."""

    def __init__(self, reason: Refusal, message: str) -> None:
        super().__init__(message)
        self.reason = reason


class Claims(NamedTuple):
    """The claims of a verified token. Times are in seconds since the epoch, ``key`` is the id of the signing key."""

    subject: str
    role: Role
    expires: float
    key: str
    issued: float


class KeyLimits(NamedTuple):
    """The roles for which a key may sign, in the order of ``ROLES``, and the longest lifetime in seconds."""

    roles: tuple[str, ...]
    max_ttl: int

    @classmethod
    def of(cls, roles: Any, max_ttl: Any) -> KeyLimits:
        """Validate the values. Raises ValueError."""
        if not isinstance(roles, list) or not roles or not all(isinstance(one, str) and one in ROLES for one in roles):
            raise ValueError(f'"roles" must be a list of one or more of {", ".join(ROLES)}')
        if type(max_ttl) is not int or not 1 <= max_ttl <= MAX_LIFETIME_SECONDS:
            raise ValueError('"max_ttl" must be a whole number of seconds between 1 second and ten years')
        return cls(tuple(role for role in ROLES if role in roles), max_ttl)

    def problem(self, role: str, lifetime: float) -> str:
        """Return why the key may not sign such a token, or "" if it may."""
        if role not in self.roles and not ("gateway" in self.roles and role in _SIGNED_BY_GATEWAYS):
            return f"the key may sign only for {', '.join(self.roles)}, not for {role}"
        if lifetime > self.max_ttl:
            return f"the key may sign only for a lifetime of up to {self.max_ttl} s, not {lifetime:.0f} s"
        return ""


GATEWAY_LIMITS = KeyLimits(("gateway",), 600)


class SigningKey(NamedTuple):
    private: Ed25519PrivateKey
    limits: KeyLimits

    @classmethod
    def parse(cls, text: str) -> SigningKey:
        """Parse the form that ``text`` returns. Raises ValueError."""
        private = read_private_key(text)
        try:
            limits = json.loads(text.partition("\n")[0])
            roles, max_ttl = limits["roles"], limits["max_ttl"]
        except (ValueError, LookupError, TypeError) as error:
            raise ValueError('the first line lacks "roles" and "max_ttl"; use a key of orderbook keys --new') from error
        return cls(private, KeyLimits.of(roles, max_ttl))

    def text(self) -> str:
        return f"{json.dumps(self.limits._asdict())}\n{private_pem(self.private)}"


class TrustedKey(NamedTuple):
    public: Ed25519PublicKey
    limits: KeyLimits


class TokenKeys:
    """The trusted public keys. There are several during a key rotation."""

    def __init__(self, keys: Mapping[str, TrustedKey]) -> None:
        self._keys = dict(keys)

    @classmethod
    def parse(cls, text: str) -> TokenKeys:
        """Parse a JWKS with 1 to ``MAX_KEYS`` Ed25519 keys. Raises ValueError, which names the invalid key."""
        try:
            document = strict.json_value(text)
        except strict.RepeatedKey:
            raise
        except ValueError as error:
            raise ValueError(f"not JSON: {error}") from error
        rows = document.get("keys") if isinstance(document, dict) else None
        if not isinstance(rows, list) or not 1 <= len(rows) <= MAX_KEYS:
            raise ValueError(f'a JWKS is {{"keys": [...]}} with 1 to {MAX_KEYS} keys')
        keys: dict[str, TrustedKey] = {}
        for position, row in enumerate(rows):
            id, key = _key_from(row, f"keys[{position}]")
            if id in keys:
                raise ValueError(f"keys[{position}]: the kid {id!r} is repeated")
            if any(key.public == other.public for other in keys.values()):  # it would have two sets of limits
                raise ValueError(f"keys[{position}]: the key is repeated with another kid")
            keys[id] = key
        return cls(keys)

    def __contains__(self, key: str) -> bool:
        return key in self._keys

    def limits(self, key: str) -> KeyLimits | None:
        """Return the limits of the key with this id, or None if it is not trusted."""
        return self._keys[key].limits if key in self._keys else None

    @property
    def ids(self) -> tuple[str, ...]:
        return tuple(sorted(self._keys))

    def verify(self, token: str, audience: str, now: float) -> Claims:
        """Verify a token and return its claims. Raises TokenRefused."""
        if len(token) > MAX_TOKEN_BYTES:
            raise TokenRefused(Refusal.MALFORMED, f"the token has more than {MAX_TOKEN_BYTES} bytes")
        try:
            header = jwt.get_unverified_header(token)
        except jwt.InvalidTokenError as error:
            raise TokenRefused(Refusal.MALFORMED, "the token isn't a JWT") from error
        if header.get("alg") != ALGORITHM:
            raise TokenRefused(Refusal.MALFORMED, f"the token isn't signed with {ALGORITHM}")
        id = header.get("kid")
        key = self._keys.get(id) if isinstance(id, str) else None
        if key is None:
            raise TokenRefused(Refusal.UNKNOWN_KEY, "the token's kid isn't the id of a key that this node trusts")
        checks: Any = {"verify_exp": False, "verify_nbf": False, "verify_iat": False, "verify_aud": False}
        try:
            claims = jwt.decode(token, key.public, algorithms=[ALGORITHM], options=checks)
        except jwt.InvalidSignatureError as error:
            raise TokenRefused(Refusal.BAD_SIGNATURE, "the signature doesn't match the key in kid") from error
        except jwt.InvalidTokenError as error:
            raise TokenRefused(Refusal.MALFORMED, "the token isn't a JWT") from error
        checked = _checked(claims, str(id), audience, now)
        if problem := key.limits.problem(claims["role"], checked.expires - checked.issued):
            raise TokenRefused(Refusal.WRONG_CLAIMS, problem)
        return checked


def _checked(claims: Mapping[str, Any], key: str, audience: str, now: float) -> Claims:
    times = {name: claims.get(name) for name in ("exp", "iat", "nbf")}
    for name, value in times.items():
        if (value is None and name != "nbf") or (value is not None and not _is_time(value)):
            raise TokenRefused(Refusal.WRONG_CLAIMS, f"{name} must be a number of seconds since the epoch")
    if times["exp"] <= now:  # type: ignore[operator]  # checked above to be a number
        raise TokenRefused(Refusal.EXPIRED, "the token has expired")
    for name in ("iat", "nbf"):
        if times[name] is not None and times[name] > now + LEEWAY_SECONDS:  # type: ignore[operator]
            raise TokenRefused(Refusal.NOT_YET_VALID, f"the token's {name} is in the future")
    audiences = claims.get("aud")
    if audience not in (audiences if isinstance(audiences, list) else [audiences]):
        raise TokenRefused(Refusal.WRONG_AUDIENCE, f"the token's aud isn't {audience!r}")
    return Claims(*_holder(claims), float(claims["exp"]), key, float(claims["iat"]))


def _holder(claims: Mapping[str, Any]) -> tuple[str, Role]:
    problem = subject_problem(claims.get("sub"))
    if problem:
        raise TokenRefused(Refusal.WRONG_CLAIMS, problem)
    role = claims.get("role")
    if not isinstance(role, str) or role not in ROLES:
        raise TokenRefused(Refusal.WRONG_CLAIMS, f"role must be one of {', '.join(ROLES)}")
    return claims["sub"], ROLES[role]


def unsigned(subject: str, role: str) -> str:
    """Create a token without a signature, for a group without authentication."""
    return jwt.encode({"sub": subject, "role": role}, "", algorithm="none")


def holder_of_unsigned(token: str) -> tuple[str, Role]:
    """Return the subject and the role that a token claims, without any proof. Raises TokenRefused."""
    if len(token) > MAX_TOKEN_BYTES:
        raise TokenRefused(Refusal.MALFORMED, f"the token has more than {MAX_TOKEN_BYTES} bytes")
    try:
        return _holder(jwt.decode(token, options={"verify_signature": False}))
    except jwt.InvalidTokenError as error:
        raise TokenRefused(Refusal.MALFORMED, "the token isn't a JWT") from error


def _is_time(value: Any) -> bool:
    return isinstance(value, int | float) and not isinstance(value, bool) and 0 <= value < 1 << 53


def subject_problem(subject: Any) -> str:
    """Return why ``subject`` isn't a valid trader name, or "" if it is."""
    if not isinstance(subject, str) or not subject:
        return "sub must be the trader's name"
    if subject == "@fees":
        return "sub must not be @fees, which is the account for the fees of the venue"
    try:
        size = len(subject.encode())
    except UnicodeEncodeError:
        return "sub must be valid UTF-8"
    if size > MAX_SUBJECT_BYTES:
        return f"sub must have at most {MAX_SUBJECT_BYTES} bytes, not {size}"
    return "" if subject.isprintable() else "sub must have only printable characters"


def mint(key: SigningKey, subject: str, role: str, audience: str, lifetime: float, now: float) -> str:
    """Create a token that is valid for ``lifetime`` seconds from ``now`` (seconds since the epoch).

    ``role`` is a key of ``ROLES``. ``audience`` is the group's name, which is the network's name by default.
    Raises ValueError.
    """
    problem = subject_problem(subject)
    if problem:
        raise ValueError(problem)
    if role not in ROLES:
        raise ValueError(f"role must be one of {', '.join(ROLES)}, not {role!r}")
    if not audience:
        raise ValueError("aud must be the name of the group")
    if not lifetime >= 1:
        raise ValueError(f"the lifetime must be at least 1 second, not {lifetime:g} s")
    if problem := key.limits.problem(role, lifetime):
        raise ValueError(problem)
    claims = {
        "sub": subject,
        "role": role,
        "aud": audience,
        "iat": int(now),
        "exp": min(int(now + lifetime), int(now) + key.limits.max_ttl),  # the sum may be rounded up
    }
    return jwt.encode(claims, key.private, algorithm=ALGORITHM, headers={"kid": key_id(key.private.public_key())})


def public_jwks(keys: Iterable[SigningKey]) -> str:
    """Return the JWKS of these keys, sorted by id, so that equal sets give equal text."""
    rows = {}
    for key in keys:
        public = key.private.public_key()
        rows[key_id(public)] = {
            "kty": "OKP",
            "crv": "Ed25519",
            "use": "sig",
            "alg": ALGORITHM,
            "kid": key_id(public),
            "x": _base64url(public.public_bytes_raw()),
            **key.limits._asdict(),
        }
    return json.dumps({"keys": [rows[id] for id in sorted(rows)]}, indent=1) + "\n"


def key_id(key: Ed25519PublicKey) -> str:
    """Return the JWK thumbprint (RFC 7638) of a key in base64url."""
    members = {"crv": "Ed25519", "kty": "OKP", "x": _base64url(key.public_bytes_raw())}
    return _base64url(sha256(json.dumps(members, separators=(",", ":"), sort_keys=True).encode()).digest())


def new_private_key() -> str:
    """Create a signing key and return it as PEM (PKCS 8)."""
    return private_pem(Ed25519PrivateKey.generate())


def private_pem(key: Ed25519PrivateKey) -> str:
    encryption = serialization.NoEncryption()
    form = serialization.PrivateFormat.PKCS8
    return key.private_bytes(serialization.Encoding.PEM, form, encryption).decode()


def read_private_key(pem: str) -> Ed25519PrivateKey:
    """Parse an unencrypted Ed25519 private key in PEM. Raises ValueError."""
    try:
        key = serialization.load_pem_private_key(pem.encode(), password=None)
    except (ValueError, TypeError, UnsupportedAlgorithm) as error:
        raise ValueError("not an unencrypted private key in PEM") from error
    if not isinstance(key, Ed25519PrivateKey):
        raise ValueError("not an Ed25519 key")
    return key


def _key_from(row: Any, where: str) -> tuple[str, TrustedKey]:
    if not isinstance(row, dict) or row.get("kty") != "OKP" or row.get("crv") != "Ed25519":
        raise ValueError(f'{where}: expected an Ed25519 key with "kty": "OKP" and "crv": "Ed25519"')
    if "d" in row:
        raise ValueError(f"{where}: this is a private key; nodes need only the public key")
    if row.get("alg", ALGORITHM) != ALGORITHM or row.get("use", "sig") != "sig":
        raise ValueError(f'{where}: "alg" must be {ALGORITHM} and "use" must be sig, if present')
    x = row.get("x")
    try:
        key = Ed25519PublicKey.from_public_bytes(_from_base64url(x if isinstance(x, str) else ""))
    except ValueError as error:
        raise ValueError(f'{where}: "x" must be an Ed25519 public key in base64url') from error
    id = row.get("kid", key_id(key))
    if not isinstance(id, str) or not 1 <= len(id) <= 256:
        raise ValueError(f'{where}: "kid" must have 1 to 256 characters')
    try:
        return id, TrustedKey(key, KeyLimits.of(row.get("roles"), row.get("max_ttl")))
    except ValueError as error:
        raise ValueError(f"{where}: {error}") from error


def _base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def _from_base64url(text: str) -> bytes:
    return base64.b64decode(text + "=" * (-len(text) % 4), altchars=b"-_", validate=True)
