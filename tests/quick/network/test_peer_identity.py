"""Peers with a wrong network, version, name or key."""

import logging

import pytest

from orderbook.server.metrics.network import peer_metrics
from raftgroup.network.messages import CONTROL, ControlKind, Role
from support.network.members import GROUP, until
from support.network.raw_peer import RawPeer


async def test_a_member_of_another_network_is_refused(members, caplog):
    caplog.set_level(logging.INFO)
    one, other = await members.start("one"), await members.start("other", network="another network")
    other.peers.discovery.add(one.address)
    await until(lambda: one.ended("wrong_network") >= 3, "it tries again")
    assert other.ended("wrong_network") >= 2
    assert one.peers.connected() == other.peers.connected() == ()
    warned = [record for record in caplog.records if record.levelno == logging.WARNING and record.fields["peer"]]
    assert [record.fields["peer"] for record in warned].count("other") == 1, "logged once"
    assert "another network" in warned[0].fields["detail"]


@pytest.mark.parametrize("theirs", [(2, 3), (7, 9)])
async def test_a_member_without_a_common_version_is_refused(members, theirs):
    one, other = await members.start("one", versions=(1, 1)), await members.start("other", versions=theirs)
    other.peers.discovery.add(one.address)
    await until(lambda: one.ended("wrong_version") >= 1 and other.ended("wrong_version") >= 1)
    assert one.peers.connected() == ()


async def test_members_with_overlapping_versions_connect(members):
    one, other = await members.start("one", versions=(1, 2)), await members.start("other", versions=(2, 5))
    await members.connect(one, other)


async def test_a_peer_with_the_name_of_the_member_it_dials_is_refused(pair):
    one, _ = pair
    async with RawPeer(one.address, "one") as stranger:
        await stranger.send((CONTROL, stranger.hello))
        assert await stranger.refusal() == "name_taken"


async def test_no_frames_are_exchanged_with_a_wrong_group_key(members, caplog):
    one, other = await members.start("one"), await members.start("other")
    await members.connect(one, other)
    async with RawPeer(one.address) as stranger:
        await stranger.join(key=b"the wrong key")
        await stranger.send((1, b"forged"))
        await until(lambda: one.peers.statistics()["stranger"].frames_refused == 1)
    assert one.peers.statistics()["stranger"].wrong_keys == one.peers.counts.wrong_keys == 1
    assert one.channel.peers() == ("other",)
    assert not one.channel.send("stranger", b"secret")
    assert one.frames("stranger") == []
    warned = [record for record in caplog.records if record.message.startswith("wrong key")]
    assert [(record.fields["peer"], record.fields["group"]) for record in warned] == [("stranger", GROUP.hex())]


async def test_metrics_have_no_labels_for_unproven_peers(members):
    one, other = await members.start("one"), await members.start("other")
    await members.connect(one, other)
    for name in ("mallory-1", "mallory-2"):
        async with RawPeer(one.address, name) as stranger:
            await stranger.join(key=b"the wrong key")
            await stranger.send((1, b"forged"))
            await until(lambda name=name: one.peers.statistics()[name].frames_refused == 1)
            found = samples(one)
            assert {peer for _, peer in found} == {"other", "not proven", None}
            assert found["orderbook_peers_connected", None] == 2
    assert found["orderbook_peer_frames_refused_total", "not proven"] == 2
    assert found["orderbook_peer_wrong_keys_total", "not proven"] == 2
    assert found["orderbook_peer_wrong_keys_total", "other"] == 0


async def test_counts_of_unproven_peers_survive_when_their_names_are_dropped(members, monkeypatch):
    monkeypatch.setattr("raftgroup.network.peers._MAX_REMEMBERED", 2)
    one = await members.start("one")
    for number in range(4):
        async with RawPeer(one.address, f"mallory-{number}") as stranger:
            await stranger.join(key=b"the wrong key")
            await until(
                lambda number=number: samples(one)["orderbook_peer_wrong_keys_total", "not proven"] == number + 1
            )
        await until(lambda: one.peers.connected() == ())
    assert len(one.peers.statistics()) == 2


