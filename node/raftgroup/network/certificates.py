"""Creates a certificate authority and the certificates that it issues to peers and to the port for clients.

The operator, local groups and tests use it. A node never issues certificates. Keys are ECDSA on P-256, everything is
PEM, and times are in seconds since 1970.

``draw`` is the only source of randomness, because signatures are deterministic (RFC 6979). The same random bytes give
the same files.
"""

from __future__ import annotations

import os
from collections.abc import Callable, Sequence
from datetime import UTC, datetime
from ipaddress import ip_address
from typing import NamedTuple

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization
from cryptography.hazmat.primitives.asymmetric import ec
from cryptography.x509.oid import ExtendedKeyUsageOID, NameOID

from raftgroup.network.tls import PEER_NAME

BACKDATED_SECONDS = 300  # clocks of nodes differ
_MAX_COMMON_NAME = 64
_P256_ORDER = 0xFFFFFFFF00000000FFFFFFFFFFFFFFFFBCE6FAADA7179E84F3B9CAC2FC632551

Draw = Callable[[int], bytes]  # returns this many random bytes


class Issued(NamedTuple):
    """A certificate and its private key (PKCS 8, not encrypted)."""

    certificate: str
    key: str


def new_authority(name: str, now: float, lifetime: float, draw: Draw = os.urandom) -> Issued:
    """Return a self-signed authority that can't issue further authorities."""
    key = _new_key(draw)
    subject = _named(name)
    builder = _builder(subject, subject, key.public_key(), now, lifetime, draw)
    builder = builder.add_extension(x509.BasicConstraints(ca=True, path_length=0), critical=True)
    builder = builder.add_extension(_usage(signs_certificates=True), critical=True)
    builder = builder.add_extension(x509.SubjectKeyIdentifier.from_public_key(key.public_key()), critical=False)
    return _issued(builder.sign(key, hashes.SHA256(), ecdsa_deterministic=True), key)


def issue_peer(
    authority: Issued, name: str, hosts: Sequence[str], now: float, lifetime: float, draw: Draw = os.urandom
) -> Issued:
    """Issue a certificate for the members of a group, for connections between peers and for the clients' port.

    ``hosts`` are the DNS names and addresses that clients use. ``PEER_NAME`` is added.
    """
    uses = [ExtendedKeyUsageOID.SERVER_AUTH, ExtendedKeyUsageOID.CLIENT_AUTH]
    return _leaf(authority, name, [PEER_NAME, *hosts], uses, now, lifetime, draw)


def issue_server(
    authority: Issued, name: str, hosts: Sequence[str], now: float, lifetime: float, draw: Draw = os.urandom
) -> Issued:
    """Issue a certificate for the clients' port only. Peers don't accept it."""
    return _leaf(authority, name, hosts, [ExtendedKeyUsageOID.SERVER_AUTH], now, lifetime, draw)


def _leaf(
    authority: Issued,
    name: str,
    hosts: Sequence[str],
    uses: Sequence[x509.ObjectIdentifier],
    now: float,
    lifetime: float,
    draw: Draw,
) -> Issued:
    if not hosts:
        raise ValueError("a certificate needs at least one DNS name or address")
    issuer = x509.load_pem_x509_certificate(authority.certificate.encode())
    signer = serialization.load_pem_private_key(authority.key.encode(), password=None)
    assert isinstance(signer, ec.EllipticCurvePrivateKey)  # made by ``new_authority``
    key = _new_key(draw)
    builder = _builder(_named(name), issuer.subject, key.public_key(), now, lifetime, draw)
    builder = builder.add_extension(x509.BasicConstraints(ca=False, path_length=None), critical=True)
    builder = builder.add_extension(_usage(signs_certificates=False), critical=True)
    builder = builder.add_extension(x509.ExtendedKeyUsage(uses), critical=False)
    builder = builder.add_extension(
        x509.SubjectAlternativeName([_general_name(host) for host in dict.fromkeys(hosts)]), critical=False
    )
    builder = builder.add_extension(
        x509.AuthorityKeyIdentifier.from_issuer_public_key(signer.public_key()), critical=False
    )
    return _issued(builder.sign(signer, hashes.SHA256(), ecdsa_deterministic=True), key)


def _new_key(draw: Draw) -> ec.EllipticCurvePrivateKey:
    """Derive a key from 48 random bytes, so that its distribution is uniform to within 2^-128."""
    return ec.derive_private_key(1 + int.from_bytes(draw(48)) % (_P256_ORDER - 1), ec.SECP256R1())


def _builder(
    subject: x509.Name, issuer: x509.Name, key: ec.EllipticCurvePublicKey, now: float, lifetime: float, draw: Draw
) -> x509.CertificateBuilder:
    return (
        x509.CertificateBuilder()
        .subject_name(subject)
        .issuer_name(issuer)
        .public_key(key)
        .serial_number(1 + (int.from_bytes(draw(20)) >> 2))  # positive, at most 20 bytes (RFC 5280)
        .not_valid_before(datetime.fromtimestamp(int(now) - BACKDATED_SECONDS, UTC))
        .not_valid_after(datetime.fromtimestamp(int(now + lifetime), UTC))
    )


def _usage(*, signs_certificates: bool) -> x509.KeyUsage:
    return x509.KeyUsage(
        digital_signature=not signs_certificates,
        content_commitment=False,
        key_encipherment=False,
        data_encipherment=False,
        key_agreement=False,
        key_cert_sign=signs_certificates,
        crl_sign=signs_certificates,
        encipher_only=False,
        decipher_only=False,
    )


def _named(name: str) -> x509.Name:
    return x509.Name([x509.NameAttribute(NameOID.COMMON_NAME, name[:_MAX_COMMON_NAME])])


def _general_name(host: str) -> x509.GeneralName:
    try:
        return x509.IPAddress(ip_address(host))
    except ValueError:
        return x509.DNSName(host)


def _issued(certificate: x509.Certificate, key: ec.EllipticCurvePrivateKey) -> Issued:
    encoding, form = serialization.Encoding.PEM, serialization.PrivateFormat.PKCS8
    private = key.private_bytes(encoding, form, serialization.NoEncryption())
    return Issued(certificate.public_bytes(encoding).decode(), private.decode())
