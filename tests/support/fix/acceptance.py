"""Run the acceptance scripts of QuickFIX against the session layer. ``make test-slow`` installs them.

A line of a script is a message to send (``I``) or to expect (``E``), or ``iCONNECT``, ``iDISCONNECT`` or
``eDISCONNECT``. A digit and a comma after the letter name one of several connections. Like QuickFIX's own server for
these scripts, the application echoes orders and security definitions, and forgets a session when it ends.
"""

from __future__ import annotations

import re
import sys
from collections.abc import Sequence
from functools import cache
from pathlib import Path
from xml.etree import ElementTree

from orderbook.addons.fix import fields
from orderbook.addons.fix.codec import SOH, Message, compose, timestamp
from orderbook.addons.fix.fields import Format, Layout, Table, business_reject
from support.fix.session_layer import CLIENT, Connection, Orders, Venue

SOURCE = Path(sys.prefix) / "clients" / "quickfix-source"
SCRIPTS = SOURCE / "test/definitions/server/fix44"
WAIT_SECONDS = 30  # of virtual time, for an expected line
FREE_TEXT, TIMES = (9, 10, 58), (52, 60, 122)  # only the presence of times is compared
_FORMATS = {
    **dict.fromkeys(("LENGTH", "NUMINGROUP", "SEQNUM"), fields.COUNT),
    **dict.fromkeys(("AMT", "FLOAT", "PERCENTAGE", "PRICE", "PRICEOFFSET", "QTY"), fields.DECIMAL),
    "INT": fields.INTEGER,
    "CHAR": fields.CHARACTER,
    "BOOLEAN": fields.BOOLEAN,
    "UTCTIMESTAMP": fields.TIMESTAMP,
}
_NOT_ECHOED = (8, 9, 35, 34, 49, 52, 56, 43, 122)


@cache
def standard_table() -> Table:
    """Return the table of all of FIX 4.4, from QuickFIX's dictionary."""
    root = ElementTree.parse(SOURCE / "spec/FIX44.xml").getroot()
    tags = {each.get("name"): int(each.get("number")) for each in root.find("fields")}
    components = {each.get("name"): each for each in root.find("components")}

    def members(parent: ElementTree.Element, are_required: bool, groups: dict) -> dict[int, bool]:
        found = {}
        for each in parent:
            name, is_required = each.get("name"), are_required and each.get("required") == "Y"
            if each.tag == "component":
                found |= members(components[name], is_required, groups)
            else:
                found[tags[name]] = is_required
            if each.tag == "group":
                groups[tags[name]] = tuple(members(each, False, groups))
        return found

    layouts = {}
    for message in root.find("messages"):
        found = members(message, True, groups := {})
        layouts[message.get("msgtype")] = Layout(tuple(tag for tag in found if found[tag]), tuple(found), groups)
    formats = {int(each.get("number")): format for each in root.find("fields") if (format := _format_of(each))}
    return Table(formats, layouts, frozenset(tags.values()))


def _format_of(field: ElementTree.Element) -> Format | None:
    if len(field) and field.get("type") != "MULTIPLEVALUESTRING":
        return fields.one_of(*(value.get("enum") for value in field))
    return _FORMATS.get(field.get("type"))


class Echo(Orders):
    def __init__(self, name: str) -> None:
        super().__init__(name, table=standard_table())
        self._ids: set[str | None] = set()

    def receive(self, message: Message) -> Sequence[str]:
        if message.type not in ("D", "d"):
            return [business_reject(message, 3, "unsupported message type")]
        if message.get(97) == "Y" and message.get(11) in self._ids:
            return []
        self._ids.add(message.get(11))
        return [compose(message.type, [each for each in _fields(message) if each[0] not in _NOT_ECHOED])]


def run_script(script: Path) -> None:
    """Raises AssertionError with the line that failed."""
    connections: dict[str, Connection] = {}

    def admit(logon: Message) -> Echo | str:
        return Echo(f"mailbox-{venue.connections[0].id}") if logon[49] == CLIENT else "unknown_comp_id"

    venue = Venue(admit)
    for line in script.read_text("latin-1").splitlines():
        if not line.strip() or line.startswith("#"):
            continue
        action, name, text = re.fullmatch(r"([IEie])(\d,)?(.*)", line, re.DOTALL).groups("1,")
        try:
            if (action, text) == ("i", "CONNECT"):
                connections[name] = venue.connect()
            else:
                _run_line(venue, connections[name], action, text)
        except AssertionError as error:
            error.add_note(f"{script.name}: {line.replace(SOH, '|')}")
            raise


def _run_line(venue: Venue, connection: Connection, action: str, text: str) -> None:
    if action == "I":
        connection.write(_completed(text, venue.wall_ms()))
        return
    if action == "i":
        connection.close()
        return
    deadline = venue.monotonic() + WAIT_SECONDS
    while not connection.inbox and not connection.session.closed and venue.monotonic() < deadline:
        venue.wait(0.1)
    if action == "e":
        assert connection.session.closed and connection.take() == []
    else:
        assert connection.inbox, f"no message; closed: {connection.session.closed}"
        expected = [(int(tag), value) for tag, value in re.findall(r"(\d+)=([^\x01]*)", text)]
        assert _comparable(_fields(connection.inbox.popleft())) == _comparable(expected)


def _fields(message: Message) -> list[tuple[int, str]]:
    return list(zip(message.tags, message.values, strict=True))


def _comparable(pairs: list[tuple[int, str]]) -> list[tuple[int, str]]:
    return sorted((tag, "" if tag in TIMES else value) for tag, value in pairs if tag not in FREE_TEXT)


def _completed(text: str, now_ms: int) -> bytes:
    """Insert the times. Add BodyLength and CheckSum unless the script has them, which may be wrong on purpose."""
    text = re.sub(r"<TIME([+-]\d+)?>", lambda time: timestamp(now_ms + 1000 * int(time[1] or 0))[:17], text)
    if text.startswith("8="):
        version, _, rest = text.partition(SOH)
        if f"{SOH}9=" not in text:
            text = f"{version}{SOH}9={len(re.sub(f'(?<={SOH})10=.*', '', rest))}{SOH}{rest}"
        if f"{SOH}10=" not in text:
            text += f"10={sum(text.encode()) % 256:03}{SOH}"
    return text.encode()
