"""A running group's right to write at a URL: it claims the URL, opens a branch there, and obeys its fence.

The URL is replicated state, so all members write at the same one, whatever their configuration says.

=====================================  ==============================================================================
state                                  what a member does
=====================================  ==============================================================================
no URL, or not the configured one      claims the configured URL, which must be unused (``Claimed``)
a second URL is claimed                fences the present branch with the name of the new URL (``Left``)
the branch is not of its incarnation   fences that branch, unless a recovery has done so, and opens one (``Opened``)
its branch has a fence                 demotes the group
its branch has another history         demotes the group (``continuity``)
=====================================  ==============================================================================

Each step can be repeated, by any member. During a rolling update, one with the old credentials can leave the old URL.
"""

from __future__ import annotations

import asyncio
from functools import partial

import msgpack
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey
from msgspec.structs import replace

from raftgroup.archive.bucket import ArchiveError, Bucket, Reason
from raftgroup.archive.continuity import Diverged, record_cut, require_continuation
from raftgroup.archive.fences import Fence, Fenced, claim, create_fence, read_fence, succeed
from raftgroup.archive.objects import CutName, Damaged, Log, branch_name, encode, public_key_of
from raftgroup.archive.reader import Archive, incarnations_in
from raftgroup.archive.takeover import refuse_if_copy
from raftgroup.groups.lifecycle.recovery import RecoveryRefused
from raftgroup.groups.member import GroupMember
from raftgroup.groups.replica.replica import Replica
from raftgroup.groups.state.archive_state import ArchiveState, Branch, Change, Claimed, Cut, Left, Opened, encode_record
from raftgroup.roles import Role
from raftgroup.sessions.envelope import EntryType, Request
from raftgroup.sessions.errors import GroupError, RequestRejected
from raftgroup.sessions.state import Outcome, Result
from raftgroup.storage import StorageError

READ_SECONDS = 5.0


