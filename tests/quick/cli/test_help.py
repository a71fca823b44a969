"""Each command has a --help with an example, and exit code 2 for invalid arguments."""

import re

import pytest
import typer

from orderbook.cli import app
from support.cli.run import run

COMMANDS = sorted(typer.main.get_command(app).commands)  # type: ignore[attr-defined]
DOCUMENTED = {
    "node", "local", "demo", "place", "cancel", "amend", "book", "fills", "orders", "watch", "status", "admin",
    "pairs", "load-test", "match", "replay", "bench", "trades", "candles",
}  # fmt: skip
ADMIN = (
    "halt", "resume", "suspend", "reinstate", "revoke", "discount",
    "configuration", "mailboxes", "members", "transfer-leadership", "snapshot",
    "set-log-time-back", "recover",
)  # fmt: skip


def test_all_documented_commands_exist() -> None:
    assert set(COMMANDS) >= DOCUMENTED


@pytest.mark.parametrize("name", COMMANDS)
def test_help_has_an_example_that_calls_this_command(name: str) -> None:
    result = run(name, "--help")
    assert result.exit_code == 0
    text = " ".join(re.sub(r"\x1b\[[0-9;]*m", "", result.output).split())
    assert re.search(rf"Example: (ORDERBOOK_KEY=\S+ )?orderbook {name}", text)


@pytest.mark.parametrize("name", ADMIN)
def test_each_administrative_command_is_listed_and_has_an_example(name: str) -> None:
    assert f"\n  {name} " in run("admin", "--help").output and name not in COMMANDS
    assert f"Example: orderbook admin {name}" in run("admin", name, "--help").output


@pytest.mark.parametrize("words", [(), ("place",), ("admin", "halt"), ("bench",)])
def test_help_is_also_a_command(words: tuple[str, ...]) -> None:
    result = run("help", *words)
    assert (result.exit_code, result.stdout) == (0, run(*words, "--help").stdout)


def test_version_is_also_a_command() -> None:
    result = run("version")
    assert (result.exit_code, result.stdout) == (0, run("--version").stdout)


def test_an_example_stays_on_one_line() -> None:
    example = "orderbook admin recover node-2/8123 --last-term 7 --last-index 5012 --node http://127.0.0.1:8444"
    assert f"  Example: {example}\n" in run("admin", "recover", "--help").output


@pytest.mark.parametrize("name", COMMANDS)
def test_an_unknown_option_is_an_error(name: str) -> None:
    assert run(name, "--no-such-option").exit_code == 2


@pytest.mark.parametrize(
    "arguments",
    [
        ("admin",),
        ("cancel",),
        ("cancel", 1, "--all"),
        ("cancel", "--all", "--quantity", "1"),
        ("cancel", 1, "--pair", "A/B"),
        ("amend", 1),
        (
            "admin",
            "halt",
        ),
        ("admin", "resume", "A/B", "--all"),
        ("fills", "--since", "nine"),
        ("fills", "--since", "1_0,0"),
        ("fills", "--limit", "1_0"),
        ("fills", "--limit", "10001"),
        ("fills", "--timeout", "nan"),
        ("fills", "--token-file", ""),
        ("pairs", "--tick", "0.1"),
        ("local", "--auth", "none", "--nodes", "0"),
        ("fills", "A/B", "--pair", "C/D"),
        ("cancel", "1_0"),
        ("admin", "halt", "ETHUSDC"),
        ("place", "bid", "A/B", "1", "2", "--key", ""),
        ("place", "bid", "A/B", "1", "2", "--key", "a\nb"),
        ("place", "bid", "A/B", "1", "2", "--tif", "gtd", "--expires", "2030-01-01T00:00"),
        ("orders", "--trader", "bob\udcff"),
        ("place", "long", "A/B", "1", "2"),
        ("place", "buy", "A/B", "1"),
        ("help", "no-such-command"),
        ("local",),
        ("demo", "--auth", "tokens"),
        ("pairs", "--node", "ftp://x"),
        ("bench", "--directory", "no/such/directory"),
        ("bench", "no-such-workload"),
        ("bench", "--traders", "1_0"),
    ],
)
def test_invalid_arguments_have_exit_code_2(arguments: tuple[object, ...]) -> None:
    assert run(*arguments).exit_code == 2
