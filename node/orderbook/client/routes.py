"""The requests of the JSON API for the commands and queries of the book, and how their answers are read. No I/O."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import MISSING, fields, is_dataclass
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
    TraderView,
)
from orderbook.book.messages.raw_events import AMOUNT_FIELDS, enum_in, known_from_json
from orderbook.client.records import Trade

Document = dict[str, Any]
MAX_ROWS = 10_000  # in an answer


class Request(NamedTuple):
    """Parameters with the value None are left out."""

    method: str
    path: str
    parameters: Document | None = None
    body: Document | None = None


def request_of_command(command: book.Command) -> Request:
    """Raises ValueError for a command whose route accepts no idempotency key."""
    command.encoded()  # raises the same errors as for a command without a key
    match command:
        case book.CancelOrder():
            path, id = _order_at(command.id)
            flag = {"unless_filled": "true"} if command.unless_filled else {}
            return Request("DELETE", path, id | _body(command, "id") | flag)
        case book.AmendOrder():
            return Request("PATCH", *_order_at(command.id), _body(command, "id"))
        case book.CancelAll():
            return Request("DELETE", "/v1/orders", _body(command))
        case book.PlaceOrder():
            return Request("POST", "/v1/orders", body=_body(command.order))
        case book.DefinePair():
            steps = {"tick": command.spec.tick, "lot": command.spec.lot}
            return Request("POST", "/v1/pairs", body=_body(command.spec) | steps)
        case book.ChangePair():
            return Request("PATCH", f"/v1/pairs/{_path_of(command.pair)}", body=_body(command, "pair"))
        case book.HaltPair():
            return Request("POST", f"/v1/pairs/{_path_of(command.pair)}/halt", body=_body(command, "pair"))
        case book.ResumePair():
            return Request("POST", f"/v1/pairs/{_path_of(command.pair)}/resume")
        case book.DelistPair():
            return Request("POST", f"/v1/pairs/{_path_of(command.pair)}/delist")
        case book.Resume():
            return Request("POST", "/v1/resume")
        case book.ResumeAfterTakeover():
            return Request("POST", "/v1/takeover/resume")
        case book.Move():
            return Request("POST", "/v1/moves", body=_body(command) | {"movements": [*map(_body, command.movements)]})
    if type(command) not in _POSTED:
        raise ValueError(f"{type(command).__name__} can't have a key")
    return Request("POST", _POSTED[type(command)], body=_body(command))


_POSTED: dict[type, str] = {  # commands whose fields are the body
    book.PlaceOco: "/v1/oco_orders",
    book.CancelAllAfter: "/v1/cancel_all_after",
    book.Halt: "/v1/halt",
    book.Suspend: "/v1/suspend",
    book.Reinstate: "/v1/reinstate",
    book.OpenAccount: "/v1/accounts",
    book.CloseAccount: "/v1/accounts/close",
    book.Revoke: "/v1/revoke",
    book.DropMailbox: "/v1/mailboxes/drop",
    book.DefineAsset: "/v1/assets",
    book.Deposit: "/v1/deposits",
    book.RequestWithdrawal: "/v1/withdrawals",
    book.SettleWithdrawal: "/v1/withdrawals/settle",
    book.VoidWithdrawal: "/v1/withdrawals/void",
}


def result_of(answer: Document) -> book.CommandResult[int]:
    """Read the answer to a command, or the error for a rejected one."""
    events = known_from_json(answer["events"])
    if not events:
        raise ValueError("the command has no event that this client knows")
    return book.CommandResult(events, answer.get("events_omitted", 0), answer.get("incarnation", ""))


def request_of_query(query: Any) -> tuple[Request, Callable[[Document], Any]]:
    """Return the request for a query, and the function that reads its answer. Raises ValueError if it has no route."""

    def get(path: str, **parameters: Any) -> Request:
        return Request("GET", path, {"trader": getattr(query, "trader", "") or None, **parameters})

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


def trade_of(row: Document) -> Trade[int]:
    """Read a fill of the history."""
    return _record(Trade, row)  # type: ignore[no-any-return]


def transferred_of(row: Document) -> book.Transferred[int]:
    """Read a transfer of the history."""
    return _record(book.Transferred, row)  # type: ignore[no-any-return]


def pairs_of(answer: Document) -> list[PairView]:
    return _views(PairView, answer["pairs"])


def joined(numbers: tuple[int, int] | list[int] | None) -> str | None:
    """Write a sequence or a cursor as a parameter."""
    return None if numbers is None else f"{numbers[0]},{numbers[1]}"


def _body(command: Any, *in_path: str) -> Document:
    """Return the fields that differ from their defaults. Amounts are strings in JSON."""
    body = {}
    for field in fields(command):
        value = getattr(command, field.name)
        if value is None or field.name in in_path or (field.default is not MISSING and value == field.default):
            continue
        body[field.name] = _body(value) if is_dataclass(value) else str(value) if field.name in AMOUNT_FIELDS else value
    if "funds" in body and not body["quantity"]:
        del body["quantity"]
    return body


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
    return BookView(answer["pair"], [*map(tuple, answer["bids"])], [*map(tuple, answer["asks"])])


def _fills(answer: Document) -> list[Any]:
    return [book.from_json({"event": "fill", **fill}) for fill in answer["fills"]]


def _orders(answer: Document) -> list[Any]:
    return [*map(order_of, answer["orders"])]


def _traders(answer: Document) -> Page:
    rows = [
        row | {"suspension": _suspension(row), "balances": _views(BalanceView, row["balances"])}
        for row in answer["traders"]
    ]
    return Page([TraderView._make(row[name] for name in TraderView._fields) for row in rows], answer["next"])


def _suspension(answer: Document) -> book.Suspension | None:
    return _views(book.Suspension, [answer["suspension"]])[0] if answer["suspension"] else None


def _account(answer: Document) -> AccountView:
    return AccountView(answer["trader"], _views(BalanceView, answer["balances"]))
