"""``examples/wallet.py`` against books in this process."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import closing, contextmanager, suppress
from decimal import Decimal
from itertools import count
from pathlib import Path
from sqlite3 import Connection
from types import SimpleNamespace
from typing import Any

import pytest

import wallet as example
from orderbook import ApiRejected, GroupError
from orderbook.book import EnableAccounts, RequestWithdrawal
from orderbook.book.messages.constants import DAY_MS
from orderbook.exchange import START_MS
from support.wallet.incarnations import Incarnation, MovableClient
from wallet import CONFLICT, Decision, Payment, PlayBank, Report, Wallet, WrongGroup, open_database


async def void_large_amounts(request: Any, paid_today: Decimal) -> Decision:
    return "pay" if request.amount <= 10_000 else "void"


class Venue:
    """The asset is always USDC. The wallet and the bank share a database."""

    def __init__(self, database: Connection, client: MovableClient) -> None:
        self.database, self.client = database, client
        self.bank = PlayBank(database)
        self.policy: example.Policy = void_large_amounts
        self.restart()

    def restart(self) -> None:
        self.wallet = Wallet(self.database, self.bank, self._ask_policy)

    async def _ask_policy(self, request: Any, paid_today: Decimal) -> Decision:
        return await self.policy(request, paid_today)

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

    async def states(self) -> dict[str, str]:
        return {request.reference: state for request, state in await self.wallet.open_requests(self.client)}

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
@pytest.mark.parametrize("call", range(20))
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


async def test_a_decision_stays_if_the_policy_changes(venue: Venue, monkeypatch: pytest.MonkeyPatch) -> None:
    async def is_away(payment: Payment) -> None:
        raise ConnectionError

    async def never(request: Any, paid_today: Decimal) -> Decision:
        return "void"

    await venue.credit("1", 100)
    await venue.request("w", 60)
    with monkeypatch.context() as patch, pytest.raises(ConnectionError):
        patch.setattr(venue.bank, "pay", is_away)
        await venue.step()
    venue.policy = never
    await venue.client.suspend("alice", freeze_withdrawals=True)
    for review in (venue.wallet.void, venue.wallet.approve):
        with pytest.raises(ValueError, match="the journal has recorded pay"):
            await review(venue.client, "w")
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


async def test_a_record_that_went_astray_to_a_successor_does_not_hide_an_earlier_one(venue: Venue) -> None:
    new = venue.client.group.successor()
    await venue.credit("1", 1)
    await MovableClient(new).deposit("alice", 2, "USDC", reference="bank:2", time_ms=START_MS)
    await venue.credit("2", 2)
    await venue.make_safe()  # the old group is fenced, so nothing becomes safe
    venue.client.group = new
    await venue.step()
    assert await venue.balance() == (3, 0)


async def test_records_that_were_safe_are_not_safe_while_they_are_repeated(venue: Venue) -> None:
    earlier = venue.client.group.fork()
    await venue.credit("1", 1)
    await venue.credit("2", 2)
    await venue.make_safe()
    venue.take_over(earlier)
    await venue.step()
    venue.take_over()  # it loses both records, and the repeat of the second one arrives late
    await venue.client.deposit("alice", 2, "USDC", reference="bank:2", time_ms=START_MS)
    await venue.step()
    assert await venue.balance() == (3, 0)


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
    await venue.credit("2", 1)
    venue.database.execute("DELETE FROM payments")  # the bank uses an id again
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


@pytest.mark.parametrize("kind", ["standby", "copy"])
async def test_it_does_nothing_for_a_standby_or_a_copy(venue: Venue, kind: str) -> None:
    if kind == "standby":
        venue.client.group.name = ""
    else:
        venue.client.group.origin = SimpleNamespace(mode="inspect")
    with pytest.raises(WrongGroup, match=kind):
        await venue.credit("1", 100)
    assert await venue.balance() == (0, 0)


async def test_only_payouts_wait_for_a_node_that_started_without_its_archive(venue: Venue) -> None:
    await venue.credit("1", 100)
    await venue.request("own", 10)
    await venue.request("thief", 60)
    venue.client.group.has_seen_archive = False
    assert await venue.states() == {"own": "undecided", "thief": "undecided"}
    await venue.wallet.void(venue.client, "thief")
    with pytest.raises(TimeoutError, match="own is not payable"):
        await venue.credit("2", 5)
    assert (venue.payouts(), await venue.balance()) == ([], (95, 10))


@pytest.mark.parametrize("awaits_resume", [False, True])
async def test_it_does_nothing_for_another_venue(venue: Venue, awaits_resume: bool) -> None:
    await venue.step()
    venue.restart()
    venue.client = await new_client("staging")
    await venue.client.deposit("alice", 100, "USDC")
    await venue.request("w", 100)
    if awaits_resume:
        venue.client.group.archive()
        venue.take_over()
    for action in (venue.credit("1", 5), venue.states(), venue.wallet.void(venue.client, "w")):
        with pytest.raises(WrongGroup, match="belongs to the venue a, not to staging"):
            await action
    assert (venue.payouts(), await venue.balance()) == ([], (0, 100))


async def test_it_continues_with_a_group_that_has_forgotten_all_its_records(venue: Venue) -> None:
    await venue.credit("1", 100)
    await venue.make_safe()
    await venue.client.sleep(36 * DAY_MS / 1000)
    await venue.client.deposit("bob", 1, "USDC")
    assert await venue.client.transfer("bank:1") is None
    venue.restart()
    assert await venue.credit("2", 5, time_ms=venue.client.time_ms()) == Report("a", False, {})
    assert await venue.balance() == (105, 0)


# --- stopping and reviewing payouts -----------------------------------------------------------------------------------


@pytest.mark.parametrize("moment", ["at the bank", "in the policy"])
@pytest.mark.parametrize("stop", ["frozen", "halted"])
async def test_a_freeze_or_a_halt_stops_the_queued_payouts(
    venue: Venue, monkeypatch: pytest.MonkeyPatch, stop: str, moment: str
) -> None:
    async def stop_payouts() -> None:
        await (venue.client.suspend("alice", freeze_withdrawals=True) if stop == "frozen" else venue.client.halt())

    async def pay(payment: Payment) -> None:
        venue.bank.add(payment, "out")
        await stop_payouts()

    async def policy(request: Any, paid_today: Decimal) -> Decision:
        if request.reference == "b":
            await stop_payouts()
        return "pay"

    monkeypatch.setattr(*((venue.bank, "pay", pay) if moment == "at the bank" else (venue, "policy", policy)))
    await venue.credit("1", 100)
    for reference in "abc":
        await venue.request(reference, 10)
    for _ in range(2):
        assert await venue.step() == Report("a", False, {})
    assert (venue.payouts(), await venue.balance()) == ([("a", "alice", 10)], (70, 20))
    assert await venue.states() == dict.fromkeys("bc", f"undecided, {stop}")


async def test_staff_voids_a_frozen_request_for_good(venue: Venue) -> None:
    await venue.credit("1", 100)
    await venue.request("thief", 60)
    await venue.client.suspend("alice", freeze_withdrawals=True)
    await venue.wallet.approve(venue.client, "thief")
    await venue.make_safe()
    assert await venue.states() == {"thief": "approved, frozen"}
    await venue.wallet.void(venue.client, "thief")
    assert await venue.states() == {"thief": "void, frozen"}
    for _ in range(2):  # the takeover brings the request back
        await venue.client.reinstate("alice")
        await venue.client.resume_after_takeover()
        assert not (await venue.step()).problems
        assert (venue.payouts(), await venue.balance()) == ([], (100, 0))
        venue.take_over()
    for reference, state in (("bank:1", "settled"), ("other", "unknown")):
        with pytest.raises(ValueError, match=f"{reference} is {state}, not an open request"):
            await venue.wallet.void(venue.client, reference)


async def test_a_void_that_arrives_while_the_policy_decides_wins(venue: Venue) -> None:
    async def policy(request: Any, paid_today: Decimal) -> Decision:
        await Wallet(venue.database, venue.bank).void(venue.client, request.reference)
        return "pay"

    venue.policy = policy
    await venue.credit("1", 100)
    await venue.request("w", 60)
    await venue.step()
    assert (venue.payouts(), await venue.balance()) == ([], (100, 0))


async def test_requests_above_the_daily_limit_wait_for_a_review_or_the_next_day(
    venue: Venue, monkeypatch: pytest.MonkeyPatch
) -> None:
    """Log time stands still, as in an idle group."""
    monkeypatch.setattr(example, "now_ms", lambda: START_MS)
    venue.policy = example.daily_limit
    await venue.client.define_asset("ETH")
    await venue.client.define_asset("BTC")
    for asset in ("ETH", "BTC"):
        await venue.client.deposit("alice", 5, asset)
        await venue.client.request_withdrawal("alice", 5, asset, reference=asset, time_ms=START_MS)
    await venue.credit("1", 50_000)
    await venue.credit("2", 50_000, "bob")
    for reference, amount in {"a": 6_000, "b": 4_001, "c": 4_000, "d": 1, "large": 10_001}.items():
        await venue.request(reference, amount, time_ms=START_MS - 2 * DAY_MS)  # an old time does not evade the limit
    await venue.request("of bob", 10_000, "bob")
    assert await venue.step() == Report("a", False, {})
    assert await venue.states() == dict.fromkeys(["BTC", "b", "d", "large"], "undecided")
    await venue.wallet.approve(venue.client, "b")
    monkeypatch.setattr(example, "now_ms", lambda: START_MS + DAY_MS - 1)
    await venue.step()
    assert list(await venue.states()) == ["BTC", "d", "large"]
    monkeypatch.setattr(example, "now_ms", lambda: START_MS + DAY_MS)
    await venue.step()
    assert list(await venue.states()) == ["BTC", "large"]


async def test_an_approval_never_applies_to_another_request_with_its_reference(venue: Venue) -> None:
    venue.policy = example.daily_limit
    await venue.credit("1", 50_000)
    await venue.make_safe()
    await venue.request("w", 11_000)
    await venue.wallet.approve(venue.client, "w")
    venue.take_over()
    await venue.client.resume_after_takeover()
    await venue.request("w", 50_000)
    await venue.step()
    assert (venue.payouts(), await venue.states()) == ([], {"w": "undecided"})


async def test_it_does_not_pay_a_request_that_was_voided_without_it(
    venue: Venue, monkeypatch: pytest.MonkeyPatch
) -> None:
    async def is_away(payment: Payment) -> None:
        raise ConnectionError

    await venue.credit("1", 100)
    await venue.request("w", 60)
    with monkeypatch.context() as patch, pytest.raises(ConnectionError):
        patch.setattr(venue.bank, "pay", is_away)
        await venue.step()
    await venue.client.void_withdrawal("w")
    assert "was voided" in (await venue.step()).problems["w"]
    assert (venue.payouts(), await venue.balance()) == ([], (100, 0))


@pytest.mark.parametrize("command", ["void w", "move m alice bob 1 USDC why", "pay-in 1 alice 1 USDC"])
def test_only_run_creates_a_journal(command: str, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    """A void in a new journal would look successful, and the real wallet would pay the request."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(sys, "argv", ["wallet.py", *command.split()])
    with pytest.raises(SystemExit, match=r"this directory has no wallet\.sqlite"):
        example.main()
    assert not list(tmp_path.iterdir())


