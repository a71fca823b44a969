"""The iterators of a client: a feed in ticks and lots, converted to decimals."""

from __future__ import annotations

from collections.abc import Awaitable, Callable
from itertools import takewhile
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
    cancelled loses no item. A stream has one reader at a time. It is a context manager, and is closed with its client
    or when it is no longer referenced.
    """

    def __init__(self, items: Items, convert: Callable[[Any], Awaitable[T]]) -> None:
        self._items = items
        self._convert = convert
        # Items and errors that have left the feed but have not reached the caller, each with the token before it
        self._converted: list[tuple[T | FeedBroken, ResumeToken | None]] = []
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
        """Return the next item. Raises TimeoutError after ``timeout`` seconds, and EOFError if the stream is closed.

        If the item belongs to a pair that is new to the client, the time for reading that pair is added.
        """
        await self._read_within(timeout)
        return self._pop()

    async def available(self) -> list[T]:
        """Return the items that have arrived, without waiting for more."""
        await self._read_available()
        return self._pop_available()

    async def close(self) -> None:
        """End the stream."""
        await self._items.close()

    def __aiter__(self) -> Self:
        return self

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.close()

    # Reading and returning are separate steps. The blocking ``Stream`` waits only for the first one, so an exception
    # from a signal handler leaves the items here.

    async def _read_within(self, timeout: float) -> None:
        if self._converted:
            return
        if self._unconverted is None:
            await self._items.wait(max(timeout, 0))
        try:
            await self._read()
        except StopAsyncIteration:
            raise EOFError("this stream is closed") from None

    async def _read_available(self) -> None:
        while self._unconverted is not None or self._items.buffered:
            await self._read()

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
        item, _ = self._converted[0]
        is_error = isinstance(item, FeedBroken)
        del self._converted[0]  # Python runs no signal handler between here and the return
        if is_error:
            raise item  # type: ignore[misc]
        return item  # type: ignore[return-value]

    def _pop_available(self) -> list[T]:
        """Return the items before the next error. Raise that error if there are none."""
        found = list(takewhile(lambda item: not isinstance(item, FeedBroken), (item for item, _ in self._converted)))
        if self._converted and not found:
            return [self._pop()]
        count = len(found)
        del self._converted[:count]
        return found  # type: ignore[return-value]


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
