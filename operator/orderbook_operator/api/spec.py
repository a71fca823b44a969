"""The spec of an ``OrderBookGroup``: its fields, defaults and validation rules.

The CRD is generated from these models. The API server writes the defaults into every resource, and rejects a resource
that breaks a rule.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Annotated, Literal

from pydantic import Field

from orderbook_operator.api import names
from orderbook_operator.api.addon_settings import FixGateway, Gateway, History, SpotGateway
from orderbook_operator.api.archive_settings import Archive, ArchiveLocation, Bootstrap
from orderbook_operator.api.market_settings import ASSET_RULES, MAX_ASSETS, MAX_PAIRS, Asset, Pair
from orderbook_operator.api.model import ATOMIC_LIST, Checked, ListMap, Model, Rule
from orderbook_operator.api.network_settings import OWN_NAMESPACE, NetworkPolicySettings, Peers, Service
from orderbook_operator.api.pod_settings import (
    MEMBER_MEMORY,
    Labels,
    ObjectName,
    PodSettings,
    Resources,
    Scheduling,
)
from orderbook_operator.api.scalars import (
    Duration,
    DurationBetween,
    Quantity,
    QuantityFrom,
    TextLike,
    durations,
    quantities,
)

REPLICAS = (1, 3, 5, 7)
TIMEOUTS_RATIO = 5

_REPLICAS = Rule(
    "self in [1, 3, 5, 7]",
    "replicas must be 1, 3, 5 or 7; an even number tolerates no more failures than the odd number below it",
    lambda replicas: replicas in REPLICAS,
)


class Storage(Model):
    """Volumes of the members."""

    size: Annotated[Quantity, QuantityFrom("1Gi", "64Ti", "4Gi")] = Quantity("4Gi")
    """Size of each member's volume. It can be increased while the pods are running if the StorageClass supports it. It
    cannot be reduced below status.storageSize."""

    storage_class: ObjectName | None = None
    """StorageClass of the volumes. By default that of the cluster."""

    retention: Literal["Retain", "Delete"] = "Retain"
    """Whether to keep or delete a volume claim after its member has left the group, or after the group was deleted."""

    rules = (
        Rule(
            "has(self.storageClass) == has(oldSelf.storageClass)"
            " && (!has(self.storageClass) || self.storageClass == oldSelf.storageClass)",
            "storage.storageClass is immutable, because volumes cannot change it; create another group instead",
        ),
    )


class Raft(Model):
    """Timing and snapshots of the Raft consensus. A change starts a rolling update."""

    heartbeat: Annotated[Duration, DurationBetween("10ms", "10s")] = Duration("100ms")
    """Interval between two heartbeats of the leader."""

    election_timeout: Annotated[Duration, DurationBetween("100ms", "1m")] = Duration("500ms")
    """Time without a heartbeat after which a follower starts an election; each follower waits a random time between
    this value and twice this value. Shorter values speed up failover, longer ones tolerate slow disks and networks."""

    snapshot_every: Annotated[int, Field(ge=10, le=10_000_000)] = 50_000
    """Number of log entries after which each member writes a snapshot and removes older entries from its log."""

    rules = (
        Rule(
            f"!({durations('self.electionTimeout', 'self.heartbeat')})"
            " || duration(self.electionTimeout) >= " + " + ".join(["duration(self.heartbeat)"] * TIMEOUTS_RATIO),
            f"electionTimeout must be at least {TIMEOUTS_RATIO} times heartbeat,"
            " so that one late heartbeat causes no election",
            lambda raft: raft.election_timeout.milliseconds >= TIMEOUTS_RATIO * raft.heartbeat.milliseconds,
            ".electionTimeout",
        ),
    )


class StreamRetention(Model):
    """How many past events each node keeps, so that clients can resume a stream. The limit reached first applies."""

    entries: Annotated[int, Field(ge=1_000, le=10_000_000)] = 200_000
    """Number of log entries for which events are kept."""

    memory: Annotated[Quantity, QuantityFrom("16Mi", "64Gi", "256Mi")] | None = None
    """Memory for these events. By default an eighth of a member's memory, at most 256Mi."""


class Streams(Model):
    """Streams of fills, events and book changes."""

    retention: StreamRetention = StreamRetention()
    """How many past events each node keeps."""


HostName = Annotated[
    str,
    TextLike(
        r"^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$",
        253,
        "must be a host name without a port: at most 253 lower-case letters, digits, '-' and '.'",
    ),
]


