"""Decoding gives the same values with every version of msgpack, or the node doesn't start."""

import os
import subprocess
import sys

import msgpack
import pytest

from raftgroup import packing
from raftgroup.packing import VECTORS, DecoderDiffers, check_decoder, unpack


def shown(data: bytes) -> str:
    return data.hex() if len(data) < 20 else f"{data[:8].hex()} x{len(data)}"


@pytest.mark.parametrize(("data", "expected"), VECTORS, ids=[shown(data) for data, _ in VECTORS])
def test_every_vector_is_decoded_as_expected(data: bytes, expected: str) -> None:
    assert packing._outcome(data) == expected


def test_the_installed_msgpack_is_compatible() -> None:
    check_decoder()


def test_arrays_are_decoded_as_the_requested_type() -> None:
    data = msgpack.packb([1, [2, {"a": [3]}]])
    assert unpack(data) == [1, [2, {"a": [3]}]]
    assert unpack(data, arrays=tuple) == (1, (2, {"a": (3,)}))


def test_the_error_for_a_different_decoder_contains_the_bytes(monkeypatch: pytest.MonkeyPatch) -> None:
    real = msgpack.unpackb
    monkeypatch.setattr(packing.msgpack, "unpackb", lambda data, **options: real(data, **{**options, "raw": True}))
    with pytest.raises(DecoderDiffers, match=r"msgpack \d+\..* decodes a0 as b''; expected ''"):
        check_decoder()


def test_msgpack_without_its_compiled_extension_is_rejected() -> None:
    script = "from raftgroup.packing import check_decoder; check_decoder()"
    environment = {**os.environ, "MSGPACK_PUREPYTHON": "1"}
    ended = subprocess.run([sys.executable, "-c", script], check=False, env=environment, capture_output=True, text=True)
    assert ended.returncode != 0
    assert "DecoderDiffers" in ended.stderr
    assert "msgpack.fallback" in ended.stderr
