"""Models of the feeds' JSON messages for /openapi.json.

Their docstrings explain to authors of clients how to build a book and how to resume a feed.
"""

from __future__ import annotations

from typing import Annotated, Any, Literal

from pydantic import Field

from orderbook.book import EventKind
from orderbook.protocol import fields as f
from orderbook.protocol.responses import EVENT_MODELS, Event, Level

_Place = Field(min_length=2, max_length=2)
Next = Annotated[
    list[int], _Place, Field(description="pass this as `from` to continue after this message, on any node")
]
First = Annotated[list[int], _Place, Field(description="the first sequence that this node still has")]
Incarnation = Annotated[
    str,
    Field(
        pattern="^[0-9a-f]{32}$",
        description="identity of the group's history, to which sequences belong; pass it together with `from`",
    ),
]
LogTime = Annotated[int, Field(description="log time in milliseconds since 1970")]
Times = Annotated[
    list[Annotated[list[int], _Place]],
    Field(min_length=1, description="`[index, time_ms]` of each log entry that has events in this message"),
]


class FeedSubscribed(f.Document):
    """The first message. The messages after it start with the sequence `next`."""

    type: Literal["subscribed"]
    incarnation: Incarnation
    next: Next


class FeedFills(f.Document):
    """Fills of one or more log entries. `index` and `time_ms` are those of the first entry.

    Only traders themselves and admins see the names of traders.
    """

    type: Literal["events"]
    index: f.Index
    time_ms: LogTime
    next: Next
    times: Times
    events: Annotated[list[EVENT_MODELS[EventKind.FILL]], Field(min_length=1)]  # type: ignore[valid-type]


class FeedEvents(f.Document):
    """The events of one or more log entries that the client may see. An entry may continue in the next message.

    `index` and `time_ms` are those of the first entry. For an observer, ordinals count only public events, so it must
    resume with a sequence of this feed or with `[index, 0]`.
    """

    type: Literal["events"]
    index: f.Index
    time_ms: LogTime
    next: Next
    times: Times
    events: Annotated[list[Event], Field(min_length=1)]


class FeedBook(f.Document):
    """A snapshot of all price levels of a pair, best first, at the sequence `next` of `subscribed`.

    A feed without `from` starts with a snapshot of each pair. A feed with `from` contains only changes.
    The snapshot of a very large book can be half a second old. The changes since then follow it.
    """

    type: Literal["book"]
    pair: f.PairName
    bids: list[Level]
    asks: list[Level]
    revision: f.Revision


class LevelChange(f.Document):
    """A change of a price level. Add `quantity` and `orders` to the level's values, or to 0 if the level is new.

    Both can be negative. Remove the level when it has no orders left.
    """

    pair: f.PairName
    side: f.SideName
    price: f.Price
    quantity: Annotated[int, Field(description="change of the level's quantity, in lots")]
    orders: Annotated[int, Field(description="change of the level's number of orders")]


class FeedLevels(f.Document):
    """The sum of the changes since the previous message, through the log entry `index`. Apply them exactly once.

    A client that reads slowly gets fewer messages, which lead directly to the latest state of each level.
    To reconnect, pass `next` of the last message that you have applied as `from`.
    """

    type: Literal["levels"]
    index: f.Index
    time_ms: LogTime
    next: Next
    changes: list[LevelChange]
    revisions: Annotated[
        dict[str, int], Field(description="pairs that were listed again; after `changes`, all their levels count in it")
    ] = {}  # noqa: RUF012 - pydantic copies it


class FeedMark(f.Document):
    """A position to resume from. Everything before `next` has been sent.

    It is sent at least once a second, even without events. If nothing arrives for longer, the connection is broken.
    """

    type: Literal["mark"]
    next: Next


class FeedGap(f.Document):
    """The last message: this node no longer has the requested sequence. Try the other nodes.

    If no node has it, start again with a snapshot. For the book, discard all levels and subscribe without `from`. For
    fills and orders, read /v1/fills or /v1/orders, and subscribe from `[index + 1, 0]` with the `index` of that
    response.
    """

    type: Literal["gap"]
    first: First


class FeedReset(f.Document):
    """The last message: the group has another `incarnation`, because it was recovered after the loss of a majority.

    Earlier sequences are no longer valid, and the latest events before the recovery may be lost. Start again with a
    snapshot, as described for `gap`.
    """

    type: Literal["reset"]
    incarnation: Incarnation
    first: First


def _one_of(messages: Any) -> Any:
    return Annotated[
        messages, Field(discriminator="type", description="Clients must ignore messages with an unknown `type`.")
    ]


FillsMessage = _one_of(FeedSubscribed | FeedFills | FeedMark | FeedGap | FeedReset)
EventsMessage = _one_of(FeedSubscribed | FeedEvents | FeedMark | FeedGap | FeedReset)
BookMessage = _one_of(FeedSubscribed | FeedBook | FeedLevels | FeedMark | FeedGap | FeedReset)
