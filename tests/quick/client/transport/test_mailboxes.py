"""``MailboxSession`` with three members in this process."""

from __future__ import annotations

import asyncio
from dataclasses import replace
from unittest.mock import Mock

import pytest

from orderbook import CommandRejected, Unavailable
from orderbook.book import Append, Attach, CancelOrder, Deliver, MailboxItems, Order, PlaceOrder
from orderbook.client.errors import MailboxLost
from orderbook.client.transport import batches, mailboxes
from orderbook.protocol.order_frames import ItemsReply, Read, UnavailableReply
from orderbook.server.api.streams.websockets import WebSocketConnection
from orderbook.server.orders.mailbox_readers import ITEMS, MailboxReaders
from support.cli.run import run
from support.client.mailbox_owner import Owner
from support.client.nodes import NAMES, PAIR, Nodes
from support.waiting import until

NAME = "A/../B"


def place(number: int) -> Deliver:
    order = Order(None, PAIR, "bid", 100, 1, client_order_id=str(number))
    return Deliver(NAME, 0, number, number + 1, f"request {number}", PlaceOrder(order), "bob")


async def test_each_order_is_executed_and_reported_once_although_its_node_and_the_leader_stop(tmp_path):
    async with Nodes(tmp_path) as nodes:
        session = Owner(nodes.gateway())
        [attached] = await session.send([Attach(NAME, True, 1, trader="bob")])
        reading = asyncio.create_task(session.items(attached, 2, 150))
        for start, name in ((2, None), (52, "ada"), (102, await nodes.leader())):
            sending = asyncio.gather(*(session.send([place(number)]) for number in range(start, start + 50)))
            if name is not None:
                await nodes.stop(name)
            assert [changed.next_in for [changed] in await sending] == [*range(start + 1, start + 51)]
            if name is not None:
                await nodes.start(name)
        found = [(item.number, item.text, item.event.client_order_id) for item in await reading]
        assert found == [(number, f"request {number}", str(number)) for number in range(2, 152)]


async def test_a_read_waits_for_the_next_item_and_has_all_its_fields(tmp_path):
    async with Nodes(tmp_path) as nodes:
        session = Owner(nodes.gateway("bea"))
        attached, _ = await session.send([Attach(NAME, True, 1, trader="bob"), place(2)])
        reading = asyncio.create_task(session.read(attached, 3))
        member = nodes.groups["bea"]._member
        listeners = len(member.on_applied)
        await until(lambda: len(member.on_applied) > listeners)
        cancel = Deliver(NAME, 0, 3, 4, "cancel", CancelOrder("2", 0), "bob")
        await session.send([cancel, Append(NAME, 0, 'é\x01"', is_admin=True, trader="bob")])
        page = await reading
        assert page == member.machine.query(MailboxItems("bob", NAME, 3))
        assert [(item.text, item.order_status) for item in page.items] == [("cancel", "open"), ('é\x01"', None)]


async def test_an_orderly_close_frees_the_mailbox_at_once_and_cancels_its_orders(tmp_path):
    async with Nodes(tmp_path) as nodes:
        client, stream = nodes.client(), nodes.gateway()
        first, second = Owner(stream, cancel_on_disconnect=True), Owner(stream)
        attached, _ = await first.send([Attach(NAME, True, 1, trader="bob"), place(2)])
        [refusal] = await second.send([Attach(NAME, True, 3, trader="bob")])
        assert refusal.reason == "mailbox_in_use"
        with pytest.raises(CommandRejected, match="mailbox in use"):
            await client.drop_mailbox(NAME, "bob")
        first.send([Append(NAME, 2, trader="bob")])
        await first.close()
        with pytest.raises(Unavailable):
            await first.send([place(3)])
        [view] = await client.mailboxes()
        assert (view.is_attached, view.sent, view.next_out, await client.orders(trader="bob")) == (False, 2, 4, [])
        command = ("admin", "mailboxes", "bob", "--node", nodes.urls["ada"])
        listed = await asyncio.to_thread(run, *command)
        assert listed.stdout.splitlines()[1].split()[:7] == ["bob", NAME, "free", "3", "4", "2", "1"]
        for code in (0, 1):
            assert (await asyncio.to_thread(run, *command, "--drop", NAME)).exit_code == code
        with pytest.raises(MailboxLost):
            await second.read(attached, 1)


async def test_the_owner_is_told_that_a_session_at_another_node_wants_its_mailbox(tmp_path):
    async with Nodes(tmp_path) as nodes:
        owner, other = Owner(nodes.gateway("ada")), Owner(nodes.gateway("bea"))
        [attached] = await owner.send([Attach(NAME, True, 1, trader="bob")])
        await owner.send([place(2)])
        await owner.read(attached, 2)
        await other.send([Attach(NAME, True, 3, trader="bob")])
        await until(owner.contested.is_set)
        await owner.send([place(3)])
        assert [item.number for item in (await owner.read(attached, 3)).items] == [3]


async def test_after_the_end_of_its_session_a_gateway_can_neither_send_nor_read(tmp_path):
    async with Nodes(tmp_path) as nodes:
        session = Owner(nodes.gateway())
        [attached] = await session.send([Attach(NAME, True, 1, trader="bob")])
        reading = asyncio.create_task(session.read(attached, 2))
        session._session.close_session(session._batches.session.session, lambda _answer, _error: None)
        for ending in (reading, session.send([place(2)])):
            with pytest.raises(MailboxLost):
                await ending
        with pytest.raises(MailboxLost):
            await session.send([Attach(NAME, True, 2, trader="bob")])


