"""Handlers for accounts: assets, balances, deposits and withdrawals, and the check of their laws."""

from __future__ import annotations

from typing import Annotated, Any

from pydantic import Field

from orderbook.book import Assets, Balances, BrokenLaws, DefineAsset, Deposit, Transfers, Withdraw
from orderbook.book.constants import DEFAULT_DECIMALS, MAX_INTEGER
from orderbook.protocol import fields as f
from orderbook.protocol.fields import NoParameters, Reading, TraderReading
from orderbook.server.api.calls import INDEX_HEADER, Call, Response, document_of, read_at
from orderbook.server.api.errors import ApiError
from orderbook.server.api.orders import create
from raftgroup.groups.member import QueryResult


class NewAsset(f.Document):
    """An asset. Its `decimals` can't be changed, and a new pair defines its unknown assets with the default."""

    asset: f.Asset
    decimals: f.Decimals = DEFAULT_DECIMALS


class NewTransfer(f.Document):
    """A deposit or withdrawal. A repeat with the same `number` changes nothing, and gets status 200."""

    trader: f.Name
    asset: f.Asset
    amount: f.Amount
    number: Annotated[int, Field(ge=1, le=MAX_INTEGER, description="`next_transfer` from /v1/balances")]


async def define_asset(call: Call[NoParameters, NoParameters, NewAsset]) -> Response:
    return await create(call, DefineAsset(call.body.asset, call.body.decimals))


async def deposit(call: Call[NoParameters, NoParameters, NewTransfer]) -> Response:
    body = call.body
    return await create(call, Deposit(body.trader, body.asset, int(body.amount), body.number))


async def withdraw(call: Call[NoParameters, NoParameters, NewTransfer]) -> Response:
    body = call.body
    return await create(call, Withdraw(body.trader, body.asset, int(body.amount), body.number))


async def list_assets(call: Call[NoParameters, Reading, None]) -> Response:
    assets, index = await _ask(call, Assets())
    return read_at(index, assets=list(map(document_of, assets)))


async def get_balances(call: Call[NoParameters, TraderReading, None]) -> Response:
    account, index = await _ask(call, Balances(call.trader(call.query.trader)))
    balances = list(map(document_of, account.balances))
    return read_at(index, trader=account.trader, balances=balances, next_transfer=account.next_transfer)


async def list_transfers(call: Call[NoParameters, TraderReading, None]) -> Response:
    transfers, index = await _ask(call, Transfers(call.trader(call.query.trader)))
    return read_at(index, transfers=list(map(document_of, transfers)))


async def check_laws(call: Call[NoParameters, Reading, None]) -> Response:
    violations, index = await _ask(call, BrokenLaws())
    return read_at(index, violations=violations)


async def _ask(call: Call[Any, Any, Any], query: Any) -> QueryResult:
    """Query the accounts. Raises ApiError if the group has none."""
    result = await call.ask(query, call.query)
    found, index = result
    if not found and call.group.machine.query(Assets()) is None:
        message = "this group was created with accounts = none"
        raise ApiError(404, "no_accounts", message, {INDEX_HEADER: str(index)}, index=index)
    return result
