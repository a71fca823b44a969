"""Certificates and token keys of a group: creation, renewal and rotation without a restart.

Two Secrets store them. The *authority* contains the keys that sign, and no pod mounts it. The *credentials* are mounted
by all nodes, which load changed files. All decisions are based on the present content of both.

    authority      ca.<created>.crt, .key          a CA certificate; <created> is in seconds since the epoch
                   token.<created>.key, .retired   a key that signs tokens, and the time when it was retired
                   rotated, rotated-at             the last requested rotation, and the <created> of its keys
    credentials    tls.crt, tls.key                certificate of a node for its peers
                   client.crt, client.key          certificate of a node for clients
                   ca.crt                          CA certificates that nodes and clients trust
                   tokens.jwks                     public keys for tokens

A rotation of the CA has these steps. Each one waits until all nodes have reported the digests of the current files, so
that every node always trusts the certificates of the others:

    ca.crt     tls.crt by    next step
    old        old           add the new CA: a year before the old one expires, or when a rotation is requested
    old, new   old           issue certificates with the new CA: when all nodes trust both, and ``ANNOUNCED`` later for
                             clients with a copy of ca.crt; a requested rotation does not wait for them
    old, new   new           remove the old CA: when all nodes use the new certificate
    new        new           finished

A pod that does not answer delays these steps, because its node may still be connected to the others. Expired
certificates are not waited for. The renewal of a certificate by the same CA needs no steps.

If the authority Secret is deleted, the operator creates a new one. The old CA stays in ca.crt until the same steps are
done. The old token keys are lost, which revokes all tokens. If the credentials are deleted or damaged, the oldest
available CA issues new ones, since all nodes trust it. Connections are interrupted only if both Secrets are lost, until
the nodes have loaded the new files.

A new token key signs when all nodes have it. The old one is then retired, and removed when the last token it may have
signed has expired.

A third Secret is derived from these two for the add-ons (``addons.secret``). The gateways' signing key is derived from
the token key and rotates with it. Nodes always trust it, so that a new gateway works at once, but only within
``tokens.GATEWAY_LIMITS``.
"""

from __future__ import annotations

import hmac
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, replace
from hashlib import sha256
from typing import NamedTuple

from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from orderbook.protocol import tokens
from orderbook_operator.api import names
from orderbook_operator.api.resource import OrderBookGroup
from orderbook_operator.policy.actions import Action, CreateSecret, ReplaceSecret
from orderbook_operator.policy.certificates import Certificate, read_bundle, read_certificate
from orderbook_operator.policy.observation import LoadedCredentials, Observation, ObservedSecret
from raftgroup.lowlevel.network import Issued, issue_peer, issue_server, new_authority

DAY = 86400
AUTHORITY_LIFETIME = 3650 * DAY
AUTHORITY_RENEWED_BEFORE = 365 * DAY  # time between the creation of the next CA and the end of this one
ANNOUNCED = 7 * DAY
CERTIFICATE_LIFETIME = 90 * DAY
CERTIFICATE_RENEWED = 60 * DAY  # after it was issued
TOKEN_KEY_LIFETIME = 365 * DAY
TOKEN_LIFETIME = 30 * DAY  # maximum
MAX_TOKEN_KEYS = 8
ADMIN_TOKEN_LIFETIME = 300
SKEW = 60  # tolerated clock difference between the operator and a node, in seconds

OPERATOR = "orderbook-operator"
_ROTATED, _ROTATED_AT = "rotated", "rotated-at"
_PORT_FORWARD = ("localhost", "127.0.0.1", "::1")  # the hosts under which a client reaches a forwarded port

RandomBytes = Callable[[int], bytes]


class UnreadableSecret(ValueError):
    """The authority Secret has invalid content. The message explains the problem and what to do."""


class CertificateAuthority(NamedTuple):
    created: int
    issued: Issued

    @property
    def certificate(self) -> Certificate:
        certificate = read_certificate(self.issued.certificate)
        assert certificate is not None  # it was validated before
        return certificate


