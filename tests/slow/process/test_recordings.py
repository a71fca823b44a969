"""This program reads the data directory, the archive and the history of every recorded version."""

from __future__ import annotations

import json
import tarfile
from pathlib import Path
from typing import Any

import pytest

from support.recordings.record import PAIR, RECORDINGS, VERSION, archived_state, ask, running

ADVICE = (
    "If this version is tagged, the program must go on reading its files (docs/reference/compatibility.md). "
    "Otherwise run `make record`."
)


@pytest.mark.parametrize("version", sorted({VERSION, *(file.parent.name for file in RECORDINGS.glob("*/*.json"))}))
async def test_the_files_of_a_version_have_their_recorded_state(version: str, tmp_path: Path) -> None:
    try:
        expected = json.loads((RECORDINGS / version / "expected.json").read_text())
        with tarfile.open(RECORDINGS / version / "files.tar.xz") as files:
            files.extraction_filter = getattr(tarfile, "data_filter", None)  # Python 3.11.4 added it
            files.extractall(tmp_path)
        assert archived_state(tmp_path, expected.pop("index"))["state_hash"] == expected.pop("state_hash")
        async with running(tmp_path, {}) as client:
            for question, recorded in expected.items():
                assert _like(await ask(client, tmp_path, question), recorded) == recorded, question
            [fill] = (await client.place("bid", PAIR, "0.1", "market", trader="alice")).fills
            assert (await client.trades(PAIR))[-1].trade_id == fill.trade_id
    except Exception as error:
        error.add_note(ADVICE)
        raise


def _like(answer: Any, recorded: Any) -> Any:
    """Return the answer without the fields that were added after the recording.

    ``payable`` is not in the files: it is false until a node has compared its log with the archive.
    """
    if isinstance(answer, dict) and isinstance(recorded, dict):
        answer = answer | {"payable": recorded.get("payable")}
        return {name: _like(value, recorded[name]) for name, value in answer.items() if name in recorded}
    if isinstance(answer, list) and isinstance(recorded, list) and len(answer) == len(recorded):
        return list(map(_like, answer, recorded))
    return answer