# --- restored volumes -------------------------------------------------------------------------------------------------


async def back_up_and_pay_everything(venue: Venue) -> Any:
    """Return a backup in which alice still has the 1,000 that she has withdrawn since."""
    await venue.credit("1", 1000)
    backup = venue.client.group.fork()
    await venue.credit("2", 500, "bob")
    await venue.request("first", 1000)
    await venue.make_safe()
    return backup


@pytest.mark.parametrize("restarts", [False, True])
async def test_it_repeats_its_journal_in_restored_volumes(venue: Venue, restarts: bool) -> None:
    venue.client.group.restore_volumes(await back_up_and_pay_everything(venue))
    if restarts:
        venue.restart()
    assert await venue.step() == Report("a", False, {})
    assert venue.payouts() == [("first", "alice", 1000)]
    assert (await venue.balance(), await venue.balance("bob")) == ((0, 0), (500, 0))


@pytest.mark.parametrize("remedy", ["void", "dismiss"])
async def test_it_pays_nothing_while_the_group_lacks_a_payout(venue: Venue, remedy: str) -> None:
    venue.client.group.restore_volumes(await back_up_and_pay_everything(venue))
    await venue.request("second", 600)
    await venue.step()
    await venue.request("of bob", 5, "bob")
    await venue.wallet.approve(venue.client, "of bob")
    for _ in range(2):
        await venue.make_safe()
        report = await venue.step()
        assert (list(report.problems), report.lacks_payouts, len(venue.payouts())) == (["first"], True, 1)
        venue.restart()
    if remedy == "void":
        await venue.wallet.void(venue.client, "second")
    else:
        await venue.client.suspend("alice", freeze_withdrawals=True)
        venue.wallet.dismiss("first")
    await venue.step()
    assert await venue.step() == Report("a", False, {})
    assert venue.payouts() == [("first", "alice", 1000), ("of bob", "bob", 5)]


