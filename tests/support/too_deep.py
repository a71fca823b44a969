"""Frames with a value that is nested as deeply as msgpack allows. ``repr`` fails on it, and error messages must not."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Any

import msgpack

DEEP = b"\x91" * 1000 + b"\x01"


def frames_with_one_too_deep(values: Sequence[Any]) -> Iterator[bytes]:
    """Yield the valid frame ``values`` with each value in turn replaced by one that is nested too deeply."""
    packed = [msgpack.packb(value) for value in values]
    for position in range(len(packed)):
        yield bytes([0x90 + len(packed)]) + b"".join([*packed[:position], DEEP, *packed[position + 1 :]])
