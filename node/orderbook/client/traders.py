"""The methods of a client that open and close accounts, and list the traders and open orders of the whole venue."""

from __future__ import annotations

from decimal import Decimal
from typing import Any

from orderbook.book import (
    AccountClosed,
    AccountOpened,
    CloseAccount,
    HasAccount,
    OpenAccount,
    OpenOrders,
    OrderState,
    Traders,
)
from orderbook.book.reads.lists import MAX_PAGE
from orderbook.book.reads.queries import checked_limit
from orderbook.client.backend import Consistency, Converting
from orderbook.client.records import Balance, Page, Trader


class AsyncTraders(Converting):
    """Changes need the role admin, and lists admin or auditor."""

    async def open_account(self, trader: str) -> bool:
        """Give a trader an empty account. Return False if it had one. A deposit or a move opens one too."""
        return await self._change_account(OpenAccount(trader))

    async def close_account(self, trader: str) -> bool:
        """Remove an account, for example one with a mistyped name. Return False if there was none.

        Raises CommandRejected with the reason "account_not_empty" while it has a balance or an open order.
        """
        return await self._change_account(CloseAccount(trader))

    async def has_account(self, trader: str) -> bool:
        """Return whether a trader has an account, even an empty one. A wallet may ask this too."""
        found, _ = await self._ask(HasAccount(trader), "strong")
        return bool(found)

    async def traders(
        self,
        prefix: str = "",
        *,
        suspended: bool = False,
        asset: str | None = None,
        limit: int | None = None,
        after: str = "",
        consistency: Consistency = "strong",
    ) -> Page[Trader]:
        """Return the traders with their balances, sorted by name. ``prefix`` selects by the start of the name.

        ``suspended`` selects the suspended ones, and ``asset`` its owners. If ``limit`` ends the list early, pass its
        ``next`` as ``after``. A long list takes several reads, so its rows are not from one moment.
        """
        if asset is not None:
            await self._asset(asset)
        page = await self._pages(Traders(prefix, suspended, asset, limit, after), consistency)
        for place, row in enumerate(page):
            balances = [await self._in_decimals(Balance(one.asset, one.free, one.held)) for one in row.balances]
            page[place] = Trader(**row._asdict() | {"balances": {one.asset: one for one in balances}})
        return page

    async def open_orders(
        self,
        pair: str | None = None,
        *,
        prefix: str = "",
        limit: int | None = None,
        after: str = "",
        consistency: Consistency = "strong",
    ) -> Page[OrderState[Decimal]]:
        """Return the open orders and waiting stops of all traders, sorted by trader and then by arrival.

        The arguments are as for ``traders``. An order that loses its priority during the reads can appear twice.
        """
        page = await self._pages(OpenOrders(prefix, await self._known(pair), limit, after), consistency)
        for order in page:
            await self._in_decimals(order)
        return page

    async def _change_account(self, command: OpenAccount | CloseAccount) -> bool:
        async with self._turn:
            event = (await self._run_alone(command, ". A repeat is safe")).events[0]
        assert isinstance(event, AccountOpened | AccountClosed)
        return event.is_new

    async def _pages(self, query: Traders | OpenOrders, consistency: Consistency) -> Page[Any]:
        """Read pages until the list ends, or has as many rows as the query asks for."""
        limit, found = checked_limit(query.limit), Page[Any]()
        found.next = query.after
        while found.next is not None and len(found) < limit:
            part = query._replace(limit=min(limit - len(found), MAX_PAGE), after=found.next)
            (rows, found.next), _ = await self._ask(part, consistency)
            found.extend(rows)
        return found
