"""Certificates and token keys: creation, renewal and rotation."""

from __future__ import annotations

import ssl
import time
from dataclasses import replace
from pathlib import Path

import pytest

from orderbook.protocol.tokens import TokenKeys
from orderbook.server.credentials import CredentialFiles, load
from orderbook_operator.api import names
from orderbook_operator.api.spec import Spec
from orderbook_operator.controller.nodes import NodeAccessCache
from orderbook_operator.controller.plan import plan
from orderbook_operator.policy import credentials
from orderbook_operator.policy.actions import CreateSecret
from orderbook_operator.policy.credentials import UnreadableSecret, read, read_authority
from orderbook_operator.policy.decision import Reason
from orderbook_operator.policy.observation import (
    LoadedCredentials,
    Member,
    Observation,
    ObservedNode,
    ObservedPod,
    ObservedSecret,
    ObservedStatefulSet,
)
from raftgroup.network.certificates import issue_server, new_authority
from raftgroup.network.tls import (
    PEER_NAME,
    client_listener_context,
    peer_client_context,
    peer_problem,
    peer_server_context,
    try_handshake,
)
from support.operator.resources import group, seeded
from support.operator.secret_store import AUTHORITY, CREDENTIALS, DAY, SecretStore

NODES = ("eth-0", "eth-1", "eth-2")
AUDIENCE = names.audience("eth", "trading")


@pytest.fixture
def store() -> SecretStore:
    """The Secrets of a new group, loaded by three nodes."""
    store = SecretStore()
    store.reconcile()
    store.nodes = dict.fromkeys(NODES, store.credentials.data)
    return store


def issuers(store: SecretStore) -> tuple[int, int]:
    """Return the number of CAs, and the position of the one that issued the present certificate."""
    authority, stored = read_authority(store.authority), read(store.credentials)
    assert stored.peer is not None
    return len(authority.authorities), next(
        place for place, known in enumerate(authority.authorities) if stored.peer.is_issued_by(known.certificate)
    )


# --- creation ---------------------------------------------------------------------------------------------------------


def test_both_secrets_are_created_at_once() -> None:
    actions = SecretStore().plan()
    assert [(type(action), action.name) for action in actions] == [  # type: ignore[union-attr]
        (CreateSecret, AUTHORITY),
        (CreateSecret, CREDENTIALS),
    ]


def test_keys_that_sign_are_not_mounted(store: SecretStore) -> None:
    signing = {content for name, content in store.authority.data.items() if name.endswith(".key")}
    assert len(signing) == 2
    assert not any(key.strip() in content for key in signing for content in store.credentials.data.values())


def test_new_secrets_need_no_changes(store: SecretStore) -> None:
    assert store.plan() == ()


def test_equal_random_bytes_result_in_equal_secrets() -> None:
    assert SecretStore(random_bytes=seeded(7)).plan() == SecretStore(random_bytes=seeded(7)).plan()
    assert SecretStore(random_bytes=seeded(7)).plan() != SecretStore(random_bytes=seeded(8)).plan()


def test_secrets_of_other_owners_are_not_changed(store: SecretStore) -> None:
    store.secrets[CREDENTIALS] = replace(store.credentials, ours=False, data={})
    assert store.plan() == ()


def test_nodes_connect_to_each_other_and_have_another_certificate_for_clients(tmp_path: Path) -> None:
    store = SecretStore(now=time.time())  # OpenSSL uses the real clock
    store.reconcile()
    for name, content in store.credentials.data.items():
        (tmp_path / name).write_bytes(content)
    trust = store.credentials.data[names.TRUST].decode()
    certificate, key = str(tmp_path / "tls.crt"), str(tmp_path / "tls.key")
    accepts = peer_server_context(certificate, key, trust)
    shown = try_handshake(accepts, peer_client_context(certificate, key, trust), PEER_NAME)
    assert peer_problem(shown) == ""

    listens = client_listener_context(str(tmp_path / "client.crt"), str(tmp_path / "client.key"))
    client = ssl.create_default_context(cadata=trust)
    hosts = (
        "eth",
        "eth.trading.svc",
        "eth.trading.svc.cluster.local",
        "eth-2.eth-peers.trading.svc.cluster.local",
        "eth-0.eth-peers.trading.svc",
        "localhost",
        "127.0.0.1",
    )
    for host in hosts:
        try_handshake(listens, client, host)
    for host in ("btc.trading.svc", "eth.other.svc.cluster.local", "orderbook.example.com", PEER_NAME):
        with pytest.raises(ssl.SSLCertVerificationError):
            try_handshake(listens, client, host)

    as_peer = peer_client_context(str(tmp_path / "client.crt"), str(tmp_path / "client.key"), trust)
    with pytest.raises(ssl.SSLError, match=r"(?i)unsuitable|unsupported|purpose"):
        try_handshake(accepts, as_peer, PEER_NAME)


