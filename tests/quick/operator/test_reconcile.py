"""Reconciliations: actions, status and Events."""

from __future__ import annotations

from collections.abc import AsyncIterator, Iterator
from dataclasses import replace
from typing import Any

import pytest
import pytest_asyncio

from orderbook_operator import addons
from orderbook_operator.api import names
from orderbook_operator.api.objects import Difference
from orderbook_operator.api.resource import OrderBookGroup
from orderbook_operator.controller import reconcile
from orderbook_operator.controller.act import DONE, Outcome, Result
from orderbook_operator.controller.cluster import Cluster, Unreachable
from orderbook_operator.controller.events import Recorder
from orderbook_operator.controller.metrics import Metrics, ReconcileResult
from orderbook_operator.controller.namespace_rights import NamespaceRights
from orderbook_operator.controller.observe import Snapshot
from orderbook_operator.controller.reconcile import Reconciler, Upgrades
from orderbook_operator.policy import actions as a
from orderbook_operator.policy.decision import Plan, Reason, Wait
from orderbook_operator.policy.objects import key_of
from orderbook_operator.policy.observation import ObservedPod, ObservedStatefulSet
from support.operator import api_server, observed_groups, resources
from support.operator.api_server import ApiServer, Faults

NAMESPACE = resources.NAMESPACE
KEY = (NAMESPACE, "eth")
PATH = f"/apis/orderbook.dev/v1alpha1/namespaces/{NAMESPACE}/{names.PLURAL}/eth"
FIRST = a.DeletePod("eth-1", "u1", "its container does not run")
SECOND = a.EvictPod("eth-2", "u2", "its pod template is outdated")


class FakeGroup:
    """An observer and an actor with given results."""

    def __init__(self) -> None:
        self.done: list[a.Action] = []
        self.results: list[Result | Exception] = []
        self.again: Snapshot | None = None
        self.lease: list[bool] = []
        self.seen: dict[str, Any] = {}

    async def observe(self, raw: dict[str, Any]) -> Snapshot:
        observation = replace(observed_groups.converged(), resource=OrderBookGroup.from_object(raw))
        return Snapshot(replace(observation, **self.seen), raw)

    async def refresh(self, snapshot: Snapshot) -> Snapshot | None:
        return self.again

    async def act(self, action: a.Action, snapshot: Snapshot) -> Result:
        result = self.results.pop(0) if self.results else DONE
        if isinstance(result, Exception):
            raise result
        self.done.append(action)
        return result

    def may_act(self) -> bool:
        return self.lease.pop(0) if self.lease else True


@pytest.fixture
def fake() -> FakeGroup:
    return FakeGroup()


@pytest.fixture
def planned(monkeypatch: pytest.MonkeyPatch) -> Iterator[list[Plan]]:
    """The plans that are returned one after the other, and then an empty one."""
    plans: list[Plan] = []
    monkeypatch.setattr(reconcile, "plan", lambda seen, random_bytes: plans.pop(0) if plans else Plan())
    yield plans
    assert not plans


@pytest_asyncio.fixture
async def server() -> AsyncIterator[ApiServer]:
    async with api_server.running() as running:
        running.put(
            {
                "apiVersion": "orderbook.dev/v1alpha1",
                "kind": names.KIND,
                "metadata": {"name": "eth", "namespace": NAMESPACE, "uid": resources.UID, "generation": 1},
                "spec": {},
            },
            names.PLURAL,
        )
        yield running


@pytest_asyncio.fixture
async def cluster(server: ApiServer) -> AsyncIterator[Cluster]:
    async with api_server.client(server, "operator") as opened:
        yield opened


@pytest.fixture
def metrics() -> Metrics:
    return Metrics()


@pytest.fixture
def reconciler(cluster: Cluster, fake: FakeGroup, metrics: Metrics) -> Reconciler:
    parts: Any = fake
    rights = NamespaceRights(cluster, "orderbook-system", "")
    return Reconciler(
        cluster, rights, parts, parts, Recorder(cluster, "test"), metrics, fake.may_act, resources.seeded()
    )


def status(server: ApiServer) -> dict[str, Any]:
    found: dict[str, Any] = server.objects[PATH].get("status", {})
    return found


def condition(server: ApiServer, type: str) -> dict[str, Any]:
    return next(one for one in status(server)["conditions"] if one["type"] == type)


def events(server: ApiServer) -> set[tuple[str, str]]:
    return {(one["reason"], one["message"]) for path, one in server.objects.items() if "/events/" in path}


