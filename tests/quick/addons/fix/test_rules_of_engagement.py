"""docs/trading/fix.md equals the tables of the gateway. Other tests pass each outbound message to ``documented``."""

from __future__ import annotations

import re

import pytest

from orderbook.addons.fix import market_messages
from orderbook.addons.fix.fields import ADMIN
from orderbook.addons.fix.orders import DESCRIPTIVE_TAGS, DROP_COPY_TABLE, NEUTRAL_VALUES, ORDERS_TABLE
from orderbook.addons.fix.reports import ORDER_REJECTIONS
from orderbook.addons.gateway.keys import SessionKind
from support.fix.rules import FIELDS, rows

TABLES = dict(zip(SessionKind, (ORDERS_TABLE, DROP_COPY_TABLE, market_messages.TABLE), strict=True))


def quoted(cell: str) -> list[str]:
    return re.findall(r"`(\w+)`", cell)


@pytest.mark.parametrize("kind", SessionKind)
def test_the_page_has_the_messages_and_tags_that_a_session_accepts(kind: SessionKind) -> None:
    layouts = {type: layout for type, layout in TABLES[kind].layouts.items() if type not in ADMIN}
    [types] = [quoted(sends) for name, sends, _ in rows("Sessions") if quoted(name) == [kind]]
    assert set(types) == layouts.keys()
    for type, layout in layouts.items():
        required = {tag for each in layout.required for tag in (each, *layout.groups.get(each, ()))}
        accepted = dict.fromkeys(layout.optional, False) | dict.fromkeys(required, True)
        assert {tag: field.is_required for tag, field in FIELDS[type].items()} == accepted, type


def test_the_page_has_the_tags_that_are_ignored() -> None:
    listed = {
        int(tag): tuple(quoted(values))
        for fields, values in rows("Other fields")
        for tag in re.findall(r"\((\d+)\)", fields)
    }
    assert listed == dict.fromkeys(DESCRIPTIVE_TAGS, ()) | NEUTRAL_VALUES


def test_the_page_has_the_code_of_each_reason() -> None:
    codes = {reason: int(code.split()[0]) for code, reasons in rows("Reasons") for reason in quoted(reasons)}
    assert codes == ORDER_REJECTIONS
