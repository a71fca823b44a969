"""The custom resource ``OrderBookGroup``.

``OrderBookGroup.from_object`` reads an object of the API server, and ``status.to_dict()`` returns the patch for the
status subresource. The CRD is generated from the same models; see ``crd``.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Annotated, Any, Literal, Self

from pydantic import Field, ValidationError

from orderbook_operator.api.model import ListMap, Model
from orderbook_operator.api.names import API_GROUP, API_VERSION, KIND
from orderbook_operator.api.spec import Spec, Storage

LONGEST_NAME = 40  # names of pods and Services are longer, and label values have at most 63 characters
NAME_PATTERN = "^[a-z]([-a-z0-9]*[a-z0-9])?$"  # also the rule for names of Services

ConditionType = Literal[
    "Ready", "Quorate", "Progressing", "Degraded", "Paused", "Archiving", "ArchiveGap", "Restored", "Promoted",
    "Demoted", "AwaitsResume", "LossyTakeover", "GatewayReady", "FixReady", "HistoryReady", "VersionRaisePending",
]  # fmt: skip
ConditionStatus = Literal["True", "False", "Unknown"]
Phase = Literal[
    "Bootstrapping", "Restoring", "Standby", "Ready", "AwaitsResume", "Demoted", "Updating", "Degraded", "Unavailable",
    "Paused", "Deleting",
]  # fmt: skip
Role = Literal["leader", "voter", "learner", "outgoing"]
Lag = Literal["none", "catching_up", "stuck"]


class ResourceError(ValueError):
    """An object is not a valid OrderBookGroup. The message names the object, the field and the allowed values."""


class Condition(Model):
    """A condition of the group, in the usual form of Kubernetes."""

    type: ConditionType
    """Type of the condition."""

    status: ConditionStatus
    """True, False or Unknown."""

    reason: Annotated[str, Field(min_length=1, max_length=1024, pattern=r"^[A-Za-z]([A-Za-z0-9_,:]*[A-Za-z0-9_])?$")]
    """Reason for the status, as one CamelCase word."""

    message: Annotated[str, Field(max_length=32768)] = ""
    """Explanation of the status, and the next step if something needs attention."""

    last_transition_time: Annotated[str, Field(json_schema_extra={"format": "date-time"})]
    """Time of the last change of the status."""

    observed_generation: Annotated[int, Field(ge=0)] | None = None
    """Generation of the spec for which the condition was determined."""

    @classmethod
    def undated(cls, type: ConditionType, status: ConditionStatus, reason: str, message: str) -> Self:
        return cls(type=type, status=status, reason=reason, message=message, last_transition_time="")


class MemberStatus(Model):
    """A member in the committed Raft configuration."""

    name: Annotated[str, Field(max_length=63)]
    """Name of the member's pod."""

    id: Annotated[str, Field(max_length=20, pattern="^[0-9]{1,20}$")]
    """Random id of the member's data directory. A member that lost its volume gets a new id."""

    role: Role
    """leader, voter, learner, or outgoing for a voter that is being removed."""

    lag: Lag
    """none, catching_up, or stuck if the member makes no progress."""

    version: Annotated[str, Field(max_length=64)] = ""
    """Version of the image. Empty if unknown."""

    zone: Annotated[str, Field(max_length=63)] = ""
    """Zone of the pod's node. Empty if unknown."""


class Status(Model):
    """The observed state of the group."""

    observed_generation: Annotated[int, Field(ge=0)] | None = None
    """Generation of the spec that the operator last processed."""

    phase: Phase | None = None
    """Summary of the conditions in one word."""

    conditions: Annotated[tuple[Condition, ...], Field(max_length=16), ListMap("type")] = ()
    """The conditions Ready, Quorate, Progressing, Degraded and Paused. With spec.archive also Archiving and
    ArchiveGap, with spec.bootstrap Restored or Promoted, and with add-ons GatewayReady, FixReady and HistoryReady.
    Demoted, AwaitsResume, LossyTakeover and VersionRaisePending appear when they first apply."""

    leader: Annotated[str, Field(max_length=63)] | None = None
    """Name of the leader. Absent if there is none."""

    term: Annotated[int, Field(ge=0)] | None = None
    """Raft term of the leader."""

    members: Annotated[tuple[MemberStatus, ...], Field(max_length=32), ListMap("name", "id")] = ()
    """Members in the committed Raft configuration. While a member is replaced, two entries have the same name."""

    ready: Annotated[str, Field(max_length=16)] | None = None
    """Number of ready voters and of desired ones, such as 2/3."""

    replicas: Annotated[int, Field(ge=0)] | None = None
    """Number of pods, for kubectl scale."""

    selector: Annotated[str, Field(max_length=512)] | None = None
    """Label selector of the pods, for kubectl scale and autoscalers."""

    pairs: Annotated[int, Field(ge=0)] | None = None
    """Number of trading pairs."""

    storage_size: Annotated[str, Field(max_length=32)] | None = None
    """Size of the members' largest volume claim. storage.size can be reduced to this value."""

    history_size: Annotated[str, Field(max_length=32)] | None = None
    """Size of the history's volume claim. history.size can be reduced to this value."""

    version: Annotated[int, Field(ge=0)] | None = None
    """Version of the matching rules in force."""

    incarnation: Annotated[str, Field(max_length=32, pattern="^[0-9a-f]{32}$")] | None = None
    """Identity of the group's history. The recovery of a lost majority starts a new incarnation."""

    archive_public_key: Annotated[str, Field(max_length=64)] | None = None
    """Public key that verifies the archive. Keep it outside of the cluster: a restore and a standby need it."""

    demotion_token: Annotated[str, Field(max_length=64)] | None = None
    """Token of the demotion that spec.demoted has asked for. Give it to the standby as bootstrap.standby.token."""

    failed_template: Annotated[str, Field(max_length=128)] | None = None
    """Hash of a pod template that was rolled back. It is not applied again until the spec changes."""

    def to_dict(self) -> dict[str, Any]:
        """Return a merge patch for the status subresource: all fields, with null for absent ones."""
        document = self.model_dump(mode="json", exclude_none=True)
        aliases = (field.alias or name for name, field in type(self).model_fields.items())
        return {alias: document.get(alias) for alias in aliases}

    def condition(self, type: ConditionType) -> Condition | None:
        return next((condition for condition in self.conditions if condition.type == type), None)


