"""What the session layer does beyond the standard, on a real book. QuickFIX's scripts cover the standard."""

import pytest

from orderbook.addons.fix.codec import compose
from orderbook.addons.fix.outbound import RESERVED_NUMBERS, UNRECORDED_ITEMS
from orderbook.addons.fix.session import BATCH_COMMANDS, MAX_QUEUED, MAX_UNANSWERED, Execute
from orderbook.book import Deliver, Mailboxes, Order, PlaceOrder, ReportOrder, Side
from support.fix.session_layer import PAIR, Connection, Orders, Venue

LOGON = "A|98=0|108=30"
RESET = f"{LOGON}|141=Y"


@pytest.fixture
def venue() -> Venue:
    return Venue()


def log_on(venue: Venue, number: int = 1, logon: str = LOGON) -> Connection:
    connection = venue.connect()
    connection.send(logon, number)
    return connection


def order(id: str) -> str:
    return f"D|11={id}|54=1|38=1|44=100"


def place_elsewhere(venue: Venue, *ids: str) -> None:
    venue.execute([PlaceOrder(Order(None, PAIR, Side.BID, 100, 1, "alice", client_order_id=id)) for id in ids])


def test_nothing_is_written_before_the_commit_and_a_missing_answer_ends_the_connection(venue: Venue) -> None:
    client = log_on(venue)
    venue.has_leader = False
    client.send("1|112=a")
    venue.wait(9.9)
    assert (client.take(), client.session.closed) == (["A 1"], None)
    venue.wait(0.2)
    assert (client.take(), client.session.closed) == ([], "no_answer")


def test_a_tick_before_the_logon_is_written_causes_no_heartbeat(venue: Venue) -> None:
    venue.wait(60)
    client = venue.connect()
    client.session.received(client.encoded(LOGON))
    [batch] = client.session.take_batches()
    client.session.answered(batch, venue.execute(batch, client.id))
    client.session.tick()
    assert client.take() == ["A 1"]


def test_the_next_connection_continues_with_both_numbers_and_resends_what_was_missed(venue: Venue) -> None:
    first = log_on(venue)
    first.is_reading = False
    first.send(order("a"))
    first.close()
    venue.wait(1)
    second = log_on(venue, 4)  # number 3 was lost
    assert second.take(7) == ["A 3", "2 4 7=3"]
    second.send("2|7=2|16=0")
    assert second.take(11, 36, 122) == ["8 2 11=a 122=20270115-08:00:00.000", "4 3 36=5 122=20270115-08:00:01.000"]
    second.send(order("b").replace("D", "D|43=Y|122=NOW"), 3)
    second.send(order("c"), 6)
    assert second.take(11) == ["8 5 11=b", "8 6 11=c"]


def recorded_as_sent(venue: Venue) -> int:
    return venue.book.query(Mailboxes())[0].sent


def log_on_with_a_backlog(venue: Venue) -> Connection:
    """The reports 2 to 4 wait in the mailbox."""
    log_on(venue).close()
    place_elsewhere(venue, "a", "b", "c")
    client = log_on(venue, 2)
    client.send("0")
    assert (client.take(), recorded_as_sent(venue)) == (["A 5"], 1)
    return client


def test_a_backlog_counts_as_sent_as_far_as_it_was_resent(venue: Venue) -> None:
    client = log_on_with_a_backlog(venue)
    client.send("2|7=2|16=3")
    client.send("0")
    assert recorded_as_sent(venue) == 3
    client.send("2|7=4|16=0")
    client.close()
    assert recorded_as_sent(venue) == 5


def test_a_client_that_does_not_ask_for_its_backlog_confirms_it_with_a_heartbeat(venue: Venue) -> None:
    client = log_on_with_a_backlog(venue)
    venue.wait(6)
    assert client.take(112) == ["1 6 112=SYNC-5"]
    client.send("0|112=SYNC-5")
    client.close()
    assert recorded_as_sent(venue) == 6


def test_a_reset_repeats_a_backlog_that_was_never_asked_for(venue: Venue) -> None:
    log_on_with_a_backlog(venue).close()
    assert log_on(venue, 1, RESET).take(11) == ["A 1", "8 2 11=a", "8 3 11=b", "8 4 11=c", "4 5"]


