"""What clients and administrators see of a demotion, a promotion and a fence."""

from __future__ import annotations

from collections.abc import AsyncIterator
from pathlib import Path

import pytest

from orderbook import AsyncClient
from orderbook.addons.binance.errors import Code, translate
from orderbook.client.errors import ApiRejected, RequestRejected
from orderbook.server.metrics.archive import archive_metrics
from raftgroup.archive.target import Target
from raftgroup.sessions.state import Outcome
from support.groups.members import PAIR
from support.server.http_client import CheckedClient
from support.server.served_sites import Site, Sites, running_sites
from support.waiting import until


@pytest.fixture
async def sites(tmp_path: Path) -> AsyncIterator[Sites]:
    async with running_sites(tmp_path) as running:
        yield running


def client_of(http: CheckedClient) -> AsyncClient:
    return AsyncClient(str(http.client.make_url("")))


def metrics_of(site: Site) -> dict[str, float]:
    return {metric.name: metric.samples[0].value for metric in archive_metrics(site.group, site.archiver, 0.0)}


async def archive_an_order(site: Site) -> str:
    """Return the name of its object."""
    order = {"pair": PAIR, "side": "bid", "price": 5, "quantity": 1}
    index = (await site.http.call("POST", "/v1/orders", order, 201)).document["index"]
    await until(lambda: site.group.safe_index >= index, "the archive")
    return site.group.state.archive.position.name


async def test_a_demoted_group_executes_nothing_until_it_is_undemoted(sites: Sites) -> None:
    async with client_of(sites.first.http) as client:
        await client.place("bid", PAIR, 1, 5)
        demotion = await client.demote()
        assert await client.demote() == demotion
        for key in (None, None, "a key"):  # in a session, without one, and over HTTP
            with pytest.raises(RequestRejected, match="not executed: this group is demoted") as raised:
                await client.place("bid", PAIR, 1, 5, key=key)
            assert raised.value.outcome is Outcome.DEMOTED
            assert translate(raised.value).code is Code.UNAVAILABLE
        assert (await sites.first.http.call("POST", "/v1/halt", expect=409)).error["code"] == "demoted"
        status = await client.status()
        assert (status.demotion.token, status.demotion.is_archived, status.safe_index) == (demotion.token, True, 0)
        assert metrics_of(sites.first)["orderbook_demoted"] == 1
        await client.undemote()
        await client.place("bid", PAIR, 1, 5)
        assert len(await client.orders()) == 2


async def test_a_restore_to_an_earlier_moment_keeps_later_restrictions_and_lifts_none(sites: Sites) -> None:
    async with client_of(sites.first.http) as old:
        await old.suspend("lifted", freeze_withdrawals=True)
        await old.suspend("frozen later", reason="a review")
        good = sites.first.group.applied_index
        await old.reinstate("lifted")
        await old.suspend("frozen later", freeze_withdrawals=True)
        await old.suspend("new", reason="a theft")
        await old.revoke("eve")
    await sites.first.group.until_safe(sites.first.group.applied_index, 60)
    book = (await sites.start("second", sites.first, Target(good))).group.machine
    suspensions = {trader: each[:2] for trader, each in book._book.suspensions.by_trader.items()}
    assert suspensions == {"lifted": ("", True), "frozen later": ("a review", True), "new": ("a theft", False)}
    assert book.revocations.valid_from("eve") >= sites.first.group.machine.revocations.valid_from("eve") > 0


async def test_a_planned_move_has_one_successor(sites: Sites) -> None:
    second, third = [await sites.start(name, sites.first) for name in ("second", "third")]
    async with client_of(sites.first.http) as old, client_of(second.http) as new, client_of(third.http) as rival:
        token = (await old.demote()).token
        with pytest.raises(ApiRejected, match=f"with the demotion {token}; repeat orderbook archive demote"):
            await new.promote(token="1-" + "0" * 16, force=True)
        assert token in (await new.status()).bootstrap.refusal
        origin = (await new.promote(token=token)).origin
        assert (origin.is_planned, origin.lost_entries, origin.url, origin.predecessors) == (True, 0, "s3://first", 1)
        assert (await new.status()).venue_id == (await old.status()).venue_id != ""
        with pytest.raises(ApiRejected, match=r"s3://second.*promote with --supersede") as raised:
            await rival.promote(force=True)
        assert raised.value.code == "promotion_refused"
        with pytest.raises(ApiRejected, match="s3://second") as raised:
            await old.undemote()
        assert raised.value.code == "fenced"
        await until(lambda: metrics_of(sites.first)["orderbook_archive_fenced"], "the fence to be found")
    async with client_of(await sites.serve(sites.first.group, None)) as unconfigured:
        with pytest.raises(ApiRejected, match="can't abandon"):
            await unconfigured.abandon_archive("s3://first")


async def test_a_promotion_without_the_end_of_the_archive_must_be_forced(sites: Sites) -> None:
    name = await archive_an_order(sites.first)
    sites.first.bucket.objects[name] = b"damaged"
    standby = await sites.start("second", sites.first)
    async with client_of(standby.http) as client:
        with pytest.raises(ApiRejected, match=f"{name} is damaged.*promote with --force.*reconcile"):
            await client.promote()
        bootstrap = (await client.status()).bootstrap
        assert "--force" in bootstrap.problem.message and name in bootstrap.skipped[0]
        assert metrics_of(standby)["orderbook_bootstrap_skipped"] == 1
        assert name in (await client.promote(force=True)).forced
        assert name in (await client.status()).forced
        assert metrics_of(standby)["orderbook_takeover_forced"] == 1


async def test_a_check_reports_a_hole(sites: Sites) -> None:
    async with client_of(sites.first.http) as client:
        assert await client.check_archive() is None
        name = await archive_an_order(sites.first)
        sites.first.bucket.objects[name] = b"damaged"
        assert name in await client.check_archive()
        archive = (await client.status()).archive
        assert name in archive.last_hole and archive.holes == metrics_of(sites.first)["orderbook_archive_holes"] == 1


async def test_a_group_gives_up_its_archive_only_when_it_is_told_to(sites: Sites) -> None:
    first, path = sites.first, "/v1/group/archive/abandon"
    assert "archive.url" in (await first.http.call("POST", path, {"url": "s3://first"}, 409)).error["message"]
    async with client_of(await sites.serve(first.group, None)) as client:
        assert "orderbook archive abandon s3://first" in (await client.status()).archive.problem.message
        with pytest.raises(ApiRejected, match="needs an archive"):
            await client.demote()
        with pytest.raises(ApiRejected, match="is at s3://first"):
            await client.abandon_archive("s3://other")
        await client.abandon_archive("s3://first/")