class Ownership:
    """``bucket`` and ``key`` are those that this member was configured with. Methods raise ArchiveError, GroupError."""

    def __init__(self, group: GroupMember, bucket: Bucket, key: Ed25519PrivateKey) -> None:
        self.public_key = public_key_of(key)
        self._group = group
        self._bucket = bucket
        self._key = key
        self._archive = Archive(bucket, [self.public_key])
        self._recorded: tuple[Branch | None, int] = (None, 0)  # the cuts up to this index are in this branch
        self._unrecorded_cut = 0  # the last cut whose name a damaged object has taken

    def archive_of(self, branch: Branch) -> Archive:
        """Return the archive that contains a branch."""
        if (self._archive.bucket.url, self._archive.keys) != (branch.url, [branch.public_key]):
            self._archive = Archive(self._bucket.at(branch.url), [branch.public_key])
        return self._archive

    def writable_branch(self, replica: Replica) -> Branch | None:
        """Return the branch of the group if this member has the key to write its objects."""
        branch = present_branch(replica)
        return branch if branch is not None and branch.public_key == self.public_key else None

    def has_work(self, replica: Replica) -> bool:
        """Return whether ``advance`` has something to do or to report."""
        archive, branch = replica.state.archive, self.writable_branch(replica)
        if archive.is_fenced:
            return False
        return branch is None or branch.url != self._bucket.url or archive.next_branch is not None

    async def advance(self, replica: Replica) -> None:
        """Do the next step of the table."""
        await _catch_up(replica)
        archive, branch = replica.state.archive, replica.state.archive.branch
        if archive.is_copy:
            raise ArchiveError(Reason.FOREIGN, "this group is a copy for inspection, and can't have an archive")
        if branch is None:
            await self._claim(replica, None)
        elif not _is_open(replica, branch):
            await self._open(replica, branch)
        elif archive.next_branch is not None:
            await self._leave(replica, branch, archive.next_branch)
        elif branch.url != self._bucket.url:
            await self._claim(replica, branch)
        else:
            self._require_key(branch)

    async def _claim(self, replica: Replica, old: Branch | None) -> None:
        bucket = self._bucket
        if (old is not None or replica.state.archive.abandoned_cut) and await incarnations_in(bucket):
            # If these volumes are from before a move, the archive of this very group may continue there.
            await self.stop_if_diverged(replica, Branch(_own(replica), bucket.url, self.public_key))
            raise ArchiveError(
                Reason.FOREIGN,
                f"the archive can't move to {bucket.url}, which is not empty. If this group was started from a backup "
                "of its volumes, replace it with a new group that is restored from there. Otherwise use an unused URL",
            )
        new = Branch(await claim(bucket, _own(replica), await self._predecessors(replica)), bucket.url, self.public_key)
        if old is not None:
            new = replace(new, parent_url=old.url, parent_key=old.public_key, has_moved=True)
        await change(replica, Claimed(new))

    async def _leave(self, replica: Replica, branch: Branch, following: Branch) -> None:
        bucket, own = self.archive_of(branch).bucket, Fence(following.incarnation, following.url)
        await self.stop_if_diverged(replica, branch)  # a copy must not fence the living group
        if (found := await create_fence(bucket, branch.number, own)) != own:
            raise await _demote(replica, Fenced(bucket, branch.number, found))
        await self.stop_if_diverged(replica, branch)  # as a takeover does, read to the end after the fence
        await change(replica, Left(branch.url))

    async def _open(self, replica: Replica, old: Branch) -> None:
        if old.url == self._bucket.url:  # otherwise the branch is needed only to leave the URL
            self._require_key(old)
        own, bucket = _own(replica), self.archive_of(old).bucket
        predecessors = await self._predecessors(replica)
        if not old.number:
            await claim(bucket, old.incarnation, (own, *predecessors))  # a forced takeover may not have done it
        try:
            number = await succeed(bucket, old.number, own, predecessors)
        except Fenced as fenced:
            # After two recoveries, only the survivor can tell a fence of the first one from that of a rival.
            if fenced.fence.url != bucket.url or await self._ancestors():
                await _demote(replica, fenced)
            raise
        branch = replace(old, incarnation=own, number=number)
        if old.number:
            shared = replica.state.archive.position.index
            branch = Branch(own, old.url, old.public_key, number, old.incarnation, shared)
        branch = replace(branch, store=await bucket.store())
        if branch.public_key == self.public_key:
            await self._write_record(branch)
        await change(replica, Opened(branch))

    async def repair(self, replica: Replica, branch: Branch) -> None:
        """Write the record of the branch again if it is lost, and the claim if all objects at its URL were deleted."""
        bucket, name = self.archive_of(branch).bucket, branch_name(branch.incarnation)
        if not await bucket.exists(name):
            if branch.incarnation not in await incarnations_in(bucket):
                await claim(bucket, branch.incarnation, await self._predecessors(replica))
            await self._write_record(branch)

    async def _write_record(self, branch: Branch) -> None:
        """Raises Damaged if an invalid object has taken the name. It could hide the branch from readers."""
        archive, name = self.archive_of(branch), branch_name(branch.incarnation)
        if not await archive.bucket.create(name, encode(name, branch, self._key)):
            await archive.read(name, Branch)

    async def obey_fence(self, replica: Replica, branch: Branch) -> None:
        """If the branch has a fence, raise Fenced. Demote the group, unless it has left the URL itself."""
        bucket = self.archive_of(branch).bucket
        if (found := await read_fence(bucket, branch.number)) is None:
            return
        fenced = Fenced(bucket, branch.number, found)
        if await _is_leaving(replica, branch, found):
            raise GroupError(str(fenced))
        raise await _demote(replica, fenced)

    async def stop_if_diverged(self, replica: Replica, branch: Branch) -> None:
        """If the branch has entries that the log of the group lacks, demote the group, and raise Diverged."""
        try:
            await self._require_continuation(replica, branch)
        except Diverged as diverged:
            await _demote(replica, diverged)
            raise

    async def _require_continuation(self, replica: Replica, branch: Branch) -> None:
        await require_continuation(self.archive_of(branch), branch.incarnation, partial(_catch_up, replica))

    async def record_cuts(self, replica: Replica, branch: Branch, state: ArchiveState) -> None:
        """Record the waiting cuts of ``state`` in their order, or demote the group if another history was first."""
        archive, after = self.archive_of(branch), state.settled_cut
        for cut in state.cuts:
            if self._recorded[0] != branch or self._recorded[1] < cut.index:
                try:
                    await record_cut(archive, CutName(after, branch.incarnation), cut, self._key)
                except Diverged as diverged:
                    await _demote(replica, diverged)
                    raise
                except Damaged:
                    await self.stop_if_diverged(replica, branch)
                    self._unrecorded_cut = cut.index
                self._recorded = (branch, cut.index)
            after = cut.index

    async def check_before_report(self, replica: Replica, branch: Branch) -> None:
        """Raise unless the group may report an object that it has stored.

        If a cut could not be recorded, a copy of the group may have stored its own object at the same time. Both look
        after they have written, so at least one of them finds the other.
        """
        await self.obey_fence(replica, branch)
        if self._unrecorded_cut > replica.state.archive.settled_cut:
            await self.stop_if_diverged(replica, branch)

    async def undemote(self, replica: Replica, principal: str, issued: int) -> None:
        """Let a demoted group execute commands again. Raises Fenced and Diverged while their causes last."""
        await _catch_up(replica)
        branch = replica.state.archive.branch
        if branch is not None and _is_open(replica, branch):  # otherwise the opening looks for the fence
            bucket = self.archive_of(branch).bucket
            found = await read_fence(bucket, branch.number)
            if found is not None and not await _is_leaving(replica, branch, found):
                raise Fenced(bucket, branch.number, found, "; delete it only if this successor has never started")
            await self._require_continuation(replica, branch)
        await propose(replica, EntryType.UNDEMOTE, b"", principal, issued)

    async def fence_for_recovery(self, replica: Replica, successor: bytes, force: bool) -> str:
        """Fence the archive, and check that this member's log contains its last entry. Raises RecoveryRefused.

        With ``force``, return what has failed instead. The fence of another successor is always obeyed.
        """
        own, branch = _own(replica), replica.state.archive.branch
        try:
            predecessors = (own, *await self._predecessors(replica))
            if branch is None:
                branch = Branch(own, self._bucket.url, self.public_key)
            archive = self.archive_of(branch)
            if not force:
                await _require_whole_archive(archive, replica)  # so that most refusals leave no fence behind
            if not branch.number:
                await claim(archive.bucket, successor.hex(), predecessors)
            await succeed(archive.bucket, branch.number, successor.hex(), predecessors)
            await _require_whole_archive(archive, replica)
        except Fenced as fenced:
            raise RecoveryRefused(f"{fenced}; use this successor, or supersede it with a restore") from fenced
        except ArchiveError as error:
            if not force:
                advice = "restore from the archive instead, or force the recovery and reconcile afterwards"
                raise RecoveryRefused(f"{error}; {advice}") from error
            return str(error)
        return ""

    def _require_key(self, branch: Branch) -> None:
        if branch.public_key != self.public_key:
            keys = f"{branch.url} has the public key {branch.public_key}, but this member has {self.public_key}"
            raise ArchiveError(Reason.WRONG_KEY, f"{keys}; a new key needs a new URL")

    async def _predecessors(self, replica: Replica) -> list[str]:
        """Return the earlier names of this group in claims and fences, as far as this member knows them."""
        archive = replica.state.archive
        takeover = archive.origin.takeover if archive.origin is not None else None
        branches = (archive.branch, takeover.branch if takeover is not None else None)
        return [*(branch.incarnation for branch in branches if branch is not None), *await self._ancestors()]

    async def _ancestors(self) -> list[str]:
        try:
            return [ancestor.hex() for ancestor in await self._group.ancestors()]
        except (OSError, StorageError) as error:
            raise ArchiveError(Reason.UNAVAILABLE, f"can't read the data directory: {error}") from error


