"""Reconciles a group: observe, plan, act, and update the status.

Between two reconciliations only caches are kept. The actions of a plan are carried out in order, each only while the
operator holds the lease. If one fails, the others are skipped, because they may depend on it; rejected actions in
``actions.INDEPENDENT`` do not stop the plan.
"""

from __future__ import annotations

import asyncio
import logging
import os
from collections.abc import Callable, Hashable, Mapping
from dataclasses import dataclass, replace

from orderbook_operator.api import names
from orderbook_operator.api.objects import Difference, Manifest
from orderbook_operator.controller import status
from orderbook_operator.controller.act import Actor, Outcome, Result
from orderbook_operator.controller.cluster import (
    GROUP,
    STATEFUL_SET,
    Cluster,
    ClusterError,
    Json,
    NamespaceTerminating,
    NotFound,
    Refused,
)
from orderbook_operator.controller.events import About, Recorder
from orderbook_operator.controller.metrics import Metrics, ReconcileResult
from orderbook_operator.controller.namespace_rights import NamespaceRights, Rights
from orderbook_operator.controller.observe import Observer, Snapshot
from orderbook_operator.controller.plan import plan
from orderbook_operator.manifests import differences
from orderbook_operator.policy import template
from orderbook_operator.policy.actions import INDEPENDENT, Action, ApplyObject, GrowClaim
from orderbook_operator.policy.decision import Plan, Reason, Wait
from orderbook_operator.policy.from_manifests import uid_of
from orderbook_operator.policy.observation import Observation

_logger = logging.getLogger("orderbook.operator.reconcile")

Key = tuple[str, str]  # namespace, name
_RESULTS = {
    Outcome.REFUSED: ReconcileResult.REFUSED,
    Outcome.BLOCKED: ReconcileResult.WAITING,
    Outcome.FAILED: ReconcileResult.FAILED,
}


@dataclass(frozen=True)
class Reconciliation:
    """The result of a reconciliation. ``snapshot`` is None if the resource does not exist.

    ``fingerprint`` describes what was done or is waited for, to recognise repetitions. ``seconds`` is the time until
    the first wait ends, or 0 if this is unknown.
    """

    result: ReconcileResult
    fingerprint: Hashable = None
    snapshot: Snapshot | None = None
    seconds: float = 0.0


class Upgrades:
    """Allows one group at a time to be updated because of a new version of the operator.

    After its start, the operator does not know which group is being updated. Therefore no update starts before all
    known groups have been observed.
    """

    def __init__(self) -> None:
        self._updating: Key | None = None
        self._unknown: set[Key] = set()

    def may(self, group: Key) -> bool:
        return self._updating in (None, group) and self._unknown <= {group}

    def expect(self, group: Key) -> None:
        """Wait for the observation of this group."""
        self._unknown.add(group)

    def observed(self, group: Key) -> None:
        """Do not wait for this group any more, even if it could not be observed."""
        self._unknown.discard(group)

    def note(self, group: Key, *, updating: bool) -> None:
        if updating and self._updating is None:
            self._updating = group
        elif not updating and self._updating == group:
            self._updating = None


class WebhookChanges:
    """Differences between applied manifests and the objects that the API server returned. Admission webhooks cause
    them.

    They are not stored. After its start, the operator applies such an object once more and finds them again.
    """

    def __init__(self) -> None:
        self._known: dict[Key, dict[str, frozenset[Difference]]] = {}

    def of(self, group: Key) -> Mapping[str, frozenset[Difference]]:
        """Return the differences of a group by the uid of the object."""
        return self._known.get(group, {})

    def note(self, group: Key, applied: Manifest, answer: Manifest) -> None:
        self._known.setdefault(group, {})[uid_of(answer)] = differences(applied, answer)

    def forget(self, group: Key) -> None:
        self._known.pop(group, None)