class Auth(Model):
    """Authentication of clients. The roles of a token are trader, observer and admin."""

    mode: Literal["tokens", "none"] = "tokens"
    """With tokens, every client needs an access token. With none, every client is an administrator."""

    anonymous: Literal["none", "observer"] = "none"
    """Role of clients without a token: none, or observer, which can read market data."""

    host_names: Annotated[tuple[HostName, ...], Field(max_length=16, json_schema_extra=ATOMIC_LIST)] = ()
    """Additional host names under which clients without a token reach the group, such as that of an Ingress. IP
    addresses and the names of the group's Services are always accepted."""

    rules = (
        Rule(
            "self.mode == 'tokens' || self.anonymous == 'none'",
            "anonymous must be none with mode none, where every client is an administrator",
            lambda auth: auth.mode == "tokens" or auth.anonymous == "none",
            ".anonymous",
        ),
    )


class Tls(Model):
    """Encryption between members, and between clients and members."""

    auto: bool = True
    """Whether the operator issues and renews certificates: mutual TLS between members, and TLS for clients. Without it
    all connections are unencrypted; use this only on a network that is encrypted itself."""

    secret: ObjectName | None = None
    """Name of a Secret of type kubernetes.io/tls with your own certificate for the client port. It must be in the
    namespace of the group and have the label orderbook.dev/mountable=true. The add-ons verify it with its
    ca.crt, for the first of auth.hostNames or else for the full name of the Service."""

    rules = (
        Rule(
            "self.auto || !has(self.secret)",
            "secret requires auto: true; without it no port uses TLS",
            lambda tls: tls.auto or tls.secret is None,
            ".secret",
        ),
        Rule(
            "self.auto == oldSelf.auto",
            "auto is immutable, because members with and without TLS cannot connect; create another group instead",
            path=".auto",
        ),
    )


class Monitoring(Model):
    """Collection of metrics by Prometheus."""

    service_monitor: bool = True
    """Whether to create a ServiceMonitor if the cluster has this kind."""

    labels: Labels = Field(default_factory=dict)
    """Labels of the ServiceMonitor, by which your Prometheus selects it."""

    interval: Annotated[Duration, DurationBetween("1s", "1h")] = Duration("15s")
    """Interval at which Prometheus collects the metrics."""


class ImagePullSecret(Model):
    """Reference to a Secret of type kubernetes.io/dockerconfigjson."""

    name: ObjectName
    """Name of the Secret."""


def _may_reach_database(spec: Spec) -> bool:
    is_needed = spec.history is not None and spec.history.database_secret is not None
    return not is_needed or not spec.network_policy.enabled or spec.network_policy.egress_to != ()


def _has_memory(spec: Spec) -> bool:
    kept = spec.streams.retention.memory
    return kept is None or kept.number * 2 <= spec.resources.memory(MEMBER_MEMORY).number


def _retains_at_most_half(of_field: str | None = None) -> str:
    """Compare with a field, or with the default. The API server can't bound the cost of ``string`` for a literal."""
    field = "self.streams.retention.memory"
    kept = f"quantity(string({field}))"
    memory = f"quantity(string({of_field}))" if of_field else f"quantity('{MEMBER_MEMORY}')"
    are_valid = quantities(of_field, field) if of_field else quantities(field)
    return f"(!({are_valid}) || {memory}.sub({kept}).compareTo({kept}) >= 0)"


def _has_own_archive(spec: Spec) -> bool:
    return spec.archive is None or spec.bootstrap is None or spec.archive.url != spec.bootstrap.source.url


def _has_archive_for_mode(spec: Spec) -> bool:
    return spec.bootstrap is None or (spec.bootstrap.mode == "inspect") == (spec.archive is None)


def _may_reach_store(spec: Spec) -> bool:
    return not spec.archives or not spec.network_policy.enabled or spec.network_policy.egress_to != ()


def _client_rules(addon: str = "") -> tuple[Rule, Rule]:
    """Return the rules that the list of clients fits the type of the Service: of a gateway, or else of the nodes.

    A NodePort answers on every cluster node, and replaces the address of a client when it forwards the connection. A
    list could therefore neither admit nor exclude a client.
    """
    service, clients = f"{addon}.service".lstrip("."), f"{addon or 'networkPolicy'}.clientsFrom"
    unused = f"!has(self.{addon}) || " * bool(addon) + "!self.networkPolicy.enabled"

    def holds(spec: Spec, type: str, fits: Callable[[Peers], bool]) -> bool:
        if not spec.network_policy.enabled or (addon and addon not in spec.gateways):
            return True
        if addon:
            return spec.gateways[addon].service.type != type or fits(spec.gateways[addon].clients_from)
        return spec.service.type != type or fits(spec.network_policy.clients_from)

    return (
        Rule(
            f"{unused} || self.{service}.type != 'LoadBalancer' || self.{clients}.exists(p, has(p.ipBlock))",
            f"a LoadBalancer is for clients outside the cluster: add their ipBlock to {clients} (0.0.0.0/0 for all)",
            lambda spec: holds(spec, "LoadBalancer", lambda peers: any(peer.ip_block for peer in peers)),
            f".{service}.type",
        ),
        Rule(
            f"{unused} || self.{service}.type != 'NodePort' || (size(self.{clients}) == 1 && self.{clients}.all(p,"
            " has(p.podSelector) && !has(p.namespaceSelector)"
            " && (!has(p.podSelector.matchLabels) || size(p.podSelector.matchLabels) == 0)"
            " && (!has(p.podSelector.matchExpressions) || size(p.podSelector.matchExpressions) == 0)))",
            f"a NodePort hides the addresses of its clients, so it is open to all: remove {clients}, or use a"
            " LoadBalancer",
            lambda spec: holds(spec, "NodePort", lambda peers: peers == OWN_NAMESPACE),
            f".{service}.type",
        ),
    )


