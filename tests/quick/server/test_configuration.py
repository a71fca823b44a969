"""The configuration of a node: its sources, their precedence, and the errors for invalid values."""

from __future__ import annotations

from pathlib import Path

import pytest

from orderbook.server.configuration import ConfigurationError, load

FLAGS = {"name": "a", "data": Path("d"), "key": "a secret key", "auth.mode": "none"}


def refused(**sources: object) -> str:
    with pytest.raises(ConfigurationError) as raised:
        load(**{"file": None, "environment": {}, "flags": FLAGS, **sources})  # type: ignore[arg-type]
    return str(raised.value)


def test_flags_override_variables_and_variables_override_the_file(tmp_path: Path) -> None:
    file = tmp_path / "node.toml"
    file.write_text('name = "file"\ndata = "d"\nkey = "a secret key"\nhost = "h"\n[raft]\ntick = 0.2\n')
    environment = {"ORDERBOOK_NAME": "environment", "ORDERBOOK_RAFT__TICK": "0.3", "OTHER": "x"}
    environment["ORDERBOOK_AUTH__MODE"] = "none"
    configuration = load(file, environment, {"name": "flag", "host": None})
    assert (configuration.name, configuration.host, configuration.raft.tick) == ("flag", "h", 0.3)


def test_lists_are_comma_separated_in_variables() -> None:
    environment = {"ORDERBOOK_PAIRS": "A/B:tick=1:lot=1, C/D:tick=1:lot=2", "ORDERBOOK_DISCOVERY__ADDRESSES": "h:1,i:2"}
    configuration = load(None, environment, FLAGS)
    assert (configuration.pairs, configuration.discovery.addresses) == (
        ("A/B:tick=1:lot=1", "C/D:tick=1:lot=2"),
        ("h:1", "i:2"),
    )


def test_host_names_have_no_port() -> None:
    assert load(None, {"ORDERBOOK_HOST_NAMES": "a.example, B_1"}, FLAGS).host_names == ("a.example", "B_1")
    for wrong in ("a.example:8443", "https://a.example", "*.example", "-a"):
        assert "expected a host name without a port" in refused(environment={"ORDERBOOK_HOST_NAMES": wrong}), wrong


def test_page_nodes_are_written_like_the_origin_header() -> None:
    environment = {"ORDERBOOK_PAGE__NODES": "http://127.0.0.1:8443, https://[::1]:8444,https://a.example"}
    nodes = ("http://127.0.0.1:8443", "https://[::1]:8444", "https://a.example")
    assert load(None, environment, FLAGS).page.nodes == nodes
    for wrong in ("127.0.0.1:8443", "http://h/path", "ws://h:1", "http://H:1", "http://h:1; script-src *"):
        assert "or https://host:port, in lower case" in refused(environment={"ORDERBOOK_PAGE__NODES": wrong}), wrong


def test_variables_of_the_client_commands_are_ignored() -> None:
    for name in ("NODES", "ZONE", "GATEWAY_KEYS", "RETENTION_DAYS"):
        assert load(None, {f"ORDERBOOK_{name}": "1"}, FLAGS).name == "a"


def test_an_unknown_key_is_rejected_with_its_source(tmp_path: Path) -> None:
    assert refused(environment={"ORDERBOOK_NAMES": "x"}) == (
        'unknown configuration key "names" (from ORDERBOOK_NAMES); did you mean name or host_names?'
    )
    file = tmp_path / "node.toml"
    file.write_text("[raft]\ntock = 1\n")
    assert refused(file=file) == f'unknown configuration key "raft.tock" (from {file}); did you mean raft.tick?'
    assert "did you mean raft.tick?" in refused(environment={"ORDERBOOK_RAFT_TICK": "1"})
    assert refused(environment={"ORDERBOOK_XYZ": "1"}) == 'unknown configuration key "xyz" (from ORDERBOOK_XYZ)'


def test_variables_that_kubernetes_sets_for_services_are_ignored() -> None:
    assert load(None, {"ORDERBOOK_PORT": "tcp://10.96.0.1:8443"}, FLAGS).client_port == 8443
    links = {}
    for service in ("ORDERBOOK", "ORDERBOOK_PEER"):
        of_port = {"_PROTO": "tcp", "_PORT": "9000", "_ADDR": "10.96.0.1", "": "tcp://10.96.0.1:9000"}
        links |= {f"{service}_PORT_9000_TCP{part}": text for part, text in of_port.items()}
        links |= {f"{service}_SERVICE_HOST": "10.96.0.1", f"{service}_SERVICE_PORT": "9000"}
        links |= {f"{service}_SERVICE_PORT_CLIENTS": "9000", f"{service}_PORT": "tcp://10.96.0.1:9000"}
    assert load(None, links, FLAGS) == load(None, {}, FLAGS)
    assert load(None, links | {"ORDERBOOK_PEER_PORT": "7401"}, FLAGS).peer_port == 7401
    assert "did you mean" in refused(environment={"ORDERBOOK_PORT": "8443"})


