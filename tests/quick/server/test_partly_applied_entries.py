"""A member pauses between the requests of an entry, and readers see only whole entries."""

import pytest

from orderbook.book import Order, OrderBook, OrderCount, PlaceOrder, Side, encode_commands
from orderbook.server.api.application import client_application
from orderbook.server.feeds.publisher import Feeds
from raftgroup.groups.member import Consistency
from raftgroup.groups.state.replicated import ReplicatedState
from raftgroup.roles import Role
from raftgroup.sessions.envelope import EntryType, Request
from raftgroup.sessions.errors import OutcomeUnknown, Unavailable
from raftgroup.sessions.state import Result
from support.groups.members import PAIR, SECONDS
from support.groups.real_members import until
from support.server.http_client import CheckedClient

ORDERS = 5
ORDER = Request(EntryType.PLAIN_COMMANDS, encode_commands([PlaceOrder(Order(None, PAIR, Side.BID, 9, 1, "bob"))]), 1)


class Paused:
    """A member that applies nothing after the first order of an entry, until a reader waits for it."""

    def __init__(self, group, monkeypatch):
        self.group, self.replica = group, group.replica
        self.ends = []
        self.hashes = {}  # by index
        queue = self.replica._committed
        turn = queue.turn
        monkeypatch.setattr(queue, "_max_seconds", 0.0)
        monkeypatch.setattr(queue, "turn", lambda awaited: (len(self.ends) != 1 or queue._readers) and turn(awaited))
        monkeypatch.setattr(self.replica.proposals, "tick", lambda now: None)  # no timeouts on a slow machine
        monkeypatch.setattr(self.replica._apply_lag, "keeps_up", lambda *_: True)  # it stays online
        group.on_applied.append(lambda applied: self.hashes.update({applied.log_index: self.replica.state.state_hash}))
        for _ in range(ORDERS):
            self.replica.submit("bob", Role.WRITER, ORDER, lambda result, error: self.ends.append(result or error))


@pytest.fixture
async def http(alone):
    feeds = Feeds(alone.runtime, alone.groups["a"])
    client = await CheckedClient.open(client_application(alone.runtime, alone.groups["a"], feeds))
    yield client
    await client.close()
    feeds.close()


@pytest.fixture
async def paused(alone, http, monkeypatch):
    paused = Paused(alone.groups["a"], monkeypatch)
    await until(lambda: paused.ends, "the first order is answered")
    assert paused.replica.state.is_within_entry
    assert paused.group.machine.query(OrderCount()) == 1
    return paused


async def test_a_query_sees_the_whole_entry(paused):
    index = paused.ends[0].log_index
    assert await paused.group.query(OrderCount(), Consistency.WEAK) == (ORDERS, index)
    assert [(end.log_index, end.ordinal) for end in paused.ends] == [(index, n) for n in range(ORDERS)]


async def test_the_status_has_the_hash_of_the_whole_entry(paused, http):
    status = (await http.call("GET", "/v1/group?consistency=weak")).document
    assert status["applied"] == paused.ends[0].log_index
    assert int(status["state_hash"], 16) == paused.hashes[status["applied"]]


async def test_a_snapshot_contains_the_whole_entry(paused):
    assert await paused.replica.snapshots.take() is None
    assert paused.group.storage.snapshot_index == paused.ends[0].log_index


async def test_a_subscriber_of_the_book_starts_after_the_whole_entry(paused, http):
    async with http.client.ws_connect(f"/v1/streams/book?pair={PAIR}") as socket:
        _subscribed, book = [await socket.receive_json(timeout=SECONDS) for _ in range(2)]
    assert book["bids"] == [[9, ORDERS, ORDERS]]


async def test_stopping_ends_the_other_requests_and_hides_the_state(paused):
    paused.replica.stop()
    assert [*map(type, paused.ends)] == [Result] + [OutcomeUnknown] * (ORDERS - 1)
    assert paused.replica.proposals.waiting_bytes == 0
    assert isinstance(await paused.replica.snapshots.take(), Unavailable)
    with pytest.raises(Unavailable):
        await paused.group.query(OrderCount(), Consistency.WEAK)


async def test_a_restored_snapshot_replaces_the_rest_of_the_entry(paused):
    replica, state = paused.replica, ReplicatedState(OrderBook())
    replica.begin_restoring()
    with pytest.raises(Unavailable, match="restoring"):
        await paused.group.query(OrderCount(), Consistency.WEAK)
    state.skip(paused.ends[0].log_index)
    replica.restored(state)
    assert [*map(type, paused.ends)] == [Result] + [OutcomeUnknown] * (ORDERS - 1)
    assert not replica._committed
    assert (await paused.group.query(OrderCount(), Consistency.WEAK)).value == 0
