"""The generated files of the repository, and the function that returns the text of each."""

from __future__ import annotations

from collections.abc import Callable
from functools import partial

from raftgroup.api.network import LocalPeer, Streams
from raftgroup.groups.member import Committed, When
from raftgroup.network.discovery import Discovery
from tools.generators import commands, http, python, settings

FILES: dict[str, Callable[[], str]] = {
    "k8s/crd.yaml": settings.definition,
    "charts/orderbook-operator/files/crd.yaml": settings.definition,
    "docs/reference/python.md": partial(
        python.reference,
        "Python client",
        "orderbook",
        "Import these names from `orderbook`. Prices, quantities and amounts are decimals. `Client` blocks, the same "
        "methods of `AsyncClient` are coroutines, and `Exchange` runs the engine in your process. Results such as "
        "`GroupResponse` have the fields of the [JSON object](schemas.md) with their name. Signatures use these "
        "aliases:\n\n"
        + python.aliases(
            "orderbook.client.trading",
            "Amount",
            "Time",
            "SideName",
            "TimeInForceName",
            "SelfTradeName",
            "Consistency",
            "Start",
            "Result",
        ),
    ),
    "docs/reference/book.md": partial(
        python.reference,
        "Python commands and events",
        "orderbook.book",
        "Import these names from `orderbook.book`. Commands and queries count in ticks and lots; pass them to "
        "[`execute`](python.md#clientexecute) and [`query`](python.md#clientquery).",
    ),
    "docs/reference/raftgroup.md": partial(
        python.reference,
        "Python library raftgroup",
        "raftgroup.api",
        "Import these names from `raftgroup`. Times are in seconds unless a name ends in `_ms`. The classes from "
        "`LocalPeer` on are not imported; methods return them.",
        (LocalPeer, Discovery, Streams, When, Committed),
    ),
    "docs/reference/collections.md": partial(
        python.reference,
        "Python collections of raftgroup",
        "raftgroup.collections",
        "Import these names from `raftgroup.collections`. [The guide](../library/collections.md) has examples.",
    ),
    "docs/reference/commands.md": commands.orderbook,
    "docs/reference/kubectl.md": commands.kubectl,
    "docs/reference/operator.md": commands.orderbook_operator,
    "docs/reference/http.md": http.routes,
    "docs/reference/streams.md": http.streams,
    "docs/reference/schemas.md": http.schemas,
    "docs/reference/configuration.md": settings.configuration,
    "docs/reference/resource.md": settings.resource,
    "docs/reference/chart.md": settings.chart,
    "docs/reference/metrics.md": settings.metrics,
    "docs/reference/alerts.md": settings.alerts,
}