async def test_the_finalizer_is_removed_in_a_terminating_namespace(
    server: ApiServer, cluster: Cluster, fake: FakeGroup, metrics: Metrics
) -> None:
    server.fail("", Faults(refused=403, part="rolebindings", method="PATCH", cause="metadata.namespace"))
    parts: Any = fake
    rights = NamespaceRights(cluster, "orderbook-system", "orderbook-operator")
    reconciler = Reconciler(cluster, rights, parts, parts, Recorder(cluster, "test"), metrics, fake.may_act)
    server.objects[PATH]["metadata"]["finalizers"] = [names.FINALIZER, "somebody/else"]
    assert (await reconciler.full(KEY)).result is ReconcileResult.WAITING, "the group itself isn't being deleted yet"
    server.objects[PATH]["metadata"]["deletionTimestamp"] = "2026-01-01T00:00:00Z"
    assert (await reconciler.full(KEY)).result is ReconcileResult.ACTED
    assert server.objects[PATH]["metadata"]["finalizers"] == ["somebody/else"]


async def test_actions_are_carried_out_in_order_and_reported(
    server: ApiServer, reconciler: Reconciler, fake: FakeGroup, planned: list[Plan], metrics: Metrics
) -> None:
    planned.append(Plan((FIRST, SECOND)))
    reconciled = await reconciler.full(KEY)
    assert reconciled.result is ReconcileResult.ACTED
    assert fake.done == [FIRST, SECOND]
    assert ("PodEvicted", "eth-2: its pod template is outdated") in events(server)
    assert condition(server, "Progressing")["status"] == "True"
    labels = {"action": "EvictPod", "outcome": "done"}
    assert metrics.registry.get_sample_value("orderbook_operator_actions_total", labels) == 1


@pytest.mark.parametrize(
    ("outcome", "result"),
    [
        (Outcome.STALE, ReconcileResult.STALE),
        (Outcome.OUTCOME_UNKNOWN, ReconcileResult.STALE),
        (Outcome.BLOCKED, ReconcileResult.WAITING),
        (Outcome.REFUSED, ReconcileResult.REFUSED),
    ],
)
async def test_a_failed_action_ends_the_reconciliation(
    server: ApiServer,
    reconciler: Reconciler,
    fake: FakeGroup,
    planned: list[Plan],
    outcome: Outcome,
    result: ReconcileResult,
) -> None:
    planned.append(Plan((FIRST, SECOND)))
    fake.results = [Result(outcome, "for a reason")]
    reconciled = await reconciler.full(KEY)
    assert reconciled.result is result
    assert fake.done == [FIRST]
    assert not [one for one in events(server) if one[0].startswith("Pod")]  # no action is reported
    assert condition(server, "Progressing")["reason"] != "Converged"


async def test_a_rejected_independent_action_does_not_stop_the_others(
    server: ApiServer, fake: FakeGroup, planned: list[Plan], reconciler: Reconciler
) -> None:
    grown = a.GrowClaim("data-eth-0", "u0", "8Gi")
    planned.append(Plan((grown, FIRST)))
    fake.results = [Result(Outcome.REFUSED, "the storage class can't grow volumes"), DONE]
    assert (await reconciler.full(KEY)).result is ReconcileResult.REFUSED
    assert fake.done == [grown, FIRST]
    assert condition(server, "Degraded")["message"].endswith("set the size in the spec back")


async def test_a_rejected_action_is_reported_in_the_status_and_an_event(
    server: ApiServer, reconciler: Reconciler, fake: FakeGroup, planned: list[Plan]
) -> None:
    planned.append(Plan((FIRST,)))
    fake.results = [Result(Outcome.REFUSED, "pods is forbidden")]
    await reconciler.full(KEY)
    degraded = condition(server, "Degraded")
    assert (degraded["status"], degraded["reason"]) == ("True", "ActionRefused")
    assert degraded["message"] == "DeletePod eth-1 its container does not run: pods is forbidden"
    assert ("DeletePodRefused", "pods is forbidden") in events(server)


async def test_a_blocked_action_is_retried(
    server: ApiServer, reconciler: Reconciler, fake: FakeGroup, planned: list[Plan]
) -> None:
    planned.append(Plan((SECOND,)))
    fake.results = [Result(Outcome.BLOCKED, "Cannot evict pod")]
    await reconciler.full(KEY)
    progressing = condition(server, "Progressing")
    assert (progressing["status"], progressing["reason"]) == ("True", "ActionBlocked")


