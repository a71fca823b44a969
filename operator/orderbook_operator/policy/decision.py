"""The result of a policy: actions to carry out now, and reasons why something has to wait."""

from __future__ import annotations

from dataclasses import dataclass
from enum import Enum
from typing import NamedTuple

from orderbook_operator.policy.actions import Action


class Reason(Enum):
    """Why something has to wait. The reason of a condition."""

    # Conditions in the cluster or the resource
    NAME_TAKEN = "NameTaken"
    RESTORE_INCOMPLETE = "RestoreIncomplete"
    IDENTITY_LOST = "IdentityLost"
    INCARNATION_DIFFERS = "IncarnationDiffers"
    CLAIM_TERMINATING = "ClaimTerminating"
    SECRET_UNREADABLE = "SecretUnreadable"
    NOT_ALLOWED = "NotAllowed"
    TEARING_DOWN = "TearingDown"
    PAIR_DIFFERS = "PairDiffers"
    PAIR_REFUSED = "PairRefused"
    ACCOUNTS_DIFFER = "AccountsDiffer"
    CHANGED_ON_ADMISSION = "ChangedOnAdmission"
    # The state of the group
    BOOTSTRAPPING = "Bootstrapping"
    NO_LEADER = "NoLeader"
    CHANGE_IN_PROGRESS = "ChangeInProgress"
    MEMBERS_CATCH_UP = "MembersCatchUp"
    ROTATING_CREDENTIALS = "RotatingCredentials"
    QUORUM_AT_RISK = "QuorumAtRisk"
    # Archives
    RESTORING = "Restoring"
    PROMOTING = "Promoting"
    RESTORE_REFUSED = "RestoreRefused"
    PROMOTION_REFUSED = "PromotionRefused"  # the CRD allows a withdrawal with this reason
    PROMOTION_INCOMPLETE = "PromotionIncomplete"
    OBJECTS_SKIPPED = "ObjectsSkipped"
    DEMOTING = "Demoting"
    DEMOTED = "Demoted"
    FENCED = "Fenced"
    ARCHIVE_MISCONFIGURED = "ArchiveMisconfigured"
    HOLE_FOUND = "HoleFound"
    ARCHIVE_UNREADABLE = "ArchiveUnreadable"
    ARCHIVE_BEHIND = "ArchiveBehind"
    BOOTSTRAP_IGNORED = "BootstrapIgnored"
    # Add-ons
    ADDON_STARTING = "AddonStarting"
    ADDON_OUTDATED = "AddonOutdated"
    ADDON_DOWN = "AddonDown"
    # Rolling updates
    ROLLING_UPDATE = "RollingUpdate"
    UPDATE_ROLLED_BACK = "UpdateRolledBack"
    POD_UNSTABLE = "PodUnstable"
    UPGRADE_QUEUED = "UpgradeQueued"
    POD_NOT_STARTING = "PodNotStarting"
    # Scaling
    SCALING_UP = "ScalingUp"
    # Decisions of an administrator
    VOLUME_AT_RISK = "VolumeAtRisk"
    MEMBER_PINNED = "MemberPinned"
    REPLACEMENT_REFUSED = "ReplacementRefused"
    RECOVERING = "Recovering"
    RECOVERY_REFUSED = "RecoveryRefused"
    # Problems of pods, claims and nodes; see problems.py
    MEMBERS_DOWN = "MembersDown"
    POD_NOT_CREATED = "PodNotCreated"
    CLAIM_PENDING = "ClaimPending"
    GROUP_KEY_DIFFERS = "GroupKeyDiffers"
    MEMBER_OUTDATED = "MemberOutdated"
    MEMBER_QUARANTINED = "MemberQuarantined"
    GROUP_HALTED = "GroupHalted"
    NAME_CONFLICT = "NameConflict"
    DISK_CANNOT_GROW = "DiskCannotGrow"
    # Actions that failed; see reconcile.py
    ACTION_BLOCKED = "ActionBlocked"
    ACTION_REFUSED = "ActionRefused"


class Wait(NamedTuple):
    """Something that is wanted but not done now. ``message`` explains what it waits for.

    ``seconds`` is the time after which it can be done, or 0 if it does not wait for time.
    """

    reason: Reason
    message: str
    seconds: float = 0.0


@dataclass(frozen=True)
class Plan:
    """``actions`` in their order, and ``waits`` for the status.

    At most one action is disruptive, and it is the last one. After it the group must be observed again.
    """

    actions: tuple[Action, ...] = ()
    waits: tuple[Wait, ...] = ()

    def __add__(self, other: Plan) -> Plan:
        return Plan(self.actions + other.actions, self.waits + other.waits)

    def __bool__(self) -> bool:
        return bool(self.actions or self.waits)


NOTHING = Plan()


def do(*actions: Action) -> Plan:
    return Plan(actions)


def wait(reason: Reason, message: str, seconds: float = 0.0) -> Plan:
    return Plan(waits=(Wait(reason, message, seconds),))
