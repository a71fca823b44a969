"""``orderbook admin``: change the members and the leader of a group, halt trading, recover a group, and more."""

from __future__ import annotations

import asyncio
import time
from contextlib import suppress
from datetime import UTC, datetime
from typing import Annotated

import typer

from orderbook.book import Cancelled
from orderbook.book.messages.names import is_pair_name
from orderbook.cli.framework.connection import DEFAULT_NODES, AsJson, Nodes, Timeout, run, with_credentials
from orderbook.cli.framework.program import Subcommands
from orderbook.cli.framework.tables import PlainTable, print_json, print_result, show
from orderbook.cli.group.configuration import configuration
from orderbook.cli.group.status import duration
from orderbook.cli.venue.mailboxes import mailboxes
from orderbook.cli.venue.restrictions import reinstate, revoke, suspend
from orderbook.cli.venue.traders import discount
from orderbook.client.async_client import AsyncClient
from orderbook.client.backend import Result
from orderbook.client.errors import ApiRejected, GroupError, Unavailable
from orderbook.protocol.responses import GroupResponse, RecoveryResponse
from raftgroup.raft import TransferReason

CATCH_UP_SECONDS = 60.0
POLL_SECONDS = 0.1
_AFTER_RECOVERY = (
    "the data of the other members belongs to the previous incarnation: stop them, delete their data, start them, "
    "and add each one with: orderbook admin members --add NAME"
)


