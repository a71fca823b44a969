"""The table of the fields that a session accepts, and the rejections of messages that do not follow it."""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from enum import IntEnum
from functools import lru_cache
from typing import NamedTuple

from orderbook.addons.fix.codec import Message, compose, is_count, milliseconds
from orderbook.addons.fix.tags import MsgType, Tag


class Reason(IntEnum):
    """The values of SessionRejectReason (373) that are in use."""

    INVALID_TAG_NUMBER = 0
    REQUIRED_TAG_MISSING = 1
    TAG_NOT_DEFINED_FOR_THIS_MESSAGE_TYPE = 2
    TAG_WITHOUT_A_VALUE = 4
    VALUE_OUT_OF_RANGE = 5
    INCORRECT_DATA_FORMAT = 6
    COMP_ID_PROBLEM = 9
    SENDING_TIME_ACCURACY_PROBLEM = 10
    INVALID_MESSAGE_TYPE = 11
    TAG_APPEARS_MORE_THAN_ONCE = 13
    TAG_OUT_OF_REQUIRED_ORDER = 14
    INCORRECT_COUNT_OF_REPEATING_GROUP = 16


class Problem(NamedTuple):
    """Why a message is rejected, and the tag if there is one."""

    reason: Reason
    tag: int | None = None

    def __str__(self) -> str:
        return self.reason.name.lower().replace("_", " ") + ("" if self.tag is None else f": tag {self.tag}")


class Format(NamedTuple):
    """``accepts`` returns a true value for valid text. Other text is rejected with ``reason``."""

    accepts: Callable[[str], object]
    reason: Reason = Reason.INCORRECT_DATA_FORMAT


def one_of(*values: str) -> Format:
    return Format(frozenset(values).__contains__, Reason.VALUE_OUT_OF_RANGE)


CHARACTER = Format(lambda text: len(text) == 1)
COUNT = Format(is_count)
INTEGER = Format(re.compile(r"-?[0-9]{1,18}").fullmatch)
DECIMAL = Format(re.compile(r"-?(?:[0-9]{1,64}(?:\.[0-9]{0,64})?|\.[0-9]{1,64})").fullmatch)
BOOLEAN = Format(frozenset("YN").__contains__)
TIMESTAMP = Format(lambda text: milliseconds(text) is not None)


@dataclass(frozen=True, slots=True)
class Layout:
    """The tags of a message. ``groups`` has the members of each count field; the first one begins an entry."""

    required: tuple[int, ...] = ()
    optional: tuple[int, ...] = ()
    groups: Mapping[int, tuple[int, ...]] = field(default_factory=dict)


_HEADER = Layout(
    (8, 9, 35, 49, 56, 34, 52),
    (115, 128, 90, 91, 50, 142, 57, 143, 116, 144, 129, 145, 43, 97, 122, 212, 213, 347, 369),
    {627: (628, 629, 630)},
)
_HEADER_TAGS = frozenset((*_HEADER.required, *_HEADER.optional, 627, *_HEADER.groups[627]))
ENVELOPE = _HEADER_TAGS | {93, 89}  # the header and the signature
ADMIN = {
    MsgType.HEARTBEAT: Layout((), (112,)),
    MsgType.TEST_REQUEST: Layout((112,)),
    MsgType.RESEND_REQUEST: Layout((7, 16)),
    MsgType.REJECT: Layout((45,), (371, 372, 373, 58, 354, 355)),
    MsgType.SEQUENCE_RESET: Layout((36,), (123,)),
    MsgType.LOGOUT: Layout((), (58, 354, 355)),
    MsgType.LOGON: Layout((98, 108), (95, 96, 141, 789, 383, 464, 553, 554), {384: (372, 385)}),
}
_SESSION_FORMATS = {
    **dict.fromkeys((7, 16, 36, 45, 108, 789), COUNT),
    **dict.fromkeys((43, 97, 123, 141), BOOLEAN),
    **dict.fromkeys((52, 122), TIMESTAMP),
    98: one_of("0"),
}
_MESSAGE_TYPE = re.compile(r"[0-9A-Za-z]|A[A-Z]|B[A-H]|U[0-9A-Za-z]{1,8}")
_REVERSE_ROUTE = {115: 128, 116: 129, 144: 145, 128: 115, 129: 116, 145: 144}
_CACHED_TAGS = 64
_ECHOED_BYTES = 64


class _Plan(NamedTuple):
    """What follows from the sequence of tags: a problem, or the checks of the values at some positions."""

    problem: Problem | None
    checks: tuple[tuple[int, Format], ...] = ()