class TokenKey(NamedTuple):
    """A key that signs tokens. ``retired`` is the time at which it stopped signing, or None."""

    created: int
    key: Ed25519PrivateKey
    retired: int | None = None

    @property
    def for_all_roles(self) -> tokens.SigningKey:
        return tokens.SigningKey(self.key, tokens.KeyLimits(tuple(tokens.ROLES), TOKEN_LIFETIME))

    @property
    def for_gateway(self) -> tokens.SigningKey:
        seed = hmac.digest(self.key.private_bytes_raw(), b"gateway", "sha256")
        return tokens.SigningKey(Ed25519PrivateKey.from_private_bytes(seed), tokens.GATEWAY_LIMITS)


@dataclass(frozen=True)
class Authority:
    """The content of the authority Secret, the oldest keys first. ``rotated`` is the last processed value of the
    annotation."""

    authorities: tuple[CertificateAuthority, ...] = ()
    token_keys: tuple[TokenKey, ...] = ()
    rotated: str = ""
    rotated_at: int = 0

    @property
    def newest(self) -> CertificateAuthority:
        return self.authorities[-1]

    @property
    def signing_keys(self) -> tuple[TokenKey, ...]:
        """Return the current signing key, and its successor if some nodes have not loaded that yet."""
        return tuple(key for key in self.token_keys if key.retired is None)


@dataclass(frozen=True)
class Credentials:
    """The content of the credentials Secret. Invalid files are None or empty."""

    data: Mapping[str, bytes]
    peer: Certificate | None = None
    client: Certificate | None = None
    trust: tuple[Certificate, ...] = ()

    def digest(self, name: str) -> str:
        """Return the SHA-256 digest of a file as nodes report it, or "" if it is missing."""
        content = self.data.get(name)
        return "" if content is None else sha256(content).hexdigest()


# --- reading ----------------------------------------------------------------------------------------------------------


def read(secret: ObservedSecret | None) -> Credentials:
    """Parse the credentials Secret. Invalid files count as missing, and are issued again."""
    if secret is None:
        return Credentials({})
    data = secret.data
    return Credentials(
        data,
        peer=_read_pair(data, names.PEER_CERTIFICATE, names.PEER_KEY),
        client=_read_pair(data, names.CLIENT_CERTIFICATE, names.CLIENT_KEY),
        trust=read_bundle(_text(data.get(names.TRUST, b""))),
    )


def _read_pair(data: Mapping[str, bytes], certificate: str, key: str) -> Certificate | None:
    found = read_certificate(_text(data.get(certificate, b"")))
    return found if found is not None and found.has_key(_text(data.get(key, b""))) else None


def _text(content: bytes) -> str:
    return content.decode("utf-8", "replace")


def read_authority(secret: ObservedSecret) -> Authority:
    """Parse the authority Secret. Raises UnreadableSecret, because these keys cannot be restored."""
    authorities, token_keys, rotated = [], [], {_ROTATED: "", _ROTATED_AT: "0"}
    for name in sorted(secret.data):
        content = _text(secret.data[name])
        kind, _, rest = name.partition(".")
        created, _, part = rest.partition(".")
        if name in rotated:
            rotated[name] = content
        elif kind == "ca" and part == "crt":
            authorities.append(_read_authority(secret, name, int(created) if created.isdecimal() else -1))
        elif kind == "token" and part == "key":
            retired = secret.data.get(f"token.{created}.retired")
            token_keys.append(_read_token_key(name, content, created, None if retired is None else _text(retired)))
    if not authorities or all(key.retired is not None for key in token_keys):
        raise _unreadable("it has no ca.<created>.crt, or no token.<created>.key that is not retired")
    if not rotated[_ROTATED_AT].isdecimal():
        raise _unreadable(f"{_ROTATED_AT} is not a number of seconds")  # its value could be a key
    return Authority(
        tuple(sorted(authorities)),
        tuple(sorted(token_keys, key=lambda key: key.created)),
        rotated[_ROTATED],
        int(rotated[_ROTATED_AT]),
    )


