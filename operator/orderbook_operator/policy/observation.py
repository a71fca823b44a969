"""The observed state of a group, as immutable values.

``observe`` creates them, ``plan`` and ``status`` read them, and tests write them by hand. Unknown values are None or
empty and never guessed, because a policy must not act on missing information.

Times are seconds since the epoch, and sizes are Kubernetes quantities. A member is identified by the name of its pod
and the random id of its data directory.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple

from orderbook_operator.api import names
from orderbook_operator.api.allowed import Allowed
from orderbook_operator.api.objects import Difference, Manifest, ObjectKey
from orderbook_operator.api.resource import OrderBookGroup

# The settings of a pair that can change, as the API names them. From max_value on, 0 means none.
LIMITS = (
    "max_quantity", "min_price", "max_price", "max_value", "collar_bps", "reference_price", "maker_fee", "taker_fee",
    "min_quantity", "min_value", "prevent_self_trade",
)  # fmt: skip


class Member(NamedTuple):
    name: str
    id: int

    def __str__(self) -> str:
        """Return the form that annotations and messages use."""
        return f"{self.name}/{self.id}"


@dataclass(frozen=True)
class ObservedPod:
    """A pod of the group.

    revision        value of the label ``controller-revision-hash``
    template        hash of the template that it was created from
    ready_changed   time of the last change of ``ready``, 0 if unknown
    restarts        restarts of the node's container
    waiting         reason why the container is not running, such as ImagePullBackOff
    message         message of the scheduler, if no cluster node accepts the pod
    """

    name: str
    uid: str
    ordinal: int
    revision: str
    template: str
    created: float
    ready: bool = False
    ready_changed: float = 0.0
    restarts: int = 0
    running: bool = False
    terminating: bool = False
    waiting: str = ""
    message: str = ""
    image: str = ""
    address: str = ""
    node: str = ""
    node_exists: bool = True  # False if the node object was deleted
    node_ready: bool = True
    zone: str = ""
    resource_version: str = ""


@dataclass(frozen=True)
class ObservedClaim:
    """A volume claim. ``node`` is the only cluster node that can mount the volume, or "" if others can. ``retired`` is
    the id of the member that left, and ``volume`` is "" if the claim has never had one."""

    name: str
    uid: str
    ordinal: int
    requested: str
    capacity: str = ""
    bound: bool = False
    volume: str = ""
    class_name: str = ""
    terminating: bool = False
    retired: str = ""
    node: str = ""
    node_exists: bool = True
    resource_version: str = ""


@dataclass(frozen=True)
class ObservedStatefulSet:
    """The StatefulSet. Its pods have the ordinals from ``first`` to ``first + replicas - 1``.

    ``current`` is True if its controller has processed the newest spec, to which ``update_revision`` then belongs.
    """

    uid: str
    replicas: int
    template: str  # hash of its pod template
    update_revision: str
    current: bool
    first: int = 0

    def is_only(self, ordinal: int) -> bool:
        """Return whether this is the only pod."""
        return (self.first, self.replicas) == (ordinal, 1)


@dataclass(frozen=True)
class ObservedRevision:
    """A ControllerRevision of the StatefulSet, with the pod template to restore. A higher ``number`` is newer."""

    name: str
    template: Manifest
    number: int = 0


class ObservedMember(NamedTuple):
    """A member in the committed configuration, as the leader reports it. ``role`` is voter, learner or outgoing.

    ``active`` means that it answered within an election timeout. ``caught_up`` means that a voter counts for the
    quorum, and that a learner can be promoted.
    """

    name: str
    id: int
    role: str
    lag: int
    active: bool
    caught_up: bool
    progress: str = ""

    @property
    def member(self) -> Member:
        return Member(self.name, self.id)


class PairDefinition(NamedTuple):
    """A pair of the order book. ``tick`` and ``lot`` are decimals."""

    base: str
    quote: str
    tick: str
    lot: str
    limits: tuple[tuple[str, int], ...] = ()
    halted: bool = False
    has_traded: bool = False
    delisted: bool = False
    revision: int = 0
    has_last_price: bool = False  # this revision has traded


class ArchiveProblem(NamedTuple):
    """Why a node cannot write or read an archive. ``reason`` is one word, such as denied or gap."""

    reason: str
    message: str

    def __str__(self) -> str:
        return f"({self.reason}): {self.message}"


@dataclass(frozen=True)
class ObservedArchive:
    """The archive that a group writes.

    index           the last archived entry, 0 if there is none
    lag_seconds     age of the oldest change that is not archived
    overflowed      the leader has dropped entries that are not archived
    last_gap        first and last missing index of the newest gap
    public_key      verifies the objects at ``url``; "" until the group has claimed this URL
    moving_to       a new URL that the group has claimed, until it has left the present one
    last_hole       the last damage that the group has found in its newest chain
    is_comparing    the leader has not compared its log with the archive yet, so its volume may be from a backup
    """

    url: str
    interval: float
    index: int
    lag_seconds: float = 0.0
    overflowed: bool = False
    gaps: int = 0
    last_gap: tuple[int, int] | None = None
    problem: ArchiveProblem | None = None
    public_key: str = ""
    moving_to: str = ""
    last_hole: str = ""
    is_comparing: bool = False


class Demotion(NamedTuple):
    """The group executes no commands. ``fence`` describes the fence of a successor, if the group has found one."""

    token: str
    is_archived: bool = True
    fence: str = ""


@dataclass(frozen=True)
class Origin:
    """The state of another group from which this one started. ``mode`` is restore, inspect or standby.

    ``end_index`` is the end of the archive at ``url``, or 0 for a copy. ``is_planned`` means a promotion with a token.
    """

    mode: str
    incarnation: str
    index: int
    time_ms: int
    state_hash: str
    lost_entries: int | None = None
    url: str = ""
    end_index: int = 0
    skipped: tuple[str, ...] = ()
    is_planned: bool = False


class Replay(NamedTuple):
    """The archive that a node restores or follows. ``refusal`` is why its last promotion has failed."""

    url: str
    problem: ArchiveProblem | None = None
    promoting: bool = False
    refusal: str = ""
    skipped: tuple[str, ...] = ()


@dataclass(frozen=True)
class ObservedGroup:
    """The group according to its leader, confirmed by a quorum. Membership changes must be based on this answer."""

    leader: Member
    term: int
    incarnation: str
    configuration_index: int
    configuration_committed: bool
    joint: bool
    members: tuple[ObservedMember, ...]
    unassigned_nodes: tuple[Member, ...] = ()  # connected to the leader and available as new members
    transferee: str = ""
    version: int = 1
    pairs: tuple[PairDefinition, ...] = ()
    archive: ObservedArchive | None = None
    origin: Origin | None = None
    decimals: Mapping[str, int] | None = None  # by asset; None without accounts
    demotion: Demotion | None = None
    awaits_resume: bool = False
    forced: str = ""  # what the last takeover could not do

    @property
    def voters(self) -> tuple[ObservedMember, ...]:
        """Return the members that count for a quorum. In a joint configuration these are the voters of both halves."""
        return tuple(member for member in self.members if member.role in ("voter", "outgoing"))

    @property
    def settled(self) -> bool:
        """Return whether no change of the members or the leader is in progress."""
        return self.configuration_committed and not self.joint and not self.transferee


@dataclass(frozen=True)
class LoadedCredentials:
    """SHA-256 digests of the files that a node has loaded, in hex; "" for unused ones."""

    certificate: str = ""
    trust: str = ""
    token_keys: str = ""


class ProcessLocation(NamedTuple):
    """The reported address of a process. ``machine`` is "" if unknown."""

    address: str
    machine: str


class NameConflict(NamedTuple):
    """Two processes with the name of one member. ``kept`` is the member, and ``refused`` was rejected."""

    name: str
    kept: ProcessLocation
    refused: ProcessLocation


@dataclass(frozen=True)
class ObservedNode:
    """The state that a node reports about itself, without confirmation by a quorum.

    ``machine`` is the signature of its state machine, and ``group_id`` is derived from it and from the group's key.
    ``incarnation`` is "" if the node belongs to no group. ``disk`` is "ok", "stalled" or a key of
    ``storage.OBSTACLES``.
    """

    pod: str
    member: Member
    phase: str
    incarnation: str = ""
    group_id: str = ""
    machine: str = ""
    role: str = ""
    term: int = 0
    leader: str = ""
    last_term: int = 0
    last_index: int = 0
    commit: int = 0
    online: bool = False
    version_supported: int = 0
    waits_for: str = ""
    conflicts: tuple[NameConflict, ...] = ()
    disk: str = "ok"
    credentials: LoadedCredentials = LoadedCredentials()
    replay: Replay | None = None


@dataclass(frozen=True)
class Identity:
    """The content of the identity Secret. ``incarnation`` is "" until a leader has reported it."""

    uid: str
    resource_version: str
    key: bytes = field(repr=False)
    initial_size: int
    incarnation: str = ""
    archive_key: bytes = field(default=b"", repr=False)  # PEM


@dataclass(frozen=True)
class ObservedSecret:
    """A Secret with decoded data. ``ours`` is False if it belongs to another owner."""

    uid: str
    resource_version: str
    data: Mapping[str, bytes] = field(repr=False)
    ours: bool = True


@dataclass(frozen=True)
class Observation:
    """The state of a group at one moment.

    default_image           image of the operator
    objects                 objects that the operator applies, including those of other owners
    foreign                 objects of other owners with names that the group needs
    nodes                   nodes that answered, by the name of their pod
    group                   answer of the leader; if None, ``leader_error`` contains the reason
    errors                  errors of the controllers that create pods and volumes, by name
    operator_namespace      namespace of the operator, which may connect to the nodes
    may_upgrade             False while another group is updated because of a new version of the operator
    webhook_changes         fields that an admission webhook changes, by the uid of the object
    may_mount_certificate   whether pods may mount the Secret in ``tls.secret``
    mountable_secrets       the Secrets of ``Spec.archives`` and ``Spec.addons`` that pods may mount
    missing_secrets         the Secrets of ``Spec.archives`` and ``Spec.addons`` that do not exist
    """

    now: float
    resource: OrderBookGroup
    default_image: str
    objects: Mapping[ObjectKey, Manifest] = field(default_factory=dict)
    stateful_set: ObservedStatefulSet | None = None
    revisions: tuple[ObservedRevision, ...] = ()
    pods: tuple[ObservedPod, ...] = ()
    claims: tuple[ObservedClaim, ...] = ()
    identity: Identity | None = None
    authority: ObservedSecret | None = None
    credentials: ObservedSecret | None = None
    foreign: tuple[ObjectKey, ...] = ()
    nodes: Mapping[str, ObservedNode] = field(default_factory=dict)
    group: ObservedGroup | None = None
    leader_error: str = ""
    errors: Mapping[str, str] = field(default_factory=dict)
    has_service_monitors: bool = False
    operator_namespace: str = ""
    may_upgrade: bool = True
    webhook_changes: Mapping[str, frozenset[Difference]] = field(default_factory=dict)
    allowed: Allowed = field(default_factory=Allowed)
    may_mount_certificate: bool = False
    mountable_secrets: frozenset[str] = frozenset()
    missing_secrets: frozenset[str] = frozenset()
    addon_credentials: ObservedSecret | None = None
    history_claim: ObservedClaim | None = None

    @property
    def name(self) -> str:
        return self.resource.name

    @property
    def stateful_set_key(self) -> ObjectKey:
        return ObjectKey("apps/v1", "StatefulSet", names.stateful_set(self.name))

    def deployment_key(self, addon: str) -> ObjectKey:
        return ObjectKey("apps/v1", "Deployment", names.addon(self.name, addon))

    def pod(self, name: str) -> ObservedPod | None:
        return next((pod for pod in self.pods if pod.name == name), None)

    def claim(self, ordinal: int) -> ObservedClaim | None:
        return next((claim for claim in self.claims if claim.ordinal == ordinal), None)
