"""All routes of /v1, except the WebSockets. The application and /openapi.json are generated from ``ROUTES``."""

from __future__ import annotations

from orderbook.server.api.http.calls import Route
from orderbook.server.api.routes import (
    accounts,
    admin,
    archive,
    commands,
    group,
    history,
    mailboxes,
    market,
    orders,
    reports,
    traders,
)  # fmt: skip

_MODULES = (orders, commands, accounts, traders, mailboxes, market, history, reports, admin, group, archive)

ROUTES: tuple[Route, ...] = (
    *(value for module in _MODULES for value in vars(module).values() if isinstance(value, Route)),
    *commands.DECLARED_ROUTES,
)
