"""A data directory and its member id, from the start of the node until the member is closed, removed or recovered.

A node with an empty directory looks for a group (``bootstrap``). Then a ``Replica`` takes part in it. When the member
was removed, or the group was recovered from a lost majority, this membership ends. ``GroupMember`` then creates the
next one with the same channel.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable
from typing import Any, NamedTuple

from raftgroup.groups.frames import (
    Announce,
    Frame,
    FrameKind,
    LogEnd,
    LogEndWanted,
    MalformedFrame,
    MembersRejected,
    MembersWanted,
    unpack_frame,
)
from raftgroup.groups.identity import MAX_MEMBER_ID
from raftgroup.groups.lifecycle.bootstrap import BootstrapProtocol, View, pack_announcement, view_from_wire
from raftgroup.groups.lifecycle.recovery import Note, Superseded, recovered_entries
from raftgroup.groups.lifecycle.source import Source, adopt_first_snapshot, write_first_snapshot
from raftgroup.groups.options import ReplicaOptions
from raftgroup.groups.replica.log_verification import LogVerification, marks_in
from raftgroup.groups.replica.replica import Phase, Replica
from raftgroup.groups.replica.snapshots import ContradictoryData, meta_of, restored_state
from raftgroup.groups.state.replicated import ReplicatedState
from raftgroup.network.channel import Channel
from raftgroup.packing import check_decoder
from raftgroup.raft import (
    Configuration,
    Entry,
    HardState,
    Member,
    RaftConfig,
    RawNode,
    decode_configuration,
    encode_configuration,
)
from raftgroup.runtime import Runtime, Timer, Worker, run_on
from raftgroup.sessions.errors import MalformedPeer
from raftgroup.state_machine import ByteStateMachine
from raftgroup.storage import (
    FileSystem,
    Identity,
    Recovered,
    SnapshotInfo,
    Store,
    StoreOptions,
    ancestors,
    previous_incarnation,
)
from raftgroup.tracing import Tracer


class GroupSetup(NamedTuple):
    """The arguments of ``GroupMember.open``."""

    runtime: Runtime
    filesystem: FileSystem
    directory: str
    channel: Channel
    machine: ByteStateMachine
    group_id: bytes
    name: str
    options: ReplicaOptions
    store_options: StoreOptions
    on_failure: Callable[[BaseException], None]
    tracer: Tracer | None = None
    source: Source | None = None  # of the first state; not used by a node that knows the incarnation of its group
    has_operator: bool = True  # it chooses the survivor of a recovery, and configures the incarnation; see ``recovery``


class Membership:
    """One member id's participation in a group. Create it with ``enter``."""

    def __init__(self, setup: GroupSetup, store: Store, log_worker: Worker, identity: Identity) -> None:
        self.identity = identity
        self.store = store
        self.replica: Replica | None = None
        self.unassigned_nodes: dict[str, Member] = {}  # connected nodes without a group
        self.other_incarnations: set[str] = set()  # connected members of another group with the same key
        self.declarations: dict[str, int] = {}  # of connected members, by name; see ``View.declaration``
        self.frames_refused = 0
        self.log_ends: dict[str, tuple[int, int]] = {}  # name -> last term and index of a member's log, if asked for
        self.on_entered: Callable[[Replica], None] = lambda replica: None
        self.on_obsolete: Callable[[], None] = lambda: None
        self.superseded_by = b""  # the configured incarnation, if the directory belongs to an older one
        self._setup = setup
        self._runtime = setup.runtime
        self._log_worker = log_worker
        self._worker = setup.runtime.worker("group")
        self._bootstrap: BootstrapProtocol | None = None
        self._verification: LogVerification | None = None
        self._announcing: Timer | None = None
        self._entering: asyncio.Task[None] | None = None
        self._change_problem = ""  # why the leader has rejected the last MEMBERS_WANTED of this member
        self._ancestors: tuple[bytes, ...] = ()
        self._restarted = False  # the member id was read from the disk, which may be an old copy
        self._closed = False

    @classmethod
    async def enter(
        cls,
        setup: GroupSetup,
        on_entered: Callable[[Replica], None],
        on_obsolete: Callable[[], None],
        note: Note | None = None,
    ) -> Membership:
        """Open or create the data directory, and take part in the group.

        ``on_entered`` is called when there is a replica. ``on_obsolete`` is called when the data directory must be
        moved aside, because the group continues without it. The directory may belong to an older incarnation than the
        configured one. Then the group was recovered without this member. It doesn't take part, because the members of
        the old incarnation could form a majority. The directory becomes obsolete when a member of the configured
        incarnation is connected. ``note`` is the principal whose recovery this call completes.

        Raises DecoderDiffers, IncompatibleMachine, and what ``Store.open`` raises for a locked or damaged directory.
        """
        check_decoder()
        worker = setup.runtime.worker("log")
        store = await run_on(
            worker,
            lambda: Store.open(
                setup.filesystem,
                setup.directory,
                worker,
                setup.store_options,
                monotonic=setup.runtime.monotonic,
                on_failure=setup.on_failure,
            ),
        )
        recovered = store.take_recovered()
        identity = recovered.identity
        if identity is None:
            identity = Identity(setup.name, setup.runtime.random.randrange(1, MAX_MEMBER_ID), b"", b"")
            await run_on(worker, lambda: store.identify(identity))
        membership = cls(setup, store, worker, identity)
        membership.on_entered, membership.on_obsolete = on_entered, on_obsolete
        membership._restarted = recovered.identity is not None
        if not setup.has_operator:
            membership._ancestors = await run_on(worker, lambda: ancestors(setup.filesystem, setup.directory))
        if await membership._is_superseded():
            membership.superseded_by = setup.options.incarnation
            membership._ask_for_incarnations()
        elif identity.incarnation or recovered.snapshot is not None:
            try:
                await membership._start(recovered, note=note)
            except Exception:
                await membership.close()  # other code can then open the directory
                raise
        else:
            left = await run_on(worker, lambda: previous_incarnation(setup.filesystem, setup.directory))
            membership._find_group(setup.options.incarnation or left)
        channel = setup.channel
        channel.on_frame = membership._on_frame
        channel.on_connected = membership._on_connected
        channel.on_disconnected = membership._on_disconnected
        for peer in channel.peers():
            membership._on_connected(peer)
        return membership

    @property
    def waits_for(self) -> str:
        """What prevents this node from taking part, as a sentence for users. Empty while it takes part."""
        if self.replica is not None:
            return self._verification.waits_for if self._verification is not None else ""
        if self.superseded_by:
            return (
                f"the data directory belongs to incarnation {self.identity.incarnation.hex()}; waiting for a member "
                f"of the configured incarnation {self.superseded_by.hex()} to move the directory aside"
            )
        return self._bootstrap.waits_for if self._bootstrap is not None else "the group is being opened"

    @property
    def source(self) -> Source | None:
        return self._bootstrap.source if self._bootstrap is not None else None

    async def close(self) -> None:
        """Stop sending and answering. The directory can be opened again when this returns."""
        if self._closed:
            return
        self._closed = True
        if self._bootstrap is not None:
            self._bootstrap.stop()
        if self._setup.source is not None:
            self._setup.source.stop()
        if self._verification is not None:
            self._verification.stop()
        if self._announcing is not None:
            self._announcing.cancel()
        if self._entering is not None:
            self._entering.cancel()
        if self.replica is not None:
            self.replica.stop()
        await run_on(self._worker, lambda: None)  # a job of the cancelled task may still use the store
        self._worker.close()
        closed = asyncio.Event()
        self.store.close(closed.set)
        await closed.wait()
        self._log_worker.close()

    # --- entering -----------------------------------------------------------------------------------------------------

    def _find_group(self, given: bytes) -> None:
        """Start or join a group. ``given`` is its incarnation, if that was configured or the last directory had one."""
        options = self._setup.options
        self._bootstrap = BootstrapProtocol(
            self._runtime,
            self._setup.channel,
            self._setup.group_id,
            Member(self.identity.name, self.identity.member_id),
            options.initial_size,
            given,
            options.announce_every,
            self._found_group,
            None if given else self._setup.source,
        )
        self._bootstrap.start()

    def _found_group(self, incarnation: bytes, voters: tuple[Member, ...]) -> None:
        source = self._setup.source
        if voters and source is not None and source.state is not None and source.origin is not None:
            source.state.start_from(source.origin)
            self._entering = self._runtime.spawn(self._begin_with(source.state, voters), "start with a restored state")
        else:
            self._entering = self._runtime.spawn(self._begin(incarnation, voters), "enter the group")
        if source is not None:
            source.stop()

    async def _begin_with(self, state: ReplicatedState, voters: tuple[Member, ...]) -> None:
        configuration = encode_configuration(Configuration(voters))
        snapshot = await run_on(self._worker, lambda: write_first_snapshot(self.store, state, configuration))
        await self._start(Recovered(self.identity, (0, 0, 0), snapshot, [], None), state)
        for peer in self._setup.channel.peers():
            self._on_connected(peer)

    async def _begin(self, incarnation: bytes, voters: tuple[Member, ...]) -> None:
        configuration = encode_configuration(Configuration(voters))
        identity = self.identity._replace(incarnation=incarnation, configuration=configuration)
        await run_on(self._worker, lambda: self.store.identify(identity))
        self.identity = identity
        await self._start(Recovered(identity, (0, 0, 0), None, [], None, (0, 0)))
        for peer in self._setup.channel.peers():
            self._on_connected(peer)

    async def _state_of(self, snapshot: SnapshotInfo | None, state: ReplicatedState | None) -> ReplicatedState:
        """Read the snapshot unless its ``state`` is given. If it is the first one of a restore, complete the start."""
        setup = self._setup
        if snapshot is None:
            return ReplicatedState(setup.machine.fresh())
        state = state or await restored_state(self._worker, self.store, snapshot, setup.machine)
        if not self.identity.incarnation:
            own = self.identity._replace(configuration=encode_configuration(Configuration(())))
            self.identity = await adopt_first_snapshot(self.store, setup.group_id, own, snapshot, state.archive.origin)
        return state

    async def _start(
        self, recovered: Recovered, state: ReplicatedState | None = None, note: Note | None = None
    ) -> None:
        snapshot = recovered.snapshot
        state = await self._state_of(snapshot, state)
        configuration = decode_configuration((snapshot or self.identity).configuration)
        configuration_index = snapshot.configuration_index if snapshot is not None else 0
        entries = [Entry(*entry) for entry in recovered.entries]
        state.check_activations(entry.payload for entry in entries if entry.index > state.index)
        hard_state = HardState(*recovered.hard_state)
        missing = recovered_entries(self._setup.group_id, self.identity, hard_state, entries, snapshot, note)
        if missing:
            durable = asyncio.Event()
            self.store.write(None, missing, durable.set)
            await durable.wait()
            entries += missing
        try:
            node = RawNode(
                self._raft_config(),
                hard_state=hard_state,
                configuration=configuration,
                configuration_index=configuration_index,
                snapshot=meta_of(snapshot) if snapshot is not None else None,
                entries=entries,
                applied=state.index,
            )
        except ValueError as error:
            raise ContradictoryData(f"the log of {self._setup.directory}", error) from error
        logged_marks = await run_on(self._worker, lambda: marks_in(entries))
        self.replica = Replica(
            self._runtime,
            self.store,
            self._setup.channel,
            state,
            self._setup.options,
            self.identity,
            node,
            self._setup.on_failure,
            logged_marks,
            self._setup.tracer,
        )
        self._bootstrap = None
        if self._restarted and self._other_voters(node):
            self._verification = self._verify_log(self.replica)
        self.on_entered(self.replica)
        self.replica.start(verifying=self._verification is not None)
        self._announce_without_leader()
        if self._restarted and self._verification is None:  # the group may have members that this log doesn't name
            for peer in self._setup.channel.peers():
                self._setup.channel.send(peer, pack_announcement(self._view_for(peer)._replace(sees=())))

    def _other_voters(self, node: RawNode) -> set[str]:
        configuration = node.configuration
        return {member.name for member in (*configuration.voters, *configuration.outgoing)} - {self.identity.name}

    def _verify_log(self, replica: Replica) -> LogVerification:
        options = self._setup.options

        def take_part() -> None:
            replica.take_part()
            for peer in self._setup.channel.peers():
                self._announce(peer)

        return LogVerification(
            self._runtime,
            replica.node,
            self._other_voters(replica.node),
            options.election_ticks * options.tick,
            take_part,
            lambda: replica.withdraw(Phase.OUTDATED),
            self.on_obsolete,
        )

    def _raft_config(self) -> RaftConfig:
        options = self._setup.options
        return RaftConfig(
            id=self.identity.member_id,
            election_ticks=options.election_ticks,
            heartbeat_ticks=options.heartbeat_ticks,
            max_append_bytes=options.max_append_bytes,
            max_inflight_bytes=options.max_inflight_bytes,
            hold_commit=options.commit_hold > 0,
            draw=self._runtime.random.randrange,
        )

    # --- frames -------------------------------------------------------------------------------------------------------

    def _on_frame(self, peer: str, data: bytes) -> None:
        try:
            frame = unpack_frame(data)
            if frame is None or self._closed:
                return
            if self.superseded_by:
                self._on_frame_while_superseded(frame)
            elif self._bootstrap is not None:
                self._bootstrap.on_frame(peer, frame)
            elif type(frame) is Announce:
                self._on_announce(peer, frame.view)
            elif self.replica is None or not self._is_for_this_member(frame):
                self.frames_refused += 1
            elif type(frame) is LogEndWanted:
                node = self.replica.node
                self.replica.transport.send(frame.sender, FrameKind.LOG_END, node.last_term, node.last_index)
            elif type(frame) is LogEnd:
                self.log_ends[peer] = (frame.term, frame.index)
            elif type(frame) is MembersWanted:
                if problem := self._change_members(
                    self.replica, frame.voters, frame.learners, frame.configuration_index
                ):
                    self.replica.transport.send(frame.sender, FrameKind.MEMBERS_REJECTED, problem)
            elif type(frame) is MembersRejected:
                self._change_problem = frame.problem
            else:
                self.replica.on_frame(peer, frame)
        except (MalformedFrame, MalformedPeer, ValueError):
            self.frames_refused += 1
            if self.replica is not None:
                self.replica.statistics.frames_dropped += 1

    def ask_for_members(self, voters: list[str], learners: list[str]) -> str:
        """Ask the leader for the next step towards these members. Return why it has rejected the last one, or ""."""
        replica, problem, self._change_problem = self.replica, self._change_problem, ""
        if replica is None or not replica.leader:
            return "this member knows no leader; a majority of the voters must be connected"
        index = replica.node.configuration_index
        if replica.leads:
            return self._change_members(replica, voters, learners, index)
        replica.transport.send(replica.leader, FrameKind.MEMBERS_WANTED, voters, learners, index)
        return problem

    def _change_members(self, replica: Replica, voters: list[str], learners: list[str], index: int) -> str:
        if replica.phase is not Phase.MEMBER:
            return f"the leader is in the phase {replica.phase}"
        replica.wake()
        return replica.leadership.change_members(voters, learners, self.unassigned_nodes.values(), index)

    def _is_for_this_member(self, frame: Frame) -> bool:
        _, member_id, incarnation, _ = self.identity
        return frame.incarnation == incarnation and frame.receiver == member_id

    async def _is_superseded(self) -> bool:
        """Return whether the directory's incarnation is neither the configured one nor descends from it."""
        setup, given = self._setup, self._setup.options.incarnation
        if not self.identity.incarnation or given in (b"", self.identity.incarnation):
            return False
        return given not in await run_on(self._log_worker, lambda: ancestors(setup.filesystem, setup.directory))

    def _ask_for_incarnations(self) -> None:
        """Ask all peers for their incarnations, until one of them has the configured one."""
        self._announcing = self._runtime.call_later(self._setup.options.announce_every, self._ask_for_incarnations)
        for peer in self._setup.channel.peers():
            self._setup.channel.send(peer, pack_announcement(self._own_view()._replace(sees=())))

    def _on_frame_while_superseded(self, frame: Frame) -> None:
        if isinstance(frame, Announce) and view_from_wire(frame.view).incarnation == self.superseded_by:
            self.on_obsolete()
        else:
            self.frames_refused += 1

    def _on_announce(self, peer: str, fields: list[Any]) -> None:
        view, replica = view_from_wire(fields), self.replica
        self.declarations[peer] = view.declaration
        self.other_incarnations.discard(peer)
        if not view.incarnation:
            self.unassigned_nodes[peer] = view.member
            self._setup.channel.send(peer, pack_announcement(self._own_view()))
            if replica is not None:
                replica.leadership.replace_lost_member(view.member)
                replica.wake()
            return
        self.unassigned_nodes.pop(peer, None)
        if replica is not None and replica.phase is not Phase.STOPPED and self.identity.incarnation in view.ancestors:
            replica.fail(Superseded(peer, view.incarnation))
        same_group = replica if view.incarnation == self.identity.incarnation else None
        if same_group is not None:
            self._check_own_log(same_group, peer, view)
        elif replica is not None:
            self.other_incarnations.add(peer)
        if not view.sees:
            known_log = same_group.known_logs.of(view.member) if same_group is not None else None
            self._setup.channel.send(peer, pack_announcement(self._view_for(peer)._replace(known_log=known_log)))
        elif same_group is not None:
            same_group.notify_if_removed(peer, view.member)

    def _check_own_log(self, replica: Replica, peer: str, view: View) -> None:
        """Compare this member's log with what ``peer`` knows of it, whether or not this member has asked."""
        proof = replica.known_logs.proof_of_loss(view.logs_by_id)
        if proof is not None and self._verification is None:
            self._verification = self._verify_log(replica)
        known = view.known_log or proof
        if known is not None and self._verification is not None:
            self._verification.answered(peer, known)

    def _announce_without_leader(self) -> None:
        """Announce this member regularly while it has no leader, or waits to be replaced.

        The member may have been removed while it was down. The announcement prompts the current leader to notify it.
        """
        every = self._setup.options.announce_without_leader_every
        self._announcing = self._runtime.call_later(every, self._announce_without_leader)
        if self.replica is not None and (not self.replica.leader or self.replica.phase is Phase.OUTDATED):
            for peer in self._setup.channel.peers():
                self._announce(peer)

    def _announce(self, peer: str) -> None:
        """Send this member's identity. During log verification, also ask how far this member's log had reached."""
        view = self._view_for(peer)
        if self._verification is not None and self._verification.asks(peer):
            view = view._replace(sees=())
        self._setup.channel.send(peer, pack_announcement(view))

    def _view_for(self, peer: str) -> View:
        logs = self.replica.known_logs.of_name(peer) if self.replica is not None else ()
        return self._own_view()._replace(logs_by_id=logs)

    def _own_view(self) -> View:
        member = Member(self.identity.name, self.identity.member_id)
        first = decode_configuration(self.identity.configuration).voters if self.identity.configuration else ()
        view = View(member, self._setup.options.initial_size, self.identity.incarnation, first, (member,))
        replica = self.replica
        view = view._replace(declaration=replica.state.declaration_hash if replica else 0)
        origin = replica.state.archive.origin if replica else None
        if not self._setup.has_operator:
            earlier = (*self._ancestors, origin.incarnation) if origin else self._ancestors
            # A recovery that was interrupted leaves the present incarnation among the ancestors.
            view = view._replace(ancestors=tuple(each for each in earlier if each != view.incarnation))
        if replica and origin and replica.node.configuration_index == origin.index + 1:
            return view._replace(first_members=replica.node.configuration.voters, origin=origin)
        return view

    def _on_connected(self, peer: str) -> None:
        if self._bootstrap is not None:
            self._bootstrap.on_connected(peer)
        elif self.replica is not None:
            self.replica.peer_changed(peer)
            self._announce(peer)

    def _on_disconnected(self, peer: str) -> None:
        self.other_incarnations.discard(peer)
        self.declarations.pop(peer, None)
        self.unassigned_nodes.pop(peer, None)
        if self.replica is not None:
            self.replica.peer_lost(peer)
        if self._bootstrap is not None:
            self._bootstrap.on_disconnected(peer)
