"""A local group reports nodes that failed, but not those that were killed or stopped."""

from __future__ import annotations

from pathlib import Path
from types import SimpleNamespace
from typing import Any, cast

import pytest

from orderbook.server.local_group import LocalGroup, NodeDied


def group_whose_node_has(returncode: int | None, directory: Path) -> LocalGroup:
    group = LocalGroup(cast("Any", None), directory, 1, client_port=8443)
    node = group.nodes[0]
    node.directory.mkdir()
    node.log_file.write_text("the disk is gone\n")
    node.process = cast("Any", SimpleNamespace(returncode=returncode))
    return group


def test_the_error_for_a_failed_node_contains_the_end_of_its_log(tmp_path: Path) -> None:
    with pytest.raises(NodeDied, match="node-1 ended with exit code 5: the disk is gone"):
        group_whose_node_has(5, tmp_path).check()


def test_the_error_for_a_busy_port_contains_only_its_reason(tmp_path: Path) -> None:
    group = group_whose_node_has(2, tmp_path)
    reason = "critical the node can't start: client_port = 8443: Address already in use"
    group.nodes[0].log_file.write_text(f"{reason} at an earlier start\nwarning auth is none\n{reason}\n")
    with pytest.raises(NodeDied, match=f"exit code 2: {reason}$"):
        group.check()


@pytest.mark.parametrize("returncode", [None, 0, -9])
def test_running_stopped_and_killed_nodes_are_not_reported(returncode: int | None, tmp_path: Path) -> None:
    group_whose_node_has(returncode, tmp_path).check()
