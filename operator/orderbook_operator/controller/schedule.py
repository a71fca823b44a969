"""Decides when a group is reconciled next. Pure: times are seconds of a monotonic clock.

Unfinished work is continued soon. If nothing changes, the delay grows up to a limit. An event of the cluster triggers a
reconciliation at once, but not before ``earliest``. This avoids a busy loop if another program reverts each change.

A rejected or failed action can repeat for hours, while the group needs the operator for other things. So it delays an
event, such as a corrected spec or the loss of the leader's pod, only by ``DELAY_AFTER_FAILURE``.
"""

from __future__ import annotations

from collections.abc import Hashable
from dataclasses import dataclass, field
from random import Random

from orderbook_operator.controller.metrics import ReconcileResult
from raftgroup.backoff import Backoff

MIN_DELAY = 0.1
DELAY_AFTER_FAILURE = 1.0  # the report of a failure changes the status, which can be the next event
CONVERGED_DELAY = 10.0
FULL_INTERVAL = 300.0
FIRST_DELAY = {
    ReconcileResult.ACTED: 0.2,
    ReconcileResult.STALE: 0.2,
    ReconcileResult.WAITING: 1.0,
    ReconcileResult.REFUSED: 2.0,
    ReconcileResult.FAILED: 0.5,
}
MAX_DELAY = {
    ReconcileResult.ACTED: 10.0,
    ReconcileResult.STALE: 10.0,
    ReconcileResult.WAITING: 10.0,
    ReconcileResult.REFUSED: 10.0,  # a new leader or a fence causes no event
    ReconcileResult.FAILED: 30.0,
}


@dataclass
class Schedule:
    """The schedule of a group."""

    random: Random
    earliest: float = 0.0
    latest: float = 0.0
    _last: tuple[ReconcileResult, Hashable] | None = field(default=None, repr=False)
    _backoff: Backoff | None = None  # while ``_last`` stays the same
    _full_at: float = float("-inf")

    def ended(
        self, result: ReconcileResult, fingerprint: Hashable, now: float, *, full: bool, seconds: float = 0.0
    ) -> None:
        """Schedule the next reconciliation. The same ``result`` and ``fingerprint`` again is a repetition.

        ``full`` tells whether everything was observed. ``seconds`` is the time after which a wait ends, or 0.
        """
        if self._backoff is None or self._last != (result, fingerprint):
            self._backoff = Backoff(self.random, FIRST_DELAY.get(result, 0.2), MAX_DELAY.get(result, 10.0), growth=2.0)
        self._last = result, fingerprint
        if full:
            self._full_at = now
        if result is ReconcileResult.CONVERGED:
            self.earliest, self.latest = now + MIN_DELAY, now + self._around(CONVERGED_DELAY)
            return
        self.latest = now + self._backoff.next()
        if result in (ReconcileResult.ACTED, ReconcileResult.STALE):
            self.earliest = self.latest
            return
        pause = MIN_DELAY if result is ReconcileResult.WAITING else DELAY_AFTER_FAILURE
        if seconds:
            self.latest = min(self.latest, now + max(seconds, pause))
        self.earliest = min(self.latest, now + pause)

    def due(self, now: float, *, woken: bool) -> float:
        """Return the seconds until the next reconciliation, 0 or less for now."""
        return (max(self.earliest, now) if woken else self.latest) - now

    def needs_full(self, now: float, *, woken: bool) -> bool:
        """Return whether to observe everything. A converged group is mostly checked with a single request."""
        is_converged = self._last is not None and self._last[0] is ReconcileResult.CONVERGED
        return woken or not is_converged or now - self._full_at >= FULL_INTERVAL

    def _around(self, seconds: float) -> float:
        """Vary a delay, so that groups do not stay synchronised."""
        return seconds * (0.9 + 0.2 * self.random.random())
