"""Planted bugs: small patches to the code under test, which the simulator must find.

They show that the checks can fail. Each one is a plausible mistake.
"""

from __future__ import annotations

import errno
import itertools
from collections.abc import Callable, Iterator
from contextlib import suppress
from dataclasses import replace
from typing import Any, NamedTuple

import msgpack
import pytest
from msgspec import structs

from orderbook.book import FEE_ACCOUNT, OrderBook
from orderbook.book.rules.accounts import change_balance
from orderbook.client.transport.feed import Feed
from orderbook.protocol.feed_frames import FeedRequest
from orderbook.server.feeds.publisher import Feeds, Subscription
from raftgroup.groups.admission.proposals import Proposals
from raftgroup.groups.leader.leader_clocks import LeaderClocks
from raftgroup.groups.leader.member_reports import MemberReports
from raftgroup.groups.lifecycle import lifecycle as group_membership
from raftgroup.groups.replica import log_verification
from raftgroup.groups.replica.reads import Reads
from raftgroup.groups.replica.replica import Replica
from raftgroup.groups.state import replicated as state
from raftgroup.groups.state.replicated import Applied, ReplicatedState
from raftgroup.network import peers
from raftgroup.network.admission import NameOwnership, why_refused
from raftgroup.raft import Configuration, Entry, membership
from raftgroup.raft.durability import Durability
from raftgroup.raft.election import Election
from raftgroup.raft.leader import Leader
from raftgroup.raft.quorum import JointQuorum
from raftgroup.sessions.envelope import EntryType, decode_entry
from raftgroup.sessions.errors import Unavailable
from raftgroup.sessions.idempotency_keys import IdempotencyKeys
from raftgroup.sessions.state import Sessions
from raftgroup.state_machine import ApplyContext
from raftgroup.storage import Identity, Recovered, Store, errors, records, snapshot_file, wal
from raftgroup.storage.segment import Header
from support.faults.disk import FaultyFile
from support.simulation import trading
from support.simulation.machine import ACCOUNTS, BOOK, REGISTERS, RegisterMachine
from support.simulation.runtime import EPOCH_MS
from support.simulation.schedule import COPY_SEEDS, Fault, draw_schedule
from support.simulation.world import World, draw_shape

Patch = pytest.MonkeyPatch


def count_the_leaders_own_unwritten_entry(patch: Patch) -> None:
    count = Leader._count_commit

    def count_commit(self: Leader) -> bool:
        self._progress[self._state.id].match = self._state.log.last_index
        return count(self)

    patch.setattr(Leader, "_count_commit", count_commit)


def vote_before_the_vote_is_written(patch: Patch) -> None:
    patch.setattr(Durability, "knows_vote", lambda self, term, vote: True)


def confirm_entries_before_they_are_written(patch: Patch) -> None:
    take = Durability.take_entries

    def take_entries(self: Durability) -> tuple[Entry, ...]:
        entries = take(self)
        self.stable = max(self.stable, self.handed)
        return entries

    patch.setattr(Durability, "take_entries", take_entries)


def lose_hard_state_at_a_restart(patch: Patch) -> None:
    take = Store.take_recovered

    def take_recovered(self: Store) -> Recovered:
        recovered = take(self)
        last = recovered.entries[-1][1] if recovered.entries else recovered.base[1]
        return recovered._replace(hard_state=(last, 0, 0))

    patch.setattr(Store, "take_recovered", take_recovered)


def forget_the_vote_when_a_segment_begins(patch: Patch) -> None:
    def header(identity: Identity, hard_state: tuple[int, int, int], *rest: Any) -> Header:
        return Header(identity, (hard_state[0], 0, hard_state[2]), *rest)

    patch.setattr(wal, "Header", header)


def come_back_under_the_old_id_without_a_disk(patch: Patch) -> None:
    def identity(name: str, member_id: int, *rest: Any) -> Identity:
        return Identity(name, int.from_bytes(name.encode(), "big"), *rest)

    patch.setattr(group_membership, "Identity", identity)


def let_log_time_go_back(patch: Patch) -> None:
    begin = ReplicatedState.begin

    def begin_at_its_stamp(self: ReplicatedState, *entry: Any) -> Applied:
        self.now_ms = 0
        return begin(self, *entry)

    patch.setattr(ReplicatedState, "begin", begin_at_its_stamp)