@pytest.mark.parametrize("restarts", [False, True])
@pytest.mark.parametrize("has_deposit", [False, True])
@pytest.mark.parametrize("call", range(9))
async def test_the_volumes_can_be_restored_before_any_call(
    venue: Venue, call: int, has_deposit: bool, restarts: bool
) -> None:
    """A new deposit that reaches the restored group must not hide that the payout before it is lost."""
    backup, group, calls = await back_up_and_pay_everything(venue), venue.client.group, count()
    await backup.submit([RequestWithdrawal("second", START_MS, "alice", "USDC", 1000 * 10**8)], None)
    venue.client.before_call = lambda: group.restore_volumes(backup) if next(calls) == call else None
    if has_deposit:
        venue.bank.add(Payment("3", START_MS, "carol", "1", "USDC"), "in")
    for _ in range(5):
        with suppress(WrongGroup):
            await venue.step()
        if restarts:
            venue.restart()
    assert (await venue.step()).lacks_payouts
    assert venue.payouts() == [("first", "alice", 1000)]


@pytest.mark.parametrize("call", range(5))
async def test_restored_volumes_can_move_the_horizon_back_during_a_step(venue: Venue, call: int) -> None:
    backup, group, calls = await back_up_and_pay_everything(venue), venue.client.group, count()
    await backup.submit([RequestWithdrawal("second", START_MS, "alice", "USDC", 1000 * 10**8)], None)
    await venue.client.sleep(36 * DAY_MS / 1000)
    for _ in range(2):
        await venue.client.deposit("carol", 1, "USDC")
    assert await venue.client.transfer("first") is None
    venue.client.before_call = lambda: group.restore_volumes(backup) if next(calls) == call else None
    for _ in range(3):
        with suppress(WrongGroup):
            await venue.step()
    assert venue.payouts() == [("first", "alice", 1000)]


