"""Execute an action of the operator, with the preconditions that the API server, Raft and the nodes check."""

from __future__ import annotations

import copy
from typing import Any

from orderbook_operator.api import names
from orderbook_operator.api.objects import ObjectKey
from orderbook_operator.policy import actions as a
from orderbook_operator.policy.from_manifests import is_owned
from orderbook_operator.policy.observation import Demotion
from raftgroup.groups.identity import recovered_incarnation
from raftgroup.raft import Member as RaftMember
from support.simulation_operator.raft_model import Disk, Refused, SimulatedGroup
from support.simulation_operator.world import BUDGET, NAME, STATEFUL_SET, Claim, Pod, Secret, World


def execute(world: World, action: a.Action) -> None:
    """Apply ``action`` to ``world``. Raises Refused, and changes nothing, if a precondition fails."""
    match action:
        case a.SetFinalizer(present):
            world.finalizers = [names.FINALIZER] if present else []
            world.gone = world.deleted and not present
        case a.ApplyObject(manifest, uid, _, version):
            _apply(world, manifest, uid, version)
        case a.RecordMembers(members):
            world.annotations = {**world.annotations, names.MEMBERS: members}
        case a.CreateSecret(name, data):
            if name in world.secrets:
                raise Refused(f"{name} exists")
            world.secrets[name] = Secret(world.uid(), str(world.number()), dict(data))
        case a.ReplaceSecret(name, data, uid, version):
            stored = world.secrets.get(name)
            if stored is None or (stored.uid, stored.version) != (uid, version):
                raise Refused(f"{name} changed")
            stored.data, stored.version = dict(data), str(world.number())
        case a.DeleteObject(key, uid):
            _delete(world, key, uid)
        case a.DefinePair(pair):
            _require_commands(world)
            world.pairs.setdefault((pair.base, pair.quote), pair)
        case a.ChangePair(pair):
            _require_commands(world)
            world.pairs[pair.base, pair.quote] = pair
        case a.SetDemoted(demoted):
            _group_with_leader(world)
            if not demoted and world.demotion is not None and world.demotion.fence:
                raise Refused("the archive has a fence")
            world.demotion = (world.demotion or Demotion(f"{world.number()}-00ff")) if demoted else None
        case a.LabelClaim(claim, uid, retired):
            labelled = _claim(world, claim, uid)
            labelled.retired, labelled.version = retired, world.number()
        case a.GrowClaim(claim, uid, size):
            _claim(world, claim, uid).requested = size
        case _:
            _disrupt(world, action)


def _disrupt(world: World, action: a.Action) -> None:
    match action:
        case a.DeleteClaim(claim, uid, _, version):
            deleted = _claim(world, claim, uid)
            if version and str(deleted.version) != version:
                raise Refused(f"{claim} changed")
            deleted.terminating = True
        case a.DeletePod(pod, uid, _, version):
            found = _pod(world, pod, uid)
            if version and str(found.version) != version:
                raise Refused(f"{pod} changed")
            found.terminating = True
        case a.EvictPod(pod, uid):
            _evict(world, _pod(world, pod, uid))
        case a.ChangeMembers(voters, learners, expected):
            group = _group_with_leader(world)
            group.change(voters, learners, expected, world.alive(group), world.unassigned_nodes())
        case a.TransferLeadership(to):
            group = _group_with_leader(world)
            group.transfer(to, world.alive(group))
        case a.Recover(survivor, incarnation, last_term, last_index):
            _recover(world, survivor, incarnation, (last_term, last_index))
        case a.Promote():
            _promote(world, action)
        case _:
            raise AssertionError(f"unknown action {action!r}")


def _promote(world: World, action: a.Promote) -> None:
    """Promote one node. When it succeeds, it passes the promotion on to the others, once."""
    if not all(world.is_standby(pod) for pod in world.pods.values()):
        raise Refused("a promotion needs all nodes")
    target = world.pods[action.pod]
    if target.promoted:
        return
    world.promote(target, action.force)
    if target.refusal:
        raise Refused(target.refusal)
    for pod in world.pods.values():
        world.promote(pod, action.force)