class Reconciler:
    """Reconciles groups. ``may_act`` returns whether the operator holds the lease."""

    def __init__(
        self,
        cluster: Cluster,
        rights: NamespaceRights,
        observer: Observer,
        actor: Actor,
        recorder: Recorder,
        metrics: Metrics,
        may_act: Callable[[], bool],
        random_bytes: Callable[[int], bytes] = os.urandom,
    ) -> None:
        self._cluster = cluster
        self._rights = rights
        self._observer = observer
        self._actor = actor
        self._recorder = recorder
        self._metrics = metrics
        self._may_act = may_act
        self._random_bytes = random_bytes
        self._upgrades = Upgrades()
        self._webhook_changes = WebhookChanges()

    async def full(self, key: Key) -> Reconciliation:
        """Observe everything and reconcile the group. Raises ClusterError and errors of invalid objects."""
        try:
            raw = await self._cluster.get(GROUP, *key)
        except Refused:
            self._upgrades.note(key, updating=False)  # without permissions the end of its update cannot be noticed
            raise
        if raw is None:
            await self._rights.release(key[0])
            return Reconciliation(ReconcileResult.GONE)
        try:
            rights = await self._rights.acquire(key[0])
        except NamespaceTerminating:
            return await self._release(raw)
        if rights is not Rights.HELD:
            return Reconciliation(ReconcileResult.ACTED if rights is Rights.NEW else ReconcileResult.WAITING, rights)
        return await self._carry_out(key, await self._observer.observe(raw))

    async def quick(self, key: Key, snapshot: Snapshot) -> Reconciliation:
        """Check a converged group with one request to its leader. If anything has changed, reconcile it in full."""
        again = await self._observer.refresh(snapshot)
        if again is not None:
            planned = self._plan(key, again)
            report = self._status(again, planned)
            if not planned and not _patch(again.raw, report.status):
                return Reconciliation(ReconcileResult.CONVERGED, None, again)
        return await self.full(key)

    async def report_invalid(self, key: Key, problem: str) -> None:
        """Record an Event with the reason why the group cannot be reconciled."""
        try:
            raw = await self._cluster.get(GROUP, *key)
        except ClusterError as error:
            _logger.warning("cannot report the problem on the group: %s", error)
            return
        if raw is not None and self._may_act():
            await self._recorder.record(About(*key, uid_of(raw)), "Warning", "InvalidObject", problem)

    def expect(self, key: Key) -> None:
        """The group will be reconciled."""
        self._upgrades.expect(key)

    def ended(self, key: Key) -> None:
        """A reconciliation of this group has ended."""
        self._upgrades.observed(key)

    def forget(self, key: Key, snapshot: Snapshot | None) -> None:
        """Drop cached data of a deleted group."""
        self._upgrades.note(key, updating=False)
        self._webhook_changes.forget(key)
        if snapshot is not None:
            self._observer.forget(snapshot)

    async def _release(self, raw: Json) -> Reconciliation:
        """Remove the finalizer, because the namespace is being deleted with all objects of the group."""
        metadata = raw["metadata"]
        others = [one for one in metadata.get("finalizers", ()) if one != names.FINALIZER]
        if "deletionTimestamp" not in metadata or not self._may_act():
            return Reconciliation(ReconcileResult.WAITING, "the namespace is being deleted")
        patch = {"metadata": {"resourceVersion": metadata["resourceVersion"], "finalizers": others}}
        await self._cluster.patch(GROUP, metadata["namespace"], metadata["name"], patch)
        return Reconciliation(ReconcileResult.ACTED, "the namespace is being deleted")

    def _plan(self, key: Key, snapshot: Snapshot) -> Plan:
        """Plan, and note whether the group is being updated. There is no ``await`` in between, so only one group can
        start."""
        observed = replace(
            snapshot.observed, may_upgrade=self._upgrades.may(key), webhook_changes=self._webhook_changes.of(key)
        )
        planned = plan(observed, self._random_bytes)
        self._upgrades.note(key, updating=_is_updating(observed, planned))
        return planned

    def _status(self, snapshot: Snapshot, planned: Plan) -> status.Report:
        resource = snapshot.observed.resource
        changes = self._webhook_changes.of((resource.namespace, resource.name))
        return status.report(replace(snapshot.observed, webhook_changes=changes), planned)

    async def _carry_out(self, key: Key, snapshot: Snapshot) -> Reconciliation:
        planned = self._plan(key, snapshot)
        done: list[Action] = []
        failed: tuple[Action, Result] | None = None
        for action in planned.actions:
            if not self._may_act():
                return Reconciliation(ReconcileResult.STOPPED, None, snapshot)
            try:
                result = await self._actor.act(action, snapshot)
            except ClusterError:
                await self._report_partial(snapshot, Plan(tuple(done), planned.waits))
                raise
            self._log_result(key, action, result)
            if result.outcome is Outcome.DONE:
                if isinstance(action, ApplyObject) and result.answer is not None:
                    self._webhook_changes.note(key, action.manifest, result.answer)
                done.append(action)
                continue
            failed = failed or (action, result)
            if result.outcome is not Outcome.REFUSED or not isinstance(action, INDEPENDENT):
                break
        waits = (*planned.waits, *_wait_for(failed))
        is_healthy = await self._report(snapshot, Plan(tuple(done), waits), failed)
        fingerprint = (
            tuple((type(action).__name__, *_subject(action).values()) for action in planned.actions),
            tuple(wait.reason for wait in planned.waits),
        )
        seconds = min((wait.seconds for wait in planned.waits if wait.seconds), default=0.0)
        return Reconciliation(_result_of(planned, failed, is_healthy), fingerprint, snapshot, seconds)

    def _log_result(self, key: Key, action: Action, result: Result) -> None:
        kind = type(action).__name__
        self._metrics.acted(action, result.outcome)
        fields = {"action": kind, "outcome": result.outcome.value, **_subject(action)}
        if result.outcome is Outcome.DONE:
            _logger.info("action succeeded", extra={"fields": fields})
        else:
            _logger.warning("action failed: %s", result.message, extra={"fields": fields})

    async def _report_partial(self, snapshot: Snapshot, planned: Plan) -> None:
        """Report the completed actions after the API server has failed, because later observations do not show them."""
        if not planned.actions:
            return
        try:
            await self._report(snapshot, planned, None)
        except ClusterError as error:
            _logger.warning("cannot report the completed actions: %s", error)

    async def _report(self, snapshot: Snapshot, planned: Plan, failed: tuple[Action, Result] | None) -> bool:
        """Write the status and Events while the operator holds the lease. Return whether the group is healthy."""
        resource = snapshot.observed.resource
        report = self._status(snapshot, planned)
        is_healthy = _is_healthy(report.status)
        self._metrics.set_phase((resource.namespace, resource.name), report.status.get("phase"))
        if not self._may_act():
            return is_healthy
        patch = _patch(snapshot.raw, report.status)
        if patch:
            try:
                await self._cluster.patch(GROUP, resource.namespace, resource.name, {"status": patch}, "status")
            except NotFound:
                return is_healthy  # it was deleted together with its finalizer
        fingerprint = About(resource.namespace, resource.name, resource.metadata.uid)
        events = [(event.type, event.reason, event.message) for event in report.events]
        if failed is not None and failed[1].outcome is Outcome.REFUSED:
            events.append(("Warning", f"{type(failed[0]).__name__}Refused", failed[1].message))
        await asyncio.gather(*(self._recorder.record(fingerprint, *event) for event in events))
        return is_healthy


