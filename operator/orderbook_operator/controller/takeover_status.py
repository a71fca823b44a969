"""The conditions of a group that hands over to a successor, or has taken over. Pure.

=============  =======================================================================================================
Demoted        the group rejects all commands, and is archived to its end or fenced
AwaitsResume   after a takeover, the book accepts no orders until an administrator resumes it
LossyTakeover  the takeover was forced or went back to an earlier moment, so payments must be reconciled by hand
=============  =======================================================================================================

A condition appears when it first applies. Without a leader, it keeps its last value.
"""

from __future__ import annotations

from collections.abc import Iterator

from orderbook_operator.api.resource import Condition, ConditionType
from orderbook_operator.controller.archive_status import plugin_command
from orderbook_operator.policy import demotion
from orderbook_operator.policy.decision import Reason, Wait
from orderbook_operator.policy.observation import Observation, ObservedGroup

# The reason of each condition when it no longer applies.
_ENDED: dict[ConditionType, str] = {"Demoted": "Active", "AwaitsResume": "Resumed", "LossyTakeover": "Complete"}


def conditions(observed: Observation) -> Iterator[Condition]:
    group = observed.group
    found = {one.type: one for one in _applying(observed, group)} if group is not None else {}
    for type, reason in _ENDED.items():
        if type in found:
            yield found[type]
        elif (before := observed.resource.status.condition(type)) is not None:
            yield before if group is None else Condition.undated(type, "False", reason, "")


def problems(observed: Observation) -> list[Wait]:
    """Return what the condition Degraded reports: a fence, unless ``spec.demoted`` expects it."""
    found = observed.group.demotion if observed.group is not None else None
    if found is None or not found.fence or observed.resource.spec.demoted:
        return []
    return [Wait(Reason.FENCED, _describe_fence(found.fence))]


def _applying(observed: Observation, group: ObservedGroup) -> Iterator[Condition]:
    if (found := group.demotion) is not None:
        if found.fence:
            yield Condition.undated("Demoted", "True", Reason.FENCED.value, _describe_fence(found.fence))
        elif not found.is_archived:
            message = "the group rejects all commands, but its archive lacks the last entries"
            yield Condition.undated("Demoted", "False", Reason.DEMOTING.value, message)
        elif demotion.token(observed):
            yield Condition.undated("Demoted", "True", "Requested", f"promote the standby with the token {found.token}")
        else:
            command = plugin_command(observed, "admin undemote")
            message = f"the token is {found.token}; to continue here, run {command} (runbook OrderBookDemoted)"
            yield Condition.undated("Demoted", "True", "ByAdministrator", message)
    if group.awaits_resume:
        command = plugin_command(observed, "admin resume", "--takeover")
        message = f"let the wallet repeat its transfers, then run {command} (runbook OrderBookAwaitsResume)"
        yield Condition.undated("AwaitsResume", "True", "TakenOver", message)
    if losses := dict(_losses(group)):
        message = f"{'; '.join(losses.values())} (runbook OrderBookAwaitsResume)"
        yield Condition.undated("LossyTakeover", "True", next(iter(losses)), message)


def _losses(group: ObservedGroup) -> Iterator[tuple[str, str]]:
    """Yield the reason and the description of each way in which the takeover may have lost a payment."""
    if group.forced:
        yield "Forced", f"the old group may still run, or have paid out more: {group.forced}"
    if (origin := group.origin) is not None and origin.end_index > origin.index:
        command = f"orderbook archive export {origin.url} --after {origin.index} --public-key KEY"
        undone = f"entries {origin.index + 1} to {origin.end_index} are undone"
        yield "EntriesUndone", f"{undone}; their transfers are the events 'transferred' of {command}"


def _describe_fence(fence: str) -> str:
    return f"the group rejects all commands, because {fence} (runbook OrderBookFenced)"