def members(
    add: Annotated[str | None, typer.Option(metavar="NODE", help="Add a node that belongs to no group.")] = None,
    remove: Annotated[str | None, typer.Option(metavar="MEMBER", help="Remove a member.")] = None,
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """List the members of a group, add one, or remove one.

    A new member is a learner until it has caught up with the leader, and then becomes a voter.

    Exit codes: 0 done, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook admin members --add node-4 --node http://127.0.0.1:8443
    """

    async def job(client: AsyncClient) -> GroupResponse:
        if add is not None:
            await _add_learner(client, add, timeout)
            await _make_voter(client, add)
        if remove is not None:
            await _remove(client, remove)
        return await _leader_status(client)

    seen = run(node, job, timeout=timeout, as_json=as_json)
    if as_json:
        print_json(seen.model_dump(mode="json", include={"leader", "term", "configuration", "unassigned_nodes"}))
        return
    table = PlainTable("member", "id", "role", "match", "lag", "state")
    for member in seen.configuration.members:
        lag = ["" if number is None else str(number) for number in (member.match, member.lag)]
        table.add_row(member.name, member.id, member.role, *lag, "leader" if member.leader else "")
    for unassigned in seen.unassigned_nodes:
        table.add_row(unassigned.name, unassigned.id, "none", "", "", "unassigned")
    show(table)


async def _leader_status(client: AsyncClient) -> GroupResponse:
    """Return the group's status as reported by the leader, which alone knows the lag of each member."""
    status = await client.status(consistency="strong")
    if status.role != "leader":
        for address, other in (await client.statuses()).items():
            if not isinstance(other, GroupError) and other.role == "leader":
                with suppress(GroupError):  # it has just failed; the answer of the follower is still valid
                    return await client.status(address, consistency="strong")
    return status


def _by_role(seen: GroupResponse, role: str) -> dict[str, str]:
    """Return the ids of the members with this role, by name."""
    return {member.name: member.id for member in seen.configuration.members if member.role == role}


async def _add_learner(client: AsyncClient, name: str, timeout: float) -> None:
    """Add a node as a learner. If it has just been started, wait until the leader has discovered it."""
    until = time.monotonic() + timeout
    while True:
        seen = await _leader_status(client)
        roles = {member.name: member.role for member in seen.configuration.members}
        if roles.get(name) == "learner":
            return
        if name in roles:
            raise typer.BadParameter(f"{name} is already a {roles[name]}")
        unassigned = {node.name: node.id for node in seen.unassigned_nodes}
        if name in unassigned:
            learners = _by_role(seen, "learner") | {name: unassigned[name]}
            await client.change_members(_by_role(seen, "voter").items(), learners.items(), seen.configuration.index)
            return
        if time.monotonic() > until:
            raise typer.BadParameter(f"unknown node {name}; unassigned nodes: {', '.join(unassigned) or 'none'}")
        await asyncio.sleep(POLL_SECONDS)


async def _make_voter(client: AsyncClient, name: str) -> None:
    """Make a learner a voter when it has caught up."""
    until = time.monotonic() + CATCH_UP_SECONDS
    while True:
        seen = await _leader_status(client)
        learners = _by_role(seen, "learner")
        if name not in learners:
            raise typer.BadParameter(f"{name} was removed while it was catching up")
        if any(member.name == name and member.caught_up for member in seen.configuration.members):
            break
        if time.monotonic() > until:
            raise Unavailable("deadline")
        await asyncio.sleep(POLL_SECONDS)
    voters = _by_role(seen, "voter") | {name: learners.pop(name)}
    await client.change_members(voters.items(), learners.items(), seen.configuration.index)


async def _remove(client: AsyncClient, name: str) -> None:
    seen = await _leader_status(client)
    voters, learners = _by_role(seen, "voter"), _by_role(seen, "learner")
    if voters.pop(name, None) is None and learners.pop(name, None) is None:
        raise typer.BadParameter(f"{name} is not a member of the group")
    await client.change_members(voters.items(), learners.items(), seen.configuration.index)


def halt(
    pair: Annotated[str | None, typer.Argument(help="Pair, such as ETH/USDC.")] = None,
    every: Annotated[bool, typer.Option("--all", help="Halt all pairs (kill switch).")] = False,
    cancel: Annotated[bool, typer.Option("--cancel", help="Also cancel all open orders.")] = False,
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """Halt trading in a pair, or in all pairs.

    A halted pair rejects new orders and amendments. Orders can still be cancelled.

    Exit codes: 0 halted, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook admin halt ETH/USDC --cancel
    """
    _one_or_all(pair, every)
    result = run(node, lambda client: client.halt(pair, cancel=cancel), timeout=timeout, as_json=as_json)
    _print_executed(result, f"halted {pair or 'all pairs'}", as_json)


def resume(
    pair: Annotated[str | None, typer.Argument(help="Pair, such as ETH/USDC.")] = None,
    every: Annotated[bool, typer.Option("--all", help="Turn off the kill switch.")] = False,
    takeover: Annotated[bool, typer.Option("--takeover", help="End the wait after a takeover.")] = False,
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """Resume trading in a halted pair or after a takeover, or turn off the kill switch.

    Pairs that were also halted one by one stay halted when the kill switch is turned off.

    After a recovery, a restore or a promotion, a group with accounts accepts no orders and pays nothing out until
    --takeover. Reconcile the wallet first; see the runbook OrderBookAwaitsResume. Halts stay in place.

    Exit codes: 0 resumed, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook admin resume ETH/USDC
    """
    if takeover:
        if pair is not None or every:
            raise typer.BadParameter("--takeover ends no halt, so use it without a pair and without --all")
        result = run(node, AsyncClient.resume_after_takeover, timeout=timeout, as_json=as_json)
        _print_executed(result, "resumed after the takeover", as_json)
        return
    _one_or_all(pair, every)
    result = run(node, lambda client: client.resume(pair), timeout=timeout, as_json=as_json)
    _print_executed(result, f"resumed {pair or 'trading'}", as_json)


def transfer_leadership(
    to: Annotated[str, typer.Argument(metavar="MEMBER", help="The new leader, a voter.")],
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """Transfer leadership to another member.

    Exit codes: 0 transferred, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook admin transfer-leadership node-2
    """

    async def job(client: AsyncClient) -> str:
        try:
            return await client.transfer_leadership(to)
        except ApiRejected as error:
            if error.reason != TransferReason.ALREADY_LEADER:
                raise
            return to

    leader = run(node, job, timeout=timeout, as_json=as_json)
    print_result({"leader": leader}, f"leader: {leader}", as_json)


def snapshot(
    node: Nodes = DEFAULT_NODES,
    every: Annotated[bool, typer.Option("--all", help="Use all nodes, not only the first that answers.")] = False,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """Write a snapshot of a node's state to its disk.

    Exit codes: 0 written, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook admin snapshot --node http://127.0.0.1:8443
    """

    async def job(client: AsyncClient) -> dict[str, int]:
        if every:
            await client.status()  # finds the other nodes of a local group
            return {address: await client.snapshot(address) for address in client.nodes}
        index = await client.snapshot()
        return {client.nodes[0]: index}

    for address, index in run(node, job, timeout=timeout, as_json=as_json).items():
        print_result({"address": address, "index": index}, f"{address}: snapshot at index {index}", as_json)


def recover(
    survivor: Annotated[str, typer.Argument(metavar="NAME/ID", help="Member whose data is kept, as shown by status.")],
    last_term: Annotated[int, typer.Option(help="Term of its log end, as shown by status.", min=0)],
    last_index: Annotated[int, typer.Option(help="Index of its log end, as shown by status.", min=0)],
    node: Annotated[str, typer.Option("--node", metavar="URL", help="URL of this member.")],
    force: Annotated[
        bool, typer.Option("--force", help="Continue if the archive is unreachable or has more; reconcile afterwards.")
    ] = False,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """Recover a group that has permanently lost its majority.

    The group continues with the data of one member. Entries that exist only on other members are lost. Stop the other
    members first; otherwise two of them could form a majority and continue the old group.

    The recovered group has a new incarnation: it rejects members of the old one and ends all client sessions. If the
    group has an archive, the recovery fences it, and is rejected if the member lacks archived entries.

    Exit codes: 0 recovered, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook admin recover node-2/8123 --last-term 7 --last-index 5012 --node http://127.0.0.1:8444
    """
    name, _, id = survivor.rpartition("/")
    if not name or not id.isdecimal():
        raise typer.BadParameter(f"a member has the form NAME/ID, not {survivor!r}")

    async def job(client: AsyncClient) -> RecoveryResponse:
        return await client.recover(client.nodes[0], name, id, last_term, last_index, force=force)

    recovered = run(node, job, timeout=timeout, as_json=as_json)
    forced = f"\nforced, so reconcile the money: {recovered.forced}" if recovered.forced else ""
    print_result(recovered.model_dump(), f"incarnation: {recovered.incarnation}{forced}", as_json)
    if not as_json:
        typer.echo(_AFTER_RECOVERY, err=True)


def set_log_time_back(node: Nodes = DEFAULT_NODES, timeout: Timeout = 15.0, as_json: AsJson = False) -> None:
    """Set log time back to the members' clocks.

    Log time is the clock that decides when orders expire. If the clocks were ahead, it stands still until they reach it
    again. Orders that expired meanwhile stay cancelled. The command changes nothing if log time is not ahead, and is
    safe to repeat.

    Exit codes: 0 done, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook admin set-log-time-back --node http://127.0.0.1:8443
    """
    done = run(node, lambda client: client.set_log_time_back(), timeout=timeout, as_json=as_json)
    if as_json:
        print_json(done)
        return
    typer.echo(f"log time: {_date(done.log_time_ms)}, set back by {duration(done.set_back_ms)}")
    orders, first_ms = done.orders_with_expiry, done.first_expiry_ms
    first = f"; the first one expires at {_date(first_ms)}" if first_ms is not None else ""
    typer.echo(f"open orders with an expiry: {orders}{first}")


def _date(milliseconds: int) -> str:
    return datetime.fromtimestamp(milliseconds // 1000, UTC).isoformat()


def _one_or_all(pair: str | None, every: bool) -> None:
    if every == (pair is not None):
        raise typer.BadParameter("give either a pair or --all")
    if pair is not None and not is_pair_name(pair):
        raise typer.BadParameter(f"a pair has the form BASE/QUOTE, not {pair!r}")


def _print_executed(result: Result, done: str, as_json: bool) -> None:
    cancelled = sum(isinstance(event, Cancelled) for event in result.events)
    bound = "at least " if result.events_omitted else ""
    print_result(result, f"{done}; orders cancelled: {bound}{cancelled}" if cancelled else done, as_json)


admin = Subcommands(
    """Halt trading, set limits, change the members or the leader, or recover a group.

    These commands need the role admin.

    Example: orderbook admin halt ETH/USDC
    """,
    [
        with_credentials(command)
        for command in (
            halt, resume, suspend, reinstate, revoke, discount, configuration, mailboxes,
            members, transfer_leadership, snapshot, set_log_time_back, recover,
        )
    ],
    has_default=False,
)  # fmt: skip
