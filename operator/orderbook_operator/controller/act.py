"""Carries out actions through the API server or a node. The decisions are made in ``plan``.

Each action results in an ``Outcome``. If the API server does not answer, ``Unreachable`` is raised. The action may have
been executed then, and the next observation shows it.
"""

from __future__ import annotations

import base64
from enum import Enum
from typing import Any, NamedTuple

from orderbook.client.errors import ApiRejected
from orderbook_operator.api import names
from orderbook_operator.api.objects import Manifest, ObjectKey
from orderbook_operator.controller.cluster import (
    CLAIM,
    GROUP,
    POD,
    SECRET,
    Cluster,
    Conflict,
    Json,
    NotFound,
    Refused,
    Throttled,
    Unreachable,
    kind_of,
)
from orderbook_operator.controller.nodes import NodeAccess, NodeClients
from orderbook_operator.controller.observe import Snapshot
from orderbook_operator.manifests.compare import reclaimed
from orderbook_operator.policy.actions import (
    Action,
    ApplyObject,
    ChangeMembers,
    ChangePair,
    CreateSecret,
    DefineAsset,
    DefinePair,
    DeleteClaim,
    DeleteObject,
    DeletePod,
    EvictPod,
    GrowClaim,
    LabelClaim,
    Promote,
    RecordMembers,
    Recover,
    ReplaceSecret,
    SetDemoted,
    SetFinalizer,
    TransferLeadership,
)
from raftgroup.lowlevel.client import GroupError, Unavailable

RECLAIM_ATTEMPTS = 3

_ForLeader = ChangeMembers | TransferLeadership | DefineAsset | DefinePair | ChangePair | SetDemoted


class Outcome(Enum):
    """The outcome of an action, also a label of metrics."""

    DONE = "done"
    STALE = "stale"  # the state it was decided for has changed
    BLOCKED = "blocked"  # not possible now: a disruption budget, or a group without a leader
    OUTCOME_UNKNOWN = "outcome_unknown"  # a node did not answer
    FAILED = "failed"  # the API server reported a failure, for example of a webhook
    REFUSED = "refused"  # rejected by the API server or the group; repeating it is useless


class Result(NamedTuple):
    """``message`` is the reason if the action failed. ``answer`` is the object after it was applied."""

    outcome: Outcome
    message: str = ""
    answer: Manifest | None = None


DONE = Result(Outcome.DONE)


