"""FIX engines of other projects trade while the leader, gateways and all nodes fail.

Each engine validates what it receives with its own dictionary, and would answer a violation with a Reject.
"""

from __future__ import annotations

import asyncio
from collections.abc import AsyncIterator, Awaitable, Callable
from contextlib import asynccontextmanager
from decimal import Decimal
from functools import partial
from itertools import count
from pathlib import Path
from time import monotonic

import pytest

from orderbook.book import Report
from support import waiting
from support.clients.exchange import PAIR, SECONDS
from support.clients.fix_venue import FixVenue, Message, Session, fix_venue, reports_of_the_feed

ORDER = f"55={PAIR} 54=1 60=20260101-00:00:00"
WINDOW = 40  # requests without an answer
PAUSE_SECONDS = 15
EXEC_TYPES = {"D": "0", "G": "5", "F": "4"}  # of the answer, by the type of the request

until = partial(waiting.until, seconds=SECONDS, every=0.02)


class Desk:
    """Places, amends and cancels orders without waiting for each answer, also while the session is disconnected."""

    def __init__(self, venue: FixVenue) -> None:
        self.requests: dict[str, tuple[str, float]] = {}  # the type and the time, by ClOrdID
        self.answered_at: dict[str, float] = {}
        self._venue = venue
        self._rounds = count()
        venue.orders.on_message = self._note_answer

    def send(self, message_type: str, name: str, fields: str) -> None:
        self.requests[name] = message_type, monotonic()
        self._venue.orders.send(message_type, f"11={name} {ORDER} {fields}")

    @asynccontextmanager
    async def trading(self) -> AsyncIterator[None]:
        """Trade in the background. In the end, wait for all answers."""
        ended = asyncio.Event()

        async def trade() -> None:
            while not ended.is_set():
                if len(self.requests) - len(self.answered_at) < WINDOW:
                    n = next(self._rounds)
                    self.send("D", f"rests-{n}", "40=2 59=1 38=0.010 44=2990")
                    self.send("G", f"amends-{n}", f"41=rests-{n} 40=2 38=0.020 44=2995")
                    self.send("D", f"takes-{n}", "40=2 59=3 38=0.002 44=3001")
                    self.send("F", f"cancels-{n}", f"41=amends-{n} 38=0.020")
                await asyncio.sleep(0.1)

        async def fill() -> None:
            while not ended.is_set():
                await sell(self._venue)
                await asyncio.sleep(0.3)

        async with asyncio.TaskGroup() as tasks:
            tasks.create_task(trade())
            tasks.create_task(fill())
            yield
            ended.set()
        await until(lambda: len(self.answered_at) == len(self.requests), "all answers")

    async def trades_after(self, moment: float) -> float:
        """Wait for the answer to a request that was sent after ``moment``. Return the seconds between the two."""

        def answers() -> list[float]:
            return [at for name, at in self.answered_at.items() if self.requests[name][1] > moment]

        await until(lambda: len(answers()) >= WINDOW, "answers to new requests")
        return min(answers()) - moment

    def _note_answer(self, message: Message) -> None:
        if message.get(11) in self.requests:
            self.answered_at.setdefault(message[11], monotonic())


async def sell(venue: FixVenue) -> None:
    """Fill a part of alice's standing order. This report does not answer a request."""
    await venue.admin.place("ask", PAIR, "0.001", "2999", time_in_force="ioc", trader="bob")


@pytest.mark.timeout(600)
@pytest.mark.parametrize(
    "engine", ["quickfix-cpp", *(pytest.param(name, marks=pytest.mark.long) for name in ("quickfixgo", "quickfixj"))]
)
async def test_no_order_or_report_is_lost_or_doubled(tmp_path: Path, engine: str) -> None:
    async with fix_venue(tmp_path, engine) as venue, reports_of_the_feed(venue) as feed:
        await venue.admin.place("ask", PAIR, "1000", "3001", trader="bob")
        for session in venue.sessions:
            await session.expect("35=A")
        desk = Desk(venue)
        desk.send("D", "stands", "40=2 59=1 38=100 44=2999")
        await venue.orders.expect("11=stands")

        async def has_all_reports() -> bool:
            standing = await venue.admin.order("stands", trader="alice")
            return any(report.order_id == standing.id and report.filled == standing.filled for report in feed)

        seconds = {}
        async with desk.trading():
            await desk.trades_after(monotonic())
            seconds["leader killed"] = await kill_leader(venue, desk)
            seconds["gateway killed"] = await kill_gateway_before_its_answer(venue, desk, feed)
            seconds["gateway paused"] = await pause_gateway(venue, desk)
        await restart_nodes_after_a_logout(venue, desk, has_all_reports)

        await sell(venue)
        await until(has_all_reports, "the feed")
        await compare_reports(venue, desk, feed)
        await ask_about_orders(venue.orders, venue.drop_copy)
        await ask_for_market_data(venue)
        for session in venue.sessions:
            check_session_layer(session)
        assert await venue.admin.check_invariants() == []
        print(f"{engine}: {len(desk.requests)} requests, {len(feed)} reports; seconds until it traded again:")
        print(", ".join(f"{failure} {value:.2f}" for failure, value in seconds.items()))


async def kill_leader(venue: FixVenue, desk: Desk) -> float:
    name = None
    while name is None:
        name = (await venue.admin.status(consistency="strong")).leader
    [leader] = [node for node in venue.group.nodes if node.name == name]
    await venue.group.kill(leader)
    seconds = await desk.trades_after(monotonic())
    await venue.group.start_node(leader)
    return seconds