def _read_authority(secret: ObservedSecret, name: str, created: int) -> CertificateAuthority:
    certificate = _text(secret.data[name])
    key = _text(secret.data.get(f"ca.{created}.key", b""))
    read = read_certificate(certificate)
    if created < 0 or read is None or not read.is_authority or not read.has_key(key):
        raise _unreadable(f"{name} is not a CA certificate that matches ca.<created>.key")
    return CertificateAuthority(created, Issued(certificate, key))


def _read_token_key(name: str, content: str, created: str, retired: str | None) -> TokenKey:
    if not created.isdecimal() or not (retired is None or retired.isdecimal()):
        raise _unreadable(f"{name}: <created> and .retired must be seconds since the epoch")
    try:
        return TokenKey(int(created), tokens.read_private_key(content), None if retired is None else int(retired))
    except ValueError as error:
        raise _unreadable(f"{name} is {error}") from error


def _unreadable(what: str) -> UnreadableSecret:
    return UnreadableSecret(
        f"the authority Secret is invalid: {what}. Restore it, or delete it: then the operator creates a new one and"
        " replaces the certificates, and all tokens become invalid"
    )


def loaded_by(observed: Observation) -> Mapping[str, LoadedCredentials]:
    """Return the files that each existing or expected pod has loaded. They are empty for nodes that do not answer."""
    expected = {pod.name for pod in observed.pods}
    if (live := observed.stateful_set) is not None:
        ordinals = range(live.first, live.first + live.replicas)
        expected |= {names.pod(observed.name, ordinal) for ordinal in ordinals}
    nothing = LoadedCredentials()
    return {name: observed.nodes[name].credentials if name in observed.nodes else nothing for name in sorted(expected)}


# --- tokens -----------------------------------------------------------------------------------------------------------


def token(authority: ObservedSecret, subject: str, role: str, audience: str, lifetime: float, now: float) -> str:
    """Create a token for all nodes of the group.

    Raises UnreadableSecret, and ValueError for invalid values. The maximum lifetime is ``TOKEN_LIFETIME``, because
    retired keys are not kept longer.
    """
    if lifetime > TOKEN_LIFETIME:
        raise ValueError(f"the lifetime of a token is at most {TOKEN_LIFETIME // DAY} days, not {lifetime / DAY:g}")
    signer = read_authority(authority).signing_keys[0]
    return tokens.mint(signer.for_all_roles, subject, role, audience, lifetime, now)


def admin_token(authority: ObservedSecret, audience: str, now: float) -> str:
    """Create a short-lived token for the operator. Raises UnreadableSecret."""
    return token(authority, OPERATOR, "admin", audience, ADMIN_TOKEN_LIFETIME + SKEW, now - SKEW)


# --- policy -----------------------------------------------------------------------------------------------------------


def plan_secrets(
    group: OrderBookGroup,
    authority: ObservedSecret | None,
    credentials: ObservedSecret | None,
    loaded: Mapping[str, LoadedCredentials],
    now: float,
    random_bytes: RandomBytes,
) -> tuple[Action, ...]:
    """Return the next changes of both Secrets. Raises UnreadableSecret.

    ``loaded`` is the result of ``loaded_by``. If the first change fails, the second one must not be made. Secrets of
    other owners are not changed.
    """
    if any(secret is not None and not secret.ours for secret in (authority, credentials)):
        return ()
    current = read(credentials)
    loaded = _used_files(group, current, loaded)
    wanted = group.metadata.annotations.get(names.ROTATE, "")
    if authority is None:
        signers = _add_keys(Authority(rotated=wanted), group, now, random_bytes)
    else:
        signers = _next_authority(read_authority(authority), current, loaded, wanted, group, now, random_bytes)
    actions = (
        write_secret(names.authority_secret(group.name), authority, _authority_data(signers)),
        write_secret(
            names.credentials_secret(group.name),
            credentials,
            _next_credentials(signers, current, loaded, group, now, random_bytes),
        ),
    )
    return tuple(action for action in actions if action is not None)


