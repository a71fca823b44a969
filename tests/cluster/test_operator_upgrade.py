"""An operator upgrade that changes the pod template.

Groups without ``spec.image`` run the operator's image, so the test upgrades to the same image under another name.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass, field, replace

import pytest
from kubernetes.aio.client import ApiClient, V1Pod

from orderbook_operator.api import names
from orderbook_operator.policy.decision import Reason
from support.cluster.api import POLL_SECONDS, SECONDS, eventually
from support.cluster.evidence import evidence
from support.cluster.figures import Figures
from support.cluster.group_under_test import LONG, GroupUnderTest, is_up, reason
from support.cluster.operator_release import OperatorRelease, installed
from support.cluster.soak import under_load

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(1800)]


@dataclass
class Updates:
    """The rolling updates of several groups.

    An update lasts from the deletion of the first pod until all new pods have been ready. ``order`` lists the groups by
    the start of their update. ``most_rolling`` is the largest set of groups that were updating in a single poll.
    """

    order: list[str] = field(default_factory=list)
    most_rolling: tuple[str, ...] = ()
    reasons: set[tuple[str, str]] = field(default_factory=set)  # (group, reason of its Progressing condition)
    _ready: set[str] = field(default_factory=set)  # uids of pods that have been ready

    def poll(self, before: dict[str, dict[str, str]], pods: list[V1Pod]) -> None:
        """Record one poll of ``pods``. ``before`` has the initial pod uids by group and pod name."""
        self._ready |= {pod.metadata.uid for pod in pods if is_up(pod)}
        rolling = []
        for group, old in before.items():
            now = {pod.metadata.name: pod.metadata.uid for pod in pods if not pod.metadata.deletion_timestamp}
            new = [now[name] for name, uid in old.items() if now.get(name) not in (None, uid)]
            if all(now.get(name) == uid for name, uid in old.items()):
                continue
            if group not in self.order:
                self.order.append(group)
            if len(new) < len(old) or not self._ready.issuperset(new):
                rolling.append(group)
        self.most_rolling = max(self.most_rolling, tuple(rolling), key=len)


@asynccontextmanager
async def updates_watched(groups: list[GroupUnderTest]) -> AsyncIterator[Updates]:
    """Poll the groups during the block."""
    updates = Updates()
    before = {group.name: await group.uids() for group in groups}
    selector = f"{names.GROUP_LABEL} in ({', '.join(before)})"

    async def poll() -> None:
        while True:
            of = groups[0]
            found = await of.core.list_namespaced_pod(of.namespace, label_selector=selector, _request_timeout=SECONDS)
            updates.poll(before, found.items)
            for group in groups:
                updates.reasons.add((group.name, reason(await group.get(), "Progressing")))
            await asyncio.sleep(POLL_SECONDS)

    watching = asyncio.create_task(poll())
    try:
        yield updates
        if watching.done():
            watching.result()
    finally:
        watching.cancel()
        await asyncio.gather(watching, return_exceptions=True)


@pytest.mark.long  # creates two groups and updates them in sequence
async def test_an_upgrade_updates_one_group_at_a_time(session_api: ApiClient, image: str, figures: Figures) -> None:
    async with installed(session_api, image) as release:
        try:
            await _upgraded_under_load(release, figures)
        except Exception as error:
            error.add_note(evidence(release.namespace))
            raise


async def _upgraded_under_load(release: OperatorRelease, figures: Figures) -> None:
    groups = [GroupUnderTest(release, name) for name in ("one", "other")]
    for group in groups:
        await group.create(replicas=3)
    for group in groups:
        await group.ready(3)
    pods = await groups[0].pods()
    same_image = next(iter(pods.values())).status.container_statuses[0].image_id
    async with under_load(groups[0], figures, "operator upgrade, rolling update"), updates_watched(groups) as updates:
        await replace(release, image=same_image).configure()
        for group in groups:
            await _runs(group, same_image)
            await group.ready(3)
    assert len(updates.most_rolling) == 1, f"updated concurrently: {updates.most_rolling}"
    assert sorted(updates.order) == ["one", "other"], "both groups were updated"
    assert (updates.order[1], Reason.UPGRADE_QUEUED.value) in updates.reasons, updates.reasons


async def _runs(group: GroupUnderTest, image: str) -> None:
    async def all_updated() -> bool:
        return {pod.spec.containers[0].image for pod in (await group.pods()).values()} == {image}

    await eventually(all_updated, f"all pods of {group.name} run {image}", LONG, POLL_SECONDS)
