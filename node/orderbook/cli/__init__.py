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

from orderbook.cli.framework.output import run_program
from orderbook.cli.framework.program import Command, Subcommands, build, importing

# heading of --help -> (module, its commands)
_COMMANDS: dict[str, tuple[tuple[str, tuple[str, ...]], ...]] = {
    "Try it": (("run.sandbox", ("sandbox",)), ("run.demo", ("demo",))),
    "Run a group": (("run.local", ("local",)), ("run.node", ("node",)), ("run.history", ("history",))),
    "Trade": (
        ("trade.place", ("place", "oco")),
        ("trade.orders", ("cancel", "cancel-after", "amend", "orders")),
        ("replay.command", ("replay",)),
    ),
    "Accounts": (
        ("venue.open_account", ("open-account",)),
        ("venue.traders", ("traders",)),
        ("venue.accounts", ("balances", "deposit", "withdraw", "withdrawals", "move", "transfer", "assets")),
    ),
    "End of day": (("venue.reports", ("statement", "report")),),
    "Market data": (("trade.market", ("book", "fills", "trades", "candles", "pairs")), ("watch.command", ("watch",))),
    "Administer a group": (
        ("group.status", ("status",)),
        ("group.admin", ("admin",)),
        ("venue.audit", ("audit",)),
        ("archive.command", ("archive",)),
    ),
    "Test and measure": (
        ("match.command", ("match",)),
        ("run.population", ("population",)),
        ("measure.load_test", ("load-test",)),
        ("measure.bench", ("bench",)),
    ),
    "Access": (("venue.tokens", ("token", "keys")), ("run.gateway", ("gateway",)), ("venue.api_keys", ("api-keys",))),
}
_CLIENTS = (
    "replay.command",
    "trade.place",
    "trade.orders",
    "venue.accounts",
    "venue.open_account",
    "venue.traders",
    "venue.reports",
    "trade.market",
    "watch.command",
    "group.status",
    "venue.audit",
    "measure.load_test",
    "run.history",
    "run.population",
)  # connect to a group
_PORTABLE = (
    *(
        "trade.place",
        "trade.orders",
        "venue.accounts",
        "venue.traders",
        "venue.reports",
        "trade.market",
        "watch.command",
        "group.status",
        "venue.audit",
    ),
    *("match.command", "venue.tokens"),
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
        command = import_module("orderbook.cli.framework.connection").with_credentials(command)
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