def test_a_logout_does_not_confirm_a_backlog_that_was_never_written(venue: Venue) -> None:
    log_on_with_a_backlog(venue).send("5")
    assert log_on(venue, 1, RESET).take(11) == ["A 1", "8 2 11=a", "8 3 11=b", "8 4 11=c", "4 5"]


def test_a_client_that_resets_at_each_logon_gets_the_reports_that_it_has_not_acknowledged(venue: Venue) -> None:
    client = log_on(venue, 1, RESET)
    client.send(order("acknowledged"))
    venue.wait(6)
    assert client.take(112)[-1] == "1 3 112=SYNC-2"
    client.send("0|112=SYNC-2")
    place_elsewhere(venue, "in-flight")
    client.settle()
    client.close()
    client = log_on(venue, 1, RESET)
    assert client.take(97, 11) == ["A 1", "8 2 97=Y 11=in-flight"]
    client.send("5")
    assert log_on(venue, 1, RESET).take() == ["A 1"]


def test_a_logout_does_not_acknowledge_later_reports(venue: Venue) -> None:
    """An engine waits only about 2 s for the answer to its Logout, and an election can take longer."""
    client = log_on(venue, 1, RESET)
    client.send(order("earlier"))
    venue.has_leader = False
    client.send(order("later"))
    client.send("5")
    venue.has_leader = True
    client.settle()
    assert log_on(venue, 1, RESET).take(97, 11) == ["A 1", "8 2 97=Y 11=later", "4 3"]


def test_a_report_that_the_socket_has_not_taken_does_not_count_as_sent(venue: Venue) -> None:
    client = log_on(venue)
    client.send(order("taken"))
    client.is_flushing = False
    client.send(order("buffered"))
    client.close()
    assert recorded_as_sent(venue) == 2


def test_what_a_silent_client_receives_is_recorded_as_sent(venue: Venue) -> None:
    client = log_on(venue)
    place_elsewhere(venue, *(f"o{number}" for number in range(UNRECORDED_ITEMS)))
    assert len(client.take()) == recorded_as_sent(venue) == UNRECORDED_ITEMS + 1


def test_new_items_wait_for_a_resend(venue: Venue) -> None:
    client = log_on(venue)
    client.send(order("a"))
    client.is_reading = False
    client.send(order("b"))
    client.send("2|7=2|16=0")
    client.is_reading = True
    assert client.take(43) == ["A 1", "8 2", "8 2 43=Y", "8 3"]


@pytest.mark.parametrize(
    ("logon", "number", "reason"),
    [
        (LOGON, 1, "number_too_low"),
        (RESET, 2, "wrong_number"),
        ("A|98=0|108=0", 2, "invalid_logon"),
        ("A|98=0|108=301", 2, "invalid_logon"),
        ("A|98=1|108=30", 2, "invalid_logon"),
        ("0", 2, "invalid_logon"),
    ],
)
def test_a_refused_logon_gets_no_message_and_uses_no_number(venue: Venue, logon: str, number: int, reason: str) -> None:
    log_on(venue).close()
    refused = log_on(venue, number, logon)
    assert (refused.take(), refused.session.closed, refused.session.is_logged_on) == ([], reason, False)
    assert log_on(venue, 2).take() == ["A 2"]


def test_a_slow_logon_times_out(venue: Venue) -> None:
    client = venue.connect()
    for byte in client.encoded(LOGON)[:11]:
        client.write(bytes([byte]))
        venue.wait(1)
    assert client.session.closed == "logon_timeout"


def test_a_second_connection_waits_8_seconds_for_the_first_to_end(venue: Venue) -> None:
    first, second = log_on(venue), log_on(venue, 2)
    venue.wait(2)
    third = log_on(venue, 2)
    venue.wait(6.5)
    assert (second.session.closed, second.take(), third.take()) == ("mailbox_in_use", [], [])
    first.close()
    venue.wait(0.3)
    assert third.take() == ["A 2"]


def test_a_gateway_that_has_lost_its_session_executes_and_writes_nothing(venue: Venue) -> None:
    paused = log_on(venue)
    venue.end_session(paused.id)
    successor = log_on(venue, 1, RESET)
    successor.send(order("a"))
    assert paused.take() == ["A 1"]
    paused.send(order("b"))
    assert (paused.session.closed, successor.take(11)) == ("not_attached", ["A 1", "4 2", "8 3 11=a"])


