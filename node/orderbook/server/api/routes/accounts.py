"""Handlers that read assets, balances and transfers, and check their invariants. See docs/venue/money.md."""

from __future__ import annotations

import asyncio
from contextlib import suppress
from typing import Annotated, Any

from pydantic import BeforeValidator, Field

from orderbook.book import (
    Assets,
    Balances,
    FindTransfer,
    Limits,
    Withdrawals,
)
from orderbook.protocol import fields as f
from orderbook.protocol import responses
from orderbook.protocol.fields import NoParameters, ReadQuery, TraderQuery
from orderbook.protocol.payable import is_payable, transfer_document, withdrawal_document
from orderbook.protocol.strict import whole_number
from orderbook.server.api.http.calls import INDEX_HEADER, NO_ACCOUNTS, Call, Response, document_of, read_at, route
from orderbook.server.api.http.errors import ApiError
from orderbook.server.api.http.permissions import ACCOUNT_READERS, AUDITORS, FRONTENDS
from raftgroup.lowlevel.client import Unavailable
from raftgroup.lowlevel.member import GroupMember, QueryResult
from raftgroup.roles import Role

MAX_WAIT_MS = 10_000


class WithdrawalsQuery(ReadQuery):
    trader: Annotated[f.Name | None, Field(description="by default all; a trader gets only its own")] = None
    limit: f.QueryPage = 1000
    after: f.QuerySequence | None = None


class TransferQuery(ReadQuery):
    reference: f.Reference
    wait_ms: Annotated[
        int,
        Field(
            ge=0,
            le=MAX_WAIT_MS,
            description="wait so long until an open request that is not frozen is payable",
        ),
        BeforeValidator(whole_number),
    ] = 0


@route("GET /v1/withdrawals", ACCOUNT_READERS | FRONTENDS, responses.WithdrawalsResponse, missing=NO_ACCOUNTS)
async def list_withdrawals(call: Call[NoParameters, WithdrawalsQuery, None]) -> Response:
    """List the open requests for withdrawals."""
    wanted = call.query
    trader = call.trader(wanted.trader) if call.principal.role is Role.WRITER else wanted.trader or ""
    index, _, ordinal = (wanted.after or "0,0").partition(",")
    found, read_index = await ask_accounts(call, Withdrawals(trader, wanted.limit + 1, (int(index), int(ordinal))))
    incarnation, safe_index = call.incarnation, call.group.safe_index
    rows = await call.rows(withdrawal_document(each, safe_index) for each in found[: wanted.limit])
    return read_at(read_index, incarnation=incarnation, withdrawals=rows, more=len(found) > wanted.limit)


@route("GET /v1/transfer", AUDITORS | FRONTENDS, responses.TransferResponse, missing=NO_ACCOUNTS)
async def get_transfer(call: Call[NoParameters, TransferQuery, None]) -> Response:
    """Get a transfer by its reference, or wait until a withdrawal is payable."""
    group, query = call.group, FindTransfer(call.query.reference)
    found, index = await ask_accounts(call, query)
    request = found and found.withdrawal
    if call.query.wait_ms and request and not request.frozen and not is_payable(request, group.safe_index):
        await _wait_until_payable(group, request.sequence[0], call.query.wait_ms / 1000)
        found, index = await ask_accounts(call, query)
    return read_at(index, incarnation=call.incarnation, transfer=transfer_document(found, group.safe_index))


@route("GET /v1/assets", AUDITORS | FRONTENDS, responses.AssetsResponse, missing=NO_ACCOUNTS)
async def list_assets(call: Call[NoParameters, ReadQuery, None]) -> Response:
    """List all assets and their supply."""
    assets, index = await ask_accounts(call, Assets())
    return read_at(index, assets=await call.rows(map(document_of, assets)))


@route("GET /v1/balances", ACCOUNT_READERS, responses.BalancesResponse, missing=NO_ACCOUNTS)
async def get_balances(call: Call[NoParameters, TraderQuery, None]) -> Response:
    """Get the balances of a trader, and its discount on fees."""
    account, index = await ask_accounts(call, Balances(call.trader(call.query.trader)))
    balances = await call.rows(map(document_of, account.balances))
    return read_at(index, trader=account.trader, balances=balances, discount=document_of(account.discount))


@route("GET /v1/invariants", AUDITORS, responses.InvariantsResponse, missing=NO_ACCOUNTS)
async def check_invariants(call: Call[NoParameters, ReadQuery, None]) -> Response:
    """Get a check of the invariants of accounts; a weak read returns the last one, which each snapshot renews.

    If that check is too old for the consistency, or if there is none yet, the node forks a child for a new one.
    """
    _, index = await ask_accounts(call, Assets())
    if (replica := call.group.replica) is None:
        raise Unavailable("not_online")
    min_index = index if call.query.consistency == "strong" else call.query.min_index or 1
    check = await replica.snapshots.check_invariants(min_index)
    return read_at(check.log_index, violations=check.violations)


async def _wait_until_payable(group: GroupMember, index: int, seconds: float) -> None:
    """Wait for the conditions of ``is_payable``, or until the time has passed."""

    def is_resumed() -> bool:
        limits = group.machine.query(Limits())
        return not limits.awaits_resume and not limits.halted

    with suppress(TimeoutError):
        async with asyncio.timeout(seconds):
            await group.until_safe(index, seconds)
            await group.until(is_resumed, None, "a resume")


async def ask_accounts(call: Call[Any, Any, Any], query: Any) -> QueryResult:
    """Query the accounts. Raises ApiError if the group has none."""
    result = await call.ask(query, call.query)
    found, index = result
    if not found and call.group.machine.query(Assets()) is None:
        message = "this group was created with accounts = none"
        raise ApiError(404, "no_accounts", message, {INDEX_HEADER: str(index)}, index=index)
    return result