def awaited(
    group: OrderBookGroup,
    authority: ObservedSecret | None,
    credentials: ObservedSecret | None,
    loaded: Mapping[str, LoadedCredentials],
) -> tuple[str, ...]:
    """Return the pods that delay a rotation, because they have not loaded the newest files.

    Raises UnreadableSecret.
    """
    if authority is None or credentials is None or not (authority.ours and credentials.ours):
        return ()
    signers, current = read_authority(authority), read(credentials)
    loaded = _used_files(group, current, loaded)
    of_certificates = len(signers.authorities) > 1 or len(current.trust) > 1
    of_tokens = len(signers.signing_keys) > 1
    return tuple(
        pod
        for pod in sorted(loaded)
        if (of_certificates and not _has_loaded(current, {pod: loaded[pod]}, names.TRUST, names.PEER_CERTIFICATE))
        or (of_tokens and not _has_loaded(current, {pod: loaded[pod]}, names.TOKEN_KEYS))
    )


def _used_files(
    group: OrderBookGroup, current: Credentials, loaded: Mapping[str, LoadedCredentials]
) -> Mapping[str, LoadedCredentials]:
    """Count files as loaded if the nodes do not use them, because the spec disables TLS or tokens."""
    used = loaded
    if not group.spec.tls.auto:
        shown, trusted = current.digest(names.PEER_CERTIFICATE), current.digest(names.TRUST)
        used = {pod: replace(node, certificate=shown, trust=trusted) for pod, node in used.items()}
    if group.spec.auth.mode == "none":
        used = {pod: replace(node, token_keys=current.digest(names.TOKEN_KEYS)) for pod, node in used.items()}
    return used


def write_secret(name: str, observed: ObservedSecret | None, data: Mapping[str, bytes]) -> Action | None:
    """Return the action that gives a Secret this content, or None if it has it."""
    if observed is None:
        return CreateSecret(name, data)
    if observed.data == data:
        return None
    return ReplaceSecret(name, data, observed.uid, observed.resource_version)


def _has_loaded(current: Credentials, loaded: Mapping[str, LoadedCredentials], *files: str) -> bool:
    """Return whether all nodes have loaded the current version of these files."""
    digests = {name: current.digest(name) for name in files}
    reported = {names.PEER_CERTIFICATE: "certificate", names.TRUST: "trust", names.TOKEN_KEYS: "token_keys"}
    return all(getattr(node, reported[name]) == digests[name] for node in loaded.values() for name in files)


# --- authority --------------------------------------------------------------------------------------------------------


def _next_authority(
    signers: Authority,
    current: Credentials,
    loaded: Mapping[str, LoadedCredentials],
    wanted: str,
    group: OrderBookGroup,
    now: float,
    random_bytes: RandomBytes,
) -> Authority:
    signers = replace(
        signers, authorities=tuple(known for known in signers.authorities if known.certificate.ends > now)
    )
    if not signers.authorities:
        signers = _add_authority(signers, group, now, random_bytes)
    elif len(signers.authorities) > 1 and _is_in_use_everywhere(signers, current, loaded):
        signers = replace(signers, authorities=(signers.newest,))
    elif wanted and wanted != signers.rotated and _is_idle(signers):
        return _add_keys(replace(signers, rotated=wanted), group, now, random_bytes)
    elif len(signers.authorities) == 1 and signers.newest.certificate.ends - now < AUTHORITY_RENEWED_BEFORE:
        signers = _add_authority(signers, group, now, random_bytes)
    return _next_token_keys(signers, current, loaded, now, random_bytes)


def _is_idle(signers: Authority) -> bool:
    return len(signers.authorities) == len(signers.signing_keys) == 1 and len(signers.token_keys) < MAX_TOKEN_KEYS


def _add_keys(signers: Authority, group: OrderBookGroup, now: float, random_bytes: RandomBytes) -> Authority:
    signers = _add_token_key(_add_authority(signers, group, now, random_bytes), now, random_bytes)
    return replace(signers, rotated_at=signers.newest.created)


def _add_authority(signers: Authority, group: OrderBookGroup, now: float, random_bytes: RandomBytes) -> Authority:
    created = _created(now, (known.created for known in signers.authorities))
    issued = new_authority(f"{group.name} authority {created}", now, AUTHORITY_LIFETIME, random_bytes)
    return replace(signers, authorities=(*signers.authorities, CertificateAuthority(created, issued)))


