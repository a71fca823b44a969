"""The routes that read and list mailboxes. Most of their commands need a session, and so the order stream."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Annotated, Any

from msgspec import Raw
from pydantic import Field, StringConstraints

from orderbook.book import Mailboxes, MailboxPage, OrderStatus
from orderbook.book.messages.mailbox_items import PackedItems, unpack_item
from orderbook.book.reads.event_json import event_json
from orderbook.protocol import fields as f
from orderbook.protocol import patterns, responses
from orderbook.server.api.http.calls import INDEX_HEADER, Call, Response, document_of, read_at, route
from orderbook.server.api.http.errors import ApiError
from orderbook.server.api.http.permissions import ACCOUNT_READERS

_Name = Annotated[str, StringConstraints(pattern=patterns.CLIENT_ORDER_ID), Field(description="name of the mailbox")]
_First = Annotated[int, Field(description="number of the oldest item that is kept")]
_NextOut = Annotated[int, Field(description="number that the next item gets")]


class ItemsQuery(f.TraderQuery):
    name: _Name  # not in the path, because it can contain slashes and dots
    start: Annotated[f.QueryIndex, Field(description="number of the first item")] = 1


class MailboxesQuery(f.ReadQuery):
    trader: Annotated[f.Name | None, Field(description="by default all; a trader gets only its own")] = None


class Mailbox(f.Document):
    """The numbers of a session that outlives its gateway, such as a FIX session."""

    trader: f.Name
    name: _Name
    with_reports: Annotated[bool, Field(description="it gets all execution reports of its trader, and keeps items")]
    is_attached: Annotated[bool, Field(description="a session of the group owns it")]
    needs_reset: Annotated[bool, Field(description="its next owner must reset the numbers")]
    next_in: Annotated[int, Field(description="number of the next inbound message")]
    next_out: _NextOut
    sent: Annotated[int, Field(description="number of the last item that an owner has passed on")]
    first: _First
    bytes: Annotated[int, Field(description="memory of its items")]


class MailboxesResponse(f.Document):
    """Mailboxes, oldest first."""

    index: f.Index
    mailboxes: Annotated[list[Mailbox], Field(description="the mailboxes")]


class MailboxItem(f.Document):
    """An outbound message: a text or an event."""

    number: Annotated[int, Field(description="number of the item")]
    time_ms: Annotated[int, Field(description="log time of the item, in milliseconds since 1970")]
    text: Annotated[str, Field(description="from the owner; for an event, the request that it answers, or empty")]
    is_admin: Annotated[bool, Field(description="the owner does not send it again")]
    event: Annotated[responses.Event | None, Field(description="null for a text")]
    recovery: Annotated[int, Field(description="grows with each takeover; with its sequence, it identifies the event")]
    order_id: Annotated[int, Field(description="the order that a rejected cancel or amend names, or 0")]
    order_status: Annotated[responses.names_of(OrderStatus) | None, Field(description="state of that order")]  # type: ignore[valid-type]
    order_filled: Annotated[int, Field(description="lots that this order has traded")]


class MailboxItemsResponse(f.Document):
    """Up to 1,000 consecutive items, from `start` or else from `first`."""

    index: f.Index
    items: Annotated[list[MailboxItem], Field(description="the items")]
    first: _First
    next_out: _NextOut
    attached_index: Annotated[int, Field(description="log index at which its owner has attached, or 0 without one")]


@route(
    "GET /v1/mailbox_items", ACCOUNT_READERS, MailboxItemsResponse, missing="The trader has no mailbox with this name."
)
async def get_items(call: Call[f.NoParameters, ItemsQuery, None]) -> Response:
    """Get the items of a mailbox."""
    wanted = call.query
    query = PackedItems(call.trader(wanted.trader), wanted.name, wanted.start)
    page, index = await call.ask(query, wanted)
    if page is None:
        message = f"{query.trader} has no mailbox {query.name}"
        raise ApiError(404, "unknown_mailbox", message, {INDEX_HEADER: str(index)}, index=index)
    return read_at(index, **page._asdict() | {"items": await call.rows(_documents(page, wanted.start))})


def _documents(page: MailboxPage, start: int) -> Iterator[dict[str, Any]]:
    for number, data in enumerate(page.items, max(start, page.first)):
        item, event, sequence = unpack_item(number, data)
        document = item._asdict()
        document["event"] = event and Raw(event_json(event, *sequence))
        yield document


@route("GET /v1/mailboxes", ACCOUNT_READERS, MailboxesResponse)
async def list_mailboxes(call: Call[f.NoParameters, MailboxesQuery, None]) -> Response:
    """List the mailboxes, which keep the numbers and messages of FIX sessions."""
    named = call.query.trader
    trader = (named or "") if call.principal.role.reads_everything else call.trader(named)
    found, index = await call.ask(Mailboxes(trader), call.query)
    return read_at(index, mailboxes=await call.rows(map(document_of, found)))
