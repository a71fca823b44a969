"""The iterators of a client: a feed in ticks and lots, converted to decimals."""

from __future__ import annotations

from collections import deque
from collections.abc import Awaitable, Callable
from typing import Any, Generic, Protocol, Self, TypeVar

from orderbook.book import Side
from orderbook.protocol.market_data import BookDelta, BookSnapshot, Depth, FeedBroken, ResumeToken

T = TypeVar("T")
Levels = tuple[Any, Any, int, int]  # bids, asks, their log index, and the revision of the pair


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
    group was recovered from a lost majority; the iteration can be continued after both. A call that fails or is
    cancelled loses no item. A stream has one reader at a time. It is a context manager, and is closed with its client.
    """

    def __init__(self, items: Items, convert: Callable[[Any], Awaitable[T]]) -> None:
        self._items = items
        self._convert = convert
        # Items and errors that have left the feed but have not reached the caller, each with the token before it
        self._converted: deque[tuple[T | FeedBroken, ResumeToken | None]] = deque()
        self._unconverted: tuple[Any, ResumeToken | None] | None = None
        self._is_reading = False

    @property
    def token(self) -> ResumeToken | None:
        """The position after the last item that was returned. To continue there later, pass it as ``start``."""
        first = self._converted[0] if self._converted else self._unconverted
        return self._items.token if first is None else first[1]

    async def __anext__(self) -> T:
        if not self._converted:
            await self._read()
        return self._pop()

    async def next(self, timeout: float) -> T:
        """Return the next item. Raises TimeoutError after ``timeout`` seconds, and EOFError if the stream is closed."""
        if not self._converted and self._unconverted is None:
            await self._items.wait(max(timeout, 0))
        try:
            return await anext(self)
        except StopAsyncIteration:
            raise EOFError("this stream is closed") from None

    async def available(self) -> list[T]:
        """Return the items that have arrived, without waiting for more."""
        while self._unconverted is not None or self._items.buffered:
            await self._read()
        found: list[T] = []
        while self._converted and not (found and isinstance(self._converted[0][0], FeedBroken)):
            found.append(self._pop())
        return found

    async def close(self) -> None:
        """End the stream."""
        await self._items.close()

    def __aiter__(self) -> Self:
        return self

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.close()

    async def _read(self) -> None:
        """Move one item from the feed to ``_converted``."""
        if self._is_reading:
            raise RuntimeError("another task or thread is reading this stream")
        self._is_reading, token = True, self._items.token
        try:
            item, token = self._unconverted = self._unconverted or (await self._items.__anext__(), token)
            self._converted.append((await self._convert(item), token))
            self._unconverted = None
        except FeedBroken as error:
            self._converted.append((error, token))
        finally:
            self._is_reading = False

    def _pop(self) -> T:
        item, _ = self._converted.popleft()
        if isinstance(item, FeedBroken):
            raise item
        return item


class LiveBook:
    """Sums a feed of changes to the book of one pair. All changes that have arrived become one item."""

    token = None  # a new stream starts with the whole book

    def __init__(self, changes: Items, pair: str, depth: int) -> None:
        self._changes = changes
        self._pair = pair
        self._depth = depth
        self._levels = Depth()

    @property
    def buffered(self) -> int:
        return min(self._changes.buffered, 1)

    async def __anext__(self) -> Levels:
        while True:
            item: BookSnapshot | BookDelta = await self._changes.__anext__()
            self._levels.apply(item)
            if not self._changes.buffered:
                bids, asks = (self._levels.side(self._pair, side, self._depth) for side in (Side.BID, Side.ASK))
                index = item.sequence[0] - isinstance(item, BookSnapshot)  # a snapshot precedes its sequence
                return bids, asks, index, self._levels.revision(self._pair)

    async def wait(self, timeout: float) -> None:
        await self._changes.wait(timeout)

    async def close(self) -> None:
        await self._changes.close()