def _add_token_key(signers: Authority, now: float, random_bytes: RandomBytes) -> Authority:
    created = _created(now, (known.created for known in signers.token_keys))
    key = TokenKey(created, Ed25519PrivateKey.from_private_bytes(random_bytes(32)))
    return replace(signers, token_keys=(*signers.token_keys, key))


def _created(now: float, known: Iterable[int]) -> int:
    """Return a time that is later than all others, even if the clock went back."""
    return max(int(now), 1 + max(known, default=0))


def _next_token_keys(
    signers: Authority,
    current: Credentials,
    loaded: Mapping[str, LoadedCredentials],
    now: float,
    random_bytes: RandomBytes,
) -> Authority:
    keys = signers.token_keys
    published = current.data.get(names.TOKEN_KEYS) == _jwks(signers)
    if len(signers.signing_keys) > 1 and published and _has_loaded(current, loaded, names.TOKEN_KEYS):
        newest = signers.signing_keys[-1]
        return replace(
            signers,
            token_keys=tuple(
                key._replace(retired=int(now)) if key.retired is None and key != newest else key for key in keys
            ),
        )
    kept = tuple(key for key in keys if key.retired is None or key.retired + TOKEN_LIFETIME > now)
    signers = replace(signers, token_keys=kept)
    is_old = signers.signing_keys[0].created + TOKEN_KEY_LIFETIME <= now
    return _add_token_key(signers, now, random_bytes) if is_old and len(signers.signing_keys) == 1 else signers


def _authority_data(signers: Authority) -> dict[str, bytes]:
    data: dict[str, bytes] = {}
    for authority in signers.authorities:
        data[f"ca.{authority.created}.crt"] = authority.issued.certificate.encode()
        data[f"ca.{authority.created}.key"] = authority.issued.key.encode()
    for key in signers.token_keys:
        data[f"token.{key.created}.key"] = tokens.private_pem(key.key).encode()
        if key.retired is not None:
            data[f"token.{key.created}.retired"] = str(key.retired).encode()
    return {**data, _ROTATED: signers.rotated.encode(), _ROTATED_AT: str(signers.rotated_at).encode()}


# --- credentials ------------------------------------------------------------------------------------------------------


def _next_credentials(
    signers: Authority,
    current: Credentials,
    loaded: Mapping[str, LoadedCredentials],
    group: OrderBookGroup,
    now: float,
    random_bytes: RandomBytes,
) -> dict[str, bytes]:
    trust = _trust(signers, current, loaded, now)
    issuer, signer = _issuer(signers, current), _signer(signers, current, loaded, trust, now)
    kept = {
        name: current.data[name]
        for name in (names.PEER_CERTIFICATE, names.PEER_KEY, names.CLIENT_CERTIFICATE, names.CLIENT_KEY)
        if name in current.data
    }
    if signer is not None and (signer is not issuer or not _is_good(current, signer, group, now)):
        kept = _issue(signer, group, now, random_bytes)
    return {**kept, names.TRUST: trust, names.TOKEN_KEYS: _jwks(signers)}


def _issue(
    signer: CertificateAuthority, group: OrderBookGroup, now: float, random_bytes: RandomBytes
) -> dict[str, bytes]:
    lifetime = min(CERTIFICATE_LIFETIME, signer.certificate.ends - now)
    peers, clients = _hosts(group)
    peer = issue_peer(signer.issued, f"{group.name} peer", peers, now, lifetime, random_bytes)
    client = issue_server(signer.issued, f"{group.name} clients", clients, now, lifetime, random_bytes)
    return {
        names.PEER_CERTIFICATE: peer.certificate.encode(),
        names.PEER_KEY: peer.key.encode(),
        names.CLIENT_CERTIFICATE: client.certificate.encode(),
        names.CLIENT_KEY: client.key.encode(),
    }


def _hosts(group: OrderBookGroup) -> tuple[tuple[str, ...], tuple[str, ...]]:
    """Return the host names of the certificates for peers and for clients."""
    peers = names.service_hosts(names.peer_service(group.name), group.namespace)
    pods = tuple(f"*.{host}" for host in peers)
    clients = names.client_hosts(group.name, group.namespace)
    return (*pods, *peers), (*clients, *pods, *_PORT_FORWARD)


