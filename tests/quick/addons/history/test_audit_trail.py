"""The audit trail in the history: from feeds, from archives and through a restore."""

from __future__ import annotations

import re
from contextlib import AsyncExitStack, closing
from pathlib import Path
from typing import Any

from orderbook import AsyncClient
from orderbook.addons.history.database import LOST_AUDIT, Database
from orderbook.book import EventKind
from orderbook.cli.archive.export import export
from orderbook.server.feeds.audit import EVENTS
from raftgroup.archive.objects import public_key_of
from raftgroup.archive.reader import Archive
from raftgroup.archive.target import Target
from support.faults.bucket import FaultyBucket
from support.history.venue import MINTER, Venue, alone
from support.paths import ROOT


async def trail(venue: Venue, **filters: Any) -> list[tuple[int, int, str, str]]:
    http, nodes, credentials = venue.connection("auditor")
    records = await AsyncClient(nodes, credentials=credentials, http=http).audit_trail(**filters)
    return [(*record.sequence, record.principal, record.event) for record in records]


async def test_feeds_and_archives_give_the_same_trail(tmp_path: Path, database: Database) -> None:
    async with AsyncExitStack() as stack:
        bucket = FaultyBucket()
        venue = await alone(tmp_path, stack, bucket=bucket, accounts=True)

        async def post(role: str, name: str, path: str, body: Any, method: str = "POST", expect: int = 200) -> None:
            await venue.http.call(method, path, body, expect, headers=MINTER.header(role, name))

        async with venue.following(database):
            for role, name in ("wallet", "bank"), ("admin", "ann"):
                deposit = {"reference": name, "time_ms": venue.runtime.wall_ms(), "asset": "ETH", "amount": "5"}
                await post(role, name, "/v1/deposits", {**deposit, "trader": "@fees"}, expect=201)
            await post("admin", "ben", "/v1/configuration", {"settings": {"max_keys": 77}}, "PUT")
            kept = await trail(venue)
            assert [row[2:] for row in kept[-2:]] == [("ann", "transferred"), ("ben", "settings_changed")]
            assert {"accounts_enabled", "pair_defined"} < {row[3] for row in kept}
            assert await trail(venue, principal="bank") == []
            assert await trail(venue, trader="@fees") == await trail(venue, event="transferred") == [kept[-2]]
            assert await trail(venue, limit=2) == kept[-2:]
            await post("admin", "ben", "/v1/halt", {})
            *_, undone = await trail(venue)
            await venue.archived(undone[0])
        for role in "trader", "observer", "wallet":
            await venue.http.call("GET", "/v1/history/audit", None, 403, headers=MINTER.header(role, "x"))
            stream = await venue.http.client.get("/v1/streams/events?audit=true", headers=MINTER.header(role, "x"))
            assert stream.status == 403

        archive, exported = Archive(bucket, [public_key_of(venue.key)]), []
        indexes = range(1, undone[0] + 1)
        await export(venue.runtime, archive, await archive.catalog(), indexes, exported.append, audit=True)
        assert [(row["index"], row["ordinal"], row["principal"], row["event"]) for row in exported] == [*kept, undone]

        restored = await venue.restored(bucket.at("memory://second"), Target(kept[-1][0]))
        async with restored.following(database, bucket):
            followed = await trail(restored)
        assert followed[: len(kept)] == kept
        assert {"restored", "taken_over", "takeover_resumed"} <= {row[3] for row in followed[len(kept) :]}
        lost = await database.read(lambda connection: connection.execute(LOST_AUDIT.select()).all())
        assert [(row.principal, row.event) for row in lost] == [("ben", "killed")]

        await restored.archived(followed[-1][0])
        restored.forget_events()
        async with restored.following(stack.enter_context(closing(Database(str(tmp_path / "empty")))), bucket):
            assert await trail(restored) == followed


async def test_the_orders_of_an_admin_are_shown_in_the_steps_of_their_time(tmp_path: Path, database: Database) -> None:
    async with AsyncExitStack() as stack:
        venue = await alone(tmp_path, stack)
        http, nodes, credentials = venue.connection("admin")
        async with venue.following(database), AsyncClient(nodes, credentials=credentials, http=http) as admin:
            for tick, lot in ("0.05", "0.1"), ("2", "0.001"):
                await admin.define_pair("SOL/EUR", tick, lot)
                placed = await admin.place("ask", "SOL/EUR", "3", "10", trader="bob")
                await admin.amend(placed.order_id, price="8", trader="bob")
                await admin.halt("SOL/EUR", cancel=True)
                await admin.delist_pair("SOL/EUR")
            details = [record.detail for record in await admin.audit_trail(trader="bob")]
    numbers = [(each["price"], each["quantity"], each.get("old_price")) for each in details]
    assert numbers == [(10, 3, None), (8, 3, 10)] * 2


async def test_a_change_of_the_members_is_read_at_once(tmp_path: Path, database: Database) -> None:
    async with AsyncExitStack() as stack:
        venue = Venue(tmp_path, stack)
        await venue.begin("a", "b", "c")
        await venue.serve(venue.leader())
        async with venue.following(database):
            http, nodes, credentials = venue.connection("admin")
            client = AsyncClient(nodes, credentials=credentials, http=http)
            status = await client.status(consistency="strong")
            members = status.configuration.members
            staying = sorted(members, key=lambda member: not member.leader)[:2]
            await client.change_members([(one.name, one.id) for one in staying], [], status.configuration.index)
            requested, changed = await client.audit_trail(limit=2)
    assert (requested.principal, requested.event) == ("a", "members_change_requested")
    assert (changed.event, len(changed.detail["voters"])) == ("members_changed", 2)


def test_the_trail_has_every_event_that_is_not_routine_and_the_docs_list_them() -> None:
    of_orders = {"accepted", "rejected", "fill", "cancelled", "amended", "expired", "continued", "report"}
    routine = of_orders | {"transfer_repeated", "mailbox_changed"}
    assert {kind.name.lower() for kind in EventKind} - {*EVENTS} == routine
    table = (ROOT / "docs/venue/reports.md").read_text().partition("| event | meaning |")[2].partition("\n\n")[0]
    assert {name for row in table.splitlines()[2:] for name in re.findall(r"\w+", row.split("|")[1])} == {*EVENTS}
