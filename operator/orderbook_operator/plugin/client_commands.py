"""The commands of ``orderbook`` for a group in Kubernetes: the same functions, options and exit codes.

Instead of ``--node`` they have the name of the group as an argument. Each is imported when it is first used.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable
from importlib import import_module
from typing import Any

from orderbook.cli.framework.connection import use_credentials
from orderbook.cli.framework.program import Subcommands
from orderbook_operator.plugin.endpoints import group_endpoints
from orderbook_operator.plugin.kubernetes import reports_errors
from orderbook_operator.plugin.options import (
    SUBJECT,
    Authorities,
    Context,
    GroupName,
    Location,
    Login,
    Namespace,
    Token,
    TokenFile,
)

_OPTIONS: dict[str, Any] = {"namespace": Namespace, "context": Context, "token": Token, "token_file": TokenFile}
_OPTIONS["ca"] = Authorities

# name -> (its module in orderbook.cli, the role of its token, the arguments of its example)
_COMMANDS = {
    "place": ("trade.place", "admin", "eth buy ETH/USDC 1.5 3005.00 --trader bob"),
    "oco": ("trade.place", "admin", "eth sell ETH/USDC 1.5 3100 --stop 2900 --trader bob"),
    "cancel": ("trade.orders", "admin", "eth 17 --quantity 0.5"),
    "cancel-after": ("trade.orders", "admin", "eth 60 --trader bob"),
    "amend": ("trade.orders", "admin", "eth 17 --price 3004.50 --quantity 2"),
    "orders": ("trade.orders", "admin", "eth ETH/USDC --trader bob"),
    "traders": ("venue.traders", "admin", "eth al --asset USDC"),
    "balances": ("venue.accounts", "admin", "eth --trader bob"),
    "deposit": ("venue.accounts", "admin", "eth bob 2500.50 USDC"),
    "withdraw": ("venue.accounts", "admin", "eth bob 0.5 ETH"),
    "withdrawals": ("venue.accounts", "admin", "eth --trader bob"),
    "move": ("venue.accounts", "admin", "eth @fees bob 3 USDC --reason rebate"),
    "transfer": ("venue.accounts", "admin", "eth payout-17 --wait 30"),
    "assets": ("venue.accounts", "admin", "eth"),
    "statement": ("venue.reports", "auditor", "eth --trader bob --day 2026-03-29 --zone Europe/Berlin"),
    "report": ("venue.reports", "auditor", "eth --day 2026-03-29 --zone Europe/Berlin --csv"),
    "audit": ("venue.audit", "auditor", "eth --trader bob"),
    "book": ("trade.market", "observer", "eth ETH/USDC --depth 5"),
    "fills": ("trade.market", "observer", "eth ETH/USDC --limit 20"),
    "trades": ("trade.market", "observer", "eth ETH/USDC --limit 20"),
    "candles": ("trade.market", "observer", "eth ETH/USDC --interval 5m --limit 12"),
    "pairs": ("trade.market", "admin", "eth --define SOL/USDC --tick 0.01 --lot 0.1"),
    "watch": ("watch.command", "observer", "eth ETH/USDC --depth 8"),
}
# name -> the arguments of its example. The operator itself changes members, recovers, demotes and promotes.
_ADMIN = {
    "halt": "eth ETH/USDC --cancel",
    "resume": "eth ETH/USDC",
    "suspend": "eth bob --cancel",
    "reinstate": "eth bob",
    "revoke": "eth bob",
    "discount": "eth bob --maker 100% --taker 25%",
    "configuration": "eth max_open_orders=500 --trader bob",
    "mailboxes": "eth bob --drop DESK1",
    "transfer-leadership": "eth eth-2",
    "snapshot": "eth --all",
    "set-log-time-back": "eth",
}
# name below admin -> (its name below ``orderbook archive``, the arguments of its example)
_OF_ARCHIVE = {
    "undemote": ("undemote", "eth"),
    "check-archive": ("check", "eth"),
    "abandon-archive": ("abandon", "eth s3://backups/eth"),
}


def for_group(command: Callable[..., Any], role: str, example: str) -> Callable[..., None]:
    """Return a command of ``orderbook`` with the name of a group in place of the option ``--node``."""

    def called(**values: Any) -> None:
        location = Location(values.pop("namespace"), values.pop("context"))
        login = Login(SUBJECT, role, **{name: values.pop(name) for name in ("token", "token_file", "ca")})
        with group_endpoints(location, values.pop("group"), login) as endpoints:
            use_credentials(endpoints.credentials)
            command(node=",".join(endpoints.addresses), **values)

    return with_group(called, command, "node", _OPTIONS, example)


def with_group(
    called: Callable[..., None], command: Callable[..., Any], replaced: str, options: dict[str, Any], example: str
) -> Callable[..., None]:
    """Give ``called`` the help and the parameters of ``command``, with a group and ``options`` for ``replaced``."""
    own = inspect.signature(command, eval_str=True).parameters
    kind = inspect.Parameter.KEYWORD_ONLY
    parameters = [
        inspect.Parameter("group", kind, annotation=GroupName),
        *(parameter.replace(kind=kind) for name, parameter in own.items() if name != replaced),
        *(inspect.Parameter(name, kind, default=None, annotation=annotation) for name, annotation in options.items()),
    ]
    what = inspect.getdoc(command) or ""
    called.__name__ = command.__name__
    called.__doc__ = f"{what.partition('Example:')[0]}Example: kubectl orderbook {example}"
    called.__annotations__ = {parameter.name: parameter.annotation for parameter in parameters}
    called.__signature__ = inspect.Signature(parameters)  # type: ignore[attr-defined]
    return reports_errors(called)


def load(name: str) -> Callable[..., None] | Subcommands:
    """Return the command with this name."""
    if name == "admin":
        help = "Halt trading, and manage limits, leader and archive.\n\nExample: kubectl orderbook admin halt eth --all"
        commands = [
            for_group(_function("group.admin", one), "admin", f"admin {one} {rest}") for one, rest in _ADMIN.items()
        ]
        for one, (original, rest) in _OF_ARCHIVE.items():
            commands.append(for_group(_function("archive.control", original), "admin", f"admin {one} {rest}"))
            commands[-1].__name__ = one.replace("-", "_")
        return Subcommands(help, commands, has_default=False)
    module, role, rest = _COMMANDS[name]
    return for_group(_function(module, name), role, f"{name} {rest}")


def _function(module: str, name: str) -> Callable[..., Any]:
    function: Callable[..., Any] = getattr(import_module(f"orderbook.cli.{module}"), name.replace("-", "_"))
    return function
