"""The client's side of market data: requests, and books that are rebuilt from the answers."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable
from decimal import Decimal

from orderbook.addons.fix.codec import Message, compose
from support.fix.rules import documented

Entry = dict[int, str]
Side = dict[Decimal, tuple[Decimal, int]]  # price: (quantity, orders)


def market_request(id: str, *pairs: str, kind: int = 1, depth: int = 0, types: str = "012", more: Iterable = ()) -> str:
    """Return the body of a MarketDataRequest."""
    groups = [(267, len(types)), *((269, type) for type in types), (146, len(pairs)), *((55, pair) for pair in pairs)]
    return compose("V", [(262, id), (263, kind), (264, depth), *more, *groups])


def entries(message: Message, count_tag: int) -> list[Entry]:
    """Return the entries of the repeating group at the end of a message."""
    fields = list(zip(message.tags, message.values, strict=True))[message.tags.index(count_tag) + 1 :]
    found: list[Entry] = []
    for tag, value in fields:
        if tag == fields[0][0]:
            found.append({})
        found[-1][tag] = value
    assert len(found) == int(message[count_tag])
    return found


class MarketReader:
    """Fails if an update does not fit the book, or if the book is crossed after any entry."""

    def __init__(self) -> None:
        self.messages: list[Message] = []
        self.trades: defaultdict[str, list[Entry]] = defaultdict(list)  # by MDReqID
        self._books: dict[tuple[str, str], dict[str, Side]] = {}  # by MDReqID and pair

    def read(self, message: Message) -> None:
        self.messages.append(documented(message))
        if message.type == "W":
            self._books[message[262], message[55]] = {"0": {}, "1": {}}
        if message.type in ("W", "X"):
            for entry in entries(message, 268):
                self._apply(message[262], {279: "0", 55: message[55]} | entry)

    def of_type(self, type: str) -> list[Message]:
        return [message for message in self.messages if message.type == type]

    def book(self, id: str, pair: str) -> list[list[tuple[Decimal, Decimal, int]]]:
        """Return the bids and the asks, best first."""
        return [
            sorted(((price, *level) for price, level in side.items()), reverse=type == "0")
            for type, side in self._books.get((id, pair), {}).items()
        ]

    def _apply(self, id: str, entry: Entry) -> None:
        if entry[269] == "2":
            self.trades[id].append(entry)
            return
        book, price = self._books[id, entry[55]], Decimal(entry[270])
        side = book[entry[269]]
        assert (price in side) == (entry[279] != "0"), entry
        old = side.pop(price, None)
        if entry[279] != "2":
            side[price] = Decimal(entry[271]), int(entry[346])
            assert side[price] != old, entry
        assert max(book["0"], default=0) < min(book["1"], default=Decimal("inf")), entry
