"""List the quorums of a configuration by brute force."""

from __future__ import annotations

from itertools import combinations

from raftgroup.raft.quorum import JointQuorum


def quorums(joint: JointQuorum) -> list[set[int]]:
    """Return every set of voters that is a quorum, by brute force."""
    everyone = sorted({*joint.incoming, *joint.outgoing})
    halves = [half for half in (joint.incoming, joint.outgoing) if half]
    subsets = [set(chosen) for size in range(len(everyone) + 1) for chosen in combinations(everyone, size)]
    return [chosen for chosen in subsets if all(len(chosen & set(half)) * 2 > len(half) for half in halves)]
