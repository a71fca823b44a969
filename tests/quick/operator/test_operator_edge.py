"""Metrics, Events and probes of the operator, and its options."""

from __future__ import annotations

from collections.abc import AsyncIterator
from typing import Any, get_args

import pytest
import pytest_asyncio
import typer
from aiohttp.test_utils import TestClient, TestServer
from typer.testing import CliRunner

from orderbook_operator import __main__ as process
from orderbook_operator.controller import events
from orderbook_operator.controller.act import Outcome
from orderbook_operator.controller.cluster import RESULTS, VERBS, Cluster
from orderbook_operator.controller.events import About, Recorder
from orderbook_operator.controller.metrics import Metrics, ReconcileResult
from orderbook_operator.controller.probes import STALLED_SECONDS, OperatorHealth, application
from orderbook_operator.policy.actions import Action, EvictPod
from support.operator import api_server
from support.operator.api_server import ApiServer, Faults

ETH, BTC = ("trading", "eth"), ("trading", "btc")
ABOUT = About("trading", "eth", "uid-eth")


# --- metrics ----------------------------------------------------------------------------------------------------------


class Clock:
    def __init__(self) -> None:
        self.now = 1000.0

    def __call__(self) -> float:
        return self.now


@pytest.fixture
def clock() -> Clock:
    return Clock()


@pytest.fixture
def metrics(clock: Clock) -> Metrics:
    return Metrics(clock)


def value(metrics: Metrics, name: str, **labels: str) -> float | None:
    return metrics.registry.get_sample_value(f"orderbook_operator_{name}", labels)


def test_all_series_exist_from_the_start(metrics: Metrics) -> None:
    for kind in get_args(Action):
        for outcome in Outcome:
            assert value(metrics, "actions_total", action=kind.__name__, outcome=outcome.value) == 0
    for verb in VERBS:
        for result in RESULTS:
            assert value(metrics, "api_requests_total", verb=verb, result=result) == 0
    for reconciled in ReconcileResult:
        assert value(metrics, "reconcile_seconds_count", result=reconciled.value) == 0


def test_labels_do_not_contain_names_of_groups(metrics: Metrics) -> None:
    metrics.reconciled(ETH, ReconcileResult.ACTED, 0.1)
    metrics.acted(EvictPod("eth-0", "u", "why"), Outcome.DONE)
    metrics.set_phase(ETH, "Ready")
    labels = {
        label for family in metrics.registry.collect() for sample in family.samples for label in sample.labels.values()
    }
    assert not [label for label in labels if "eth" in label or "trading" in label]


def test_groups_are_counted_by_phase(metrics: Metrics) -> None:
    metrics.set_phase(ETH, "Ready")
    metrics.set_phase(BTC, "Ready")
    metrics.set_phase(("trading", "sol"), None)
    assert value(metrics, "groups", phase="Ready") == 2
    assert value(metrics, "groups", phase="Unknown") == 1
    assert value(metrics, "groups", phase="Degraded") == 0
    metrics.reconciled(ETH, ReconcileResult.GONE, 0.1)
    assert value(metrics, "groups", phase="Ready") == 1


def test_the_time_since_the_last_success_is_the_longest_of_all_groups(metrics: Metrics, clock: Clock) -> None:
    assert value(metrics, "seconds_since_success") == 0
    metrics.reconciled(ETH, ReconcileResult.CONVERGED, 0.1)
    clock.now += 50
    metrics.reconciled(BTC, ReconcileResult.WAITING, 0.1)
    metrics.reconciled(ETH, ReconcileResult.FAILED, 0.1)
    clock.now += 10
    assert value(metrics, "seconds_since_success") == 60
    metrics.reconciled(ETH, ReconcileResult.CONVERGED, 0.1)
    assert value(metrics, "seconds_since_success") == 10
    metrics.forget()
    assert value(metrics, "seconds_since_success") == 0


def test_a_group_without_a_success_counts_from_its_first_reconciliation(metrics: Metrics, clock: Clock) -> None:
    metrics.reconciled(ETH, ReconcileResult.FAILED, 5.0)
    clock.now += 20
    metrics.reconciled(ETH, ReconcileResult.FAILED, 5.0)
    assert value(metrics, "seconds_since_success") == 25


def test_the_time_without_ready_is_the_longest_of_all_groups(metrics: Metrics, clock: Clock) -> None:
    assert value(metrics, "seconds_not_ready") == 0
    metrics.set_phase(ETH, "Degraded")
    clock.now += 50
    metrics.set_phase(BTC, "Bootstrapping")
    metrics.set_phase(ETH, "Unavailable")
    clock.now += 10
    assert value(metrics, "seconds_not_ready") == 60
    metrics.set_phase(ETH, "Ready")
    assert value(metrics, "seconds_not_ready") == 10
    metrics.set_phase(BTC, "Paused")
    assert value(metrics, "seconds_not_ready") == 0
    metrics.set_phase(BTC, "Unavailable")
    clock.now += 5
    metrics.reconciled(BTC, ReconcileResult.GONE, 0.1)
    assert value(metrics, "seconds_not_ready") == 0


# --- probes -----------------------------------------------------------------------------------------------------------


@pytest.fixture
def health() -> OperatorHealth:
    return OperatorHealth()