async def kill_gateway_before_its_answer(venue: FixVenue, desk: Desk, feed: list[Report[Decimal]]) -> float:
    for name in ("lost-1", "lost-2", "lost-3"):  # after a stall, the client may just have changed its gateway
        gateway = venue.gateway_of_orders()
        gateway.loses_answers = True
        desk.send("D", name, "40=2 59=3 38=0.001 44=3001")
        await until(lambda: any(report.client_order_id == name for report in feed), "the commit")  # noqa: B023
        await gateway.kill()
        seconds = await desk.trades_after(monotonic())
        await gateway.run()
        if venue.orders.find(f"11={name} 150=0 43=Y"):
            return seconds
    raise AssertionError("no lost answer was resent")


async def pause_gateway(venue: FixVenue, desk: Desk) -> float:
    """After the pause, the gateway reads old requests from its socket, which the client has sent again elsewhere."""
    began = monotonic()
    await venue.gateway_of_orders().pause(PAUSE_SECONDS)
    await desk.trades_after(monotonic())
    return await desk.trades_after(began + 0.1)


async def restart_nodes_after_a_logout(
    venue: FixVenue, desk: Desk, has_all_reports: Callable[[], Awaitable[bool]]
) -> None:
    """The report of the fill is only in the snapshots. The client continues with the numbers in its files."""
    await venue.orders.log_out()
    await sell(venue)
    await until(has_all_reports, "the feed")
    await venue.restart_nodes()
    await venue.orders.start()
    async with desk.trading():
        await desk.trades_after(monotonic())


async def compare_reports(venue: FixVenue, desk: Desk, feed: list[Report[Decimal]]) -> None:
    expected = [
        ("{}-{}".format(*report.sequence), report.order_id, report.filled, report.last_quantity) for report in feed
    ]
    for session in (venue.orders, venue.drop_copy):
        await until(lambda: len(session.find("35=8")) >= len(feed), "all reports")  # noqa: B023
        assert expected == [
            (report[17].partition("-")[2], int(report[37]), Decimal(report[14]), Decimal(report.get(32, 0)))
            for report in session.find("35=8")
        ]
    answers = [(report[11], report[150]) for report in venue.orders.find("35=8") if report[150] != "F"]
    assert answers == [(name, EXEC_TYPES[message_type]) for name, (message_type, _) in desk.requests.items()]


async def ask_about_orders(orders: Session, drop_copy: Session) -> None:
    """Let the engine validate the other messages of order entry."""
    await orders.ask("H", f"11=stands 55={PAIR} 54=1", "35=8 11=stands 150=I 39=1")
    await orders.ask("H", f"11=unknown 55={PAIR} 54=1", "35=j 379=unknown 380=1")
    await orders.ask("D", f"11=stands {ORDER} 40=2 38=1 44=2000", "35=8 150=8 103=6")
    await orders.ask("D", f"11=off-tick {ORDER} 40=2 38=1 44=2000.001", "35=8 11=off-tick 150=8")
    await orders.ask("D", f"11=market {ORDER} 40=1 152=10", "35=8 11=market 150=F")
    await orders.ask("D", f"11=stop {ORDER} 40=4 38=1 99=3001.01 44=2000 59=0", "35=8 11=stop 150=0")
    await orders.ask("D", f"11=iceberg {ORDER} 40=2 38=1 44=2000 111=0.5 18=6", "35=8 11=iceberg 150=0")
    await orders.ask("F", f"11=no-cancel 41=unknown {ORDER} 38=1", "35=9 11=no-cancel 434=1 102=1")
    await orders.ask("G", f"11=no-amend 41=unknown {ORDER} 40=2 38=1 44=2000", "35=9 11=no-amend 434=2 102=1")
    await orders.ask("AF", "584=open 585=7", "35=8 584=open 150=I 911=3 912=Y")
    await orders.ask("q", "11=no-pair 530=1 55=NO/PAIR 60=20260101-00:00:00", "35=r 11=no-pair 531=0")
    await orders.ask("q", "11=all 530=7 60=20260101-00:00:00", "35=r 11=all 531=7 533=3")
    await orders.ask("AF", "584=none 585=7", "35=8 584=none 911=0")
    await drop_copy.ask("D", f"11=copy {ORDER} 40=2 38=1 44=2000", "35=j 372=D")
    await drop_copy.expect("35=8 11=iceberg 150=4")


async def ask_for_market_data(venue: FixVenue) -> None:
    session, request = venue.market_data, "263=1 264=0 265=1 267=3 269=0 269=1 269=2 146=1 55="

    async def lists_pairs() -> bool:
        session.send("x", "320=pairs 559=4")  # is lost if the session is still connecting
        await asyncio.sleep(0.5)
        return bool(session.find(f"35=y 320=pairs 55={PAIR}"))

    await until(lists_pairs, "the pairs")
    await session.ask("V", f"262=unknown {request}NO/PAIR", "35=Y 262=unknown")
    await session.ask("V", f"262=book {request}{PAIR}", "35=W 262=book 269=1")
    await venue.admin.place("bid", PAIR, "0.001", "3001", trader="alice")
    await session.expect("35=X 262=book 58=buy")
    await venue.admin.halt(PAIR)
    await session.expect("35=f 326=2")


def check_session_layer(session: Session) -> None:
    assert [message for message in session.sent if message[35] in ("3", "j")] == []
    assert [message for message in session.received if message[35] in ("3", "B")] == []
    for messages in (session.sent, session.received):
        logons = [message for message in messages if message[35] == "A"]
        assert all(logon.get(141) != "Y" for logon in logons)
        assert [int(logon[34]) for logon in logons] == sorted({int(logon[34]) for logon in logons})
        assert all(message.get(123) == "Y" for message in messages if message[35] == "4")
