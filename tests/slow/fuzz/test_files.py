"""Mutated tokens, command files and configuration are either accepted or rejected with a documented error."""

from __future__ import annotations

import json
from collections import Counter
from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

import pytest
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from hypothesis import HealthCheck, given, settings
from hypothesis import strategies as st

from orderbook.book.messages.codec import pack
from orderbook.cli.match.files import read_instruments, read_json_lines
from orderbook.cli.match.lobster import read_lobster
from orderbook.cli.match.matcher import InvalidLine, Line
from orderbook.protocol.tokens import (
    ROLE_NAMES,
    KeyLimits,
    SigningKey,
    TokenKeys,
    TokenRefused,
    mint,
    public_jwks,
)
from orderbook.server.configuration import ConfigurationError, NodeConfiguration, load
from support.book.market import Market
from support.mutation import ANYTHING, mutated, with_memory_limit

NOW = 1_700_000_000.0
KEY = SigningKey(Ed25519PrivateKey.from_private_bytes(bytes(range(32))), KeyLimits(("trader", "admin"), 600))
JWKS = public_jwks([KEY])
TOKENS = [mint(KEY, subject, role, "group", 600, NOW).encode() for subject, role in (("bob", "trader"), ("x", "admin"))]
SUPPRESSED_CHECKS = [HealthCheck.function_scoped_fixture]


@settings(max_examples=150, deadline=None)
@given(mutated(TOKENS))
def test_a_mutated_token_is_rejected_or_has_the_signed_claims(data: bytes) -> None:
    keys = TokenKeys.parse(JWKS)
    try:
        claims = with_memory_limit(lambda data: keys.verify(data.decode("latin-1"), "group", NOW), data)
    except TokenRefused:
        return
    assert claims is not None, "an invalid token must raise TokenRefused"
    assert (claims.subject, ROLE_NAMES[claims.role]) in (("bob", "trader"), ("x", "admin"))


@settings(max_examples=100, deadline=None)
@given(mutated([JWKS.encode()]) | ANYTHING.map(lambda value: json.dumps(value, default=repr).encode()))
def test_a_mutated_key_file_is_rejected_or_contains_keys(data: bytes) -> None:
    keys = with_memory_limit(lambda data: TokenKeys.parse(data.decode("latin-1")), data)
    assert keys is None or keys.ids


@settings(max_examples=60, deadline=None)
@given(mutated([KEY.text().encode()]))
def test_a_mutated_private_key_is_rejected_or_usable(data: bytes) -> None:
    with suppress(ValueError):
        SigningKey.parse(data.decode("latin-1")).private.public_key()


COMMANDS = [
    b'{"t":1.5,"op":"place","id":1,"pair":"ETH/USDC","side":"bid","price":300,"quantity":15,"trader":"bob",'
    b'"type":"limit","tif":"gtc","post_only":false}\n{"op":"cancel","id":1,"quantity":5}\n',
    b'{"op":"amend","id":1,"price":300400,"quantity":12}\n{"op":"cancel","id":1}\n',
]
MESSAGES = [
    b"34200.01,1,11,18,5853300,1\n34200.02,2,11,4,5853300,1\n34200.03,4,11,14,5853300,1\n34200.04,3,11,0,5853300,1\n",
    b"34200.05,5,0,1,5853300,-1\n34200.06,7,0,0,-1,-1\n34200.07,7,0,0,1,-1\n",
]


def apply_lines(lines: Iterable[Line]) -> None:
    """Apply the lines up to the first invalid one. Each must produce events, and only for its own command."""
    market = Market()
    with suppress(InvalidLine):
        for line in lines:
            assert {event[1] for event in market.entry(pack([line.row]), 1)} == {0}


@settings(max_examples=150, deadline=None)
@given(mutated(COMMANDS))
def test_a_mutated_command_file_is_rejected_or_executed(data: bytes) -> None:
    apply_lines(read_json_lines(data.splitlines(keepends=True)))


@settings(max_examples=150, deadline=None)
@given(mutated(MESSAGES))
def test_a_mutated_lobster_file_is_rejected_or_executed(data: bytes) -> None:
    apply_lines(read_lobster(data.splitlines(keepends=True), "ETH/USDC", Counter()))


@settings(max_examples=80, deadline=None)
@given(mutated([b'{"ETH/USDC":{"tick":"0.01","lot":"0.001"},"BTC/USDC":{"tick":"1","lot":"1"}}']))
def test_a_mutated_instruments_file_is_rejected_or_parsed(data: bytes) -> None:
    with_memory_limit(lambda data: read_instruments(data.decode("latin-1")), data)


CONFIGURATION = b"""
name = "node-1"
data = "data"
key = "secret of the group"
pairs = ["ETH/USDC:tick=1:lot=1", "BTC/USDC:tick=0.5:lot=2:max_value=90 USDC"]
initial_size = 3
[raft]
tick = 0.05
snapshot_every = 1000
[auth]
mode = "none"
[discovery]
addresses = ["10.0.0.1:7400"]
"""


def test_the_original_configuration_is_valid(tmp_path: Path) -> None:
    file = tmp_path / "node.toml"
    file.write_bytes(CONFIGURATION)
    assert load(file, {}).raft.snapshot_every == 1000


@settings(max_examples=100, deadline=None, suppress_health_check=SUPPRESSED_CHECKS)
@given(data=mutated([CONFIGURATION]))
def test_a_mutated_configuration_file_is_rejected_or_loaded(data: bytes, tmp_path: Path) -> None:
    file = tmp_path / "node.toml"
    file.write_bytes(data)
    try:
        assert isinstance(load(file, {}), NodeConfiguration)
    except ConfigurationError as error:
        assert str(error)


@settings(max_examples=60, deadline=None, suppress_health_check=SUPPRESSED_CHECKS)
@given(
    variable=st.sampled_from(
        ["RAFT__TICK", "PAIRS", "INITIAL_SIZE", "AUTH__MODE", "RAFT", "KEY_FILE", "STORAGE__X__Y"]
    ),
    text=st.text(st.characters(exclude_characters="\0", codec="utf-8"), max_size=30),
)
def test_any_value_of_an_environment_variable_is_rejected_or_loaded(variable: str, text: str, tmp_path: Path) -> None:
    file = tmp_path / "node.toml"
    file.write_bytes(CONFIGURATION)
    try:
        load(file, {f"ORDERBOOK_{variable}": text})
    except ConfigurationError as error:
        assert str(error)


def test_a_variable_that_names_a_whole_section_is_rejected(tmp_path: Path) -> None:
    file = tmp_path / "node.toml"
    file.write_bytes(CONFIGURATION)
    with pytest.raises(ConfigurationError, match="raft"):
        load(file, {"ORDERBOOK_RAFT": "fast"})
