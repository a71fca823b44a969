"""A gateway acts as its traders, and logs who can use it."""

from __future__ import annotations

import json
import logging
from pathlib import Path
from unittest.mock import AsyncMock, Mock

import pytest

from orderbook.addons.binance.service import Gateway, Settings
from orderbook.addons.gateway.access import Access, UnsuitableGroup, credentials_of
from orderbook.addons.gateway.keys import key_id
from orderbook.client.credentials import ANONYMOUS
from orderbook.protocol.tokens import holder_of_unsigned
from raftgroup.roles import Role
from support.gateway.spot_client import SECRET, key_entry, key_of


def test_without_authentication_a_gateway_still_acts_as_the_trader() -> None:
    header = credentials_of("bob", ANONYMOUS, None).request_options()["headers"]["Authorization"]
    assert holder_of_unsigned(header.removeprefix("Bearer ")) == ("bob", Role.WRITER)


@pytest.mark.parametrize(
    ("issuer", "unsuitable", "advice"),
    [(None, "tokens", "a key with --signing-key"), (Mock(), "none", "without --sig")],
)
async def test_a_gateway_that_no_node_would_give_its_role_ends(issuer: Mock, unsuitable: str, advice: str) -> None:
    access = Access(Mock(), Mock(), ["http://node"], ANONYMOUS, issuer, 1.0)
    statuses = {mode: Mock(auth=mode, token_key=None) for mode in ("none", "tokens")}
    access.client = Mock(return_value=Mock(statuses=AsyncMock(return_value=statuses)))
    await access.check_key()  # a rolling update changes the mode
    statuses["none"].auth = statuses["tokens"].auth = unsuitable
    with pytest.raises(UnsuitableGroup, match=advice):
        await access.check_key()


async def test_each_change_of_the_keys_is_logged_without_secrets(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    def logged() -> list[tuple[str, dict[str, str]]]:
        gateway._reload_keys()
        found = [(each.getMessage(), vars(each)["fields"]) for each in caplog.records if "fields" in vars(each)]
        caplog.clear()
        assert SECRET not in json.dumps(found) and key_of("") not in json.dumps(found)
        return found

    def fields(name: str, **more: str) -> dict[str, str]:
        return {"id": key_id(key_of(name)), "trader": name} | more

    caplog.set_level(logging.INFO, "orderbook.gateway")
    file = tmp_path / "keys.jsonl"
    file.write_bytes(key_entry("alice") + key_entry("bob") + key_entry("carol"))
    gateway = Gateway(Mock(), Mock(), Settings(["http://node"], file))
    assert logged() == [("added a key", fields(name)) for name in ("alice", "bob", "carol")]

    file.write_bytes(key_entry("eve", "alice", secret=SECRET + "!") + key_entry("carol"))
    changed = fields("alice", trader="eve", old_trader="alice", changed="secret,trader")
    assert logged() == [("changed a key", changed), ("removed a key", fields("bob"))]
    assert logged() == []

    file.unlink()
    assert [message for message, _ in logged()] == ["removed a key"] * 2
