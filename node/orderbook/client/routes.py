"""The requests of the JSON API for the queries of the book, and how the answers are read. No I/O."""

from __future__ import annotations

from collections.abc import Callable
from functools import cache
from typing import Any, NamedTuple, get_type_hints
from urllib.parse import quote

import msgspec

from orderbook import book
from orderbook.book.messages.queries import (
    MAX_PAGE,
    AccountView,
    AssetView,
    BalanceView,
    BookView,
    Page,
    PairView,
    Steps,
    TraderView,
)
from orderbook.book.messages.raw_events import enum_in, known_from_json
from orderbook.client.records import Trade

Document = dict[str, Any]
MAX_ROWS = 10_000  # in an answer


class Request(NamedTuple):
    """A GET request. Parameters with the value None are left out."""

    path: str
    parameters: Document


def result_of(answer: Document) -> book.CommandResult[int]:
    """Read the answer to a command."""
    events = known_from_json(answer["events"])
    if not events:
        raise ValueError("the command has no event that this client knows")
    return book.CommandResult(events, answer.get("events_omitted", 0), answer.get("incarnation", ""))


def request_of_query(query: Any) -> tuple[Request, Callable[[Document], Any]]:
    """Return the request for a query, and the function that reads its answer. Raises ValueError if it has no route."""

    def get(path: str, **parameters: Any) -> Request:
        return Request(path, {"trader": getattr(query, "trader", "") or None, **parameters})

    match query:
        case book.TopOfBook():
            return get(f"/v1/book/{_path_of(query.pair)}", depth=query.depth), _book
        case book.Fills():
            return get("/v1/fills", pair=query.pair, since=joined(query.since), limit=MAX_ROWS), _fills
        case book.FindOrder():
            path, id = _order_at(query.id)
            return get(path, **id), lambda answer: order_of(answer["order"])
        case book.Orders():
            limit = min(query.limit or MAX_ROWS, MAX_ROWS)
            return get("/v1/orders", pair=query.pair, limit=limit, after=joined(query.after)), _orders
        case book.FinishedOrders():
            return get("/v1/finished_orders", pair=query.pair, limit=min(query.limit or MAX_ROWS, MAX_ROWS)), _orders
        case book.Pairs():
            return get("/v1/pairs"), pairs_of
        case book.Assets():
            return get("/v1/assets"), lambda answer: _views(AssetView, answer["assets"])
        case book.Balances():
            return get("/v1/balances"), _account
        case book.HasAccount():
            return get("/v1/account"), lambda answer: answer["has_account"]
        case book.IsClosed():
            return get("/v1/account"), lambda answer: answer["is_closed"]
        case book.Traders():
            suspended = "true" if query.suspended else None
            return get("/v1/traders", suspended=suspended, asset=query.asset, **_paging(query)), _traders
        case book.OpenOrders():
            request = get("/v1/open_orders", pair=query.pair, **_paging(query))
            return request, lambda answer: Page(_orders(answer), answer["next"])
        case book.FindSuspension():
            return get("/v1/configuration"), _suspension
    raise ValueError(f"a client can't send the query {query!r}")


def order_of(document: Document) -> book.OrderState[int]:
    """Read an order of the API or of the history."""
    return _record(book.OrderState, document)  # type: ignore[no-any-return]


def trade_of(row: Document, trader: str) -> Trade[int]:
    """Read a fill of the history, and add the side of a trader."""
    trade: Trade[int] = _record(Trade, row)
    if (trade.bid_trader == trader) != (trade.ask_trader == trader):
        trade.side = book.Side.BID if trade.bid_trader == trader else book.Side.ASK
    return trade


def transferred_of(row: Document) -> book.Transferred[int]:
    """Read a transfer of the history."""
    return _record(book.Transferred, row)  # type: ignore[no-any-return]


def pairs_of(answer: Document) -> list[PairView]:
    return _views(PairView, [pair | {"earlier": _views(Steps, pair["earlier"])} for pair in answer["pairs"]])


def joined(numbers: tuple[int, int] | list[int] | None) -> str | None:
    """Write a sequence or a cursor as a parameter."""
    return None if numbers is None else f"{numbers[0]},{numbers[1]}"


def _paging(query: book.Traders | book.OpenOrders) -> Document:
    return {
        "prefix": query.prefix or None,
        "limit": min(query.limit or MAX_PAGE, MAX_PAGE),
        "after": query.after or None,
    }


def _order_at(id: int | str) -> tuple[str, Document]:
    """Return the path and the parameters of an order."""
    return ("/v1/client_order", {"id": id}) if isinstance(id, str) else (f"/v1/orders/{id}", {})


def _path_of(pair: str) -> str:
    base, _, quoted = pair.partition("/")
    return f"{quote(base, safe='')}/{quote(quoted, safe='')}"


def _record(kind: Any, document: Document) -> Any:
    """Read a dataclass. Its enums may have values of a later version. Lax mode accepts amounts as strings."""
    enums = {name: enum for name, enum in _enums_of(kind) if document.get(name)}
    members = {name: next(iter(enum)) for name, enum in enums.items()}  # msgspec accepts only members
    record = msgspec.convert(document | members, kind[int], strict=False)
    for name, enum in enums.items():
        setattr(record, name, enum.received(document[name]))
    return record


@cache
def _enums_of(kind: Any) -> list[tuple[str, Any]]:
    return [(name, enum) for name, hint in get_type_hints(kind).items() if (enum := enum_in(hint))]


def _views(kind: Any, documents: list[Document]) -> list[Any]:
    return [msgspec.convert([document[name] for name in kind._fields], kind, strict=False) for document in documents]


def _book(answer: Document) -> BookView:
    return BookView(answer["pair"], [*map(tuple, answer["bids"])], [*map(tuple, answer["asks"])], answer["revision"])


def _fills(answer: Document) -> list[Any]:
    return [book.from_json({"event": "fill", **fill}) for fill in answer["fills"]]


def _orders(answer: Document) -> list[Any]:
    return [*map(order_of, answer["orders"])]


def _traders(answer: Document) -> Page:
    rows = [
        row
        | {"suspension": _suspension(row), "balances": _views(BalanceView, row["balances"]), "discount": _discount(row)}
        for row in answer["traders"]
    ]
    return Page([TraderView._make(row[name] for name in TraderView._fields) for row in rows], answer["next"])


def _suspension(answer: Document) -> book.Suspension | None:
    return _views(book.Suspension, [answer["suspension"]])[0] if answer["suspension"] else None


def _account(answer: Document) -> AccountView:
    return AccountView(answer["trader"], _views(BalanceView, answer["balances"]), _discount(answer))


def _discount(answer: Document) -> book.Discount:
    return book.Discount._make(answer["discount"][name] for name in book.Discount._fields)
