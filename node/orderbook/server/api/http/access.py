"""Authentication of clients. Every request and every WebSocket is checked here first.

``TokenAccess`` requires a JWT in the header ``Authorization: Bearer``. Browsers can't set headers for WebSockets, so
they send it as an additional subprotocol ``bearer.<token>``. Cookies and addresses have no effect, so no web page can
act in a user's name.

``OpenAccess`` makes every client an admin, unless the client chooses a name and a role with an unsigned token. It
rejects requests that a browser sends for a page of another site, according to the headers Sec-Fetch-Site and Origin.
Pages of the group's other nodes are allowed if they are configured.

Both accept requests without a token only if the ``Host`` header has a known name (``HostNames``).
"""

from __future__ import annotations

from collections.abc import Callable, Collection, Iterable
from datetime import UTC, datetime
from functools import lru_cache
from ipaddress import ip_address
from typing import Literal, NamedTuple, Protocol
from urllib.parse import urlsplit

from aiohttp import hdrs, web

from orderbook.protocol.feed_frames import JSON_SUBPROTOCOL, MSGPACK_SUBPROTOCOL
from orderbook.protocol.order_frames import SUBPROTOCOL
from orderbook.protocol.tokens import KeyLimits, Refusal, TokenKeys, TokenRefused, holder_of_unsigned
from orderbook.server.api.http.errors import REALM, ApiError, unauthorized
from raftgroup.lowlevel.network import mark_authenticated
from raftgroup.roles import Role

BEARER_SUBPROTOCOL = "bearer."
LOCAL_NAME = "localhost"
ANONYMOUS = "anonymous"
_SUBPROTOCOLS = {SUBPROTOCOL, MSGPACK_SUBPROTOCOL, JSON_SUBPROTOCOL}
_MAX_CACHED_TOKENS = 1024
_SAFE_METHODS = ("GET", "HEAD", "OPTIONS")


class Grant(NamedTuple):
    """An authenticated client. ``name`` is the trader that it acts as.

    ``issued`` and ``expires`` are in seconds since the epoch; without a token they are 0 and None.
    """

    name: str
    role: Role
    expires: float | None = None
    token: str = ""
    issued: int = 0
    limits: KeyLimits | None = None  # of the key that signed the token


class Access(Protocol):
    mode: Literal["none", "tokens"]

    def grant(self, request: web.Request) -> Grant:
        """Authenticate the client of a request. Raises ApiError."""
        ...

    def revocation_reason(self, grant: Grant) -> str:
        """Return why a grant is no longer valid, or "" if it is."""
        ...

    def forbidden(self, message: str) -> ApiError:
        """Return the error for a request that requires another role."""
        ...


class HostNames:
    """The host names under which a node accepts requests without a token. ``names`` have no port, and any case.

    This prevents DNS rebinding. A browser separates the pages of different sites by their names. An attacker can let
    the name of a malicious page point to the address of a node; then the page can read the node's responses. The
    ``Host`` header still contains the name of the page, which the node doesn't know.

    IP addresses are always accepted, because a page with the node's address comes from the node. Requests without
    ``Host`` are accepted too, because browsers always send it.
    """

    def __init__(self, names: Iterable[str] = ()) -> None:
        self._names = frozenset(_plain(name) for name in (LOCAL_NAME, *names))
        self._is_known = lru_cache(maxsize=64)(self._look_up)

    def problem(self, host: str | None) -> str:
        """Return why a request without a token must be rejected because of its ``Host``, or "" to accept it."""
        if not host or self._is_known(host):
            return ""
        return (
            f"unknown host {host[:253]!a}: without a token, this node accepts requests only under its IP address and "
            "its configured names; add the name to host_names"
        )

    def _look_up(self, host: str) -> bool:
        name = host_of(host)
        return _is_address(name) or _plain(name) in self._names


def host_of(authority: str) -> str:
    """Return the host of ``host:port``, or "" if it is invalid."""
    try:
        return urlsplit(f"//{authority}").hostname or ""
    except ValueError:
        return ""


def _plain(name: str) -> str:
    return name.lower().removesuffix(".")


def _is_address(host: str) -> bool:
    try:
        ip_address(host)
    except ValueError:
        return False
    return True


class OpenAccess:
    """Makes every client an admin, or the holder of its unsigned token. Other tokens are ignored.

    ``names`` are the names of this node. Pages from the origins in ``pages`` may send requests to it.
    """

    mode: Literal["none", "tokens"] = "none"

    def __init__(self, names: HostNames | None = None, pages: Collection[str] = ()) -> None:
        self._names = names if names is not None else HostNames()
        self._pages = frozenset(pages)
        self._admin = Grant("admin", Role.ADMIN)

    def grant(self, request: web.Request) -> Grant:
        headers = request.headers
        host = headers.get(hdrs.HOST)
        if problem := self._names.problem(host):
            raise self.forbidden(problem)
        if request.method not in _SAFE_METHODS or hdrs.UPGRADE in headers:
            site = headers.get("Sec-Fetch-Site", "none")
            origin = headers.get(hdrs.ORIGIN)
            foreign = origin is not None and origin.partition("//")[2] != host
            if origin not in self._pages and (foreign or site not in ("none", "same-origin")):
                raise self.forbidden("requests from pages of other sites are not allowed")
        grant = self._chosen(request)
        mark_authenticated(request)
        return grant

    def _chosen(self, request: web.Request) -> Grant:
        try:
            token = _token_of(request)
        except TokenRefused:  # the header has another scheme, for example for a proxy
            return self._admin
        if token is None or not token.endswith("."):  # the signature follows the last point
            return self._admin
        try:
            return Grant(*holder_of_unsigned(token))
        except TokenRefused as refusal:
            raise unauthorized(refusal.reason, str(refusal)) from refusal

    def revocation_reason(self, grant: Grant) -> str:
        return ""

    def forbidden(self, message: str) -> ApiError:
        return ApiError(403, "forbidden", message, reason="not_permitted")


