"""Plan for an observed group, and describe the result in words."""

from __future__ import annotations

import random
from typing import Any

from orderbook_operator.controller.plan import Plan, plan
from orderbook_operator.policy import actions as a
from orderbook_operator.policy.observation import Observation
from support.operator.observed_groups import (
    observation,
    spec,
)

NEW_IMAGE = spec(image="registry.example.com/orderbook:2")
UPGRADE, NOT_NOW = observation(default_image="registry.example.com/orderbook:3"), observation(may_upgrade=False)


def planned(observed: Observation) -> Plan:
    return plan(observed, random.Random(1).randbytes)


def described(action: a.Action) -> str:
    """Return a short description of an action."""
    match action:
        case a.ApplyObject(manifest):
            about = f"{manifest['kind']}"
            if manifest["kind"] == "StatefulSet":
                about += f" of {manifest['spec']['replicas']}"
        case a.ChangeMembers(voters, learners):
            short = [f"{one.name[-1]}/{one.id}" if one.id > 900 else one.name[-1] for one in voters]
            about = ",".join(short) + "".join(f"+{one.name[-1]}" for one in learners)
        case a.DeleteObject(key):
            about = key.kind
        case a.SetFinalizer(present):
            about = str(present)
        case a.TransferLeadership(to):
            about = to
        case a.LabelClaim(name, _, retired):
            about = f"{name} {'retired' if retired else 'used'}"
        case a.DefinePair(pair) | a.ChangePair(pair):
            about = pair.base
        case a.Recover(survivor):
            about = survivor.name
        case _:
            fields: Any = action
            about = getattr(fields, "pod", "") or getattr(fields, "claim", "") or getattr(fields, "name", "")
    return f"{type(action).__name__} {about}"
