"""The methods of a client for deposits, withdrawals and moves. docs/reference/transfers.md has the rules."""

from __future__ import annotations

from collections.abc import Iterable
from decimal import Decimal

from orderbook.book import (
    Deposit,
    Move,
    Movement,
    RequestWithdrawal,
    SettleWithdrawal,
    Transferred,
    TransferRepeated,
    TransferStatus,
    TransferType,
    VoidWithdrawal,
)
from orderbook.client.arguments import Time, check_selection, checks_arguments, duration, milliseconds
from orderbook.client.backend import BaseClient, Document
from orderbook.client.errors import ApiRejected
from orderbook.client.pairs import Amount
from orderbook.client.records import Transfer, Withdrawal


@checks_arguments
class AsyncTransfers(BaseClient):
    """The methods for transfers. Reads are strong. docs/venue/money.md lists the roles that may call each method."""

    async def deposit(
        self,
        trader: str,
        amount: Amount,
        asset: str,
        *,
        reference: str | None = None,
        time_ms: Time | None = None,
        reason: str = "",
    ) -> Transfer:
        """Add to a balance: ``deposit("alice", "1000", "USDC")``.

        reference, time_ms: the id of the payment, with 1 to 128 ASCII characters, and its time. A repeat with the same
            two changes nothing, and has ``is_new`` False. Without both, the call is a new payment at the present time.
        reason: up to 200 characters for the record. The trader can read them.

        Raises CommandRejected, and ValueError if only one of ``reference`` and ``time_ms`` is given.
        """
        async with self._command_lock:
            units = await self._units(amount, asset)
            return await self._send(Deposit(*self._identity(reference, time_ms), trader, asset, units, reason))

    async def request_withdrawal(
        self,
        trader: str,
        amount: Amount,
        asset: str,
        *,
        reference: str | None = None,
        time_ms: Time | None = None,
        reason: str = "",
    ) -> Transfer:
        """Hold a part of the free balance until the request is settled or voided. The arguments are as for ``deposit``.

        Do not pay it out before ``wait_until_payable`` has returned.
        """
        async with self._command_lock:
            identity, units = self._identity(reference, time_ms), await self._units(amount, asset)
            return await self._send(RequestWithdrawal(*identity, trader, asset, units, reason))

    async def wait_until_payable(self, reference: str, timeout: float = 30.0) -> Withdrawal[Decimal]:
        """Wait until an open request survives every takeover, and return it.

        Raises TimeoutError after ``timeout`` seconds, and ApiRejected with the code "not_held" if it is not open, or
        "withdrawals_frozen". While the group does not answer, the client's own timeout applies, as for any read.
        """
        deadline_ms = self._backend.time_ms() + duration(timeout, "timeout") * 1000
        while True:
            left = max(deadline_ms - self._backend.time_ms(), 0) / 1000
            found = await self._find(reference, left)
            if found is None or found.withdrawal is None:
                state = "unknown" if found is None else found.status
                message = f"the transfer {reference} is {state}, not an open request for a withdrawal"
                raise ApiRejected(404, {"code": "not_held", "message": message})
            if found.withdrawal.payable:
                return found.withdrawal
            if found.withdrawal.frozen:
                message = f"{reference} is not payable, because the withdrawals of {found.withdrawal.trader} are frozen"
                raise ApiRejected(409, {"code": "withdrawals_frozen", "message": message})
            if left == 0:
                raise TimeoutError(f"the withdrawal {reference} is not payable after {timeout:g} s")

    async def settle_withdrawal(self, reference: str, *, reason: str = "") -> Transfer:
        """Remove the amount that a request holds, because it is paid out. A repeat changes nothing.

        With tokens, only the role wallet may settle and void.

        Raises CommandRejected: "decision_conflict" after a void, and "unknown_reference" if nothing is known of it.
        """
        async with self._command_lock:
            return await self._send(SettleWithdrawal(reference, reason))

    async def void_withdrawal(self, reference: str, *, reason: str = "") -> Transfer:
        """Free the amount that a request holds, because it will never be paid out. See ``settle_withdrawal``."""
        async with self._command_lock:
            return await self._send(VoidWithdrawal(reference, reason))

    async def move(
        self,
        movements: Iterable[tuple[str, str, Amount, str]],
        *,
        reason: str,
        reference: str | None = None,
        time_ms: Time | None = None,
    ) -> Transfer:
        """Move free amounts between accounts: ``move([("@fees", "alice", "3", "USDC")], reason="rebate")``.

        Each of the 1 to 16 movements is (from, to, amount, asset). They are executed in order, all or none. The other
        arguments are as for ``deposit``.
        """
        async with self._command_lock:
            in_units = [
                Movement(sender, receiver, asset, await self._units(amount, asset))
                for sender, receiver, amount, asset in movements
            ]
            return await self._send(Move(*self._identity(reference, time_ms), in_units, reason))

    async def transfer(self, reference: str) -> Transfer | None:
        """Return the state of a transfer, or None if its reference is unknown or forgotten."""
        return await self._find(reference, 0)

    async def withdrawals(self, *, trader: str = "") -> list[Withdrawal[Decimal]]:
        """Return the open requests of a trader, oldest first.

        Other roles than trader get those of all traders if neither this call nor the client names one.
        """
        check_selection({"trader": trader or self._trader})
        answer = await self._backend.withdrawals(trader or self._trader)
        return [await self._withdrawal(row, answer["incarnation"]) for row in answer["withdrawals"]]

    def _identity(self, reference: str | None, time: Time | None) -> tuple[str, int]:
        """A reference with a default time would be credited again when it is repeated after it was forgotten."""
        time_ms = milliseconds(time, "time_ms")
        if reference is None and time_ms is None:
            return self._backend.new_reference(), self._backend.time_ms()
        if reference is None or time_ms is None:
            raise ValueError(
                "a transfer needs both its reference and its time, or neither; a repeat needs the same two"
            )
        return reference, time_ms

    async def _units(self, amount: Amount, asset: str) -> int:
        return (await self._asset(asset)).count(amount, "amount")

    async def _send(self, command: Deposit | RequestWithdrawal | Move | SettleWithdrawal | VoidWithdrawal) -> Transfer:
        advice = ". A repeat is safe"
        if isinstance(command, Deposit | RequestWithdrawal | Move):
            advice = f". Repeat it only with the reference {command.reference} and the time {command.time_ms}"
        result = await self._run_with_new_key(command, advice)
        event = result.events[0]
        assert isinstance(event, Transferred | TransferRepeated)
        is_new = isinstance(event, Transferred)
        return Transfer(event.reference, event.type, event.status, event.transfer_ms, result.incarnation, is_new)

    async def _find(self, reference: str, wait: float) -> Transfer | None:
        check_selection({"reference": reference})
        answer = await self._backend.transfer(reference, wait)
        found, incarnation = answer["transfer"], answer["incarnation"]
        if found is None:
            return None
        type, status = TransferType.received(found["type"]), TransferStatus.received(found["status"])
        withdrawal = found["withdrawal"] and await self._withdrawal(found["withdrawal"], incarnation)
        return Transfer(reference, type, status, found["time_ms"], incarnation, withdrawal=withdrawal)

    async def _withdrawal(self, row: Document, incarnation: str) -> Withdrawal[Decimal]:
        amount = (await self._asset(row["asset"])).times(int(row["amount"]))
        state = (row["payable"], incarnation, row["frozen"], row["halted"])
        return Withdrawal(row["reference"], row["trader"], row["asset"], amount, row["time_ms"], *state)
