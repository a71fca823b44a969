"""The ``orderbook`` command. Each module or folder here is a command, or a group of related ones.

exit code  meaning
0          done
1          rejected by the group, or failed; nothing changed
2          invalid arguments or input files
3          unavailable: not executed, safe to retry
4          outcome unknown: the request may or may not have been executed
5          the output could not be written (``output.py``)
130        interrupted

``orderbook node`` has its own exit codes.

Only the module of the called command is imported, because nodes and scripts start the program often.
"""

from __future__ import annotations

import os
import sys
from collections.abc import Callable
from functools import partial
from importlib import import_module
from typing import Any

import typer

from orderbook.cli.output import run_program
from orderbook.cli.program import Command, Subcommands, build, importing

# heading of --help -> (module, its commands)
_COMMANDS: dict[str, tuple[tuple[str, tuple[str, ...]], ...]] = {
    "Try it": (("sandbox", ("sandbox",)), ("demo", ("demo",))),
    "Run a group": (("local", ("local",)), ("node", ("node",)), ("history", ("history",))),
    "Trade": (
        ("place", ("place", "oco")),
        ("orders", ("cancel", "cancel-after", "amend", "orders")),
        ("replay.command", ("replay",)),
    ),
    "Accounts": (
        ("open_account", ("open-account",)),
        ("traders", ("traders",)),
        ("accounts", ("balances", "deposit", "withdraw", "withdrawals", "move", "transfer", "assets")),
    ),
    "End of day": (("reports", ("statement", "report")),),
    "Market data": (("market", ("book", "fills", "trades", "candles", "pairs")), ("watch.command", ("watch",))),
    "Administer a group": (
        ("status", ("status",)),
        ("admin", ("admin",)),
        ("audit", ("audit",)),
        ("archive.command", ("archive",)),
    ),
    "Test and measure": (
        ("match.command", ("match",)),
        ("population", ("population",)),
        ("soak", ("load-test",)),
        ("bench", ("bench",)),
    ),
    "Access": (("tokens", ("token", "keys")), ("gateway", ("gateway",)), ("api_keys", ("api-keys",))),
}
_CLIENTS = (
    "replay.command",
    "place",
    "orders",
    "accounts",
    "open_account",
    "traders",
    "reports",
    "market",
    "watch.command",
    "status",
    "audit",
    "soak",
    "history",
    "population",
)  # connect to a group
_PORTABLE = (
    *("place", "orders", "accounts", "traders", "reports", "market", "watch.command", "status", "audit"),
    *("match.command", "tokens"),
)  # also run on Windows


def application(only: str | None = None) -> typer.Typer:
    """Return the program with all commands, or with the one called ``only`` if it exists."""
    commands = [
        Command(heading, name, partial(_load, module, name))
        for heading, modules in _COMMANDS.items()
        for module, names in modules
        for name in names
        if _runs_here(module, is_called=name == only)
    ]
    chosen = [command for command in commands if command.name == only] or commands
    return build("orderbook", "Run, use and administer a replicated limit order book.", chosen)


def _runs_here(module: str, *, is_called: bool) -> bool:
    """Return whether this system can run the commands of a module. If it can't run the called one, exit."""
    if module in _PORTABLE or hasattr(os, "fork"):
        return True
    if is_called:
        typer.echo("Error: this command needs Linux or macOS; on Windows, run it in WSL", err=True)
        raise SystemExit(2)
    return False


def _load(module: str, name: str) -> Callable[..., Any] | Subcommands:
    loaded = import_module(f"orderbook.cli.{module}")
    command: Callable[..., Any] | Subcommands = getattr(loaded, name.replace("-", "_"))
    if module in _CLIENTS:
        command = import_module("orderbook.cli.connection").with_credentials(command)
    return command


def main() -> None:
    with importing():
        program = application(sys.argv[1] if len(sys.argv) > 1 else None)
    run_program(program)


def __getattr__(name: str) -> Any:
    """Return ``app``, the program with all commands, for tests that run it in their process."""
    if name == "app":
        return application()
    raise AttributeError(name)