async def test_a_failed_action_is_reported_in_the_status(
    server: ApiServer, reconciler: Reconciler, fake: FakeGroup, planned: list[Plan]
) -> None:
    planned.append(Plan((SECOND,)))
    fake.results = [Result(Outcome.FAILED, "This pod has more than one PodDisruptionBudget")]
    assert (await reconciler.full(KEY)).result is ReconcileResult.FAILED
    progressing = condition(server, "Progressing")
    assert (progressing["status"], progressing["reason"]) == ("True", "ActionBlocked")
    assert "more than one PodDisruptionBudget" in progressing["message"]


async def test_the_lease_is_checked_before_each_action(
    server: ApiServer, reconciler: Reconciler, fake: FakeGroup, planned: list[Plan]
) -> None:
    planned.append(Plan((FIRST, SECOND)))
    fake.lease = [True, False]
    reconciled = await reconciler.full(KEY)
    assert reconciled.result is ReconcileResult.STOPPED
    assert fake.done == [FIRST]
    assert status(server) == {}
    assert not events(server)


async def test_without_the_lease_no_status_is_written(
    server: ApiServer, reconciler: Reconciler, fake: FakeGroup, planned: list[Plan]
) -> None:
    planned.append(Plan((FIRST,)))
    fake.lease = [True, False]
    await reconciler.full(KEY)
    assert fake.done == [FIRST]
    assert status(server) == {}


async def test_an_unreachable_api_server_ends_the_reconciliation(
    server: ApiServer, reconciler: Reconciler, fake: FakeGroup, planned: list[Plan]
) -> None:
    planned.append(Plan((FIRST, SECOND)))
    fake.results = [Unreachable("delete", "no answer")]
    with pytest.raises(Unreachable):
        await reconciler.full(KEY)
    assert not fake.done


async def test_completed_actions_are_reported_if_the_next_one_gets_no_answer(
    server: ApiServer, reconciler: Reconciler, fake: FakeGroup, planned: list[Plan]
) -> None:
    planned.append(Plan((FIRST, SECOND)))
    fake.results = [DONE, Unreachable("evict", "no answer")]
    with pytest.raises(Unreachable, match="evict"):
        await reconciler.full(KEY)
    assert fake.done == [FIRST]
    assert "PodDeleted" in {reason for reason, _ in events(server)}
    planned.append(Plan((FIRST, SECOND)))
    fake.results = [DONE, Unreachable("evict", "no answer")]
    snapshot = await fake.observe(server.objects[PATH])
    server.fail("", Faults(refused=503))  # the report fails as well; the first error is raised
    with pytest.raises(Unreachable, match="evict"):
        await reconciler._carry_out(KEY, snapshot)


async def test_the_status_is_written_only_if_it_has_changed(
    server: ApiServer, reconciler: Reconciler, fake: FakeGroup, planned: list[Plan]
) -> None:
    assert (await reconciler.full(KEY)).result is ReconcileResult.CONVERGED
    assert status(server)["ready"] == "3/3"
    server.requests.clear()
    assert (await reconciler.full(KEY)).result is ReconcileResult.CONVERGED
    assert [method for method, _, _ in server.requests] == ["GET"]
    planned.append(Plan(waits=(Wait(Reason.BOOTSTRAPPING, "eth-0: sees 1 member"),)))
    assert (await reconciler.full(KEY)).result is ReconcileResult.WAITING
    assert condition(server, "Progressing")["message"] == "eth-0: sees 1 member"


async def test_obsolete_fields_are_removed_from_the_status(
    server: ApiServer, reconciler: Reconciler, fake: FakeGroup
) -> None:
    fake.seen = {"group": None}
    server.objects[PATH]["status"] = {"leader": "eth-7", "fromAnotherVersion": True}
    await reconciler.full(KEY)
    assert "leader" not in status(server)
    assert "fromAnotherVersion" not in status(server)


async def test_a_missing_resource_is_gone(server: ApiServer, reconciler: Reconciler) -> None:
    del server.objects[PATH]
    assert (await reconciler.full(KEY)).result is ReconcileResult.GONE


async def test_no_status_is_written_after_the_finalizer_was_removed(
    server: ApiServer, reconciler: Reconciler, fake: FakeGroup, planned: list[Plan], monkeypatch: pytest.MonkeyPatch
) -> None:
    planned.append(Plan((a.SetFinalizer(False, "1"),)))
    act = fake.act

    async def and_it_is_gone(action: a.Action, snapshot: Snapshot) -> Result:
        del server.objects[PATH]
        return await act(action, snapshot)

    monkeypatch.setattr(fake, "act", and_it_is_gone)
    assert (await reconciler.full(KEY)).result is ReconcileResult.ACTED


