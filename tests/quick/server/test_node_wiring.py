"""What a node passes to its parts, and the order in which it stops them. The parts are replaced by mocks."""

import logging
from unittest.mock import ANY, AsyncMock, MagicMock, Mock, call

import pytest

from orderbook.server import node as module
from orderbook.server.configuration import load
from orderbook.server.health import NodeHealth
from orderbook.server.probes import why_not_alive, why_not_ready
from support.groups.virtual_runtime import VirtualRuntime

MIB = 1 << 20
PARTS = (
    "ClientSockets", "CredentialWatcher", "Feeds", "GroupMember", "HttpServer", "LoopLag", "OpenAccess", "Peers",
    "StateLogger", "TokenAccess", "client_application", "probe_application", "write_endpoints",
    "start_archiver",
)  # fmt: skip
SETTINGS = {
    "name": "a",
    "data": "data",
    "key": "a secret key",
    "network": "trading",
    "machine": "rack 7",
    "incarnation": "ab" * 16,
    "host": "listening.example",
    "advertise": "advertised.example:1",
    "host_names": ("named.example",),
    "max_client_connections": 101,
    "discovery.addresses": ("b:1", "c:1"),
    "discovery.service": "peers.example",
    "discovery.refresh": 7.0,
    "streams.max_open": 12,
    "streams.max_open_per_principal": 3,
    "auth.keys": "keys.json",
    "auth.allow_plaintext": True,
    "auth.anonymous": "observer",
    "page.nodes": ("https://page.example:1",),
    "tracing.endpoint": "http://collector:4318",
    "tracing.sample_ratio": 0.25,
}


@pytest.fixture
def parts(monkeypatch):
    parts = MagicMock()
    for name in PARTS:
        monkeypatch.setattr(module, name, getattr(parts, name))
    monkeypatch.setattr("orderbook.server.open_telemetry.NodeTracing", parts.NodeTracing)
    monkeypatch.setattr(module, "connection_capacity", lambda wanted: min(wanted, 1000))
    monkeypatch.setattr(module, "memory_limit", lambda: 512 * MIB)
    parts.group, parts.server = AsyncMock(), AsyncMock()
    parts.GroupMember.open = AsyncMock(return_value=parts.group)
    parts.HttpServer.return_value = parts.server
    parts.Peers.return_value.configure_mock(start=AsyncMock(), close=AsyncMock())
    parts.start_archiver.return_value.flush = AsyncMock()
    return parts


async def started(keys="keys", **settings):
    node = module.Node(load(None, {}, SETTINGS | settings), Mock(token_keys=keys), VirtualRuntime())
    await node.start(print)
    return node


async def test_the_network_gets_its_addresses_and_certificates(parts):
    await started()
    peers, credentials = parts.Peers.return_value, parts.CredentialWatcher.return_value
    tls = module.NetworkOptions(server_tls=credentials.peer_server, client_tls=credentials.peer_client)
    parts.Peers.assert_called_once_with(ANY, "a", "trading", tls, machine="rack 7")
    peers.start.assert_awaited_once_with("listening.example", 7400, "advertised.example:1")
    lookup = module.ServiceLookup("peers.example", 7400)
    assert peers.discovery.mock_calls == [call.add("b:1"), call.add("c:1"), call.watch_service(lookup, 7.0)]
    assert peers.channel.call_args_list == [call(ANY, b"a secret key")]


@pytest.mark.parametrize(("wanted", "slots", "warned"), [(101, (51, 50), False), (1001, (500, 500), True)])
async def test_each_port_gets_its_limit_of_connections(parts, caplog, wanted, slots, warned):
    await started(max_client_connections=wanted)
    tls = parts.CredentialWatcher.return_value.clients
    assert parts.HttpServer.call_args_list == [call(ANY, ANY, None, ANY, 64, 0), call(ANY, ANY, tls, ANY, *slots)]
    assert parts.server.start.call_args_list == [call("listening.example", 9464), call("listening.example", 8443)]
    assert ("limit of open files" in caplog.text) is warned


