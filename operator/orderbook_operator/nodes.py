"""Requests to the nodes of groups, through their HTTP API with the role admin.

Nodes are addressed by the IP address of their pod, and their certificate is verified for the DNS name of the pod.
Tokens are created from the authority Secret, live for minutes and are never stored.

Requests for the state time out after ``LOOK_SECONDS``. Changes have the timeout of the node itself. Since a pod may run
an image of the user, the size of an answer is limited, and compression is disabled.
"""

from __future__ import annotations

import asyncio
import re
import ssl
from collections.abc import AsyncIterator, Iterator, Mapping, Sequence
from contextlib import asynccontextmanager, contextmanager
from dataclasses import dataclass, field, replace
from functools import lru_cache
from hashlib import sha256
from typing import Any, TypeVar

import aiohttp

from orderbook.client.api import ApiClient
from orderbook.client.credentials import ClientCredentials
from orderbook_operator import credentials, names
from orderbook_operator.observation import (
    LIMITS,
    OPTIONAL_LIMITS,
    ArchiveProblem,
    LoadedCredentials,
    Member,
    NameConflict,
    ObservedArchive,
    ObservedGroup,
    ObservedMember,
    ObservedNode,
    ObservedSecret,
    Origin,
    PairDefinition,
    ProcessLocation,
    Replay,
)
from orderbook_operator.resource import OrderBookGroup
from raftgroup.network.addresses import join_address
from raftgroup.runtime import Runtime
from raftgroup.sessions.errors import GroupError

Json = dict[str, Any]

