"""Each change of a member is logged once, with the fields that an administrator needs."""

from __future__ import annotations

import logging
from pathlib import Path
from typing import Any
from unittest.mock import Mock

import pytest

from orderbook.server.state_logger import MemberState, StateLogger, changes, member_state
from raftgroup.groups.leader.leadership import VersionRaise
from raftgroup.groups.state.archive_state import Demotion
from support.groups.members import Members
from support.server.trio import Trio
from support.waiting import until

QUARANTINED = "quarantined: this member's state differs from the majority's"
MEMBER = MemberState(incarnation="aa", id=1, leader="a", configuration=1, voters=("a", "b", "c"))


def logged(before: MemberState, **fields: Any) -> list[tuple[str, str]]:
    lines = changes(before, before._replace(**fields))
    return [(logging.getLevelName(line.level), line.message) for line in lines]


@pytest.mark.parametrize(
    ("before", "fields", "expected"),
    [
        (MEMBER, {}, []),
        (MemberState(), {"waits_for": "sees 1 of 3"}, [("INFO", "waiting for a group")]),
        (MEMBER, {"phase": "quarantined"}, [("ERROR", QUARANTINED)]),
        (MEMBER, {"phase": "halted"}, [("ERROR", "halted: no majority of the members has the same state")]),
        (MEMBER, {"phase": "restoring"}, [("INFO", "restoring a snapshot")]),
        (MEMBER._replace(phase="restoring"), {"phase": "member"}, [("INFO", "snapshot restored")]),
        (MEMBER, {"leader": ""}, [("WARNING", "leader lost")]),
        (MEMBER, {"leader": "b"}, [("INFO", "leader changed")]),
        (MEMBER, {"demotion": Demotion(5, 1)}, [("WARNING", "demoted by an administrator")]),
        (MEMBER, {"demotion": Demotion(5, 1, "a fence")}, [("ERROR", "demoted: the archive has moved on")]),
        (MEMBER._replace(demotion=Demotion(5, 1)), {"demotion": None}, [("INFO", "the group is no longer demoted")]),
        (MEMBER, {"forced": "no fence"}, [("WARNING", "the last takeover was forced")]),
        (MEMBER, {"snapshot": 9}, [("INFO", "new snapshot")]),
        (MEMBER, {"configuration": 2, "voters": ("a",)}, [("INFO", "membership changed")]),
        (MEMBER, {"disk": "full"}, [("ERROR", "the disk is full")]),
        (MEMBER, {"disk": "no_inodes"}, [("ERROR", "the file system has no free inodes")]),
        (MEMBER, {"disk": "stalled"}, [("ERROR", "the disk is stalled")]),
        (MEMBER._replace(disk="stalled"), {"disk": "ok"}, [("INFO", "the disk accepts writes again")]),
        (MEMBER, {"incarnation": "bb"}, [("WARNING", "joined another incarnation")]),
        (MEMBER, {"id": 2, "configuration": 7}, [("INFO", "joined the group")]),
    ],
)  # fmt: skip
def test_each_change_is_logged(before: MemberState, fields: dict[str, Any], expected: list[tuple[str, str]]) -> None:
    assert logged(before, **fields) == expected


def test_a_raise_of_the_version_is_announced_once() -> None:
    old = MEMBER._replace(version=1)
    waiting = old._replace(version_raise=VersionRaise(2, 60_000))
    [line] = changes(old, waiting)
    assert (line.level, line.fields) == (logging.WARNING, {"version": 2, "in_seconds": 60})
    assert logged(waiting, version_raise=VersionRaise(2, 59_000)) == []
    assert logged(waiting, version=2, version_raise=None) == [("INFO", "rules version raised")]


def of(caplog: pytest.LogCaptureFixture, message: str) -> list[dict[str, Any]]:
    """Return the fields of the lines with this message."""
    return [record.fields for record in caplog.records if record.getMessage() == message]  # type: ignore[attr-defined]


def test_a_member_that_joins_another_group_logs_the_previous_incarnation(
    monkeypatch: pytest.MonkeyPatch, caplog: pytest.LogCaptureFixture
) -> None:
    moments = [MEMBER, MemberState(waits_for="sees 1 of 3"), MEMBER._replace(incarnation="bb", id=2)]
    monkeypatch.setattr("orderbook.server.state_logger.member_state", lambda group: moments.pop(0))
    state_logger = StateLogger(Mock(), Mock())
    state_logger.log_changes()
    state_logger.log_changes()
    [entered] = of(caplog, "joined another incarnation")
    assert (entered["previous_incarnation"], entered["incarnation"]) == ("aa", "bb")


async def test_a_member_logs_its_group_its_leader_and_its_snapshots(
    alone: Members, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO)
    group = alone.groups["a"]
    state_logger = StateLogger(alone.runtime, group)
    [entered] = of(caplog, "joined the group")
    assert (entered["voters"], entered["incarnation"]) == (["a"], group.identity.incarnation.hex())
    assert of(caplog, "leader changed") == [{"leader": "a"}]
    lines = len(caplog.records)
    state_logger.log_changes()
    assert len(caplog.records) == lines
    assert group.replica is not None
    group.replica.snapshots.take()
    await until(lambda: of(caplog, "new snapshot"), "the snapshot to be logged")
    state_logger.close()


async def test_a_disconnected_member_logs_the_loss_of_its_leader(
    tmp_path: Path, caplog: pytest.LogCaptureFixture
) -> None:
    caplog.set_level(logging.INFO)
    members = Trio(tmp_path)
    await members.open("a", 2)
    state_logger = StateLogger(members.runtime, members.groups["a"])
    assert "2" in of(caplog, "waiting for a group")[0]["waits_for"]
    await members.open("b", 2)
    await members.groups["a"].when(60.0).online()
    assert [fields["voters"] for fields in of(caplog, "joined the group")] == [["a", "b"]]
    members.channels["a"].cut()
    await until(lambda: of(caplog, "leader lost"), "the loss to be logged")
    state_logger.close()
    await members.close()


async def test_accounts_that_are_configured_too_late_are_an_error(alone: Members) -> None:
    before = member_state(alone.groups["a"])
    alone.groups["a"].machine.accounts = True
    [line] = changes(before, member_state(alone.groups["a"]))
    assert (line.level, line.message.split(":")[0]) == (logging.ERROR, "accounts = spot has no effect")