async def abandon(replica: Replica, url: str, principal: str, issued: int = 0) -> None:
    """Leave the URL ``url`` without a fence, for a new URL or for none. Raises GroupError.

    A takeover from this URL would lack all later entries, and would not stop the group.
    """
    await propose(replica, EntryType.ARCHIVE_CHANGED, encode_record(Left(url, is_forced=True)), principal, issued)


async def change(replica: Replica, record: Change) -> None:
    await propose(replica, EntryType.ARCHIVE_CHANGED, encode_record(record))


async def propose(replica: Replica, kind: EntryType, body: bytes = b"", principal: str = "", issued: int = 0) -> int:
    """Append an entry, and return its index when it is applied here. Raises GroupError.

    ``issued`` is that of the principal's credential; see ``Request``.
    """
    future: asyncio.Future[int | GroupError] = asyncio.get_running_loop().create_future()

    def done(result: Result | None, error: GroupError | None) -> None:
        if result is not None and result.outcome is Outcome.REVOKED:
            result, error = None, RequestRejected(Outcome.REVOKED)
        if not future.done():
            future.set_result(result.log_index if result is not None else error or GroupError())

    replica.submit(principal, Role.ADMIN, Request(kind, body, issued=issued), done)
    answer = await future
    if isinstance(answer, GroupError):
        raise answer
    return answer


