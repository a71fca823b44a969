"""A new group that starts with the state of another group: a restore, or the promotion of a standby.

Each node gets a state from its ``Source`` and announces the ``Origin`` of this state. The nodes with the newest origin
start the group (``bootstrap.decide``). Each of them

1. writes the state as a snapshot that contains the first configuration. The snapshot has the index after the origin;
2. restarts its log after the snapshot, and writes the incarnation, which it derives from the snapshot.

After a crash before the end of step 1, the node is still empty. After a later one, the next start repeats step 2.

The other nodes join without a configuration. They vote, but can't become the leader before they have received the
snapshot. The first request in the log is RESTORED, which ends the sessions of the other group.
"""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Mapping
from typing import Protocol

from raftgroup.groups.identity import MAX_MEMBER_ID, first_incarnation
from raftgroup.groups.replica.snapshots import ContradictoryData
from raftgroup.groups.state.archive_state import Origin, Promotion
from raftgroup.groups.state.replicated import ReplicatedState
from raftgroup.raft import Configuration, Member, decode_configuration, encode_configuration
from raftgroup.runtime import Runtime
from raftgroup.storage import FileSystem, Identity, SnapshotInfo, Store, StoreOptions

FIRST_TERM = 1


class Source(Protocol):
    """Provides the first state of a group. ``archive.source`` implements it."""

    origin: Origin | None  # set at most once; ``state`` doesn't change any more
    is_standby: bool
    refusal: Exception | None  # why the last promotion has failed; the node is still a standby
    successor: str  # names the new group before it has an incarnation; empty until all its nodes are connected

    @property
    def state(self) -> ReplicatedState | None:
        """None until it is complete; a standby then keeps applying entries to it."""
        ...

    @property
    def waits_for(self) -> str:
        """Why there is no origin yet, as a sentence for users."""
        ...

    def start(self, on_origin: Callable[[], None]) -> None: ...

    def promote(self, promotion: Promotion) -> None:
        """Make a standby take over, and set its origin or its refusal. Until then, further calls have no effect."""
        ...

    def stop(self) -> None:
        """Stop for good, and release the state."""
        ...


def write_first_snapshot(store: Store, state: ReplicatedState, configuration: bytes) -> SnapshotInfo:
    """Do step 1 with a state that nothing else uses. Blocks."""
    writer = store.snapshot_writer(state.index, FIRST_TERM, configuration, state.index)
    for chunk in state.snapshot():
        writer.write(chunk)
    writer.commit()
    return store.snapshot_committed(state.index)


async def adopt_first_snapshot(
    store: Store, group: bytes, identity: Identity, snapshot: SnapshotInfo, origin: Origin | None
) -> Identity:
    """Do step 2, and return the new identity when it is durable. Raises ContradictoryData.

    ``identity`` must contain no voters, because these would be the configuration of an empty state.
    """
    if origin is None or snapshot.index != origin.index + 1:
        raise ContradictoryData(f"the snapshot {snapshot.name}", ValueError("the log belongs to no group"))
    voters = decode_configuration(snapshot.configuration).voters
    identity = identity._replace(incarnation=first_incarnation(group, voters, origin))
    durable = asyncio.Event()
    store.reset_to_snapshot(snapshot, (0, 0, 0), lambda: None)
    store.change_identity(identity, (0, 0, 0), durable.set)
    await durable.wait()
    return identity


async def prepare_directories(
    runtime: Runtime, filesystem: FileSystem, directories: Mapping[str, str], state: ReplicatedState, origin: Origin
) -> None:
    """Do step 1 for all members of a new group, before they run. ``directories`` are empty, by member name. Blocks."""
    voters = tuple(Member(name, runtime.random.randrange(1, MAX_MEMBER_ID)) for name in sorted(directories))
    state.start_from(origin)
    worker = runtime.worker("log")
    for name, id in voters:
        store = Store.open(  # blocking calls raise their errors, so ``on_failure`` is never called
            filesystem,
            directories[name],
            worker,
            StoreOptions(),
            monotonic=runtime.monotonic,
            on_failure=lambda _: None,
        )
        store.identify(Identity(name, id, b"", b""))
        write_first_snapshot(store, state, encode_configuration(Configuration(voters)))
        closed = asyncio.Event()
        store.close(closed.set)
        await closed.wait()
    worker.close()
