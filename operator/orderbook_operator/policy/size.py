"""The number of pods in the StatefulSet, and their first ordinal.

======================================= =========================================================================
a leader answers                        1 + the highest ordinal of a member, including learners
... and ``spec.replicas`` is higher     one more, when all members are up; the new pod stays if a member lags again
... and a change is in progress         at least the present number
no leader answers                       1 + the highest ordinal of a claim that is not retired, and at least the present
                                        number
... and the group never had a leader    at least the initial size
during a recovery                       only the survivor; see ``recovery``
======================================= =========================================================================

Reducing the number stops only pods of members that have left the configuration.
"""

from __future__ import annotations

from typing import NamedTuple

from orderbook_operator.api import names
from orderbook_operator.policy import identity, recovery
from orderbook_operator.policy.observation import Observation, ObservedGroup
from orderbook_operator.policy.quorum import down


class Size(NamedTuple):
    """The ordinals from ``first`` to ``first + replicas - 1``. ``recovering`` is the consent during a recovery."""

    replicas: int
    first: int = 0
    recovering: str = ""

    def includes(self, ordinal: int) -> bool:
        return self.first <= ordinal < self.first + self.replicas


def wanted(observed: Observation) -> Size:
    """Return the size that the StatefulSet should have now. The identity must exist."""
    survivor = recovery.sole_survivor(observed)
    if survivor is not None:
        return Size(1, survivor.ordinal, str(survivor))
    live = observed.stateful_set.first + observed.stateful_set.replicas if observed.stateful_set is not None else 0
    group = observed.group
    if group is None or not identity.is_confirmed(observed):
        return Size(max(live, _from_claims(observed)))
    least = highest(observed, group) + 1
    if least == 0 or not group.settled:
        return Size(max(live, least))
    if observed.resource.spec.replicas > least and (_may_grow(observed, group, least) or live > least):
        return Size(least + 1)
    return Size(least)


def highest(observed: Observation, group: ObservedGroup) -> int:
    """The highest ordinal of a member, -1 if no member is named like a pod of this group."""
    ordinals = [names.ordinal(member.name, observed.name) for member in group.members]
    return max((ordinal for ordinal in ordinals if ordinal is not None), default=-1)


def _from_claims(observed: Observation) -> int:
    least = max((claim.ordinal for claim in observed.claims if not claim.retired), default=-1) + 1
    assert observed.identity is not None
    return least if observed.identity.incarnation and least else max(least, observed.identity.initial_size)


def _may_grow(observed: Observation, group: ObservedGroup, ordinal: int) -> bool:
    """No other member may lag, and the new pod's claim must not be going away, or belong to another owner."""
    claim, name = observed.claim(ordinal), names.claim(observed.name, ordinal)
    is_taken = any((key.kind, key.name) == ("PersistentVolumeClaim", name) for key in observed.foreign)
    return not down(observed, group) and not is_taken and not (claim is not None and claim.terminating)
