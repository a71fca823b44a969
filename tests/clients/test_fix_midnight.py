"""QuickFIX for C++ trades across its midnight, with the configuration of the guide, while a gateway is killed."""

from __future__ import annotations

import asyncio
from collections import Counter
from decimal import Decimal
from functools import partial
from itertools import count
from pathlib import Path
from time import time

import pytest

from support import waiting
from support.clients.exchange import PAIR, SECONDS
from support.clients.fix_venue import FixVenue, Message, Session, fix_venue, reports_of_the_feed

ORDER = f"55={PAIR} 54=1 60=20260101-00:00:00 40=2 1=fund"
DAY_SECONDS = 14  # enough for the Logon, and for the first acknowledgement 5 s later
OLD_NUMBERS = 500  # the old day uses at least these, and the new day far fewer before its first Logon
DEAF_SECONDS = 2  # before midnight; the engine would give up its connection after 4.8

until = partial(waiting.until, seconds=SECONDS, every=0.02)


class Ledger:
    """Books the reports of a session by the rules of the guide. It knows nothing but the messages of the engine."""

    def __init__(self, session: Session) -> None:
        self.reports: dict[str, Message] = {}  # by ExecID
        self.repeated: list[Message] = []  # as they first arrived
        self.balances = Counter({"ETH": Decimal(10_000), "USDC": Decimal(10_000_000)})
        for report in session.find("35=8"):
            if report[17] in self.reports:
                assert report.get(97) == "Y", f"a report is repeated without PossResend: {report}"
                self.repeated.append(self.reports[report[17]])
                continue
            self.reports[report[17]] = report
            if report[150] == "F":
                self.balances["ETH"] += Decimal(report[32])
                self.balances["USDC"] -= Decimal(report[32]) * Decimal(report[31])
                self.balances[report[479]] -= Decimal(report[12])


@pytest.mark.timeout(300)
async def test_no_report_is_lost_or_booked_twice_across_midnight(tmp_path: Path) -> None:
    async with fix_venue(tmp_path, "quickfix-cpp", DAY_SECONDS) as venue, reports_of_the_feed(venue) as feed:
        await venue.admin.place("ask", PAIR, "1000", "3001", trader="bob")
        for session in venue.sessions:
            await session.expect("35=A")
        for _ in range(OLD_NUMBERS):
            venue.orders.send("0", "")
        await venue.orders.ask("D", f"11=stands {ORDER} 59=1 38=100 44=2999", "11=stands")
        async with asyncio.TaskGroup() as tasks:
            ended = asyncio.Event()
            tasks.create_task(trade(venue, ended))
            await lose_the_last_reports_and_the_answer_to_the_reset(venue)
            await until(lambda: len(new_day(venue.orders.received)) > 1, "the new day")
            ended.set()
        last = await venue.orders.ask("F", f"11=last 41=stands 55={PAIR} 54=1 60=20260101-00:00:00", "11=last 150=4")
        await venue.drop_copy.expect(f"17={last[17]}")
        await until(lambda: feed[-1].status == "cancelled", "the feed")

        balances = await venue.admin.balances(trader="alice")
        for session in (venue.orders, venue.drop_copy):
            ledger = Ledger(session)
            assert [id.partition("-")[2] for id in ledger.reports] == ["{}-{}".format(*each.sequence) for each in feed]
            assert ledger.balances == {asset: balance.free for asset, balance in balances.items()}
            assert {report[1] for report in ledger.reports.values()} == {"fund"}
            assert all(int(report[34]) > acknowledged(session) for report in ledger.repeated)
        check_orders(venue.orders)
        for session in venue.sessions:
            await until(lambda: new_day(session.received), "the new day")  # noqa: B023
            assert not [each for each in session.sent + session.received if each[35] in "3jB" or each.get(141) == "Y"]


async def trade(venue: FixVenue, ended: asyncio.Event) -> None:
    """Send orders without waiting for their answers, and let another trader fill the standing one."""
    for number in count():
        if ended.is_set():
            return
        venue.orders.send("D", f"11=takes-{number} {ORDER} 59=3 38=0.002 44=3001")
        await venue.admin.place("ask", PAIR, "0.001", "2999", time_in_force="ioc", trader="bob")
        await asyncio.sleep(0.1)


async def lose_the_last_reports_and_the_answer_to_the_reset(venue: FixVenue) -> None:
    async def is_reset() -> bool:
        return any(each.name == "ORDERS" and each.next_in < OLD_NUMBERS for each in await venue.admin.mailboxes())

    await asyncio.sleep(venue.midnight - DEAF_SECONDS - time())
    for gateway in venue.gateways:
        gateway.loses_answers = True
    await until(is_reset, "the reset")
    other, resetting = sorted(venue.gateways, key=lambda gateway: gateway.connected_at)
    other.loses_answers = False
    await resetting.kill()


def new_day(messages: list[Message]) -> list[Message]:
    """Return the messages from the Logon on with which the numbers have gone back."""
    highest = 0
    for position, message in enumerate(messages):
        if int(message[34]) < highest and message[35] in "A4" and message[34] == "1":
            return messages[position:]
        highest = max(highest, int(message[34]))
    return []


def acknowledged(session: Session) -> int:
    """Return a number of the old day that the gateway must have recorded. The very last Heartbeat may be lost."""
    old_day = session.sent[: -len(new_day(session.sent))]
    numbers = [int(each[112].removeprefix("SYNC-")) for each in old_day if each.get(112, "").startswith("SYNC-")]
    return [0, 0, *numbers][-2]


def check_orders(orders: Session) -> None:
    """No order is executed twice, each order of the new day is executed, and the lost reports have followed."""
    ledger = Ledger(orders)
    executed = Counter(report[11] for report in ledger.reports.values() if report[150] == "0")
    assert set(executed.values()) == {1}
    assert {message[11] for message in new_day(orders.sent) if message[35] == "D"} <= executed.keys()
    assert any(report.get(97) == "Y" for report in ledger.reports.values())
