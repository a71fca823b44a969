"""When a node appends an entry to advance log time."""

from __future__ import annotations

from unittest.mock import Mock

import pytest

from orderbook.server.api.http.history_link import LogClock
from raftgroup.sessions.errors import OutcomeUnknown, Unavailable


async def test_it_ticks_once_in_each_second_unless_the_group_is_demoted() -> None:
    clock, group = LogClock(), Mock()
    state, submit = group.replica.state, group.replica.submit
    submit.side_effect = lambda _principal, _role, _request, done: done(Mock(), None)
    for now, log_ms, demotion, ticks in (
        (1.0, 5900, None, 1),
        (1.09, 5990, None, 1),
        (1.11, 5900, None, 2),  # log time is ahead of the clocks, and stands still
        (2.0, 5900, None, 2),
        (3.0, 7900, Mock(), 2),
    ):
        group.setup.runtime.monotonic.return_value, state.now_ms, state.archive.demotion = now, log_ms, demotion
        await clock.advance(group)
        assert submit.call_count == ticks
    state.archive.demotion = None
    submit.side_effect = lambda _principal, _role, _request, done: done(None, OutcomeUnknown())
    with pytest.raises(Unavailable):
        await clock.advance(group)
