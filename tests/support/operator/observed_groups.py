"""Observations of converged groups, and functions that change them."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import replace
from typing import Any

from orderbook_operator.api import names
from orderbook_operator.policy.observation import Member, Observation, ObservedGroup, ObservedMember, ObservedPod
from support.simulation_operator.observe import observe
from support.simulation_operator.scenarios import converged_world

Change = Callable[[Observation], Observation]


def converged(replicas: int = 3, retention: str = "Retain") -> Observation:
    return observe(converged_world(replicas, retention))


def changed(observed: Observation, *changes: Change) -> Observation:
    for change in changes:
        observed = change(observed)
    return observed


def spec(**fields: Any) -> Change:
    def change(observed: Observation) -> Observation:
        resource = observed.resource.model_copy(update={"spec": observed.resource.spec.model_copy(update=fields)})
        return replace(observed, resource=resource)

    return change


def metadata(**fields: Any) -> Change:
    def change(observed: Observation) -> Observation:
        resource = observed.resource.model_copy(
            update={"metadata": observed.resource.metadata.model_copy(update=fields)}
        )
        return replace(observed, resource=resource)

    return change


def annotated(name: str, value: str) -> Change:
    def change(observed: Observation) -> Observation:
        return metadata(annotations={**observed.resource.annotations, name: value})(observed)

    return change


def observation(**fields: Any) -> Change:
    return lambda observed: replace(observed, **fields)


def pod(ordinal: int, **fields: Any) -> Change:
    def one(found: ObservedPod) -> ObservedPod:
        return replace(found, **fields) if found.ordinal == ordinal else found

    return lambda observed: replace(observed, pods=tuple(one(found) for found in observed.pods))


def no_pod(ordinal: int) -> Change:
    return lambda observed: replace(observed, pods=tuple(found for found in observed.pods if found.ordinal != ordinal))


def claim(ordinal: int, **fields: Any) -> Change:
    return lambda observed: replace(
        observed,
        claims=tuple(replace(found, **fields) if found.ordinal == ordinal else found for found in observed.claims),
    )


def group(**fields: Any) -> Change:
    def change(observed: Observation) -> Observation:
        assert observed.group is not None
        return replace(observed, group=replace(observed.group, **fields))

    return change


def member(ordinal: int, **fields: Any) -> Change:
    def change(observed: Observation) -> Observation:
        members = tuple(
            found._replace(**fields) if found.name == names.pod(observed.name, ordinal) else found
            for found in led(observed).members
        )
        return group(members=members)(observed)

    return change


def learner(ordinal: int, id: int, *, caught_up: bool) -> Change:
    def change(observed: Observation) -> Observation:
        new = ObservedMember(names.pod(observed.name, ordinal), id, "learner", 0, True, caught_up)
        return group(members=tuple(sorted((*led(observed).members, new))))(observed)

    return change


def new_pod(ordinal: int, **fields: Any) -> Change:
    """Add a pod like that of ordinal 0."""

    def change(observed: Observation) -> Observation:
        name = names.pod(observed.name, ordinal)
        made = replace(observed.pods[0], name=name, uid=f"uid-of-{name}", ordinal=ordinal, **fields)
        return replace(observed, pods=(*observed.pods, made))

    return change


def down(ordinal: int) -> Change:
    """Stop the process of a member."""

    def change(observed: Observation) -> Observation:
        return changed(observed, pod(ordinal, ready=False), member(ordinal, active=False, caught_up=False))

    return change


def stateful_set(**fields: Any) -> Change:
    def change(observed: Observation) -> Observation:
        assert observed.stateful_set is not None
        live = dict(observed.objects[observed.stateful_set_key])
        if "replicas" in fields:
            live = {**live, "spec": {**live["spec"], "replicas": fields["replicas"]}}
        objects = {**observed.objects, observed.stateful_set_key: live}
        return replace(observed, stateful_set=replace(observed.stateful_set, **fields), objects=objects)

    return change


def led(observed: Observation) -> ObservedGroup:
    assert observed.group is not None
    return observed.group


def id_of(observed: Observation, ordinal: int) -> Member:
    return next(one.member for one in led(observed).members if one.name == names.pod(observed.name, ordinal))


def leader_is(ordinal: int) -> Change:
    return lambda observed: group(leader=id_of(observed, ordinal))(observed)


def unassigned(ordinal: int, id: int) -> Change:
    return lambda observed: group(
        unassigned_nodes=(*led(observed).unassigned_nodes, Member(names.pod(observed.name, ordinal), id))
    )(observed)


no_leader: Change = observation(group=None, leader_error="no quorum")
