"""Reads certificates from Secrets. ``raftgroup.network.certificates`` creates them.

Times are seconds since the epoch.
"""

from __future__ import annotations

import re
from dataclasses import dataclass, field
from functools import lru_cache
from typing import TypeVar

from cryptography import x509
from cryptography.exceptions import InvalidSignature, UnsupportedAlgorithm
from cryptography.hazmat.primitives import serialization

from raftgroup.lowlevel.network import BACKDATED_SECONDS

_Kind = TypeVar("_Kind", bound=x509.ExtensionType)
_PEM = re.compile(r"-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----")


@dataclass(frozen=True)
class Certificate:
    """A parsed certificate. Two are equal if their ``pem`` is. ``hosts`` contains its DNS names and IP addresses."""

    pem: str
    begins: float = field(compare=False)
    ends: float = field(compare=False)
    hosts: frozenset[str] = field(compare=False)
    is_authority: bool = field(compare=False)
    _x509: x509.Certificate = field(compare=False, repr=False)

    def is_issued_by(self, issuer: Certificate) -> bool:
        return _is_issued_by(self, issuer)

    def has_key(self, pem: str) -> bool:
        """Return whether ``pem`` is the unencrypted private key of this certificate."""
        try:
            key = serialization.load_pem_private_key(pem.encode(), password=None)
        except (ValueError, TypeError, UnsupportedAlgorithm):
            return False
        form = serialization.Encoding.DER, serialization.PublicFormat.SubjectPublicKeyInfo
        return key.public_key().public_bytes(*form) == self._x509.public_key().public_bytes(*form)


def read_certificate(pem: str) -> Certificate | None:
    """Return the first valid certificate in a text, or None."""
    found = read_bundle(pem)
    return found[0] if found else None


def read_bundle(pem: str) -> tuple[Certificate, ...]:
    """Return the valid certificates in a text, without duplicates."""
    found = (_read(block) for block in _PEM.findall(pem))
    return tuple(dict.fromkeys(certificate for certificate in found if certificate is not None))


@lru_cache(maxsize=1024)  # called with the same certificates for each observation
def _is_issued_by(certificate: Certificate, issuer: Certificate) -> bool:
    try:
        certificate._x509.verify_directly_issued_by(issuer._x509)
    except (ValueError, TypeError, InvalidSignature):
        return False
    return True


@lru_cache(maxsize=1024)
def _read(pem: str) -> Certificate | None:
    try:
        certificate = x509.load_pem_x509_certificate(pem.encode())
        extensions = certificate.extensions
        constraints = _extension(extensions, x509.BasicConstraints)
        names = _extension(extensions, x509.SubjectAlternativeName)
        hosts = () if names is None else (*names.get_values_for_type(x509.DNSName), *_addresses(names))
        return Certificate(
            certificate.public_bytes(serialization.Encoding.PEM).decode(),
            certificate.not_valid_before_utc.timestamp() + BACKDATED_SECONDS,
            certificate.not_valid_after_utc.timestamp(),
            frozenset(hosts),
            constraints is not None and constraints.ca,
            certificate,
        )
    except (ValueError, x509.DuplicateExtension, x509.UnsupportedGeneralNameType):
        return None


def _addresses(names: x509.SubjectAlternativeName) -> tuple[str, ...]:
    return tuple(str(address) for address in names.get_values_for_type(x509.IPAddress))


def _extension(extensions: x509.Extensions, kind: type[_Kind]) -> _Kind | None:
    try:
        return extensions.get_extension_for_class(kind).value
    except x509.ExtensionNotFound:
        return None