@pytest.mark.parametrize("loses", [False, True])
def test_nodes_accept_the_files_of_every_step_of_a_rotation(tmp_path: Path, loses: bool) -> None:
    """A node rejects files that its peers would not accept."""
    store = SecretStore(now=time.time())
    store.reconcile()
    store.nodes = dict.fromkeys(NODES, store.credentials.data)
    if loses:
        del store.secrets[AUTHORITY]
    else:
        store.rotate("x")
    paths = [tmp_path / name for name in ("tls.crt", "tls.key", "ca.crt", "client.crt", "client.key", "tokens.jwks")]
    for step in range(4):
        for path in paths:
            path.write_bytes(store.credentials.data[path.name])
        report = load(CredentialFiles(*paths)).report
        loaded = LoadedCredentials(report.certificate or "", report.trust or "", report.token_keys or "")
        assert loaded == LoadedCredentials(*_digests(store.credentials.data))
        store.load()
        assert bool(store.reconcile()) == (step < 3)


def test_the_token_of_the_operator_has_the_role_admin_and_a_short_lifetime(store: SecretStore) -> None:
    token = credentials.admin_token(store.authority, AUDIENCE, store.now)
    claims = TokenKeys.parse(store.credentials.data[names.TOKEN_KEYS].decode()).verify(token, AUDIENCE, store.now - 60)
    assert (claims.subject, claims.role.name, claims.expires - store.now) == (credentials.OPERATOR, "ADMIN", 300)


def test_the_lifetime_of_a_token_is_limited(store: SecretStore) -> None:
    with pytest.raises(ValueError, match="at most 30 days, not 31"):
        credentials.token(store.authority, "alice", "trader", AUDIENCE, 31 * DAY, store.now)


# --- renewal ----------------------------------------------------------------------------------------------------------


def test_certificates_are_renewed_after_two_thirds_of_their_lifetime(store: SecretStore) -> None:
    store.now += 60 * DAY - 1
    assert store.plan() == ()
    store.now += 1
    before = dict(store.credentials.data)
    assert [action.name for action in store.reconcile(answering=())] == [CREDENTIALS]  # type: ignore[union-attr]
    changed = {name for name, content in store.credentials.data.items() if content != before[name]}
    assert changed == {"tls.crt", "tls.key", "client.crt", "client.key"}
    assert store.untrusted_pairs() == []


@pytest.mark.parametrize(
    "damage",
    [
        {"tls__crt": b"garbage"},
        {"tls__key": None},
        {"client__crt": None},
        {"ca__crt": b""},
        {"tokens__jwks": b"{}"},
        {"surplus": b"x"},
    ],
)
def test_damaged_credentials_are_issued_again(store: SecretStore, damage: dict[str, bytes | None]) -> None:
    store.change(CREDENTIALS, **damage)
    assert [action.name for action in store.reconcile()] == [CREDENTIALS]  # type: ignore[union-attr]
    assert set(store.credentials.data) == {"tls.crt", "tls.key", "client.crt", "client.key", "ca.crt", "tokens.jwks"}
    assert store.plan() == ()
    store.load("eth-0")
    assert store.untrusted_pairs() == []


def test_a_certificate_with_another_key_is_replaced(store: SecretStore) -> None:
    store.change(CREDENTIALS, tls__key=store.credentials.data["client.key"])
    store.reconcile()
    assert read(store.credentials).peer is not None


def test_lost_credentials_are_issued_by_the_ca_that_nodes_trust(store: SecretStore) -> None:
    del store.secrets[CREDENTIALS]
    assert [type(action) for action in store.reconcile()] == [CreateSecret]
    store.load("eth-1")
    assert store.untrusted_pairs() == []


# --- rotation ---------------------------------------------------------------------------------------------------------


