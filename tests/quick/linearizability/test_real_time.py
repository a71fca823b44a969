"""Log orders that respect or contradict real time."""

from __future__ import annotations

from support.linearizability.real_time import Timed, contradiction


def write(invoked: float, returned: float, index: int) -> Timed:
    return Timed(invoked, returned, index, False, f"write at {index}")


def read(invoked: float, returned: float, index: int) -> Timed:
    return Timed(invoked, returned, index, True, f"read of {index}")


def test_a_log_in_real_time_order_is_accepted() -> None:
    assert contradiction([]) is None
    assert contradiction([write(0, 1, 1), write(2, 3, 2), read(4, 5, 2)]) is None


def test_a_write_ordered_before_a_completed_write_is_detected() -> None:
    assert (
        contradiction([write(0, 1, 2), write(2, 3, 1)])
        == "write at 1 began after write at 2 had ended, and came before it"
    )


def test_a_read_that_misses_a_completed_write_is_detected() -> None:
    assert contradiction([write(0, 1, 5), read(2, 3, 4)]) is not None
    assert contradiction([write(0, 1, 5), read(2, 3, 5)]) is None


def test_a_read_older_than_a_completed_read_is_detected() -> None:
    assert contradiction([read(0, 1, 5), read(2, 3, 4)]) is not None


def test_concurrent_operations_may_have_any_order() -> None:
    assert contradiction([write(0, 5, 2), write(1, 4, 1), read(2, 3, 0)]) is None