def test_an_empty_variable_is_ignored() -> None:
    assert load(None, {"ORDERBOOK_HOST": "", "ORDERBOOK_TLS__CA": ""}, FLAGS) == load(None, {}, FLAGS)


def test_white_space_around_the_group_key_is_removed() -> None:
    flags = {name: value for name, value in FLAGS.items() if name != "key"}
    assert load(None, {"ORDERBOOK_KEY": "a secret key\n"}, flags).key == "a secret key"


def test_a_tilde_in_a_path_is_the_home_directory(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("HOME", "/home/me")
    assert load(None, {"ORDERBOOK_DATA": "~/data"}, {**FLAGS, "data": None}).data == Path("/home/me/data")


@pytest.mark.parametrize(
    ("flags", "message"),
    [
        ({"name": "Upper"}, "name = 'Upper' (from --name)"),
        ({"key": "short"}, "key = (secret) (from --key): String should have at least 8"),
        ({"client_port": 65536}, "client_port = 65536 (from --client-port)"),
        (
            {"client_port": "84_43"},
            "client_port = '84_43' (from --client-port): expected a whole number without a sign",
        ),
        ({"raft.tick": "nan"}, "expected a decimal number such as 12.5"),
        ({"initial_size": True}, "initial_size = True (from --initial-size): expected a whole number"),
        ({"initial_size": 3.0}, "expected a whole number"),
        ({"data": ""}, "data = '' (from --data): expected a path"),
        ({"host": ""}, "host = '' (from --host)"),
        ({"pairs": "A/B"}, "expected a list"),
        ({"initial_size": 0}, "initial_size = 0 (from --initial-size)"),
        (
            {"pairs": ("ETH",)},
            "(from --pair): expected a pair BASE/QUOTE, each of 1 to 32 characters from A-Z a-z 0-9 . _ -,"
            " the first a letter or digit, not 'ETH'",
        ),
        ({"pairs": ("ETH/U SD",)}, "not 'ETH/U SD'"),
        ({"discovery.addresses": ("h:1", "there")}, "(from --peer): expected host:port, not 'there'"),
        ({"raft.heartbeat": 0.5}, "raft.heartbeat = 0.5 must be shorter than raft.election_timeout = 0.5"),
        ({"raft.heartbeat": 0.09, "raft.election_timeout": 0.1}, "= 0.1 by at least one raft.tick = 0.05"),
        ({"auth.mode": "maybe"}, "auth.mode = 'maybe' (from --auth)"),
        ({"name": None}, "name is missing"),
    ],
)
def test_an_invalid_value_is_rejected_with_key_value_and_source(flags: dict[str, object], message: str) -> None:
    assert message in refused(flags={**FLAGS, **flags})


def test_a_missing_or_invalid_file_is_rejected(tmp_path: Path) -> None:
    assert "No such file" in refused(file=tmp_path / "none.toml")
    broken = tmp_path / "broken.toml"
    broken.write_text("name =")
    assert "not valid TOML" in refused(file=broken)


def test_a_binary_file_is_rejected_by_name(tmp_path: Path) -> None:
    file = tmp_path / "node.toml"
    file.write_bytes(b"\xff\xfe")
    assert refused(file=file) == f"{file}: the file is not UTF-8"


# --- values in files, TLS and tokens ----------------------------------------------------------------------------------

WITHOUT_KEY = {name: value for name, value in FLAGS.items() if name != "key"}


def test_some_values_can_be_read_from_files(tmp_path: Path) -> None:
    for name, text in (("key", "a secret key\n"), ("size", "5\n"), ("incarnation", "ab" * 16)):
        (tmp_path / name).write_text(text)
    flags = {**WITHOUT_KEY, "key_file": tmp_path / "key", "initial_size_file": tmp_path / "size"}
    configuration = load(None, {"ORDERBOOK_INCARNATION_FILE": str(tmp_path / "incarnation")}, flags)
    assert (configuration.key, configuration.initial_size) == ("a secret key", 5)
    assert configuration.incarnation == "ab" * 16


@pytest.mark.parametrize("text", [None, "", "\n"])
def test_the_file_of_the_incarnation_may_be_empty_or_missing(tmp_path: Path, text: str | None) -> None:
    if text is not None:
        (tmp_path / "incarnation").write_text(text)
    assert load(None, {}, {**FLAGS, "incarnation_file": tmp_path / "incarnation"}).incarnation == ""


def test_invalid_files_are_rejected_by_name(tmp_path: Path) -> None:
    file = tmp_path / "file"
    file.write_text("wrong")
    assert f"incarnation = 'wrong' (from {file})" in refused(flags={**FLAGS, "incarnation_file": file})
    assert f"initial_size = 'wrong' (from {file})" in refused(flags={**FLAGS, "initial_size_file": file})
    short = tmp_path / "key"
    short.write_text("sesame")
    message = refused(flags={**WITHOUT_KEY, "key_file": short})
    assert f"key = (secret) (from {short})" in message and "sesame" not in message
    assert "key and key_file are both set" in refused(flags={**FLAGS, "key_file": file})
    assert "key is missing: set it or key_file" in refused(flags=WITHOUT_KEY)
    missing = tmp_path / "missing"
    assert f"key_file = '{missing}': the file does not exist" in refused(flags={**WITHOUT_KEY, "key_file": missing})


TOKENS = {**FLAGS, "auth.mode": "tokens", "auth.keys": "tokens.json"}
TLS = {"tls.mode": "mutual", "tls.certificate": "c", "tls.key": "k", "tls.ca": "a"}


def test_tokens_without_tls_are_accepted_from_this_machine_only_by_default() -> None:
    assert load(None, {}, TOKENS).audience == "orderbook"
    assert "with host = '0.0.0.0' and no TLS, tokens would be sent" in refused(flags={**TOKENS, "host": "0.0.0.0"})
    assert load(None, {"ORDERBOOK_AUTH__ALLOW_PLAINTEXT": "true"}, {**TOKENS, "host": "0.0.0.0"}).auth.allow_plaintext
    assert load(None, {}, {**TOKENS, **TLS, "host": "0.0.0.0", "auth.audience": "g"}).audience == "g"


@pytest.mark.parametrize(
    ("flags", "message"),
    [
        ({"auth.mode": "tokens"}, "auth.keys is missing"),
        ({"tls.mode": "mutual", "tls.key": "k"}, "tls.mode = 'mutual' requires tls.certificate and tls.ca"),
        ({"tls.ca": "a"}, "tls.ca requires tls.mode = 'mutual'"),
        ({**TLS, "tls.client_key": "k"}, "tls.client_certificate and tls.client_key must be set together"),
        ({"tls.mode": "maybe"}, "tls.mode = 'maybe' (from --tls)"),
    ],
)
def test_keys_that_belong_together_are_rejected_alone(flags: dict[str, object], message: str) -> None:
    assert message in refused(flags={**FLAGS, **flags})


@pytest.mark.parametrize(
    ("variables", "message"),
    [
        ({"ASSETS": "B:6"}, "assets require accounts = 'spot'"),
        ({"ACCOUNTS": "spot", "ASSETS": "B:19"}, "0 to 18 decimals"),
        ({"ACCOUNTS": "spot", "ASSETS": "B:1,B:2"}, "an asset is repeated"),
        (
            {"ACCOUNTS": "spot", "ASSETS": "B:1", "PAIRS": "A/B:tick=0.01:lot=1"},
            "A/B can't be defined: too few decimals",
        ),
        ({"PAIRS": "A/B:tick=1:lot=1:maker_fee=1%"}, "A/B can't be defined: no accounts"),
        ({"PAIRS": "A/B:fee=1"}, "A/B: unknown or repeated setting 'fee'"),
        ({"PAIRS": "A/B:prevent_self_trade=1"}, "A/B: prevent_self_trade: expected true or false"),
        ({"PAIRS": "A/B:tick=1:lot=1:min_value=2:max_value=1"}, "can be at most max_quantity and max_value"),
        ({"PAIRS": "A/B:collar=500"}, "A/B: collar: expected a percentage"),
        ({"PAIRS": "A/B:tick=1"}, "A/B needs a tick and a lot"),
        ({"PAIRS": "A/BC:tick=1:lot=1,AB/C:tick=1:lot=1"}, "AB/C and A/BC would both be ABC"),
    ],
)
def test_a_market_that_the_group_would_reject_is_an_error(variables: dict[str, str], message: str) -> None:
    assert message in refused(environment={f"ORDERBOOK_{name}": value for name, value in variables.items()})
