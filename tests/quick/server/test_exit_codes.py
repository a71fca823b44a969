"""The exit codes of a node process. docs/platform/runbooks.md and the operator use these numbers."""

import pytest

from orderbook.server.node import CannotListen, exit_code_of
from raftgroup.groups.replica.snapshots import ContradictoryData
from raftgroup.sessions.envelope import UnknownFormat
from raftgroup.storage import DirectoryLocked, DiskFull, LogCorrupt
from raftgroup.storage import UnknownFormat as UnknownStorageFormat


@pytest.mark.parametrize(
    ("error", "code"),
    [
        (RuntimeError("a bug"), 1),
        (CannotListen("client_port = 80"), 2),
        (DirectoryLocked("data", "17"), 3),
        (LogCorrupt("data/log", 5, "a record is damaged"), 4),
        (ContradictoryData("the snapshot 7", ValueError("it contains order 3 twice")), 4),
        (UnknownFormat("entry type 99"), 5),
        (UnknownStorageFormat("data/log", 2, 1), 5),
        (OSError(5, "Input/output error"), 6),
        (DiskFull("no room"), 6),
    ],
)
def test_each_kind_of_error_has_an_exit_code(error: Exception, code: int) -> None:
    assert exit_code_of(error) == code
