"""Tokens for tests, signed by their own key."""

from __future__ import annotations

import time

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from orderbook.protocol.tokens import MAX_LIFETIME_SECONDS, ROLES, KeyLimits, SigningKey, TokenKeys, mint, public_jwks
from orderbook.server.api.http.access import TokenAccess

AUDIENCE = "the exchange"
UNLIMITED = KeyLimits(tuple(ROLES), MAX_LIFETIME_SECONDS)


class Minter:
    """Creates tokens with a new key. ``jwks`` is the public key for the node."""

    def __init__(self, audience: str = AUDIENCE, limits: KeyLimits = UNLIMITED) -> None:
        self.key = SigningKey(Ed25519PrivateKey.generate(), limits)
        self.jwks = public_jwks([self.key])
        self.audience = audience

    def token(self, role: str, subject: str, lifetime: float = 3600.0, now: float | None = None) -> str:
        return mint(self.key, subject, role, self.audience, lifetime, time.time() if now is None else now)

    def header(self, role: str, subject: str) -> dict[str, str]:
        return {"Authorization": f"Bearer {self.token(role, subject)}"}

    def access(self, anonymous: str = "none") -> TokenAccess:
        return TokenAccess(TokenKeys.parse(self.jwks), self.audience, time.time, anonymous)  # type: ignore[arg-type]
