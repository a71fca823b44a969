"""The Secrets of a group, nodes that load them, and an operator that changes them."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from functools import cache
from hashlib import sha256

from orderbook.protocol.tokens import TokenKeys, TokenRefused
from orderbook_operator.api import names
from orderbook_operator.api.resource import OrderBookGroup
from orderbook_operator.policy.actions import Action, CreateSecret, ReplaceSecret
from orderbook_operator.policy.certificates import read_bundle, read_certificate
from orderbook_operator.policy.credentials import plan_secrets
from orderbook_operator.policy.observation import LoadedCredentials, ObservedSecret
from support.operator.resources import group, seeded

AUTHORITY, CREDENTIALS = "eth-authority", "eth-credentials"
DAY = 86400.0


@dataclass
class SecretStore:
    """The Secrets. ``nodes`` contains the credentials that each node has loaded."""

    group: OrderBookGroup = field(default_factory=group)
    now: float = 1.8e9
    secrets: dict[str, ObservedSecret] = field(default_factory=dict)
    nodes: dict[str, Mapping[str, bytes]] = field(default_factory=dict)
    random_bytes: Callable[[int], bytes] = field(default_factory=seeded)
    _writes: int = 0

    @property
    def authority(self) -> ObservedSecret:
        return self.secrets[AUTHORITY]

    @property
    def credentials(self) -> ObservedSecret:
        return self.secrets[CREDENTIALS]

    def plan(self, answering: Iterable[str] | None = None) -> tuple[Action, ...]:
        """Return the next changes. By default all nodes answer."""
        known = set(self.nodes if answering is None else answering)
        loaded = {name: _report(data) if name in known else LoadedCredentials() for name, data in self.nodes.items()}
        seen = self.secrets.get(AUTHORITY), self.secrets.get(CREDENTIALS)
        return plan_secrets(self.group, *seen, loaded, self.now, self.random_bytes)

    def reconcile(self, answering: Iterable[str] | None = None, dies_after: int = 9) -> tuple[Action, ...]:
        """Apply the next changes. The operator can be killed after some of them."""
        planned = self.plan(answering)
        for action in planned[:dies_after]:
            self._write(action)
        return planned

    def _write(self, action: Action) -> None:
        assert isinstance(action, CreateSecret | ReplaceSecret)
        there = self.secrets.get(action.name)
        if isinstance(action, ReplaceSecret):
            assert there is not None and (there.uid, there.resource_version) == (action.uid, action.resource_version)
        else:
            assert there is None
        self._writes += 1
        uid = there.uid if there else f"uid-{self._writes}"
        self.secrets[action.name] = ObservedSecret(uid, str(self._writes), dict(action.data))

    def change(self, name: str, **data: bytes | None) -> None:
        """Edit a Secret. ``__`` in a name stands for a dot, and None removes a key."""
        changed = {key.replace("__", "."): value for key, value in data.items()}
        merged = {key: value for key, value in {**self.secrets[name].data, **changed}.items() if value is not None}
        self._writes += 1
        self.secrets[name] = replace(self.secrets[name], data=merged, resource_version=str(self._writes))

    def load(self, *which: str) -> None:
        """Let these nodes, or all, load the current files."""
        for name in which or tuple(self.nodes):
            self.nodes[name] = self.credentials.data

    def settle(self) -> int:
        """Repeat the changes and load them until nothing changes. Return the number of changes."""
        for acted in range(20):
            self.load()
            if not self.reconcile():
                return acted
        raise AssertionError("not converged after 20 steps")

    def rotate(self, value: str) -> None:
        self.group = group(annotations={names.ROTATE: value})

    # --- assertions ---------------------------------------------------------------------------------------------------

    def untrusted_pairs(self) -> list[tuple[str, str]]:
        """Return the pairs of nodes in which the first does not trust the certificate of the second."""
        return [
            (one, other)
            for one in self.nodes
            for other in self.nodes
            for shown in (names.PEER_CERTIFICATE, names.CLIENT_CERTIFICATE)
            if not _trusts(self.nodes[one][names.TRUST], self.nodes[other][shown])
        ]

    def has_expired(self) -> bool:
        """Return whether a node uses an expired certificate."""
        shown = (read_certificate(data[names.PEER_CERTIFICATE].decode()) for data in self.nodes.values())
        return any(certificate is not None and certificate.ends <= self.now for certificate in shown)

    def refusing(self, token: str) -> list[str]:
        """Return the nodes that reject this token."""
        return [name for name, data in self.nodes.items() if not _takes(data[names.TOKEN_KEYS], token, self.now)]


@cache
def _takes(keys: bytes, token: str, now: float) -> bool:
    try:
        TokenKeys.parse(keys.decode()).verify(token, names.audience("eth", "trading"), now)
    except TokenRefused:
        return False
    return True


@cache
def _trusts(bundle: bytes, shown: bytes) -> bool:
    certificate = read_certificate(shown.decode())
    return certificate is not None and any(certificate.is_issued_by(known) for known in read_bundle(bundle.decode()))


def _report(data: Mapping[str, bytes]) -> LoadedCredentials:
    files = (names.PEER_CERTIFICATE, names.TRUST, names.TOKEN_KEYS)
    return LoadedCredentials(*(sha256(data[name]).hexdigest() for name in files))
