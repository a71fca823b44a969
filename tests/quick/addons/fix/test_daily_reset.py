"""A session with a reset time. The clock of the venue begins at 08:00:00, a minute before that time."""

import pytest

from orderbook.book import Mailboxes, Order, PlaceOrder, Side
from support.fix.session_layer import PAIR, Connection, Orders, Venue

DAY = 86_400


@pytest.fixture
def venue() -> Venue:
    return Venue(lambda logon: Orders(reset_ms=(8 * 3600 + 60) * 1000))


def log_on(venue: Venue, number: int = 1, clock_ahead: int = 0) -> Connection:
    client = venue.connect()
    client.clock_ahead_ms = 1000 * clock_ahead
    client.send("A|98=0|108=300", number)
    return client


def trade(client: Connection, *ids: str) -> None:
    for id in ids:
        client.send(f"D|11={id}|54=1|38=1|44=100")


def skip(venue: Venue, seconds: int) -> None:
    venue.context.now_ms += 1000 * seconds


def after_a_logout(venue: Venue) -> None:
    """The client has used the numbers up to 5, and has all reports but that of the order ``missed``."""
    trade(client := log_on(venue), "a", "b", "c")
    client.send("5")
    venue.execute([PlaceOrder(Order(None, PAIR, Side.BID, 100, 1, "alice", client_order_id="missed"))])


@pytest.mark.parametrize("seconds", [60, 4 * DAY])
def test_the_numbers_begin_at_1_once_a_day_and_only_missed_reports_follow(venue: Venue, seconds: int) -> None:
    after_a_logout(venue)
    assert log_on(venue).session.closed == "number_too_low"
    skip(venue, seconds)
    client = log_on(venue)
    trade(client, "new")
    assert client.take(141, 97, 11) == ["A 1", "8 2 97=Y 11=missed", "8 3 11=new"]
    client.close()
    assert log_on(venue).session.closed == "number_too_low"


def test_a_client_may_also_continue_its_numbers(venue: Venue) -> None:
    after_a_logout(venue)
    skip(venue, 60)
    client = log_on(venue, 6)
    assert client.take() == ["A 7"]
    client.close()
    assert log_on(venue).take()[0] == "A 1"  # its schedule may be a moment late


def test_the_clock_of_the_client_decides_when_its_day_begins(venue: Venue) -> None:
    after_a_logout(venue)
    skip(venue, 57)
    log_on(venue, clock_ahead=3).close()
    skip(venue, 5)
    assert log_on(venue).session.closed == "number_too_low"  # the venue's clock begins no second day
    skip(venue, DAY)
    assert log_on(venue, clock_ahead=-3).session.closed == "number_too_low"
    assert log_on(venue).take()[0] == "A 1"


def test_the_first_messages_of_a_day_are_requested_if_they_were_lost(venue: Venue) -> None:
    after_a_logout(venue)
    skip(venue, 60)
    client = log_on(venue, 3)
    assert client.take(7) == ["A 1", "8 2", "2 3 7=1"]
    client.send("4|43=Y|123=Y|36=2", 1)
    client.send("D|43=Y|122=NOW|11=queued|54=1|38=1|44=100", 2)
    assert client.take(11) == ["8 4 11=queued"]


def test_another_gateway_completes_a_reset_whose_answer_was_lost(venue: Venue) -> None:
    after_a_logout(venue)
    skip(venue, 60)
    venue.end_session(log_on(venue).id)
    venue.connections.clear()
    client = log_on(venue, 2)
    client.send("2|7=1|16=0")
    assert client.take(43, 97, 11) == ["A 3", "4 1 43=Y", "8 2 43=Y 97=Y 11=missed", "4 3 43=Y"]


@pytest.mark.parametrize("end", ["logout", "failure"])
def test_reports_without_an_acknowledgement_are_repeated_with_their_ids(venue: Venue, end: str) -> None:
    trade(client := log_on(venue), "acknowledged")
    venue.wait(5)
    trade(client, "in-flight")
    client.send("0|112=SYNC-2")
    *_, request, report = client.take(112, 17)
    assert request == "1 3 112=SYNC-2"
    skip(venue, 55)
    client.send("5") if end == "logout" else client.close()
    repeated = [message for message in log_on(venue).take(17, 97) if message.startswith("8")]
    assert [message.split()[2:] for message in repeated] == [[report.split()[2], "97=Y"]]


def test_an_idle_session_gets_no_test_requests_and_its_heartbeats_take_no_room(venue: Venue) -> None:
    trade(client := log_on(venue), "a")
    client.send("0|112=SYNC-2")
    for _ in range(3):
        client.send("1|112=x")
    client.send("0")
    venue.wait(20)
    assert client.take() == ["A 1", "8 2", "0 3", "0 4", "0 5"]
    assert venue.book.query(Mailboxes())[0].sent == 5
