"""The interface of a tracer, and the trace context of a batch of commands.

A span is one stage in the processing of a batch, with start and end time. The spans of a batch are connected by a W3C
trace context, a small map of strings that includes ``traceparent`` and ``tracestate``. It is sent in client frames and
HTTP headers, and stored with the entry in the log. Unknown keys are kept.

Components without a tracer get None, so that disabled tracing costs one comparison per stage. The application
implements the tracer, for example with OpenTelemetry.
"""

from __future__ import annotations

import re
from collections.abc import Mapping
from enum import Enum
from typing import Any, Protocol

TRACEPARENT = "traceparent"
TRACESTATE = "tracestate"
MAX_CONTEXT_BYTES = 1024  # keys and values; the context is stored in the log
_TRACEPARENT = re.compile(r"(?!ff)[0-9a-f]{2}-(?!0{32})[0-9a-f]{32}-(?!0{16})[0-9a-f]{16}-[0-9a-f]{2}(-.*)?")

Context = dict[str, str]
Attributes = Mapping[str, str | int]


class Kind(Enum):
    """The kind of a span in OpenTelemetry."""

    INTERNAL = "internal"
    CLIENT = "client"  # a request to a node
    SERVER = "server"  # a node's handling of a request


class Span(Protocol):
    """A stage that has started. It is reported when it ends."""

    @property
    def context(self) -> Context:
        """The context for child spans."""
        ...

    def end(self, at: float, attributes: Attributes, error: str = "") -> None:
        """End the span at time ``at``; see ``begin``. ``error`` is the reason for a failure. Never blocks or raises."""
        ...


class Tracer(Protocol):
    def begin(self, name: str, parent: Context | None, at: float, kind: Kind = Kind.INTERNAL) -> Span | None:
        """Start a span at time ``at``, in seconds of the runtime's monotonic clock.

        Return None if the trace isn't sampled. Without a parent, the span belongs to the present trace of the calling
        program, or starts a new one.
        """
        ...


class MalformedContext(ValueError):
    """The received trace context is invalid. The message describes the valid form."""


def context_of(received: Any) -> Context:
    """Check a received trace context and return it. Raises MalformedContext."""
    if type(received) is not dict:
        raise MalformedContext("a trace context must be a map")
    size = 0
    for key, value in received.items():
        if type(key) is not str or type(value) is not str:
            raise MalformedContext("keys and values of a trace context must be strings")
        size += len(key.encode()) + len(value.encode())
    if size > MAX_CONTEXT_BYTES:
        raise MalformedContext(f"a trace context must have at most {MAX_CONTEXT_BYTES} bytes, not {size}")
    if _TRACEPARENT.fullmatch(received.get(TRACEPARENT, "")) is None:
        raise MalformedContext("traceparent must be version-trace-parent-flags in hexadecimal digits")
    return received
