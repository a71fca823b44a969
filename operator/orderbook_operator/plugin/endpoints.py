"""Connects commands to a group: the URLs of its nodes, their certificates, and a token.

In a pod of the cluster, nodes are reached by their DNS names. Elsewhere, kubectl forwards the ports of each pod, and
the certificates are verified for the name of the client Service. The credentials Secret contains the trusted
certificates. Tokens are created with the key in the authority Secret, live for minutes, and are not written to disk.
"""

from __future__ import annotations

import asyncio
import ssl
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import dataclass

from orderbook.cli.framework.connection import EXIT_UNAVAILABLE, EXIT_USAGE
from orderbook.client.credentials import ClientCredentials
from orderbook_operator.api import names
from orderbook_operator.api.resource import OrderBookGroup
from orderbook_operator.controller.cluster import POD, SECRET, Refused
from orderbook_operator.plugin.kubernetes import FORBIDDEN, CommandError, Kubernetes, open_kubernetes
from orderbook_operator.plugin.options import Location, Login
from orderbook_operator.plugin.port_forward import PortForwards
from orderbook_operator.policy import credentials
from orderbook_operator.policy.certificates import read_certificate
from orderbook_operator.policy.from_manifests import parse_pods, parse_secret
from orderbook_operator.policy.observation import ObservedPod, ObservedSecret

TOKEN_SECONDS = 600.0
SKEW_SECONDS = 60.0  # tolerated clock difference


@dataclass(frozen=True)
class Trust:
    """The trusted CA certificates in PEM, empty without TLS, and the host name to verify.

    ``own`` means that this is the user's own certificate, which is trusted directly.
    """

    pem: str = ""
    name: str | None = None
    own: bool = False

    def context(self) -> ssl.SSLContext | bool:
        if not self.pem:
            return True
        made = ssl.create_default_context(cadata=self.pem)
        if self.own:
            made.verify_flags |= ssl.VERIFY_X509_PARTIAL_CHAIN
        return made


@dataclass(frozen=True)
class GroupAccess:
    """A group, its pods, and the data for a connection. ``mint`` is None if no token has to be created."""

    kubernetes: Kubernetes
    resource: OrderBookGroup
    pods: tuple[ObservedPod, ...]
    trust: Trust
    mint: Callable[[], str] | None


@dataclass(frozen=True)
class Endpoints:
    """The URLs of the nodes and of their probes, by the name of the pod. The leader is first, if it is known.

    ``service`` is the URL of the client Service, inside the cluster.
    """

    found: GroupAccess
    nodes: Mapping[str, str]
    probes: Mapping[str, str]
    credentials: ClientCredentials
    service: str | None = None

    @property
    def addresses(self) -> list[str]:
        """Return the URLs to try in this order."""
        return [*([self.service] if self.service else []), *self.nodes.values()]


class TokenCache:
    """Creates tokens, and uses each of them for half of its lifetime."""

    def __init__(
        self, make: Callable[[float, float], str], lifetime: float = TOKEN_SECONDS, now: Callable[[], float] = time.time
    ) -> None:
        """``make(lifetime, now)`` returns a token that is valid for ``lifetime`` seconds from ``now``."""
        self._make = make
        self._lifetime = lifetime
        self._now = now
        self._token = ""
        self._made = 0.0

    def __call__(self) -> str:
        now = self._now()
        if not self._token or not 0 <= now - self._made < self._lifetime / 2:
            self._token = self._make(self._lifetime + SKEW_SECONDS, now - SKEW_SECONDS)
            self._made = now
        return self._token


# --- access data ------------------------------------------------------------------------------------------------------


async def find_access(kubernetes: Kubernetes, group: str, login: Login) -> GroupAccess:
    """Raises CommandError, ClusterError."""
    resource = await kubernetes.group(group)
    pods = await list_pods(kubernetes, group)
    trust = await read_trust(kubernetes, resource, login)
    mint = None
    if resource.spec.auth.mode == "tokens" and not login.has_own_token:
        authority = await read_secret(kubernetes, names.authority_secret(group), "--token or --token-file gives one")
        mint = TokenCache(token_factory(authority, login.subject, login.role, resource))
        mint()  # report errors at once
    return GroupAccess(kubernetes, resource, pods, trust, mint)


async def list_pods(kubernetes: Kubernetes, group: str) -> tuple[ObservedPod, ...]:
    """Return the pods of a group, or none inside the cluster, where they are not needed. Raises ClusterError."""
    if kubernetes.in_cluster:
        return ()
    return parse_pods(await kubernetes.cluster.select(POD, kubernetes.namespace, names.selector(group)), group, {})


def token_factory(
    authority: ObservedSecret, subject: str, role: str, resource: OrderBookGroup
) -> Callable[[float, float], str]:
    """Return a function that creates tokens. It raises CommandError if the Secret or a value is invalid."""
    audience = names.audience(resource.name, resource.namespace)

    def make(lifetime: float, now: float) -> str:
        try:
            return credentials.token(authority, subject, role, audience, lifetime, now)
        except credentials.UnreadableSecret as error:
            raise CommandError(str(error)) from error
        except ValueError as error:
            raise CommandError(str(error), EXIT_USAGE) from error

    return make


