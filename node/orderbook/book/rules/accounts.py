"""Hold the funds of orders, settle their fills, and check the invariants of accounts.

An order holds what it gives, and pays its fee from what it receives. If its cost is unknown, it holds nothing, and
``matching`` limits each fill to the free balance. Therefore a fill cannot fail. No balance can overflow, because the
supply of each asset is bounded.
"""

from __future__ import annotations

from librt.vecs import append, vec
from mypy_extensions import i64

from orderbook.book.messages import constants as c
from orderbook.book.state.amounts import capped_sum, discounted, fee_of, product
from orderbook.book.state.book import Book
from orderbook.book.state.orders import LiveOrder, TraderState
from orderbook.book.state.pairs import fee_rates, maker_rate, taker_rate


def change_balance(book: Book, trader: TraderState, asset: i64, free: i64, held: i64) -> None:
    """Add to both parts of a trader's balance of the asset with this index."""
    if asset >= trader.count_assets():
        _extend_account(book, trader, asset)
    trader.balances[3 * asset] += free
    trader.balances[3 * asset + 1] += held
    if not trader.is_dirty:
        book.touch(trader)


def open_account(book: Book, trader: TraderState) -> None:
    trader.has_account = True
    book.touch(trader)
    book.directory.catch_up(2)  # this name, and one that was dropped


def _extend_account(book: Book, trader: TraderState, asset: i64) -> None:
    if not trader.has_account and not trader.is_closed:
        open_account(book, trader)
    while trader.count_assets() <= asset:
        trader.balances = append(append(append(trader.balances, 0), 0), 0)
        book.size += c.BALANCE_BYTES


def shrink_if_empty(book: Book, trader: TraderState) -> None:
    """Free the memory of a trader's balances if all are 0. This drops its carries, each of less than a unit."""
    for asset in range(trader.count_assets()):
        free, held = trader.balance(asset)
        if free or held:
            return
    book.size -= trader.count_assets() * c.BALANCE_BYTES
    trader.balances = vec[i64]()


def free_for(order: LiveOrder) -> i64:
    """Return the trader's free units of the asset that the order gives."""
    free, _held = order.trader.balance(order.side.gives)
    return free


def cost(order: LiveOrder, price: i64, quantity: i64) -> i64:
    """Return what an order gives for this quantity. A bid by amount gives the rest of its funds."""
    pair = order.side.pair
    if not order.side.is_bid:
        return product(quantity, pair.base_units)
    if order.funds():
        return order.funds() - order.value
    return pair.value_of(price, quantity)


def need(order: LiveOrder) -> i64:
    """Return what an order must hold. A linked stop holds only what it needs beyond its limit order."""
    if order.is_finished() or order.pays_per_fill():
        return 0
    amount = cost(order, order.price, order.unfilled())
    if order.status == c.STATUS_WAITING:
        partner = order.partner()
        if partner is not None:
            amount -= min(amount, need(partner))
    return amount


def update_hold(book: Book, order: LiveOrder) -> None:
    """Make an order hold what it needs now. If that is more than before, the trader must have the difference free."""
    if book.has_accounts and not order.pays_per_fill():
        _pay(book, order, 0)


def _pay(book: Book, order: LiveOrder, amount: i64) -> None:
    """Take an amount from the hold of an order, and then adjust the hold to its need."""
    change = need(order) - order.held
    order.held += change
    change_balance(book, order.trader, order.side.gives, -change - amount, change)


def assign_fee_rates(order: LiveOrder) -> None:
    """Give an order the present rates of its pair, less the present discount of its trader."""
    rates, trader = order.side.pair.fee_rates, order.trader
    if trader.has_discount():
        maker = discounted(maker_rate(rates), trader.maker_discount)
        rates = fee_rates(maker, discounted(taker_rate(rates), trader.taker_discount))
    order.fee_rates = rates


def settle(book: Book, order: LiveOrder, quantity: i64, value: i64, is_maker: bool) -> i64:
    """Move the assets of one order of a fill, and return its fee. The order must already contain the fill."""
    side = order.side
    base = quantity * side.pair.base_units
    received = base if side.is_bid else value
    _pay(book, order, value if side.is_bid else base)
    details = book.details_of(order)
    trader, asset = order.trader, side.opposite().gives
    rate = maker_rate(order.fee_rates) if is_maker else taker_rate(order.fee_rates)
    fee, carry = fee_of(received, rate, trader.carry(asset))
    change_balance(book, trader, asset, received - fee, 0)
    trader.set_carry(asset, carry)
    if fee:
        details.fee = capped_sum(details.fee, fee)
        change_balance(book, book.trader_of(book.fee_account), asset, fee, 0)
        if fee == received:
            shrink_if_empty(book, trader)
    return fee


def broken_invariants(book: Book) -> list[str]:
    """Recount all balances and holds, and describe each violation of the invariants."""
    if not book.has_accounts:
        return []
    assets = list(book.ledger.assets.values())
    totals = [0] * len(assets)
    needs = _sum_needs(book)
    broken: list[str] = []
    for trader in book.traders.values():
        for index, needed in enumerate(needs[trader.name]):
            free, held = trader.balance(index)
            name = assets[index].name
            totals[index] += int(free) + int(held)
            if free < 0 or held < 0:
                broken.append(f"{trader.name} has a negative balance of {name}: {free} free, {held} held")
            if int(held) != needed:
                broken.append(f"{trader.name} holds {held} of {name}, but its orders and withdrawals need {needed}")
    for asset, total in zip(assets, totals, strict=True):
        if total != int(asset.supply):
            broken.append(f"the balances of {asset.name} are {total}, but its supply is {asset.supply}")
    return broken


def _sum_needs(book: Book) -> dict[str, list[int]]:
    """Return what the open orders and withdrawals need, by trader and by the index of the asset."""
    needs = {name: [0] * trader.count_assets() for name, trader in book.traders.items()}
    for orders in book.orders.in_groups():
        for order in orders:
            if not order.pays_per_fill():  # such an order can outlast its account
                needs[order.trader.name][order.side.gives] += int(need(order))
    for withdrawal in book.ledger.withdrawals.values():
        needs[withdrawal.trader][book.ledger.assets[withdrawal.asset].index] += withdrawal.amount
    return needs
