"""Applying the same manifests repeatedly, as Argo CD and Flux do, causes no change and no permanent diff."""

from __future__ import annotations

import json
from collections.abc import Iterator
from typing import Any

import pytest
import yaml

from support.cluster.commands import run
from support.cluster.group_under_test import GroupUnderTest
from support.cluster.operator_release import RELEASE, OperatorRelease
from support.paths import ROOT

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(900)]


@pytest.mark.long  # test_resource_validation.py also reads each sample back
async def test_applying_a_group_again_changes_nothing(operator: OperatorRelease) -> None:
    group, sample = GroupUnderTest(operator, "eth"), str(ROOT / "k8s" / "orderbook.yaml")
    try:
        await group.kubectl("apply", "--filename", sample)
        ready = await group.ready(3)
        for how in ((), ("--server-side", "--force-conflicts"), ("--server-side",)):
            await group.kubectl("apply", "--filename", sample, *how)
            await group.kubectl("diff", "--filename", sample)  # fails if there is a difference
        assert (await group.get())["metadata"]["generation"] == ready["metadata"]["generation"]
        assert (
            list(_differences(yaml.safe_load((ROOT / "k8s" / "orderbook.yaml").read_text()), await group.get())) == []
        )
    finally:
        await group.delete()


async def test_live_objects_match_the_rendered_chart(operator: OperatorRelease) -> None:
    """A value that the API server normalizes or drops, such as an empty map, would cause a permanent diff."""
    manifests = await run("helm", "get", "manifest", RELEASE, "--namespace", operator.namespace)
    found = []
    for wanted in filter(None, yaml.safe_load_all(manifests)):
        namespace = wanted["metadata"].get("namespace", operator.namespace)
        name = f"{wanted['kind']}/{wanted['metadata']['name']}"
        live = json.loads(await run("kubectl", "get", name, "--namespace", namespace, "--output=json"))
        found += [f"{name}: {difference}" for difference in _differences(wanted, live)]
    assert found == []


def _differences(wanted: Any, live: Any, path: str = "") -> Iterator[str]:
    """Yield the applied fields that differ in the live object. Additional live fields are ignored."""
    if isinstance(wanted, dict) and isinstance(live, dict):
        for key, value in wanted.items():
            yield from _differences(value, live.get(key), f"{path}.{key}")
    elif isinstance(wanted, list) and isinstance(live, list) and len(wanted) == len(live):
        for number, pair in enumerate(zip(wanted, live, strict=True)):
            yield from _differences(*pair, f"{path}[{number}]")
    elif wanted != live:
        yield f"{path} is {live!r}, not {wanted!r}"