def test_a_reset_sends_the_unsent_items_as_possible_resends(venue: Venue) -> None:
    first = log_on(venue)
    first.send(order("sent"))
    first.is_reading = False
    for text in ("1|112=x", "1|112=y", order("unsent")):
        first.send(text)
    first.close()
    second = log_on(venue, 1, RESET)
    second.send(order("new"))
    assert second.take(141, 36, 97, 11) == ["A 1 141=Y", "4 2 36=4", "8 4 97=Y 11=unsent", "8 5 11=new"]


def test_dropped_items_become_a_news_with_the_first_number(venue: Venue) -> None:
    client = log_on(venue)
    place_elsewhere(venue, "a", "b", "c")
    venue.book._book.mailboxes.trim(0)
    place_elsewhere(venue, "d")
    news = "58=messages 2 to 4 are no longer stored; request the status of your orders"
    assert client.take(58, 36) == ["A 1", f"B 2 {news}", "4 3 36=5", "8 5"]
    client.send("2|7=2|16=0")
    assert client.take(58, 36, 43) == [f"B 2 {news} 43=Y", "4 3 36=5 43=Y", "8 5 43=Y"]
    assert venue.counts["dropped"] == 6


def test_a_dropped_resend_request_is_repeated(venue: Venue) -> None:
    client = log_on(venue)
    client.is_reading = False
    client.send("0", 5)
    venue.book._book.mailboxes.trim(0)
    client.is_reading = True
    assert client.take(7) == ["A 1", "B 2", "2 3 7=2"]


@pytest.mark.parametrize("reject", ["j|45=1|372=9|380=3", "3|45=1", "j|58=", "3|45=x", "3|43=Y|45=1"])
def test_a_reject_is_never_answered_even_if_it_is_invalid(venue: Venue, reject: str) -> None:
    client = log_on(venue)
    client.send(reject)
    client.send(order("a"))
    assert client.take() == ["A 1", "8 2"]


def test_a_logon_with_the_next_expected_number_gets_the_missed_messages(venue: Venue) -> None:
    log_on(venue).close()
    place_elsewhere(venue, "a", "b")
    client = log_on(venue, 2, f"{LOGON}|789=3")
    client.send(order("c"))
    assert client.take(11, 43, 36) == ["A 4", "8 3 11=b 43=Y", "4 4 43=Y 36=5", "8 5 11=c"]
    client.close()
    assert log_on(venue, 4, f"{LOGON}|789=6").take() == ["A 6"]


def test_a_logon_that_expects_a_number_which_was_never_sent_is_refused(venue: Venue) -> None:
    log_on(venue).close()
    refused = log_on(venue, 2, f"{LOGON}|789=9")
    assert (refused.take(), refused.session.closed) == ([], "invalid_logon")
    assert log_on(venue, 1, f"{RESET}|789=9").take()[0] == "A 1"


@pytest.mark.parametrize("has_seen_it", [False, True])
def test_a_resend_request_that_a_gap_fill_has_skipped_is_repeated(venue: Venue, has_seen_it: bool) -> None:
    log_on(venue).close()
    place_elsewhere(venue, "a")
    client = log_on(venue, 3)
    client.send("2|7=2|16=0")
    assert client.take(36) == ["A 3", "2 4", "8 2", "4 3 36=5"]
    if has_seen_it:
        client.send("4|43=Y|123=Y|36=5", 2)
    venue.wait(4)
    assert client.take(7) == ([] if has_seen_it else ["2 5 7=2"])


@pytest.mark.parametrize("answers", [False, True])
def test_a_challenged_connection_ends_unless_it_answers_a_test_request(venue: Venue, answers: bool) -> None:
    first, backup = log_on(venue), log_on(venue, 2 + answers)
    first.session.challenge()
    venue.wait(3)
    first.session.challenge()
    assert first.take() == ["A 1", "1 2"]
    if answers:
        first.send("0|112=TEST")
    venue.wait(2.5)
    assert (first.session.closed, backup.take()) == ((None, []) if answers else ("heartbeat_timeout", ["A 3"]))


