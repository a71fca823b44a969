"""Scaling under load loses no acknowledged order and keeps a quorum at all times."""

from __future__ import annotations

import time

import pytest

from orderbook_operator.api import names
from support.cluster.api import read_until
from support.cluster.figures import Figures
from support.cluster.group_under_test import GroupUnderTest, quorum_watched
from support.cluster.operator_release import OperatorRelease
from support.cluster.soak import Soak, under_load

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(1800)]


@pytest.mark.long  # test_histories.py also scales, and test_teardown.py retains claims
async def test_claims_are_retained_and_used_again(operator: OperatorRelease, figures: Figures) -> None:
    group = GroupUnderTest(operator, "kept")
    await group.create(replicas=1, storage={"retention": "Retain"})
    await group.ready(1)
    async with quorum_watched(group) as violations, under_load(group, figures, "1, 3, 5, 3, 5 members") as soak:
        await _scale(group, 3, soak, figures)
        await _scale(group, 5, soak, figures)
        before = {name: claim.metadata.uid for name, claim in (await group.claims()).items()}
        left = await _ids(group)
        await _scale(group, 3, soak, figures)
        await _has_pods(group, 3)
        claims = await read_until(
            group.claims,
            lambda claims: sum(names.RETIRED in claim.metadata.labels for claim in claims.values()) == 2,
            "two claims are retired",
        )
        assert {name: claim.metadata.uid for name, claim in claims.items()} == before
        retired = {name: claim.metadata.labels.get(names.RETIRED) for name, claim in claims.items()}
        assert retired == {
            **{names.claim("kept", ordinal): None for ordinal in range(3)},
            **{names.claim("kept", ordinal): left[names.pod("kept", ordinal)] for ordinal in (3, 4)},
        }
        await _scale(group, 5, soak, figures)
    assert not violations
    claims = await group.claims()
    assert {name: claim.metadata.uid for name, claim in claims.items()} == before
    assert not any(names.RETIRED in claim.metadata.labels for claim in claims.values())
    again = await _ids(group)
    for ordinal in range(5):
        name = names.pod("kept", ordinal)
        assert (again[name] == left[name]) == (ordinal < 3), "a removed member rejoins with a new id"
    await group.delete()
    assert len(await group.claims()) == 5


@pytest.mark.long  # test_histories.py also scales with this retention
async def test_claims_of_removed_members_are_deleted_with_retention_delete(
    operator: OperatorRelease, figures: Figures
) -> None:
    group = GroupUnderTest(operator, "freed")
    await group.create(replicas=3, storage={"retention": "Delete"})
    await group.ready(3)
    async with (
        quorum_watched(group) as violations,
        under_load(group, figures, "3, 5, 3, 5 members, claims freed") as soak,
    ):
        await _scale(group, 5, soak, figures)
        before = {name: claim.metadata.uid for name, claim in (await group.claims()).items()}
        await _scale(group, 3, soak, figures)
        await group.until_only(3, group.claims)
        await _scale(group, 5, soak, figures)
    assert not violations
    after = {name: claim.metadata.uid for name, claim in (await group.claims()).items()}
    assert after.keys() == before.keys()
    kept = {name for name in after if after[name] == before[name]}
    assert kept == {names.claim("freed", ordinal) for ordinal in range(3)}
    await group.delete()


async def _scale(group: GroupUnderTest, replicas: int, soak: Soak, figures: Figures) -> None:
    """Run ``kubectl scale`` and wait until the group has converged."""
    before = (await group.get())["spec"]["replicas"]
    began = time.monotonic()
    await group.kubectl("scale", f"obg/{group.name}", f"--replicas={replicas}")
    await group.ready(replicas)
    figures.note(f"{group.name}: from {before} to {replicas} members (s)", time.monotonic() - began)
    await soak.wait_for_progress()


async def _has_pods(group: GroupUnderTest, count: int) -> None:
    """Wait until the pods of removed members are gone."""
    await group.until_only(count, group.pods)
    assert set(await group.pods()) == {names.pod(group.name, ordinal) for ordinal in range(count)}


async def _ids(group: GroupUnderTest) -> dict[str, str]:
    return {member["name"]: member["id"] for member in (await group.status())["members"]}
