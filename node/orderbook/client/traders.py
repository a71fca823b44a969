"""The methods of a client that open and close accounts, set discounts, suspend traders, and list traders and orders."""

from __future__ import annotations

from decimal import Decimal
from typing import Any

from orderbook.book import (
    AccountClosed,
    AccountOpened,
    Balances,
    CloseAccount,
    Discount,
    DiscountSet,
    FindSuspension,
    HasAccount,
    OpenAccount,
    OpenOrders,
    OrderState,
    Reinstate,
    SetDiscount,
    Suspend,
    Suspension,
    Traders,
)
from orderbook.book.messages.queries import MAX_PAGE, checked_limit
from orderbook.client.arguments import NAME, ORDERS_AFTER, check_text, checks_arguments
from orderbook.client.backend import BaseClient, Consistency, Result
from orderbook.client.pair_settings import read_discount
from orderbook.client.pairs import Amount
from orderbook.client.records import Balance, Page, Trader


@checks_arguments
class AsyncTraders(BaseClient):
    """Changes need the role admin, and lists admin or auditor."""

    async def open_account(self, trader: str) -> bool:
        """Give a trader an empty account. Return False if it had one. A deposit or a move opens one too.

        Raises CommandRejected with the reason "account_closed" for the name of a closed account.
        """
        return await self._change_account(OpenAccount(trader))

    async def close_account(self, trader: str) -> bool:
        """Close an account, and permanently end all access of its trader. Return False if there was none.

        Raises CommandRejected with the reason "account_not_empty" while it has a balance or an open order.
        """
        return await self._change_account(CloseAccount(trader))

    async def has_account(self, trader: str) -> bool:
        """Return whether a trader has an account, even an empty one. A wallet may ask this too."""
        found, _ = await self._ask(HasAccount(trader), "strong")
        return bool(found)

    async def set_discount(self, trader: str, *, maker: Amount | None = None, taker: Amount | None = None) -> Discount:
        """Reduce the fees of a trader in all pairs: ``set_discount("bob", maker="100%", taker="25%")``.

        maker, taker: percentages or fractions from 0 to 100%, in steps of 0.01%. An omitted one stays as it is.

        Open orders keep their fees. Returns the discount that the trader has now.
        """
        if maker is None and taker is None:
            raise ValueError("set_discount needs maker, taker or both")
        command = SetDiscount(trader, read_discount(maker, "maker"), read_discount(taker, "taker"))
        async with self._command_lock:
            event = (await self._run_with_new_key(command, ". A repeat is safe")).events[0]
        assert isinstance(event, DiscountSet)
        return Discount(event.maker_bps, event.taker_bps)

    async def discount(self, *, trader: str = "", consistency: Consistency = "strong") -> Discount:
        """Return the discount of a trader on the fees of its new orders. A trader can read its own."""
        account, _ = await self._ask(Balances(trader or self.trader), consistency)
        return Discount(0, 0) if account is None else account.discount

    async def suspend(
        self, trader: str, *, cancel: bool = False, reason: str = "", freeze_withdrawals: bool | None = None
    ) -> Result:
        """Reject the new orders of a trader until ``reinstate``. Its tokens stay valid, whatever their role.

        cancel: also cancel its open orders.
        reason: up to 200 characters, which the trader can read.
        freeze_withdrawals: also reject its new withdrawals, and hold back the open ones.

        If the trader is suspended already, an omitted ``reason`` or ``freeze_withdrawals`` stays as it is.
        """
        async with self._command_lock:
            return await self._run_with_new_key(Suspend(trader, cancel, reason, freeze_withdrawals))

    async def reinstate(self, trader: str) -> Result:
        """Undo ``suspend``."""
        async with self._command_lock:
            return await self._run_with_new_key(Reinstate(trader))

    async def suspension(self, *, trader: str = "", consistency: Consistency = "strong") -> Suspension | None:
        """Return the suspension of a trader, or None. A trader can read its own."""
        found: Suspension | None = (await self._ask(FindSuspension(trader or self.trader), consistency))[0]
        return found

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
        check_text(after, "after", *NAME)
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
        check_text(after, "after", *ORDERS_AFTER)
        page = await self._pages(OpenOrders(prefix, await self._checked_pair(pair), limit, after), consistency)
        for order in page:
            await self._in_decimals(order)
        return page

    async def _change_account(self, command: OpenAccount | CloseAccount) -> bool:
        async with self._command_lock:
            event = (await self._run_with_new_key(command, ". A repeat is safe")).events[0]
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
