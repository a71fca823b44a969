"""The checker classifies known histories, small random ones and corrupted ones correctly."""

import itertools
from random import Random

import pytest

from support.linearizability.checker import NEVER, UNKNOWN, NotLinearizable, Operation, Undecided, by_part, linearize

PUT, GET = "put", "get"


class Register:
    """One register with the initial value 0."""

    def start(self):
        return 0

    def step(self, state, call, answer):
        if call == GET:
            return state if answer in (UNKNOWN, state) else None
        return call[1] if answer in (UNKNOWN, "ok") else None

    def is_read(self, call):
        return call == GET


def put(client, value, invoked, returned):
    return Operation(client, (PUT, value), "ok", invoked, returned)


def lost_put(client, value, invoked):
    return Operation(client, (PUT, value), UNKNOWN, invoked, NEVER)


def get(client, value, invoked, returned):
    return Operation(client, GET, value, invoked, returned)


def find_order(*history):
    try:
        return linearize(history, Register())
    except NotLinearizable:
        return None


# --- known histories --------------------------------------------------------------------------------------------------


GOOD = {
    "an empty history": [],
    "sequential operations": [put("a", 1, 0, 1), get("b", 1, 2, 3)],
    "a read sees a concurrent write": [put("a", 1, 0, 10), get("b", 1, 1, 2)],
    "a read misses a concurrent write": [put("a", 1, 0, 10), get("b", 0, 1, 2)],
    "concurrent writes in reverse call order": [put("a", 1, 0, 5), put("b", 2, 1, 5), get("c", 1, 6, 7)],
    "an unanswered write that was executed": [lost_put("a", 1, 0), get("b", 1, 1, 2)],
    "an unanswered write that was not executed": [lost_put("a", 1, 0), get("b", 0, 1, 2)],
    "a write without an answer that happens much later": [
        lost_put("a", 1, 0),
        put("b", 2, 1, 2),
        get("b", 2, 3, 4),
        get("b", 1, 5, 6),
    ],
    "a return and a call at the same time": [put("a", 1, 0, 1), get("b", 0, 1, 2)],
    "old, then new value during a write": [put("a", 1, 0, 9), get("b", 0, 1, 2), get("c", 1, 3, 4), get("b", 1, 5, 6)],
}
BAD = {
    "a value that was never written": [get("a", 7, 0, 1)],
    "a stale read": [put("a", 1, 0, 1), get("b", 0, 2, 3)],
    "a lost write": [put("a", 1, 0, 1), put("a", 2, 2, 3), get("b", 1, 4, 5)],
    "a write that is seen before it begins": [get("b", 1, 0, 1), put("a", 1, 2, 3)],
    "new, then old value during a write": [put("a", 1, 0, 9), get("b", 1, 1, 2), get("c", 0, 3, 4)],
    "two readers that see two writes in two orders": [
        put("a", 1, 0, 1),
        put("b", 2, 0, 1),
        get("c", 1, 2, 3),
        get("d", 2, 2, 3),
        get("c", 2, 4, 5),
        get("d", 1, 4, 5),
    ],
    "a write without an answer that happens twice": [
        lost_put("a", 1, 0),
        get("b", 1, 1, 2),
        put("b", 2, 3, 4),
        get("b", 1, 5, 6),
    ],
    "a write without an answer that is seen before it begins": [get("b", 1, 0, 1), lost_put("a", 1, 2)],
}


@pytest.mark.parametrize("name", GOOD)
def test_a_linearizable_history_is_accepted(name):
    order = find_order(*GOOD[name])
    assert order is not None
    assert_explains(order, GOOD[name])


@pytest.mark.parametrize("name", BAD)
def test_a_non_linearizable_history_is_rejected(name):
    assert find_order(*BAD[name]) is None


def assert_explains(order, history):
    """Check that the order contains each answered operation once, matches the model and respects real time."""
    model, state = Register(), 0
    for place, operation in enumerate(order):
        state = model.step(state, operation.call, operation.answer)
        assert state is not None
        assert all(later.returned >= operation.invoked for later in order[place:])
    assert [operation for operation in history if operation.returned < NEVER and operation not in order] == []
    assert len(order) == len(set(map(id, order)))


def test_the_error_names_the_operation_that_cannot_be_placed():
    with pytest.raises(NotLinearizable) as raised:
        linearize(BAD["a lost write"], Register())
    assert raised.value.stuck == get("b", 1, 4, 5)
    assert "b [4.000000, 5.000000] 'get' -> 1" in str(raised.value)


