"""The behaviour that every ``raftgroup.network.channel.Channel`` must have, as functions that take a ``World``.

``test_channel_contract.py`` tests the real channel, ``tests/quick/simulation/test_network.py`` that of the simulator.
"""

from __future__ import annotations

from collections.abc import Callable
from typing import Any, Protocol

from raftgroup.network.channel import Channel


class World(Protocol):
    """Members of one group."""

    def add(self, name: str) -> Channel:
        """Add a member without connections."""
        ...

    def connect(self) -> None:
        """Connect all members with each other."""
        ...

    def cut(self, one: str, other: str) -> None:
        """Break the connection between two members until ``heal`` is called."""
        ...

    def heal(self, one: str, other: str) -> None: ...

    def start(self, action: Callable[[], object]) -> None:
        """Call ``action`` once on the event loop."""
        ...

    def run_until(self, condition: Callable[[], bool]) -> None:
        """Run the loop until the condition is true. Fail the test after a timeout."""
        ...


class Log:
    """The callbacks of a channel, in order."""

    def __init__(self, channel: Channel) -> None:
        self.channel = channel
        self.events: list[tuple[Any, ...]] = []
        channel.on_frame = lambda peer, frame: self.events.append(("frame", peer, frame))
        channel.on_connected = lambda peer: self.events.append(("connected", peer))
        channel.on_disconnected = lambda peer: self.events.append(("disconnected", peer))

    def frames(self, peer: str) -> list[bytes]:
        return [entry[2] for entry in self.events if entry[:2] == ("frame", peer)]


def two(world: World) -> tuple[Log, Log]:
    one, other = Log(world.add("one")), Log(world.add("other"))
    world.connect()
    world.run_until(lambda: one.channel.peers() == ("other",) and other.channel.peers() == ("one",))
    return one, other


def connected_peers_are_reported_and_listed_sorted(world: World) -> None:
    logs = {name: Log(world.add(name)) for name in ("b", "c", "a")}
    world.connect()
    world.run_until(lambda: all(len(log.channel.peers()) == 2 for log in logs.values()))
    assert logs["a"].channel.peers() == ("b", "c")
    assert logs["b"].channel.peers() == ("a", "c")
    assert sorted(logs["c"].events) == [("connected", "a"), ("connected", "b")]


def frames_arrive_whole_once_and_in_order(world: World) -> None:
    one, other = two(world)
    sent = [bytes([number % 256]) * (number * 37 % 5000) for number in range(300)]
    taken: list[bool] = []
    world.start(lambda: taken.extend(one.channel.send("other", frame) for frame in sent))
    world.run_until(lambda: len(other.frames("one")) >= len(sent))
    assert taken == [True] * len(sent)
    assert other.frames("one") == sent
    assert other.events[0] == ("connected", "one")
    assert all(type(frame) is bytes for frame in other.frames("one"))


def frames_sent_at_once_do_not_overtake_others(world: World) -> None:
    one, other = two(world)
    sent = [bytes([number]) * (1 + number * 401 % 3000) for number in range(200)]
    taken: list[bool] = []
    world.start(lambda: taken.extend(one.channel.send("other", frame, now=len(frame) % 3 == 0) for frame in sent))
    world.run_until(lambda: len(other.frames("one")) >= len(sent))
    assert taken == [True] * len(sent)
    assert other.frames("one") == sent


def frames_in_parts_arrive_joined(world: World) -> None:
    one, other = two(world)
    world.start(lambda: one.channel.send("other", (b"head", b"", b"tail")))
    world.run_until(lambda: bool(other.frames("one")))
    assert other.frames("one") == [b"headtail"]


def empty_frames_arrive(world: World) -> None:
    one, other = two(world)
    world.start(lambda: (one.channel.send("other", b""), one.channel.send("other", b"after")))
    world.run_until(lambda: len(other.frames("one")) == 2)
    assert other.frames("one") == [b"", b"after"]


def frames_arrive_only_at_the_peer_they_are_sent_to(world: World) -> None:
    logs = {name: Log(world.add(name)) for name in ("a", "b", "c")}
    world.connect()
    world.run_until(lambda: all(len(log.channel.peers()) == 2 for log in logs.values()))
    world.start(lambda: (logs["a"].channel.send("b", b"to b"), logs["b"].channel.send("a", b"to a")))
    world.run_until(lambda: bool(logs["a"].frames("b") and logs["b"].frames("a")))
    assert logs["a"].frames("b") == [b"to a"]
    assert logs["b"].frames("a") == [b"to b"]
    assert logs["c"].frames("a") == logs["c"].frames("b") == []


