"""The commands of ``orderbook`` for a group in Kubernetes: the same functions, options and exit codes.

Instead of ``--node`` they have the name of the group as an argument.
"""

from __future__ import annotations

import inspect
from collections.abc import Callable
from typing import Any

from orderbook.cli import accounts, admin, market
from orderbook.cli import configuration as settings
from orderbook.cli import orders as trading
from orderbook.cli import place as placing
from orderbook.cli.connection import use_credentials
from orderbook.cli.watch.command import watch as watch_market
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


def for_group(command: Callable[..., Any], role: str, example: str) -> Callable[..., None]:
    """Return a command of ``orderbook`` with the name of a group in place of the option ``--node``."""

    def called(**values: Any) -> None:
        location = Location(values.pop("namespace"), values.pop("context"))
        login = Login(SUBJECT, role, **{name: values.pop(name) for name in ("token", "token_file", "ca")})
        with group_endpoints(location, values.pop("group"), login) as endpoints:
            use_credentials(endpoints.credentials)
            command(node=",".join(endpoints.addresses), **values)

    own = inspect.signature(command, eval_str=True).parameters
    kind = inspect.Parameter.KEYWORD_ONLY
    parameters = [
        inspect.Parameter("group", kind, annotation=GroupName),
        *(parameter.replace(kind=kind) for name, parameter in own.items() if name != "node"),
        *(inspect.Parameter(name, kind, default=None, annotation=annotation) for name, annotation in _OPTIONS.items()),
    ]
    what = inspect.getdoc(command) or ""
    called.__name__ = command.__name__
    called.__doc__ = f"{what.partition('Example:')[0]}Example: kubectl orderbook {example}"
    called.__annotations__ = {parameter.name: parameter.annotation for parameter in parameters}
    called.__signature__ = inspect.Signature(parameters)  # type: ignore[attr-defined]
    return reports_errors(called)


place = for_group(placing.place, "admin", "place eth bid ETH/USDC 1.5 3005.00 --trader bob")
oco = for_group(placing.oco, "admin", "oco eth ask ETH/USDC 1.5 3100 --stop 2900 --trader bob")
cancel_after = for_group(trading.cancel_after, "admin", "cancel-after eth 60 --trader bob")
cancel = for_group(trading.cancel, "admin", "cancel eth 17 --quantity 0.5")
amend = for_group(trading.amend, "admin", "amend eth 17 --price 3004.50 --quantity 2")
orders = for_group(trading.orders, "admin", "orders eth ETH/USDC --trader bob")
book = for_group(market.book, "observer", "book eth ETH/USDC --depth 5")
fills = for_group(market.fills, "observer", "fills eth ETH/USDC --limit 20")
pairs = for_group(market.pairs, "admin", "pairs eth --define SOL/USDC --tick 0.01 --lot 0.1")
watch = for_group(watch_market, "observer", "watch eth ETH/USDC --depth 8")
transfer_leader = for_group(admin.transfer, "admin", "transfer-leader eth eth-2")
snapshot = for_group(admin.snapshot, "admin", "snapshot eth --all")
set_log_time_back = for_group(admin.set_log_time_back, "admin", "set-log-time-back eth")
configuration = for_group(settings.configuration, "admin", "configuration eth max_open_orders=500 --trader bob")
halt = for_group(admin.halt, "admin", "halt eth ETH/USDC --cancel")
resume = for_group(admin.resume, "admin", "resume eth ETH/USDC")
suspend = for_group(settings.suspend, "admin", "suspend eth bob --cancel")
reinstate = for_group(settings.reinstate, "admin", "reinstate eth bob")
balances = for_group(accounts.balances, "admin", "balances eth --trader bob")
deposit = for_group(accounts.deposit, "admin", "deposit eth bob 2500.50 USDC")
withdraw = for_group(accounts.withdraw, "admin", "withdraw eth bob 0.5 ETH")
assets = for_group(accounts.assets, "admin", "assets eth")
