"""A gateway's access to the group.

All commands travel on one stream, with a token of the role ``gateway``. The gateway reads market data as an observer,
and the data of an account with a token of its trader.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence
from functools import partial

import aiohttp

from orderbook.client.async_client import AsyncClient
from orderbook.client.credentials import ClientCredentials
from orderbook.client.transport.gateway_stream import GatewayStream
from orderbook.protocol import tokens
from raftgroup.lowlevel.client import GroupError
from raftgroup.runtime import Runtime

OBSERVER = "@gateway"
STREAM_OBSERVER = "@gateway-streams"  # its queries don't wait behind the requests of clients without a key
ORDER_SENDER = "@gateway-orders"  # of the stream for commands, which must not wait behind either of them
_ROLES = {None: "observer", STREAM_OBSERVER: "observer", ORDER_SENDER: "gateway"}
TOKEN_SECONDS = tokens.GATEWAY_LIMITS.max_ttl
# Together below the 10 s after which most clients give up, so that they receive the reason of a failure.
TIMEOUT_SECONDS = 6.0
ATTEMPT_SECONDS = 3.0


class UnsuitableGroup(Exception):
    """The gateway cannot work with this group. The message says what to change."""


class Issuer:
    """Creates tokens, and renews them after half of their lifetime. Call ``load`` first."""

    def __init__(self, wall_ms: Callable[[], int], audience: str) -> None:
        self._wall_ms = wall_ms
        self._audience = audience
        self._issued: dict[str | None, tuple[str, float]] = {}

    def load(self, pem: str) -> None:
        """Use another signing key. The limits in its file don't count; see ``Access.check_key``. Raises ValueError."""
        self._key = tokens.SigningKey(tokens.read_private_key(pem), tokens.GATEWAY_LIMITS)
        self._issued.clear()

    def forget(self, trader: str | None) -> None:
        """Create a new token next time. After a revocation, a key of the trader must work again."""
        self._issued.pop(trader, None)

    def token(self, trader: str | None) -> str:
        now = self._wall_ms() / 1000
        if trader not in self._issued or not 0 <= now - self._issued[trader][1] < TOKEN_SECONDS / 2:
            subject, role = trader or OBSERVER, _ROLES.get(trader, "trader")
            self._issued[trader] = tokens.mint(self._key, subject, role, self._audience, TOKEN_SECONDS, now), now
        return self._issued[trader][0]


def credentials_of(trader: str | None, trust: ClientCredentials, issuer: Issuer | None) -> ClientCredentials:
    """Return the credentials with which a program acts as a trader, and not as an admin, whose orders are audited.

    Without an ``issuer``, the group has no authentication, and accepts the name in an unsigned token.
    """
    if issuer is not None:
        return trust.with_token(partial(issuer.token, trader), partial(issuer.forget, trader))
    if trader is None or trader == STREAM_OBSERVER:
        return trust
    token = tokens.unsigned(trader, _ROLES.get(trader, "trader"))
    return trust.with_token(lambda: token, lambda: None)


class Access:
    """The ``stream`` for commands, and a client for the reads of each trader; the trader None is the observer."""

    stream: GatewayStream

    def __init__(
        self,
        runtime: Runtime,
        http: aiohttp.ClientSession,
        nodes: Sequence[str],
        trust: ClientCredentials,
        issuer: Issuer | None,
        timeout: float,
    ) -> None:
        self.runtime = runtime
        self.timeout = timeout
        self._http = http
        self._nodes = nodes
        self._trust = trust
        self._issuer = issuer
        self._clients: dict[str | None, AsyncClient] = {}

    def open_stream(self) -> GatewayStream:
        """Connect ``stream`` in the background. The caller closes it."""
        credentials = credentials_of(ORDER_SENDER, self._trust, self._issuer)
        self.stream = GatewayStream(self.runtime, self._http, self._shuffled_nodes(), credentials)
        return self.stream

    def client(self, trader: str | None = None) -> AsyncClient:
        """Return a trader's client. It needs no closing, because it shares the pool and opens no session."""
        if trader not in self._clients:
            self._clients[trader] = AsyncClient(
                self._shuffled_nodes(),
                credentials=credentials_of(trader, self._trust, self._issuer),
                timeout=self.timeout,
                attempt_timeout=ATTEMPT_SECONDS,
                http=self._http,
            )
        return self._clients[trader]

    def _shuffled_nodes(self) -> list[str]:
        """Spread the gateways and their traders over the nodes."""
        return self.runtime.random.sample(self._nodes, len(self._nodes))

    async def check_key(self) -> None:
        """Raise UnsuitableGroup unless each node that answers has exactly the needed limits for the signing key.

        Also raise it if no such node would give the gateway its role, because it could then execute no command.
        """
        answers = await self.client(STREAM_OBSERVER).statuses()
        statuses = {node: status for node, status in answers.items() if not isinstance(status, GroupError)}
        modes, needed = {status.auth for status in statuses.values()}, tokens.GATEWAY_LIMITS
        if self._issuer is None and modes == {"tokens"}:
            raise UnsuitableGroup("the group requires tokens; give the gateway a key with --signing-key")
        if self._issuer is not None and modes == {"none"}:
            raise UnsuitableGroup("the group has no authentication; start the gateway without --signing-key")
        for node, status in statuses.items():
            if (key := status.token_key) is not None and (tuple(key.roles), key.max_ttl) != needed:
                options = " ".join(f"--role {role}" for role in needed.roles)
                raise UnsuitableGroup(
                    f"{node} accepts the signing key for {', '.join(key.roles)} and tokens of up to {key.max_ttl} s; "
                    f"give the gateway its own key: orderbook keys --new FILE {options} --max-ttl {needed.max_ttl}s"
                )
