"""Handlers for market data: the book, fills and pairs. Only admins see the names of other traders."""

from __future__ import annotations

from typing import Any

from orderbook.book import (
    Event,
    Limits,
    Pairs,
    TopOfBook,
    to_json,
)
from orderbook.book.events import public
from orderbook.book.queries import KeptFills
from orderbook.book.visibility import private
from orderbook.roles import Role
from orderbook.server.api import fields as f
from orderbook.server.api.access import Grant
from orderbook.server.api.calls import INDEX_HEADER, Call, Response, unknown_pair
from orderbook.server.api.fields import NoParameters, PairPath, Reading


class BookReading(Reading):
    depth: f.QueryDepth = 10


class FillsReading(Reading):
    pair: f.QueryPair | None = None
    since: f.QuerySequence | None = None
    limit: f.QueryLimit = 1000


async def get_book(call: Call[PairPath, BookReading, None]) -> Response:
    pair = call.path.pair
    book, index = await call.ask(TopOfBook(pair, call.query.depth), call.query)
    if book is None:
        raise unknown_pair(pair, index)
    return _at(index, pair=pair, bids=book.bids, asks=book.asks)


async def get_fills(call: Call[NoParameters, FillsReading, None]) -> Response:
    """Return the latest fills. The group keeps a fixed number for each pair."""
    query = call.query
    since = None
    if query.since is not None:
        after, place = query.since.split(",")
        since = (int(after), int(place))
    found, at = await call.ask(KeptFills(query.pair, since), query)
    call.check_pair(query.pair, at)
    some = found.fills[: query.limit] if since is not None else found.fills[-query.limit :]
    fills = [_fill(event, (index, ordinal), call.principal) for index, ordinal, event in some]
    return _at(at, fills=fills, more=len(found.fills) > len(some), gap=found.gap)


async def list_pairs(call: Call[NoParameters, Reading, None]) -> Response:
    pairs, index = await call.ask(Pairs(), call.query)
    halted = call.group.machine.query(Limits()).halted  # the same state, because nothing was awaited
    return _at(index, halted=halted, pairs=[pair._asdict() for pair in pairs])


def _at(index: int, **document: Any) -> Response:
    return Response({"index": index, **document}, headers={INDEX_HEADER: str(index)})


def _fill(event: Event, sequence: tuple[int, int], principal: Grant) -> dict[str, Any]:
    """Return a fill as a document, without the trader names that the principal may not see."""
    seen: Event | None = event
    if principal.role != Role.ADMIN:
        own = private(event, principal.name) if principal.role == Role.TRADER else None
        seen = own or public(event)
    assert seen is not None  # fills are public
    document = to_json(seen, sequence=sequence)
    del document["event"]
    return document
