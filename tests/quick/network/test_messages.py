"""Records, control messages and proofs, without a network."""

import hmac

import msgpack
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from raftgroup.network import messages
from raftgroup.network.messages import (
    MAX_CHANNEL,
    MAX_FRAME_BYTES,
    ControlKind,
    Hello,
    MalformedMessage,
    Opening,
    Role,
    pack_control,
    pack_header,
    records,
    unpack_control,
)

HELLO = Hello(1, 1, "network", "name", b"p" * 8, b"n" * 32, "host:7400", 1)
KEY = b"a key"
GROUP = b"a group"
ONE, OTHER = pack_control(ControlKind.HELLO, *HELLO), pack_control(ControlKind.HELLO, *HELLO._replace(name="other"))


def test_a_control_message_is_unpacked_as_it_was_packed():
    assert unpack_control(pack_control(ControlKind.PROVE, b"last", [])) == (ControlKind.PROVE, [b"last", []])


def test_an_unknown_kind_is_returned_as_a_number():
    assert unpack_control(msgpack.packb([200, "news"])) == (200, ["news"])


@pytest.mark.parametrize(
    "body", [b"", b"\xc1", b"\x01\x02", *map(msgpack.packb, (5, [], ["x"], [0], [-1], [True], {}))]
)
def test_an_invalid_control_message_is_malformed(body):
    with pytest.raises(MalformedMessage):
        unpack_control(body)


def test_the_size_of_a_control_message_is_bounded():
    with pytest.raises(MalformedMessage, match="at most"):
        unpack_control(msgpack.packb([1, bytes(messages.MAX_CONTROL_BYTES)]))


def test_later_versions_may_append_fields_to_hello():
    assert messages.hello_from([*HELLO]) == HELLO
    assert messages.hello_from([*HELLO, "news"]) == HELLO


def test_a_hello_needs_all_its_fields():
    with pytest.raises(MalformedMessage, match="9 fields, not 8"):
        messages.hello_from([*HELLO][:8])


@pytest.mark.parametrize(
    "changed",
    [
        {"machine": 7},
        {"machine": "m" * 254},
        {"oldest": 0},
        {"oldest": 2},
        {"oldest": "1"},
        {"newest": True},
        {"network": ""},
        {"network": "n" * 254},
        {"name": ""},
        {"name": "with space"},
        {"name": "x" * 254},
        {"name": b"bytes"},
        {"process": b"short"},
        {"nonce": b"n" * 31},
        {"address": "no port"},
        {"address": "host:0"},
        {"address": "host:65536"},
        {"address": "user@host:1"},
        {"address": "host:1/path"},
        {"dial": -1},
        {"dial": 1 << 63},
    ],
)
def test_a_hello_with_a_wrong_field_is_malformed(changed):
    with pytest.raises(MalformedMessage):
        messages.hello_from([*HELLO._replace(**changed)])


def test_a_hello_may_omit_its_host_or_its_address():
    assert messages.hello_from([*HELLO._replace(address=":7400")]).address == ":7400"
    assert messages.hello_from([*HELLO._replace(address="")]).address == ""


@pytest.mark.parametrize("fields", [[], [b"last"], ["last", []], [b"last", {}], [b"last", [1]], [b"last", [[1, b"g"]]]])
def test_a_wrong_prove_is_malformed(fields):
    with pytest.raises(MalformedMessage):
        messages.prove_from(fields)


@pytest.mark.parametrize(
    "opening", [[0, b"g", b""], [65536, b"g", b""], [1, b"", b""], [1, b"g" * 65, b""], [1, "g", b""], 5]
)
def test_a_wrong_opening_is_malformed(opening):
    with pytest.raises(MalformedMessage):
        messages.opening_from(opening)


def test_the_number_of_openings_is_bounded():
    assert messages.openings_from([[1, b"g", b"proof"]]) == [Opening(1, b"g", b"proof")]
    with pytest.raises(MalformedMessage):
        messages.openings_from([[1, b"g", b""]] * (messages.MAX_OPENINGS + 1))


def test_addresses_of_an_unknown_form_are_skipped():
    entries = [["a", "host:1"], ["b", "unix:/run/b"], ["c", "[::1]:7400"], ["", "host:1"], ["d", 5], ["e", ":1"]]
    assert messages.addresses_from([entries]) == [("a", "host:1"), ("c", "[::1]:7400")]
    with pytest.raises(MalformedMessage):
        messages.addresses_from([["a"]])


@pytest.mark.parametrize(
    ("own", "theirs", "common"),
    [((1, 1), (1, 1), 1), ((1, 3), (2, 5), 3), ((1, 2), (3, 4), None), ((3, 4), (1, 2), None), ((2, 2), (1, 9), 2)],
)
def test_the_version_is_the_newest_that_both_support(own, theirs, common):
    assert messages.common_version(*own, HELLO._replace(oldest=theirs[0], newest=theirs[1])) == common


