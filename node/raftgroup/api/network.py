"""A process in a network: it connects to the other processes, joins groups, and exchanges streams with them."""

from __future__ import annotations

import logging
from collections.abc import Sequence
from contextlib import AsyncExitStack
from dataclasses import replace
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple, Protocol, Self, TypeVar, overload

from raftgroup.api.backups import BackupSource
from raftgroup.api.declaration import ADVICE
from raftgroup.api.diagnosis import explain_group, explain_rivals, explain_streams, report
from raftgroup.api.group import Group
from raftgroup.api.typed_machine import StateMachine, TypedMachine
from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.groups.frames import INCARNATION_BYTES
from raftgroup.groups.identity import group_id
from raftgroup.groups.lifecycle.lifecycle import GroupSetup
from raftgroup.groups.member import GroupMember
from raftgroup.groups.options import ReplicaOptions
from raftgroup.groups.replica.replica import Phase
from raftgroup.network.addresses import is_loopback
from raftgroup.network.discovery import Discovery
from raftgroup.network.peers import Peers
from raftgroup.network.tls import Tls, peer_contexts
from raftgroup.network.types import NetworkOptions
from raftgroup.sessions.errors import GroupError, IncompatibleMachine, MemberStopped
from raftgroup.state_machine import ApplyContext, ByteStateMachine, RawEvent
from raftgroup.storage import Disk, StoreOptions
from raftgroup.streams.broker import MAX_QUEUED_BYTES, TopicBroker, stream_channel_id
from raftgroup.streams.consumer import Consumer
from raftgroup.streams.producer import Producer
from raftgroup.tracing import Tracer

T = TypeVar("T")
C = TypeVar("C")
C_contra = TypeVar("C_contra", contravariant=True)
R_co = TypeVar("R_co", covariant=True)

UPGRADE_DELAY = 5.0  # seconds
_SAFE_KEY_BYTES = 16
_logger = logging.getLogger("raftgroup.network")


# With these protocols, a type checker derives the types of a Group from the methods of its machine.
class _Typed(Protocol[C_contra, R_co]):
    def apply(self, command: C_contra, context: ApplyContext, /) -> R_co: ...


class _OfBytes(Protocol[R_co]):
    def result(self, events: Sequence[tuple[tuple[int, int], RawEvent]], /) -> R_co: ...


class LocalPeer(NamedTuple):
    """The name of a member, and the host:port at which other members can reach it."""

    name: str
    address: str


class Streams:
    """Carries messages between the members of a network, whether or not they are in a group.

    The topic of a message is the name of its class, unless ``name`` is given. Both methods raise TypeError if the type
    can't be encoded.
    """

    def __init__(self, broker: TopicBroker) -> None:
        self._broker = broker

    def produce(self, message_type: type[T], name: str | None = None) -> Producer[T]:
        """Return a producer that sends to all consumers of the topic, on this member and on the connected ones."""
        return self._broker.produce(message_type, name)

    def consume(
        self, message_type: type[T], name: str | None = None, max_queued: int = MAX_QUEUED_BYTES
    ) -> Consumer[T]:
        """Return a consumer of all producers of the topic. It is disconnected if ``max_queued`` bytes are unread."""
        return self._broker.consume(message_type, name, max_queued)


class _Running(NamedTuple):
    runtime: AsyncioRuntime
    peers: Peers
    broker: TopicBroker | None  # None without a key


