"""The routes that find an account, and list the whole venue. ``book.reads.lists`` explains the pages."""

from __future__ import annotations

from typing import Annotated, Any, Literal

from pydantic import BeforeValidator, Field, StringConstraints

from orderbook.book import Assets, HasAccount, IsClosed, OpenOrders, Traders
from orderbook.book.messages.constants import MAX_TRADER
from orderbook.book.messages.queries import MAX_PAGE, ORDER_CURSOR, TraderView
from orderbook.protocol import fields as f
from orderbook.protocol import responses
from orderbook.protocol.strict import whole_number
from orderbook.server.api.http.calls import NO_ACCOUNTS, NO_PAIR, Call, Response, document_of, read_at, route
from orderbook.server.api.http.errors import ApiError
from orderbook.server.api.http.permissions import ACCOUNT_READERS, AUDITORS, FRONTENDS
from orderbook.server.api.routes.accounts import ask_accounts
from raftgroup.lowlevel.member import QueryResult

_AFTER = "the `next` of the previous page"
_Next = Annotated[
    str | None,
    Field(description="`after` for the next page, at any node; null at the end. A short or empty page is not the end"),
]


class AccountResponse(f.Document):
    """An account exists from its opening or its first credit until it is closed, also while it is empty."""

    index: f.Index
    trader: f.Name
    has_account: bool
    is_closed: bool


class _ListQuery(f.ReadQuery):
    prefix: Annotated[str, Field(max_length=MAX_TRADER, description="only traders whose names begin with this")] = ""
    limit: Annotated[
        int, Field(ge=1, le=MAX_PAGE, description="maximum number of rows"), BeforeValidator(whole_number)
    ] = 100


class TradersQuery(_ListQuery):
    suspended: Annotated[Literal["true", "false"], Field(description="true: only suspended traders")] = "false"
    asset: Annotated[f.Asset | None, Field(description="only traders with a balance of this asset")] = None
    after: Annotated[f.Name | None, Field(description=f"{_AFTER}, or any name")] = None


class OpenOrdersQuery(_ListQuery):
    pair: f.QueryPair | None = None
    after: Annotated[Annotated[str, StringConstraints(pattern=ORDER_CURSOR)] | None, Field(description=_AFTER)] = None


class Trader(f.Document):
    """A trader with an open or closed account, orders, limits, a discount or a suspension."""

    trader: f.Name
    has_account: bool
    is_closed: bool
    open_orders: Annotated[int, Field(description="including waiting stops")]
    suspension: responses.Suspension | None
    balances: Annotated[list[responses.Balance], Field(description="those that are not 0, sorted by asset")]
    discount: responses.Discount


class TradersResponse(f.Document):
    """A page of traders, sorted by the code points of their names."""

    index: f.Index
    traders: list[Trader]
    next: _Next


class OpenOrdersResponse(f.Document):
    """A page of open orders and waiting stops, sorted by trader and then by arrival."""

    index: f.Index
    orders: list[responses.OrderState]
    next: _Next


@route("GET /v1/account", ACCOUNT_READERS | FRONTENDS, AccountResponse, missing=NO_ACCOUNTS)
async def get_account(call: Call[f.NoParameters, f.TraderQuery, None]) -> Response:
    """Find out whether a trader has an account."""
    named = call.query.trader
    trader = named if named and call.principal.role in FRONTENDS else call.trader(named)
    has_account, index = await ask_accounts(call, HasAccount(trader))
    return read_at(index, trader=trader, has_account=has_account, is_closed=call.group.machine.query(IsClosed(trader)))


@route("GET /v1/traders", AUDITORS, TradersResponse, missing="The asset is not defined.")
async def list_traders(call: Call[f.NoParameters, TradersQuery, None]) -> Response:
    """List the traders with their balances and suspensions."""
    wanted = call.query
    query = Traders(wanted.prefix, wanted.suspended == "true", wanted.asset, wanted.limit, wanted.after or "")
    page, index = await _ask(call, query)
    if wanted.asset and wanted.asset not in {each.asset for each in call.group.machine.query(Assets()) or ()}:
        raise ApiError(404, "unknown_asset", f"the asset {wanted.asset} is not defined")
    return read_at(index, traders=await call.rows(map(_trader_document, page.rows)), next=page.next)


@route("GET /v1/open_orders", AUDITORS, OpenOrdersResponse, missing=NO_PAIR)
async def list_open_orders(call: Call[f.NoParameters, OpenOrdersQuery, None]) -> Response:
    """List the open orders and waiting stops of all traders."""
    wanted = call.query
    page, index = await _ask(call, OpenOrders(wanted.prefix, wanted.pair, wanted.limit, wanted.after or ""))
    call.check_pair(wanted.pair, index)
    return read_at(index, orders=await call.rows(map(document_of, page.rows)), next=page.next)


def _trader_document(row: TraderView) -> dict[str, Any]:
    suspension = row.suspension and document_of(row.suspension)
    money = {"balances": [*map(document_of, row.balances)], "discount": document_of(row.discount)}
    return document_of(row) | {"suspension": suspension, **money}


async def _ask(call: Call[Any, Any, Any], query: Traders | OpenOrders) -> QueryResult:
    """Return a page. While the book is sorting new names, other requests run between its steps."""
    page, index = await call.ask(query, call.query)
    while page.next == query.after:
        page, index = await call.ask_again(query, index)
    return QueryResult(page, index)
