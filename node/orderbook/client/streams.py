"""The iterators of a client: a feed in ticks and lots, converted to decimals."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from typing import Any, Generic, Protocol, Self, TypeVar

from orderbook.book import Side
from orderbook.client.pairs import Pair
from orderbook.client.records import Book
from orderbook.protocol.market_data import BookDelta, BookSnapshot, Depth, FeedBroken, ResumeToken

T = TypeVar("T")


class Items(Protocol):
    """What a stream needs of ``feed.Feed``."""

    @property
    def buffered(self) -> int: ...

    @property
    def token(self) -> ResumeToken | None: ...

    async def __anext__(self) -> Any: ...

    async def wait(self, timeout: float) -> None: ...

    async def close(self) -> None: ...


class AsyncStream(Generic[T]):
    """Fills, events or books, in order and each once. If its node fails, the stream continues at another one.

    Iterating waits for the next item. It raises ``Gap`` if no node has the next items any more, and ``Reset`` if the
    group was recovered from a lost majority; the iteration can be continued after both. A stream is a context manager,
    and it is also closed with its client.
    """

    def __init__(self, items: Items, convert: Callable[[Any], Awaitable[T]]) -> None:
        self._items = items
        self._convert = convert
        # An item or an error that has left the feed but has not reached the caller, and the token before it
        self._held: tuple[Any, ResumeToken | None] | None = None

    @property
    def token(self) -> ResumeToken | None:
        """The position after the last item that was returned. To continue there later, pass it as ``start``."""
        return self._items.token if self._held is None else self._held[1]

    async def __anext__(self) -> T:
        if self._held is None:
            await self._take()
        assert self._held is not None
        item, _ = self._held
        if isinstance(item, FeedBroken):
            self._held = None
            raise item
        converted = await self._convert(item)  # if this fails or is cancelled, the next call converts the item again
        self._held = None
        return converted

    async def next(self, timeout: float) -> T:
        """Return the next item. Raises TimeoutError if there is none within ``timeout`` seconds."""
        if self._held is None:
            await self._items.wait(timeout)
        return await anext(self)

    async def available(self) -> list[T]:
        """Return the items that have arrived, without waiting for more."""
        found: list[T] = []
        while self._held is not None or self._items.buffered:
            if self._held is None:
                await self._take()
            assert self._held is not None
            if found and isinstance(self._held[0], FeedBroken):
                break  # the next call raises it
            try:
                found.append(await anext(self))
            except Exception:
                if not found:
                    raise
                break  # the item is still held, so the next call meets the error again
        return found

    async def close(self) -> None:
        await self._items.close()

    def __aiter__(self) -> Self:
        return self

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.close()

    async def _take(self) -> None:
        token = self._items.token
        try:
            self._held = await self._items.__anext__(), token
        except FeedBroken as error:
            self._held = error, token


class LiveBook:
    """Sums a feed of changes to the book of one pair. All changes that have arrived become one item."""

    token = None  # a new stream starts with the whole book

    def __init__(self, changes: Items, pair: Pair, depth: int) -> None:
        self._changes = changes
        self._pair = pair
        self._depth = depth
        self._levels = Depth()

    @property
    def buffered(self) -> int:
        return min(self._changes.buffered, 1)

    async def __anext__(self) -> Book:
        while True:
            item: BookSnapshot | BookDelta = await self._changes.__anext__()
            self._levels.apply(item)
            if not self._changes.buffered:
                bids, asks = (self._levels.side(self._pair.name, side, self._depth) for side in (Side.BID, Side.ASK))
                index = item.sequence[0] - isinstance(item, BookSnapshot)  # a snapshot precedes its sequence
                return Book.of(self._pair, bids, asks, index)

    async def wait(self, timeout: float) -> None:
        await self._changes.wait(timeout)

    async def close(self) -> None:
        await self._changes.close()
