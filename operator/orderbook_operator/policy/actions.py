"""All actions of the operator. ``plan`` creates them, and ``act`` carries them out.

Each action carries the observed state as a precondition: the uid of the object to delete, the resourceVersion of the
object to replace, or the index of the configuration. If this state has changed, the action is rejected. Repeating an
action has no effect.

Actions in ``DISRUPTIVE`` interrupt a pod or change the members. After one of them the group must be observed again.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field

from orderbook_operator.api.objects import Manifest, ObjectKey
from orderbook_operator.policy.observation import Member, PairDefinition


@dataclass(frozen=True)
class SetFinalizer:
    """Add or remove the finalizer of the operator."""

    present: bool
    resource_version: str


@dataclass(frozen=True)
class RecordMembers:
    """Store the names of the members, separated by commas, in an annotation of the resource."""

    members: str


@dataclass(frozen=True)
class ApplyObject:
    """Apply a manifest with server-side apply. ``uid`` is that of the existing object, or "" to create it.

    With ``resource_version``, the action is rejected if the object has changed. With ``reclaim``, fields that others
    added are removed (``manifests.compare``).
    """

    manifest: Manifest
    uid: str = ""
    reclaim: bool = False
    resource_version: str = ""


@dataclass(frozen=True)
class CreateSecret:
    """Create a Secret. Rejected if it exists."""

    name: str
    data: Mapping[str, bytes] = field(repr=False)


@dataclass(frozen=True)
class ReplaceSecret:
    """Replace a Secret if it has not changed."""

    name: str
    data: Mapping[str, bytes] = field(repr=False)
    uid: str
    resource_version: str


@dataclass(frozen=True)
class DeleteObject:
    key: ObjectKey
    uid: str
    reason: str


@dataclass(frozen=True)
class EvictPod:
    """Evict a pod, if the disruption budget allows it."""

    pod: str
    uid: str
    reason: str


@dataclass(frozen=True)
class DeletePod:
    """Delete a pod that is not in use, with its normal grace period. With ``resource_version``, the action is rejected
    if the pod has changed, for example because it has started."""

    pod: str
    uid: str
    reason: str
    resource_version: str = ""


@dataclass(frozen=True)
class DeleteClaim:
    """Delete a claim. Rejected if it has changed, for example because it is in use again."""

    claim: str
    uid: str
    reason: str
    resource_version: str = ""


@dataclass(frozen=True)
class LabelClaim:
    """Mark a claim as retired with the id of its former member, or remove the mark with ""."""

    claim: str
    uid: str
    retired: str


@dataclass(frozen=True)
class GrowClaim:
    claim: str
    uid: str
    size: str


@dataclass(frozen=True)
class ChangeMembers:
    """Change the configuration. Raft rejects it if the present one does not have the index ``expected_index``."""

    voters: tuple[Member, ...]
    learners: tuple[Member, ...]
    expected_index: int
    reason: str


@dataclass(frozen=True)
class TransferLeadership:
    to: str
    reason: str


@dataclass(frozen=True)
class DefineAsset:
    name: str
    decimals: int


@dataclass(frozen=True)
class DefinePair:
    pair: PairDefinition


@dataclass(frozen=True)
class ChangePair:
    """Change the limits and fees of a pair."""

    pair: PairDefinition


@dataclass(frozen=True)
class Recover:
    """Start a new incarnation on the node of the survivor."""

    survivor: Member
    incarnation: str
    last_term: int
    last_index: int
    force: bool = False


@dataclass(frozen=True)
class Promote:
    """Ask a node of a standby to take over. The other fields are those of ``archive_settings.Standby``."""

    pod: str
    source_index: int | None
    token: str | None = None
    force: bool = False
    supersede: bool = False


@dataclass(frozen=True)
class SetDemoted:
    """Freeze the group, or let it continue. The group rejects the latter while its archive has a fence."""

    demoted: bool


Action = (
    SetFinalizer
    | RecordMembers
    | ApplyObject
    | CreateSecret
    | ReplaceSecret
    | DeleteObject
    | EvictPod
    | DeletePod
    | DeleteClaim
    | LabelClaim
    | GrowClaim
    | ChangeMembers
    | TransferLeadership
    | DefineAsset
    | DefinePair
    | ChangePair
    | Recover
    | Promote
    | SetDemoted
)

# No later action depends on these. If one is rejected, for example because a port is in use, the plan continues.
INDEPENDENT = (RecordMembers, ApplyObject, DeleteObject, LabelClaim, GrowClaim, DefineAsset, DefinePair, ChangePair)

DISRUPTIVE = (EvictPod, DeletePod, DeleteClaim, ChangeMembers, TransferLeadership, Recover, Promote)
