"""The event loop of a running member, which connects Raft, the log, the other members and the replicated state.

Read ``replica`` first. The other modules are the jobs of its turn: ticks, strong reads, snapshots and checks.
"""