async def test_a_request_that_is_open_again_does_not_count_as_its_decision(venue: Venue) -> None:
    await venue.credit("1", 100)
    await venue.request("w", 60)
    backup = venue.client.group.fork()
    await venue.credit("2", 5)
    venue.client.group.restore_volumes(backup)
    await venue.step()
    assert await venue.balance() == (45, 0)


async def test_a_postponed_record_does_not_hide_that_later_ones_are_lost(venue: Venue) -> None:
    """The staff first restores a backup that is too old, and then a newer one."""
    await venue.credit("1", 1000)
    older = venue.client.group.fork()
    await venue.request("a", 900)
    await venue.step()
    newer = venue.client.group.fork()
    await venue.request("b", 100)
    await venue.step()
    venue.client.group.restore_volumes(older)
    await venue.client.request_withdrawal("alice", 500, "USDC", reference="in the way", time_ms=START_MS)
    assert list((await venue.step()).problems) == ["a"]
    await venue.client.void_withdrawal("in the way")
    assert not (await venue.step()).problems
    venue.client.group.restore_volumes(newer)
    await venue.step()
    assert await venue.balance() == (0, 0)


async def test_a_payout_behind_the_horizon_is_repeated_if_it_is_open_again(venue: Venue) -> None:
    await venue.credit("1", 100)
    await venue.request("old", 10)
    venue.client.group.archive()
    await venue.client.suspend("alice", freeze_withdrawals=True)
    await venue.client.sleep(36 * DAY_MS / 1000)
    now_ms = venue.client.time_ms()
    await venue.credit("2", 100, "bob", now_ms)
    await venue.client.reinstate("alice")
    backup = venue.client.group.fork()
    await venue.step()
    venue.client.group.restore_volumes(backup)
    await venue.request("new", 5, "bob", now_ms)
    await venue.step()
    assert await venue.step() == Report("a", False, {})
    assert venue.payouts() == [("new", "bob", 5), ("old", "alice", 10)]
    assert await venue.balance() == (90, 0)


# --- decimals ---------------------------------------------------------------------------------------------------------


async def test_it_credits_the_whole_units_of_a_payment_and_records_the_rest(venue: Venue) -> None:
    await venue.client.define_asset("EUR", 2)
    await venue.client.define_asset("JPY", 0)
    venue.client.group.archive()
    for payment in ("1.239 EUR", "2.5000 EUR", "7.5 JPY", "1.555E+3 EUR", "0.009 EUR"):
        venue.bank.add(Payment(payment, START_MS, "alice", *payment.split()), "in")
    for _ in range(2):
        assert not (await venue.step()).problems
        balances = await venue.client.balances(trader="alice")
        assert (balances["EUR"].free, balances["JPY"].free) == (Decimal("1558.73"), 7)
        await venue.step()
        venue.take_over()
    rests = venue.database.execute("SELECT rest FROM journal WHERE rest NOT NULL ORDER BY number")
    assert [rest for (rest,) in rests] == ["0.009", "0.5", "0.009"]


async def test_the_bank_gets_a_small_amount_without_an_exponent(venue: Venue) -> None:
    await venue.credit("1", 1)
    await venue.client.request_withdrawal("alice", "0.00000001", "USDC")
    assert not (await venue.step()).problems
    assert venue.database.execute("SELECT amount FROM payments WHERE direction = 'out'").fetchone()[0] == "0.00000001"
