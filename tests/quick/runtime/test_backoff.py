from itertools import islice
from random import Random

from raftgroup.backoff import Backoff


def test_pauses_grow_up_to_a_bound_and_are_short_again_after_a_reset():
    backoff = Backoff(Random(1), first=0.1, longest=2.0)
    pauses = [backoff.next() for _ in range(40)]
    assert 0.05 <= pauses[0] <= 0.1
    assert all(1.0 <= pause <= 2.0 for pause in pauses[20:])
    backoff.reset()
    assert backoff.next() <= 0.1


def test_a_pause_is_at_most_about_half_of_the_time_already_waited():
    for seed in range(20):
        backoff, elapsed = Backoff(Random(seed)), 0.0
        for _ in range(40):
            pause = backoff.next()
            assert pause <= 0.02 + elapsed / 2
            elapsed += pause


def test_two_clients_pause_differently():
    one, other = Backoff(Random(1)), Backoff(Random(2))
    assert all(one.next() != other.next() for _ in range(10))


def test_each_iteration_begins_with_the_shortest_pause():
    backoff = Backoff(Random(1), first=0.1, longest=2.0)
    for _ in range(2):
        pauses = list(islice(backoff, 20))
        assert pauses[0] <= 0.1
        assert pauses[-1] >= 1.0
