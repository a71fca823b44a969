"""A history follows a member in this process, and clients read it through that member."""

from __future__ import annotations

import asyncio
import csv
import threading
from collections.abc import AsyncIterator
from contextlib import AsyncExitStack, closing
from decimal import Decimal
from pathlib import Path
from typing import Any

import pytest
from aiohttp.test_utils import TestServer

from orderbook import AsyncClient
from orderbook.addons.history import reader, writer
from orderbook.addons.history.database import LOST_TRADES, Database
from orderbook.addons.history.process import probe_application
from orderbook.addons.history.volume import Space
from orderbook.book import EventKind
from orderbook.client.errors import ApiRejected
from orderbook.protocol.history_queries import Request, Status
from orderbook.server.api.http.errors import ApiError
from orderbook.server.api.http.history_link import HistoryLink
from orderbook.server.api.routes.table import ROUTES
from raftgroup.archive.objects import LogName
from raftgroup.archive.target import Target
from raftgroup.groups import administration
from support.client.later_version import BOTH_VERSIONS, LaterVersion
from support.faults.bucket import FaultyBucket
from support.groups.members import PAIR, SECONDS
from support.history.venue import MINTER, Venue, alone, crossing
from support.waiting import until


@pytest.fixture
async def stack(database: Database) -> AsyncIterator[AsyncExitStack]:
    async with AsyncExitStack() as opened:
        yield opened


async def lost_prices(database: Database) -> list[int]:
    return await database.read(lambda connection: sorted(row.price for row in connection.execute(LOST_TRADES.select())))


async def test_each_client_sees_only_its_own_data(tmp_path: Path, stack: AsyncExitStack, database: Database) -> None:
    venue = await alone(tmp_path, stack, accounts=True)
    await venue.fund("first")

    async def get(role: str, name: str, path: str, expect: int = 200) -> Any:
        return (await venue.http.call("GET", f"/v1/history{path}", None, expect, headers=MINTER.header(role, name)))[1]

    async with venue.following(database):
        await venue.history.status(min_index=await venue.trade(100))
        for role, name, visible in (
            ("admin", "root", ["bob", "0", "alice", "0"]),
            ("auditor", "olga", ["bob", "0", "alice", "0"]),
            ("trader", "bob", ["bob", "0", "", None]),
            ("trader", "alice", ["", None, "alice", "0"]),
            ("observer", "bob", ["", None, "", None]),
        ):
            [fill] = (await get(role, name, "/fills"))["fills"]
            assert [fill[field] for field in ("bid_trader", "bid_fee", "ask_trader", "ask_fee")] == visible
        for rows, own in (("fills", "own=true"), ("orders", "finished=true"), ("transfers", "")):
            assert len((await get("trader", "bob", f"/{rows}?{own}"))[rows]) == 1
            assert len((await get("auditor", "olga", f"/{rows}?trader=bob"))[rows]) == 1
            assert (await get("trader", "carol", f"/{rows}?{own}"))[rows] == []
            await get("trader", "carol", f"/{rows}?trader=bob", 403)
            await get("observer", "bob", f"/{rows}?{own}", 403)
        for role, query, traders in (
            ("auditor", "", ["alice", "bob"]),
            ("admin", "reference=first+alice", ["alice"]),
            ("trader", "reference=first+alice", []),
        ):
            assert [row["trader"] for row in (await get(role, "bob", f"/transfers?{query}"))["transfers"]] == traders
        assert (await get("trader", "carol", f"/orders?id={fill['bid_order_id']}"))["orders"] == []
        for rows, more in (("aggregates", ""), ("statistics", ""), ("candles", "&interval=1d")):
            assert (await get("observer", "dan", f"/{rows}?pair={PAIR}{more}"))[rows][0]["quantity"] == 1
            await get("observer", "dan", f"/{rows}?pair=X/Y{more}", 404)
        assert (await get("observer", "dan", ""))["missing"] == []
        await venue.http.call("GET", "/v1/history/fills", expect=401)
        await get("auditor", "olga", "/audit")
    paths = {route.path for route in ROUTES if route.handler.__module__.endswith(".history")}
    assert paths
    assert venue.http.seen >= {("GET", path, 200) for path in paths}
    assert (await get("admin", "root", "", 503))["error"]["reason"] == "history"
    stranger = HistoryLink(venue.history_url, "the key of another group")
    stack.push_async_callback(stranger.close)
    async with venue.following(database):
        with pytest.raises(ApiError, match="only nodes of a group that it can follow"):
            await stranger.ask(Request(Status(), ""))
        await get("auditor", "olga", "")