def test_a_return_before_its_call_is_rejected():
    with pytest.raises(ValueError, match="before it is invoked"):
        linearize([put("a", 1, 5, 4)], Register())


def test_a_search_beyond_the_limit_is_undecided():
    history = [put(f"c{number}", number, 0, 10) for number in range(12)] + [get("z", 99, 11, 12)]
    with pytest.raises(Undecided, match="after 500 configurations of 13 operations"):
        linearize(history, Register(), most=500)


def test_a_history_is_partitioned_by_key():
    history = [Operation("a", ("x", 1), "ok", 0, 1), Operation("a", ("y", 2), "ok", 2, 3)]
    assert by_part(history, lambda call: call[0]) == {"x": history[:1], "y": history[1:]}


# --- against brute force ----------------------------------------------------------------------------------------------


def linearizable_by_brute_force(history):
    """Try every order with every subset of the unanswered operations."""
    model = Register()
    answered = [operation for operation in history if operation.returned < NEVER]
    lost = [operation for operation in history if operation.returned == NEVER]
    for count in range(len(lost) + 1):
        for chosen in itertools.combinations(lost, count):
            for order in itertools.permutations([*answered, *chosen]):
                if any(b.returned < a.invoked for a, b in itertools.combinations(order, 2)):
                    continue
                state = model.start()
                for operation in order:
                    state = model.step(state, operation.call, operation.answer)
                    if state is None:
                        break
                else:
                    return True
    return False


def any_history(random, size):
    history = []
    for _ in range(size):
        invoked = random.randrange(10)
        returned = invoked + random.randrange(1, 8)
        client, value = random.choice("abc"), random.randrange(3)
        kinds = [put(client, value, invoked, returned), get(client, value, invoked, returned)]
        history.append(random.choice([*kinds, *kinds, lost_put(client, value, invoked)]))
    return history


@pytest.mark.parametrize("seed", range(8))
def test_the_checker_agrees_with_brute_force(seed):
    random = Random(seed)
    good = 0
    for _ in range(150):
        history = any_history(random, random.randrange(1, 7))
        order = find_order(*history)
        assert (order is not None) == linearizable_by_brute_force(history), history
        if order is not None:
            good += 1
            assert_explains(order, history)
    assert 20 < good < 130, "the sample must contain valid and invalid histories"


# --- generated histories and their corruptions ------------------------------------------------------------------------


class Counter:
    """Each call adds a number and returns the sum, so a changed answer makes the history invalid."""

    def start(self):
        return 0

    def step(self, state, call, answer):
        return state + call if answer in (UNKNOWN, state + call) else None

    def is_read(self, call):
        return False


def valid_history(random, size):
    """Generate a history of a counter in which each operation takes effect between its call and its return."""
    now, total = 0.0, 0
    moments = []
    for number in range(size):
        now += random.random()
        moments.append((now + random.random() * 3, number, now))
    history = []
    for moment, number, invoked in sorted(moments):
        total += number + 1
        lost = random.random() < 0.1
        returned = NEVER if lost else moment + random.random() * 3
        history.append(Operation(f"c{number % 5}", number + 1, UNKNOWN if lost else total, invoked, returned))
    return history


@pytest.mark.parametrize("seed", range(20))
def test_one_changed_answer_invalidates_a_history(seed):
    random = Random(seed)
    history = valid_history(random, 80)
    assert len(linearize(history, Counter())) >= sum(operation.returned < NEVER for operation in history)
    place = random.choice([place for place, operation in enumerate(history) if operation.returned < NEVER])
    changed = list(history)
    changed[place] = history[place]._replace(answer=history[place].answer + random.choice((-1, 1)) * 10_000)
    with pytest.raises(NotLinearizable):
        linearize(changed, Counter())


@pytest.mark.parametrize("seed", range(10))
def test_one_missing_operation_invalidates_a_history(seed):
    """The remaining answers then include a write that no client requested."""
    random = Random(seed)
    history = valid_history(random, 60)
    answered = [operation for operation in history if operation.returned < NEVER]
    gone = random.choice(answered[:-15])  # later answers include its amount
    with pytest.raises(NotLinearizable):
        linearize([operation for operation in history if operation is not gone], Counter())


def test_a_long_history_with_little_concurrency_needs_a_short_search():
    history = valid_history(Random(1), 4000)
    order = linearize(history, Counter(), most=20_000)
    assert len(order) > 3500
