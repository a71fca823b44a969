"""Events for the actions of the operator. The condition ``Progressing`` shows the same text.

Messages contain names but no uids or indexes, so that a repeated action increases the count of its Event.
"""

from __future__ import annotations

from typing import Literal, NamedTuple

from orderbook_operator.policy import actions as a


class EventMessage(NamedTuple):
    """The type, reason and message of an Event. The reason is one CamelCase word."""

    type: Literal["Normal", "Warning"]
    reason: str
    message: str


def event_of_action(action: a.Action) -> EventMessage:
    """Return the Event for an action that was carried out."""
    match action:
        case a.SetFinalizer(present):
            if present:
                return _normal("FinalizerAdded", "added the finalizer")
            return _normal("FinalizerRemoved", "deleted the objects of the group and removed the finalizer")
        case a.RecordMembers(members):
            return _normal("MembersRecorded", f"recorded the members {members}")
        case a.ApplyObject(manifest, uid, reclaim):
            what = f"{manifest['kind']} {manifest['metadata']['name']}"
            if not uid:
                return _normal("Created", f"created {what}")
            return _normal("Updated", f"updated {what}" + (" and removed the changes of others" if reclaim else ""))
        case a.CreateSecret(name):
            return _normal("Created", f"created Secret {name}")
        case a.ReplaceSecret(name):
            return _normal("Updated", f"updated Secret {name}")
        case a.DeleteObject(key, _, reason):
            return _normal("Deleted", f"deleted {key.kind} {key.name}: {reason}")
        case a.GrowClaim(claim, _, size):
            return _normal("ClaimResized", f"requested {size} for {claim}")
        case a.LabelClaim(claim, _, retired):
            if retired:
                return _normal("ClaimRetired", f"{claim} is no longer used: member {retired} left the group")
            return _normal("ClaimReused", f"{claim} is used again")
        case a.DefineAsset(name, decimals):
            return _normal("AssetDefined", f"{name}: {decimals} decimals")
        case a.DefinePair(pair):
            return _normal("PairDefined", f"{pair.base}/{pair.quote}: tick {pair.tick}, lot {pair.lot}")
        case a.ChangePair(pair):
            return _normal("PairChanged", f"changed the limits or fees of {pair.base}/{pair.quote}")
        case a.SetDemoted(demoted):
            return _normal("Demoting", "froze the group") if demoted else _normal("Continuing", "ended the demotion")
        case _:
            return _disruptive(action)


def _disruptive(action: a.Action) -> EventMessage:
    match action:
        case a.EvictPod(pod, _, reason):
            return _normal("PodEvicted", f"{pod}: {reason}")
        case a.DeletePod(pod, _, reason):
            return _normal("PodDeleted", f"{pod}: {reason}")
        case a.DeleteClaim(claim, _, reason):
            return _normal("ClaimDeleted", f"{claim}: {reason}")
        case a.ChangeMembers(_, _, _, reason):
            return _normal("MembersChanged", reason)
        case a.TransferLeadership(to, reason):
            return _normal("LeadershipTransferred", f"to {to}: {reason}")
        case a.Recover(survivor, incarnation):
            message = f"recovered the group from {survivor}; incarnation {incarnation} has ended"
            return EventMessage("Warning", "Recovered", message)
        case a.Promote():
            return _normal("Promoting", "the standby takes over from the other group and starts a new incarnation")
    raise AssertionError(f"no Event for {action!r}")


def _normal(reason: str, message: str) -> EventMessage:
    return EventMessage("Normal", reason, message)