class Actor:
    """Carries out actions. It changes objects of the API server, and sends requests to nodes."""

    def __init__(self, cluster: Cluster, nodes: NodeClients) -> None:
        self._cluster = cluster
        self._nodes = nodes

    async def act(self, action: Action, snapshot: Snapshot) -> Result:
        """Carry out an action. Raises ``cluster.Unreachable`` if there was no answer."""
        try:
            answer = await self._do(action, snapshot)
        except (Conflict, NotFound) as error:
            return Result(Outcome.STALE, str(error))
        except Throttled as error:
            return Result(Outcome.BLOCKED, error.message)
        except Refused as error:
            return Result(Outcome.REFUSED, str(error))
        except Unreachable as error:
            if not error.status:
                raise
            return Result(Outcome.FAILED, error.message)
        except ApiRejected as error:
            return Result(_outcome_of_rejection(error), str(error))
        except NoTargetNode as error:
            return Result(Outcome.STALE, str(error))
        except GroupError as error:
            return Result(_outcome_of(error), str(error))
        return Result(Outcome.DONE, answer=answer)

    async def _do(self, action: Action, snapshot: Snapshot) -> Manifest | None:
        """Carry out an action, and return the object if it was applied."""
        if isinstance(action, SetFinalizer):
            await self._set_finalizer(action, snapshot)
        elif isinstance(action, RecordMembers):
            await self._record_members(action, snapshot)
        elif isinstance(action, ApplyObject):
            return await self._apply(action, snapshot)
        elif isinstance(action, CreateSecret | ReplaceSecret):
            await self._write_secret(action, snapshot)
        elif isinstance(action, _ForLeader):
            await self._ask_leader(action, snapshot)
        elif isinstance(action, Recover):
            access, pod, address = _node(snapshot, action.survivor.name)
            await self._nodes.recover(access, pod, address, action)
        elif isinstance(action, Promote):
            await self._nodes.promote(*_node(snapshot, action.pod), action)
        else:
            await self._change_part(action, snapshot.observed.resource.namespace)
        return None

    # --- the API server -----------------------------------------------------------------------------------------------

    async def _set_finalizer(self, action: SetFinalizer, snapshot: Snapshot) -> None:
        resource = snapshot.observed.resource
        others = [one for one in resource.metadata.finalizers if one != names.FINALIZER]
        wanted = [*others, names.FINALIZER] if action.present else others
        patch = {"metadata": {"resourceVersion": action.resource_version, "finalizers": wanted}}
        await self._cluster.patch(GROUP, resource.namespace, resource.name, patch)

    async def _record_members(self, action: RecordMembers, snapshot: Snapshot) -> None:
        resource = snapshot.observed.resource
        patch = {"metadata": {"uid": resource.metadata.uid, "annotations": {names.MEMBERS: action.members}}}
        await self._cluster.patch(GROUP, resource.namespace, resource.name, patch)

    async def _apply(self, action: ApplyObject, snapshot: Snapshot) -> Manifest:
        """Apply a manifest.

        A new object is created first, since applying it could take over an object that another owner has created in the
        meantime.
        """
        namespace, manifest = snapshot.observed.resource.namespace, action.manifest
        uid, version, reclaim = action.uid, action.resource_version, action.reclaim
        if not uid and manifest["kind"] == CLAIM.kind:  # an apply would try to remove the name of its volume
            return await self._cluster.create(manifest, namespace)
        if not uid:
            uid, reclaim = str((await self._cluster.create(manifest, namespace))["metadata"]["uid"]), True
        if reclaim:
            version = await self._reclaim(manifest, namespace, uid, version)
        precondition = {"resourceVersion": version} if version else {}
        return await self._cluster.apply(_with_metadata(manifest, uid=uid, **precondition), namespace)

    async def _reclaim(self, manifest: Manifest, namespace: str, uid: str, version: str) -> str:
        """Take over the fields of others, so that the following apply removes them.

        A conflict is retried, because controllers often update the status of a new object. It is not retried if
        ``version`` is given as a precondition. Returns the resourceVersion for the apply, or "" if it may be any.
        """
        key = ObjectKey(manifest["apiVersion"], manifest["kind"], manifest["metadata"]["name"])
        for attempts_left in reversed(range(RECLAIM_ATTEMPTS)):
            live = await self._cluster.get(kind_of(key), namespace, key.name)
            if live is None:
                return version  # the apply reports it
            metadata = live["metadata"]
            patch = {
                "uid": uid,
                "resourceVersion": version or metadata["resourceVersion"],
                "managedFields": reclaimed(metadata.get("managedFields") or [], key.api_version),
            }
            try:
                changed = await self._cluster.patch(kind_of(key), namespace, key.name, {"metadata": patch})
            except Conflict:
                if version or not attempts_left:
                    raise
            else:
                return str(changed["metadata"]["resourceVersion"]) if version else ""
        raise AssertionError("unreachable")

    async def _write_secret(self, action: CreateSecret | ReplaceSecret, snapshot: Snapshot) -> None:
        resource = snapshot.observed.resource
        manifest = {
            "apiVersion": SECRET.api_version,
            "kind": SECRET.kind,
            "metadata": {
                "name": action.name,
                "namespace": resource.namespace,
                "labels": names.labels(resource.name),
            },
            "type": "Opaque",
            "data": {key: base64.b64encode(value).decode("ascii") for key, value in sorted(action.data.items())},
        }
        if isinstance(action, CreateSecret):
            await self._cluster.create(manifest, resource.namespace)
            return
        expected = _with_metadata(manifest, uid=action.uid, resourceVersion=action.resource_version)
        await self._cluster.replace(expected, resource.namespace)

    async def _change_part(
        self, action: DeleteObject | EvictPod | DeletePod | DeleteClaim | LabelClaim | GrowClaim, namespace: str
    ) -> None:
        if isinstance(action, DeleteObject):
            await self._cluster.delete(action.key, namespace, action.uid)
        elif isinstance(action, EvictPod):
            await self._cluster.evict(namespace, action.pod, action.uid)
        elif isinstance(action, DeletePod):
            await self._cluster.delete(POD.key(action.pod), namespace, action.uid, action.resource_version)
        elif isinstance(action, DeleteClaim):
            await self._cluster.delete(CLAIM.key(action.claim), namespace, action.uid, action.resource_version)
        elif isinstance(action, LabelClaim):
            labels = {names.RETIRED: action.retired or None}
            patch: Json = {"metadata": {"uid": action.uid, "labels": labels}}
            await self._cluster.patch(CLAIM, namespace, action.claim, patch)
        else:
            patch = {"metadata": {"uid": action.uid}, "spec": {"resources": {"requests": {"storage": action.size}}}}
            await self._cluster.patch(CLAIM, namespace, action.claim, patch)

    # --- the nodes ----------------------------------------------------------------------------------------------------

    async def _ask_leader(self, action: _ForLeader, snapshot: Snapshot) -> None:
        group = snapshot.observed.group
        if group is None:
            raise NoTargetNode("the group has no known leader")
        access, pod, address = _node(snapshot, group.leader.name)
        if isinstance(action, ChangeMembers):
            voters, learners, expected = action.voters, action.learners, action.expected_index
            await self._nodes.change_members(access, pod, address, voters, learners, expected)
        elif isinstance(action, TransferLeadership):
            await self._nodes.transfer(access, pod, address, action.to)
        elif isinstance(action, DefineAsset):
            await self._nodes.define_asset(access, pod, address, action.name, action.decimals)
        elif isinstance(action, SetDemoted):
            await self._nodes.set_demoted(access, pod, address, action.demoted)
        elif isinstance(action, DefinePair):
            await self._nodes.define_pair(access, pod, address, action.pair)
        else:
            await self._nodes.change_pair(access, pod, address, action.pair)


class NoTargetNode(Exception):
    """The node for an action is not available any more."""


def _node(snapshot: Snapshot, pod: str) -> tuple[NodeAccess, str, str]:
    address = snapshot.addresses.get(pod)
    if snapshot.access is None or address is None:
        raise NoTargetNode(f"{pod} has no known address")
    return snapshot.access, pod, address


def _outcome_of_rejection(error: ApiRejected) -> Outcome:
    if error.code in ("promotion_refused", "archive_refused", "fenced", "demoted"):  # repeated until the cause ends
        return Outcome.BLOCKED
    is_final = error.code == "recovery_refused" or error.status not in (401, 404, 409, 421)
    return Outcome.REFUSED if is_final else Outcome.STALE


def _outcome_of(error: GroupError) -> Outcome:
    return Outcome.BLOCKED if isinstance(error, Unavailable) else Outcome.OUTCOME_UNKNOWN


def _with_metadata(manifest: Manifest, **fields: str) -> dict[str, Any]:
    return {**manifest, "metadata": {**manifest["metadata"], **fields}}