class OwnerReference(Model):
    """A reference to the owner of an object."""

    api_version: str
    kind: str
    name: str
    uid: str
    controller: bool = False
    block_owner_deletion: bool = False


class Metadata(Model):
    """The metadata that the operator uses. Times are in RFC 3339 format."""

    name: str
    namespace: str
    uid: str = ""
    resource_version: str = ""
    generation: int = 0
    creation_timestamp: str | None = None
    deletion_timestamp: str | None = None
    labels: dict[str, str] = Field(default_factory=dict)
    annotations: dict[str, str] = Field(default_factory=dict)
    finalizers: tuple[str, ...] = ()
    owner_references: tuple[OwnerReference, ...] = ()


class OrderBookGroup(Model):
    """A replicated limit order book. Its members agree on every order through Raft and match by price and time."""

    metadata: Metadata
    spec: Spec
    status: Status = Field(default_factory=Status)

    @property
    def name(self) -> str:
        return self.metadata.name

    @property
    def namespace(self) -> str:
        return self.metadata.namespace

    @property
    def uid(self) -> str:
        return self.metadata.uid

    @property
    def annotations(self) -> dict[str, str]:
        return self.metadata.annotations

    @property
    def is_being_deleted(self) -> bool:
        return self.metadata.deletion_timestamp is not None

    @classmethod
    def from_object(cls, raw: Mapping[str, Any], *, strict: bool = False) -> Self:
        """Read an object of the API server. Raises ResourceError.

        Unless ``strict``, unknown fields are ignored, and so are values in the status that this version does not know.
        For a group that is being deleted, an invalid spec is accepted. Then only ``storage`` is used; if that is
        invalid too, volumes are retained.
        """
        metadata = raw.get("metadata") or {}
        name = f"{KIND} {metadata.get('namespace', '(no namespace)')}/{metadata.get('name', '(no name)')}"
        api_version = f"{API_GROUP}/{API_VERSION}"
        if (raw.get("apiVersion"), raw.get("kind")) != (api_version, KIND):
            raise ResourceError(f"{name}: is {raw.get('apiVersion')} {raw.get('kind')}, not {api_version} {KIND}")
        parts = {part: raw[part] for part in ("spec", "status") if raw.get(part) is not None}
        try:
            read = Metadata.model_validate(metadata, extra="ignore")
            if not strict:
                parts["status"] = _known_status(parts.get("status"))
                if read.deletion_timestamp is not None:
                    parts["spec"] = _spec_for_teardown(parts.get("spec"))
            return cls.model_validate({"metadata": read, **parts}, extra="forbid" if strict else "ignore")
        except ValidationError as error:
            raise ResourceError(f"{name}: " + "; ".join(_sentence(problem) for problem in error.errors())) from error


def _known_status(status: Any) -> Status:
    try:
        return Status.model_validate(status or {}, extra="ignore")
    except ValidationError as error:
        invalid = {problem["loc"][0] for problem in error.errors() if problem["loc"]}
        fields = status.items() if isinstance(status, Mapping) else ()
        rest = {name: value for name, value in fields if name not in invalid}
        return _known_status(rest) if invalid and len(rest) < len(fields) else Status()


def _spec_for_teardown(spec: Any) -> Spec:
    try:
        return Spec.model_validate(spec, extra="ignore")
    except ValidationError:
        try:
            return Spec(storage=Storage.model_validate(spec["storage"], extra="ignore"))
        except (ValidationError, KeyError, TypeError):
            return Spec()


def _sentence(problem: Mapping[str, Any]) -> str:
    path = "".join(f"[{part}]" if isinstance(part, int) else f".{part}" for part in problem["loc"]).removeprefix(".")
    if problem["type"] == "extra_forbidden":
        return f"unknown field {path}"
    if problem["type"] == "missing":
        return f"{path} is missing"
    if problem["type"] == "rule":
        return f"{path}: {problem['msg']}"
    return f"{path} = {problem['input']!r}: {problem['msg']}"