def test_a_proof_is_valid_only_for_its_key_role_group_and_both_hellos():
    good = messages.proof(KEY, Role.DIALLER, GROUP, ONE, OTHER)
    assert messages.is_proof(good, messages.proof(KEY, Role.DIALLER, GROUP, ONE, OTHER))
    for other in (
        messages.proof(b"another key", Role.DIALLER, GROUP, ONE, OTHER),
        messages.proof(KEY, Role.ACCEPTOR, GROUP, ONE, OTHER),
        messages.proof(KEY, Role.DIALLER, b"another group", ONE, OTHER),
        messages.proof(KEY, Role.DIALLER, GROUP, OTHER, ONE),
        messages.proof(KEY, Role.DIALLER, GROUP, ONE, ONE),
        good[:-1],
        b"",
    ):
        assert not messages.is_proof(other, good)


@pytest.mark.parametrize("field", Hello._fields)
def test_every_field_of_both_hellos_is_covered_by_the_proof(field):
    value = getattr(HELLO, field)
    other = value + 1 if type(value) is int else value + type(value)(b"x" if type(value) is bytes else "x")
    changed = pack_control(ControlKind.HELLO, *HELLO._replace(**{field: other}))
    good = messages.proof(KEY, Role.DIALLER, GROUP, ONE, OTHER)
    assert messages.proof(KEY, Role.DIALLER, GROUP, changed, OTHER) != good
    assert messages.proof(KEY, Role.DIALLER, GROUP, ONE, changed) != good


def test_proofs_are_compared_in_constant_time(monkeypatch):
    asked = []
    monkeypatch.setattr(hmac, "compare_digest", lambda a, b: asked.append((a, b)) or True)
    assert messages.is_proof(b"a", b"b")
    assert asked == [(b"a", b"b")]


VALUES = st.recursive(
    st.none() | st.booleans() | st.integers(-(1 << 63), (1 << 64) - 1) | st.text(max_size=5) | st.binary(max_size=5),
    lambda inner: st.lists(inner, max_size=9) | st.dictionaries(st.text(max_size=2), inner, max_size=2),
    max_leaves=20,
)
READERS = (
    messages.hello_from,
    messages.prove_from,
    messages.addresses_from,
    messages.refuse_from,
    messages.opening_from,
    messages.openings_from,
    lambda fields: messages.number_from("CLOSE", fields),
)


@settings(deadline=None)
@given(st.binary(max_size=300))
def test_any_bytes_are_a_control_message_or_malformed(data):
    try:
        kind, fields = unpack_control(data)
    except MalformedMessage as error:
        assert str(error)
    else:
        assert kind >= 1
        assert type(fields) is list


@settings(deadline=None)
@given(st.lists(VALUES, max_size=9), st.sampled_from(READERS))
def test_any_fields_are_accepted_or_malformed(fields, reader):
    try:
        reader(fields)
    except MalformedMessage as error:
        assert str(error)


# --- records ----------------------------------------------------------------------------------------------------------

RECORDS = st.lists(st.tuples(st.integers(0, MAX_CHANNEL), st.binary(max_size=40)), min_size=1, max_size=5)


def joined(pairs):
    return b"".join(pack_header(len(body), channel) + body for channel, body in pairs)


@settings(deadline=None)
@given(RECORDS)
def test_joined_records_are_separated_again(pairs):
    assert list(records(joined(pairs))) == pairs


@settings(deadline=None)
@given(RECORDS, st.data())
def test_a_truncated_message_is_malformed_unless_cut_between_records(pairs, data):
    message = joined(pairs)
    cut = data.draw(st.integers(0, len(message) - 1))
    borders = [len(joined(pairs[:count])) for count in range(1, len(pairs))]
    if cut in borders:
        assert list(records(message[:cut])) == pairs[: borders.index(cut) + 1]
    else:
        with pytest.raises(MalformedMessage):
            list(records(message[:cut]))


@settings(deadline=None)
@given(st.binary(max_size=200))
def test_any_bytes_are_records_or_malformed(data):
    try:
        found = list(records(data))
    except MalformedMessage as error:
        assert str(error)
    else:
        assert joined(found) == data


def test_records_before_a_malformed_one_are_returned():
    arriving = records(joined([(1, b"good")]) + b"bad")
    assert next(arriving) == (1, b"good")
    with pytest.raises(MalformedMessage, match="3 bytes after the last record"):
        next(arriving)


def test_the_error_for_a_long_record_contains_the_limit():
    with pytest.raises(MalformedMessage, match=f"a frame of {MAX_FRAME_BYTES + 1} bytes; at most {MAX_FRAME_BYTES}"):
        list(records(pack_header(MAX_FRAME_BYTES + 1, 1)))