LOOK_SECONDS = 2.0
ANSWER_BYTES = 1 << 20  # /v1/pairs has the largest answers: about 600 bytes for each of up to 1,024 pairs
CHANGE_SECONDS = 15.0
PROBLEM_CHARACTERS = 400  # an error of an object store may contain a whole page
LAST_TIME_MS = 253_402_300_799_999  # the end of the year 9999
TOKEN_KEPT_SECONDS = 120.0
CERTIFICATE = "tls.crt"  # key in a Secret of type kubernetes.io/tls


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
        answers = await asyncio.gather(*(self._look_at(access, pod, addresses[pod]) for pod in addresses))
        found, problems = {}, {}
        for pod, answer in zip(addresses, answers, strict=True):
            if isinstance(answer, ObservedNode):
                found[pod] = answer
            else:
                problems[pod] = answer
        return found, problems

    async def ask_leader(
        self, access: NodeAccess, pod: str, address: str, *, pairs: tuple[PairDefinition, ...] | None = None
    ) -> ObservedGroup:
        """Return the answer of the leader, which a quorum confirms. ``pairs`` avoids a second request if they are
        known.

        Raises GroupError, and NotLeading if the node is not the leader.
        """
        client = self._client(access, pod, address, LOOK_SECONDS)
        with _parsing(pod):
            document = await client.group(consistency="strong")
            if document["role"] != "leader":
                raise NotLeading(f"{pod} does not lead")
            found = parse_group(document, pairs or ())
            if pairs is not None:
                return found
            market = await client.pairs(consistency="strong")
            return replace(found, pairs=parse_pairs(market), decimals=parse_decimals(market))

    async def _look_at(self, access: NodeAccess, pod: str, address: str) -> ObservedNode | str:
        try:
            with _parsing(pod):
                return parse_node(pod, await self._client(access, pod, address, LOOK_SECONDS).group(consistency="weak"))
        except GroupError as error:
            return str(error)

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
        client = self._client(access, pod, address, CHANGE_SECONDS)
        await client.change_members([_identity(one) for one in voters], [_identity(one) for one in learners], expected)

    async def transfer(self, access: NodeAccess, pod: str, address: str, to: str) -> None:
        await self._client(access, pod, address, CHANGE_SECONDS).transfer(to)

    async def define_asset(self, access: NodeAccess, pod: str, address: str, asset: str, decimals: int) -> None:
        await self._client(access, pod, address, CHANGE_SECONDS).define_asset(asset, decimals)

    async def define_pair(self, access: NodeAccess, pod: str, address: str, pair: PairDefinition) -> None:
        document = {"pair": f"{pair.base}/{pair.quote}", "tick": pair.tick, "lot": pair.lot, **_limits(pair)}
        await self._client(access, pod, address, CHANGE_SECONDS).define_pair(document)

    async def change_pair(self, access: NodeAccess, pod: str, address: str, pair: PairDefinition) -> None:
        limits = {name: value for name, value in _limits(pair).items() if name in (*LIMITS, *OPTIONAL_LIMITS)}
        await self._client(access, pod, address, CHANGE_SECONDS).change_pair(f"{pair.base}/{pair.quote}", limits)

    async def recover(
        self, access: NodeAccess, pod: str, address: str, survivor: Member, last_term: int, last_index: int
    ) -> None:
        client = self._client(access, pod, address, CHANGE_SECONDS)
        await client.recover(client.address, survivor.name, str(survivor.id), last_term, last_index)

    async def promote(self, access: NodeAccess, pod: str, address: str, source_index: int | None) -> None:
        await self._client(access, pod, address, CHANGE_SECONDS).promote(source_index=source_index)

    # --- connections --------------------------------------------------------------------------------------------------

    def _client(self, access: NodeAccess, pod: str, address: str, seconds: float) -> ApiClient:
        client_credentials = ClientCredentials(access.token or None)
        if access.trust:
            client_credentials = ClientCredentials(
                access.token or None, tls=self._context(access), server_name=access.host(pod)
            )
        return ApiClient(
            self._runtime,
            self._http,
            [access.url(address)],
            client_credentials,
            attempt_timeout=seconds,
            patience=0.0,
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
    except (KeyError, TypeError, ValueError) as error:
        raise UnexpectedAnswer(f"unexpected answer of {pod}: {error!r}") from error


@asynccontextmanager
async def open_node_clients(runtime: Runtime) -> AsyncIterator[NodeClients]:
    async with aiohttp.ClientSession(
        connector=aiohttp.TCPConnector(keepalive_timeout=30.0),
        headers={"Accept-Encoding": "identity"},
        auto_decompress=False,
    ) as http:
        yield NodeClients(runtime, http)


# --- answers ----------------------------------------------------------------------------------------------------------
# These functions check the types of all fields, and raise KeyError, TypeError or ValueError.

Value = TypeVar("Value", str, int, bool)


def _field(document: Json, field: str, kind: type[Value], default: Value | None = None) -> Value:
    """Return a field of this type. Null is replaced by ``default``, and invalid without it."""
    value = document[field]
    if value is None and default is not None:
        return default
    if type(value) is not kind:
        raise TypeError(f"{field} is {str(value)[:40]!r}")
    return value


def _parts(document: Json, field: str) -> list[Json]:
    parts = document[field]
    if not isinstance(parts, list) or not all(isinstance(part, dict) for part in parts):
        raise TypeError(f"{field} is not a list of objects")
    return parts


def _member_id(document: Json) -> Member:
    name, id = _field(document, "name", str), _field(document, "id", str)
    if not re.fullmatch("[0-9]{1,20}", id):
        raise ValueError(f"id is {id[:40]!r}")
    return Member(name, int(id))


def parse_node(pod: str, document: Json) -> ObservedNode:
    """Parse the state that a node reports about itself."""
    loaded = document.get("credentials") or {}
    if not isinstance(loaded, dict):
        raise TypeError(f"credentials is {str(loaded)[:40]!r}")
    return ObservedNode(
        pod=pod,
        member=_member_id(document),
        phase=_field(document, "phase", str),
        incarnation=_field(document, "incarnation", str, ""),
        group_id=_field(document, "group_id", str),
        machine=_field(document, "machine", str),
        role=_field(document, "role", str, ""),
        term=_field(document, "term", int, 0),
        leader=_field(document, "leader", str, ""),
        last_term=_field(document, "last_term", int, 0),
        last_index=_field(document, "last_index", int, 0),
        commit=_field(document, "commit", int, 0),
        online=_field(document, "online", bool),
        version_supported=_field(document, "version_supported", int),
        waits_for=_field(document, "waits_for", str, ""),
        conflicts=tuple(_conflict(conflict) for conflict in _parts(document, "name_conflicts")),
        disk=_field(document, "disk", str),
        credentials=LoadedCredentials(
            *(_field(loaded, of, str, "") if of in loaded else "" for of in ("certificate", "trust", "token_keys"))
        ),
        replay=parse_replay(document["bootstrap"]) if document.get("bootstrap") else None,
    )


def _conflict(document: Json) -> NameConflict:
    kept, refused = (
        ProcessLocation(_field(document[which], "address", str), _field(document[which], "machine", str))
        for which in ("kept", "refused")
    )
    return NameConflict(_field(document, "name", str), kept, refused)


def parse_group(document: Json, pairs: tuple[PairDefinition, ...]) -> ObservedGroup:
    """Parse the leader's description of its group."""
    configuration = document["configuration"]
    members = tuple(_member(member) for member in _parts(configuration, "members"))
    # A node that was just added is listed as unassigned until it receives the first entries.
    known = {member.member for member in members}
    unassigned = (_member_id(node) for node in _parts(document, "unassigned_nodes"))
    return ObservedGroup(
        leader=_member_id(document),
        term=_field(document, "term", int),
        incarnation=_field(document, "incarnation", str),
        configuration_index=_field(configuration, "index", int),
        configuration_committed=_field(configuration, "committed", bool),
        joint=_field(configuration, "joint", bool),
        members=members,
        unassigned_nodes=tuple(node for node in unassigned if node not in known),
        transferee=_field(document, "transferring_to", str, ""),
        version=_field(document, "version", int),
        pairs=pairs,
        archive=parse_archive(document["archive"]) if document.get("archive") else None,
        origin=parse_origin(document["origin"]) if document.get("origin") else None,
    )


def _member(document: Json) -> ObservedMember:
    name, id = _member_id(document)
    return ObservedMember(
        name=name,
        id=id,
        role=_field(document, "role", str),
        lag=_field(document, "lag", int, 0),
        active=_field(document, "active", bool, False),
        caught_up=_field(document, "caught_up", bool, False),
        progress=_field(document, "progress", str, ""),
    )


def parse_archive(document: Json) -> ObservedArchive:
    gap = document["last_gap"]
    return ObservedArchive(
        url=_field(document, "url", str),
        interval=float(document["interval"]),
        index=_field(document, "index", int),
        lag_seconds=float(document["lag_seconds"]),
        overflowed=_field(document, "overflowed", bool),
        gaps=_field(document, "gaps", int),
        last_gap=(_field(gap, "first", int), _field(gap, "last", int)) if gap is not None else None,
        problem=_problem(document["problem"]),
    )


def parse_origin(document: Json) -> Origin:
    return Origin(
        mode=_field(document, "mode", str),
        incarnation=_field(document, "incarnation", str),
        index=_field(document, "index", int),
        time_ms=min(max(_field(document, "time_ms", int), 0), LAST_TIME_MS),
        state_hash=_field(document, "state_hash", str),
        lost_entries=_field(document, "lost_entries", int) if document["lost_entries"] is not None else None,
    )


def parse_replay(document: Json) -> Replay:
    return Replay(_field(document, "url", str), _problem(document["problem"]))


def _problem(document: Json | None) -> ArchiveProblem | None:
    if document is None:
        return None
    return ArchiveProblem(_field(document, "reason", str), _field(document, "message", str)[:PROBLEM_CHARACTERS])


def parse_pairs(document: Json) -> tuple[PairDefinition, ...]:
    """Parse the pairs. Their limits are in the order of ``LIMITS``."""
    return tuple(_pair(pair) for pair in _parts(document, "pairs"))


def _pair(document: Json) -> PairDefinition:
    base, _, quote = _field(document, "pair", str).partition("/")
    limits = tuple((name, _field(document, name, int)) for name in LIMITS)
    limits += tuple((name, int(document[name])) for name in OPTIONAL_LIMITS if name in document)
    tick, lot = _field(document, "tick", str), _field(document, "lot", str)
    return PairDefinition(base, quote, tick, lot, limits, _field(document, "halted", bool))


def parse_decimals(document: Json) -> dict[str, int] | None:
    if document.get("accounts", "none") == "none":  # older nodes do not report it
        return None
    return {asset: _field(document["decimals"], asset, int) for asset in document["decimals"]}


def _limits(pair: PairDefinition) -> Json:
    return {name: str(value) if name == "max_value" else value for name, value in pair.limits}  # amounts are strings


def _identity(member: Member) -> Json:
    return {"name": member.name, "id": str(member.id)}