def _require_commands(world: World) -> None:
    _group_with_leader(world)
    assert world.demotion is None, "a demoted group got a command"


def _group_with_leader(world: World) -> SimulatedGroup:
    group = world.group()
    if group is None:
        raise Refused("no leader")
    return group


def _apply(world: World, manifest: Any, uid: str, expected: str) -> None:
    key = ObjectKey(manifest["apiVersion"], manifest["kind"], manifest["metadata"]["name"])
    live = world.objects.get(key)
    if (live["metadata"]["uid"] if live is not None else "") != uid:
        raise Refused(f"{key} is another one")
    if expected and live is not None and live["metadata"]["resourceVersion"] != expected:
        raise Refused(f"{key} changed")
    made = copy.deepcopy(dict(manifest))
    if key == STATEFUL_SET:
        for container in made["spec"]["template"]["spec"]["containers"]:
            container["image"] = world.mirror + container["image"].removeprefix(world.mirror)
    generation = (
        live["metadata"]["generation"] + (live["spec"] != made["spec"]) if live is not None and "spec" in made else 1
    )
    version = str(world.number())
    made["metadata"] |= {"uid": uid or world.uid(), "resourceVersion": version, "generation": generation}
    world.objects[key] = made


def _delete(world: World, key: ObjectKey, uid: str) -> None:
    if key.kind == "Secret":
        stored = world.secrets.get(key.name)
        if stored is None or stored.uid != uid:
            raise Refused(f"{key.name} is another one")
        del world.secrets[key.name]
        return
    live = world.objects.get(key)
    if live is None or live["metadata"]["uid"] != uid:
        raise Refused(f"{key} is another one")
    assert is_owned(live, world.resource_uid), f"{key} isn't owned by the group"
    del world.objects[key]
    if key == STATEFUL_SET:
        world.revisions.clear()


def _pod(world: World, name: str, uid: str) -> Pod:
    found = world.pods.get(name)
    if found is None or found.uid != uid:
        raise Refused(f"{name} is another one")
    return found


def _claim(world: World, name: str, uid: str) -> Claim:
    found = next((claim for claim in world.claims.values() if claim.name == name), None)
    if found is None or found.uid != uid:
        raise Refused(f"{name} is another one")
    return found


def _evict(world: World, pod: Pod) -> None:
    budget = world.objects.get(BUDGET)
    if budget is not None and pod.running:
        expected = world.objects[STATEFUL_SET]["spec"]["replicas"]
        healthy = sum(world.is_ready(other) for other in world.pods.values())
        desired = expected - budget["spec"]["maxUnavailable"]
        if healthy < desired or (world.is_ready(pod) and healthy <= desired):
            raise Refused("the disruption budget forbids it")
    pod.terminating = True


def _recover(world: World, survivor: Any, incarnation: str, end: tuple[int, int]) -> None:
    disk = world.processes().get(survivor)
    if disk is None:
        raise Refused(f"{survivor} doesn't answer")
    if (disk.incarnation, disk.end) != (incarnation, end) or world.group() is not None:
        raise Refused("the request doesn't fit")
    running = [m for m, other in world.processes().items() if other.incarnation == incarnation and m != survivor]
    assert not running, f"{running} of the old group run beside the recovered one"
    new = recovered_incarnation(bytes.fromhex(incarnation), RaftMember(*survivor), *end).hex()
    claim = world.claims[world.pods[survivor.name].ordinal]
    member = type(survivor)(survivor.name, world.number())
    claim.disk = Disk(member.id, new, (end[0] + 1, end[1] + 2))
    old = world.groups[incarnation]
    world.groups[new] = SimulatedGroup(new, incarnation, (member,), index=end[1] + 1, term=end[0] + 1, last=end[1] + 2)
    old.leader = None
    assert NAME in survivor.name
