"""Regular expressions for values in requests and in the configuration, and the error message of each."""

from __future__ import annotations

from typing import Any

from orderbook.book.messages import field_types
from orderbook.book.messages.constants import MAX_AMOUNT
from orderbook.book.messages.queries import ORDER_CURSOR


def up_to(largest: int) -> str:
    """Return an expression for the whole numbers from 1 to ``largest`` without leading zeros."""
    digits = str(largest)
    shorter = [rf"[1-9][0-9]{{0,{len(digits) - 2}}}"] if len(digits) > 1 else []
    smaller = [
        rf"{digits[:place]}[{0 if place else 1}-{int(digit) - 1}][0-9]{{{len(digits) - place - 1}}}"
        for place, digit in enumerate(digits)
        if int(digit) > (0 if place else 1)
    ]
    return "|".join([*shorter, *smaller, digits])


ASSET, PAIR, DECIMAL = field_types.ASSET, field_types.PAIR, field_types.DECIMAL
CLIENT_ORDER_ID, REFERENCE = field_types.CLIENT_ORDER_ID, field_types.REFERENCE
MEMBER_ID = f"^({up_to((1 << 63) - 1)})$"
AMOUNT = f"^(0|{up_to(MAX_AMOUNT)})$"
CURSOR = r"^[1-9][0-9]{0,15},[1-9][0-9]{0,15}$"
SEQUENCE = r"^[0-9]{1,18},[0-9]{1,18}$"
NODE_NAME = r"^[a-z0-9]([-a-z0-9.]*[a-z0-9])?$"
INCARNATION = r"^([0-9a-f]{32})?$"
HOST_NAME = r"^[A-Za-z0-9_]([A-Za-z0-9_.-]{0,251}[A-Za-z0-9_])?$"
ORIGIN = r"^https?://([a-z0-9.-]+|\[[0-9a-f:]+\])(:[0-9]{1,5})?$"
COLLECTOR = r"^https?://[^\s/?#@]+(/[^\s?#]*)?$"
ARCHIVE = r"^((s3|gs|az)://[^\s/?#@]+(/[^\s?#]*)?|file:///[^?#]+)$"
PUBLIC_KEY = r"^[0-9a-f]{64}$"
DEMOTION_TOKEN = r"^([1-9][0-9]{0,18}-[0-9a-f]{16})?$"

END = r"\Z"  # follows a pattern for Python's ``re``, in which $ also matches before a final line break
LOOPBACK = ("127.0.0.1", "::1", "localhost")  # the names of this machine

MEANINGS = {
    ARCHIVE: "expected s3://bucket/path, gs://bucket/path, az://container/path or file:///path",
    ASSET: "expected an asset of 1 to 32 characters from A-Z a-z 0-9 . _ -, the first a letter or digit",
    PAIR: "expected a pair BASE/QUOTE, each of 1 to 32 characters from A-Z a-z 0-9 . _ -, the first a letter or digit",
    DECIMAL: "expected a decimal number such as 12.5",
    MEMBER_ID: "expected a whole number from 1 to 2^63-1",
    AMOUNT: f"expected a whole number of the asset's smallest units, up to {MAX_AMOUNT}, as a string",
    CLIENT_ORDER_ID: "expected 1 to 36 characters from A-Z a-z 0-9 . : / _ -",
    REFERENCE: "expected 1 to 128 ASCII characters from space to ~",
    CURSOR: "expected id,arrival",
    ORDER_CURSOR: "expected the value of next from the previous page",
    SEQUENCE: "expected a sequence, index,ordinal",
    NODE_NAME: "expected lower-case letters, digits, - and ., with a letter or digit at both ends",
    HOST_NAME: "expected a host name without a port",
    ORIGIN: "expected http://host:port or https://host:port, in lower case and without a path",
    COLLECTOR: "expected the base URL of a collector, such as http://host:4318",
    INCARNATION: "expected 32 lower-case hexadecimal digits, or nothing",
    PUBLIC_KEY: "expected a public key of 64 lower-case hexadecimal digits",
    DEMOTION_TOKEN: "expected the token of a demotion, such as 5012-00c0ffee12345678",
}


def message_of(problem: Any) -> str:
    """Return the message for a problem that pydantic reports."""
    context = problem.get("ctx", {})
    if problem["type"] == "string_pattern_mismatch":
        return MEANINGS[context["pattern"]]
    if problem["type"] == "union_tag_not_found":
        return f"{context['discriminator']} is missing"
    if problem["type"] == "union_tag_invalid":
        return f"{context['discriminator']} must be one of {context['expected_tags']}, not '{context['tag']:.40}'"
    if problem["type"] == "tuple_type":
        return "expected a list"
    return str(problem["msg"]).removeprefix("Value error, ")
