"""The planned move: ``spec.demoted`` freezes a group, so that a standby can take over without a loss.

The operator ends only a demotion that the spec has asked for, which it recognises by ``status.demotionToken``. It never
ends that of an administrator or of a fence, and it never resumes a book after a takeover. If the status is lost, the
group stays demoted.
"""

from __future__ import annotations

from orderbook_operator.policy import identity
from orderbook_operator.policy.actions import SetDemoted
from orderbook_operator.policy.decision import NOTHING, Plan, Reason, do, wait
from orderbook_operator.policy.observation import Observation


def plan(observed: Observation) -> Plan:
    group, is_wanted = observed.group, observed.resource.spec.demoted
    if group is None or not identity.is_confirmed(observed):
        return NOTHING
    if group.demotion is None:
        return do(SetDemoted(True)) if is_wanted else NOTHING
    if group.demotion.fence:
        return NOTHING
    if not is_wanted:
        return do(SetDemoted(False)) if token(observed) else NOTHING
    return NOTHING if group.demotion.is_archived else wait(Reason.DEMOTING, "waiting until the demotion is archived")


def token(observed: Observation) -> str | None:
    """Return the token of the present demotion if the spec asks or has asked for it."""
    group, known = observed.group, observed.resource.status.demotion_token
    if group is None:
        return known
    if group.demotion is None:
        return None
    return group.demotion.token if observed.resource.spec.demoted or known == group.demotion.token else None
