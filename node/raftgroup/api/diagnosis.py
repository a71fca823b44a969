"""Explains why a member makes no progress, and what its user can do. The texts appear in errors and in the log."""

from __future__ import annotations

import asyncio
import logging
from collections.abc import Callable, Iterable, Iterator
from itertools import islice

from raftgroup.groups.lifecycle.bootstrap import WAITING_TO_BE_ADDED
from raftgroup.groups.member import GroupMember
from raftgroup.network.peers import Peers

REPORT_SECONDS = 3.0
_MOST_LISTED = 5  # the names and addresses come from peers that have proven no key
_logger = logging.getLogger("raftgroup.network")


def explain_group(member: GroupMember, peers: Peers) -> str:
    """Return what prevents this member from executing commands; empty if it knows of nothing."""
    if not (situation := _situation(member)):
        return ""
    return "; ".join([situation, *_connection_problems(peers, member.setup.group_id)])


def _situation(member: GroupMember) -> str:
    if member.waits_for.startswith(WAITING_TO_BE_ADDED):
        return (
            f"{member.waits_for}, which needs a leader for that; the leader replaces a lost member of this name; "
            f"for a new member, call change_members in that group, with its members and {member.setup.name!r}"
        )
    if member.replica is None:
        return member.waits_for
    voters = {voter.name for voter in member.replica.node.configuration.voters}
    if problem := _why_no_majority(member, voters) or member.waits_for:
        return problem
    if member.leader is None:
        return "this member knows no leader"
    return "" if member.is_online else f"this member is catching up with the leader, {member.leader}"


def _why_no_majority(member: GroupMember, voters: set[str]) -> str:
    unreachable = voters - {member.setup.name, *member.setup.channel.peers()}
    emptied = voters & member.unassigned_nodes.keys()  # such a node has the name of a voter, but can't vote
    if not voters or 2 * len(unreachable | emptied) < len(voters):
        return ""
    reasons = [f"{_listed(unreachable)} can't be reached"] if unreachable else []
    if emptied:
        reasons.append(f"{_listed(emptied)} started with empty directories")
    advice = "; if their data is lost for good, call recover on a survivor" if 2 * len(emptied) >= len(voters) else ""
    return f"the group needs a majority of {_listed(voters)}, but {' and '.join(reasons)}{advice}"


def explain_rivals(member: GroupMember) -> str:
    """Return which peers run a separate group with the same key, for example after two restores; empty if none do."""
    if not member.other_incarnations:
        return ""
    return (
        f"another group with this key runs at {_listed(member.other_incarnations)}; decide which group continues, and "
        "give its incarnation to all members as ReplicaOptions.incarnation"
    )


def _connection_problems(peers: Peers, group: bytes) -> Iterator[str]:
    if peers.names.refusal:
        yield f"{peers.names.refusal}; give each member its own name"
    if outside := peers.without_key(group):
        advice = "a member must call join with the same key and the same signature"
        yield f"connected, but not in this group: {_listed(outside)} ({advice})"
    failures = peers.discovery.failures()
    for address, detail in islice(failures.items(), _MOST_LISTED):
        yield f"no connection to {address} ({detail})"
    if not failures and peers.last_refusal:
        yield f"the last refused connection came from {peers.last_refusal} (all members need TLS with the same ca)"
    if not failures and not peers.connected():
        yield "no peer is connected; pass the address of one to discovery.add"


def explain_streams(peers: Peers, channel: bytes) -> str:
    """Return which peers have another key for their streams; empty if there are none."""
    others = [name for name, has_tried in peers.without_key(channel).items() if has_tried]
    return f"no messages are exchanged with {_listed(others)}; give all members the same stream_key" if others else ""


async def report(problems: Callable[[], dict[str, str]]) -> None:
    """Log the problem of each subject once, if it lasts for two checks. A wait without a timeout shows no reason."""
    before: dict[str, str] = {}
    logged: dict[str, str] = {}
    while True:
        await asyncio.sleep(REPORT_SECONDS)
        now = {subject: problem for subject, problem in problems().items() if problem}
        lasting = {subject: problem for subject, problem in now.items() if subject in before}
        for subject, problem in lasting.items():
            if logged.get(subject) != problem:
                _logger.warning("%s: %s", subject, problem)
        before, logged = now, lasting


def _listed(names: Iterable[str]) -> str:
    ordered = sorted(names)
    return ", ".join(ordered[:_MOST_LISTED]) + (", ..." if len(ordered) > _MOST_LISTED else "")