def _wait_for(failed: tuple[Action, Result] | None) -> tuple[Wait, ...]:
    """Return the reason for the status if an action failed. Without one, the group would seem converged."""
    if failed is None:
        return ()
    action, result = failed
    description = " ".join((type(action).__name__, *_subject(action).values()))
    if result.outcome is Outcome.STALE:
        return (Wait(Reason.CHANGE_IN_PROGRESS, f"{description}: the state changed meanwhile; trying again"),)
    reason = Reason.ACTION_REFUSED if result.outcome is Outcome.REFUSED else Reason.ACTION_BLOCKED
    advice = "; to withdraw the change, set the size in the spec back" if isinstance(action, GrowClaim) else ""
    return (Wait(reason, f"{description}: {result.message}{advice}"),)


def _is_updating(observed: Observation, planned: Plan) -> bool:
    """Return whether pods of the group are being replaced, or will be by this plan."""
    live = observed.stateful_set
    if live is None:
        return False
    if any(pod.template != live.template for pod in observed.pods) or template.is_being_verified(observed):
        return True
    applied = (action.manifest for action in planned.actions if isinstance(action, ApplyObject))
    return any(_template_of(manifest) not in ("", live.template) for manifest in applied)


def _template_of(manifest: Manifest) -> str:
    if manifest["kind"] != STATEFUL_SET.kind:
        return ""
    return str((manifest["spec"]["template"]["metadata"].get("annotations") or {}).get(names.TEMPLATE, ""))


def _is_healthy(report: Json) -> bool:
    holds = {one["type"] for one in report["conditions"] if one["status"] == "True"}
    return "Ready" in holds and "Degraded" not in holds


def _result_of(planned: Plan, failed: tuple[Action, Result] | None, is_healthy: bool) -> ReconcileResult:
    """Return the result. Only a healthy group is converged, because some problems end without an event."""
    if failed is not None:
        return _RESULTS.get(failed[1].outcome, ReconcileResult.STALE)
    if planned.actions:
        return ReconcileResult.ACTED
    return ReconcileResult.CONVERGED if is_healthy and not planned.waits else ReconcileResult.WAITING


def _patch(raw: Json, wanted: Json) -> Json:
    """Return the merge patch for the status, or an empty one if nothing has changed."""
    known = raw.get("status") or {}
    changed = {name: value for name, value in wanted.items() if value is not None and known.get(name) != value}
    gone = {name: None for name in known if wanted.get(name) is None}
    return {**changed, **gone}


def _subject(action: Action) -> dict[str, str]:
    """Return the fields of an action for the log, without the content of Secrets."""
    fields = {name: getattr(action, name) for name in ("name", "pod", "claim", "to", "reason") if hasattr(action, name)}
    manifest = getattr(action, "manifest", None)
    if manifest is not None:
        fields |= {"kind": manifest["kind"], "name": manifest["metadata"]["name"]}
    key = getattr(action, "key", None)
    if key is not None:
        fields |= {"kind": key.kind, "name": key.name}
    return {name: str(value) for name, value in fields.items()}
