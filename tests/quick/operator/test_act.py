"""Actions, their preconditions, and their outcomes."""

from __future__ import annotations

import base64
from collections.abc import AsyncIterator, Callable
from dataclasses import replace
from typing import Any

import pytest
import pytest_asyncio

from orderbook.client.errors import ApiRejected
from orderbook_operator.api import names
from orderbook_operator.api.objects import ObjectKey
from orderbook_operator.controller.act import Actor, Outcome
from orderbook_operator.controller.cluster import SERVICE, Cluster, Unreachable
from orderbook_operator.controller.nodes import NodeAccess
from orderbook_operator.controller.observe import Snapshot
from orderbook_operator.policy import actions as a
from orderbook_operator.policy.observation import Member, Observation, ObservedGroup, ObservedPod, PairDefinition
from raftgroup.sessions.errors import OutcomeUnknown, Unavailable
from support.operator import api_server, resources
from support.operator.api_server import ApiServer, Faults

NAMESPACE = resources.NAMESPACE
CORE = f"/api/v1/namespaces/{NAMESPACE}"
MEMBER = Member("eth-0", 7)
PAIR = PairDefinition("ETH", "USDC", "0.01", "0.001", (("max_quantity", 5),))


class FakeNodes:
    """Records the requests to nodes, and raises ``answer`` if it is set."""

    def __init__(self) -> None:
        self.asked: list[tuple[str, Any]] = []
        self.answer: Exception | None = None

    def __getattr__(self, name: str) -> Any:
        async def ask(access: NodeAccess, pod: str, address: str, *rest: Any) -> None:
            self.asked.append((name, (pod, address, *rest)))
            if self.answer is not None:
                raise self.answer

        return ask


@pytest_asyncio.fixture
async def server() -> AsyncIterator[ApiServer]:
    async with api_server.running() as running:
        yield running


@pytest_asyncio.fixture
async def cluster(server: ApiServer) -> AsyncIterator[Cluster]:
    async with api_server.client(server, "operator") as opened:
        yield opened


@pytest.fixture
def nodes() -> FakeNodes:
    return FakeNodes()


@pytest.fixture
def actor(cluster: Cluster, nodes: FakeNodes) -> Actor:
    return Actor(cluster, nodes)  # type: ignore[arg-type]


def snapshot(**seen: Any) -> Snapshot:
    pod = ObservedPod("eth-0", "uid", 0, "", "", 0.0, running=True, address="10.0.0.7")
    members = ObservedGroup(MEMBER, 3, "ab", 12, True, False, ())
    observation = Observation(0.0, resources.group(), "image", pods=(pod,), group=members)
    return Snapshot(replace(observation, **seen), {}, None, NodeAccess("eth", NAMESPACE))


