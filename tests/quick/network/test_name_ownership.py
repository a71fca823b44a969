"""When a process owns its name and opens its channels. The clock is virtual, and the test plays the links."""

import asyncio
from unittest.mock import AsyncMock, Mock

import pytest

from raftgroup.network.admission import Location, NameConflict, NameOwnership
from raftgroup.network.link import Link
from raftgroup.network.messages import ControlKind, MalformedMessage, Opening, Reason, pack_control
from raftgroup.network.peers import Peers
from support.groups.virtual_runtime import VirtualRuntime


@pytest.fixture
def runtime():
    return VirtualRuntime()


@pytest.fixture
def peers(runtime):
    return Peers(runtime, "a", "network")


def link_to(peers, name="b", process=b"first", dial=0):
    link = Link(peers, Mock(remote_host="x", local_host="y"), "x", dial)
    link.peer = peers.own_hello(1)._replace(name=name, process=process, address=f"{name}:1")
    return link


def live(peers, name="b"):
    link = link_to(peers, name)
    assert peers.admit(link, b"") is None
    link.admitted = True
    peers.admitted(link)
    return link


@pytest.mark.parametrize(
    ("owned", "has_others", "stays"), [(True, True, True), (True, False, False), (False, True, False)]
)
def test_a_refused_process_disconnects_once_unless_it_owns_its_name_among_others(runtime, owned, has_others, stays):
    disconnect = Mock()
    names = NameOwnership(runtime, 0.5, disconnect, Mock())
    names.connected(to_all=owned)
    for _ in range(2):
        names.refused("taken", has_others)
    runtime.advance(60)
    assert (names.owned, disconnect.call_count) == (stays, 0 if stays else 1)
    names.connected(to_all=False)
    runtime.advance(0.5)
    assert names.owned and not names.refusal


async def test_a_refused_process_neither_accepts_nor_dials_during_its_pause(peers):
    peers.name_refused(link_to(peers), "taken")
    assert (await peers._accept(Mock())).status == 503
    assert (await peers._dial("x:1")).reason is Reason.NAME_TAKEN


@pytest.mark.parametrize(
    ("prepare", "at_once"),
    [
        pytest.param(lambda peers: None, True, id="all have admitted it"),
        pytest.param(lambda peers: peers.discovery.add("x:1"), False, id="an address without a name"),
        pytest.param(lambda peers: peers.discovery.connected("c", "x:1"), False, id="a peer without a connection"),
        pytest.param(lambda peers: live(peers, "c"), False, id="a peer that has not admitted it"),
    ],
)
def test_a_name_is_owned_when_all_peers_have_admitted_it_or_after_half_a_second(runtime, peers, prepare, at_once):
    prepare(peers)
    peers.received_addresses(live(peers), [])
    runtime.advance(0.375)
    assert peers.names.owned is at_once
    runtime.advance(0.125)
    assert peers.names.owned


@pytest.mark.parametrize("lacks", [None, "owned", "settled", "admitted", "proof"])
def test_a_channel_opens_only_on_a_live_link_with_a_proof_between_two_owners_of_their_names(peers, lacks):
    channel, link = peers.channel(b"g", b"key"), live(peers)
    peers.names.owned, link.settled, link.admitted = (lacks != part for part in ("owned", "settled", "admitted"))
    link.proven = {} if lacks == "proof" else {b"g": 1}
    peers.opened(link, Opening(1, b"g", b""))
    assert bool(channel.peers()) is (lacks is None)


def test_a_channel_that_opens_later_checks_the_proof_of_a_connected_peer(peers):
    link = live(peers)
    peers.names.owned = link.settled = True
    link.openings[1] = Opening(1, b"g" * 64, bytes(32))
    assert not peers.channel(b"g" * 64, b"key").peers()
    assert peers.counts.wrong_keys == 1


