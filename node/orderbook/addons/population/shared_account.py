"""All simulated traders in one account, for a program that has only the token of this account."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace

from orderbook.addons.population.traders import Decision
from orderbook.book import CancelOrder, CommandResult, PlaceOrder
from orderbook.book.messages.enums import SelfTrade, TimeInForce
from orderbook.client.trading import AsyncTrading


class SharedAccount:
    """Sends each command in the name of the client, whose orders therefore trade with each other."""

    deposit = None  # a trader may not make deposits

    def __init__(self, client: AsyncTrading) -> None:
        self._client = client
        self._placed: defaultdict[tuple[str, str | None], list[int]] = defaultdict(list)  # ids, by trader and pair

    async def execute_many(self, commands: Sequence[Decision], /) -> list[CommandResult[int]]:
        """Execute the commands of a step, and return the results of its orders.

        A mass cancel would remove the orders of all simulated traders, so this cancels those of one by their ids. The
        book rejects such a cancel if the order was filled in the meantime.
        """
        orders = [command.order for command in commands if isinstance(command, PlaceOrder)]
        leaving = [(command.trader, command.pair) for command in commands if not isinstance(command, PlaceOrder)]
        cancels = [CancelOrder(id) for owner in leaving for id in self._placed[owner]]
        own = [PlaceOrder(replace(order, trader="", self_trade=SelfTrade.ALLOW)) for order in orders]
        results = (await self._client.execute_many([*cancels, *own]))[len(cancels) :]
        for owner in leaving:
            self._placed[owner].clear()
        for order, result in zip(orders, results, strict=True):
            if order.time_in_force is TimeInForce.GTC and result.order_id is not None:
                self._placed[order.trader, order.pair].append(result.order_id)
        return results