class TokenAccess:
    """Requires a token that one of ``keys`` has signed for ``audience``.

    With ``anonymous="observer"``, clients without a token can read market data. ``now`` returns seconds since the
    epoch. ``names`` are the names of this node. ``refused`` counts rejected tokens by reason. ``valid_from``
    returns the time before which the tokens of a name are revoked, and ``is_closed`` whether its account was closed.
    """

    mode: Literal["none", "tokens"] = "tokens"

    def __init__(
        self,
        keys: TokenKeys,
        audience: str,
        now: Callable[[], float],
        anonymous: Literal["none", "observer"] = "none",
        names: HostNames | None = None,
    ) -> None:
        self.refused = dict.fromkeys(Refusal, 0)
        self.valid_from: Callable[[str], int] = lambda name: 0
        self.is_closed: Callable[[str], bool] = lambda name: False
        self._keys = keys
        self._audience = audience
        self._now = now
        self._anonymous = anonymous
        self._names = names if names is not None else HostNames()
        self._verified: dict[str, Grant] = {}  # tokens with a valid signature of one of ``keys``

    @property
    def keys(self) -> TokenKeys:
        return self._keys

    @keys.setter
    def keys(self, keys: TokenKeys) -> None:
        self._keys = keys
        self._verified.clear()

    def grant(self, request: web.Request) -> Grant:
        try:
            token = _token_of(request)
            if token is None and self._anonymous == "observer":
                if problem := self._names.problem(request.headers.get(hdrs.HOST)):
                    raise self.forbidden(problem)
                return Grant(ANONYMOUS, Role.OBSERVER)
            grant = self._verify(token)
        except TokenRefused as refusal:
            self.refused[refusal.reason] += 1
            raise unauthorized(refusal.reason, str(refusal)) from refusal
        mark_authenticated(request, grant.name)
        return grant

    def revocation_reason(self, grant: Grant) -> str:
        """Verify the token again, so that a stream ends for every reason for which a request would be rejected."""
        try:
            if grant.token:
                self._verify(grant.token)
        except TokenRefused as refusal:
            return refusal.reason
        return ""

    def forbidden(self, message: str) -> ApiError:
        challenge = {"WWW-Authenticate": f'{REALM}, error="insufficient_scope"'}
        return ApiError(403, "forbidden", message, challenge, reason="not_permitted")

    def _verify(self, token: str | None) -> Grant:
        """Verify a token, with a cache for the signature. Raises TokenRefused."""
        if token is None:
            raise TokenRefused(Refusal.MISSING, "this node requires a token: Authorization: Bearer <token>")
        grant = self._verified.get(token)
        if grant is None or grant.expires is None or grant.expires <= self._now():
            claims = self._keys.verify(token, self._audience, self._now())
            if len(self._verified) >= _MAX_CACHED_TOKENS:
                self._verified.clear()
            issued, limits = max(int(claims.issued), 1), self._keys.limits(claims.key)
            grant = self._verified[token] = Grant(claims.subject, claims.role, claims.expires, token, issued, limits)
        if grant.role is Role.WRITER and self.is_closed(grant.name):  # other roles need no account
            raise TokenRefused(Refusal.ACCOUNT_CLOSED, f"the account of {grant.name} is closed")
        if grant.issued < (valid_from := self.valid_from(grant.name)):
            moment = datetime.fromtimestamp(valid_from, UTC).isoformat()
            raise TokenRefused(Refusal.REVOKED, f"the token was revoked; it needs an iat of {moment} or later")
        return grant


def _token_of(request: web.Request) -> str | None:
    """Return the token of a request, or None if it has none. Raises ApiError and TokenRefused."""
    headers = request.headers.getall(hdrs.AUTHORIZATION, ())
    offered: list[str] = []
    bearers: list[str] = []
    if protocols := request.headers.getall(hdrs.SEC_WEBSOCKET_PROTOCOL, ()):
        offered = [part.strip() for part in ",".join(protocols).split(",")]
        bearers = [part.removeprefix(BEARER_SUBPROTOCOL) for part in offered if part.startswith(BEARER_SUBPROTOCOL)]
    if len(headers) + len(bearers) > 1:
        raise ApiError(400, "invalid_request", "the request contains more than one token")
    if bearers:
        if _SUBPROTOCOLS.isdisjoint(offered):
            known = ", ".join(sorted(_SUBPROTOCOLS))
            message = f"the subprotocol {BEARER_SUBPROTOCOL}<token> requires another one of {known}"
            raise ApiError(400, "invalid_request", message)
        return bearers[0]
    if not headers:
        return None
    scheme, _, token = headers[0].partition(" ")
    if scheme.lower() != "bearer" or not token.strip():
        raise TokenRefused(Refusal.MALFORMED, "expected the header Authorization: Bearer <token>")
    return token.strip()
