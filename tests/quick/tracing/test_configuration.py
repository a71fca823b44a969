"""The settings in ``tracing`` of a node's configuration."""

from __future__ import annotations

from pathlib import Path

import pytest

from orderbook.server.configuration import ConfigurationError, NodeConfiguration, load

BASE = {
    "ORDERBOOK_NAME": "node-1",
    "ORDERBOOK_DATA": "d",
    "ORDERBOOK_KEY": "a secret key",
    "ORDERBOOK_AUTH__MODE": "none",
}


def with_(**values: str) -> NodeConfiguration:
    return load(None, {**BASE, **{f"ORDERBOOK_TRACING__{key.upper()}": value for key, value in values.items()}})


def test_tracing_is_disabled_without_a_collector() -> None:
    assert with_().tracing.endpoint is None


@pytest.mark.parametrize("endpoint", ["http://collector:4318", "https://traces.example.com/otlp", "http://[::1]:4318/"])
def test_a_collector_and_a_sampling_ratio_are_configured(endpoint: str) -> None:
    tracing = with_(endpoint=endpoint, sample_ratio="0.25").tracing
    assert (tracing.endpoint, tracing.sample_ratio) == (endpoint, 0.25)


def test_a_configuration_file_has_the_same_settings(tmp_path: Path) -> None:
    file = tmp_path / "node.toml"
    file.write_text('[tracing]\nendpoint = "http://collector:4318"\nsample_ratio = 1.0\n')
    assert load(file, BASE).tracing.sample_ratio == 1


@pytest.mark.parametrize("endpoint", ["collector:4318", "grpc://collector:4317", "http://", "http://user:secret@host"])
def test_an_invalid_collector_is_rejected(endpoint: str) -> None:
    with pytest.raises(
        ConfigurationError, match=r"tracing\.endpoint = .*ORDERBOOK_TRACING__ENDPOINT.*http://host:4318"
    ):
        with_(endpoint=endpoint)


@pytest.mark.parametrize("ratio", ["-0.1", "1.1", "nan", "all"])
def test_the_sampling_ratio_is_between_0_and_1(ratio: str) -> None:
    with pytest.raises(ConfigurationError, match=r"tracing\.sample_ratio"):
        with_(sample_ratio=ratio)
