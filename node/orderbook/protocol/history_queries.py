"""What a node asks the history for. It posts a ``Request`` as JSON to ``PATH``.

The node has authenticated its client and validated the parameters. The history answers only requests with the header
that ``authorization`` derives from the group's key. It has neither: it compares the ``digest`` in /v1/group.
"""

from __future__ import annotations

import hmac
from hashlib import sha256

from msgspec import Struct

from orderbook.book.messages.queries import Steps
from orderbook.protocol.periods import Period

PATH = "/v1/query"
WAIT_SECONDS = 2.0  # for ``min_index``
ANSWER_SECONDS = 4.0  # less than a client waits for a node


class Page(Struct, frozen=True):
    """Selects rows. With a lower bound, these are the first ``limit`` ones, and otherwise the last."""

    limit: int = 500
    since: tuple[int, int] | None = None
    before: tuple[int, int] | None = None
    from_id: int | None = None
    start_ms: int | None = None
    end_ms: int | None = None
    is_complete: bool = False  # fail if the time from ``start_ms`` on includes a gap

    @property
    def has_lower_bound(self) -> bool:
        return (self.since, self.from_id, self.start_ms) != (None, None, None)


class Status(Struct, frozen=True, tag=True):
    pass


class Fills(Struct, frozen=True, tag=True):
    """The answer has the name and the fees only of ``viewer``; None shows all. ``order_id`` requires ``trader``."""

    page: Page
    viewer: str | None
    pair: str | None = None
    trader: str | None = None
    order_id: int | None = None


class Aggregates(Struct, frozen=True, tag=True):
    page: Page
    pair: str


class Candles(Struct, frozen=True, tag=True):
    page: Page
    pair: str
    interval: str


class Statistics(Struct, frozen=True, tag=True):
    pair: str | None
    window_ms: int
    start_ms: int | None = None


class Orders(Struct, frozen=True, tag=True):
    page: Page
    trader: str
    pair: str | None = None
    id: int | None = None
    client_order_id: str | None = None
    finished: bool | None = None
    client_list_id: str | None = None
    linked: bool = False


class Transfers(Struct, frozen=True, tag=True):
    """Transfers have no ids, so the page must not have ``from_id``."""

    page: Page
    trader: str | None = None
    reference: str | None = None


class Audit(Struct, frozen=True, tag=True):
    page: Page
    principal: str | None = None
    event: str | None = None
    trader: str | None = None


def revision_name(pair: str, revision: int) -> str:
    """Return the name under which the trades of a revision are summed, such as ETH/USDC or ETH/USDC#2."""
    return f"{pair}#{revision}" if revision else pair


class OfPeriod(Struct, frozen=True, tag=True):
    """The figures of the group are those at ``Request.node``. With ``as_csv``, the answer has the key "csv"."""

    period: Period
    pairs: dict[str, Steps]  # by ``revision_name``
    decimals: dict[str, int]
    balances: dict[str, int]  # free and held together
    as_csv: bool


class Statement(OfPeriod, frozen=True):
    trader: str
    page: Page


class Report(OfPeriod, frozen=True):
    """``balances`` are those of the fee account."""

    supply: dict[str, int]


RowQuery = Status | Fills | Aggregates | Candles | Statistics | Orders | Transfers | Audit
Query = RowQuery | Statement | Report


class NodePosition(Struct, frozen=True):
    """A node has applied the log through ``index`` and ``time_ms``. No entry after ``last_event_index`` has events."""

    index: int = 0
    time_ms: int = 0
    last_event_index: int = 0


class Request(Struct, frozen=True):
    """The answer must be from the history of ``incarnation``, and include the entry at ``min_index``.

    A history that has all events of ``node`` answers for that position. ``client`` is charged for the query.
    """

    query: Query
    incarnation: str
    node: NodePosition = NodePosition()
    min_index: int = 0
    client: str = ""


def authorization(group_key: str) -> str:
    return "Bearer " + hmac.digest(group_key.encode(), b"orderbook history", "sha256").hex()


def digest(header: str) -> str:
    return sha256(header.encode(errors="replace")).hexdigest()