class Network:
    """A member of a network. It runs within ``async with Network("id", "data/alpha") as network``.

    Args:
        network_id: the name of the network. Only members with the same one connect.
        data_dir: the directory for the logs and snapshots of this member's groups. The first ``join`` creates it.
        name: identifies the member, and must stay the same after a restart; by default the last part of ``data_dir``.
        host, port: where it listens for other members. Port 0 selects a free one.
        advertise: the host:port at which other members can reach it, if that differs.
        stream_key: the secret that members need to exchange streams. It admits to no group. Without it, streams work
            only between members that use loopback addresses.
        tls: the files for mutual TLS. They are read and checked at once; a mistake raises ValueError.
        options: timeouts and limits of the connections.
        tracer: receives the spans of log entries.

    After an unexpected error, such as a failed disk, all groups and streams of the member stop and raise MemberStopped.
    ``failure`` is then this error. Acknowledged commands are in the log, so it is safe to start the member again.
    """

    def __init__(
        self,
        network_id: str,
        data_dir: str | Path,
        *,
        name: str | None = None,
        host: str = "127.0.0.1",
        port: int = 0,
        advertise: str | None = None,
        stream_key: bytes | str | None = None,
        tls: Tls | None = None,
        options: NetworkOptions | None = None,
        tracer: Tracer | None = None,
    ) -> None:
        self.failure: BaseException | None = None
        self._id = network_id
        self._data_dir = Path(data_dir).absolute()
        self._name = name or self._data_dir.name
        self._host, self._port, self._advertise = host, port, advertise
        self._is_local = is_loopback(host) and (advertise is None or is_loopback(advertise.rpartition(":")[0]))
        self._options = _with_tls(options or NetworkOptions(), tls)
        self._stream_key = None if stream_key is None else self._checked_key(stream_key, "stream_key")
        self._tracer = tracer
        self._parts: _Running | None = None
        self._members: dict[bytes, GroupMember] = {}  # by group id
        self._closing = AsyncExitStack()

    async def __aenter__(self) -> Self:
        """Listen for other members. Raises OSError if the port is in use."""
        if self._parts is not None:
            raise RuntimeError("this Network is already running")
        runtime = AsyncioRuntime(self._fail)
        peers = Peers(runtime, self._name, self._id, self._options)
        async with AsyncExitStack() as stack:
            stack.push_async_callback(peers.close)
            broker = self._new_broker(runtime, peers)
            if broker is not None:
                stack.callback(broker.close)
            await peers.start(self._host, self._port, self._advertise)
            stack.callback(runtime.spawn(report(partial(self._problems, peers)), "report problems").cancel)
            self._closing = stack.pop_all()
        self.failure, self._parts = None, _Running(runtime, peers, broker)
        return self

    def _new_broker(self, runtime: AsyncioRuntime, peers: Peers) -> TopicBroker | None:
        if self._stream_key is None and not self._is_local:
            return None
        key = self._stream_key or self._id.encode()
        channel = peers.channel(stream_channel_id(self._id), key, is_local=self._stream_key is None)
        return TopicBroker(runtime, channel, self._name)

    def _checked_key(self, key: bytes | str, what: str) -> bytes:
        secret = _secret(key)
        if len(secret) < _SAFE_KEY_BYTES and not self._is_local and self._options.server_tls is None:
            advice = "use the output of `openssl rand -hex 16`, or TLS"
            _logger.warning("%s is short, so a process that reaches this port can guess it; %s", what, advice)
        return secret

    def _problems(self, peers: Peers) -> dict[str, str]:
        problems = {
            f"{self._name} in {each.machine.signature!r}": each.explain() or explain_rivals(each)
            for each in self._members.values()
        }
        return {**problems, f"the streams of {self._name}": explain_streams(peers, stream_channel_id(self._id))}

    async def __aexit__(self, *_: object) -> None:
        """Close all groups, streams and connections."""
        self._parts = None
        await self._closing.aclose()

    @property
    def local(self) -> LocalPeer:
        """The name and the address of this member."""
        peers = self._running().peers
        return LocalPeer(peers.name, self._advertise or peers.address)

    @property
    def peers(self) -> tuple[str, ...]:
        """The names of the connected members."""
        return self._running().peers.connected()

    @property
    def discovery(self) -> Discovery:
        """Finds the other members. Give it the address of one with ``add`` or ``sync_with``."""
        return self._running().peers.discovery

    @property
    def streams(self) -> Streams:
        """Creates the producers and consumers of messages. Raises ValueError if this member needs a ``stream_key``."""
        if (broker := self._running().broker) is None:
            advice = "pass the same secret to all members that use streams, as Network(..., stream_key=...)"
            raise ValueError(f"other machines can reach {self._name}, so its streams need a key; {advice}")
        return Streams(broker)

    @overload
    async def join(
        self,
        machine: _Typed[C, T],
        *,
        key: bytes | str,
        initial_size: int | None = None,
        options: ReplicaOptions | None = None,
        storage: StoreOptions | None = None,
        restore: str | Path | None = None,
    ) -> Group[C, T]: ...

    @overload
    async def join(
        self,
        machine: _OfBytes[T],
        *,
        key: bytes | str,
        initial_size: int | None = None,
        options: ReplicaOptions | None = None,
        storage: StoreOptions | None = None,
        restore: str | Path | None = None,
    ) -> Group[Any, T]: ...

    async def join(
        self,
        machine: Any,
        *,
        key: bytes | str,
        initial_size: int | None = None,
        options: ReplicaOptions | None = None,
        storage: StoreOptions | None = None,
        restore: str | Path | None = None,
    ) -> Group[Any, Any]:
        """Join the group of the members with the same key and the same signature of their machine.

        The group isn't online yet when this returns; see ``Group.when``.

        Args:
            machine: a ``StateMachine`` or ``ByteStateMachine`` in its initial state. The group works on a copy.
            key: the secret that the members share. Like the signature, it selects the data, so it can't be changed.
            initial_size: the number of members that bootstrap the group, 1 to 99; by default that of ``options``, 3.
            options, storage: times, limits and sizes of this member.
            restore: a file of ``Group.backup``, with whose state a new group starts. All its first members need one. It
                has no effect if this member or a connected one already has a group.

        Raises TypeError for a mistake in the machine's class, ValueError for an invalid argument, IncompatibleMachine
        if the machine doesn't match the data, and StorageError if the data directory is in use or damaged, or if the
        backup can't be used.
        """
        runtime, peers, _ = self._running()
        options = _with_upgrade_delay(options or ReplicaOptions())
        replicated = _byte_machine(machine, options.accept_changes)
        secret = self._checked_key(key, f"the key of {replicated.signature!r}")
        if initial_size is not None:
            options = options._replace(initial_size=initial_size)
        if not 1 <= options.initial_size <= 99:
            raise ValueError(f"initial_size must be 1 to 99, not {options.initial_size}")
        if type(options.incarnation) is not bytes or len(options.incarnation) not in (0, INCARNATION_BYTES):
            raise ValueError(f"incarnation must be the 16 bytes that recover returns, not {options.incarnation!r:.80}")
        id = group_id(secret, replicated.signature)
        if id in self._members:
            raise ValueError(f"{self._name} has already joined the group of {replicated.signature!r} with this key")
        self._warn_of_other_groups(id, replicated.signature)
        setup = GroupSetup(
            runtime=runtime,
            filesystem=Disk(),
            directory=str(self._data_dir / "groups" / id.hex()),
            channel=peers.channel(id, secret),
            machine=replicated,
            group_id=id,
            name=self._name,
            options=options,
            store_options=storage or StoreOptions(),
            on_failure=self._fail,
            tracer=self._tracer,
            source=None if restore is None else BackupSource(runtime, Path(restore), replicated),
            has_operator=False,
        )
        member = await self._open(setup)
        member.explain = partial(explain_group, member, peers)
        return Group(member, partial(self._leave, member))

    def _warn_of_other_groups(self, id: bytes, signature: str) -> None:
        """Warn if a new group may be a mistake. It is allowed, because a member can belong to several groups."""
        stored = {path.name for path in self._data_dir.glob("groups/*")}
        if id.hex() not in stored and stored - {joined.hex() for joined in self._members}:
            _logger.warning(
                "%s starts %r with an empty state; %s has only data for other keys or signatures",
                self._name, signature, self._data_dir,
            )  # fmt: skip

    async def _open(self, setup: GroupSetup) -> GroupMember:
        try:
            member = self._members[setup.group_id] = await GroupMember.open(setup)
        except BaseException:
            setup.channel.close()
            raise
        self._closing.push_async_callback(self._leave, member)
        member.on_change.append(partial(self._check_state, member))
        if self.failure is not None:
            raise MemberStopped(self.failure)
        if isinstance(setup.source, BackupSource):
            await self._restore(member, setup.source)
        return member

    async def _restore(self, member: GroupMember, source: BackupSource) -> None:
        if member.source is None:
            _logger.warning("%s does not restore %s, because it has a group or an incarnation", self._name, source.path)
            return
        try:
            await source.read()
        except BaseException:
            await self._leave(member)
            raise

    async def _leave(self, member: GroupMember) -> None:
        try:
            if (error := await member.stop_with_snapshot()) is not None:
                _logger.warning("%s stops without a snapshot, and will apply its log again: %s", self._name, error)
        finally:
            await member.close()
            if self._members.get(member.setup.group_id) is member:
                del self._members[member.setup.group_id]
                member.setup.channel.close()

    def _running(self) -> _Running:
        if self._parts is None:
            raise RuntimeError("this Network is not running; use it within `async with Network(...) as network`")
        if self.failure is not None:
            raise MemberStopped(self.failure)
        return self._parts

    def _check_state(self, member: GroupMember) -> None:
        """Stop after a failed consistency check. The member would never answer again."""
        if member.replica is None or member.replica.phase not in (Phase.QUARANTINED, Phase.HALTED):
            return
        state = f"state of {member.machine.signature!r}"
        if member.is_readable:
            self._fail(GroupError(f"the {state} differs between members; apply must be deterministic"))
        else:
            self._fail(IncompatibleMachine(f"with this code, the log leads to another {state} than before; {ADVICE}"))

    def _fail(self, error: BaseException) -> None:
        if error is self.failure:  # a replica reports its error, and raises it again
            return
        _logger.critical("%s has stopped: %s", self._name, error, exc_info=error)
        if self.failure is not None or self._parts is None:
            return
        self.failure = error
        if self._parts.broker is not None:
            self._parts.broker.fail(error)
        for member in list(self._members.values()):
            member.fail(error)
            self._parts.runtime.spawn(self._leave(member), "close a stopped member")