class Table:
    """The application messages of a session, and the formats of their fields. Header and admin messages are built in.

    Tags that a layout does not name pass unchecked. With ``defined``, the set of all valid tags, they are rejected.
    """

    def __init__(
        self, formats: Mapping[int, Format], layouts: Mapping[str, Layout], defined: frozenset[int] | None = None
    ) -> None:
        self.formats = {**formats, **_SESSION_FORMATS}
        self.layouts = {**layouts, **ADMIN}
        self._defined = defined
        self._cached_plan = lru_cache(256)(self._plan)  # a client sends few different sequences of tags

    def check(self, message: Message) -> Problem | None:
        """Return the first problem of a message. Of a valid type without a layout, only the header is checked."""
        tags, values = message.tags, message.values
        if "" in values:
            return Problem(Reason.TAG_WITHOUT_A_VALUE, tags[values.index("")])
        if message.type not in self.layouts and not _MESSAGE_TYPE.fullmatch(message.type):
            return Problem(Reason.INVALID_MESSAGE_TYPE)
        problem, checks = (self._cached_plan if len(tags) <= _CACHED_TAGS else self._plan)(message.type, tags)
        for position, (accepts, reason) in checks:
            if not accepts(values[position]):
                return Problem(reason, tags[position])
        return problem

    def _plan(self, type: str, tags: tuple[int, ...]) -> _Plan:
        layout = self.layouts.get(type, Layout())
        groups = {**_HEADER.groups, **layout.groups}
        members = {tag for group in groups.values() for tag in group}
        known = {*ENVELOPE, *layout.required, *layout.optional, *groups, *members}
        checks: list[tuple[int, Format]] = []
        seen: set[int] = set()
        is_in_body = False
        for position, tag in enumerate(tags):
            if tag <= 0 or (self._defined is not None and tag not in self._defined):
                return _Plan(Problem(Reason.INVALID_TAG_NUMBER, tag))
            if is_in_body and tag in _HEADER_TAGS:
                return _Plan(Problem(Reason.TAG_OUT_OF_REQUIRED_ORDER, tag))
            is_in_body = tag not in _HEADER_TAGS
            if tag not in known:
                if self._defined is not None:
                    return _Plan(Problem(Reason.TAG_NOT_DEFINED_FOR_THIS_MESSAGE_TYPE, tag))
                continue
            if tag in seen and tag not in members:
                return _Plan(Problem(Reason.TAG_APPEARS_MORE_THAN_ONCE, tag))
            seen.add(tag)
            if tag in groups and tag not in members:  # the counts of nested groups are not compared
                checks += [(position, COUNT), (position, _entries(tags.count(groups[tag][0])))]
            elif tag in self.formats:
                checks.append((position, self.formats[tag]))
        missing = [tag for tag in (*_HEADER.required, *layout.required) if tag not in seen]
        return _Plan(Problem(Reason.REQUIRED_TAG_MISSING, missing[0])) if missing else _Plan(None, tuple(checks))


def _entries(count: int) -> Format:
    return Format(lambda text: int(text) == count, Reason.INCORRECT_COUNT_OF_REPEATING_GROUP)


def echoed(value: str, size: int = _ECHOED_BYTES) -> str:
    """Cut a client's value to ``size`` bytes of UTF-8, so that an answer with it fits into an item of the mailbox."""
    return value.encode()[:size].decode(errors="ignore")


def reject(message: Message, problem: Problem) -> str:
    """Return the body of a Reject."""
    reason = (Tag.SESSION_REJECT_REASON, problem.reason.value), (Tag.TEXT, problem)
    return _answer(MsgType.REJECT, message, (Tag.REF_TAG_ID, problem.tag), *reason)


def business_reject(message: Message, reason: int, text: str, reference: str | None = None) -> str:
    """Return the body of a BusinessMessageReject. ``reference`` is the id that the client gave its request."""
    id = Tag.BUSINESS_REJECT_REF_ID, reference and echoed(reference)
    return _answer(MsgType.BUSINESS_MESSAGE_REJECT, message, id, (Tag.BUSINESS_REJECT_REASON, reason), (Tag.TEXT, text))


def _answer(type: str, message: Message, *fields: tuple[int, object]) -> str:
    route = [(reverse, echoed(message.get(tag, ""))) for tag, reverse in _REVERSE_ROUTE.items()]
    return compose(type, [*route, (Tag.REF_SEQ_NUM, message.number), (Tag.REF_MSG_TYPE, echoed(message.type)), *fields])
