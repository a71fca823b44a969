"""How ``orderbook watch`` combines the answers of several nodes."""

from __future__ import annotations

from typing import Any

from orderbook.cli.watch.group_view import GroupView, Leadership

NAMES = ("n-1", "n-2", "n-10")


def answer(name: str, term: int, leader: str | None, commit: int = 5, lag: int = 0) -> dict[str, Any]:
    leads = name == leader
    members = [
        {
            "name": one,
            "id": one,
            "role": "voter",
            "leader": one == leader,
            "lag": lag if leads else None,
            "active": True if leads else None,
        }
        for one in NAMES
    ]
    return {
        "name": name,
        "term": term,
        "leader": leader,
        "role": "leader" if leads else "follower",
        "commit": commit,
        "online": True,
        "phase": "member",
        "configuration": {"members": members},
    }


def test_the_answer_with_the_highest_term_counts() -> None:
    group = GroupView()
    assert group.update("a", answer("n-1", 4, "n-1", commit=7), 1000)
    assert group.update("b", answer("n-2", 5, "n-2", commit=6), 2000)
    assert not group.update("a", answer("n-1", 4, "n-1", commit=7), 3000), "n-1 has not noticed the new leader yet"
    assert (group.leadership, group.commit) == (Leadership("n-2", 5), 7)
    [change] = group.changes.recent
    assert (change.time_ms, str(change)) == (2000, "leader n-2, term 5 (before: n-1, term 4)")


def test_the_loss_of_the_leader_is_one_change_whatever_the_number_of_terms() -> None:
    group = GroupView()
    group.update("a", answer("n-1", 4, "n-1"), 1000)
    assert group.update("a", answer("n-1", 5, None), 2000)
    assert not group.update("a", answer("n-1", 6, None), 3000)
    assert group.update("a", answer("n-1", 7, "n-1"), 4000)
    changes = [str(change) for change in group.changes.recent]
    assert changes == ["leader n-1, term 7 (before: n-1, term 4)", "no leader"]


def test_lags_are_unknown_without_an_answer_of_the_leader() -> None:
    group = GroupView()
    group.update("a", answer("n-1", 4, "n-2"), 1000)
    assert [(one.name, one.lag) for one in group.members()] == [("n-1", None), ("n-2", None), ("n-10", None)]
    group.update("b", answer("n-2", 4, "n-2", lag=3), 1000)
    assert [(one.name, one.role, one.lag) for one in group.members()] == [
        *(("n-1", "voter", 3), ("n-2", "leader", None), ("n-10", "voter", 3)),
    ]


def test_a_node_that_stopped_answering_is_marked() -> None:
    group = GroupView()
    group.update("a", answer("n-1", 4, "n-1"), 1000)
    group.update("b", answer("n-2", 4, "n-1"), 1000)
    group.update("b", None, 2000)
    assert {one.name: one.problem for one in group.members()} == {"n-1": "", "n-2": "no answer", "n-10": ""}
    assert group.silent_since_ms is None
    group.update("a", None, 3000)
    group.update("a", None, 4000)
    assert (group.silent_since_ms, group.members()) == (3000, [])