async def test_an_invalid_object_is_reported_in_an_event(server: ApiServer, reconciler: Reconciler) -> None:
    await reconciler.report_invalid(KEY, "Secret trading/eth-identity has no key 'key'")
    assert events(server) == {("InvalidObject", "Secret trading/eth-identity has no key 'key'")}
    server.fail("", Faults(refused=503))
    await reconciler.report_invalid(KEY, "again")  # a failure to report it is ignored


async def test_changes_by_a_webhook_are_remembered_until_the_group_is_deleted(
    reconciler: Reconciler, fake: FakeGroup, planned: list[Plan], monkeypatch: pytest.MonkeyPatch
) -> None:
    known: list[dict[str, Any]] = []
    monkeypatch.setattr(
        reconcile, "plan", lambda seen, random_bytes: known.append(dict(seen.webhook_changes)) or planned.pop(0)
    )
    service = {"kind": "Service", "metadata": {"name": "eth"}, "spec": {"type": "ClusterIP"}}
    answer = {**service, "metadata": {"name": "eth", "uid": "u"}, "spec": {"type": "NodePort"}}
    planned += [Plan((a.ApplyObject(service, "u"),)), Plan(), Plan()]
    fake.results = [Result(Outcome.DONE, answer=answer)]
    await reconciler.full(KEY)
    await reconciler.full(KEY)
    reconciler.forget(KEY, None)
    await reconciler.full(KEY)
    assert known == [{}, {"u": {Difference("spec.type", '"ClusterIP"', '"NodePort"')}}, {}]


# --- converged groups -------------------------------------------------------------------------------------------------


async def test_a_converged_group_needs_no_request_to_the_api_server(
    server: ApiServer, reconciler: Reconciler, fake: FakeGroup, planned: list[Plan]
) -> None:
    await reconciler.full(KEY)
    snapshot = (await reconciler.full(KEY)).snapshot
    assert snapshot is not None
    fake.again = snapshot
    server.requests.clear()
    reconciled = await reconciler.quick(KEY, snapshot)
    assert reconciled.result is ReconcileResult.CONVERGED
    assert not server.requests


async def test_a_group_with_a_member_down_is_not_converged(
    reconciler: Reconciler, fake: FakeGroup, planned: list[Plan]
) -> None:
    """A lost cluster node causes no event, so the group has to be checked again."""
    down = observed_groups.down(1)(observed_groups.converged())
    fake.seen = {"pods": down.pods, "group": down.group}
    await reconciler.full(KEY)
    assert (await reconciler.full(KEY)).result is ReconcileResult.WAITING


@pytest.mark.parametrize("found", ["a plan", "another status", "no leader"])
async def test_a_change_of_a_converged_group_leads_to_a_full_reconciliation(
    server: ApiServer, reconciler: Reconciler, fake: FakeGroup, planned: list[Plan], found: str
) -> None:
    await reconciler.full(KEY)
    snapshot = (await reconciler.full(KEY)).snapshot
    assert snapshot is not None
    fake.again = snapshot
    if found == "a plan":
        planned += [Plan((FIRST,)), Plan((SECOND,))]
    elif found == "another status":
        fake.again = replace(snapshot, raw={**snapshot.raw, "status": {}})
    else:
        fake.again = None
    server.requests.clear()
    await reconciler.quick(KEY, snapshot)
    assert server.requests[0][:2] == ("GET", PATH)
    assert fake.done == ([SECOND] if found == "a plan" else [])  # the outdated plan is not carried out


# --- one upgrade at a time --------------------------------------------------------------------------------------------


def test_only_one_group_is_updated_after_an_upgrade_of_the_operator() -> None:
    upgrades, other = Upgrades(), (NAMESPACE, "btc")
    assert upgrades.may(KEY)
    upgrades.note(KEY, updating=True)
    assert upgrades.may(KEY)
    assert not upgrades.may(other)
    upgrades.note(other, updating=True)  # a changed spec does not wait
    upgrades.note(other, updating=False)
    assert not upgrades.may(other)
    upgrades.note(KEY, updating=False)
    assert upgrades.may(other)


