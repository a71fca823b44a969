"""The resource follows Kubernetes conventions: ``kubectl wait``, columns, labels and restart by annotation."""

from __future__ import annotations

import pytest

from orderbook_operator.api import names
from support.cluster.api import read_until
from support.cluster.group_under_test import GroupUnderTest
from support.cluster.operator_release import OperatorRelease

pytestmark = [pytest.mark.asyncio(loop_scope="session"), pytest.mark.timeout(900)]


async def test_a_group_supports_wait_get_selectors_and_restart(operator: OperatorRelease) -> None:
    group = GroupUnderTest(operator, "usual")
    wait = ("wait", "--for=condition=Ready", "obg/usual", "--timeout=300s")
    try:
        await group.create(replicas=1)
        await group.kubectl(*wait)
        table = await read_until(lambda: group.kubectl("get", "obg", "usual"), lambda text: "1/1" in text, "1/1 ready")
        header, row = table.splitlines()
        assert header.split() == ["NAME", "READY", "STATUS", "LEADER", "AGE"]
        assert row.split()[1] == "1/1" and row.split()[3] == "usual-0"
        selector = "app.kubernetes.io/name=orderbook,app.kubernetes.io/instance=usual,app.kubernetes.io/component=node"
        assert (await group.kubectl("get", "pods", "-l", selector, "-o", "name")).split() == ["pod/usual-0"]

        await group.ready(1)
        before = await group.uids()
        await group.kubectl("annotate", "obg", "usual", f"{names.RESTARTED}=2026-01-01T00:00:00Z")
        await group.replaced("usual-0", before["usual-0"])
        await group.kubectl(*wait)
    finally:
        await group.delete()