def vote_for_a_shorter_log(patch: Patch) -> None:
    patch.setattr(Election, "_may_support", lambda self, request: True)


def commit_an_old_term_by_counting(patch: Patch) -> None:
    def count_commit(self: Leader) -> bool:
        index = self._state.active.quorum.agreed(lambda voter: self._progress[voter].match)
        return self._state.log.commit_to(index)

    patch.setattr(Leader, "_count_commit", count_commit)


def answer_a_strong_read_without_a_quorum(patch: Patch) -> None:
    patch.setattr(Leader, "_confirm_reads", lambda self: self.reads.confirm(self.reads.round))


def answer_a_strong_read_from_what_is_here(patch: Patch) -> None:
    def start_round(self: Reads) -> None:
        reads, self._gathering = self._gathering, []
        for read in reads:
            read.done(None)

    patch.setattr(Reads, "start_round", start_round)


def change_members_without_a_joint_state(patch: Patch) -> None:
    plan = membership.plan

    def directly(*arguments: Any) -> Configuration:
        joint = plan(*arguments)
        return membership.leave_joint(joint) if joint.outgoing else joint

    patch.setattr(membership, "plan", directly)


def skip_the_sync(patch: Patch) -> None:
    patch.setattr(FaultyFile, "write_durable", lambda self, offset, data: self.write(offset, data))


def run_a_repeat_twice(patch: Patch) -> None:
    find_batch = Sessions.find_batch

    def run_again(self: Sessions, session: Any, first: int, *rest: Any) -> Any:
        return None if 1 <= first <= session.last else find_batch(self, session, first, *rest)

    patch.setattr(Sessions, "find_batch", run_again)


def forget_a_session_in_a_snapshot(patch: Patch) -> None:
    dump = Sessions.dump

    def dump_but_one(self: Sessions) -> Any:
        for number, row in enumerate(dump(self)):
            if number != 1:
                yield row

    patch.setattr(Sessions, "dump", dump_but_one)


def forget_results_in_a_snapshot(patch: Patch) -> None:
    patch.setattr(Sessions, "dump_kept", lambda self: iter(()))


def forget_idempotency_keys_in_a_snapshot(patch: Patch) -> None:
    patch.setattr(IdempotencyKeys, "dump", lambda self: iter(()))


def run_a_repeat_under_a_key_twice(patch: Patch) -> None:
    patch.setattr(IdempotencyKeys, "find", lambda self, principal, key, since_ms: None)


def forget_what_is_left_of_a_mass_cancel_in_a_snapshot(patch: Patch) -> None:
    dump = OrderBook.snapshot

    def dump_without_cancels(self: OrderBook) -> Iterator[bytes]:
        return (chunk for chunk in dump(self) if msgpack.unpackb(chunk)[0] != "c")

    patch.setattr(OrderBook, "snapshot", dump_without_cancels)
    patch.setattr(trading, "STEP", 1)  # mass cancels then take more entries


def say_unavailable_for_what_may_be_in_a_log(patch: Patch) -> None:
    def leader_changed(self: Proposals, leader: int) -> None:
        for pending in list(self._sent.values()):
            if pending.leader != leader:
                self._end(pending.number, Unavailable("no_leader"))

    patch.setattr(Proposals, "leader_changed", leader_changed)


def skip_the_sync_of_whole_files(patch: Patch) -> None:
    patch.setattr(FaultyFile, "sync", lambda self: None)


def accept_a_torn_record(patch: Patch) -> None:
    def crc_of_nothing(data: Any, crc: int = 0) -> int:
        return 0

    patch.setattr(records, "crc32", crc_of_nothing)


def accept_a_damaged_snapshot(patch: Patch) -> None:
    def crc_of_nothing(data: Any, crc: int = 0) -> int:
        return 0

    restore = ReplicatedState.restore

    def restore_what_can_be_read(self: ReplicatedState, chunks: Any) -> Iterator[None]:
        with suppress(ValueError):
            yield from restore(self, chunks)

    patch.setattr(snapshot_file, "crc32", crc_of_nothing)
    patch.setattr(ReplicatedState, "restore", restore_what_can_be_read)  # the second check, by the state hash