def test_a_client_that_answers_is_challenged_at_most_every_5_seconds(venue: Venue) -> None:
    client, requests = log_on(venue), 0
    for _ in range(8):
        client.session.challenge()
        requests += sum(message.startswith("1") for message in client.take())
        client.send("0|112=TEST")
        venue.wait(1)
    assert requests == 2


def test_a_gap_may_hold_1000_messages(venue: Venue) -> None:
    client = log_on(venue)
    client.write(b"".join(client.encoded("0", number) for number in range(3, 3 + MAX_QUEUED)))
    assert (client.take(), client.session.closed) == (["A 1", "2 2"], None)
    client.send("0")
    assert client.session.closed == "gap_not_filled"


def test_a_gap_may_last_30_seconds_without_progress(venue: Venue) -> None:
    client = log_on(venue)
    venue.wait(20)
    client.send(order("late"), 4)
    venue.wait(29)
    client.send("0", 2)
    venue.wait(29)
    client.send("0", 5)
    assert client.session.closed is None
    venue.wait(1.1)
    assert client.session.closed == "gap_not_filled"


def test_input_waits_for_answers_and_no_message_is_split_over_batches(venue: Venue) -> None:
    client = log_on(venue)
    venue.has_leader = False
    client.write(client.encoded("0") + b"".join(client.encoded("1|112=a") for _ in range(700)))
    assert client.session.is_full and client.session.unanswered == MAX_UNANSWERED + 1
    venue.has_leader = True
    assert len(client.take()) == 701 and not client.session.is_full
    *batches, [record] = client.batches[1:]
    assert len(batches) > 5 and all(type(batch[0]) is Deliver for batch in batches) and record.text is None


def test_later_messages_wait_for_a_deferred_one_whose_commands_use_one_number() -> None:
    class Deferring(Orders):
        def receive(self, message):
            return None if message[11] == "later" else super().receive(message)

    client = log_on(venue := Venue(lambda logon: Deferring()))
    for id in ("a", "later", "b"):
        client.send(order(id))
    assert client.take(11) == ["A 1", "8 2 11=a"]
    client.session.resume([Execute(ReportOrder("a"), "AF")] * 2)
    assert client.take(11) == ["8 3 11=a", "8 4 11=a", "8 5 11=b"]
    assert venue.book.query(Mailboxes())[0].next_in == 5


def test_many_replies_are_submitted_in_parts_and_before_the_next_message() -> None:
    class Listing(Orders):
        def receive(self, message):
            return [Execute(ReportOrder("a"), "AF")] * 2000 if message[11] == "all" else super().receive(message)

    client = log_on(venue := Venue(lambda logon: Listing()))
    client.send(order("a"))
    venue.has_leader = False
    client.send(order("all"))
    client.send(order("b"))
    assert client.session.unanswered <= MAX_UNANSWERED + BATCH_COMMANDS
    venue.has_leader = True
    assert client.take(11)[2:] == [*(f"8 {number} 11=a" for number in range(3, 2003)), "8 2003 11=b"]
    assert venue.book.query(Mailboxes())[0].next_in == 5


def test_an_oversized_message_gets_a_logout(venue: Venue) -> None:
    client = log_on(venue)
    client.write(b"8=FIX.4.4\x019=999999999\x01")
    assert client.take(58) == ["A 1", "5 2 58=a message may have at most 8192 bytes"]
    assert client.session.closed == "invalid_message"


def test_market_data_uses_only_reserved_numbers_and_is_never_resent() -> None:
    first = log_on(venue := Venue(lambda logon: Orders(with_reports=False)))
    venue.has_leader = False
    for _ in range(RESERVED_NUMBERS + 1):
        first.session.send(compose("X"))
    assert first.take()[-1] == "X 10001"
    venue.has_leader = True
    assert first.take() == ["X 10002"]
    first.close()

    second = log_on(venue, 50)
    second.session.send(compose("W"))
    second.send("2|7=10003|16=0")
    assert second.take(36) == ["A 20002", "W 20003", "4 10003 36=20003"]
    second.send("2|7=20003|16=0")
    assert second.take(36) == ["4 20003 36=20004"]