def _with_tls(options: NetworkOptions, tls: Tls | None) -> NetworkOptions:
    if tls is None:
        return options
    if not isinstance(tls, Tls):
        raise TypeError(f'tls must be like Tls("member.crt", "member.key", "ca.crt"), not {tls!r:.80}')
    if options.server_tls or options.client_tls:
        raise ValueError("pass either tls, or server_tls and client_tls in the options")
    server, client = peer_contexts(tls)
    return replace(options, server_tls=server, client_tls=client)


def _secret(key: bytes | str) -> bytes:
    if not key:
        raise ValueError("a key must not be empty")
    return key.encode() if isinstance(key, str) else key


def _with_upgrade_delay(options: ReplicaOptions) -> ReplicaOptions:
    if options.upgrade_delay is None:
        return options._replace(upgrade_delay=UPGRADE_DELAY)
    if not 0 <= options.upgrade_delay <= 30 * 86_400:
        raise ValueError(f"upgrade_delay must be from 0 seconds to 30 days, not {options.upgrade_delay}")
    return options


def _byte_machine(machine: Any, accept_changes: bool) -> ByteStateMachine:
    """Return what the group replicates. Raises TypeError for mistakes that would otherwise stop the member later."""
    if isinstance(machine, type):
        raise TypeError(f"join needs an instance, not a class: pass {machine.__name__}(...)")
    name = type(machine).__qualname__
    if not isinstance(machine, StateMachine) and not hasattr(machine, "fresh"):
        raise TypeError(f"{name} must be a subclass of StateMachine or ByteStateMachine")
    if not isinstance(getattr(machine, "signature", None), str) or not machine.signature:
        raise TypeError(f'{name} needs a signature that identifies its kind, for example: signature = "{name.lower()}"')
    replicated: ByteStateMachine = (
        TypedMachine(machine, accept_changes) if isinstance(machine, StateMachine) else machine
    )
    return replicated.fresh()