def test_no_update_starts_before_all_groups_were_observed() -> None:
    """The operator was restarted during an update."""
    upgrades, other = Upgrades(), (NAMESPACE, "btc")
    for key in (KEY, other):
        upgrades.expect(key)
    assert not upgrades.may(other)
    upgrades.note(KEY, updating=True)
    for key in (KEY, other):
        upgrades.observed(key)
    assert upgrades.may(KEY)
    assert not upgrades.may(other)


async def test_an_update_is_detected_by_outdated_pods_or_the_plan(
    reconciler: Reconciler, fake: FakeGroup, planned: list[Plan]
) -> None:
    fake.seen["stateful_set"] = ObservedStatefulSet("s", 3, "old", "r1", True)
    fake.seen["pods"] = (ObservedPod("eth-0", "u", 0, "r1", "old", 0.0),)
    may: list[bool] = []
    upgrades = reconciler._upgrades
    template = {"metadata": {"annotations": {names.TEMPLATE: "new"}}}
    manifest = {"kind": "StatefulSet", "metadata": {"name": "eth"}, "spec": {"template": template}}

    async def after(plan: Plan) -> None:
        planned.append(plan)
        await reconciler.full(KEY)
        may.append(upgrades.may((NAMESPACE, "btc")))

    await after(Plan())
    await after(Plan((a.ApplyObject(manifest, "s"),)))
    fake.seen["stateful_set"] = ObservedStatefulSet("s", 3, "new", "r2", True)
    await after(Plan())
    fake.seen["pods"] = (ObservedPod("eth-0", "u", 0, "r2", "new", 0.0),)
    await after(Plan())
    assert may == [True, False, False, True]


async def test_without_the_lease_no_event_is_written_and_no_finalizer_removed(
    server: ApiServer, reconciler: Reconciler, fake: FakeGroup
) -> None:
    fake.lease = [False, False]
    await reconciler.report_invalid(KEY, "invalid")
    server.objects[PATH]["metadata"] |= {"finalizers": [names.FINALIZER], "deletionTimestamp": "2026-01-01T00:00:00Z"}
    assert (await reconciler._release(server.objects[PATH])).result is ReconcileResult.WAITING
    await reconciler.report_invalid((NAMESPACE, "deleted"), "invalid")
    assert not events(server)


@pytest.mark.parametrize(
    ("outcome", "tried", "result"),
    [(Outcome.REFUSED, 2, ReconcileResult.REFUSED), (Outcome.STALE, 1, ReconcileResult.STALE)],
)
async def test_only_a_refusal_of_an_independent_action_is_recorded_and_skipped(
    server: ApiServer,
    reconciler: Reconciler,
    fake: FakeGroup,
    planned: list[Plan],
    outcome: Outcome,
    tried: int,
    result: ReconcileResult,
) -> None:
    planned.append(Plan((a.RecordMembers("eth-0"), FIRST)))
    fake.results = [Result(outcome, "first"), Result(Outcome.BLOCKED, "second")]
    assert ((await reconciler.full(KEY)).result, len(fake.done)) == (result, tried)
    assert (("RecordMembersRefused", "first") in events(server)) is (outcome is Outcome.REFUSED)


async def test_an_upgrade_waits_until_other_groups_are_observed_and_their_templates_verified(
    server: ApiServer, reconciler: Reconciler, monkeypatch: pytest.MonkeyPatch
) -> None:
    other, may = (NAMESPACE, "btc"), reconciler._upgrades.may
    monkeypatch.setattr(reconcile, "plan", lambda *_: Plan())
    reconciler.expect(other)
    reconciler.expect(KEY)
    assert not may(other)
    reconciler.ended(KEY)
    for verifying in (False, True, False):
        monkeypatch.setattr(reconcile.template, "is_being_verified", lambda _, verifying=verifying: verifying)
        await reconciler.full(KEY)
        assert may(other) is not verifying


async def test_an_add_on_that_a_webhook_has_changed_is_ready(
    server: ApiServer, reconciler: Reconciler, fake: FakeGroup, planned: list[Plan]
) -> None:
    group = resources.group({"history": {}})
    wanted = addons.deployment(group, names.HISTORY, "image")
    live = addons.deployment(group, names.HISTORY, "mirror/image")
    live["status"] = {"replicas": 1, "updatedReplicas": 1, "availableReplicas": 1}
    fake.seen = {"resource": group, "default_image": "image", "objects": {key_of(live): live}}
    fake.results.append(Result(Outcome.DONE, answer=live))
    planned.append(Plan((a.ApplyObject(wanted),)))
    await reconciler.full(KEY)
    assert condition(server, "HistoryReady")["status"] == "True"
