"""Members that other machines can reach: the key of streams, TLS, and the messages for mistakes."""

import asyncio
from contextlib import AsyncExitStack

import pytest

from raftgroup import Network, NotBootstrapped, OutcomeUnknown, PeerUnreachable, ReplicaOptions, Tls, Unavailable
from support.groups.counter_machine import Counter
from support.network.certificate_files import Authority
from support.network.members import NETWORK, until

SECONDS = 30.0
QUICK = ReplicaOptions(tick=0.01, announce_every=0.02)


@pytest.fixture
async def start(tmp_path, monkeypatch):
    """Start a member. It dials the first one."""
    monkeypatch.setattr("raftgroup.api.diagnosis.REPORT_SECONDS", 0.02)
    started = []

    async def start(name, network=NETWORK, **arguments):
        started.append(await stack.enter_async_context(Network(network, tmp_path / name, **arguments)))
        if len(started) > 1:
            started[-1].discovery.add(address_of(started[0]))
        return started[-1]

    async with AsyncExitStack() as stack:
        yield start
    assert not any(network.failure for network in started)


def address_of(network):
    return f"127.0.0.1:{network._parts.peers.port}"


def files_of(chain) -> Tls:
    with open(f"{chain.certificate}.ca", "w") as file:
        file.write(chain.trust)
    return Tls(chain.certificate, chain.key, file.name)


async def join(network, key="key", size=2):
    return await network.join(Counter(), key=key, initial_size=size, options=QUICK)


async def logged(caplog, text):
    await until(lambda: text in caplog.text, f"the log has {text!r}")


@pytest.mark.parametrize("where", [{"host": "0.0.0.0"}, {"advertise": "gateway.example:7400"}])
async def test_a_reachable_member_has_groups_but_no_streams_without_a_key(start, where):
    exposed, other = await start("exposed", **where), await start("other")
    with pytest.raises(ValueError, match="stream_key="):
        exposed.streams.consume(int)
    for group in [await join(exposed), await join(other)]:
        await group.when(SECONDS).online()
    assert other._parts.broker._channel.peers() == ()


async def test_the_default_key_of_streams_admits_no_peer_that_was_dialled_on_another_machine(
    start, monkeypatch, caplog
):
    monkeypatch.setattr("raftgroup.network.connection._host", lambda socket, end: "192.0.2.1")
    await start("remote")
    await start("local")
    await logged(caplog, "no messages are exchanged with remote")


async def test_only_the_stream_key_admits_a_producer_and_it_admits_to_no_group(start, caplog):
    matcher = await start("matcher", host="0.0.0.0", stream_key="streams")
    consumer, group = matcher.streams.consume(int), await join(matcher)
    stranger, trader = await start("stranger"), await start("trader", stream_key="streams")
    forged, producer = stranger.streams.produce(int), trader.streams.produce(int)
    await join(trader, key="streams")
    await producer.when(SECONDS).subscribed()
    await logged(caplog, "matcher: no messages are exchanged with stranger; give all members the same stream_key")
    assert (await forged.send(1), await producer.send(2), await anext(consumer)) == (0, 1, 2)
    with pytest.raises(NotBootstrapped, match=r"not in this group: stranger, trader .*the same key"):
        await group.execute(["add", 1])
    assert "stream_key is short" in caplog.text


async def test_a_refusal_names_neither_the_network_nor_the_member(start, caplog):
    member, stranger = await start("secret-name", "secret-network"), await start("stranger")
    await join(stranger)
    await logged(caplog, "use the same network name")
    with pytest.raises(PeerUnreachable, match="wrong_network") as raised:
        await stranger.discovery.sync_with(member.local.address, 0.01)
    assert "secret" not in str(raised.value)


@pytest.mark.parametrize(
    ("first", "second", "advice"),
    [
        ("ours", None, "this one needs a certificate too"),
        ("ours", None, "127.0.0.1: plaintext request on a TLS port"),
        (None, "ours", "check that the other node uses TLS too"),
        ("ours", "foreign", "check that the other node trusts this one's certificate"),
        ("foreign", "ours", "certificate verify failed"),
    ],
)
async def test_a_mistake_with_tls_is_explained(start, tmp_path, caplog, first, second, advice):
    ours, foreign = Authority(tmp_path), Authority(tmp_path, "foreign")
    files = {None: None, "ours": files_of(ours.peer()), "foreign": files_of(foreign.peer(ours.pem + foreign.pem))}
    await join(await start("first", tls=files[first]))
    await join(await start("second", tls=files[second]))
    await logged(caplog, advice)


def test_files_that_would_not_work_are_rejected_at_once(tmp_path):
    authority = Authority(tmp_path)
    good, other = files_of(authority.peer()), files_of(Authority(tmp_path, "other").peer())
    for files, message in [
        (good._replace(key="missing.key"), "tls.key: can't read missing.key"),
        (good._replace(ca=__file__), "tls.ca: .* is not a PEM file"),
        (good._replace(key=other.key), "its private key"),
        (good._replace(ca=good.key), "its private key"),
        (good._replace(ca=other.ca), "would reject .*unable to get local issuer"),
        (files_of(authority.nameless()), "would reject .*for the DNS name peer.raftgroup.internal"),
        (files_of(authority.peer(lifetime=-60)), "expired"),
    ]:
        with pytest.raises(ValueError, match=message):
            Network(NETWORK, tmp_path, tls=files)


async def test_a_late_member_logs_once_how_it_is_added(start, caplog):
    caplog.set_level("INFO", "raftgroup.network")
    await (await join(await start("first"), size=1)).when(SECONDS).online()
    late = await join(await start("late"), size=3)
    advice = "call change_members in that group, with its members and 'late'"
    await logged(caplog, "late is connected to first")
    await logged(caplog, advice)
    with pytest.raises(TimeoutError, match=advice):
        await late.when(0.1).online()
    assert caplog.text.count(advice) == 1


async def test_errors_name_the_members_that_a_majority_lacks(start):
    first, second = await join(await start("first")), await join(await start("second"))
    await first.when(SECONDS).online()
    with pytest.raises(Unavailable, match=r"deadline: .*waited for index 1000, and this member is at \d"):
        await first.query(None, "weak", min_index=1000, timeout=0.01)
    await second.close()
    await until(lambda: not first._member.setup.channel.peers())
    why = "needs a majority of first, second, but second can't be reached"
    calls = first.query(timeout=0.05), first.execute(["add", 1], timeout=0.05)
    query, command = await asyncio.gather(*calls, return_exceptions=True)
    assert (type(query), query.reason, type(command)) == (Unavailable, "deadline", OutcomeUnknown)
    assert why in str(query) and why in str(command)