def _is_good(current: Credentials, signer: CertificateAuthority, group: OrderBookGroup, now: float) -> bool:
    peers, clients = _hosts(group)
    return _may_keep(current.peer, signer, peers, now) and _may_keep(current.client, signer, clients, now)


def _may_keep(certificate: Certificate | None, signer: CertificateAuthority, hosts: Iterable[str], now: float) -> bool:
    return (
        certificate is not None
        and certificate.is_issued_by(signer.certificate)
        and set(hosts) <= certificate.hosts
        and now < min(certificate.begins + CERTIFICATE_RENEWED, certificate.ends)
    )


def _issuer(signers: Authority, current: Credentials) -> CertificateAuthority | None:
    """Return the CA of the current certificate for peers, or None if its key is not available."""
    return next(
        (known for known in signers.authorities if current.peer and current.peer.is_issued_by(known.certificate)), None
    )


def _signer(
    signers: Authority, current: Credentials, loaded: Mapping[str, LoadedCredentials], trust: bytes, now: float
) -> CertificateAuthority | None:
    """Return the CA that issues certificates now, or None to keep the present certificate if its CA key is lost."""
    issuer = _issuer(signers, current)
    if issuer is signers.newest:
        return issuer
    unknown = next((known for known in current.trust if current.peer and current.peer.is_issued_by(known)), None)
    if unknown is None or current.peer is None or current.peer.ends <= now:  # no node can trust the present certificate
        return signers.authorities[0]
    is_requested = issuer is None or signers.rotated_at == signers.newest.created
    is_announced = is_requested or signers.newest.created + ANNOUNCED <= now
    is_trusted = current.data.get(names.TRUST) == trust and _has_loaded(current, loaded, names.TRUST)
    return signers.newest if is_announced and is_trusted else issuer


def _is_in_use_everywhere(signers: Authority, current: Credentials, loaded: Mapping[str, LoadedCredentials]) -> bool:
    """Return whether all nodes use a certificate of the newest CA, so that the older ones can be removed."""
    return _issuer(signers, current) is signers.newest and _has_loaded(current, loaded, names.PEER_CERTIFICATE)


def _trust(signers: Authority, current: Credentials, loaded: Mapping[str, LoadedCredentials], now: float) -> bytes:
    """Return all CAs, and those in the present file that may still be in use."""
    ours = [authority.certificate for authority in signers.authorities]
    others = [known for known in current.trust if known.is_authority and known.ends > now and known not in ours]
    if _is_in_use_everywhere(signers, current, loaded):
        others = []
    return "".join(certificate.pem for certificate in (*others, *ours)).encode()


def _jwks(signers: Authority) -> bytes:
    return tokens.public_jwks(
        one for key in signers.token_keys for one in (key.for_all_roles, key.for_gateway)
    ).encode()


def addon_certificate(
    observed: Observation, authority: ObservedSecret, addon: str, random_bytes: RandomBytes
) -> dict[str, bytes]:
    """Return a certificate for the Service of an add-on from the CA that the nodes use, and its key.

    Those in the Secret of the add-ons are kept until they have to be renewed, or lack a host. Raises UnreadableSecret.
    """
    stored = observed.addon_credentials.data if observed.addon_credentials is not None else {}
    of_service = names.all_hosts(names.addon(observed.name, addon), observed.resource.namespace)
    hosts, now = (*of_service, *_PORT_FORWARD), observed.now
    signers, files = read_authority(authority), names.addon_tls_files(addon)
    signer = _issuer(signers, read(observed.credentials)) or signers.authorities[0]
    if _may_keep(_read_pair(stored, *files), signer, hosts, now):
        return {file: stored[file] for file in files}
    subject = f"{observed.name} {addon}"
    issued = issue_server(signer.issued, subject, hosts, now, CERTIFICATE_LIFETIME, random_bytes)
    return {files[0]: issued.certificate.encode(), files[1]: issued.key.encode()}