def frames_arrive_after_send_has_returned(world: World) -> None:
    one, other = two(world)
    seen: list[int] = []
    world.start(lambda: (one.channel.send("other", b"frame"), seen.append(len(other.frames("one")))))
    world.run_until(lambda: bool(other.frames("one")))
    assert seen == [0]


def a_frame_for_an_unknown_peer_is_rejected(world: World) -> None:
    one, _ = two(world)
    taken: list[bool] = []
    world.start(lambda: taken.append(one.channel.send("nobody", b"frame")))
    world.run_until(lambda: bool(taken))
    assert taken == [False]


def a_frame_above_the_limit_is_rejected_without_other_effects(world: World) -> None:
    one, other = two(world)
    taken: list[bool] = []
    large = bytes((16 << 20) + 1)
    world.start(lambda: taken.extend([one.channel.send("other", large), one.channel.send("other", b"small")]))
    world.run_until(lambda: bool(other.frames("one")))
    assert taken == [False, True]
    assert other.frames("one") == [b"small"]


def a_full_queue_drops_frames_and_recovers(world: World) -> None:
    one, other = two(world)
    taken: list[bool] = []

    def fill() -> None:
        while not taken or taken[-1]:
            assert len(taken) < 1000, "the queue has no bound"
            taken.append(one.channel.send("other", len(taken).to_bytes(2, "big") + bytes(1 << 20)))

    world.start(fill)
    sent = len(taken) - 1
    assert sent > 0
    world.run_until(lambda: len(other.frames("one")) == sent)
    assert [int.from_bytes(frame[:2], "big") for frame in other.frames("one")] == list(range(sent))
    world.start(lambda: taken.append(one.channel.send("other", b"more")))
    assert taken[-1]
    world.run_until(lambda: other.frames("one")[-1:] == [b"more"])


def a_broken_connection_is_reported_to_both_and_restored(world: World) -> None:
    one, other = two(world)
    world.start(lambda: world.cut("one", "other"))
    world.run_until(lambda: one.channel.peers() == () and other.channel.peers() == ())
    assert one.events == [("connected", "other"), ("disconnected", "other")]
    taken: list[bool] = []
    world.start(lambda: taken.append(one.channel.send("other", b"lost")))
    assert taken == [False]
    world.start(lambda: world.heal("one", "other"))
    world.run_until(lambda: one.channel.peers() == ("other",) and other.channel.peers() == ("one",))
    world.start(lambda: one.channel.send("other", b"arrives"))
    world.run_until(lambda: bool(other.frames("one")))
    assert other.events == [
        ("connected", "one"),
        ("disconnected", "one"),
        ("connected", "one"),
        ("frame", "one", b"arrives"),
    ]


def a_disconnected_peer_reconnects(world: World) -> None:
    one, other = two(world)
    world.start(lambda: one.channel.disconnect("nobody", "it is not there"))
    peers: list[tuple[str, ...]] = []
    world.start(lambda: (one.channel.disconnect("other", "it takes nothing"), peers.append(one.channel.peers())))
    assert peers == [()], "the disconnection must be reported before disconnect returns"
    again = [("connected",), ("disconnected",), ("connected",)]
    world.run_until(lambda: [entry[:1] for entry in one.events] == [entry[:1] for entry in other.events] == again)


def a_closed_channel_is_silent_and_reported_to_its_peers(world: World) -> None:
    one, other = two(world)
    world.start(lambda: other.channel.send("one", b"late"))
    world.start(one.channel.close)
    world.run_until(lambda: other.events[-1] == ("disconnected", "one"))
    assert other.channel.peers() == ()
    before = list(one.events)
    taken: list[bool] = []
    world.start(lambda: taken.extend([other.channel.send("one", b"x"), one.channel.send("other", b"x")]))
    assert taken == [False, False]
    assert one.events == before
    assert ("disconnected", "other") not in one.events


CONTRACT: tuple[Callable[[World], None], ...] = (
    connected_peers_are_reported_and_listed_sorted,
    frames_arrive_whole_once_and_in_order,
    frames_sent_at_once_do_not_overtake_others,
    frames_in_parts_arrive_joined,
    empty_frames_arrive,
    frames_arrive_only_at_the_peer_they_are_sent_to,
    frames_arrive_after_send_has_returned,
    a_frame_for_an_unknown_peer_is_rejected,
    a_frame_above_the_limit_is_rejected_without_other_effects,
    a_full_queue_drops_frames_and_recovers,
    a_broken_connection_is_reported_to_both_and_restored,
    a_disconnected_peer_reconnects,
    a_closed_channel_is_silent_and_reported_to_its_peers,
)