def let_a_learner_vote(patch: Patch) -> None:
    active_configuration = membership.active_configuration

    def with_learners(index: int, configuration: Configuration) -> Any:
        found = active_configuration(index, configuration)
        everyone = found.quorum.incoming + tuple(member.id for member in configuration.learners)
        quorum = JointQuorum(everyone, found.quorum.outgoing)
        return replace(found, quorum=quorum, voters=tuple(dict.fromkeys(everyone + quorum.outgoing)))

    patch.setattr(membership, "active_configuration", with_learners)


def lose_a_queue_place_in_a_snapshot(patch: Patch) -> None:
    dump = OrderBook.snapshot

    def dump_shuffled(self: OrderBook) -> Iterator[bytes]:
        for chunk in dump(self):
            letter, *rows = msgpack.unpackb(chunk)
            if letter == "o":
                places = [row[8] for row in rows]
                rows.reverse()
                rows = [[*row[:8], place, *row[9:]] for row, place in zip(rows, places, strict=True)]
            yield msgpack.packb([letter, *rows])

    patch.setattr(OrderBook, "snapshot", dump_shuffled)


def keep_the_holds_of_a_closed_session(patch: Patch) -> None:
    close = OrderBook.session_closed

    def close_without_accounts(self: OrderBook, context: ApplyContext, cancel: bool) -> Any:
        had_accounts, self._book.has_accounts = self._book.has_accounts, False
        events = close(self, context, cancel)
        self._book.has_accounts = had_accounts
        return events

    patch.setattr(OrderBook, "session_closed", close_without_accounts)


def credit_fees_to_the_wrong_account(patch: Patch) -> None:
    """All sums stay right, so the book's own check of its invariants cannot find this."""
    apply = OrderBook.apply

    def apply_and_divert(self: OrderBook, *batch: Any) -> Any:
        events, book = apply(self, *batch), self._book
        venue = book.trader_named(FEE_ACCOUNT)
        for asset in range(venue.count_assets()):
            fees, _ = venue.balance(asset)
            change_balance(book, book.trader_named(trading.TRADERS[0]), asset, fees, 0)
            change_balance(book, venue, asset, -fees, 0)
        return events

    patch.setattr(OrderBook, "apply", apply_and_divert)


def resume_one_event_late(patch: Patch) -> None:
    subscribe = Feeds.subscribe

    def subscribe_late(self: Feeds, connection: Any, request: FeedRequest) -> Subscription:
        subscription = subscribe(self, connection, request)
        index, ordinal = subscription.position
        if request.start is not None and index > 1:
            subscription.position = (index, ordinal + 1)
        return subscription

    patch.setattr(Feeds, "subscribe", subscribe_late)


def resume_one_entry_early(patch: Patch) -> None:
    subscribe = Feeds.subscribe

    def subscribe_early(self: Feeds, connection: Any, request: FeedRequest) -> Subscription:
        subscription = subscribe(self, connection, request)
        index, _ = subscription.position
        if request.start is not None and index > self.recent.first:
            subscription.position = (index - 1, 0)
        return subscription

    patch.setattr(Feeds, "subscribe", subscribe_early)
    patch.setattr(Feed, "_is_new", lambda self, sequence: True)


def raise_the_machines_version_before_all_know_it(patch: Patch) -> None:
    patch.setattr(MemberReports, "supported_version", lambda self, members, own, *rest: own)


def apply_by_the_rules_that_this_member_knows(patch: Patch) -> None:
    apply = RegisterMachine.apply

    def apply_newest(self: RegisterMachine, context: ApplyContext, body: bytes, count: int) -> Any:
        agreed, context.machine_version = context.machine_version, self.version
        try:
            return apply(self, context, body, count)
        finally:
            context.machine_version = agreed

    patch.setattr(RegisterMachine, "apply", apply_newest)


def keep_sessions_over_a_recovery(patch: Patch) -> None:
    patch.setitem(state._HANDLERS, EntryType.RECOVERY, lambda self, request: self._result())


def read_the_state_within_an_entry(patch: Patch) -> None:
    async def at_once(self: Replica) -> None:
        pass

    patch.setattr(Replica, "between_entries", at_once)


