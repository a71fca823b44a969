"""A replicated job queue."""

from dataclasses import dataclass, field
from typing import Any, Generic, NamedTuple, TypeVar

from sortedcontainers import SortedList

from raftgroup import ApplyContext, Group, Network, StateMachine
from raftgroup.collections.leases import AvailableAt, Busy, execute_when_available, milliseconds, next_number

T = TypeVar("T")


@dataclass(frozen=True)
class Job(Generic[T]):
    """An item that a worker has taken. ``attempt`` is 1 the first time, and grows each time that it is taken again."""

    id: int
    item: T
    attempt: int


class QueueSize(NamedTuple):
    """The numbers of jobs. A job with an expired lease counts as ``leased`` until the next command."""

    ready: int
    leased: int


@dataclass(frozen=True)
class Enqueue(Generic[T]):
    item: T
    priority: int


@dataclass(frozen=True)
class Take:
    lease_ms: int


@dataclass(frozen=True)
class Acknowledge:
    id: int
    attempt: int


@dataclass(frozen=True)
class Renew:
    id: int
    attempt: int
    lease_ms: int  # 0 releases the job


@dataclass
class Stored(Generic[T]):
    item: T
    priority: int
    attempt: int = 0
    deadline_ms: int | None = None  # None while it is ready


@dataclass
class Jobs(Generic[T]):
    """The state of a queue. Each job is either in ``ready`` or in ``leased``."""

    last_id: int = 0
    by_id: dict[int, Stored[T]] = field(default_factory=dict)
    ready: SortedList[tuple[int, int]] = field(default_factory=SortedList)  # (-priority, id)
    leased: SortedList[tuple[int, int]] = field(default_factory=SortedList)  # (deadline, id)

    def expire(self, now_ms: int) -> None:
        while self.leased and self.leased[0][0] <= now_ms:
            _, id = self.leased.pop(0)
            self.by_id[id].deadline_ms = None
            self.ready.add((-self.by_id[id].priority, id))

    def enqueue(self, command: Enqueue[T], context: ApplyContext) -> int:
        self.last_id = next_number(self.last_id, context)
        self.by_id[self.last_id] = Stored(command.item, command.priority)
        self.ready.add((-command.priority, self.last_id))
        return self.last_id

    def take(self, command: Take, now_ms: int) -> Job[T] | Busy:
        if not self.ready:
            return Busy(now_ms, self.available_at())
        _, id = self.ready.pop(0)
        job = self.by_id[id]
        job.attempt += 1
        self._lease(id, now_ms + command.lease_ms)
        return Job(id, job.item, job.attempt)

    def change_lease(self, command: Acknowledge | Renew, now_ms: int) -> bool:
        job = self.by_id.get(command.id)
        if job is None or job.attempt != command.attempt or job.deadline_ms is None:
            return False
        self.leased.remove((job.deadline_ms, command.id))
        if isinstance(command, Acknowledge):
            del self.by_id[command.id]
        else:
            self._lease(command.id, now_ms + command.lease_ms)
            self.expire(now_ms)
        return True

    def _lease(self, id: int, deadline_ms: int) -> None:
        self.by_id[id].deadline_ms = deadline_ms
        self.leased.add((deadline_ms, id))

    def available_at(self) -> int | None:
        return 0 if self.ready else self.leased[0][0] if self.leased else None


def queue_machine(name: str, item_type: Any) -> StateMachine:
    """Return the machine of a queue. Its class is defined here, because the annotations contain ``item_type``."""

    class QueueMachine(StateMachine):
        signature = f"queue {name}"
        state: Jobs[item_type]

        def __init__(self) -> None:
            self.state = Jobs()

        def apply(
            self, command: Enqueue[item_type] | Take | Acknowledge | Renew, context: ApplyContext
        ) -> int | Job[item_type] | Busy | bool:
            self.state.expire(context.elapsed_ms)
            match command:
                case Enqueue():
                    return self.state.enqueue(command, context)
                case Take():
                    return self.state.take(command, context.elapsed_ms)
                case _:
                    return self.state.change_lease(command, context.elapsed_ms)

        def query(self, query: AvailableAt | None) -> int | QueueSize | None:
            if isinstance(query, AvailableAt):
                return self.state.available_at()
            return QueueSize(len(self.state.ready), len(self.state.leased))

    return QueueMachine()


class Queue(Generic[T]):
    """Jobs with priorities. A job stays in the queue until a worker acknowledges it, so it runs at least once.

    Leases are in seconds. The methods raise the errors of ``Group.execute`` and ``Group.query``.
    """

    group: Group[Any, Any]

    def __init__(self, group: Group[Any, Any]) -> None:
        self.group = group

    @staticmethod
    async def join(network: Network, name: str, item_type: type[T], *, key: bytes | str, **options: Any) -> "Queue[T]":
        """Join the queue with this name. ``key`` and ``options`` are the arguments of ``Network.join``."""
        return Queue(await network.join(queue_machine(name, item_type), key=key, **options))

    async def put(self, item: T, priority: int = 0) -> int:
        """Add a job, and return its id. The highest priority is taken first, and within it the oldest job."""
        return int(await self.group.execute(Enqueue(item, priority)))

    async def take(self, lease: float = 30.0, *, timeout: float | None = None) -> Job[T]:
        """Wait for a job, and reserve it for ``lease`` seconds. Raises TimeoutError if none is ready in time."""
        job: Job[T]
        job, _ = await execute_when_available(self.group, Take(milliseconds(lease)), AvailableAt(), timeout, "a job")
        return job

    async def acknowledge(self, job: Job[T]) -> bool:
        """Remove a finished job. Return False, and change nothing, if its lease has ended."""
        return bool(await self.group.execute(Acknowledge(job.id, job.attempt)))

    async def renew(self, job: Job[T], lease: float = 30.0) -> bool:
        """Let the lease of a job end ``lease`` seconds from now. Return False if it has ended already."""
        return bool(await self.group.execute(Renew(job.id, job.attempt, milliseconds(lease))))

    async def release(self, job: Job[T]) -> bool:
        """Make a job ready again, at its former position. Return False if its lease has ended already."""
        return bool(await self.group.execute(Renew(job.id, job.attempt, 0)))

    async def size(self) -> QueueSize:
        """Return the numbers of ready and of leased jobs."""
        return QueueSize(*(await self.group.query()).value)