def test_a_requested_rotation_waits_for_all_nodes_at_each_step(store: SecretStore) -> None:
    store.rotate("2026-11")
    steps = [issuers(store)]
    for _ in range(3):
        assert store.reconcile()
        steps.append(issuers(store))
        assert store.plan(answering=NODES[:2]) == (), "the rotation waits for a node that doesn't answer"
        assert store.plan() == (), "the rotation waits until the files are loaded"
        store.load("eth-0", "eth-1")
        assert store.plan() == ()
        store.load("eth-2")
    assert steps == [(1, 0), (2, 0), (2, 1), (1, 0)]
    assert len(read(store.credentials).trust) == 1
    assert store.plan() == (), "the same value must not start another rotation"


def test_pods_that_delay_a_rotation_are_reported(store: SecretStore) -> None:
    def awaited() -> tuple[str, ...]:
        nodes = {name: LoadedCredentials(*_digests(data)) for name, data in store.nodes.items()}
        return credentials.awaited(store.group, store.authority, store.credentials, nodes)

    assert awaited() == ()
    store.rotate("x")
    store.reconcile()
    assert awaited() == NODES
    store.load("eth-0", "eth-2")
    assert awaited() == ("eth-1",)


def _digests(data: object) -> tuple[str, ...]:
    stored = credentials.Credentials(data)  # type: ignore[arg-type]
    return tuple(stored.digest(name) for name in (names.PEER_CERTIFICATE, names.TRUST, names.TOKEN_KEYS))


def test_a_group_is_not_converged_during_a_rotation(store: SecretStore) -> None:
    """Otherwise the files that nodes have loaded would be checked too late."""

    def waits() -> list[tuple[Reason, str]]:
        metadata = store.group.metadata.model_copy(update={"finalizers": (names.FINALIZER,)})
        paused = store.group.model_copy(update={"metadata": metadata, "spec": Spec(paused=True)})
        nodes = {
            name: ObservedNode(name, Member(name, 1), "member", credentials=LoadedCredentials(*_digests(data)))
            for name, data in store.nodes.items()
        }
        observed = Observation(
            now=store.now,
            resource=paused,
            default_image="",
            authority=store.authority,
            credentials=store.credentials,
            pods=tuple(ObservedPod(name, "u", place, "r", "t", 0.0) for place, name in enumerate(NODES)),
            nodes=nodes,
        )
        return [(wait.reason, wait.message) for wait in plan(observed, store.random_bytes).waits]

    assert waits() == []
    store.rotate("x")
    store.reconcile()
    store.load("eth-0", "eth-2")
    assert waits() == [
        (
            Reason.ROTATING_CREDENTIALS,
            "the rotation of the credentials waits until eth-1 has loaded the current files",
        )
    ]
    store.settle()
    assert waits() == []


def test_a_new_ca_is_created_a_year_before_the_end_and_used_a_week_later(store: SecretStore) -> None:
    store.now += 9 * 365 * DAY - 60
    store.settle()
    assert issuers(store) == (1, 0)
    store.now += 120
    store.settle()
    assert issuers(store) == (2, 0), "clients get a week to copy ca.crt"
    store.now += 7 * DAY
    store.settle()
    assert issuers(store) == (1, 0)
    assert read_authority(store.authority).newest.certificate.ends > store.now + 9 * 365 * DAY


@pytest.mark.parametrize("under_way", [False, True])
def test_expired_certificates_are_replaced_at_once(store: SecretStore, under_way: bool) -> None:
    if under_way:
        store.rotate("x")
        store.reconcile()
    store.now += 11 * 365 * DAY
    store.settle()
    stored = read(store.credentials)
    assert stored.peer is not None and stored.peer.ends > store.now
    assert issuers(store) == (1, 0)


def test_a_new_token_key_signs_when_all_nodes_have_it_and_the_old_one_stays_until_its_tokens_expire(
    store: SecretStore,
) -> None:
    old = credentials.token(store.authority, "alice", "trader", AUDIENCE, credentials.TOKEN_LIFETIME, store.now)
    store.now += 1
    store.rotate("x")
    store.reconcile()
    assert store.refusing(credentials.admin_token(store.authority, AUDIENCE, store.now)) == []
    store.settle()
    kept = read_authority(store.authority).token_keys
    assert [key.retired is None for key in kept] == [False, True]
    assert store.refusing(old) == []
    store.now += credentials.TOKEN_LIFETIME
    store.settle()
    assert len(read_authority(store.authority).token_keys) == 1
    assert store.refusing(old) == list(NODES)