def stored(server: ApiServer, kind: str, name: str, **metadata: Any) -> dict[str, Any]:
    manifest = {"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "namespace": NAMESPACE, **metadata}}
    plural = {"Pod": "pods", "PersistentVolumeClaim": "persistentvolumeclaims", "Service": "services"}[kind]
    return server.put(manifest, plural)


# --- the API server ---------------------------------------------------------------------------------------------------


async def test_other_finalizers_are_kept(server: ApiServer, actor: Actor) -> None:
    raw = server.put(
        {
            "apiVersion": "orderbook.dev/v1alpha1",
            "kind": "OrderBookGroup",
            "metadata": {"name": "eth", "namespace": NAMESPACE, "finalizers": ["other/one"], "uid": resources.UID},
            "spec": {},
        },
        names.PLURAL,
    )
    path = f"/apis/orderbook.dev/v1alpha1/namespaces/{NAMESPACE}/{names.PLURAL}/eth"

    def seen() -> Snapshot:
        return snapshot(resource=resources.group().from_object(server.objects[path]))

    version = raw["metadata"]["resourceVersion"]
    assert (await actor.act(a.SetFinalizer(True, version), seen())).outcome is Outcome.DONE
    assert server.objects[path]["metadata"]["finalizers"] == ["other/one", names.FINALIZER]
    assert (await actor.act(a.SetFinalizer(False, version), seen())).outcome is Outcome.STALE
    assert server.objects[path]["metadata"]["finalizers"] == ["other/one", names.FINALIZER]
    version = server.objects[path]["metadata"]["resourceVersion"]
    assert (await actor.act(a.SetFinalizer(False, version), seen())).outcome is Outcome.DONE
    assert server.objects[path]["metadata"]["finalizers"] == ["other/one"]


SERVICE_MANIFEST = {
    "apiVersion": "v1",
    "kind": "Service",
    "metadata": {"name": "eth", "namespace": NAMESPACE},
    "spec": {"clusterIP": "None"},
}


async def test_a_new_object_is_created_and_then_applied(server: ApiServer, actor: Actor) -> None:
    assert (await actor.act(a.ApplyObject(SERVICE_MANIFEST), snapshot())).outcome is Outcome.DONE
    made = server.objects[f"{CORE}/services/eth"]
    assert made["spec"] == {"clusterIP": "None"}
    (entry,) = made["metadata"]["managedFields"]
    assert (entry["manager"], entry["operation"]) == (names.FIELD_MANAGER, "Apply")
    assert [method for method, _, _ in server.requests] == ["POST", "GET", "PATCH", "PATCH"]
    assert server.requests[-1][2]["metadata"]["uid"] == made["metadata"]["uid"]


async def test_an_apply_returns_the_object(server: ApiServer, actor: Actor) -> None:
    live = stored(server, "Service", "eth", labels={"team": "a"})
    result = await actor.act(a.ApplyObject(SERVICE_MANIFEST, live["metadata"]["uid"]), snapshot())
    assert result.answer == server.objects[f"{CORE}/services/eth"]


async def test_an_object_created_by_others_in_the_meantime_is_not_taken_over(server: ApiServer, actor: Actor) -> None:
    theirs = stored(server, "Service", "eth")
    result = await actor.act(a.ApplyObject(SERVICE_MANIFEST), snapshot())
    assert result.outcome is Outcome.STALE
    assert server.objects[f"{CORE}/services/eth"] == theirs


async def test_an_object_with_another_uid_is_not_changed(server: ApiServer, actor: Actor) -> None:
    stored(server, "Service", "eth")
    for reclaim in (False, True):
        result = await actor.act(a.ApplyObject(SERVICE_MANIFEST, "the one before", reclaim), snapshot())
        assert result.outcome is Outcome.STALE
    assert "spec" not in server.objects[f"{CORE}/services/eth"]


async def test_fields_of_others_are_reclaimed_before_the_apply(server: ApiServer, actor: Actor) -> None:
    entry = {"manager": "kubectl-edit", "operation": "Update", "fieldsV1": {"f:spec": {"f:type": {}}}}
    live = stored(server, "Service", "eth", managedFields=[entry])
    result = await actor.act(a.ApplyObject(SERVICE_MANIFEST, live["metadata"]["uid"], reclaim=True), snapshot())
    assert result.outcome is Outcome.DONE
    _, reclaim, apply = server.requests
    assert reclaim[2]["metadata"]["managedFields"][0]["fieldsV1"] == {"f:spec": {"f:type": {}}}
    assert reclaim[2]["metadata"]["resourceVersion"] == live["metadata"]["resourceVersion"]
    assert apply[2]["spec"] == {"clusterIP": "None"}


@pytest.mark.parametrize("reclaim", [False, True])
async def test_a_stateful_set_that_has_changed_is_not_applied(server: ApiServer, actor: Actor, reclaim: bool) -> None:
    live = stored(server, "Service", "eth")["metadata"]
    late = a.ApplyObject(SERVICE_MANIFEST, live["uid"], reclaim, live["resourceVersion"])
    assert (await actor.act(late, snapshot())).outcome is Outcome.DONE
    server.objects[f"{CORE}/services/eth"]["spec"] = {}
    assert (await actor.act(late, snapshot())).outcome is Outcome.STALE
    assert server.objects[f"{CORE}/services/eth"]["spec"] == {}


async def test_a_status_update_in_the_meantime_does_not_prevent_a_takeover(
    server: ApiServer, cluster: Cluster, actor: Actor, monkeypatch: pytest.MonkeyPatch
) -> None:
    live = stored(server, "Service", "eth")
    read, reports = cluster.get, [1, 2]

    async def and_then_it_changes(*where: Any) -> Any:
        found = await read(*where)
        if reports:
            reports.pop()
            stored(server, "Service", "eth")
        return found

    monkeypatch.setattr(cluster, "get", and_then_it_changes)
    takeover = a.ApplyObject(SERVICE_MANIFEST, live["metadata"]["uid"], reclaim=True)
    assert (await actor.act(takeover, snapshot())).outcome is Outcome.DONE
    reports += [1, 2, 3]
    assert (await actor.act(takeover, snapshot())).outcome is Outcome.STALE


async def test_a_secret_is_created_once_and_not_changed_after_a_change_by_others(
    server: ApiServer, actor: Actor
) -> None:
    create = a.CreateSecret("eth-identity", {"key": b"\x00secret"})
    assert (await actor.act(create, snapshot())).outcome is Outcome.DONE
    made = server.objects[f"{CORE}/secrets/eth-identity"]
    assert made["data"] == {"key": base64.b64encode(b"\x00secret").decode()}
    assert made["metadata"]["labels"] == names.labels("eth")
    assert "ownerReferences" not in made["metadata"]
    assert "app.kubernetes.io/instance" not in made["metadata"]["labels"], "Argo CD would prune it"
    assert (await actor.act(create, snapshot())).outcome is Outcome.STALE
    uid, version = made["metadata"]["uid"], made["metadata"]["resourceVersion"]
    change = a.ReplaceSecret("eth-identity", {"key": b"new"}, uid, version)
    assert (await actor.act(replace(change, uid="another"), snapshot())).outcome is Outcome.STALE
    assert (await actor.act(change, snapshot())).outcome is Outcome.DONE
    assert (await actor.act(change, snapshot())).outcome is Outcome.STALE
    assert server.objects[f"{CORE}/secrets/eth-identity"]["data"] == {"key": base64.b64encode(b"new").decode()}


async def test_recording_the_members_keeps_other_annotations(server: ApiServer, actor: Actor) -> None:
    path = f"/apis/orderbook.dev/v1alpha1/namespaces/{NAMESPACE}/{names.PLURAL}/eth"
    metadata = {"name": "eth", "namespace": NAMESPACE, "annotations": {"team": "desk"}, "uid": resources.UID}
    server.put({"apiVersion": "orderbook.dev/v1alpha1", "kind": "OrderBookGroup", "metadata": metadata}, names.PLURAL)
    assert (await actor.act(a.RecordMembers("eth-0,eth-1"), snapshot())).outcome is Outcome.DONE
    assert server.objects[path]["metadata"]["annotations"] == {"team": "desk", names.MEMBERS: "eth-0,eth-1"}


async def test_no_secret_is_ever_patched_applied_or_listed(server: ApiServer, actor: Actor) -> None:
    await actor.act(a.CreateSecret("eth-authority", {}), snapshot())
    made = server.objects[f"{CORE}/secrets/eth-authority"]["metadata"]
    await actor.act(a.ReplaceSecret("eth-authority", {}, made["uid"], made["resourceVersion"]), snapshot())
    await actor.act(a.DeleteObject(ObjectKey("v1", "Secret", "eth-authority"), made["uid"], "why"), snapshot())
    assert [method for method, _, _ in server.requests] == ["POST", "PUT", "DELETE"]


@pytest.mark.parametrize(
    ("kind", "name", "action"),
    [
        ("Pod", "eth-0", lambda uid: a.DeletePod("eth-0", uid, "why")),
        ("Pod", "eth-0", lambda uid: a.EvictPod("eth-0", uid, "why")),
        ("PersistentVolumeClaim", "data-eth-0", lambda uid: a.DeleteClaim("data-eth-0", uid, "why")),
        ("Service", "eth", lambda uid: a.DeleteObject(SERVICE.key("eth"), uid, "why")),
    ],
)
async def test_a_deletion_names_the_uid(server: ApiServer, actor: Actor, kind: str, name: str, action: Any) -> None:
    live = stored(server, kind, name)
    assert (await actor.act(action("the one before"), snapshot())).outcome is Outcome.STALE
    assert len(server.objects) == 1
    assert (await actor.act(action(live["metadata"]["uid"]), snapshot())).outcome is Outcome.DONE
    assert not server.objects
    assert (
        await actor.act(action(live["metadata"]["uid"]), snapshot())
    ).outcome is Outcome.DONE  # a missing object is not an error


@pytest.mark.parametrize(
    ("kind", "action"),
    [
        ("Pod", lambda uid: a.DeletePod("eth-0", uid, "its container isn't running", "1")),
        ("PersistentVolumeClaim", lambda uid: a.DeleteClaim("eth-0", uid, "its member left", "1")),
    ],
)
async def test_an_object_that_has_changed_is_not_deleted(
    server: ApiServer, actor: Actor, kind: str, action: Callable[[str], Any]
) -> None:
    live = stored(server, kind, "eth-0")
    action = action(live["metadata"]["uid"])
    assert (await actor.act(action, snapshot())).outcome is Outcome.STALE
    assert (
        await actor.act(replace(action, resource_version=live["metadata"]["resourceVersion"]), snapshot())
    ).outcome is (Outcome.DONE)


async def test_an_eviction_against_the_disruption_budget_is_blocked(server: ApiServer, actor: Actor) -> None:
    live = stored(server, "Pod", "eth-0", annotations={"test/budget": "used up"})
    result = await actor.act(a.EvictPod("eth-0", live["metadata"]["uid"], "why"), snapshot())
    assert result.outcome is Outcome.BLOCKED
    assert "disruption budget" in result.message


async def test_a_claim_is_labelled_resized_and_used_again(server: ApiServer, actor: Actor) -> None:
    live = stored(server, "PersistentVolumeClaim", "data-eth-3")
    uid, path = live["metadata"]["uid"], f"{CORE}/persistentvolumeclaims/data-eth-3"
    assert (await actor.act(a.LabelClaim("data-eth-3", uid, "77"), snapshot())).outcome is Outcome.DONE
    assert server.objects[path]["metadata"]["labels"] == {names.RETIRED: "77"}
    assert (await actor.act(a.LabelClaim("data-eth-3", uid, ""), snapshot())).outcome is Outcome.DONE
    assert server.objects[path]["metadata"]["labels"] == {}
    assert (await actor.act(a.GrowClaim("data-eth-3", uid, "8Gi"), snapshot())).outcome is Outcome.DONE
    assert server.objects[path]["spec"]["resources"]["requests"] == {"storage": "8Gi"}
    assert (await actor.act(a.GrowClaim("data-eth-3", "another", "9Gi"), snapshot())).outcome is Outcome.STALE


async def test_a_rejection_has_the_message_of_the_api_server(server: ApiServer, actor: Actor) -> None:
    server.fail("", Faults(refused=403, reason="Forbidden"))
    result = await actor.act(a.DeletePod("eth-0", "uid", "why"), snapshot())
    assert result.outcome is Outcome.REFUSED
    assert result.message == f"delete {CORE}/pods/eth-0: the test says so"


async def test_a_failure_has_the_message_of_the_api_server(server: ApiServer, actor: Actor) -> None:
    """Examples are an eviction with two disruption budgets, and a failed webhook."""
    server.fail("", Faults(refused=500, reason="InternalError"))
    result = await actor.act(a.EvictPod("eth-0", "uid", "why"), snapshot())
    assert result[:2] == (Outcome.FAILED, "the test says so")


async def test_an_unreachable_api_server_ends_the_reconciliation(nodes: FakeNodes) -> None:
    nowhere = ApiServer()
    nowhere.url = "http://127.0.0.1:1"
    async with api_server.client(nowhere, "operator") as cluster:
        actor = Actor(cluster, nodes)  # type: ignore[arg-type]
        with pytest.raises(Unreachable):
            await actor.act(a.DeletePod("eth-0", "uid", "why"), snapshot())


# --- the nodes --------------------------------------------------------------------------------------------------------

CHANGE = a.ChangeMembers((MEMBER,), (Member("eth-1", 8),), 12, "eth-1 is added")


@pytest.mark.parametrize(
    ("action", "asked"),
    [
        (CHANGE, ("change_members", ("eth-0", "10.0.0.7", (MEMBER,), (Member("eth-1", 8),), 12))),
        (a.TransferLeadership("eth-1", "why"), ("transfer", ("eth-0", "10.0.0.7", "eth-1"))),
        (a.DefinePair(PAIR), ("define_pair", ("eth-0", "10.0.0.7", PAIR))),
        (a.ChangePair(PAIR), ("change_pair", ("eth-0", "10.0.0.7", PAIR))),
        (a.Recover(MEMBER, "ab", 3, 99), ("recover", ("eth-0", "10.0.0.7", a.Recover(MEMBER, "ab", 3, 99)))),
        (a.SetDemoted(True), ("set_demoted", ("eth-0", "10.0.0.7", True))),
    ],
)
async def test_requests_go_to_the_leader_or_the_survivor(
    actor: Actor, nodes: FakeNodes, action: a.Action, asked: tuple[str, Any]
) -> None:
    assert (await actor.act(action, snapshot())).outcome is Outcome.DONE
    assert nodes.asked == [asked]


@pytest.mark.parametrize(
    ("answer", "outcome"),
    [
        (ApiRejected(409, {"message": "the configuration is another one"}), Outcome.STALE),
        (ApiRejected(409, {"message": "restore instead", "code": "recovery_refused"}), Outcome.REFUSED),
        (ApiRejected(409, {"message": "another token", "code": "promotion_refused"}), Outcome.BLOCKED),
        (ApiRejected(404, {"message": "not found"}), Outcome.STALE),
        (ApiRejected(401, {"message": "the token has expired"}), Outcome.STALE),
        (ApiRejected(422, {"message": "an even number of voters"}), Outcome.REFUSED),
        (ApiRejected(403, {"message": "the role may not do this"}), Outcome.REFUSED),
        (Unavailable("no_leader"), Outcome.BLOCKED),
        (OutcomeUnknown("no answer within 15 s"), Outcome.OUTCOME_UNKNOWN),
    ],
)
async def test_errors_of_nodes_have_an_outcome(
    actor: Actor, nodes: FakeNodes, answer: Exception, outcome: Outcome
) -> None:
    nodes.answer = answer
    result = await actor.act(CHANGE, snapshot())
    assert result.outcome is outcome
    assert result.message == str(answer)


async def test_an_action_without_a_target_node_is_stale(actor: Actor, nodes: FakeNodes) -> None:
    assert (await actor.act(CHANGE, snapshot(group=None))).outcome is Outcome.STALE
    assert (await actor.act(CHANGE, snapshot(pods=()))).outcome is Outcome.STALE
    assert (await actor.act(a.Recover(MEMBER, "ab", 3, 99), snapshot(pods=()))).outcome is Outcome.STALE
    assert not nodes.asked
