"""The rules of engagement and the messages of market data follow QuickFIX's dictionary for FIX 4.4."""

from xml.etree import ElementTree

import pytest

from orderbook import Exchange
from orderbook.addons.fix.codec import compose
from orderbook.addons.fix.market_messages import Books, Subscription, rejection, security_list
from orderbook.addons.fix.tags import MsgType, OrdType, Tag
from orderbook.book import EventKind, Side
from orderbook.protocol.market_data import BookSnapshot, Depth, LoggedEvent
from support.fix.acceptance import SOURCE, standard_table
from support.fix.client import parsed
from support.fix.market_reader import entries, market_request
from support.fix.rules import FIELDS, NAMES

pytestmark = pytest.mark.skipif(
    not (SOURCE / "installed").exists(), reason="quickfix-source is not installed; on Debian, make test-slow does that"
)
PAIR = "ETH/USDC"


def test_each_documented_field_belongs_to_its_message_and_has_its_standard_name() -> None:
    root = ElementTree.parse(SOURCE / "spec/FIX44.xml").getroot()
    assert NAMES.items() <= {each.get("msgtype"): each.get("name") for each in root.find("messages")}.items()
    names = {int(each.get("number")): each.get("name") for each in root.find("fields")}
    for type, fields in FIELDS.items():
        layout = standard_table().layouts[type]
        allowed = {*layout.optional, *(tag for group in layout.groups.values() for tag in group)}
        assert {tag: field.name for tag, field in fields.items()} == {tag: names[tag] for tag in allowed & {*fields}}


@pytest.mark.parametrize(
    ("constants", "path", "name", "value"),
    [
        (Tag, "fields/field", "name", "number"),
        (MsgType, "messages/message", "name", "msgtype"),
        (OrdType, "fields/field[@name='OrdType']/value", "description", "enum"),
    ],
)
def test_each_constant_has_its_standard_name(constants: type, path: str, name: str, value: str) -> None:
    elements = ElementTree.parse(SOURCE / "spec/FIX44.xml").findall(path)
    standard = {each.get(name).replace("_", "").upper(): each.get(value) for each in elements}
    own = {key.replace("_", ""): str(code) for key, code in vars(constants).items() if key.isupper()}
    assert own == {key: standard.get(key) for key in own}


def test_market_data_is_valid_and_its_groups_have_the_standard_order() -> None:
    exchange, depth = Exchange(), Depth()
    exchange.halt(PAIR)
    depth.apply(BookSnapshot((1, 0), PAIR, [(9, 5, 1)], [(11, 5, 1), (12, 5, 1)]))
    books, subscription = Books(depth, exchange.pairs()), Subscription("id", PAIR, 2, frozenset("012"))
    bodies = [books.snapshot(subscription), books.status(subscription)]
    bid = Side.BID.code
    events = [
        (EventKind.FILL, 0, 3, 1, PAIR, 11, 5, bid, 4, 0, 0, "", "", 1),
        (EventKind.FILL, 0, 3, 2, PAIR, 12, 4, bid, 0, 1, 0, "", "", 2),
        (EventKind.ACCEPTED, 0, 4, PAIR, bid, 10, 5, 5),
    ]
    books.apply([LoggedEvent((1, 0), event) for event in events])
    bodies += [books.refresh(subscription), books.snapshot(Subscription("empty", PAIR, 0, frozenset("2")))]
    bodies += [security_list(parsed(compose("x", [(320, "id"), (559, type)])), books.pairs) for type in (4, 1, 0)]
    bodies += [rejection(parsed(market_request("id", "A/B", kind=kind)), (), []) for kind in (1, 2)]
    messages = [*map(parsed, bodies)]
    assert "".join(message.type for message in messages) == "WfXWyyyYY"
    assert messages[2].all(279) == ["0", "0", "2", "0", "1"]
    for message in messages:
        assert standard_table().check(message) is None, message.text
        for count, members in standard_table().layouts[message.type].groups.items():
            for entry in entries(message, count) if count in message else ():
                assert [*entry] == [tag for tag in members if tag in entry]
                assert members[0] in entry
