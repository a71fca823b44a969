"""The checkpoint file of a replay."""

import json
from pathlib import Path

import pytest

from orderbook.cli.replay.checkpoint import Checkpoint, CheckpointError, digest_source


def checkpoint() -> Checkpoint:
    return Checkpoint("digest", "ab" * 16, 7, 30_000, 500, 10, "events.jsonl", 99, 1500, 1490, 1490, 33, {"fill": 3})


def test_a_saved_checkpoint_is_loaded_unchanged(tmp_path: Path) -> None:
    path = tmp_path / "state.json"
    checkpoint().save(path)
    assert Checkpoint.load(path) == checkpoint()
    assert [file.name for file in tmp_path.iterdir()] == ["state.json"]


def test_without_a_file_there_is_no_checkpoint(tmp_path: Path) -> None:
    assert Checkpoint.load(tmp_path / "state.json") is None


@pytest.mark.parametrize("text", ["", "{", "[]", "{}", '{"version":1}', '{"version":2}', "\xff"])
def test_invalid_checkpoints_are_rejected(tmp_path: Path, text: str) -> None:
    path = tmp_path / "state.json"
    path.write_text(text, "latin-1")
    with pytest.raises(CheckpointError, match=r"state\.json"):
        Checkpoint.load(path)


def test_a_checkpoint_with_an_unknown_key_is_rejected(tmp_path: Path) -> None:
    path = tmp_path / "state.json"
    checkpoint().save(path)
    path.write_text(json.dumps({**json.loads(path.read_text()), "later": 1}))
    with pytest.raises(CheckpointError):
        Checkpoint.load(path)


def test_the_digest_depends_on_file_and_options(tmp_path: Path) -> None:
    file = tmp_path / "in.jsonl"
    file.write_bytes(b"one\ntwo\n")
    first, lines = digest_source(file, {"format": "jsonl"})
    assert lines == 2
    assert digest_source(file, {"format": "jsonl"}) == (first, 2)
    assert digest_source(file, {"format": "lobster"})[0] != first
    file.write_bytes(b"one\ntwo")
    changed, lines = digest_source(file, {"format": "jsonl"})
    assert (changed != first, lines) == (True, 2)
