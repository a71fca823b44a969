"""No input breaks the codec or the session layer of FIX, and it does not matter how the input is split."""

from __future__ import annotations

from itertools import pairwise

from hypothesis import given, settings
from hypothesis import strategies as st

from orderbook.addons.fix.codec import MESSAGE_BYTES, SOH, Decoder, Garbled, TooLarge, compose, encode, timestamp
from orderbook.addons.fix.fields import Table
from orderbook.book import Mailboxes
from support.fix.session_layer import CLIENT, GATEWAY, Orders, Venue

NOW = timestamp(Venue().wall_ms())
VALID = {
    "0": {},
    "1": {112: "test"},
    "2": {7: "1", 16: "0"},
    "3": {45: "1"},
    "4": {36: "9", 123: "Y"},
    "5": {},
    "A": {98: "0", 108: "2", 141: "Y"},
    "D": {11: "id", 54: "1", 38: "1", 44: "100"},
    "V": {},
    "\xff" * 2000: {},
}
HEADER_TAGS = (34, 43, 49, 52, 56, 97, 115, 116, 122, 128, 129, 144, 145, 627, 628)
TAGS = (-1, 0, 7, 8, 9, 10, 11, 16, 35, 36, 38, 44, 54, 95, 96, 108, 112, 123, 141, 384, 999_999_999)
TEXT = st.text(st.characters(max_codepoint=255, exclude_characters=SOH), max_size=8)
VALUES = TEXT | st.sampled_from(
    ("", "Y", "N", "0", "1", "2", "5", "-1", "9" * 10, "9" * 5000, "\xb2", "\xff" * 1100, NOW, "20270230-00:00:00", SOH)
)
JUNK = st.binary(max_size=30) | st.sampled_from(
    (b"8=FIX", b"8=FIX.4.4\x019=", b"8=FIX.4.4\x019=90\x01", b"8=FIX.4.4\x019=9000\x01", b"\x0110=", b"x" * 9000)
)
CUTS = st.lists(st.integers(1, 200), min_size=1, max_size=5)


@st.composite
def streams(draw: st.DrawFn) -> bytes:
    """Mostly messages with a valid frame and the next number, because others get little processing."""
    stream, number = b"", 1
    for type in draw(st.lists(st.sampled_from([*VALID, "D", "D", "1", "2"]), max_size=8)):
        number = max(number + draw(st.sampled_from((1, 1, 1, 1, 1, 2, 0, -1))), 0)
        header = draw(st.sampled_from(({}, {}, {43: "Y", 122: NOW})))
        fields = dict(VALID[type])
        if draw(st.booleans()):
            header = header | draw(st.dictionaries(st.sampled_from(HEADER_TAGS), VALUES, max_size=2))
            fields |= draw(st.dictionaries(st.sampled_from((*TAGS, *fields, *fields)), VALUES, max_size=2))
        body = f"35={type}{SOH}" + "".join(f"{tag}={value}{SOH}" for tag, value in (header | fields).items())
        data = encode(body, 1 if type == "A" else number, CLIENT, GATEWAY, NOW)
        if draw(st.integers(0, 9)) == 9:
            at = draw(st.integers(0, len(data)))
            data = data[:at] + draw(JUNK) + data[at + draw(st.integers(0, 3)) :]
        stream += data
    return stream


def pieces(data: bytes, sizes: list[int]) -> list[bytes]:
    places = [0]
    while places[-1] < len(data):
        places.append(places[-1] + sizes[len(places) % len(sizes)])
    return [data[start:end] for start, end in pairwise(places)]


def decoded(chunks: list[bytes]) -> list[str]:
    decoder, found = Decoder(), []
    for chunk in chunks:
        decoder.feed(chunk)
        while True:
            try:
                if (message := decoder.next()) is None:
                    break
                found.append(message.text)
            except Garbled:
                continue
            except TooLarge:
                return [*found, "too large"]
        assert len(decoder) < MESSAGE_BYTES
    return found


@settings(max_examples=150)
@given(streams() | st.lists(JUNK).map(b"".join), CUTS)
def test_the_decoder_finds_the_same_messages_wherever_the_stream_is_split(stream: bytes, sizes: list[int]) -> None:
    assert decoded(pieces(stream, sizes)) == decoded([stream])


@given(st.lists(st.tuples(st.integers(1000, 999_999), TEXT.filter(bool))), st.binary(min_size=1, max_size=50))
def test_encoded_fields_and_data_are_decoded_unchanged(fields: list[tuple[int, str]], data: bytes) -> None:
    fields = [*fields, (95, str(len(data))), (96, data.decode("latin-1")), *fields]
    decoder = Decoder()
    decoder.feed(encode(compose("D", fields), 7, CLIENT, GATEWAY, NOW))
    message = decoder.next()
    assert list(zip(message.tags, message.values, strict=True))[7:] == fields


@settings(max_examples=300)
@given(streams(), CUTS, st.sampled_from((0, 0, 0.1)), st.booleans(), st.integers(0, 9))
def test_a_session_answers_any_input_with_valid_numbers_and_ends_in_silence(
    stream: bytes, sizes: list[int], pause: float, with_reports: bool, start: int
) -> None:
    application = Orders() if with_reports else Orders(with_reports=False, table=Table({}, {}))
    venue = Venue(lambda logon: application)
    connection = venue.connect()
    if start < 9:
        connection.send("A|98=0|108=2")
    for piece in pieces(stream, sizes):
        connection.write(piece)
        venue.wait(pause * bool(venue.connections))
    while venue.connections and venue.monotonic() < 1000:
        venue.wait(1)

    expected = 1
    for message in connection.inbox:
        if message.get(43) != "Y":
            assert message.number == (1 if message.get(141) == "Y" else expected)
            expected = message.number + 1
        elif message.type == "4":
            expected = max(expected, int(message[36]))
        assert application.table.check(message) is None
    own_reasons = ("logout", "invalid_logon", "invalid_message", "number_too_low", "logon_timeout", "heartbeat_timeout")
    assert connection.session.closed in (*own_reasons, "gap_not_filled")
    assert not any(mailbox.is_attached for mailbox in venue.book.query(Mailboxes()))
