"""The codec and the table of fields. QuickFIX's scripts and the fuzzer cover more."""

from datetime import UTC, datetime, timedelta

import pytest

from orderbook.addons.fix.codec import MESSAGE_BYTES, Decoder, Garbled, TooLarge, encode, milliseconds, timestamp
from orderbook.addons.fix.fields import DECIMAL, Layout, Problem, Reason, Table
from support.fix.session_layer import body_of, messages_in

NOW = "20270115-08:00:00.000"
TABLE = Table({38: DECIMAL}, {"D": Layout((11,), (38,)), "V": Layout((146,), groups={146: (55,)})})


def encoded(text: str) -> bytes:
    return encode(body_of(text), 2, "A", "B", NOW)


def test_a_message_has_its_length_and_checksum() -> None:
    expected = b"8=FIX.4.4|9=45|35=0|34=2|49=A|52=20270115-08:00:00.000|56=B|".replace(b"|", b"\x01")
    assert encoded("0") == expected + b"10=%03d\x01" % (sum(expected) % 256)


def test_timestamps_agree_with_the_standard_library() -> None:
    for ms in (*range(0, 253_402_300_799_999, 99_999_999_977), 951_782_400_000, 4_107_542_399_999):
        text = (datetime(1970, 1, 1, tzinfo=UTC) + timedelta(milliseconds=ms)).strftime("%Y%m%d-%H:%M:%S.%f")
        assert timestamp(ms) == text[:-3]
        assert (milliseconds(text), milliseconds(text[:17])) == (ms, ms - ms % 1000)


@pytest.mark.parametrize("text", ["20270229-00:00:00", "00000101-00:00:00", "20270101-24:00:00", NOW + "x", "20270101"])
def test_an_invalid_timestamp_has_no_value(text: str) -> None:
    assert milliseconds(text) is None


@pytest.mark.parametrize(("decimals", "ms"), [("5", 500), ("05", 50), ("1239999", 123), ("123456789012", 123)])
def test_a_timestamp_may_have_any_number_of_decimals(decimals: str, ms: int) -> None:
    assert milliseconds(f"19700101-00:00:00.{decimals}") == ms


def test_a_message_may_have_8_kib_and_a_larger_one_fails_before_its_body_arrives() -> None:
    room = MESSAGE_BYTES - len(encoded("0|112=" + "x" * 1000)) + 1000
    assert len(messages_in(Decoder(), encoded("0|112=" + "x" * room))) == 1
    with pytest.raises(TooLarge):
        messages_in(Decoder(), encoded("0|112=" + "x" * (room + 1))[:20])


def test_only_a_field_of_data_can_contain_the_delimiter() -> None:
    data, other = messages_in(Decoder(), encoded("1|95=6|96=a|58=b") + encoded("1|95=6|112=a|58=b"))
    assert (data[96], 58 in data, other[112]) == ("a\x0158=b", False, "a")


def test_nested_beginnings_are_discarded_together() -> None:
    decoder = Decoder()
    with pytest.raises(Garbled):
        messages_in(decoder, b"8=FIX.4.4\x019=5\x01" * 500 + b"10=000\x01")
    assert len(decoder) == len("10=000\x01")


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("D|11=a=b|453=2|448=x|448=y|9999=z", None),
        ("D|11=a|38=1e3", Problem(Reason.INCORRECT_DATA_FORMAT, 38)),
        ("D|11=a|11=b", Problem(Reason.TAG_APPEARS_MORE_THAN_ONCE, 11)),
        ("D|38=1", Problem(Reason.REQUIRED_TAG_MISSING, 11)),
        ("V|146=2|55=a|55=b", None),
        ("V|146=1|55=a|55=b", Problem(Reason.INCORRECT_COUNT_OF_REPEATING_GROUP, 146)),
        ("V|146=x|55=a", Problem(Reason.INCORRECT_DATA_FORMAT, 146)),
        ("AE|571=1", None),
        ("ZZ", Problem(Reason.INVALID_MESSAGE_TYPE)),
    ],
)
def test_a_table_checks_its_own_tags_and_lets_others_pass(text: str, problem: Problem | None) -> None:
    (message,) = messages_in(Decoder(), encoded(text))
    assert TABLE.check(message) == problem