async def test_statements_and_reports_reconcile_with_the_group(
    tmp_path: Path, stack: AsyncExitStack, database: Database, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("orderbook.client.async_client.HISTORY_ROWS", 2)
    venue, period = await alone(tmp_path, stack, accounts=True), "day=2020-01-01&last_day=2999-01-01"
    await venue.fund("=cmd")
    http, nodes, credentials = venue.connection("auditor")
    async with venue.following(database), AsyncClient(nodes, credentials=credentials, http=http) as client:
        await venue.history.status(min_index=(index := await venue.trade(100, 101, 102)))
        statement = await client.statement("2020-01-01", "2999-01-01", zone="Asia/Tokyo", trader="bob")
        balances, report = await client.balances(trader="bob"), await client.report("2020-01-01", "2999-01-01")
        assert {row.asset: row.closing for row in statement.balances} == {a: b.total for a, b in balances.items()}
        assert [line.type for line in statement.lines] == ["deposit", *["buy"] * 6]
        assert statement.reconciled and report.reconciled and statement.closing_index == index
        assert (report.pairs[0].trades, [note.code for note in report.notes]) == (3, ["open"])

        pages, query = [], period
        while query:
            url = f"/v1/history/statement?{query}&zone=Asia/Tokyo&format=csv&limit=1"
            answer = await venue.http.client.get(url, headers=MINTER.header("trader", "bob"))
            rows = list(csv.reader((await answer.text()).splitlines()))
            query = rows.pop()[-1] if rows[-1][0] == "more" else ""
            pages += rows
            await venue.trade(103)  # after the closing balances of the first page
        assert pages[-7:] == list(csv.reader(statement.csv().splitlines()))[-7:] and "'=cmd bob" in pages[-7]
        table = [row for row in csv.DictReader(statement.csv().splitlines()) if row["asset"] == "ETH"]
        [closing] = [Decimal(row["total"]) for row in table if row["type"] == "balance_closing"]
        assert sum(Decimal(row[column] or 0) for row in table for column in ("amount", "fee")) == closing != 0
        for role, query, status in (
            ("trader", "statement", 200),
            ("trader", "statement?trader=alice", 403),
            ("trader", "report", 403),
            ("observer", "statement", 403),
            ("auditor", "report", 200),
            ("auditor", "report?zone=Berlin", 400),
        ):
            await venue.http.call("GET", f"/v1/history/{query}", None, status, headers=MINTER.header(role, "bob"))


async def test_a_statement_stays_the_same_when_its_pair_is_listed_again(
    tmp_path: Path, stack: AsyncExitStack, database: Database
) -> None:
    venue = await alone(tmp_path, stack, accounts=True)
    await venue.fund("first")
    http, nodes, credentials = venue.connection("admin")
    async with venue.following(database), AsyncClient(nodes, credentials=credentials, http=http) as client:
        await venue.history.status(min_index=await venue.trade(100))
        before = await client.statement("2020-01-01", "2999-01-01", trader="bob")
        await client.halt(PAIR)
        await client.delist_pair(PAIR)
        await venue.history.status(min_index=(await client.define_pair(PAIR, "0.25", "0.5")).index)
        after = await client.statement("2020-01-01", "2999-01-01", trader="bob")
        assert after.reconciled and (after.lines, after.balances) == (before.lines, before.balances)


async def test_only_an_admin_can_scan_all_trades(tmp_path: Path, stack: AsyncExitStack, database: Database) -> None:
    venue = await alone(tmp_path, stack)
    async with venue.following(database):
        await venue.history.status(min_index=await venue.trade(100))
        for role, query, status in (
            ("observer", "fills?start_ms=0", 400),
            ("trader", "fills?from_id=0", 400),
            ("observer", f"fills?pair={PAIR}&since=0,0&end_ms=0", 400),
            ("observer", f"aggregates?pair={PAIR}&from_id=0&end_ms=0", 400),
            ("observer", f"aggregates?pair={PAIR}&start_ms=0&end_ms=0", 200),
            ("observer", "fills?since=0,0&before=9,0", 200),
            ("trader", "fills?own=true&from_id=0&end_ms=0", 200),
            ("admin", "fills?from_id=0&end_ms=0", 200),
        ):
            await venue.http.call("GET", f"/v1/history/{query}", None, status, headers=MINTER.header(role, "dan"))


async def test_a_client_reads_its_own_writes(
    tmp_path: Path, stack: AsyncExitStack, database: Database, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("orderbook.addons.history.source.BATCH_EVENTS", 700)  # the last entry arrives in parts
    venue = await alone(tmp_path, stack)
    async with venue.following(database):
        for price in range(1, 6):
            answer = await venue.history.fills(consistency="weak", min_index=await venue.trade(price))
            assert answer["fills"][-1]["price"] == price
        await venue.api.place([order for price in range(6, 600) for order in crossing(price)])
        assert await venue.prices() == list(range(1, 600))


async def test_a_history_that_cannot_write_fails_instead_of_showing_a_quiet_market(
    tmp_path: Path, stack: AsyncExitStack, database: Database, monkeypatch: pytest.MonkeyPatch
) -> None:
    venue, is_writable = await alone(tmp_path, stack), threading.Event()
    stack.callback(is_writable.set)
    async with venue.following(database):
        await venue.history.status(min_index=await venue.trade(30))
        blocked = asyncio.ensure_future(database.write(lambda _connection: is_writable.wait()))
        await asyncio.sleep(0)
        monkeypatch.setattr("orderbook.protocol.history_queries.WAIT_SECONDS", 0)
        [written] = (await venue.history.fills())["fills"]
        assert (await venue.history.candles(PAIR, "1s"))["candles"]  # its tick has no events, so it need not be written
        await venue.trade(28)
        for query in "statistics?", "fills?", "aggregates?", "orders?", "candles?interval=1s&":
            await venue.http.call(
                "GET", f"/v1/history/{query}pair={PAIR}", None, 503, headers=MINTER.header("admin", "a")
            )
        weak = await venue.history.candles(PAIR, "1s", consistency="weak")
        assert (weak["time_ms"], len(weak["candles"])) == (written["time_ms"], 1)
        is_writable.set()
        await blocked


async def test_candles_close_in_an_idle_group(tmp_path: Path, stack: AsyncExitStack, database: Database) -> None:
    venue = await alone(tmp_path, stack)
    async with venue.following(database):
        index, queries = await venue.trade(30), 0
        while len((answer := await venue.history.candles(PAIR, "1s"))["candles"]) < 2 or queries < 20:
            queries += 1
    state = venue.groups["a"].state
    assert answer["candles"][0]["end_ms"] < answer["time_ms"] <= state.now_ms
    assert state.index - index <= 3 * len(answer["candles"])  # most queries share a tick


async def test_retention_runs_and_a_client_learns_of_it(
    tmp_path: Path, stack: AsyncExitStack, database: Database, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("orderbook.addons.history.writer.DAY", 1)
    monkeypatch.setattr("orderbook.addons.history.follower.EXPIRY_CHECK_SECONDS", 0)
    venue = await alone(tmp_path, stack)
    http, nodes, credentials = venue.connection("admin")
    async with (
        venue.following(database, retention_ms=1),
        AsyncClient(nodes, credentials=credentials, http=http) as client,
    ):
        await venue.trade(1)
        while 1 in await venue.prices():
            await venue.trade(2)
        assert [trade.price for trade in await client.trades(PAIR, limit=1)] == [
            (await client.pair(PAIR)).tick.times(2)
        ]
        kept = await client.trades(PAIR)
        assert {trade.price for trade in kept} == {(await client.pair(PAIR)).tick.times(2)}
        assert await client.past_orders(trader=kept[0].bid_trader)
        assert not (await client.profit_and_loss(PAIR, trader=kept[0].bid_trader)).complete
        assert (await client.profit_and_loss(PAIR, trader="newcomer")).complete
        with pytest.raises(ApiRejected) as raised:
            await client.trades(PAIR, start_ms=0)
    assert raised.value.code == "not_retained"


async def test_a_retention_frees_a_full_volume(
    tmp_path: Path, stack: AsyncExitStack, database: Database, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("orderbook.addons.history.writer.DAY", 1)
    venue = await alone(tmp_path, stack)

    async def trade_a_lot(price: int) -> int:
        orders = [order for _ in range(100) for order in crossing(price)]
        return (await venue.api.place(orders))["index"]

    def grow_and_expire(connection: Any, *times: int) -> bool:
        """A deletion can split a page before it frees one."""
        connection.exec_driver_sql("CREATE TABLE IF NOT EXISTS split AS SELECT zeroblob(100000)")
        return expire(connection, *times)

    now_ms, expire = venue.runtime.wall_ms, writer.expire
    monkeypatch.setattr(writer, "expire", grow_and_expire)
    began_ms = now_ms()
    async with venue.following(database) as follower:
        for price in range(1, 5):
            await venue.history.status(min_index=await trade_a_lot(price))
        full_ms = now_ms()
        retention_ms = full_ms - began_ms  # so all rows expire only after the volume has become full
        await until(lambda: now_ms() > full_ms + retention_ms, "the end of the retention")
        monkeypatch.setattr(Space, "spare", property(lambda space: space.reserve))
        index = await trade_a_lot(5)
        await until(lambda: "enlarge the volume" in follower.problem, "the full volume")
    async with venue.following(database, retention_ms=retention_ms) as follower:
        await until(lambda: follower.position.log_index >= index, "the last entry")
        assert follower.failures["database"] == 0


async def test_the_follower_makes_room_in_a_limited_file(
    tmp_path: Path, stack: AsyncExitStack, database_name: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("orderbook.addons.history.writer.SECOND", 1)
    monkeypatch.setattr("orderbook.addons.history.follower.USED_SHARE", 0.001)
    venue = await alone(tmp_path, stack)
    async with venue.following(stack.enter_context(closing(Database(database_name, 1_000_000)))):
        await venue.trade(1)
        async with asyncio.timeout(SECONDS):
            while 1 in await venue.prices():
                await venue.trade(2)


async def test_the_queries_of_a_stranger_leave_room_for_a_trader(
    tmp_path: Path, stack: AsyncExitStack, database: Database, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("orderbook.server.api.http.history_link.MAX_QUERIES", 12)
    venue, is_released, answer = await alone(tmp_path, stack), threading.Event(), reader.answer
    stack.callback(is_released.set)

    def slow_for_the_stranger(connection: Any, request: Any) -> Any:
        assert request.client != "stranger" or is_released.wait()
        return answer(connection, request)

    async def status_for(role: str, name: str) -> int:
        return (await venue.http.client.get("/v1/history/fills", headers=MINTER.header(role, name))).status

    monkeypatch.setattr(reader, "answer", slow_for_the_stranger)
    async with venue.following(database):
        await venue.history.status(min_index=await venue.trade(1))
        flood = [asyncio.ensure_future(status_for("observer", "stranger")) for _ in range(20)]
        await until(lambda: sum(each.done() for each in flood) >= 14, "the rejections")
        assert await status_for("trader", "alice") == 200
        is_released.set()
        assert set(await asyncio.gather(*flood)) == {200, 429}


async def test_the_token_of_a_trader_is_reported(tmp_path: Path, stack: AsyncExitStack, database: Database) -> None:
    venue = await alone(tmp_path, stack)
    async with venue.following(database, role="trader") as follower:
        await until(lambda: "role auditor" in follower.problem, "the problem")
        probes = await stack.enter_async_context(TestServer(probe_application(venue.runtime, follower, database)))
        async with venue.http.client.session.get(probes.make_url("/metrics")) as response:
            metrics = dict(line.rsplit(" ", 1) for line in (await response.text()).splitlines())
    assert float(metrics["orderbook_history_index"]) == 0
    assert float(metrics["orderbook_history_free_bytes"]) > 0
    assert float(metrics['orderbook_history_failures_total{source="group"}']) > 0


async def test_it_is_ready_while_its_database_answers(tmp_path: Path, stack: AsyncExitStack) -> None:
    venue = await alone(tmp_path, stack)
    database = stack.enter_context(closing(Database(str(tmp_path / "volume" / "history.sqlite"))))
    async with venue.following(database) as follower:
        probes = await stack.enter_async_context(TestServer(probe_application(venue.runtime, follower, database)))

        async def status(path: str) -> int:
            async with venue.http.client.session.get(probes.make_url(path)) as response:
                return response.status

        assert (await status("/livez"), await status("/readyz")) == (200, 503)
        (tmp_path / "volume").mkdir()
        await until(lambda: follower.position.log_index, "the first entries")
        assert await status("/readyz") == 200


async def test_without_an_archive_it_names_the_gap(tmp_path: Path, stack: AsyncExitStack, database: Database) -> None:
    venue = await alone(tmp_path, stack, retained=20)
    async with venue.following(database):
        indexes = {1: await venue.trade(1)}
        assert await venue.prices() == [1]
    indexes |= {price: await venue.trade(price) for price in range(2, 40)}
    async with venue.following(database):
        prices = await venue.prices()
        [gap] = (await venue.history.status())["missing"]
        http, nodes, credentials = venue.connection("admin")
        async with AsyncClient(nodes, credentials=credentials, http=http) as client:
            for start_ms, is_complete in ((None, False), (0, False), (client.time_ms() + 3_600_000, True)):
                assert (await client.profit_and_loss(PAIR, trader="alice", start_ms=start_ms)).complete is is_complete
    assert gap["reason"] == "no_archive" and 2 not in prices and 39 in prices
    assert prices == [price for price, index in indexes.items() if not gap["first"] <= index <= gap["last"]]


async def test_it_waits_for_the_archive_and_catches_up(
    tmp_path: Path, stack: AsyncExitStack, database: Database, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("orderbook.addons.history.source.BATCH_EVENTS", 20)
    bucket = FaultyBucket()
    venue = await alone(tmp_path, stack, 20, bucket)
    async with venue.following(database, bucket):
        await venue.archived(await venue.trade(1))
        assert await venue.prices() == [1]
    bucket.is_full = True
    await venue.trade(*range(2, 40))
    async with venue.following(database, bucket) as follower:
        await until(lambda: "not yet archived" in follower.problem, "the problem")
        bucket.is_full = False
        await venue.trade(40)
        assert await venue.prices() == list(range(1, 41))
        assert (await venue.history.status())["gaps"] == 0


async def test_the_archive_of_an_idle_group_suffices(tmp_path: Path, stack: AsyncExitStack, database: Database) -> None:
    """Such an archive ends with the last change, and so before the entries that a restarted node has."""
    bucket = FaultyBucket()
    venue = await alone(tmp_path, stack, bucket=bucket)
    await venue.archived(await venue.trade(1))
    venue.forget_events()
    async with venue.following(database, bucket):
        assert await venue.prices() == [1]
        assert (await venue.history.status())["gaps"] == 0


async def test_a_restore_removes_the_later_trades(tmp_path: Path, stack: AsyncExitStack, database: Database) -> None:
    """The history needs no archive for this."""
    bucket = FaultyBucket()
    venue = await alone(tmp_path, stack, bucket=bucket)
    async with venue.following(database):
        index = await venue.trade(1, 2)
        await venue.archived(await venue.trade(3))
        assert await venue.prices() == [1, 2, 3]
    restored = await venue.restored(bucket.at("memory://second"), Target(index))
    await restored.trade(4)
    async with restored.following(database):
        assert (await restored.prices(), await restored.gaps()) == ([1, 2, 4], [])
        after_the_skip = (await restored.history.fills(PAIR, from_id=3))["fills"]
        assert [fill["trade_id"] for fill in after_the_skip] == [10**11 + 4]
    assert await lost_prices(database) == [3]


async def test_it_follows_a_group_through_the_archives_of_its_predecessors(
    tmp_path: Path, stack: AsyncExitStack, database: Database
) -> None:
    def empty(name: str) -> Database:
        return stack.enter_context(closing(Database(str(tmp_path / f"{name}.sqlite"))))

    store, other_store = FaultyBucket(), FaultyBucket(url="memory://elsewhere")
    first = await alone(tmp_path, stack, bucket=store, accounts=True)
    await first.fund("first")
    await first.archived(await first.trade(1))
    await first.trade(*range(2, 25))  # the log no longer begins with its first entry, so the new URL needs a snapshot
    await administration.snapshot(first.groups["a"])
    await first.move(store.at("memory://moved"))
    async with first.following(database):
        index = await first.trade(25)
        await first.fund("undone")
        await first.archived(await first.trade(99))
        assert (await first.prices())[-2:] == [25, 99]
    second = await first.restored(store.at("memory://second"), Target(index))
    await second.fund("second")
    await second.archived(await second.trade(26))
    third = await second.restored(other_store)
    await third.archived(await third.trade(27))
    third.forget_events()

    rebuilt = empty("rebuilt")
    async with third.following(rebuilt, other_store) as follower:
        await until(lambda: "--skip-archive memory://second" in follower.problem, "the problem")
    for each in (rebuilt, database):
        async with third.following(each, other_store, store):
            assert (await third.prices(), await third.gaps()) == ([*range(1, 28)], [])
            for path, more in ("report", {}), ("statement", {"trader": "bob"}):
                query = {"day": "2020-01-01", "last_day": "2999-01-01", **more}
                answer = await third.api.call("GET", f"/v1/history/{path}", query=query)
                assert answer["reconciled"] and (answer["notes"][-1]["code"] == "takeover") == (each is database)
            transfers = (await third.api.call("GET", "/v1/history/transfers", query={"trader": "bob"}))["transfers"]
            assert [transfer["reference"] for transfer in transfers] == ["first bob", "second bob"]
    assert await lost_prices(database) == [99]
    async with third.following(empty("partial"), other_store, store, skipped=["memory://moved"]):
        assert (await third.prices(), await third.gaps()) == ([26, 27], [(1, index, "skipped")])


@pytest.mark.parametrize("reason", ["damaged", "not_archived"])
async def test_it_continues_after_a_hole(
    tmp_path: Path, stack: AsyncExitStack, database: Database, reason: str, monkeypatch: pytest.MonkeyPatch
) -> None:
    monkeypatch.setattr("raftgroup.archive.writer.HOLE_INTERVALS", 10**9)  # the regular check must not find it first
    bucket = FaultyBucket()
    venue = await alone(tmp_path, stack, bucket=bucket)
    await venue.archived(await venue.trade(1))
    await venue.archived(index := await venue.trade(2))
    hole = next(log for log in map(LogName.parse, bucket.objects) if log and log.first <= index <= log.last)
    await venue.trade(*range(3, 25))
    await administration.snapshot(venue.groups["a"])
    await venue.archived(await venue.trade(25))
    bucket.objects[str(LogName(1 << 40, 1, 0, hole.incarnation))] = b"forged, and it claims all entries"
    bucket.objects[str(hole)] = b"damaged"
    if reason == "not_archived":
        del bucket.objects[str(hole)]
    venue.forget_events()
    async with venue.following(database, bucket) as follower:
        await until(lambda: "orderbook archive check" in follower.problem, "the problem")
        assert await venue.archiver.check()
        await venue.trade(26)
        prices, [(first, _, why)] = await venue.prices(), await venue.gaps()
    assert (prices, first, why) == ([1, 25, 26], hole.first, reason)


async def test_retention_learns_how_far_the_history_is(
    tmp_path: Path, stack: AsyncExitStack, database: Database, monkeypatch: pytest.MonkeyPatch
) -> None:
    venue = await alone(tmp_path, stack)
    incarnation, index = venue.groups["a"].identity.incarnation, await venue.trade(1)
    assert await venue.link.read_index(incarnation) == 0
    async with venue.following(database):
        await venue.history.status(min_index=index)
        monkeypatch.setattr("orderbook.protocol.history_queries.WAIT_SECONDS", 0)
        assert await venue.link.read_index(incarnation) >= index
        assert await venue.link.read_index(bytes(16)) == 0


@pytest.mark.parametrize("shared", [[1, 2], []], ids=["with a shared fill", "with a shared order only"])
async def test_a_recovery_removes_what_the_survivor_lacks(
    tmp_path: Path, stack: AsyncExitStack, database: Database, shared: list[int]
) -> None:
    venue = Venue(tmp_path, stack)
    await venue.begin("a", "b", "c")
    await venue.serve(venue.leader())
    name, survivor = next(each for each in venue.groups.items() if each[0] != venue.leader())
    async with venue.following(database):
        for price in shared:
            await venue.trade(price)
        placed = await venue.api.place({"pair": PAIR, "side": "ask", "price": 50, "quantity": 1})
        await until(lambda: survivor.state.index >= placed["index"], "the survivor to have the order")
        venue.channels[name].cut()
        await venue.trade(50)
        assert await venue.prices() == [*shared, 50]
    await until(lambda: not survivor.replica.leader, "the survivor to lose its leader")
    await venue.serve(name)
    status = await venue.api.group()
    await venue.api.recover(venue.api.address, name, status["id"], status["last_term"], status["last_index"])
    await venue.trade(4)
    async with venue.following(database):
        assert await venue.prices() == [*shared, 4]
        assert [(order["status"], order["filled"]) for order in (await venue.history.orders())["orders"]] == [
            ("open", 0)
        ]
    assert await lost_prices(database) == [50]


async def test_the_history_of_another_group_stays(tmp_path: Path, stack: AsyncExitStack, database: Database) -> None:
    venue = await alone(tmp_path / "one", stack)
    async with venue.following(database):
        await venue.history.status(min_index=await venue.trade(1))
    async with (await alone(tmp_path / "other", stack)).following(database) as follower:
        await until(lambda: "use an empty database" in follower.problem, "the problem")
    assert await lost_prices(database) == []


async def test_the_history_stops_before_an_event_that_it_would_store_only_in_part(
    tmp_path: Path, stack: AsyncExitStack, database: Database, monkeypatch: pytest.MonkeyPatch
) -> None:
    venue = await alone(tmp_path, stack)
    later = LaterVersion(monkeypatch)
    async with venue.following(database) as follower:
        for price, (change, addition) in enumerate(
            (
                (lambda raw: [127, *raw[1:]], "the kind 127"),
                (lambda raw: [*raw, 0, 1], "a further field of fill"),
                (lambda raw: [*raw[:7], 127, *raw[8:]], "the taker_side 127 of fill"),
            ),
            100,
        ):
            later.change_event = lambda raw, change=change: change(raw) if raw[0] == EventKind.FILL else raw
            index = await venue.trade(price)
            await until(lambda addition=addition: addition in follower.problem)
            assert BOTH_VERSIONS in follower.problem and follower.position.log_index < index
            later.change_event = lambda raw: raw  # as after an upgrade of the history
            await until(lambda index=index: follower.position.log_index >= index)
        assert [fill["price"] for fill in (await venue.api.call("GET", "/v1/history/fills"))["fills"]] == [
            100,
            101,
            102,
        ]