def present_branch(replica: Replica) -> Branch | None:
    """Return the branch of the group, unless it is not open yet, or the group is fenced."""
    archive, branch = replica.state.archive, replica.state.archive.branch
    return branch if branch is not None and _is_open(replica, branch) and not archive.is_fenced else None


async def _catch_up(replica: Replica) -> ArchiveState:
    """Wait until this member has applied all that is committed now, and return the state of the archive then."""
    future: asyncio.Future[GroupError | None] = asyncio.get_running_loop().create_future()
    replica.read(lambda error: None if future.done() else future.set_result(error), READ_SECONDS)
    if (error := await future) is not None:
        raise error
    return replica.state.archive


async def _is_leaving(replica: Replica, branch: Branch, fence: Fence) -> bool:
    """Return whether the group has left ``branch``, or has written its ``fence`` itself to move to another URL."""
    archive = await _catch_up(replica)
    following = archive.next_branch
    return archive.branch != branch or (following is not None and fence == Fence(following.incarnation, following.url))


async def _demote(replica: Replica, cause: ArchiveError) -> ArchiveError:
    await propose(replica, EntryType.DEMOTE, msgpack.packb(str(cause)))
    return cause


async def _require_whole_archive(archive: Archive, replica: Replica) -> None:
    """Raise ArchiveError unless the log of this member contains the last entry of the archive.

    The contents are compared, because a log from a restored volume can have another entry with this index and term.
    A replica of the bucket does not count, because the other members neither write to it nor see its fence.
    """
    await refuse_if_copy(archive)
    try:
        logs = (await archive.catalog()).logs
    except ArchiveError as error:
        if error.reason is Reason.EMPTY:
            return
        raise
    if (own := _own(replica)) in archive.ignored:
        raise ArchiveError(Reason.DAMAGED, f"the branch {own} of the archive is damaged")
    if not logs or (last := logs[-1]).last <= replica.state.archive.settled_cut:
        return
    log = await archive.read(last, Log)
    entry, cut = log.entries[-1], Cut(last.last, last.time_ms, log.state_hash)
    if replica.node.entry_at(last.last) != entry and cut not in replica.state.archive.cuts:
        message = f"the archive ends at term {entry.term}, index {last.last}, which the log of this member lacks"
        raise ArchiveError(Reason.OUT_OF_RANGE, message)


def _own(replica: Replica) -> str:
    return replica.identity.incarnation.hex()


def _is_open(replica: Replica, branch: Branch) -> bool:
    return branch.number > 0 and branch.incarnation == _own(replica)