async def read_trust(kubernetes: Kubernetes, resource: OrderBookGroup, login: Login) -> Trust:
    """Raises CommandError, ClusterError."""
    tls = resource.spec.tls
    if not tls.auto:
        return Trust()
    service = names.service_host(names.client_service(resource.name), resource.namespace)
    own = tls.secret is not None
    if login.ca is not None:
        try:
            pem = login.ca.read_text()
        except (OSError, UnicodeDecodeError) as error:
            raise CommandError(f"--ca {login.ca}: {error}", EXIT_USAGE) from error
    else:
        secret = await read_secret(
            kubernetes, tls.secret or names.credentials_secret(resource.name), "--ca with the CA certificates"
        )
        pem = secret.data.get(names.USER_CERTIFICATE if own else names.TRUST, b"").decode("ascii", "replace")
    first = read_certificate(pem)
    if first is None:
        where = (
            f"--ca {login.ca}" if login.ca else f"the Secret {tls.secret or names.credentials_secret(resource.name)}"
        )
        raise CommandError(f"{where} contains no certificate in PEM format")
    return Trust(pem, _name_in(first.hosts, service) if own else service, own)


def _name_in(hosts: frozenset[str], wanted: str) -> str:
    """Return a host name of the user's certificate to verify. Any is sufficient, because the certificate itself is
    known."""
    plain = sorted(host for host in hosts if not host.startswith("*"))
    return wanted if wanted in hosts or not plain else plain[0]


async def read_secret(kubernetes: Kubernetes, name: str, instead: str) -> ObservedSecret:
    """Read a Secret. Raises CommandError, with ``instead`` as an alternative if it may not be read."""
    try:
        found = await kubernetes.cluster.get(SECRET, kubernetes.namespace, name)
    except Refused as error:
        if error.status not in FORBIDDEN:
            raise
        needed = f"this requires permission to get the Secret {kubernetes.namespace}/{name}, or {instead}"
        raise CommandError(f"{error.message}: {needed}") from error
    if found is None:
        raise CommandError(
            f"the Secret {kubernetes.namespace}/{name} does not exist; the operator creates it", EXIT_UNAVAILABLE
        )
    return parse_secret(found, ours=True)


# --- connections ------------------------------------------------------------------------------------------------------


@contextmanager
def group_endpoints(
    location: Location, group: str, login: Login, *, all_pods: bool = False, probes: bool = False
) -> Iterator[Endpoints]:
    """Connect to a group until the end of the block. Raises CommandError.

    ``all_pods`` includes pods that are not ready, and ``probes`` the port for probes and metrics.
    """

    async def read_access() -> GroupAccess:
        async with open_kubernetes(location) as kubernetes:
            return await find_access(kubernetes, group, login)

    with open_endpoints(asyncio.run(read_access()), login, all_pods=all_pods, probes=probes) as endpoints:
        yield endpoints


@contextmanager
def open_endpoints(
    found: GroupAccess, login: Login, *, all_pods: bool = False, probes: bool = False
) -> Iterator[Endpoints]:
    """Do the same as ``group_endpoints`` for a group that was found before."""
    try:
        named = ClientCredentials(
            login.token or found.mint, login.token_file, tls=found.trust.context(), server_name=found.trust.name
        )
        inside = ClientCredentials(login.token or found.mint, login.token_file, tls=found.trust.context())
    except (ValueError, ssl.SSLError) as error:
        raise CommandError(str(error), EXIT_USAGE) from error
    scheme, resource = "https" if found.trust.pem else "http", found.resource
    if found.kubernetes.in_cluster:
        service = names.service_host(names.client_service(resource.name), resource.namespace)
        hosts = _hosts(resource)
        yield Endpoints(
            found,
            {name: f"{scheme}://{host}:{names.CLIENT_PORT}" for name, host in hosts.items()},
            {name: f"http://{host}:{names.PROBE_PORT}" for name, host in hosts.items()},
            named if found.trust.own else inside,
            f"{scheme}://{service}:{names.CLIENT_PORT}",
        )
        return
    ports = (names.CLIENT_PORT, names.PROBE_PORT) if probes else (names.CLIENT_PORT,)
    with PortForwards(found.kubernetes, choose_pods(found, all_pods=all_pods), ports) as local:
        nodes = {pod: f"{scheme}://127.0.0.1:{mapped[names.CLIENT_PORT]}" for pod, mapped in local.items()}
        metrics = {pod: f"http://127.0.0.1:{mapped[names.PROBE_PORT]}" for pod, mapped in local.items() if probes}
        yield Endpoints(found, nodes, metrics, named)


def _hosts(resource: OrderBookGroup) -> dict[str, str]:
    """Return the host names of the members by pod, the leader first."""
    of_members = names.service_host(names.peer_service(resource.name), resource.namespace)
    pods = dict.fromkeys(member.name for member in resource.status.members)
    return {pod: f"{pod}.{of_members}" for pod in sorted(pods, key=lambda pod: pod != resource.status.leader)}


def choose_pods(found: GroupAccess, *, all_pods: bool) -> list[str]:
    """Return the ready pods, or all running ones, the leader first. Raises CommandError if there are none."""
    running = [pod for pod in found.pods if pod.running and not pod.terminating]
    if not running:
        why = "; ".join(f"{pod.name}: {pod.waiting or 'terminating'}" for pod in found.pods) or "it has no pods"
        raise CommandError(f"no pod of {found.resource.name} is running: {why}", EXIT_UNAVAILABLE)
    chosen = running if all_pods else [pod for pod in running if pod.ready] or running
    return [pod.name for pod in sorted(chosen, key=lambda pod: (pod.name != found.resource.status.leader, pod.ordinal))]