@pytest_asyncio.fixture
async def probes(health: OperatorHealth, metrics: Metrics) -> AsyncIterator[TestClient[Any, Any]]:
    async with TestClient(TestServer(application(health, metrics))) as client:
        yield client


async def asked(probes: TestClient[Any, Any], path: str) -> tuple[int, str]:
    async with probes.get(path) as answer:
        document = await answer.json()
        return answer.status, document["reason"]


async def test_the_liveness_probe_checks_reconciliations_and_the_lease(
    probes: TestClient[Any, Any], health: OperatorHealth
) -> None:
    assert await asked(probes, "/livez") == (200, "")
    health.since_reconciliation = lambda: STALLED_SECONDS + 1
    assert await asked(probes, "/livez") == (503, "no reconciliation has ended for 181 s")
    health.since_reconciliation = lambda: 0.0
    health.since_lease_attempt = lambda: STALLED_SECONDS + 1
    assert await asked(probes, "/livez") == (503, "no attempt for the lease has ended for 181 s")


async def test_the_readiness_probe_checks_the_watches(probes: TestClient[Any, Any], health: OperatorHealth) -> None:
    assert await asked(probes, "/readyz") == (503, "the watches are not open yet")
    health.why_not_watching = lambda: "watch of the namespace desk: forbidden"
    assert await asked(probes, "/readyz") == (503, "watch of the namespace desk: forbidden")
    health.why_not_watching = lambda: ""
    assert await asked(probes, "/readyz") == (200, "")


async def test_metrics_have_the_format_of_prometheus(probes: TestClient[Any, Any]) -> None:
    async with probes.get("/metrics") as answer:
        assert answer.status == 200
        assert answer.headers["Content-Type"].startswith("text/plain")
        assert "orderbook_operator_leading 0.0" in await answer.text()


# --- Events -----------------------------------------------------------------------------------------------------------


@pytest_asyncio.fixture
async def server() -> AsyncIterator[ApiServer]:
    async with api_server.running() as running:
        yield running


@pytest_asyncio.fixture
async def cluster(server: ApiServer) -> AsyncIterator[Cluster]:
    async with api_server.client(server, "operator") as opened:
        yield opened


def written(server: ApiServer) -> list[dict[str, Any]]:
    return [event for path, event in server.objects.items() if "/events/" in path]


async def test_a_repeated_event_is_counted(server: ApiServer, cluster: Cluster) -> None:
    recorder = Recorder(cluster, "first")
    for _ in range(3):
        await recorder.record(ABOUT, "Normal", "PodEvicted", "eth-0: an older template")
    await recorder.record(ABOUT, "Warning", "Degraded", "MembersDown: eth-0")
    repeated, other = written(server)
    assert (repeated["count"], other["count"]) == (3, 1)
    assert repeated["involvedObject"] == {
        "apiVersion": "orderbook.dev/v1alpha1",
        "kind": "OrderBookGroup",
        "name": "eth",
        "namespace": "trading",
        "uid": "uid-eth",
    }
    assert (repeated["type"], repeated["reason"], other["type"]) == ("Normal", "PodEvicted", "Warning")


async def test_another_operator_continues_the_count(server: ApiServer, cluster: Cluster) -> None:
    await Recorder(cluster, "first").record(ABOUT, "Normal", "Created", "created Secret eth-identity")
    first = written(server)[0]["firstTimestamp"]
    server.objects[next(iter(server.objects))]["firstTimestamp"] = "2026-01-01T00:00:00Z"
    await Recorder(cluster, "second").record(ABOUT, "Normal", "Created", "created Secret eth-identity")
    (event,) = written(server)
    assert (event["count"], event["firstTimestamp"]) == (2, "2026-01-01T00:00:00Z")
    assert first.endswith("Z")


async def test_a_group_that_is_created_again_has_new_events(server: ApiServer, cluster: Cluster) -> None:
    recorder = Recorder(cluster, "first")
    await recorder.record(ABOUT, "Normal", "Created", "created Secret eth-identity")
    await recorder.record(ABOUT._replace(uid="uid-of-another"), "Normal", "Created", "created Secret eth-identity")
    assert [event["count"] for event in written(server)] == [1, 1]


async def test_long_messages_are_shortened(server: ApiServer, cluster: Cluster) -> None:
    await Recorder(cluster, "first").record(ABOUT, "Warning", "Degraded", "x" * 5000)
    (event,) = written(server)
    assert len(event["message"]) == events.LONGEST_MESSAGE


async def test_an_event_that_cannot_be_written_has_no_other_effect(server: ApiServer, cluster: Cluster) -> None:
    server.fail("", Faults(refused=403, reason="Forbidden"))
    await Recorder(cluster, "first").record(ABOUT, "Normal", "Created", "created Secret eth-identity")
    assert not written(server)


# --- options ----------------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("arguments", "problem"),
    [
        ([], "--image or ORDERBOOK_IMAGE is required"),
        (["--image", "x"], "--operator-namespace is required"),
        (
            ["--image", "x", "--operator-namespace", "o", "--log", "loud"],
            "--log must be auto, human or json, not 'loud'",
        ),
    ],
)
def test_the_error_names_the_invalid_option(arguments: list[str], problem: str) -> None:
    command = typer.Typer()
    command.command()(process.run)
    result = CliRunner(env={"ORDERBOOK_IMAGE": ""}).invoke(command, arguments)
    assert result.exit_code == 2
    assert problem in result.output