class Spec(Model):
    """The desired state of the group."""

    replicas: Annotated[int, Checked(_REPLICAS)] = 3
    """Number of voting members: 1, 3, 5 or 7. The group works while a majority of them is running. kubectl scale
    changes this field."""

    image: (
        Annotated[
            str,
            TextLike(
                r"^[a-zA-Z0-9][-a-zA-Z0-9._/:@]*$",
                512,
                "must be an image reference, such as registry.example.com/orderbook:1.0",
            ),
        ]
        | None
    ) = None
    """Image of the nodes. By default the operator's own. The chart of the operator must allow other repositories. A
    change starts a rolling update."""

    image_pull_policy: Literal["Always", "IfNotPresent", "Never"] = "IfNotPresent"
    """When to pull the image."""

    image_pull_secrets: Annotated[tuple[ImagePullSecret, ...], Field(max_length=8), ListMap("name")] = ()
    """Secrets for pulling the image from a private registry."""

    accounts: Literal["none", "spot"] = "none"
    """With spot, traders have balances, and orders need funds and pay fees. It is immutable. A restored group or a
    standby needs the value of the archived group."""

    assets: Annotated[tuple[Asset, ...], Field(max_length=MAX_ASSETS), ListMap("name")] = ()
    """Assets with other than 8 decimals; only with accounts: spot. Add an asset before or with its first pair."""

    pairs: Annotated[tuple[Pair, ...], Field(max_length=MAX_PAIRS), ListMap("base", "quote")] = ()
    """Trading pairs. A pair that is removed here keeps trading with its last settings; to close it, halt and delist it
    with `kubectl orderbook`. The operator lists a delisted pair again only if its revision is raised."""

    storage: Storage = Storage()
    """Volumes of the members."""

    archive: Archive | None = None
    """Continuous backup of the log and of snapshots to object storage. A change starts a rolling update. Another url
    moves the archive, and must be empty. After a removal, nothing is payable until the archive is abandoned."""

    demoted: bool = False
    """Whether to freeze the group for a planned move. It then rejects all commands, and status.demotionToken has the
    token for the standby. Setting it back lets the group continue, unless a successor has fenced it."""

    bootstrap: Bootstrap | None = None
    """Archive from which a new group starts; by default it starts empty. It can be removed once the group has
    started."""

    history: History | None = None
    """Database of past trades, orders and candles. Adding or removing it starts a rolling update."""

    gateway: SpotGateway | None = None
    """Gateway for programs that use the spot API of Binance. It requires history and accounts: spot."""

    fix: FixGateway | None = None
    """Gateway for FIX 4.4. If the group also has the other gateway, both must name the same keysSecret."""

    raft: Raft = Raft()
    """Timing and snapshots of the Raft consensus."""

    streams: Streams = Streams()
    """Streams of fills, events and book changes."""

    auth: Auth = Auth()
    """Authentication of clients."""

    tls: Tls = Tls()
    """Encryption between members, and between clients and members."""

    resources: Resources = Resources()
    """CPU and memory of each pod."""

    scheduling: Scheduling = Scheduling()
    """Placement of the pods."""

    pod: PodSettings = PodSettings()
    """Labels, annotations and environment of the pods."""

    monitoring: Monitoring = Monitoring()
    """Collection of metrics by Prometheus."""

    network_policy: NetworkPolicySettings = NetworkPolicySettings()
    """Network access to the pods."""

    service: Service = Service()
    """The Service for clients."""

    paused: bool = False
    """Whether the operator stops changing pods, members and pairs. It still updates the status, renews certificates and
    handles the deletion of the group."""

    min_ready: Annotated[Duration, DurationBetween("0s", "1h")] = Duration("10s")
    """Time for which an updated pod must be ready without interruption before the next pod is replaced."""

    progress_deadline: Annotated[Duration, DurationBetween("10s", "24h")] = Duration("10m")
    """Time within which an updated pod must become ready and catch up. Otherwise the update is rolled back."""

    rules = (
        *_client_rules(),
        Rule(
            "!has(self.streams.retention.memory) || (has(self.resources.limits) && has(self.resources.limits.memory)"
            f" ? {_retains_at_most_half('self.resources.limits.memory')} : has(self.resources.requests.memory)"
            f" ? {_retains_at_most_half('self.resources.requests.memory')}"
            f" : {_retains_at_most_half()})",
            "streams.retention.memory must be at most half of a member's memory; the order book needs the rest",
            _has_memory,
            ".streams.retention.memory",
        ),
        Rule(
            "!has(self.archive) || !has(self.bootstrap)"
            " || ((!has(self.bootstrap.restore) || self.bootstrap.restore.url != self.archive.url)"
            " && (!has(self.bootstrap.standby) || self.bootstrap.standby.url != self.archive.url))",
            "archive.url must differ from the URL in bootstrap, because each group writes its own archive",
            _has_own_archive,
            ".archive.url",
        ),
        Rule(
            "!has(self.bootstrap)"
            " || (has(self.bootstrap.restore) && self.bootstrap.restore.inspect) != has(self.archive)",
            "a restore or a standby needs an archive of its own, which its fence names; with restore.inspect, it must"
            " have none",
            _has_archive_for_mode,
            ".archive",
        ),
        Rule(
            "!self.demoted || has(self.archive)",
            "demoted requires an archive, from which a standby takes over; to stop trading, halt the pairs",
            lambda spec: not spec.demoted or spec.archive is not None,
            ".demoted",
        ),
        Rule(
            "!(has(self.archive) || has(self.bootstrap)) || !self.networkPolicy.enabled"
            " || !has(self.networkPolicy.egressTo) || size(self.networkPolicy.egressTo) > 0",
            "networkPolicy.egressTo must include the object store of the archive",
            _may_reach_store,
            ".networkPolicy.egressTo",
        ),
        Rule(
            "has(oldSelf.bootstrap) || !has(self.bootstrap)",
            "bootstrap cannot be added to an existing group; create another group instead",
            path=".bootstrap",
        ),
        Rule(
            "self.accounts == oldSelf.accounts",
            "accounts is immutable, because all orders must have the same rules; create another group instead",
            path=".accounts",
        ),
        Rule(
            "self.accounts == 'spot' || ((!has(self.assets) || size(self.assets) == 0)"
            " && (!has(self.pairs) || self.pairs.all(p, !has(p.fees))))",
            "assets and the fees of pairs require accounts: spot",
            lambda spec: spec.accounts == "spot" or not (spec.assets or any(pair.fees for pair in spec.pairs)),
            ".accounts",
        ),
        *ASSET_RULES,
        Rule(
            "!has(self.gateway) || (self.accounts == 'spot' && has(self.history))",
            "gateway requires accounts: spot, and history, which may be {}",
            lambda spec: spec.gateway is None or (spec.accounts == "spot" and spec.history is not None),
            ".gateway",
        ),
        *_client_rules(names.GATEWAY),
        *_client_rules(names.FIX),
        Rule(
            "!has(self.gateway) || !has(self.fix) || self.fix.keysSecret == self.gateway.keysSecret",
            "fix.keysSecret must equal gateway.keysSecret, so that one command revokes all credentials of a trader",
            lambda spec: len({one.keys_secret for one in spec.gateways.values()}) <= 1,
            ".fix.keysSecret",
        ),
        Rule(
            "!has(self.history) || !has(self.history.databaseSecret) || !self.networkPolicy.enabled"
            " || !has(self.networkPolicy.egressTo) || size(self.networkPolicy.egressTo) > 0",
            "networkPolicy.egressTo must include the database of the history",
            _may_reach_database,
            ".networkPolicy.egressTo",
        ),
    )

    @property
    def addons(self) -> dict[str, Gateway | History]:
        """The add-ons of the group, by the field that names them."""
        return {**({names.HISTORY: self.history} if self.history is not None else {}), **self.gateways}

    @property
    def gateways(self) -> dict[str, Gateway]:
        """The gateways among the add-ons."""
        found = ((names.GATEWAY, self.gateway), (names.FIX, self.fix))
        return {field: one for field, one in found if one is not None}

    @property
    def has_history_claim(self) -> bool:
        """Whether the group has a history in SQLite, which needs a claim."""
        return self.history is not None and self.history.database_secret is None

    @property
    def archives(self) -> dict[str, ArchiveLocation]:
        """The archives that the group uses, by the field that names them: archive or bootstrap."""
        source = self.bootstrap.source if self.bootstrap is not None else None
        return {field: one for field, one in (("archive", self.archive), ("bootstrap", source)) if one is not None}