def test_token_keys_are_replaced_each_year(store: SecretStore) -> None:
    first = read_authority(store.authority).signing_keys
    store.now += 365 * DAY
    store.settle()
    assert read_authority(store.authority).signing_keys[0].created > first[0].created
    assert len(read_authority(store.authority).signing_keys) == 1


def test_a_second_rotation_waits_for_the_first(store: SecretStore) -> None:
    store.rotate("one")
    store.reconcile()
    store.rotate("two")
    assert store.plan() == ()
    store.settle()
    assert read_authority(store.authority).rotated == "two"


def test_repeated_rotations_keep_a_limited_number_of_token_keys(store: SecretStore) -> None:
    for value in range(12):
        store.rotate(str(value))
        store.settle()
    assert len(read_authority(store.authority).token_keys) == credentials.MAX_TOKEN_KEYS


@pytest.mark.parametrize("spec", [{"tls": {"auto": False}}, {"auth": {"mode": "none"}}])
def test_a_rotation_does_not_wait_for_unused_files(store: SecretStore, spec: dict[str, object]) -> None:
    store.group = group(spec, annotations={names.ROTATE: "x"})
    unused = {"certificate": "", "trust": ""} if "tls" in spec else {"token_keys": ""}
    for _ in range(4):
        nodes = {name: replace(LoadedCredentials(*_digests(data)), **unused) for name, data in store.nodes.items()}
        actions = credentials.plan_secrets(
            store.group, store.authority, store.credentials, nodes, store.now, store.random_bytes
        )
        for action in actions:
            store._write(action)
        store.load()
    assert issuers(store) == (1, 0)
    assert len(read_authority(store.authority).signing_keys) == 1


# --- lost Secrets -----------------------------------------------------------------------------------------------------


def test_a_lost_authority_revokes_tokens_and_replaces_certificates_without_an_interruption(store: SecretStore) -> None:
    token = credentials.token(store.authority, "alice", "trader", AUDIENCE, DAY, store.now)
    del store.secrets[AUTHORITY]
    for _ in range(3):
        assert store.reconcile()
        for name in NODES:
            store.load(name)
            assert store.untrusted_pairs() == []
    assert store.plan() == ()
    assert len(read(store.credentials).trust) == 1
    assert store.refusing(token) == list(NODES)


@pytest.mark.parametrize(
    ("name", "content", "expected_text"),
    [
        ("ca.{ca}.crt", b"x", "is not a CA certificate"),
        ("ca.{ca}.key", None, "is not a CA certificate that matches"),
        ("token.{token}.key", b"x", "is not an unencrypted private key"),
        ("token.{token}.key", None, r"no token\.<created>\.key that is not retired"),
        ("token.{token}.retired", b"yesterday", "seconds since the epoch"),
        ("token.new.key", b"x", "seconds since the epoch"),
        ("rotated-at", b"soon", "rotated-at is not a number of seconds"),
    ],
)
def test_the_error_for_an_invalid_authority_names_the_file(
    store: SecretStore, name: str, content: bytes | None, expected_text: str
) -> None:
    authority = read_authority(store.authority)
    key = name.format(ca=authority.newest.created, token=authority.token_keys[0].created)
    data = {**store.authority.data, key: content}
    broken = ObservedSecret("u", "1", {at: value for at, value in data.items() if value is not None})
    with pytest.raises(UnreadableSecret, match=expected_text):
        read_authority(broken)


def test_missing_pods_and_pods_without_an_answer_have_loaded_nothing() -> None:
    known = LoadedCredentials("a", "b", "c")
    observed = Observation(
        now=0.0,
        resource=group(),
        default_image="",
        stateful_set=ObservedStatefulSet("u", 3, "t", "r", True),
        pods=tuple(ObservedPod(f"eth-{ordinal}", "u", ordinal, "r", "t", 0.0) for ordinal in (0, 1, 4)),
        nodes={"eth-0": ObservedNode("eth-0", Member("eth-0", 1), "member", credentials=known)},
    )
    nothing = LoadedCredentials()
    assert credentials.loaded_by(observed) == {"eth-0": known, "eth-1": nothing, "eth-2": nothing, "eth-4": nothing}


def test_only_the_survivor_is_expected_during_a_recovery() -> None:
    live = ObservedStatefulSet("uid", 1, "template", "eth-1", True, first=2)
    observed = Observation(0.0, group(), "image", stateful_set=live)
    assert list(credentials.loaded_by(observed)) == ["eth-2"]


