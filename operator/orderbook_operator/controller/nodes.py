"""Requests to the nodes of groups, through their HTTP API with the role admin.

Nodes are addressed by the IP address of their pod, and their certificate is verified for the DNS name of the pod.
Tokens are created from the authority Secret, live for minutes and are never stored.

Requests for the state time out after ``LOOK_SECONDS``. Changes have the timeout of the node itself. Since a pod may run
an image of the user, the size of an answer is limited, and compression is disabled. For the same
reason, a request goes to one node only, and ``answers`` reads the JSON instead of the client's strict models.
"""

from __future__ import annotations

import asyncio
import ssl
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from contextlib import asynccontextmanager, contextmanager
from dataclasses import asdict, dataclass, field, replace
from functools import lru_cache
from hashlib import sha256
from typing import Any
from urllib.parse import quote

import aiohttp
from pydantic import ValidationError

from orderbook.client.async_client import AsyncClient
from orderbook.client.credentials import ClientCredentials
from orderbook_operator.api import names
from orderbook_operator.api.resource import OrderBookGroup
from orderbook_operator.controller.answers import parse_group, parse_market, parse_node
from orderbook_operator.policy import credentials
from orderbook_operator.policy.actions import Promote, Recover
from orderbook_operator.policy.observation import (
    LIMITS,
    Member,
    ObservedGroup,
    ObservedNode,
    ObservedSecret,
    PairDefinition,
)
from raftgroup.lowlevel.client import GroupError, join_address
from raftgroup.runtime import Runtime

Json = dict[str, Any]

LOOK_SECONDS = 2.0
ANSWER_BYTES = 1 << 20  # /v1/pairs has the largest answers: about 600 bytes for each of up to 1,024 pairs
CHANGE_SECONDS = 15.0
TOKEN_KEPT_SECONDS = 120.0


@dataclass(frozen=True)
class NodeAccess:
    """The trusted certificates and the token for the nodes of a group. Both are empty if the group does not use them.

    ``pinned`` means that ``trust`` includes the user's own certificate. Then the certificate itself is compared and not
    its host names, which the user may choose freely.
    """

    group: str
    namespace: str
    trust: str = field(default="", repr=False)
    token: str = field(default="", repr=False)
    pinned: bool = False

    def url(self, address: str) -> str:
        return f"{'https' if self.trust else 'http'}://{join_address(address, names.CLIENT_PORT)}"

    def host(self, pod: str) -> str:
        return f"{pod}.{names.service_host(names.peer_service(self.group), self.namespace)}"


class NoNodeAccess(Exception):
    """The Secrets of the group do not allow access to its nodes. The message contains the reason."""


class NodeAccessCache:
    """Creates ``NodeAccess`` from the Secrets of a group, and caches the tokens."""

    def __init__(self) -> None:
        self._tokens: dict[tuple[str, str], tuple[str, float, str]] = {}

    def get(
        self,
        resource: OrderBookGroup,
        authority: ObservedSecret | None,
        trusted: ObservedSecret | None,
        own_certificates: bytes,
        now: float,
    ) -> NodeAccess:
        """Return the access to the nodes of a group. Raises NoNodeAccess.

        ``own_certificates`` are the user's certificates that pods mount. During a rolling update that changes
        ``tls.secret``, nodes present the old or the new one, so both are trusted.
        """
        tls, auth = resource.spec.tls, resource.spec.auth
        token = trust = ""
        if auth.mode == "tokens":
            token = self._token(resource, authority, now)
        if tls.auto:
            issued = trusted.data.get(names.TRUST, b"") if trusted is not None else b""
            bundles = (bundle.decode("ascii", "replace") for bundle in (issued, own_certificates))
            trust = "\n".join(bundle for bundle in bundles if bundle and _can_be_trusted(bundle))
            if not trust:
                secret = names.credentials_secret(resource.name)
                raise NoNodeAccess(f"the Secret {secret} contains no valid certificate")
        return NodeAccess(resource.name, resource.namespace, trust, token, pinned=bool(own_certificates))

    def forget(self, namespace: str, group: str) -> None:
        self._tokens.pop((namespace, group), None)

    def _token(self, resource: OrderBookGroup, authority: ObservedSecret | None, now: float) -> str:
        if authority is None or not authority.ours:
            raise NoNodeAccess(
                f"the Secret {names.authority_secret(resource.name)} is missing or belongs to another owner"
            )
        key = resource.namespace, resource.name
        known = self._tokens.get(key)
        if known is None or known[0] != authority.resource_version or not 0 <= now - known[1] < TOKEN_KEPT_SECONDS:
            audience = names.audience(resource.name, resource.namespace)
            try:
                minted = credentials.admin_token(authority, audience, now)
            except credentials.UnreadableSecret as error:
                raise NoNodeAccess(str(error)) from error
            known = self._tokens[key] = authority.resource_version, now, minted
        return known[2]


