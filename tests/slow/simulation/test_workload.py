"""The simulated workload covers all commands and events of the order book."""

from collections import Counter
from collections.abc import Iterator

import pytest

from orderbook.book import RejectReason
from orderbook.book.messages.commands import COMMANDS
from raftgroup.sessions.envelope import EntryType
from support.book.event_invariants import EVENT_NAMES
from support.simulation.client import Status, WriteMode
from support.simulation.machine import ACCOUNTS, BOOK
from support.simulation.schedule import Fault
from support.simulation.trading import ACCOUNT_KINDS, KINDS, TERMS, MalformedCommand, Trading
from support.simulation.world import World, draw_shape

SEEDS = 200  # at most; the test ends when it has seen everything
BEYOND_SMALL_WORLDS = {  # these need huge books or unusual values; the streams of support/book reach them
    RejectReason.LEVEL_FULL,
    RejectReason.TOO_MANY_PAIRS,
    RejectReason.INVALID_LIMIT,
    RejectReason.INVALID_INCREMENT,
    RejectReason.INVALID_ASSET,
    RejectReason.UNKNOWN_ASSET,
    RejectReason.ASSET_EXISTS,
    RejectReason.TOO_MANY_ASSETS,
    RejectReason.TOO_FEW_DECIMALS,
    RejectReason.INVALID_AMOUNT,
    RejectReason.SUPPLY_ABOVE_LIMIT,
    RejectReason.SMALL_SUPPLY_UNCONFIRMED,
    RejectReason.INVALID_REFERENCE,
    RejectReason.INVALID_TIME,
    RejectReason.INVALID_REASON,
    RejectReason.TOO_MANY_WITHDRAWALS,
    RejectReason.REFERENCES_FULL,
    RejectReason.HAS_FILLS,
    RejectReason.ACCOUNT_NOT_EMPTY,
    RejectReason.NAME_COLLIDES,
}
LISTED_AGAIN = {f"{event} in a later revision" for event in ("pair_defined", "fill")}
MAILBOXES = {  # the simulator of FIX sessions and the streams of support/book have them
    *("Attach", "Deliver", "Append", "DropMailbox", "ReportOrder"),
    *("report status", "mailbox_changed", "mailbox_dropped"),
    *(f"rejected {reason}" for reason in RejectReason if "mailbox" in reason),
    *(f"rejected {reason}" for reason in ("reset_required", "number_too_low", "wrong_number", "not_attached")),
}
RARE_EVENTS = {  # to save time, these commands are more frequent until their events were seen
    Trading._malformed: [f"rejected invalid_{name}" for name in ("side", "pair", "trader", "expiry", "self_trade")],
    Trading._amend: ["rejected quantity_below_filled", "rejected not_amendable"],
    Trading._configure: ["rejected too_many_stops"],
    Trading._change_pair: ["rejected quantity_above_limit"],
    Trading._define_pair: ["pair_delisted", *LISTED_AGAIN],
    Trading._halt_pair: ["rejected cancels_pending"],
    Trading._change_fees: ["discount_set"],
    Trading._define_an_asset: ["account_opened", "account_closed", "rejected account_closed"],
    Trading._decide: ["rejected decision_conflict"],
    Trading._suspend: ["rejected withdrawals_frozen"],
    Trading._revoke: [(WriteMode.PLAIN, Status.REFUSED)],
}


@pytest.mark.timeout(900)
def test_every_command_is_sent_and_every_event_seen(monkeypatch):
    usual = KINDS | ACCOUNT_KINDS
    seen: Counter[object] = Counter()
    for world in _worlds():
        for kind, events in RARE_EVENTS.items():
            is_missing = any(not seen[event] for event in events)
            weights = KINDS if kind in KINDS else ACCOUNT_KINDS
            monkeypatch.setitem(weights, kind, usual[kind] * (10 if is_missing else 1))
        report = world.run()
        seen += report.commands + report.events + report.entries
        seen.update((write.mode, write.status) for client in world.clients for write in client.writes)
        if not _wanted() - set(seen):
            return
    pytest.fail(f"never seen: {sorted(map(str, _wanted() - set(seen)))}")


def _worlds() -> Iterator[World]:
    """Yield usual worlds, each with a short one whose book is so small that one trader reaches its share."""
    for seed in range(SEEDS):
        shape = draw_shape(seed)._replace(workload=(BOOK, ACCOUNTS)[seed % 2], clients=6, versions=False)
        yield World(seed, shape=shape)
        small = shape._replace(workload=BOOK, clients=2, seconds=4.0)
        yield World(seed, [Fault(1.5, "shrink_the_book", str(seed)), Fault(2.5, "jump_all_clocks", str(seed))], small)


def _wanted() -> set[object]:
    names = {kind.__name__ for kind in COMMANDS.values()} - {"PlaceOrder"}
    modes = {(mode, Status.REFUSED if mode is WriteMode.REUSED_KEY else Status.ANSWERED) for mode in WriteMode}
    modes.add((WriteMode.PLAIN, Status.REFUSED))  # its token was revoked
    kept_out = {EntryType.RECOVERY, EntryType.SET_MACHINE_VERSION}  # these need other shapes
    kept_out |= {EntryType.ARCHIVE_CUT, EntryType.ARCHIVED, EntryType.RESTORED}  # see test_archive
    kept_out |= {EntryType.ARCHIVE_CHANGED, EntryType.DEMOTE, EntryType.UNDEMOTE}  # see test_money
    kept_out |= {EntryType.KEEP_ALL_ALIVE}  # only a gateway sends it
    entries = {entry.name.lower() for entry in set(EntryType) - kept_out}
    return (names | _places() | _events() | {MalformedCommand.__name__} | entries | modes) - MAILBOXES | LISTED_AGAIN


def _places() -> set[str]:
    limits = {f"place limit {in_force}" for in_force in ("gtc", "ioc", "fok", "gtd")}
    terms = {f"place with {term}" for term in TERMS}
    return limits | terms | {f"place market {in_force}" for in_force in ("gtc", "ioc", "fok")}


def _events() -> set[str]:
    after_takeovers = {"taken_over", "rejected awaits_resume"}  # these need other shapes
    rare = {f"cancelled {why}" for why in ("out_of_funds", "value_limit", "price_limit")}  # see BEYOND_SMALL_WORLDS
    unseen = after_takeovers | rare
    return EVENT_NAMES - unseen - {f"rejected {reason.name.lower()}" for reason in BEYOND_SMALL_WORLDS}
