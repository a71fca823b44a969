"""``kubectl orderbook``: use and administer a group in Kubernetes. Shared modules:

    options         options that several commands share
    kubernetes      the connection to the API server, with the configuration of kubectl
    endpoints       the connection to a group: its nodes, their certificates, and a token
    port_forward    port-forwards of kubectl, restarted if they fail
    metrics, rates  the metrics of nodes; rates from them, for top
    redaction       removes secrets, for diagnose

The other modules are commands; ``client_commands`` has those of ``orderbook``. The exit codes are those of
``orderbook``.
"""

from __future__ import annotations

import signal
import sys
from collections.abc import Callable
from functools import partial
from importlib import import_module
from typing import Any

import typer

from orderbook.cli.framework.output import run_program
from orderbook.cli.framework.program import Command, Subcommands, build, importing
from orderbook.installation import missing_extra

# heading of --help -> (module, its commands)
_COMMANDS: dict[str, tuple[tuple[str, tuple[str, ...]], ...]] = {
    "Observe a group": (
        ("status", ("status",)),
        ("top", ("top",)),
        ("archive", ("archive",)),
        ("diagnose", ("diagnose",)),
    ),
    "Trade": (("client_commands", ("place", "oco", "cancel", "cancel-after", "amend", "orders")),),
    "Accounts": (
        ("open_account", ("open-account",)),
        ("client_commands", ("traders",)),
        ("client_commands", ("balances", "deposit", "withdraw", "withdrawals", "move", "transfer", "assets")),
    ),
    "End of day": (("client_commands", ("statement", "report")),),
    "Market data": (("client_commands", ("book", "fills", "trades", "candles", "pairs", "watch")),),
    "Administer a group": (("client_commands", ("audit", "admin")), ("promote", ("promote",))),
    "Access": (("token", ("token",)), ("connect", ("connect",)), ("api_keys", ("api-keys",))),
    "Test the operator": (("smoke_test", ("smoke-test",)),),
}


def application(only: str | None = None) -> typer.Typer:
    """Return the program with all commands, or with the one called ``only`` if it exists."""
    commands = [
        Command(heading, name, partial(_load, module, name))
        for heading, modules in _COMMANDS.items()
        for module, names in modules
        for name in names
    ]
    chosen = [command for command in commands if command.name == only] or commands
    help = "Use and administer a replicated limit order book in Kubernetes."
    return build("kubectl orderbook", help, chosen, add_completion=False)  # completion needs another program name


def _load(module: str, name: str) -> Callable[..., Any] | Subcommands:
    loaded = import_module(f"orderbook_operator.plugin.{module}")
    command: Callable[..., Any] | Subcommands
    command = loaded.load(name) if module == "client_commands" else getattr(loaded, name.replace("-", "_"))
    return command


def main() -> None:
    try:
        with importing():
            app = application(sys.argv[1] if len(sys.argv) > 1 else None)
    except ModuleNotFoundError as error:
        raise SystemExit(missing_extra("kubectl orderbook", "operator", error)) from error
    for number in (signal.SIGTERM, signal.SIGHUP):  # stop child processes too
        signal.signal(number, _end)
    run_program(lambda: app(prog_name="kubectl orderbook"))


def _end(number: int, _frame: Any) -> None:
    raise SystemExit(128 + number)