@lru_cache(maxsize=256)  # called with the same text for each observation
def _can_be_trusted(trust: str) -> bool:
    """Return whether ssl accepts the certificates."""
    try:
        ssl.create_default_context(cadata=trust)
    except (ssl.SSLError, ValueError, TypeError):
        return False
    return True


class NodeClients:
    """Clients for the nodes of all groups. Created by ``open_node_clients``."""

    def __init__(self, runtime: Runtime, http: aiohttp.ClientSession) -> None:
        self._runtime = runtime
        self._http = http
        self._contexts: dict[tuple[str, bool], ssl.SSLContext] = {}

    # --- reading ------------------------------------------------------------------------------------------------------

    async def observe(
        self, access: NodeAccess, addresses: Mapping[str, str]
    ) -> tuple[dict[str, ObservedNode], dict[str, str]]:
        """Return the state that each node reports, and the errors of the others. ``addresses`` are by pod."""
        found: dict[str, ObservedNode] = {}
        problems: dict[str, str] = {}

        async def look_at(pod: str) -> None:
            try:
                with _parsing(pod):
                    found[pod] = parse_node(pod, await self._read(access, pod, addresses[pod], "/v1/group", "weak"))
            except GroupError as error:
                problems[pod] = str(error)

        await asyncio.gather(*map(look_at, addresses))
        # The order of the answers must not change the text of the status.
        return dict(sorted(found.items())), dict(sorted(problems.items()))

    async def ask_leader(
        self, access: NodeAccess, pod: str, address: str, *, pairs: tuple[PairDefinition, ...] | None = None
    ) -> ObservedGroup:
        """Return the answer of the leader, which a quorum confirms. ``pairs`` avoids a second request if they are
        known.

        Raises GroupError, and NotLeading if the node is not the leader.
        """
        with _parsing(pod):
            document = await self._read(access, pod, address, "/v1/group", "strong")
            found = parse_group(document)
            if document["role"] != "leader":
                raise NotLeading(f"{pod} does not lead")
            if pairs is not None:
                return replace(found, pairs=pairs)
            pairs, decimals = parse_market(await self._read(access, pod, address, "/v1/pairs", "strong"))
            return replace(found, pairs=pairs, decimals=decimals)

    # --- changing -----------------------------------------------------------------------------------------------------
    # These methods raise GroupError: ApiRejected if the group rejected the change, Unavailable if it was not executed,
    # and OutcomeUnknown if the outcome is unknown.

    async def change_members(
        self,
        access: NodeAccess,
        pod: str,
        address: str,
        voters: Sequence[Member],
        learners: Sequence[Member],
        expected: int,
    ) -> None:
        body = {
            "voters": [_identity(one) for one in voters],
            "learners": [_identity(one) for one in learners],
            "expected_configuration_index": expected,
        }
        await self._change(access, pod, address, "PUT", "/v1/members", body)

    async def transfer(self, access: NodeAccess, pod: str, address: str, to: str) -> None:
        await self._change(access, pod, address, "POST", "/v1/leadership", {"to": to})

    async def define_asset(self, access: NodeAccess, pod: str, address: str, asset: str, decimals: int) -> None:
        document = {"asset": asset, "decimals": decimals, "small_supply": True}  # a valid spec has confirmed it
        await self._change(access, pod, address, "POST", "/v1/assets", document, self._key())

    async def define_pair(self, access: NodeAccess, pod: str, address: str, pair: PairDefinition) -> None:
        document = {"pair": f"{pair.base}/{pair.quote}", "tick": pair.tick, "lot": pair.lot, **_limits(pair)}
        document |= {
            "halted": pair.halted,
            "revision": pair.revision,
        }  # it may have been delisted since the observation
        await self._change(access, pod, address, "POST", "/v1/pairs", document, self._key())

    async def change_pair(self, access: NodeAccess, pod: str, address: str, pair: PairDefinition) -> None:
        limits = {name: value for name, value in _limits(pair).items() if name in LIMITS}
        path = f"/v1/pairs/{quote(pair.base, safe='')}/{quote(pair.quote, safe='')}"
        await self._change(access, pod, address, "PATCH", path, limits | {"revision": pair.revision}, self._key())

    async def recover(self, access: NodeAccess, pod: str, address: str, recovery: Recover) -> None:
        body = {"last_term": recovery.last_term, "last_index": recovery.last_index, "force": recovery.force}
        await self._change(access, pod, address, "POST", "/v1/recovery", _identity(recovery.survivor) | body)

    async def promote(self, access: NodeAccess, pod: str, address: str, promotion: Promote) -> None:
        body = {name: value for name, value in asdict(promotion).items() if value and name != "pod"}
        await self._change(access, pod, address, "POST", "/v1/group/promote", body)

    async def set_demoted(self, access: NodeAccess, pod: str, address: str, demoted: bool) -> None:
        await self._change(access, pod, address, "POST" if demoted else "DELETE", "/v1/group/demotion", None)

    # --- connections --------------------------------------------------------------------------------------------------

    async def _read(self, access: NodeAccess, pod: str, address: str, path: str, consistency: str) -> Json:
        async with self._client(access, pod, address, LOOK_SECONDS) as client:
            return await client.request("GET", path, {"consistency": consistency}, node=access.url(address))

    async def _change(
        self,
        access: NodeAccess,
        pod: str,
        address: str,
        method: str,
        path: str,
        body: Json | None,
        key: str | None = None,
    ) -> None:
        async with self._client(access, pod, address, CHANGE_SECONDS) as client:
            await client.request(method, path, body=body, key=key, node=access.url(address))

    def _key(self) -> str:
        """Return a new idempotency key."""
        return f"{self._runtime.random.getrandbits(128):032x}"

    def _client(self, access: NodeAccess, pod: str, address: str, seconds: float) -> AsyncClient:
        client_credentials = ClientCredentials(access.token or None)
        if access.trust:
            client_credentials = ClientCredentials(
                access.token or None, tls=self._context(access), server_name=access.host(pod)
            )
        return AsyncClient(
            access.url(address),
            credentials=client_credentials,
            http=self._http,
            attempt_timeout=seconds,
            timeout=0.0,
            answer_bytes=ANSWER_BYTES,
        )

    def _context(self, access: NodeAccess) -> ssl.SSLContext:
        """Return the same context for the same certificates, because connections are reused by context."""
        key = sha256(access.trust.encode()).hexdigest(), access.pinned
        if key not in self._contexts:
            if len(self._contexts) >= 256:
                self._contexts.clear()
            context = ssl.create_default_context(cadata=access.trust)
            context.minimum_version = ssl.TLSVersion.TLSv1_3
            if access.pinned:
                context.check_hostname = False
                context.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
            self._contexts[key] = context
        return self._contexts[key]


class NotLeading(GroupError):
    """The node is not the leader."""


class UnexpectedAnswer(GroupError):
    """The answer of a node has an unknown format. It probably runs another version."""


@contextmanager
def _parsing(pod: str) -> Iterator[None]:
    try:
        yield
    except ValidationError as error:
        first = error.errors()[0]
        path = ".".join(map(str, first["loc"]))[:100]
        raise UnexpectedAnswer(f"unexpected answer of {pod}: {path}: {first['msg']}") from error


@asynccontextmanager
async def open_node_clients(runtime: Runtime) -> AsyncIterator[NodeClients]:
    async with aiohttp.ClientSession(
        connector=aiohttp.TCPConnector(keepalive_timeout=30.0),
        headers={"Accept-Encoding": "identity"},
        auto_decompress=False,
    ) as http:
        yield NodeClients(runtime, http)


def _limits(pair: PairDefinition) -> Json:
    return {name: str(value) if name in ("max_value", "min_value") else value for name, value in pair.limits}


def _identity(member: Member) -> Json:
    return {"name": member.name, "id": str(member.id)}
