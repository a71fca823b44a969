"""A rotation never interrupts connections, whatever the order in which nodes answer and load files."""

from __future__ import annotations

from hypothesis import given, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, initialize, invariant, precondition, rule

from orderbook_operator.api import names
from orderbook_operator.policy import credentials
from orderbook_operator.policy.credentials import read, read_authority
from support.operator.secret_store import AUTHORITY, CREDENTIALS, DAY, SecretStore

NODES = ("eth-0", "eth-1", "eth-2")
AUDIENCE = names.audience("eth", "trading")
SOME = st.sets(st.sampled_from(NODES))


STEPS = st.lists(st.tuples(SOME, st.integers(0, 2), SOME), max_size=12)


@settings(max_examples=60, deadline=None)
@given(steps=STEPS, lost=st.booleans())
def test_a_rotation_works_with_any_order_of_steps_and_loads(
    steps: list[tuple[set[str], int, set[str]]], lost: bool
) -> None:
    """In each step, the operator makes changes and may be killed, and some nodes load the files."""
    store = SecretStore()
    store.reconcile()
    store.nodes = dict.fromkeys(NODES, store.credentials.data)
    tokens = []
    if lost:
        del store.secrets[AUTHORITY]
    else:
        store.rotate("x")
    for answering, dies_after, loading in [*steps, *[(set(NODES), 2, set(NODES))] * 5]:
        store.reconcile(answering, dies_after)
        if not lost:
            lives = credentials.TOKEN_LIFETIME
            tokens.append(credentials.token(store.authority, "alice", "trader", AUDIENCE, lives, store.now))
        for node in sorted(loading):
            store.load(node)
            assert store.untrusted_pairs() == []
        assert [token for token in tokens if store.refusing(token)] == []
    store.now += credentials.TOKEN_LIFETIME - 1
    assert store.settle() < 2
    assert [token for token in tokens if store.refusing(token)] == []
    assert len(read_authority(store.authority).authorities) == len(read(store.credentials).trust) == 1


class Rotations(RuleBasedStateMachine):
    """``tokens`` are valid tokens with their expiry."""

    def __init__(self) -> None:
        super().__init__()
        self.store = SecretStore()
        self.tokens: dict[str, float] = {}
        self.rotations = 0
        self.is_void = False  # a new authority with a token key that some nodes have not loaded yet

    @initialize(steps=st.integers(0, 3))
    def made(self, steps: int) -> None:
        """Start with a converged group, or during a rotation."""
        self.store.reconcile()
        self.store.nodes = dict.fromkeys(NODES, self.store.credentials.data)
        for step in range(steps):
            if step == 0:
                self.rotate()
            self.store.load()
            self.store.reconcile()

    @rule(answering=SOME, dies_after=st.integers(0, 2))
    def a_pass(self, answering: set[str], dies_after: int) -> None:
        self.store.reconcile(answering, dies_after)

    @rule()
    def a_whole_pass(self) -> None:
        self.store.reconcile()

    @precondition(lambda self: CREDENTIALS in self.store.secrets)
    @rule(which=SOME.filter(bool))
    def load(self, which: set[str]) -> None:
        self.store.load(*sorted(which))

    @precondition(lambda self: len(self.store.secrets) == 2)
    @rule()
    def all_load_and_look(self) -> None:
        self.store.load()
        self.store.reconcile()
        self.store.load()

    @rule()
    def rotate(self) -> None:
        self.rotations += 1
        self.store.rotate(str(self.rotations))

    @rule(days=st.sampled_from([0.1, 8, 20, 61, 366, 3300]))
    def time_passes(self, days: float) -> None:
        self.store.now += days * DAY
        self.tokens = {token: end for token, end in self.tokens.items() if end > self.store.now}

    @precondition(lambda self: len(self.store.secrets) == 2 and not self.is_void)
    @rule(lifetime=st.sampled_from([60, credentials.TOKEN_LIFETIME]))
    def mint(self, lifetime: int) -> None:
        self.tokens[self._token(lifetime)] = self.store.now + lifetime

    @precondition(lambda self: len(self.store.secrets) == 2)
    @rule()
    def lose_the_authority(self) -> None:
        del self.store.secrets[AUTHORITY]
        self.tokens.clear()
        self.is_void = True

    @precondition(lambda self: len(self.store.secrets) == 2 and not self._trusts_a_lost_authority())
    @rule()
    def lose_the_credentials(self) -> None:
        del self.store.secrets[CREDENTIALS]

    def _trusts_a_lost_authority(self) -> bool:
        """Return whether a lost CA is still trusted. Losing both Secrets would interrupt connections."""
        known = {authority.certificate for authority in read_authority(self.store.authority).authorities}
        shown = {self.store.credentials.data[names.TRUST], *(data[names.TRUST] for data in self.store.nodes.values())}
        return any(
            not set(read(self.store.credentials).trust) <= known or data != self.store.credentials.data[names.TRUST]
            for data in shown
        )

    @invariant()
    def all_nodes_trust_each_other(self) -> None:
        """After a certificate has expired, nothing has to be preserved."""
        assert self.store.has_expired() or self.store.untrusted_pairs() == []

    @precondition(lambda self: self.is_void and len(self.store.secrets) == 2)
    @rule()
    def all_load_the_new_authoritys(self) -> None:
        self.store.load()
        self.is_void = bool(self.store.refusing(self._token(60)))

    def _token(self, lifetime: float) -> str:
        return credentials.token(self.store.authority, "alice", "trader", AUDIENCE, lifetime, self.store.now)

    @invariant()
    def every_token_is_taken_until_it_ends(self) -> None:
        assert [token for token in self.tokens if self.store.refusing(token)] == []

    def teardown(self) -> None:
        """The group always converges."""
        if not self.store.nodes:
            return
        self.store.now += credentials.ANNOUNCED
        self.store.reconcile()
        self.store.settle()
        self.store.now += credentials.TOKEN_LIFETIME
        self.store.settle()
        authority, stored = read_authority(self.store.authority), read(self.store.credentials)
        assert (len(authority.authorities), len(stored.trust), len(authority.signing_keys)) == (1, 1, 1)
        assert stored.peer is not None and stored.peer.ends > self.store.now
        assert self.store.plan(answering=()) == ()


TestRotations = Rotations.TestCase
TestRotations.settings = settings(max_examples=40, stateful_step_count=25, deadline=None)
