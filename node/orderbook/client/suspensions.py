"""The methods of a client for suspensions."""

from __future__ import annotations

from orderbook.book import FindSuspension, Reinstate, Suspend, Suspension
from orderbook.client.backend import Consistency, Converting, Result


class AsyncSuspensions(Converting):
    async def suspend(
        self, trader: str, *, cancel: bool = False, reason: str = "", freeze_withdrawals: bool | None = None
    ) -> Result:
        """Reject the new orders of a trader until ``reinstate``. Its tokens stay valid, whatever their role.

        cancel: also cancel its open orders.
        reason: up to 200 characters, which the trader can read.
        freeze_withdrawals: also reject its new withdrawals, and hold back the open ones.

        If the trader is suspended already, an omitted ``reason`` or ``freeze_withdrawals`` stays as it is.
        """
        async with self._turn:
            return await self._run_alone(Suspend(trader, cancel, reason, freeze_withdrawals))

    async def reinstate(self, trader: str) -> Result:
        """Undo ``suspend``."""
        async with self._turn:
            return await self._run_alone(Reinstate(trader))

    async def suspension(self, *, trader: str = "", consistency: Consistency = "strong") -> Suspension | None:
        """Return the suspension of a trader, or None. A trader can read its own."""
        found: Suspension | None = (await self._ask(FindSuspension(trader or self.trader), consistency))[0]
        return found
