"""The commands of ``orderbook`` for balances, transfers and assets. Amounts are decimals."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from datetime import UTC, datetime
from typing import Annotated, Any

import typer

from orderbook.book import Assets, Balances
from orderbook.book.messages.constants import MAX_AMOUNT
from orderbook.cli.framework.connection import DEFAULT_NODES, AsJson, Nodes, Timeout, run
from orderbook.cli.framework.options import TraderName
from orderbook.cli.framework.tables import PlainTable, print_json, print_result, show
from orderbook.cli.venue.traders import confirm_new_account, warn_if_unknown
from orderbook.client.async_client import AsyncClient
from orderbook.client.errors import ApiRejected
from orderbook.client.pairs import Listing, plain
from orderbook.client.records import Transfer, Withdrawal

Owner = Annotated[str, typer.Argument(help="Owner of the account.")]
Amount = Annotated[str, typer.Argument(help="Amount, such as 12.5.")]
Asset = Annotated[str, typer.Argument(help="Asset, such as USDC.")]
Reference = Annotated[
    str | None, typer.Option(help="Id of the payment; needs --time-ms. A repeat with both changes nothing.")
]
Time = Annotated[int | None, typer.Option(help="Time of the payment, in milliseconds since 1970.", min=1)]
NewAccount = Annotated[bool, typer.Option("--new-account", help="Do not ask if the receiver has no account yet.")]
Reason = Annotated[str, typer.Option(help="Text for the record. The trader can read it.")]


def balances(
    trader: TraderName = None, node: Nodes = DEFAULT_NODES, timeout: Timeout = 15.0, as_json: AsJson = False
) -> None:
    """Show the balances of a trader. The fees of the venue belong to the trader @fees.

    Exit codes: 0 done, 1 the group has no accounts, 2 invalid arguments, 3 unavailable.

    Example: orderbook balances --trader bob
    """

    async def job(client: AsyncClient) -> list[Any]:
        await _query_accounts(client, Balances(trader or ""))
        if trader:
            await warn_if_unknown(client, trader)
        return list((await client.balances(trader=trader or "")).values())

    rows = run(node, job, timeout=timeout, as_json=as_json)
    if as_json:
        print_json({"balances": rows})
        return
    table = PlainTable("asset", "free", "held")
    for one in rows:
        table.add_row(one.asset, plain(one.free), plain(one.held))
    show(table)


def deposit(
    trader: Owner,
    amount: Amount,
    asset: Asset,
    reference: Reference = None,
    time_ms: Time = None,
    reason: Reason = "",
    new_account: NewAccount = False,
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """Add an amount to the balance of a trader. Without --reference, each call is a new payment.

    If the trader has no account, this asks first. Without a terminal it then needs --new-account.

    Exit codes: 0 done, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook deposit bob 2500.50 USDC
    """

    def send(client: AsyncClient) -> Awaitable[Transfer]:
        return client.deposit(trader, amount, asset, reference=reference, time_ms=time_ms, reason=reason)

    if not new_account:
        confirm_new_account(trader, node, timeout, as_json)
    _transfer(send, node, timeout, as_json)


def withdraw(
    trader: Owner,
    amount: Amount,
    asset: Asset,
    reference: Reference = None,
    time_ms: Time = None,
    reason: Reason = "",
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """Request a withdrawal, which holds an amount of the free balance of a trader.

    Pay it out only when the command transfer shows it as payable. Then settle it with the command withdrawals.

    Exit codes: 0 done, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook withdraw bob 2500.50 USDC
    """

    def send(client: AsyncClient) -> Awaitable[Transfer]:
        return client.request_withdrawal(trader, amount, asset, reference=reference, time_ms=time_ms, reason=reason)

    _transfer(send, node, timeout, as_json)


def withdrawals(
    trader: Annotated[str, typer.Option(help="List only the requests of this trader.", show_default=False)] = "",
    settle: Annotated[str | None, typer.Option(metavar="REFERENCE", help="Remove its amount: it is paid.")] = None,
    void: Annotated[str | None, typer.Option(metavar="REFERENCE", help="Free its amount: it is never paid.")] = None,
    reason: Reason = "",
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """List the open requests for withdrawals, or settle or void one.

    With tokens, settling and voiding need the role wallet. If a wallet program runs, leave both to that program.

    Exit codes: 0 done, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook withdrawals --settle payout-17
    """
    if (settle is not None) + (void is not None) + bool(trader) > 1:
        raise typer.BadParameter("use only one of --settle, --void and --trader")
    if settle is not None:
        _transfer(lambda client: client.settle_withdrawal(settle, reason=reason), node, timeout, as_json)
    elif void is not None:
        _transfer(lambda client: client.void_withdrawal(void, reason=reason), node, timeout, as_json)
    else:
        rows = run(node, lambda client: client.withdrawals(trader=trader), timeout=timeout, as_json=as_json)
        _print_withdrawals(rows, as_json)


def move(
    from_trader: Annotated[str, typer.Argument(help="The trader that gives.")],
    to_trader: Annotated[str, typer.Argument(help="The trader that receives.")],
    amount: Amount,
    asset: Asset,
    reason: Reason,
    reference: Reference = None,
    time_ms: Time = None,
    new_account: NewAccount = False,
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """Move an amount from the free balance of one trader to another.

    If the receiver has no account, this asks first. Without a terminal it then needs --new-account.

    Exit codes: 0 done, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook move @fees bob 3 USDC --reason rebate
    """

    def send(client: AsyncClient) -> Awaitable[Transfer]:
        movement = (from_trader, to_trader, amount, asset)
        return client.move([movement], reason=reason, reference=reference, time_ms=time_ms)

    if not new_account:
        confirm_new_account(to_trader, node, timeout, as_json)
    _transfer(send, node, timeout, as_json)


def transfer(
    reference: Annotated[str, typer.Argument(help="Reference of a deposit, a withdrawal or a move.")],
    wait: Annotated[
        float | None, typer.Option(metavar="SECONDS", help="Wait until it is a payable withdrawal, or fail.", min=0)
    ] = None,
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """Show the state of a transfer.

    Exit codes: 0 done, 1 unknown, or with --wait not payable, 2 invalid arguments, 3 unavailable.

    Example: orderbook transfer payout-17 --wait 30
    """

    async def job(client: AsyncClient) -> Transfer:
        if wait is not None:
            try:
                await client.wait_until_payable(reference, wait)
            except TimeoutError as error:
                raise ApiRejected(409, {"code": "not_payable", "message": str(error)}) from error
        if (found := await client.transfer(reference)) is None:
            message = f"the reference {reference} is unknown, or was forgotten"
            raise ApiRejected(404, {"code": "unknown_reference", "message": message})
        if wait is not None and not (found.withdrawal and found.withdrawal.payable):
            raise ApiRejected(
                409, {"code": "not_payable", "message": f"the withdrawal {reference} is no longer payable"}
            )
        return found

    found = run(node, job, timeout=timeout, as_json=as_json)
    text = f"{found.type} {found.reference}: {found.status}"
    if request := found.withdrawal:
        payable = "payable" if request.payable else _obstacle(request) or "not payable"
        text += f", {plain(request.amount)} {request.asset} of {request.trader}, {payable}"
    print_result(found, text, as_json)


def assets(
    define: Annotated[str | None, typer.Option(metavar="NAME:DECIMALS", help="Define an asset first.")] = None,
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """List the assets and their supply, or define one.

    Decimals can't be changed later, and a new pair gives its unknown assets 8. So define an asset before its pairs.
    With 10 or more, the largest supply is below a billion; confirm that as in ETH:18:small_supply.

    Exit codes: 0 done, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook assets --define USDC:6
    """
    from orderbook.server.initial_market import parse_asset  # the other commands start faster without the server

    try:
        wanted = None if define is None else parse_asset(define)
    except ValueError as error:
        raise typer.BadParameter(str(error)) from error

    async def job(client: AsyncClient) -> list[Any]:
        if wanted is not None:
            await client.define_asset(*wanted, small_supply=True)  # ``parse_asset`` has demanded the confirmation
        return list(await _query_accounts(client, Assets()))

    found = run(node, job, timeout=timeout, as_json=as_json)
    units = Listing(decimals={one.asset: one.decimals for one in found}).assets
    rows = [
        one._asdict() | {"supply": units[one.asset].times(one.supply), "max_supply": units[one.asset].times(MAX_AMOUNT)}
        for one in found
    ]
    if as_json:
        print_json({"assets": rows})
        return
    table = PlainTable("asset", "decimals", "supply", "largest supply")
    for row in rows:
        table.add_row(row["asset"], str(row["decimals"]), plain(row["supply"]), plain(row["max_supply"]))
    show(table)


async def _query_accounts(client: AsyncClient, query: Assets | Balances) -> Any:
    """Return the answer to a query. Raises ApiRejected if the group has no accounts."""
    if (found := await client.query(query)) is None:
        raise ApiRejected(404, {"code": "no_accounts", "message": "this group was created with accounts = none"})
    return found


def _transfer(send: Callable[[AsyncClient], Awaitable[Transfer]], node: str, timeout: float, as_json: bool) -> None:
    async def job(client: AsyncClient) -> Transfer:
        await _query_accounts(client, Assets())
        return await send(client)

    done = run(node, job, timeout=timeout, as_json=as_json)
    print_result(done, f"{done.type} {done.reference}: {'' if done.is_new else 'already '}{done.status}", as_json)


def _obstacle(request: Withdrawal[Any]) -> str:
    return "frozen" if request.frozen else "halted" if request.halted else ""


def _print_withdrawals(rows: list[Any], as_json: bool) -> None:
    if as_json:
        print_json({"withdrawals": rows})
        return
    table = PlainTable("reference", "time", "trader", "amount", "payable")
    for one in rows:
        time = datetime.fromtimestamp(one.time_ms // 1000, UTC).isoformat()
        payable = "yes" if one.payable else _obstacle(one) or "no"
        table.add_row(one.reference, time, one.trader, f"{plain(one.amount)} {one.asset}", payable)
    show(table)
