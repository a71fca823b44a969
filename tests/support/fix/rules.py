"""The tables of the rules of engagement."""

from __future__ import annotations

import re
from typing import NamedTuple

from orderbook.addons.fix.codec import Message
from orderbook.addons.fix.fields import ADMIN
from support.paths import ROOT

PAGE = (ROOT / "docs/trading/fix.md").read_text()
_HEADER = {8, 9, 35, 34, 49, 52, 56, 43, 97, 122}


class Field(NamedTuple):
    name: str
    is_required: bool


def rows(heading: str) -> list[list[str]]:
    """Return the cells of the first table after a heading, without its head."""
    table = re.search(rf"^#+ {re.escape(heading)}\n.*?^\| --- [^\n]*\n(.*?)^(?!\|)", PAGE, re.MULTILINE | re.DOTALL)
    return [[cell.strip() for cell in row.split("|")[1:-1]] for row in table[1].splitlines()]


def _fields(heading: str) -> dict[int, Field]:
    return {
        int(tag): Field(name, third == "yes")
        for tags, names, third, *_ in rows(heading)
        for tag, name in zip(tags.split(", "), names.split(", "), strict=True)
    }


NAMES = {type: name for name, type in re.findall(r"^### (\w+) \((\w+)\)$", PAGE, re.MULTILINE)}
FIELDS = {type: _fields(f"{name} ({type})") for type, name in NAMES.items()}


def documented(message: Message) -> Message:
    """Assert that the page has each field of a message from the gateway."""
    if message.type not in ADMIN:
        missing = set(message.tags) - _HEADER - FIELDS[message.type].keys()
        assert not missing, f"docs/trading/fix.md lacks the tags {missing} of {NAMES[message.type]}"
    return message