async def test_the_api_gets_its_access_rules_and_limits(parts):
    await started()
    keys, audience, now, anonymous, _ = parts.TokenAccess.call_args.args
    assert (keys, audience, now(), anonymous) == ("keys", "trading", 1000, "observer")
    parts.ClientSockets.assert_called_once_with(ANY, parts.TokenAccess.return_value, 12, 3)
    given = parts.client_application.call_args.kwargs
    assert given["access"] is parts.TokenAccess.return_value
    assert given["sockets"] is parts.ClientSockets.return_value
    assert given["names"] is parts.Peers.return_value.names
    assert given["credentials"]() is parts.CredentialWatcher.return_value.current.report
    assert given["page_nodes"] == SETTINGS["page.nodes"]


async def test_each_port_accepts_the_configured_host_names(parts):
    await started()
    await started(keys=None)
    assert parts.OpenAccess.call_args.kwargs == {"pages": SETTINGS["page.nodes"]}
    for part in (parts.TokenAccess, parts.OpenAccess, parts.probe_application):
        names = part.call_args.args[-1]
        hosts = ("listening", "advertised", "named", "page", "other")
        assert [host for host in hosts if names.problem(f"{host}.example")] == ["other"]


async def test_the_member_gets_its_incarnation_its_tracer_and_shares_of_the_memory(parts):
    await started()
    (setup,) = parts.GroupMember.open.call_args.args
    options = setup.options
    assert options.incarnation == b"\xab" * 16
    assert (options.snapshot_bytes, options.tail_bytes, options.max_pending_bytes) == (32 * MIB, 16 * MIB, 16 * MIB)
    parts.NodeTracing.assert_called_once_with("http://collector:4318", 0.25, "a", "trading")
    assert (setup.tracer, setup.on_failure) == (parts.NodeTracing.return_value.tracer, print)


async def test_the_probes_and_metrics_see_every_part(parts):
    await started()
    assert None not in vars(parts.probe_application.call_args.args[1]).values()


async def test_a_node_drains_and_transfers_its_leadership_before_it_closes_its_parts(parts):
    node, readiness = await started(), []
    health = parts.probe_application.call_args.args[1]
    parts.group.resign.side_effect = lambda seconds: readiness.append(why_not_ready(health))
    parts.reset_mock()
    await node.stop()
    assert readiness == ["draining"]
    assert parts.mock_calls == [
        call.start_archiver().flush(2.0),
        call.start_archiver().close(),
        call.group.resign(2.0),
        call.Feeds().close(),
        call.ClientSockets().close(),
        *[call.server.stop_listening()] * 2,
        *[call.server.close()] * 2,
        call.StateLogger().close(),
        call.group.close(),
        call.Peers().close(),
        call.CredentialWatcher().close(),
        call.LoopLag().close(),
        call.NodeTracing().close(),
    ]


async def test_repeated_refusals_of_the_first_1024_hosts_are_counted_but_not_logged(parts, caplog):
    await started()
    refused = parts.HttpServer.call_args.args[3]
    for host in range(1, 1026):
        refused(f"host-{host}:1", "no TLS")
    caplog.clear()
    with caplog.at_level(logging.INFO, "orderbook.node"):
        refused("host-1024:2", "no TLS")
        refused("host-1025:2", "no TLS")
    assert [record.fields["address"] for record in caplog.records] == ["host-1025:2"]
    assert parts.probe_application.call_args.args[1].refused_connections == {"client_port": 1027, "probe_port": 0}


@pytest.mark.parametrize(("now", "reason"), [(10.0, ""), (10.1, "no tick for 10.1 s")])
def test_a_node_is_alive_for_five_seconds_and_ten_ticks_after_its_last_tick(now, reason):
    group = Mock(**{"replica.statistics.ticked_at": 0.0, "replica.options.tick": 0.5})
    assert why_not_alive(Mock(monotonic=lambda: now), NodeHealth(group=group)) == reason


def test_a_node_whose_name_is_taken_is_not_ready():
    assert why_not_ready(NodeHealth(group=Mock(), peers=Mock(**{"names.refusal": "by b"}))) == "name_taken: by b"
