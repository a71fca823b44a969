"""Members with mutual TLS: valid and invalid certificates, and their rotation."""

from __future__ import annotations

import asyncio
import ssl
from pathlib import Path

import pytest
import uvloop

from raftgroup.network.tls import PEER_NAME, peer_client_context
from support.network.certificate_files import Authority, Contexts
from support.network.members import Member, Members, until


@pytest.fixture
def authority(tmp_path: Path) -> Authority:
    return Authority(tmp_path)


async def start_with_tls(members: Members, authority: Authority, name: str) -> Member:
    return await members.start(name, **Contexts(authority.peer()).options)


async def expect_connected(one: Member, other: Member) -> None:
    """Check that the two members are still connected."""
    before = len(other.frames(one.peers.name))
    assert one.channel.send(other.peers.name, b"still here")
    await until(lambda: len(other.frames(one.peers.name)) == before + 1, "a frame arrives")
    assert not [entry for entry in one.events if entry[0] == "disconnected"]


async def refused(member: Member, count: int, caplog: pytest.LogCaptureFixture, detail: str) -> None:
    await until(lambda: member.peers.counts.failed_accepts >= count, "the listener counts it")
    assert member.ended("tls") >= count
    logged = [record.fields for record in caplog.records if record.msg.startswith("refused a")]  # type: ignore[attr-defined]
    assert any(detail in fields["detail"] and fields["address"].startswith("127.0.0.1") for fields in logged), logged


async def expect_failed_dial(stranger: Member, member: Member, caplog: pytest.LogCaptureFixture, why: str) -> None:
    """Check that dialling ``member`` fails. ``why`` is the beginning of reason and detail in the dialler's log."""
    stranger.peers.discovery.add(member.address)
    logged: list[str] = []

    def is_logged() -> bool:
        failed = [record.fields for record in caplog.records if record.msg.startswith("a dial failed")]  # type: ignore[attr-defined]
        logged[:] = [f"{f['reason']}: {f['detail']}" for f in failed if f["address"] == member.address]
        return any(line.startswith(why) for line in logged)

    await until(is_logged, f"the dialler logs {why}")
    assert stranger.channel.peers() == ()


LEFT = "unreachable: disconnected after the TLS handshake"


async def pair(members: Members, authority: Authority) -> tuple[Member, Member]:
    one, other = await start_with_tls(members, authority, "one"), await start_with_tls(members, authority, "other")
    await members.connect(one, other)
    return one, other


async def test_members_of_one_authority_connect(members: Members, authority: Authority) -> None:
    one, other = await pair(members, authority)
    await expect_connected(one, other)
    assert one.peers.counts.failed_accepts == other.peers.counts.failed_accepts == 0


async def test_a_dialler_of_another_authority_is_rejected(
    members: Members, authority: Authority, tmp_path: Path, caplog
) -> None:
    caplog.set_level("INFO")
    one, other = await pair(members, authority)
    foreign = Contexts(Authority(tmp_path, "foreign").peer(trust=authority.pem))
    stranger = await members.start("stranger", **foreign.options)
    await expect_failed_dial(stranger, one, caplog, LEFT)
    await refused(one, 1, caplog, "certificate verify failed: unable to get local issuer certificate")
    await expect_connected(one, other)


async def test_an_acceptor_of_another_authority_is_rejected(
    members: Members, authority: Authority, tmp_path: Path, caplog
) -> None:
    caplog.set_level("INFO")
    one, other = await pair(members, authority)
    foreign = Contexts(Authority(tmp_path, "foreign").peer())
    stranger = await members.start("stranger", **foreign.options)
    one.peers.discovery.add(stranger.address)
    await until(lambda: one.ended("tls") >= 1, "the dialler counts it")
    await until(lambda: "a dial failed" in caplog.text, "the failure is logged")
    logged = [record.fields for record in caplog.records if record.msg.startswith("a dial failed")]  # type: ignore[attr-defined]
    assert any(f["reason"] == "tls" and "certificate verify failed" in f["detail"] for f in logged), logged
    await expect_connected(one, other)


async def test_an_expired_certificate_is_rejected(members: Members, authority: Authority, caplog) -> None:
    caplog.set_level("INFO")
    one, other = await pair(members, authority)
    stranger = await members.start("stranger", **Contexts(authority.peer(lifetime=-60.0)).options)
    await expect_failed_dial(stranger, one, caplog, LEFT)
    await refused(one, 1, caplog, "certificate has expired")
    await expect_connected(one, other)


