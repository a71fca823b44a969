"""Find the account that a mistyped name of a trader probably means."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from contextlib import suppress
from difflib import get_close_matches
from typing import Any

from orderbook.book import HasAccount, IsClosed, Traders
from orderbook.book.messages.queries import MAX_PAGE
from orderbook.client.errors import NotAuthorized


async def describe_missing_account(query: Callable[[Any], Awaitable[Any]], trader: str) -> str | None:
    """Return a sentence with similar names if the group has accounts, but none for this trader.

    ``query`` answers a query of the book. A node lists traders only for admins and auditors, so other roles get no
    names. Raises NotAuthorized if the role may not ask whether an account exists.
    """
    if await query(HasAccount(trader)) is not False:
        return None
    if await query(IsClosed(trader)):
        return f"The account of {trader} is closed."
    names: dict[str, str] = {}
    with suppress(NotAuthorized):  # a wallet may not list traders
        for prefix in dict.fromkeys((trader[:4], trader[:2], trader[:1], trader[:1].swapcase())):
            near, _ = await query(Traders(prefix, limit=MAX_PAGE))
            names |= {each.trader.lower(): each.trader for each in near if each.has_account}
    similar = " or ".join(names[name] for name in get_close_matches(trader.lower(), names))
    return f"{trader} has no account; did you mean {similar}?" if similar else f"{trader} has no account."
