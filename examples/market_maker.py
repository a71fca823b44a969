"""A market maker that runs unchanged in a backtest and against a group.

python examples/market_maker.py            # ten minutes among simulated traders, in this process
python examples/market_maker.py --live     # the market of `orderbook sandbox`
"""

import argparse
from contextlib import suppress
from decimal import Decimal
from typing import Literal

from orderbook import Client, CommandRejected, Exchange, Trading

PAIR = "ETH/USDC"
ME = "maker"
FUNDS = {"ETH": Decimal(10), "USDC": Decimal(30_000)}


def make_market(venue: Trading, seconds: float, half_spread: Decimal = Decimal("0.0001")) -> None:
    """Quote both sides around the middle of the book once a second, and lean against the position."""
    pair = venue.pair(PAIR)
    size, position = pair.lot.floor("0.5"), Decimal(0)
    end_ms = venue.time_ms() + seconds * 1000
    try:
        with venue.fills(PAIR) as fills:
            while venue.time_ms() < end_ms:
                venue.cancel_all(PAIR)
                venue.cancel_all_after(10)  # if this program dies, its quotes don't stay in the book
                for fill in fills.available():
                    position += fill.quantity * ((fill.bid_trader == ME) - (fill.ask_trader == ME))
                if (mid := venue.book(PAIR, depth=1).mid) is not None:
                    fair = mid * (1 - half_spread * position / size)
                    quote(venue, "bid", size, pair.tick.floor(fair * (1 - half_spread)))
                    quote(venue, "ask", size, pair.tick.ceil(fair * (1 + half_spread)))
                venue.sleep(1)
    finally:
        venue.cancel_all(PAIR)


def quote(venue: Trading, side: Literal["bid", "ask"], size: Decimal, price: Decimal) -> None:
    try:
        venue.place(side, PAIR, size, price, post_only=True)
    except CommandRejected as error:
        if error.reason not in ("would_cross", "insufficient_funds"):
            raise


def fund(venue: Trading) -> None:
    """Deposit play money. On a real market, an admin does this."""
    for asset, amount in FUNDS.items():
        venue.deposit(ME, amount, asset)


def backtest() -> Exchange:
    exchange = Exchange(PAIR, accounts=True, trader=ME, latency=0.01)
    exchange.simulate(traders=50, seed=7)
    return exchange


def main() -> None:
    parser = argparse.ArgumentParser(description="Make a market in ETH/USDC.")
    parser.add_argument("--live", action="store_true", help="trade on the nodes in ORDERBOOK_NODES, or a local group")
    parser.add_argument("--seconds", type=float, default=600)
    options = parser.parse_args()

    with Client(trader=ME) if options.live else backtest() as venue:
        fund(venue)
        start_ms = venue.time_ms()
        with suppress(KeyboardInterrupt):  # Ctrl-C ends the run early
            make_market(venue, options.seconds)
        print(venue.profit_and_loss(PAIR, start_ms=start_ms))


if __name__ == "__main__":
    main()