async def test_a_certificate_for_clients_is_not_valid_for_peers(members: Members, authority: Authority, caplog) -> None:
    caplog.set_level("INFO")
    one, other = await pair(members, authority)
    stranger = await members.start("stranger", **Contexts(authority.server()).options)
    await expect_failed_dial(stranger, one, caplog, LEFT)
    await refused(one, 1, caplog, "unsuitable certificate purpose")
    one.peers.discovery.add(stranger.address)
    await until(lambda: one.ended("tls") > one.peers.counts.failed_accepts, "a dial to it fails too")
    await expect_connected(one, other)


async def test_a_certificate_without_the_name_for_peers_is_rejected(
    members: Members, authority: Authority, caplog
) -> None:
    """Its key usage is right."""
    caplog.set_level("INFO")
    one, other = await pair(members, authority)
    context = peer_client_context(*authority.nameless())
    reader, writer = await asyncio.open_connection("127.0.0.1", one.peers.port, ssl=context, server_hostname=PEER_NAME)
    writer.write(b"GET /peers HTTP/1.1\r\nHost: h\r\nConnection: close\r\n\r\n")
    answer = await reader.read()
    assert answer.startswith(b"HTTP/1.1 403") and b"doesn't contain the name" in answer
    writer.close()
    await refused(one, 1, caplog, "doesn't contain the name")
    await expect_connected(one, other)


async def test_plaintext_on_a_tls_port_is_rejected(members: Members, authority: Authority, caplog) -> None:
    caplog.set_level("INFO")
    one, other = await pair(members, authority)
    stranger = await members.start("stranger")
    await expect_failed_dial(stranger, one, caplog, "unreachable: ")
    await refused(one, 1, caplog, "plaintext request on a TLS port")
    await expect_connected(one, other)


async def test_tls_on_a_plaintext_port_is_rejected(members: Members, authority: Authority, caplog) -> None:
    caplog.set_level("INFO")
    one, other = await members.start("one"), await members.start("other")
    await members.connect(one, other)
    stranger = await start_with_tls(members, authority, "stranger")
    await expect_failed_dial(stranger, one, caplog, "")
    await refused(one, 1, caplog, "TLS handshake on a plaintext port")
    await expect_connected(one, other)


async def test_a_dialler_without_a_certificate_is_rejected(members: Members, authority: Authority, caplog) -> None:
    caplog.set_level("INFO")
    one, other = await pair(members, authority)
    context = ssl.create_default_context(cadata=authority.pem)
    reader, writer = await asyncio.open_connection("127.0.0.1", one.peers.port, ssl=context, server_hostname=PEER_NAME)
    assert await reader.read() == b""
    writer.close()
    await refused(one, 1, caplog, "no client certificate")
    await expect_connected(one, other)


async def test_a_tls_handshake_times_out(members: Members, authority: Authority, caplog) -> None:
    one = await members.start("one", dial_timeout=0.1, **Contexts(authority.peer()).options)
    reader, writer = await asyncio.open_connection("127.0.0.1", one.peers.port)
    assert await reader.read() == b""
    writer.close()
    await until(lambda: one.peers.counts.failed_accepts == 1, "it is counted")


async def rotation(directory: Path) -> None:
    """Add a new authority, change the certificates, and remove the old authority, without losing a connection."""
    members = Members()
    old, new = Authority(directory, "old"), Authority(directory, "new")
    contexts = {name: Contexts(old.peer()) for name in ("one", "other")}
    one, other = [await members.start(name, **contexts[name].options) for name in ("one", "other")]
    await members.connect(one, other)
    stranger = await members.start("stranger", **Contexts(new.peer(trust=old.pem)).options)
    stranger.peers.discovery.add(one.address)
    await until(lambda: one.peers.counts.failed_accepts >= 1, "an authority that is not trusted yet")
    both = old.pem + new.pem
    contexts["one"].replace(old.peer(trust=both))
    await until(lambda: "stranger" in one.channel.peers(), "the newly trusted member connects")
    contexts["other"].replace(new.peer(trust=both))
    late = await members.start("late", **Contexts(old.peer(trust=both)).options)
    late.peers.discovery.add(other.address)
    await until(lambda: "late" in other.channel.peers(), "old and new certificates connect")
    contexts["one"].replace(new.peer())
    contexts["other"].replace(new.peer())
    refused_before = one.peers.counts.failed_accepts
    later = await members.start("later", **Contexts(old.peer(trust=both)).options)
    later.peers.discovery.add(one.address)
    await until(lambda: one.peers.counts.failed_accepts > refused_before, "the dropped authority is refused")
    assert later.channel.peers() == ()
    assert not [entry for member in (one, other) for entry in member.events if entry[0] == "disconnected"]
    await members.close()


async def test_a_rotation_keeps_all_connections(tmp_path: Path) -> None:
    await rotation(tmp_path)


def test_a_rotation_keeps_all_connections_on_uvloop(tmp_path: Path) -> None:
    uvloop.run(rotation(tmp_path))