@pytest.mark.parametrize("file", ["certificate", "trust", "token_keys"])
def test_each_stale_file_delays_only_a_rotation_of_the_groups_own_secrets(store: SecretStore, file: str) -> None:
    def delaying(authority: ObservedSecret | None, mounted: ObservedSecret) -> tuple[str, ...]:
        files = (names.PEER_CERTIFICATE, names.TRUST, names.TOKEN_KEYS)
        loaded = replace(LoadedCredentials(*map(read(mounted).digest, files)), **{file: "stale"})
        return credentials.awaited(store.group, authority, mounted, {"eth-0": loaded})

    before = store.credentials
    assert not delaying(store.authority, before)
    store.rotate("once")
    store.reconcile()
    assert delaying(store.authority, before) == delaying(store.authority, store.credentials) == ("eth-0",)
    assert not delaying(None, before)
    assert not delaying(replace(store.authority, ours=False), before)
    assert not delaying(store.authority, replace(before, ours=False))


def test_keys_that_are_due_get_one_successor_while_nodes_do_not_answer(store: SecretStore) -> None:
    store.now += (3650 - 365) * DAY
    for authorities in (1, 2, 2):
        store.reconcile(answering=())
        found = read_authority(store.authority)
        assert (len(found.authorities), len(found.token_keys)) == (authorities, 2)
        store.now += 1


def test_a_token_key_does_not_sign_before_it_is_published(store: SecretStore) -> None:
    store.rotate("once")
    for _ in range(2):
        store.reconcile(dies_after=1)
    assert store.refusing(credentials.admin_token(store.authority, AUDIENCE, store.now)) == []


def test_a_second_rotation_does_not_extend_the_life_of_a_retired_key(store: SecretStore) -> None:
    began = store.now
    for store.now in (began, began + DAY):
        store.rotate(str(store.now))
        store.settle()
    assert [key.retired for key in read_authority(store.authority).token_keys] == [began, began + DAY, None]


def test_removing_the_annotation_starts_no_rotation(store: SecretStore) -> None:
    store.rotate("once")
    store.settle()
    store.group = group()
    assert not store.plan()


@pytest.mark.parametrize("wrong", ["issuer", "hosts"])
def test_a_valid_but_unsuitable_certificate_for_clients_is_replaced(store: SecretStore, wrong: str) -> None:
    signer = (
        new_authority("other", store.now, DAY) if wrong == "issuer" else read_authority(store.authority).newest.issued
    )
    hosts = ["localhost"] if wrong == "hosts" else sorted(read(store.credentials).client.hosts)
    issued = issue_server(signer, "clients", hosts, store.now, DAY)
    store.change(
        CREDENTIALS, **{names.CLIENT_CERTIFICATE: issued.certificate.encode(), names.CLIENT_KEY: issued.key.encode()}
    )
    assert [action.name for action in store.plan()] == [CREDENTIALS]


def test_expired_authorities_and_other_certificates_are_not_trusted(store: SecretStore) -> None:
    data = store.credentials.data
    expired = new_authority("other", store.now - DAY, DAY).certificate.encode()
    store.change(CREDENTIALS, **{names.TRUST: data[names.TRUST] + expired + data[names.CLIENT_CERTIFICATE]})
    store.reconcile(answering=())
    assert store.credentials.data == data


def test_a_certificate_of_a_lost_authority_is_replaced_when_it_expires_after_90_days(store: SecretStore) -> None:
    before = store.credentials.data[names.PEER_CERTIFICATE]
    del store.secrets[AUTHORITY]
    for seconds, kept in ((90 * DAY - 1, True), (1, False)):
        store.now += seconds
        store.reconcile(answering=())
        assert (store.credentials.data[names.PEER_CERTIFICATE] == before) is kept


@pytest.mark.parametrize(
    ("later", "version", "kept"), [(119, "1", True), (120, "1", False), (-1, "1", False), (1, "2", False)]
)
def test_the_operator_keeps_its_token_for_two_minutes_unless_the_secret_changes(
    store: SecretStore, later: int, version: str, kept: bool
) -> None:
    access = NodeAccessCache()
    first, second = (
        access.get(store.group, replace(store.authority, resource_version=seen), store.credentials, b"", now).token
        for seen, now in (("1", store.now), (version, store.now + later))
    )
    assert (first == second) is kept