async def test_a_waiting_read_fails_without_a_leader(tmp_path, monkeypatch):
    async with Nodes(tmp_path) as nodes:
        session = Owner(nodes.gateway(NAMES[0]))
        [attached] = await session.send([Attach(NAME, True, 1, trader="bob")])
        reading = asyncio.create_task(session.read(attached, 2))
        for name in NAMES[1:]:
            await nodes.stop(name)
        monkeypatch.setattr(mailboxes, "TIMEOUT_SECONDS", 0.05)
        session._check_contact(-1)
        with pytest.raises(Unavailable, match="not_online"):
            await reading


async def test_a_node_that_is_behind_is_asked_again(tmp_path):
    async with Nodes(tmp_path) as nodes:
        session = Owner(stream := nodes.gateway())
        [attached] = await session.send([Attach(NAME, True, 1, trader="bob")])
        stream.read = Mock(wraps=stream.read)
        later = asyncio.create_task(session.read(replace(attached, sequence=(1 << 40, 0)), 1))
        await until(lambda: stream.read.call_count > 1)
        await session.close()
        with pytest.raises(Unavailable, match="stopped"):
            await later


async def test_one_read_brings_many_reports_and_a_resend_begins_another(tmp_path):
    async with Nodes(tmp_path) as nodes:
        session = Owner(stream := nodes.gateway())
        [attached] = await session.send([Attach(NAME, True, 1, trader="bob")])
        stream.read = Mock(wraps=stream.read)
        for number in range(2, 12):
            await session.send([place(number)])
            assert [item.number for item in (await session.read(attached, number)).items] == [number]
        assert stream.read.call_count == 1
        assert [item.number for item in await session.items(attached, 5, 7)] == [*range(5, 12)]


async def test_an_owner_that_takes_no_items_gets_one_page_and_delays_no_other(tmp_path):
    async with Nodes(tmp_path) as nodes:
        stream = nodes.gateway()
        slow, other = Owner(stream, "alice"), Owner(stream)
        [attached], [others] = await slow.send([Attach(NAME, True, 1)]), await other.send([Attach(NAME, True, 1)])
        assert slow.take(attached, 2) is None
        for _ in range(5):
            await slow.send([Append(NAME, 0, "a text")] * 150)
        await other.send([place(2)])
        assert len((await other.read(others, 2)).items) == 1
        assert sum(len(reply.items) for reply in slow._reading.replies) == ITEMS
        assert [item.number for item in await slow.items(attached, 2, 750)] == [*range(2, 752)]


async def test_the_end_of_a_session_cancels_only_its_own_orders(tmp_path):
    async with Nodes(tmp_path) as nodes:
        stream = nodes.gateway()
        owners = {name: Owner(stream, cancel_on_disconnect=True) for name in "ab"}
        for name, owner in owners.items():
            order = PlaceOrder(Order(None, PAIR, "bid", 100, 1, client_order_id=name))
            await owner.send([Attach(name, True, 1), Deliver(name, 0, 2, 3, "", order)])
        await owners["a"].close()
        assert [order.client_order_id for order in await nodes.client().orders(trader="bob")] == ["b"]


async def test_many_reads_get_one_small_page_and_a_stream_that_takes_no_bytes_gets_none(tmp_path, monkeypatch):
    async with Nodes(tmp_path) as nodes:
        session = Owner(nodes.gateway("ada"))
        texts = [Append(NAME, 0, "x" * 1000, trader="bob")] * 200
        attached, *_ = await session.send([Attach(NAME, True, 1, trader="bob"), *texts])
        readers, streams = MailboxReaders(nodes.groups["ada"]._member), [[], [], []]
        for replies in streams:
            readers.read(
                Mock(reply_to_read=replies.append, queued_bytes=0), Read(1, "bob", NAME, attached.sequence[0], 2)
            )
        await until(lambda: all(streams))
        assert [type(reply) for [reply] in streams] == [UnavailableReply, UnavailableReply, ItemsReply]
        assert 60_000 < sum(map(len, streams[-1][0].items)) <= 64 << 10
        with monkeypatch.context() as patch:
            patch.setattr(WebSocketConnection, "queued_bytes", 1 << 20)
            reading = asyncio.create_task(session.items(attached, 2, 200))
            await until(lambda: "not executed (over_budget)" in session._stream.problems.values())
        assert [item.number for item in await reading] == [*range(2, 202)]


async def test_the_commands_of_one_call_are_not_split(tmp_path, monkeypatch):
    monkeypatch.setattr(batches, "BATCH_COMMANDS", 3)
    async with Nodes(tmp_path) as nodes:
        session, sizes = Owner(nodes.gateway()), []
        read = session._batches._read
        session._batches._read = lambda answer, count: sizes.append(count) or read(answer, count)
        await session.send([Attach(NAME, True, 1, trader="bob")])
        await asyncio.gather(*(session.send([place(number), place(number + 1)]) for number in (2, 4)))
        assert sizes == [1, 2, 2]