def samples(member):
    """Return the metrics of peers by (name, peer)."""
    return {
        (sample.name, sample.labels.get("peer")): sample.value
        for metric in peer_metrics(member.peers)
        for sample in metric.samples
        if "peer" in sample.labels or sample.name == "orderbook_peers_connected"
    }


async def test_both_sides_notice_a_wrong_group_key(members):
    one, other = await members.start("one"), await members.start("other", key=b"the wrong key")
    await other.peers.discovery.sync_with(one.address)
    await until(lambda: one.peers.counts.wrong_keys and other.peers.counts.wrong_keys)
    assert one.peers.connected() == ("other",)
    assert one.channel.peers() == other.channel.peers() == ()


async def test_a_key_is_proven_for_each_channel(members):
    one, other = await members.start("one"), await members.start("other")
    await members.connect(one, other)
    theirs, ours = other.peers.channel(b"streams", b"one key"), one.peers.channel(b"streams", b"another key")
    await until(lambda: one.peers.counts.wrong_keys and other.peers.counts.wrong_keys)
    assert theirs.peers() == ours.peers() == ()
    assert one.channel.peers() == ("other",)


async def test_members_that_share_no_group_are_warned(members, caplog):
    one, other = await members.start("one"), await members.start("other", group=b"another group")
    await other.peers.discovery.sync_with(one.address)
    await until(lambda: one.peers.counts.no_common_group and other.peers.counts.no_common_group)
    assert any("shares no group" in record.message for record in caplog.records)


async def test_a_reflected_proof_is_invalid(members):
    one = await members.start("one")
    async with RawPeer(one.address) as stranger:
        await stranger.exchange_hello()
        await stranger.control(ControlKind.PROVE, b"", [])
        _, (openings,) = await stranger.receive_control(ControlKind.ACCEPT)
        (_, group, proof) = openings[0]
        assert proof == stranger.proof(role=Role.ACCEPTOR)
        await stranger.control(ControlKind.OPEN, 7, group, proof)
        await until(lambda: one.peers.counts.wrong_keys == 1)
    assert one.channel.peers() == ()


async def test_a_replayed_proof_is_invalid(members):
    one = await members.start("one")
    async with RawPeer(one.address) as stranger:
        await stranger.join()
        await until(lambda: one.channel.peers() == ("stranger",))
        overheard = stranger.proof()
    await until(lambda: one.channel.peers() == ())
    async with RawPeer(one.address) as again:
        await again.exchange_hello()
        await again.control(ControlKind.PROVE, b"", [[1, GROUP, overheard]])
        await until(lambda: one.peers.counts.wrong_keys == 1)
    assert one.channel.peers() == ()


async def test_an_unproven_peer_does_not_replace_a_proven_one(pair):
    one, _ = pair
    async with RawPeer(one.address, "other") as stranger:
        await stranger.exchange_hello()
        await stranger.control(ControlKind.PROVE, b"", [[1, GROUP, b"guess" * 6 + b"xx"]])
        assert await stranger.refusal() == "not_proven"


async def test_a_proven_peer_replaces_an_unproven_one_with_its_name(members):
    one = await members.start("one")
    async with RawPeer(one.address, "other") as stranger:
        await stranger.join(key=b"a guess")
        await until(lambda: one.peers.connected() == ("other",))
        other = await members.start("other")
        await members.connect(one, other)
        assert await stranger.refusal() == "replaced"


async def test_a_known_peer_that_connects_again_displaces_no_statistics(members, monkeypatch):
    monkeypatch.setattr("raftgroup.network.peers._MAX_REMEMBERED", 2)
    one = await members.start("one")
    for name in ("a", "b", "b"):
        async with RawPeer(one.address, name) as peer:
            await peer.join()
            await until(one.peers.connected)
        await until(lambda: one.peers.connected() == ())
    assert {name: counts.connections for name, counts in one.peers.statistics().items()} == {"a": 1, "b": 2}