def number_the_events_of_each_request_from_zero(patch: Patch) -> None:
    record = ReplicatedState._record
    patch.setattr(ReplicatedState, "_record", lambda self, events: structs.replace(record(self, events), ordinal=0))


def take_part_with_an_old_disk(patch: Patch) -> None:
    patch.setattr(log_verification, "lacks_entries", lambda known, term, last_index: False)


def forget_acknowledgements_at_a_restart(patch: Patch) -> None:
    """Ignore the marks that a restarted member has in its log but hasn't applied yet."""
    patch.setattr(group_membership, "marks_in", lambda entries: {})


def verify_the_log_only_at_a_restart(patch: Patch) -> None:
    patch.setattr(log_verification.KnownLogs, "proof_of_loss", lambda self, logs: None)


def let_the_newest_process_take_the_name(patch: Patch) -> None:
    patch.setattr(peers, "why_refused", lambda new, live: why_refused(new, live._replace(answers=False)))


def own_the_name_at_the_first_connection(patch: Patch) -> None:
    connected = NameOwnership.connected
    patch.setattr(NameOwnership, "connected", lambda self, to_all: connected(self, True))


def believe_the_leaders_clock(patch: Patch) -> None:
    read = LeaderClocks.read
    patch.setattr(LeaderClocks, "read", lambda self, now: (self._wall_ms(), read(self, now)[1]))


def count_the_time_in_which_the_group_was_suspended(patch: Patch) -> None:
    patch.setattr(LeaderClocks, "_elapsed_at", lambda self, now: self._elapsed_ms + (now - self._ticked_at) * 1000)


def measure_durations_by_the_wall_clock(patch: Patch) -> None:
    patch.setattr(LeaderClocks, "_elapsed_at", lambda self, now: self._wall_ms() - EPOCH_MS)


def begin_elapsed_time_anew_with_each_leader(patch: Patch) -> None:
    tick = LeaderClocks.tick
    patch.setattr(LeaderClocks, "begin", lambda self, now, elapsed_ms: setattr(self, "_ticked_at", now))
    patch.setattr(LeaderClocks, "tick", lambda self, now, elapsed_ms, median_ms: tick(self, now, 0, median_ms))


def end_sessions_by_log_time(patch: Patch) -> None:
    begin = ReplicatedState.begin

    def begin_with_one_clock(self: ReplicatedState, index: int, payload: bytes) -> Applied:
        stamp_ms = decode_entry(payload).stamp
        return begin(self, index, payload[:9] + stamp_ms.to_bytes(8, "big") + payload[17:])

    patch.setattr(ReplicatedState, "begin", begin_with_one_clock)


def take_a_used_up_quota_for_a_broken_disk(patch: Patch) -> None:
    patch.delitem(errors._BY_NUMBER, errno.EDQUOT)


class Hunt(NamedTuple):
    """How to search for a bug: the first seed, faults to add, and changes to the shape of the worlds.

    To save time, ``first`` is the seed that last found the bug. If a change of the code shifts that run, the search
    goes on, and the test prints the new seed. Worlds have registers unless they need a book, so that a change of the
    book shifts few runs.
    """

    first: int
    often: tuple[str, ...] = ()
    shape: dict[str, Any] = {}  # noqa: RUF012 - never changed

    def worlds(self) -> Iterator[World]:
        seeds = (seed for seed in itertools.count(self.first) if (seed in COPY_SEEDS) == (self.first in COPY_SEEDS))
        for seed in itertools.islice(seeds, HUNTED_SEEDS):
            shape = draw_shape(seed)._replace(**{"workload": REGISTERS, **self.shape})
            faults = draw_schedule(seed, shape.seconds)
            for kind in self.often:
                faults += [Fault(at, kind, f"{seed} {kind} {at}") for at in range(2, int(shape.seconds), 2)]
            yield World(seed, faults, shape)


HUNTED_SEEDS = 500
VERSIONS = {"versions": True}
BOOKS = {"workload": BOOK, "clients": 6, "versions": False}
MONEY = BOOKS | {"workload": ACCOUNTS}