@pytest.mark.parametrize(
    ("reason", "process", "waits"),
    [(Reason.LOST, b"second", [0.375]), (Reason.LOST, b"first", []), (Reason.CLOSED, b"second", [])],
)
async def test_a_process_that_lost_its_connection_keeps_its_name_for_half_a_second(
    runtime, peers, monkeypatch, reason, process, waits
):
    peers.ended(live(peers), reason, "")
    runtime.advance(0.125)
    monkeypatch.setattr(asyncio, "sleep", AsyncMock())
    await peers.wait_for_previous(link_to(peers, process=process))
    assert [call.args[0] for call in asyncio.sleep.await_args_list] == waits


@pytest.mark.parametrize(("process", "duplicate"), [(b"first", True), (b"second", False)])
def test_only_a_connection_to_the_same_process_is_a_duplicate(peers, process, duplicate):
    live(peers)
    assert bool(peers.before_proving(link_to(peers, process=process, dial=1))) is duplicate
    assert peers.before_proving(link_to(peers, "c", dial=2)) is None
    assert bool(peers.admit(link_to(peers, "c", process), b"")) is duplicate


@pytest.mark.parametrize(
    ("process", "proven", "count"), [(b"second", {b"g": 1}, 1), (b"second", {}, 0), (b"first", {b"g": 1}, 0)]
)
def test_only_another_process_with_the_key_is_reported_as_a_conflict(peers, process, proven, count):
    live(peers)
    link = link_to(peers, process=process)
    link.proven = proven
    assert peers.admit(link, b"") is not None
    assert len(peers.names.conflicts()) == count


def test_a_conflict_is_logged_when_it_changes_and_listed_for_a_minute(runtime, peers, caplog):
    for address in ("x:2", "x:2", "x:3"):
        peers.names.report(NameConflict("b", Location("x:1", ""), Location(address, "")))
    assert [record.fields["refused"] for record in caplog.records] == ["x:2", "x:3"]
    assert [len(peers.names.conflicts()) for runtime.now in (60, 60.1)] == [1, 0]


def test_an_admitted_peer_does_not_own_its_name_before_it_sends_settled(peers):
    link = link_to(peers)
    link.connection.reason = None
    link._admit(b"")
    assert link.admitted and not link.settled


def test_a_connection_is_identified_by_the_nonce_of_its_dialler(peers):
    assert [link.id == link.peer.nonce for link in (link_to(peers), link_to(peers, dial=1))] == [True, False]


def test_a_peer_can_open_256_channels_of_unknown_groups(peers):
    link = live(peers)
    link._on_control(pack_control(ControlKind.CLOSE, 1))  # not open, so it is ignored
    for number in range(1, 257):
        link._on_control(pack_control(ControlKind.OPEN, number, b"g", b""))
    with pytest.raises(MalformedMessage, match="too many"):
        link._on_control(pack_control(ControlKind.OPEN, 257, b"g", b""))


@pytest.mark.parametrize(("newer", "kind"), [(0, 99), (1, ControlKind.HELLO)])
def test_an_unexpected_control_message_is_malformed_unless_a_newer_version_has_added_it(peers, newer, kind):
    link = live(peers)
    link.peer = link.peer._replace(newest=link.peer.newest + newer)
    with pytest.raises(MalformedMessage, match="unexpected"):
        link._on_control(pack_control(kind))


@pytest.mark.parametrize(("groups", "count"), [([], 0), ([b"other"], 1), ([b"other", b"g"], 0)])
def test_a_peer_that_has_only_other_groups_is_counted(peers, groups, count):
    peers.channel(b"g", b"key")
    link = link_to(peers)
    link.openings = {number: Opening(number, group, b"") for number, group in enumerate(groups, 1)}
    peers.admitted(link)
    assert peers.counts.no_common_group == count


@pytest.mark.parametrize(("reason", "count"), [(Reason.NAME_TAKEN, 1), (Reason.ITSELF, 0)])
def test_a_connection_of_a_process_to_itself_is_no_conflict(peers, reason, count):
    peers.ended(link_to(peers, "a"), reason, "")
    assert len(peers.names.conflicts()) == count
