"""A tracer that records spans by name, with their parents."""

from __future__ import annotations

from typing import Any, NamedTuple

from raftgroup.tracing import TRACEPARENT, Attributes, Context, Kind

TRACE = "0af7651916cd43dd8448eb211c80319c"
SAMPLED = {TRACEPARENT: f"00-{TRACE}-b7ad6b7169203331-01"}
NOT_SAMPLED = {TRACEPARENT: f"00-{TRACE}-b7ad6b7169203331-00"}


class FinishedSpan(NamedTuple):
    name: str
    parent: Context | None
    began: float
    ended: float
    attributes: dict[str, Any]
    error: str


class RecordingTracer:
    """Records spans with a sampled context, and with ``samples`` also those without a context."""

    def __init__(self, *, samples: bool = True) -> None:
        self.samples = samples
        self.begun: list[str] = []
        self.finished: list[FinishedSpan] = []

    def begin(self, name: str, parent: Context | None, at: float, kind: Kind = Kind.INTERNAL) -> RecordedSpan | None:
        if not (self.samples if parent is None else parent[TRACEPARENT].endswith("-01")):
            return None
        self.begun.append(name)
        return RecordedSpan(self, name, parent, at)

    def names(self) -> list[str]:
        return [finished.name for finished in self.finished]


class RecordedSpan:
    def __init__(self, tracer: RecordingTracer, name: str, parent: Context | None, began: float) -> None:
        self._tracer = tracer
        self._name = name
        self._parent = parent
        self._began = began
        self._number = len(tracer.begun)

    @property
    def context(self) -> Context:
        return {TRACEPARENT: f"00-{TRACE}-{self._number:016x}-01"}

    def end(self, at: float, attributes: Attributes, error: str = "") -> None:
        self._tracer.finished.append(FinishedSpan(self._name, self._parent, self._began, at, dict(attributes), error))