BUGS: dict[Callable[[Patch], None], Hunt] = {
    count_the_leaders_own_unwritten_entry: Hunt(0),
    vote_before_the_vote_is_written: Hunt(9, ("lose_power_in_an_election",)),
    confirm_entries_before_they_are_written: Hunt(0),
    lose_hard_state_at_a_restart: Hunt(6),
    forget_the_vote_when_a_segment_begins: Hunt(13),
    come_back_under_the_old_id_without_a_disk: Hunt(0),
    let_log_time_go_back: Hunt(1),
    vote_for_a_shorter_log: Hunt(29, ("block_one_way", "partition")),
    commit_an_old_term_by_counting: Hunt(7),
    answer_a_strong_read_without_a_quorum: Hunt(20, ("pause_the_leader",)),
    answer_a_strong_read_from_what_is_here: Hunt(7),
    change_members_without_a_joint_state: Hunt(1),
    skip_the_sync: Hunt(1),
    run_a_repeat_twice: Hunt(1),
    forget_a_session_in_a_snapshot: Hunt(1),
    forget_results_in_a_snapshot: Hunt(1),
    forget_idempotency_keys_in_a_snapshot: Hunt(1),
    run_a_repeat_under_a_key_twice: Hunt(1),
    forget_what_is_left_of_a_mass_cancel_in_a_snapshot: Hunt(38, ("lose_power_everywhere",), BOOKS),
    say_unavailable_for_what_may_be_in_a_log: Hunt(1),
    skip_the_sync_of_whole_files: Hunt(3),
    accept_a_torn_record: Hunt(0),
    accept_a_damaged_snapshot: Hunt(40, ("damage_a_snapshot",)),
    let_a_learner_vote: Hunt(40),
    lose_a_queue_place_in_a_snapshot: Hunt(6, shape=BOOKS),
    keep_the_holds_of_a_closed_session: Hunt(0, shape=MONEY),
    credit_fees_to_the_wrong_account: Hunt(0, shape=MONEY),
    resume_one_event_late: Hunt(7),
    resume_one_entry_early: Hunt(7),
    raise_the_machines_version_before_all_know_it: Hunt(0, shape=VERSIONS),
    apply_by_the_rules_that_this_member_knows: Hunt(0, shape=VERSIONS),
    keep_sessions_over_a_recovery: Hunt(0, ("partition", "lose_a_majority"), {"recovers": True, "clients": 6}),
    read_the_state_within_an_entry: Hunt(50, shape={"clients": 6}),
    number_the_events_of_each_request_from_zero: Hunt(0),
    take_part_with_an_old_disk: Hunt(0, ("put_an_old_disk_back",)),
    forget_acknowledgements_at_a_restart: Hunt(1, ("put_an_old_disk_back", "lose_power_everywhere")),
    verify_the_log_only_at_a_restart: Hunt(239),
    let_the_newest_process_take_the_name: Hunt(219),
    own_the_name_at_the_first_connection: Hunt(259),
    believe_the_leaders_clock: Hunt(2, ("jump_a_clock",)),
    count_the_time_in_which_the_group_was_suspended: Hunt(0, ("suspend_everything",)),
    measure_durations_by_the_wall_clock: Hunt(0, ("jump_all_clocks",)),
    begin_elapsed_time_anew_with_each_leader: Hunt(7),
    end_sessions_by_log_time: Hunt(0),
    take_a_used_up_quota_for_a_broken_disk: Hunt(1, ("refuse_growth",)),
}


def row_of(bug: Callable[[Patch], None]) -> str:
    """Return the bug's row in docs/design/testing.md."""
    hunt = BUGS[bug]
    worlds = []
    if hunt.shape.get("versions"):
        worlds.append("programs of two versions")
    if hunt.shape.get("recovers"):
        worlds.append("a majority that is lost")
    if hunt.shape.get("workload") is BOOK:
        worlds.append("order books with many clients")
    if hunt.shape.get("workload") is ACCOUNTS:
        worlds.append("accounts")
    if hunt.first in COPY_SEEDS:
        worlds.append("a copy of a member")
    if hunt.often:
        worlds.append("more of " + ", ".join(kind.replace("_", " ") for kind in hunt.often))
    return f"| {bug.__name__.replace('_', ' ')} | {'; '.join(worlds)} |"
