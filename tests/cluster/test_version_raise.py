"""A rolling update from an image with version 1 of the matching rules, which PREVIOUS_IMAGE names."""

from __future__ import annotations

import os
from pathlib import Path

import pytest

from support.cluster.archives import Store, archive_of, newest_node, object_store, until_archived
from support.cluster.events import until_event
from support.cluster.figures import Figures
from support.cluster.group_under_test import PAIRS, GroupUnderTest, condition, message, reason
from support.cluster.operator_release import OperatorRelease
from support.cluster.plugin_commands import answer
from support.cluster.soak import Soak, under_load

PREVIOUS_IMAGE = os.environ.get("PREVIOUS_IMAGE", "")
PENDING = "VersionRaisePending"

pytestmark = [
    pytest.mark.asyncio(loop_scope="session"),
    pytest.mark.timeout(1800),
    pytest.mark.long,
    pytest.mark.skipif(not PREVIOUS_IMAGE, reason="needs an image with version 1: PREVIOUS_IMAGE is not set"),
]


async def test_the_version_is_raised_after_a_warning_and_the_last_member_and_the_archive_spans_both(
    operator: OperatorRelease, figures: Figures, tmp_path: Path
) -> None:
    group = GroupUnderTest(operator, "raised")
    group.image = PREVIOUS_IMAGE  # the client stays old
    async with object_store("moto", operator, tmp_path) as store:
        await group.create(image=PREVIOUS_IMAGE, archive={**archive_of(group.name), "snapshotInterval": "30s"})
        old = await group.ready(3)
        assert (old["status"]["version"], condition(old, PENDING)) == (1, "")
        await answer(group, "configuration", "version_soak_ms=0")
        await until_archived(group)
        async with under_load(group, figures, "update to version 2") as soak:
            before = await newest_node(group)
            await _update_a_majority(group, operator.image, soak)
            await group.change(pairs=[{**PAIRS[0], "limits": {"collarBps": 5000}}])
            await group.until("postpones the collar", lambda found: reason(found, "Degraded") == "VersionTooOld")
            await group.change(minReady="0s")
            await group.until("has version 2", lambda found: found["status"]["version"] == 2)
            assert condition(await group.ready(3), PENDING) == "False"
            await soak.wait_for_progress()
            after = await newest_node(group)
        assert [pair["collar_bps"] for pair in (await answer(group, "pairs"))["pairs"]] == [5000]
        await until_archived(group)
        await group.delete()
        assert before["applied"] < await _index_of_the_raise(store, group) < after["applied"]
        for live in (before, after):
            restored = GroupUnderTest(operator, f"restored-{live['version']}")
            await restored.create(
                replicas=1, bootstrap={"restore": {**archive_of(group.name), "until": str(live["applied"])}}
            )
            assert message(await restored.ready(1), "Restored").endswith(live["state_hash"])
            await restored.delete()


async def _update_a_majority(group: GroupUnderTest, image: str, soak: Soak) -> None:
    """Stop the update after its first pod, update a second one, and let it lead. The version must stay 1."""
    await group.change(image=image, minReady="1h")
    await group.until("waits after the first pod", lambda found: "ready for 1h" in message(found, "Progressing"))
    await until_event(group, PENDING, "from version 1 to 2")
    old = {name: pod for name, pod in (await group.pods()).items() if pod.spec.containers[0].image == PREVIOUS_IMAGE}
    second, _ = old
    await group.delete_pod(second)
    await group.replaced(second, old[second].metadata.uid)
    await answer(group, "transfer-leader", second)
    for _ in range(3):
        await soak.wait_for_progress()
    assert ((await newest_node(group))["version"], condition(await group.get(), PENDING)) == (1, "True")


async def _index_of_the_raise(store: Store, group: GroupUnderTest) -> int:
    """Verify all hashes of the archive, and read the raise from its audit trail."""
    [verified] = await store.read("verify", group, "--json")
    assert verified["gaps"] == []
    [raised] = [one for one in await store.read("export", group, "--audit") if one["event"] == "version_raised"]
    return int(raised["index"])
