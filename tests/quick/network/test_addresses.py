import pytest

from raftgroup.network.addresses import MAX_ADDRESSES, MAX_NAMES, MAX_SHARED_BYTES, KnownAddresses, Source


@pytest.fixture
def book():
    return KnownAddresses("me")


def test_addresses_come_newest_first(book):
    assert book.learn("a", "x:1", Source.ANSWERED)
    assert book.learn("a", "x:2", Source.SERVICE)
    assert book.addresses("a") == ("x:2", "x:1")
    assert not book.learn("a", "x:1", Source.ANSWERED)
    assert book.addresses("a") == ("x:1", "x:2")


def test_shared_addresses_come_last_and_leave_the_order_unchanged(book):
    book.learn("a", "x:1", Source.ANSWERED)
    book.learn("a", "x:2", Source.ANSWERED)
    book.learn("a", "x:3", Source.SHARED)
    book.learn("a", "x:1", Source.SHARED)
    assert book.addresses("a") == ("x:2", "x:1", "x:3")


def test_an_unchanged_address_of_the_service_keeps_its_position(book):
    book.set_service({"a": ["x:1"]}, [])
    book.learn("a", "x:2", Source.ANSWERED)
    book.set_service({"a": ["x:1"]}, [])
    assert book.addresses("a") == ("x:2", "x:1")
    book.set_service({"a": ["x:3"]}, [])
    assert book.addresses("a")[0] == "x:3"


def test_the_own_name_is_not_stored(book):
    assert not book.learn("me", "x:1", Source.STATIC)
    assert book.names() == ()


def test_an_address_gets_the_name_of_the_peer_that_answers(book):
    book.add_unnamed("x:1", Source.STATIC)
    book.add_unnamed("x:1", Source.STATIC)
    assert book.unnamed() == ("x:1",)
    book.answered("a", "x:1")
    assert book.unnamed() == ()
    assert book.addresses("a") == ("x:1",)
    assert book.is_configured("a")
    book.add_unnamed("x:1", Source.STATIC)
    assert book.unnamed() == ()


def test_the_own_address_is_not_dialled_again(book):
    book.add_unnamed("x:1", Source.STATIC)
    book.answered("me", "x:1")
    assert book.unnamed() == ()
    assert book.name_of("x:1") == "me"
    book.add_unnamed("x:1", Source.SERVICE)
    assert book.unnamed() == ()


def test_an_address_moves_to_the_name_that_answers_there(book):
    book.learn("a", "x:1", Source.STATIC)
    book.learn("a", "x:2", Source.ANSWERED)
    book.answered("b", "x:1")
    assert book.addresses("a") == ("x:2",)
    assert book.addresses("b") == ("x:1",)
    assert book.is_configured("b")
    assert not book.is_configured("a")


def test_an_answer_overrides_the_name_in_the_records(book):
    book.set_service({"10-0-0-7": ["x:1"]}, [])
    book.answered("a", "x:1")
    book.set_service({"10-0-0-7": ["x:1"]}, [])
    assert book.names() == ("a",)
    book.set_service({"a": ["x:2"]}, [])
    book.set_service({"b": ["x:1"]}, [])
    assert book.addresses("b") == ("x:1",)


def test_addresses_that_leave_the_records_become_shared_ones(book):
    book.set_service({"a": ["x:1"]}, ["x:8"])
    book.set_service({"a": ["x:2"]}, ["x:9"])
    assert book.addresses("a") == ("x:2", "x:1")
    assert book.unnamed() == ("x:9",)
    book.set_service({}, [])
    assert not book.is_configured("a")
    assert book.addresses("a") == ("x:2", "x:1")


def test_a_shared_address_replaces_no_other(book):
    for number in range(MAX_ADDRESSES):
        book.learn("a", f"x:{number + 1}", Source.ANSWERED)
    assert not book.learn("a", "shared:1", Source.SHARED)
    assert len(book.addresses("a")) == MAX_ADDRESSES


def test_a_new_address_replaces_the_least_trusted_and_oldest_one(book):
    book.learn("a", "configured:1", Source.STATIC)
    book.learn("a", "shared:1", Source.SHARED)
    for number in range(MAX_ADDRESSES):
        book.learn("a", f"x:{number + 1}", Source.ANSWERED)
    assert "shared:1" not in book.addresses("a")
    assert "x:1" not in book.addresses("a")
    assert "configured:1" in book.addresses("a")
    assert book.addresses("a")[0] == f"x:{MAX_ADDRESSES}"


def test_the_number_of_names_is_bounded_except_for_configured_ones(book):
    for number in range(MAX_NAMES + 5):
        book.learn(f"shared{number}", "x:1", Source.SHARED)
    assert len(book.names()) == MAX_NAMES
    for number in range(MAX_NAMES + 5):
        book.learn(f"met{number}", "x:1", Source.ANSWERED)
    assert len(book.names()) == 2 * MAX_NAMES
    assert book.learn("configured", "x:1", Source.STATIC)


def test_the_entries_for_other_peers_fit_into_a_message(book):
    book.learn("a", "x:1", Source.ANSWERED)
    book.learn("a", "x:2", Source.ANSWERED)
    book.learn("a", "x:3", Source.ANSWERED)
    assert book.entries() == [("a", "x:3"), ("a", "x:2")]
    for number in range(MAX_NAMES):
        book.learn(f"{number:0250}", "h" * 200 + ":1", Source.SHARED)
    assert sum(len(name) + len(address) for name, address in book.entries()) <= MAX_SHARED_BYTES
    assert len(book.entries()) > 100


def test_a_forgotten_name_is_removed(book):
    book.learn("a", "x:1", Source.ANSWERED)
    book.forget("a")
    assert book.names() == ()
    assert book.name_of("x:1") is None
