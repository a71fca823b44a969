"""With ``paused: true``, the operator reports the pause and does not change pods, members or pairs."""

from __future__ import annotations

import pytest

from support.cluster.group_under_test import PAIRS, GroupUnderTest, condition, reason
from support.cluster.operator_release import TEST_RUN, OperatorRelease

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(900)]
MORE = [*PAIRS, {"base": "BTC", "quote": "USDC", "tickSize": "0.1", "lotSize": "0.00001"}]


async def test_a_paused_group_is_not_changed_until_it_is_resumed(operator: OperatorRelease) -> None:
    group = GroupUnderTest(operator, "paused")
    await group.create(replicas=1)
    await group.ready(1)
    before = await group.uids()

    await group.change(paused=True)
    resource = await group.ready(1)
    assert condition(resource, "Paused") == "True"
    assert resource["status"]["phase"] == "Paused"
    assert (reason(resource, "Paused"), reason(resource, "Progressing")) == ("SpecPaused", "SpecPaused")
    assert condition(resource, "Quorate") == "True", "the group keeps its quorum"

    pod = {"labels": {TEST_RUN: group.namespace}, "env": [{"name": "ROLL", "value": "1"}]}
    await group.change(replicas=3, pairs=MORE, pod=pod)
    generation = (await group.get())["metadata"]["generation"]
    resource = await group.until(
        "was reconciled with its new spec", lambda resource: resource["status"]["observedGeneration"] == generation
    )
    assert (await group.stateful_set()).spec.replicas == 1
    assert await group.uids() == before
    assert (len(resource["status"]["members"]), resource["status"]["pairs"]) == (1, 1)

    await group.change(paused=False)
    resource = await group.ready(3)
    assert condition(resource, "Paused") == "False"
    assert resource["status"]["pairs"] == 2
    assert not set(before.values()) & set((await group.uids()).values()), "the pending update was applied"
    await group.delete()
