"""The limits of the API at their exact values, on a virtual clock."""

from contextlib import ExitStack
from unittest.mock import Mock

import pytest
from pydantic import TypeAdapter, ValidationError

from orderbook.server.api.http.access import Grant
from orderbook.server.api.http.errors import invalid, invalid_by
from orderbook.server.api.http.json_input import TooComplex, check_complexity
from orderbook.server.api.http.scheduler import RequestScheduler
from orderbook.server.api.routes.group import MemberIdentity
from orderbook.server.api.streams.websockets import ClientSockets, WebSocketConnection
from raftgroup.roles import Role
from raftgroup.sessions.errors import Unavailable
from support.groups.virtual_runtime import VirtualRuntime
from support.streams.local_feeds import LocalConnection

MIB = 1 << 20


class Tokens:
    """Access for requests that are the name of their principal."""

    mode = "tokens"
    reason = ""

    def grant(self, name):
        return Grant(name, Role.WRITER)

    def revocation_reason(self, grant):
        return self.reason


@pytest.mark.parametrize(
    ("names", "refused", "reason"),
    [
        ("a" * 250, "a", "too_many_streams_per_principal"),
        ("a" * 250 + "b" * 250 + "c" * 125, "c", "too_many_streams_per_principal"),
        (list(map(str, range(1000))), "e", "too_many_streams"),
    ],
    ids=["limit", "share", "all"],
)
def test_a_node_has_1000_streams_and_250_of_one_principal(names, refused, reason):
    sockets = ClientSockets(VirtualRuntime(), Tokens())
    early = sockets.grant(refused)
    *accepted, late = (LocalConnection(name, Role.WRITER) for name in (*names, refused))
    with ExitStack() as stack:
        for connection in accepted:
            stack.enter_context(sockets.opened(connection, sockets.grant(connection.principal)))
        with pytest.raises(Unavailable, match=f"{reason}$"):
            sockets.grant(refused)
        stack.enter_context(sockets.opened(late, early))
    assert ({connection.reason for connection in accepted}, late.reason) == ({None}, reason)
    assert sockets.grant(refused)


@pytest.mark.parametrize(("lifetime", "closed_at"), [(4000, 4000.001), (86400, 7200)])
def test_the_token_of_a_stream_is_checked_when_it_expires_and_every_hour(lifetime, closed_at):
    clock, access, connection = VirtualRuntime(), Tokens(), LocalConnection("a", Role.WRITER)
    with ClientSockets(clock, access).opened(connection, Grant("a", Role.WRITER, clock.wall_ms() / 1000 + lifetime)):
        clock.advance(3600)
        access.reason = "expired"
        assert clock.advance_until(lambda: connection.reason == "expired", lifetime)
    assert clock.now == pytest.approx(closed_at, abs=1e-6)


async def test_a_stream_can_have_32_mebibytes_unread():
    transport = Mock(get_write_buffer_size=lambda: 31 * MIB, is_closing=lambda: False)
    orders, feed = (WebSocketConnection(Mock(transport=transport), Mock(closed=False), "a", Role.WRITER) for _ in "ab")
    assert [orders.send(data) for data in [bytes(MIB)] * 32 + [b"x", b""]] == [True] * 32 + [False] * 2
    assert [feed.send_packet(Mock(size=size)) for size in (MIB, MIB + 1, 1)] == [True, False, False]


@pytest.mark.parametrize(("part", "most"), [("[", 8192), ("{},", 8192), ("1,", 65_535)])
def test_json_has_8192_containers_and_65536_values_outside_of_strings(part, most):
    check_complexity((part * most + r'"\",[{"').encode())
    with pytest.raises(TooComplex):
        check_complexity(part.encode() * (most + 1))


def described(values):
    with pytest.raises(ValidationError) as raised:
        TypeAdapter(list[int]).validate_python(values)
    return str(invalid_by("body", raised.value))


def test_the_first_ten_problems_are_described_unless_there_are_more_than_1000():
    assert str(invalid((name, "bad") for name in "abcdefghijk")).endswith("j: bad")
    assert described([None] * 1000) == described([None] * 10) != described([None] * 9)
    assert "1001 fields" in described([None] * 1001)


def test_an_invalid_value_is_quoted_if_it_has_less_than_50_characters():
    assert ["xxx" in described(["x" * size]) for size in (49, 50)] == [True, False]


def test_a_principal_has_768_requests_in_progress():
    scheduler = RequestScheduler(VirtualRuntime())
    for _ in range(768):
        scheduler.enter("a")
    with pytest.raises(Unavailable, match="over_budget"):
        scheduler.enter("a")


def test_small_commands_start_at_once_for_less_than_a_millisecond():
    clock = VirtualRuntime()
    scheduler = RequestScheduler(clock)
    assert [scheduler.start_at_once() for clock.now in (0, 0.00099, 0.001)] == [True, True, False]


@pytest.mark.parametrize("form", [int, str])
@pytest.mark.parametrize(("valid", "beyond"), [(1, 0), (2**63 - 1, 2**63)])
def test_a_member_id_is_positive_and_has_63_bits(form, valid, beyond):
    assert MemberIdentity(name="a", id=form(valid)).id == str(valid)
    with pytest.raises(ValidationError):
        MemberIdentity(name="a", id=form(beyond))
