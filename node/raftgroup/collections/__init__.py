"""A replicated map, queue and lock. docs/library/collections.md is the guide.

Each module has a state machine, and a class with methods that send commands. They use only the public API, so they are
also examples to copy. Read ``map`` first. ``leases`` has what ``queue`` and ``lock`` share.
"""

from raftgroup.collections.lock import Lease, LeaseLost, Lock
from raftgroup.collections.map import Map
from raftgroup.collections.queue import Job, Queue, QueueSize

__all__ = ["Map", "Queue", "Job", "QueueSize", "Lock", "Lease", "LeaseLost"]
