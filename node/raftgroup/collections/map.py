"""A replicated dictionary."""

from collections.abc import AsyncIterator
from dataclasses import dataclass
from typing import Any, Generic, Literal, TypeVar

from raftgroup import ApplyContext, Group, Network, StateMachine

V = TypeVar("V")


@dataclass(frozen=True)
class Put(Generic[V]):
    key: str
    value: V | None  # None deletes the key


@dataclass(frozen=True)
class CompareAndSet(Generic[V]):
    key: str
    expected: V | None
    value: V | None


@dataclass(frozen=True)
class Entry(Generic[V]):
    value: V
    index: int  # of the log entry that wrote it


@dataclass(frozen=True)
class Prefix:
    text: str


def map_machine(name: str, value_type: Any) -> StateMachine:
    """Return the machine of a map. Its class is defined here, because the annotations contain ``value_type``."""

    class MapMachine(StateMachine):
        signature = f"map {name}"
        state: dict[str, Entry[value_type]]

        def __init__(self) -> None:
            self.state = {}

        def apply(
            self, command: Put[value_type] | CompareAndSet[value_type], context: ApplyContext
        ) -> tuple[bool, value_type | None]:
            """Return whether the value was written, and the previous value."""
            previous = _value_of(self.state.get(command.key))
            if isinstance(command, CompareAndSet) and previous != command.expected:
                return False, None
            if command.value is None:
                self.state.pop(command.key, None)
            else:
                self.state[command.key] = Entry(command.value, context.index)
            return True, previous

        def query(self, query: str | Prefix) -> Any:
            if isinstance(query, Prefix):
                return {key: self.state[key].value for key in sorted(self.state) if key.startswith(query.text)}
            return self.state.get(query)

    return MapMachine()


def _value_of(entry: Entry[V] | None) -> V | None:
    return None if entry is None else entry.value


class Map(Generic[V]):
    """A dictionary with text keys, and values of one type. None stands for a missing key.

    Writes and strong reads are linearizable. The methods raise the errors of ``Group.execute`` and ``Group.query``.
    """

    group: Group[Any, Any]

    def __init__(self, group: Group[Any, Any]) -> None:
        self.group = group

    @staticmethod
    async def join(network: Network, name: str, value_type: type[V], *, key: bytes | str, **options: Any) -> "Map[V]":
        """Join the map with this name. ``key`` and ``options`` are the arguments of ``Network.join``."""
        return Map(await network.join(map_machine(name, value_type), key=key, **options))

    async def get(self, key: str, consistency: Literal["strong", "weak"] = "strong") -> V | None:
        """Return the value of a key."""
        return _value_of((await self.group.query(key, consistency)).value)

    async def items(self, prefix: str = "", consistency: Literal["strong", "weak"] = "strong") -> dict[str, V]:
        """Return the keys that begin with ``prefix``, sorted and with their values. This reads all keys."""
        return dict((await self.group.query(Prefix(prefix), consistency)).value)

    async def put(self, key: str, value: V | None) -> V | None:
        """Store a value, and return the previous one."""
        previous: V | None = (await self.group.execute(Put(key, value)))[1]
        return previous

    async def delete(self, key: str) -> V | None:
        """Remove a key if it exists, and return its value."""
        return await self.put(key, None)

    async def compare_and_set(self, key: str, expected: V | None, value: V | None) -> bool:
        """Store ``value`` only if the present value equals ``expected``. Return whether it was stored."""
        return bool((await self.group.execute(CompareAndSet(key, expected, value)))[0])

    async def watch(self, key: str) -> AsyncIterator[V | None]:
        """Yield the present value of a key, and then its value after each write.

        The values are in the order of their writes. If several writes follow each other quickly, only the last value
        may be yielded.
        """
        entry = (await self.group.query(key)).value
        while True:
            yield _value_of(entry)
            entry = await self._written_after(key, _index_of(entry))

    async def _written_after(self, key: str, index: int) -> Any:
        return await self.group.when().query(key, lambda entry: _index_of(entry) != index)


def _index_of(entry: Entry[Any] | None) -> int:
    return 0 if entry is None else entry.index
