"""The records of a headless service, from a DNS server on loopback."""

import logging

import pytest

from raftgroup.asyncio_runtime import AsyncioRuntime
from raftgroup.network.service_records import LookupFailed, ServiceLookup, watch
from support.network.dns_server import SRV, DnsServer
from support.network.members import until

SERVICE = "book-peers.shop.svc.cluster.local"
SRV_NAME = f"_peers._tcp.{SERVICE}"


@pytest.fixture
async def dns():
    dns = await DnsServer().start()
    yield dns
    dns.close()


@pytest.fixture
def lookup(dns):
    return ServiceLookup(SERVICE, port=7400, nameservers=["127.0.0.1"], nameserver_port=dns.port, timeout=10.0)


def publish(dns, members):
    """Publish the records that Kubernetes creates for a headless service."""
    dns.srv[SRV_NAME] = [(f"{name}.{SERVICE}", port) for name, (_, port) in members.items()]
    for name, (address, _) in members.items():
        dns.a[f"{name}.{SERVICE}"] = [address]


async def test_srv_records_give_names_and_ports_and_their_targets_addresses(dns, lookup):
    publish(dns, {"book-1": ("10.0.0.2", 7401), "book-0": ("10.0.0.1", 7400)})
    assert await lookup.ask() == ({"book-0": ["10.0.0.1:7400"], "book-1": ["10.0.0.2:7401"]}, [])


async def test_a_records_are_the_fallback_without_names(dns, lookup):
    dns.a[SERVICE] = ["10.0.0.2", "10.0.0.1"]
    assert await lookup.ask() == ({}, ["10.0.0.1:7400", "10.0.0.2:7400"])


async def test_ipv6_addresses_are_found(dns, lookup):
    publish(dns, {"book-0": ("fd00::1", 7400), "book-1": ("10.0.0.2", 7401)})
    dns.a[f"book-1.{SERVICE}"].append("fd00::2")
    named = {"book-0": ["[fd00::1]:7400"], "book-1": ["10.0.0.2:7401", "[fd00::2]:7401"]}
    assert await lookup.ask() == (named, [])
    dns.srv.clear()
    dns.a[SERVICE] = ["fd00::1"]
    assert await lookup.ask() == ({}, ["[fd00::1]:7400"])


async def test_a_target_without_an_address_is_skipped(dns, lookup):
    publish(dns, {"book-0": ("10.0.0.1", 7400)})
    dns.srv[SRV_NAME].append((f"book-1.{SERVICE}", 7400))
    assert (await lookup.ask()).named == {"book-0": ["10.0.0.1:7400"]}


async def test_an_alias_is_followed(dns, lookup):
    dns.cname[SERVICE] = "elsewhere.example"
    dns.a["elsewhere.example"] = ["10.0.0.9"]
    assert (await lookup.ask()).unnamed == ["10.0.0.9:7400"]


async def test_the_time_to_live_of_answers_is_ignored(dns, lookup):
    dns.ttl = 86_400
    publish(dns, {"book-0": ("10.0.0.1", 7400)})
    await lookup.ask()
    publish(dns, {"book-0": ("10.0.0.7", 7400)})
    assert (await lookup.ask()).named == {"book-0": ["10.0.0.7:7400"]}


async def test_a_lookup_without_records_fails(lookup):
    with pytest.raises(LookupFailed, match="no SRV, A or AAAA records"):
        await lookup.ask()


async def test_the_error_for_a_failing_server_contains_the_query(dns, lookup):
    dns.failing = True
    with pytest.raises(LookupFailed, match=f"SRV of {SRV_NAME}"):
        await lookup.ask()


async def test_a_lookup_fails_if_the_server_does_not_answer(dns):
    lookup = ServiceLookup(SERVICE, port=7400, nameservers=["127.0.0.1"], nameserver_port=dns.port, timeout=0.2)
    dns.silent = True
    with pytest.raises(LookupFailed):
        await lookup.ask()


async def test_the_watch_continues_after_failures_and_logs_them_once(dns, lookup, caplog):
    runtime = AsyncioRuntime(pytest.fail)
    found = []
    publish(dns, {"book-0": ("10.0.0.1", 7400)})
    task = runtime.spawn(watch(runtime, lookup, 0.02, found.append), "watch")
    await until(lambda: len(found) >= 2)
    dns.failing = True
    failed_from = len(dns.asked)
    await until(lambda: len([asked for asked in dns.asked[failed_from:] if asked[1] == SRV]) >= 4)
    dns.failing = False
    publish(dns, {"book-0": ("10.0.0.2", 7400)})
    await until(lambda: found[-1].named == {"book-0": ["10.0.0.2:7400"]})
    warned = [record for record in caplog.records if record.levelno == logging.WARNING]
    assert len(warned) == 1
    assert warned[0].fields["service"] == SERVICE
    task.cancel()
    await until(task.done)
