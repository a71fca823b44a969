"""``kubectl orderbook promote`` shows what the spec of a standby would change, before it promotes."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest.mock import MagicMock, Mock

import pytest

from orderbook.book.messages.constants import MAX_INTEGER
from orderbook.book.reads.queries import PairView
from orderbook.client.pairs import Pair
from orderbook_operator.controller.answers import parse_market
from orderbook_operator.plugin import promote
from orderbook_operator.policy.pairs import Market
from support.operator import node_servers
from support.operator.plugin_cluster import PluginCluster, plugin_cluster
from support.operator.refusals import ETH, SPOT
from support.operator.resources import NAMESPACE

TOKEN = "18250-2c4bc73a5f133677"
SAME = {**ETH, "fees": {"taker": "0.30%"}, "limits": {"collar": "5%"}}
OLDER = {**SAME, "fees": {"taker": "0.2%"}}


def replicated() -> tuple[Market, dict[str, Pair]]:
    """Return the state of a group with the pair ``SAME``."""
    settings = {"taker_fee": 3000, "collar_bps": 500, "max_quantity": MAX_INTEGER, "max_price": MAX_INTEGER}
    answer = node_servers.market(node_servers.pair(**settings), accounts="spot", decimals={"USDC": 6, "ETH": 8})
    view = PairView("ETH/USDC", "0.01", "0.001", 0, min_price=1, halted=False, quote_units=10, **settings)
    return Market(*parse_market(answer)), {"ETH/USDC": Pair.of(view)}


@pytest.fixture
def cluster(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> Iterator[PluginCluster]:
    monkeypatch.setattr(promote, "open_endpoints", MagicMock())
    monkeypatch.setattr(promote, "use_credentials", Mock())
    monkeypatch.setattr(promote, "run", Mock(return_value=replicated()))
    with plugin_cluster(tmp_path) as made:
        monkeypatch.setenv("KUBECONFIG", str(made.kubeconfig))
        made.secrets()
        yield made


def standby(*pairs: dict[str, Any], **fields: Any) -> dict[str, Any]:
    source = {"url": "s3://backups/old", "secret": "store", "unverified": True}
    archives = {"bootstrap": {"standby": source}, "archive": {"url": "s3://backups/new", "secret": "store"}}
    return {**SPOT, **archives, "pairs": list(pairs), **fields}


def requested(cluster: PluginCluster) -> dict[str, Any]:
    stored = cluster.server.objects[f"/apis/orderbook.dev/v1alpha1/namespaces/{NAMESPACE}/orderbookgroups/eth"]
    settings = stored["spec"]["bootstrap"]["standby"]
    return {name: value for name, value in settings.items() if name not in ("url", "secret", "unverified")}


def test_a_standby_with_the_same_settings_is_promoted_without_a_question(cluster: PluginCluster) -> None:
    cluster.group(spec=standby(SAME))
    assert (cluster.run("promote", "eth", "--dry-run").exit_code, requested(cluster)) == (0, {})
    result = cluster.run("promote", "eth", "--demotion", TOKEN, "--source-index=7")
    assert (result.exit_code, "changes no asset, pair, fee or limit" in result.stdout) == (0, True)
    assert requested(cluster) == {"promote": True, "token": TOKEN, "sourceIndex": 7}


def test_an_older_fee_is_shown_and_must_be_accepted(cluster: PluginCluster) -> None:
    cluster.group(spec=standby(OLDER))
    for options in (("--dry-run", "--yes"), ()):
        result = cluster.run("promote", "eth", *options)
        assert result.stdout.splitlines()[1:] == ["  ETH/USDC: taker_fee changes from 0.3% to 0.2%"]
        assert (result.exit_code, requested(cluster)) == (1, {})
    assert "accept the differences with --yes" in result.stderr
    assert cluster.run("promote", "eth", "--yes", "--force").exit_code == 0
    assert requested(cluster) == {"promote": True, "force": True}


@pytest.mark.parametrize(
    ("first", "second", "left"),
    [
        ("--force", f"--demotion={TOKEN}", "force"),
        ("--supersede", "--yes", "supersede"),
        (f"--demotion={TOKEN}", "--force", "token"),
    ],
)
def test_a_promotion_does_not_inherit_the_options_of_an_earlier_attempt(
    cluster: PluginCluster, first: str, second: str, left: str
) -> None:
    cluster.group(spec=standby(SAME))
    assert cluster.run("promote", "eth", first).exit_code == 0
    before = requested(cluster)
    result = cluster.run("promote", "eth", second)
    assert (result.exit_code, f"bootstrap.standby.{left}" in result.stderr, requested(cluster)) == (1, True, before)
    assert cluster.run("promote", "eth", first, second).exit_code == 0


def test_all_kinds_of_differences_are_shown_at_once(cluster: PluginCluster) -> None:
    limits = {"maxQuantity": "100 ETH", "preventSelfTrade": True}
    assets = [*SPOT["assets"], {"name": "SOL", "decimals": 9}]
    added = ({**ETH, "base": "SOL"}, {**ETH, "base": "BTC", "limits": {"maxPrice": "1.005"}})
    cluster.group(spec=standby({**SAME, "limits": limits}, *added, assets=assets))
    *changes, refused = map(str.strip, cluster.run("promote", "eth").stdout.splitlines()[1:])
    assert changes == [
        "SOL: is added with 9 decimals",
        "ETH/USDC: max_quantity changes from none to 100 ETH",
        "ETH/USDC: collar changes from 5% to none",
        "ETH/USDC: prevent_self_trade changes from none to true",
        "SOL/USDC: is added",
    ]
    assert refused.startswith("cannot be applied: BTC/USDC: max_price 1.005")


def test_a_spec_that_changes_after_the_comparison_is_not_promoted(
    cluster: PluginCluster, monkeypatch: pytest.MonkeyPatch
) -> None:
    def read_slowly(*_: object, **__: object) -> object:
        cluster.group(spec=standby(OLDER))
        return replicated()

    cluster.group(spec=standby(SAME))
    monkeypatch.setattr(promote, "run", read_slowly)
    result = cluster.run("promote", "eth")
    assert (result.exit_code, "has changed meanwhile" in result.stderr, requested(cluster)) == (3, True, {})


def test_only_a_standby_is_promoted(cluster: PluginCluster) -> None:
    cluster.group()
    assert "eth is not a standby" in cluster.run("promote", "eth").stderr
    cluster.group(spec=standby(SAME), status={"incarnation": "ab" * 16})
    assert "eth is no longer a standby" in cluster.run("promote", "eth").stderr
