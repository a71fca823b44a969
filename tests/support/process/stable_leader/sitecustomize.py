"""Make a node process tolerate stalls; see ``processes.STABLE_LEADER``. Python imports this file at its start."""

from functools import partial

from orderbook.server import node
from raftgroup.raft import RawNode

_tick = RawNode.tick
_had_a_leader: set[int] = set()  # member ids; a recovery gives the process a new one


def _tick_faster_until_the_first_leader(raft: RawNode) -> None:
    """Keep the start of a group quick in spite of its long election timeout."""
    for _ in range(10):
        _tick(raft)
        if raft.leader:
            _had_a_leader.add(raft.id)
        if raft.id in _had_a_leader:
            return


RawNode.tick = _tick_faster_until_the_first_leader
node.NetworkOptions = partial(node.NetworkOptions, silent_pings=10, takeover_after=5.0, dial_timeout=10.0)
node.StoreOptions = partial(node.StoreOptions, stall_seconds=3600.0)
