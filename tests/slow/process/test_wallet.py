"""``examples/wallet.py`` pays out under load while groups with TLS, tokens and an S3 archive replace each other."""

from __future__ import annotations

import shutil
from collections.abc import Iterator
from pathlib import Path

import pytest

from orderbook import CommandRejected
from support.process import object_stores as stores
from support.process.object_stores import BUCKET, proxy_to, s3_server, write_credentials
from support.process.processes import until
from support.wallet.market import PRICE, Market, market_of
from support.wallet.sites import PAIR, Site, sites_in

STORE = f"s3://{BUCKET}"


@pytest.fixture(scope="module")
def server(tmp_path_factory: pytest.TempPathFactory) -> Iterator[str]:
    with s3_server("moto", tmp_path_factory.mktemp("store")) as address:
        yield address


def access(directory: Path, server: str) -> dict[str, str]:
    credentials = str(write_credentials(directory, server))
    return {"ORDERBOOK_ARCHIVE__CREDENTIALS": credentials, "ORDERBOOK_BOOTSTRAP__CREDENTIALS": credentials}


async def resume(market: Market, site: Site) -> None:
    """Do what an administrator does after a takeover."""
    with pytest.raises(CommandRejected) as rejection:
        await site.client.place("bid", PAIR, 1, PRICE, trader="alice")
    assert rejection.value.reason == "awaits_resume"
    incarnation = (await site.client.status()).incarnation
    await market.wallet_says(f"{incarnation} is reconciled; an administrator can resume it")
    await site.client.resume_after_takeover()


async def test_all_disks_are_lost(server: str, tmp_path: Path) -> None:
    """Only a wait for a withdrawal cuts an object. So the last settle is lost, and all that follows it."""
    variables = access(tmp_path / "credentials", server) | {"ORDERBOOK_ARCHIVE__INTERVAL": "300"}
    async with sites_in(tmp_path, f"{STORE}/lost", **variables) as sites:
        old, new = sites.add("old", 3), sites.add("new", 1)
        await old.start()
        async with market_of(sites) as market:
            async with market.load(old, market.pay_in, market.trade):
                async with market.load(old, market.withdraw):
                    await market.more_payouts(5)
                    await market.start_wallet()
                    await market.more_payouts(5)
                await market.until_idle(old.client)
                await market.trade(old.client, 0)
                for node in old.group.nodes:
                    await old.group.kill(node)
                    shutil.rmtree(node.directory)
            await new.start("restore", old)
            await resume(market, new)
            repeated = market.log_file.read_text().rpartition("repeating the journal")[2]
            assert "\ndeposit " in repeated and ("\npay " in repeated or "\nvoid " in repeated)
            async with market.load(new, market.pay_in, market.trade, market.withdraw):
                await market.more_payouts(5)
            await market.check_invariants(new.client)


async def test_a_standby_is_promoted_beside_a_living_group(server: str, tmp_path: Path) -> None:
    """The old group is cut off from the store, so it doesn't find its fence. Carol withdraws her balance from both."""
    direct = access(tmp_path / "credentials", server) | {"ORDERBOOK_ARCHIVE__INTERVAL": "0.5"}
    async with proxy_to(server) as proxy, sites_in(tmp_path, f"{STORE}/split", **direct) as sites:
        old, new = sites.add("old", 1), sites.add("new", 3)
        proxied = access(tmp_path / "proxied", proxy.address)
        (tmp_path / "proxied" / "SAME_STORE_AS").write_text(server.removeprefix("http://"))
        await old.start(**proxied)
        await new.start("standby", old)
        async with market_of(sites) as market:
            market.receive("carol", 500, "USDC")
            async with market.load(old, market.pay_in, market.trade, market.withdraw):
                await market.more_payouts(10)
                proxy.fault = stores.is_away
                await new.client.promote()
                in_old = await old.client.request_withdrawal("carol", 500, "USDC")
                await resume(market, new)
                in_new = await new.client.request_withdrawal("carol", 500, "USDC")
                async with market.load(new, market.trade, market.withdraw):
                    await market.more_payouts(5)
                    proxy.fault = stores.works
                    await market.start_wallet()  # it asks the old group first
                    await market.more_payouts(5)

                    async def is_demoted() -> bool:
                        return (await old.client.status()).demotion is not None

                    await until(is_demoted)
            await market.check_invariants(new.client)
            assert in_new.reference in market.payouts() and in_old.reference not in market.payouts()
