"""Two processes with the same name."""

from __future__ import annotations

from raftgroup.network.link import Link
from support.network.members import Member, Members, until
from support.network.relay import Relay


async def start_duplicate(members: Members, name: str, *known: Member, machine: str = "") -> Member:
    """Start another process with the name of a member, and give it the addresses of others."""
    second = await members.start(name, machine=machine)
    for member in known:
        second.peers.discovery.add(member.address)
    return second


async def test_the_first_process_keeps_its_name_while_it_answers(members):
    one, first = await members.start("one"), await members.start("other", machine="old-machine")
    await members.connect(one, first)
    second = await start_duplicate(members, "other", one, machine="new-machine")
    await until(one.peers.names.conflicts, "the conflict is reported")
    await until(lambda: second.peers.names.refusal, "the second process reports the conflict")
    assert one.events == [("connected", "other")], "the first one's connection was not disturbed"
    assert second.events == []
    (conflict,) = one.peers.names.conflicts()
    assert (conflict.name, conflict.kept.machine, conflict.refused.machine) == ("other", "old-machine", "new-machine")
    assert conflict.kept.address == first.address
    assert "old-machine" in second.peers.names.refusal


async def test_the_second_process_takes_over_the_name_when_the_first_one_ends(members):
    one, first = await members.start("one"), await members.start("other")
    await members.connect(one, first)
    second = await start_duplicate(members, "other", one)
    await until(lambda: second.peers.names.refusal)
    await members.stop(first)
    await until(lambda: second.channel.peers() == ("one",) and one.channel.peers() == ("other",))
    assert second.peers.names.refusal == ""
    one.channel.send("other", b"to the second")
    await until(lambda: second.frames("one") == [b"to the second"])


async def test_a_process_that_dials_another_one_with_its_name_waits(members):
    first = await members.start("same")
    second = await start_duplicate(members, "same", first)
    await until(lambda: second.peers.names.refusal)
    (conflict,) = first.peers.names.conflicts()
    assert (conflict.name, conflict.kept.address) == ("same", first.address)
    assert first.peers.names.refusal == ""


async def test_a_process_does_not_own_its_name_before_the_peer_that_dialled_it_has_decided(members):
    one, first = await members.start("one", takeover_after=1.0), await members.start("other")
    await members.connect(one, first)
    second, owned = await members.start("other", takeover_after=60.0), []
    second.peers.names._open_channels = lambda: owned.append(True)
    one.peers.discovery.add(second.address)
    await until(lambda: second.peers.names.refusal)
    assert not owned


async def test_one_of_two_processes_that_start_together_gets_all_connections(members):
    """Each process starts with one connection and closes it. A later attempt of one process reaches both members."""
    patient = {"takeover_after": 5.0, "dial_timeout": 10.0}
    left, right = await members.start("left", **patient), await members.start("right", **patient)
    await members.connect(left, right)
    twins = [await members.start("twin", **patient) for _ in range(2)]
    relays = []
    for twin, near, far in zip(twins, (left, right), (right, left), strict=True):
        relay = await Relay(far.peers.port).start()
        relay.stall()
        relays.append(relay)
        twin.peers.discovery.add(near.address)
        twin.peers.discovery.add(f"127.0.0.1:{relay.port}")
    await until(lambda: all("twin" in member.peers.connected() for member in (left, right)))
    processes = {live(member, "twin").peer.process for member in (left, right)}
    assert len(processes) == 2, "each member must be connected to a different process"
    assert [twin.events for twin in twins] == [[], []], "neither process may act before it reaches both members"
    for relay in relays:
        relay.flow()
    await until(lambda: sorted(len(twin.channel.peers()) for twin in twins) == [0, 2], "one of them has both members")
    assert live(left, "twin").peer.process == live(right, "twin").peer.process
    for relay in relays:
        await relay.close()


def live(member: Member, name: str) -> Link:
    return member.peers._live[name]
