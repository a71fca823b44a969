"""The sets of roles to which routes are open. The book checks the role again for each command."""

from __future__ import annotations

from orderbook.book.messages import commands
from orderbook.protocol.tokens import ROLE_NAMES
from orderbook.server.api.http.access import Access
from raftgroup.roles import Role

ADMINS, TRADERS, FRONTENDS = commands.ADMINS, commands.TRADERS, commands.FRONTENDS
AUDITORS = ADMINS | {Role.AUDITOR}
ACCOUNT_READERS = AUDITORS | TRADERS  # ``Call.trader`` confines a trader to its own account
MARKET_READERS = ACCOUNT_READERS | {Role.OBSERVER}
EVERYONE = frozenset(Role)


def require(roles: frozenset[Role], role: Role, access: Access) -> None:
    """Raise ApiError unless ``role`` is one of ``roles``. Without tokens, an admin may do everything."""
    if role not in roles and not (role is Role.ADMIN and access.mode == "none"):
        raise access.forbidden(f"this requires the role {either(roles)}, not {ROLE_NAMES[role]}")


def either(roles: frozenset[Role]) -> str:
    """Return the names of roles as in "trader, auditor or admin"."""
    *others, last = (name for role, name in ROLE_NAMES.items() if role in roles)
    return f"{', '.join(others)} or {last}" if others else last
