"""The connection that is evicted when no slot is free."""

from __future__ import annotations

from ipaddress import IPv6Address

from hypothesis import given
from hypothesis import strategies as st

from raftgroup.network.connection_slots import ConnectionSlots

EACH = 8  # slots of each kind; an address gets 4 unauthenticated ones, a principal 2 authenticated ones


def admitted(slots: ConnectionSlots[int], address: str, *connections: int) -> list[int | None]:
    return [slots.admit(connection, address) for connection in connections]


def test_an_address_that_has_its_share_evicts_its_own_oldest() -> None:
    slots: ConnectionSlots[int] = ConnectionSlots(EACH, EACH)
    assert admitted(slots, "10.0.0.1", 1, 2, 3, 4) == [None] * 4
    assert admitted(slots, "10.0.0.2", 5) == [None]
    assert admitted(slots, "10.0.0.1", 6, 7) == [1, 2]
    slots.release(3)
    assert admitted(slots, "10.0.0.1", 8) == [None]


def test_if_all_slots_are_taken_the_oldest_of_all_is_evicted() -> None:
    slots: ConnectionSlots[int] = ConnectionSlots(EACH, EACH)
    for number in range(8):
        assert admitted(slots, f"10.0.0.{number}", number) == [None]
    assert admitted(slots, "10.0.1.1", 8, 9) == [0, 1]


def test_if_all_slots_are_taken_the_address_with_the_most_loses_one() -> None:
    slots: ConnectionSlots[int] = ConnectionSlots(EACH, EACH)
    for number in range(8):
        slots.admit(number, f"10.0.0.{min(number, 5)}")
    assert admitted(slots, "10.0.1.1", 8) == [5]


def test_principals_with_many_connections_leave_slots_for_others() -> None:
    slots: ConnectionSlots[int] = ConnectionSlots(999, 64)
    for number in range(101):
        slots.admit(number, "10.0.0.1")
        is_protected = slots.authenticate(number, str(number // 20))
    assert is_protected


def test_all_addresses_of_a_hosts_network_count_as_one() -> None:
    slots: ConnectionSlots[int] = ConnectionSlots(EACH, EACH)
    for number in range(4):
        assert admitted(slots, f"2001:db8::{number}:1", number) == [None]
    assert admitted(slots, "2001:db8:0:1::1", 4) == [None]
    assert admitted(slots, "2001:db8::ffff%eth0", 5) == [0]


def test_exactly_the_first_64_bits_of_an_ipv6_address_identify_its_host() -> None:
    first = IPv6Address("2001:db8::1")
    for bit in range(128):
        slots: ConnectionSlots[int] = ConnectionSlots(EACH, EACH)
        admitted(slots, str(first), 1, 2, 3, 4)
        other = str(IPv6Address(int(first) ^ (1 << bit)))
        assert slots.admit(5, other) == (1 if bit < 64 else None), other


def test_authenticated_connections_are_never_evicted() -> None:
    slots: ConnectionSlots[int] = ConnectionSlots(EACH, EACH)
    admitted(slots, "10.0.0.1", 1, 2, 3)
    for connection in (1, 2, 3):
        slots.authenticate(connection, "alice")
    slots.authenticate(1, "mallory")  # a proxy's connection serves others, too
    evicted = admitted(slots, "10.0.0.1", *range(4, 20))
    assert next(one for one in evicted if one is not None) == 3, "connection 3 exceeded the client's share"
    assert {1, 2}.isdisjoint(evicted)


def test_clients_without_names_may_have_all_slots() -> None:
    slots: ConnectionSlots[int] = ConnectionSlots(EACH, EACH)
    for connection in range(10):
        slots.admit(connection, "10.0.0.1")
        slots.authenticate(connection, "")
    assert [one for one in admitted(slots, "10.0.0.1", *range(10, 16)) if one is not None] == [8, 9, 10, 11]


@given(
    st.lists(
        st.tuples(st.sampled_from(["enter", "prove", "leave"]), st.integers(0, 40), st.sampled_from("abc")),
        max_size=200,
    )
)
def test_a_new_connection_is_always_admitted_and_the_bound_holds(steps: list[tuple[str, int, str]]) -> None:
    slots: ConnectionSlots[int] = ConnectionSlots(EACH, EACH)
    there: set[int] = set()
    for step, connection, holder in steps:
        if step == "enter" and connection not in there:
            evicted = slots.admit(connection, holder)
            assert evicted != connection
            there = there - {evicted} | {connection}
        elif step == "prove":
            slots.authenticate(connection, holder)
        elif step == "leave":
            slots.release(connection)
            there.discard(connection)
        assert len(slots) == len(there) <= 2 * EACH
    for connection in there:
        slots.release(connection)
    assert len(slots) == 0
