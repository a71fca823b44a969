"""Strong reads: their rounds, repetitions and results."""

import pytest

from raftgroup.groups.replica.reads import Reads


class Scene:
    def __init__(self, **options):
        self.asked = []
        self.ended = {}
        self.reads = Reads(self.asked.append, **options)

    def add(self, name, deadline=10.0):
        def done(error):
            assert name not in self.ended, "ended twice"
            self.ended[name] = "read" if error is None else error.reason

        self.reads.add(deadline, done)


@pytest.fixture
def scene():
    return Scene()


def test_reads_share_a_round(scene):
    scene.add("a")
    scene.add("b")
    assert scene.asked == []
    scene.reads.start_round()
    scene.reads.start_round()
    assert scene.asked == [1]
    scene.reads.confirmed(1, index=7, applied=7)
    assert scene.ended == {"a": "read", "b": "read"}


def test_a_read_needs_a_round_that_starts_later(scene):
    scene.add("a")
    scene.reads.start_round()
    scene.add("b")
    scene.reads.confirmed(1, index=7, applied=7)
    assert scene.ended == {"a": "read"}
    scene.reads.start_round()
    assert scene.asked == [1, 2]
    scene.reads.confirmed(2, index=7, applied=7)
    assert scene.ended == {"a": "read", "b": "read"}


def test_a_read_waits_until_its_index_is_applied_here(scene):
    scene.add("a")
    scene.reads.start_round()
    scene.reads.confirmed(1, index=7, applied=5)
    scene.reads.applied(6)
    assert scene.ended == {}
    scene.reads.applied(7)
    assert scene.ended == {"a": "read"}


def test_each_read_waits_for_its_own_index(scene):
    for name, number, index in (("a", 1, 9), ("b", 2, 7)):
        scene.add(name)
        scene.reads.start_round()
        scene.reads.confirmed(number, index, applied=1)
    scene.reads.applied(8)
    assert scene.ended == {"b": "read"}
    assert len(scene.reads) == 1


@pytest.mark.parametrize("indexes", [(1, 2, 3), (3, 2, 1), (2, 1, 2)])
def test_an_answered_read_does_not_drop_a_read_of_the_next_index(scene, indexes):
    reads = dict(enumerate(indexes, start=1))
    for number, index in reads.items():
        scene.add(number)
        scene.reads.start_round()
        scene.reads.confirmed(number, index, applied=0)
    for applied in (1, 2, 3):
        scene.reads.applied(applied)
        assert scene.ended == {number: "read" for number, index in reads.items() if index <= applied}


def test_the_reads_of_several_failed_rounds_are_all_repeated(scene):
    for number in (1, 2):
        scene.add(number)
        scene.reads.start_round()
        scene.reads.failed(number)
    scene.reads.tick(0.1)
    scene.reads.start_round()
    scene.reads.confirmed(3, index=1, applied=1)
    assert scene.ended == {1: "read", 2: "read"}


def test_a_failed_round_is_repeated_until_the_deadline(scene):
    scene.add("a", deadline=1.0)
    for number in range(1, 5):
        scene.reads.start_round()
        scene.reads.failed(number)
        scene.reads.start_round()
        assert scene.asked == list(range(1, number + 1))
        scene.reads.tick(number * 0.1)
    scene.reads.tick(1.0)
    assert scene.ended == {"a": "deadline"}
    scene.reads.start_round()
    assert scene.asked == [1, 2, 3, 4]


def test_repeated_and_new_reads_share_a_round(scene):
    scene.add("a")
    scene.reads.start_round()
    scene.reads.failed(1)
    scene.add("b")
    scene.reads.tick(0.1)
    scene.reads.start_round()
    scene.reads.confirmed(2, index=1, applied=1)
    assert scene.ended == {"a": "read", "b": "read"}


def test_a_late_result_of_a_failed_round_is_ignored(scene):
    scene.add("a")
    scene.reads.start_round()
    scene.reads.failed(1)
    scene.reads.confirmed(1, index=1, applied=1)
    scene.reads.failed(1)
    scene.reads.failed(77)
    assert scene.ended == {}
    assert len(scene.reads) == 1


def in_gathering(scene):
    pass


def in_a_round(scene):
    scene.reads.start_round()


def in_a_failed_round(scene):
    scene.reads.start_round()
    scene.reads.failed(1)


def confirmed_and_not_applied(scene):
    scene.reads.start_round()
    scene.reads.confirmed(1, index=9, applied=1)


@pytest.mark.parametrize("bring", [in_gathering, in_a_round, in_a_failed_round, confirmed_and_not_applied])
def test_deadline_and_stop_end_reads_in_every_state(scene, bring):
    scene.add("early", deadline=1.0)
    scene.add("late", deadline=2.0)
    bring(scene)
    scene.reads.tick(0.99)
    assert scene.ended == {}
    scene.reads.tick(1.0)
    assert scene.ended == {"early": "deadline"}
    scene.reads.stop("quarantined")
    assert scene.ended == {"early": "deadline", "late": "quarantined"}
    assert len(scene.reads) == 0
    scene.reads.confirmed(1, index=1, applied=9)


@pytest.mark.parametrize("bring", [in_gathering, in_a_round, in_a_failed_round, confirmed_and_not_applied])
def test_an_expired_read_does_not_drop_a_read_that_expires_just_after_it(scene, bring):
    scene.add("early", deadline=1.0)
    scene.add("late", deadline=1.001)
    bring(scene)
    scene.reads.tick(1.0)
    scene.reads.start_round()
    scene.reads.confirmed(scene.asked[-1], index=9, applied=9)
    assert scene.ended == {"early": "deadline", "late": "read"}


def test_a_callback_can_start_another_read(scene):
    scene.reads.add(1.0, lambda error: scene.add("from within", deadline=5.0))
    scene.reads.tick(1.0)
    scene.reads.start_round()
    scene.reads.confirmed(1, index=1, applied=1)
    assert scene.ended == {"from within": "read"}


def test_too_many_reads_are_rejected_at_once():
    scene = Scene(most=2)
    for name in ("a", "b", "c"):
        scene.add(name)
        scene.reads.start_round()
    assert scene.ended == {"c": "overloaded"}
    scene.reads.confirmed(1, index=1, applied=1)
    scene.add("d")
    assert "d" not in scene.ended
