"""``examples/wallet.py`` against books in this process."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from itertools import count
from sqlite3 import Connection
from typing import Any

import pytest

import wallet as example
from orderbook import ApiRejected, GroupError
from orderbook.book import EnableAccounts
from orderbook.book.messages.constants import DAY_MS
from orderbook.exchange import START_MS
from support.wallet.incarnations import Incarnation, MovableClient
from wallet import CONFLICT, Payment, PlayBank, Report, Wallet, WrongGroup, open_database


class Venue:
    """The asset is always USDC. The wallet and the bank share a database."""

    def __init__(self, database: Connection, client: MovableClient) -> None:
        self.database, self.client = database, client
        self.bank = PlayBank(database)
        self.restart()

    def restart(self) -> None:
        self.wallet = Wallet(self.database, self.bank)

    async def step(self) -> Report:
        return await self.wallet.step(self.client)

    async def credit(self, id: str, amount: int, trader: str = "alice", time_ms: int = START_MS) -> Report:
        self.bank.add(Payment(id, time_ms, trader, str(amount), "USDC"), "in")
        return await self.step()

    async def request(self, reference: str, amount: int, trader: str = "alice", time_ms: int = START_MS) -> None:
        await self.client.request_withdrawal(trader, amount, "USDC", reference=reference, time_ms=time_ms)

    async def make_safe(self) -> None:
        """Archive everything, and let the wallet notice it."""
        for _ in range(2):
            self.client.group.archive()
            await self.step()

    def take_over(self, state: Any = None) -> Incarnation:
        old = self.client.group
        self.client.group = old.successor(state)
        return old

    async def balance(self, trader: str = "alice") -> tuple[int, int]:
        balance = (await self.client.balances(trader=trader))["USDC"]
        return int(balance.free), int(balance.held)

    def payouts(self) -> list[tuple[str, str, int]]:
        query = "SELECT id, trader, CAST(amount AS INTEGER) FROM payments WHERE direction = 'out' ORDER BY id"
        return [tuple(row) for row in self.database.execute(query)]


async def new_client(name: str = "a") -> MovableClient:
    client = MovableClient(Incarnation(name))
    await client.execute(EnableAccounts())
    await client.define_asset("USDC")
    client.group.archive()
    return client


@pytest.fixture
async def venue() -> Any:
    with closing(open_database(":memory:")) as database:
        yield Venue(database, await new_client())


async def test_it_credits_pays_voids_and_moves(venue: Venue) -> None:
    await venue.credit("1", 25_000)
    await venue.credit("2", 25_000)  # an equal payment is another one
    await venue.request("small", 100)
    await venue.request("large", 20_000)
    venue.wallet.move("gift", START_MS, [("alice", "bob", "7", "USDC")], "a gift")
    assert await venue.step() == Report("a", False, {})
    assert venue.payouts() == [("small", "alice", 100)]
    assert (await venue.balance(), await venue.balance("bob")) == ((49_893, 0), (7, 0))
    with pytest.raises(ValueError, match=CONFLICT):
        venue.wallet.move("gift", START_MS, [("alice", "bob", "8", "USDC")], "a gift")


async def test_frozen_requests_wait_and_delay_no_others(venue: Venue) -> None:
    await venue.credit("1", 100)
    await venue.credit("2", 100, "bob")
    await venue.request("of bob", 1, "bob")
    await venue.request("of alice", 2)
    await venue.client.suspend("alice", freeze_withdrawals=True)
    assert await venue.step() == Report("a", False, {})
    assert venue.payouts() == [("of bob", "bob", 1)]
    with pytest.raises(ApiRejected, match="withdrawals of alice are frozen"):
        await venue.client.wait_until_payable("of alice")
    await venue.client.reinstate("alice")
    await venue.step()
    assert await venue.balance() == (98, 0)


class Killed(BaseException):
    pass


@contextmanager
def killed_after(changes: int, venue: Venue) -> Iterator[None]:
    """Raise Killed at the first line of the example after this many changes of a database or the group.

    A kill at any other line leaves the same state as one of these.
    """
    states, earlier = set(), sys.gettrace()

    def trace(frame: Any, event: str, _: Any) -> Any:
        if frame.f_code.co_filename != example.__file__:
            return None
        states.add((venue.database.total_changes, len(venue.client.group.entries)))
        if event == "line" and len(states) > changes:
            raise Killed
        return trace

    sys.settrace(trace)
    try:
        yield
    finally:
        sys.settrace(earlier)


async def add_work(venue: Venue) -> None:
    """Prepare a payout, a void, a deposit, and a move that needs the deposit."""
    await venue.credit("1", 30_000)
    await venue.request("small", 100)
    await venue.request("large", 20_000)
    venue.client.group.archive()
    venue.bank.add(Payment("2", START_MS, "bob", "50", "USDC"), "in")
    venue.wallet.move("fee", START_MS, [("bob", "@fees", "5", "USDC")], "a fee")


async def finish_work(venue: Venue) -> None:
    await venue.step()
    await venue.client.resume_after_takeover()
    assert not (await venue.step()).problems
    assert venue.payouts() == [("small", "alice", 100)]
    assert [await venue.balance(name) for name in ("alice", "bob", "@fees")] == [(29_900, 0), (45, 0), (5, 0)]


@pytest.mark.parametrize("has_takeover", [False, True])
async def test_it_can_be_killed_at_any_line(has_takeover: bool) -> None:
    for changes in count():
        with closing(open_database(":memory:")) as database:
            venue = Venue(database, await new_client())
            await add_work(venue)
            with suppress(Killed), killed_after(changes, venue):
                await venue.step()
                assert changes > 10
                return
            venue.restart()
            if has_takeover:
                venue.take_over()
            await finish_work(venue)


@pytest.mark.parametrize("returns", [False, True])
@pytest.mark.parametrize("call", range(10))
async def test_another_incarnation_can_answer_any_call(venue: Venue, call: int, returns: bool) -> None:
    """With ``returns``, the client sends only this one call to the new group, and continues with the old one."""
    await add_work(venue)
    groups, calls = [venue.client.group], count()

    def route() -> None:
        if (number := next(calls)) == call:
            groups.append(groups[0].successor())
        venue.client.group = groups[0 if returns and number != call else -1]

    venue.client.before_call = route
    for _ in range(3):
        with suppress(GroupError, TimeoutError):
            await venue.step()
    venue.client.before_call, venue.client.group = lambda: None, groups[1]
    await finish_work(venue)


async def test_a_decision_stays_if_the_bank_changes_its_mind(venue: Venue, monkeypatch: pytest.MonkeyPatch) -> None:
    async def is_away(payment: Payment) -> None:
        raise ConnectionError

    async def never(request: Any) -> bool:
        return False

    await venue.credit("1", 100)
    await venue.request("w", 60)
    with monkeypatch.context() as patch, pytest.raises(ConnectionError):
        patch.setattr(venue.bank, "pay", is_away)
        await venue.step()
    monkeypatch.setattr(venue.bank, "approves", never)
    await venue.step()
    assert (venue.payouts(), await venue.balance()) == ([("w", "alice", 60)], (40, 0))
    monkeypatch.setattr(venue.bank, "pay", is_away)  # a bank need not keep the id of a finished payment
    venue.take_over()
    await venue.step()
    assert await venue.balance() == (40, 0)


async def test_a_request_that_is_not_archived_is_not_decided_and_can_come_again(venue: Venue) -> None:
    await venue.credit("1", 100)
    await venue.credit("2", 100, "bob")
    new = venue.client.group.successor()
    await venue.request("w", 60)
    with pytest.raises(TimeoutError):
        await venue.step()
    venue.client.group = new
    assert await venue.step() == Report("a+", True, {})
    await venue.request("w", 70, "bob")
    new.archive()
    assert (await venue.step()).awaits_resume and venue.payouts() == []
    await venue.client.resume_after_takeover()
    await venue.step()
    assert venue.payouts() == [("w", "bob", 70)]
    assert (await venue.balance(), await venue.balance("bob")) == ((100, 0), (30, 0))


async def test_it_repeats_only_what_was_not_safe(venue: Venue) -> None:
    for id in "abcde":
        await venue.credit(id, 1)
    await venue.make_safe()
    await venue.credit("lost", 1)
    venue.take_over()
    before = len(venue.client.group.entries)
    await venue.step()
    assert (len(venue.client.group.entries) - before, await venue.balance()) == (1, (6, 0))


async def test_it_goes_further_back_after_a_restore_to_an_earlier_moment(venue: Venue) -> None:
    await venue.credit("1", 100)
    earlier = venue.client.group.fork()
    await venue.credit("2", 20_000)
    await venue.request("void", 20_000)
    await venue.step()
    await venue.request("paid", 160)
    await venue.make_safe()
    venue.take_over(earlier)
    assert await venue.step() == Report("a+", True, {})
    assert (venue.payouts(), await venue.balance()) == ([("paid", "alice", 160)], (19_940, 0))
    assert (await venue.client.transfer("void")).status == "voided"


@pytest.mark.parametrize("amount", [60, 20_000], ids=["paid", "voided"])
async def test_a_decision_never_applies_to_another_request_with_its_reference(venue: Venue, amount: int) -> None:
    await venue.credit("1", 20_000)
    await venue.credit("2", 100, "bob")
    earlier = venue.client.group.fork()
    await venue.request("w", amount)
    await venue.make_safe()
    payouts = venue.payouts()
    venue.take_over(earlier)
    await venue.request("w", 70, "bob")
    await venue.client.resume_after_takeover()
    assert list((await venue.step()).problems) == ["w"]
    venue.wallet.dismiss("w")
    assert (await venue.step()).problems == {"w": CONFLICT}
    assert (venue.payouts(), await venue.balance("bob")) == (payouts, (30, 70))


async def test_a_rejected_record_blocks_no_other_and_is_tried_again(venue: Venue) -> None:
    venue.bank.add(Payment("1", START_MS, "alice", "2", "ETH"), "in")
    assert "unknown asset ETH" in (await venue.step()).problems["bank:1"]
    await venue.make_safe()
    venue.restart()
    assert list((await venue.credit("2", 5)).problems) == ["bank:1"]
    await venue.make_safe()
    await venue.client.define_asset("ETH")
    venue.client.group.archive()
    for _ in range(2):
        assert not (await venue.step()).problems
        assert [balance.free for balance in (await venue.client.balances(trader="alice")).values()] == [2, 5]
        venue.take_over()


async def test_a_payment_that_is_too_old_needs_a_person(venue: Venue) -> None:
    await venue.credit("1", 1)
    earlier = venue.client.group.fork()
    await venue.client.sleep(36 * DAY_MS / 1000)
    await venue.credit("2", 1, time_ms=venue.client.time_ms())
    assert "forgotten" in (await venue.credit("late", 50)).problems["bank:late"]
    venue.wallet.dismiss("bank:late")
    with pytest.raises(ValueError, match="no rejected transfer"):
        venue.wallet.dismiss("bank:2")
    await venue.make_safe()
    venue.take_over(earlier)
    assert not (await venue.step()).problems
    assert await venue.balance() == (2, 0)


async def test_a_payment_whose_reference_is_taken_is_not_dropped(venue: Venue) -> None:
    await venue.credit("1", 100)
    await venue.request("bank:2", 1)
    await venue.step()
    assert (await venue.credit("2", 5)).problems == {"bank:2": CONFLICT}
    assert [payment.id for payment in await venue.bank.incoming()] == ["2"]


async def test_it_leaves_a_demoted_group(venue: Venue) -> None:
    group, calls = venue.client.group, count()
    venue.client.before_call = lambda: setattr(group, "is_demoted", next(calls) > 0)
    with pytest.raises(ApiRejected):
        await venue.credit("1", 100)
    with pytest.raises(WrongGroup, match="demoted"):
        await venue.step()
    venue.take_over()
    assert not (await venue.step()).problems
    assert await venue.balance() == (100, 0)


async def test_it_does_not_repeat_its_journal_in_an_unrelated_group(venue: Venue) -> None:
    await venue.credit("1", 100)
    await venue.make_safe()
    with pytest.raises(WrongGroup, match="has no transfer of this wallet"):
        await venue.wallet.step(await new_client("staging"))


async def test_it_continues_with_a_group_that_has_forgotten_all_its_records(venue: Venue) -> None:
    await venue.credit("1", 100)
    await venue.make_safe()
    await venue.client.sleep(36 * DAY_MS / 1000)
    await venue.client.deposit("bob", 1, "USDC")
    assert await venue.client.transfer("bank:1") is None
    venue.restart()
    assert await venue.credit("2", 5, time_ms=venue.client.time_ms()) == Report("a", False, {})
    assert await venue.balance() == (105, 0)
