"""Handlers for market data: the book, fills and pairs. Only admins see the names of other traders."""

from __future__ import annotations

from itertools import islice
from typing import Any

from orderbook.book import Assets, Limits, Pairs, TopOfBook, to_json
from orderbook.book.messages.queries import KeptFills
from orderbook.book.messages.raw_events import public
from orderbook.book.reads.visibility import private
from orderbook.protocol import fields as f
from orderbook.protocol import responses
from orderbook.protocol.fields import NoParameters, PairPath, ReadQuery
from orderbook.server.api.http.access import Grant
from orderbook.server.api.http.calls import NO_PAIR, Call, Response, document_of, read_at, route, unknown_pair
from orderbook.server.api.http.permissions import EVERYONE, MARKET_READERS
from raftgroup.roles import Role
from raftgroup.state_machine import RawEvent


class BookQuery(ReadQuery):
    depth: f.QueryDepth = 10


class FillsQuery(ReadQuery):
    pair: f.QueryPair | None = None
    since: f.QuerySequence | None = None
    limit: f.QueryLimit = 1000


@route("GET /v1/book/{base}/{quote}", MARKET_READERS, responses.BookResponse, missing=NO_PAIR)
async def get_book(call: Call[PairPath, BookQuery, None]) -> Response:
    """Get the best price levels of a pair."""
    pair = call.path.pair
    book, index = await call.ask(TopOfBook(pair, call.query.depth), call.query)
    if book is None:
        raise unknown_pair(pair, index)
    return read_at(index, pair=pair, bids=book.bids, asks=book.asks, revision=book.revision)


@route("GET /v1/fills", MARKET_READERS, responses.FillsResponse, missing=NO_PAIR)
async def get_fills(call: Call[NoParameters, FillsQuery, None]) -> Response:
    """List the latest fills.

    The group keeps a fixed number for each pair.
    """
    query = call.query
    since = None
    if query.since is not None:
        after, ordinal = query.since.split(",")
        since = (int(after), int(ordinal))
    found, at = await call.ask(KeptFills(query.pair, since, newest_first=since is None), query)
    call.check_pair(query.pair, at)
    some = islice(found.fills, query.limit)
    fills = await call.rows(_fill(event, (index, ordinal), call.principal) for index, ordinal, event in some)
    return read_at(at, fills=fills if since else fills[::-1], more=found.total > len(fills), gap=found.gap)


@route("GET /v1/pairs", EVERYONE, responses.PairsResponse)
async def list_pairs(call: Call[NoParameters, ReadQuery, None]) -> Response:
    """List all pairs."""
    pairs, index = await call.ask(Pairs(), call.query)
    halted = call.group.machine.query(Limits()).halted  # the same state, because nothing was awaited
    assets = call.group.machine.query(Assets())
    decimals = {asset.asset: asset.decimals for asset in assets or ()}
    accounts = "none" if assets is None else "spot"
    documents = await call.rows(document_of(pair) | {"earlier": [*map(document_of, pair.earlier)]} for pair in pairs)
    return read_at(index, halted=halted, accounts=accounts, decimals=decimals, pairs=documents)


def _fill(event: RawEvent, sequence: tuple[int, int], principal: Grant) -> dict[str, Any]:
    """Return a fill as a document, without the trader names that the principal may not see."""
    seen: RawEvent | None = event
    if not principal.role.reads_everything:
        own = private(event, principal.name) if principal.role == Role.WRITER else None
        seen = own or public(event)
    assert seen is not None  # fills are public
    document = to_json(seen, sequence=sequence)
    del document["event"]
    return document
