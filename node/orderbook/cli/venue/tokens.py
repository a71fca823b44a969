"""``orderbook token`` and ``orderbook keys``: access tokens for clients, and the public keys that verify them."""

from __future__ import annotations

import re
import time
from enum import StrEnum
from pathlib import Path
from typing import Annotated, NoReturn

import typer
from cryptography.hazmat.primitives.asymmetric.ed25519 import Ed25519PrivateKey

from orderbook.cli.framework.connection import EXIT_REJECTED, EXIT_USAGE
from orderbook.cli.framework.output import OutputError
from orderbook.private_file import write_private
from orderbook.protocol.tokens import KeyLimits, SigningKey, mint, public_jwks

_UNITS = {"s": 1, "m": 60, "h": 3600, "d": 86400}


class RoleName(StrEnum):
    OBSERVER = "observer"
    TRADER = "trader"
    GATEWAY = "gateway"
    FRONTEND = "frontend"
    WALLET = "wallet"
    AUDITOR = "auditor"
    ADMIN = "admin"


def token(
    signing_key: Annotated[Path, typer.Option(help="Private key (PEM) that signs the token; see orderbook keys.")],
    subject: Annotated[str, typer.Option(metavar="NAME", help="Name of the user or trader.")],
    role: Annotated[RoleName, typer.Option(help="Permissions.")] = RoleName.TRADER,
    ttl: Annotated[
        str | None,
        typer.Option(metavar="DURATION", help="Lifetime, such as 90s, 15m or 7d; by default 1h, if the key allows it."),
    ] = None,
    audience: Annotated[str, typer.Option(help="The nodes' setting auth.audience.")] = "orderbook",
) -> None:
    """Create an access token for a client.

    The nodes accept it if auth.keys contains the public key of --signing-key, which limits role and lifetime.

    Exit codes: 0 created, 2 invalid key or arguments.

    Example: orderbook token --signing-key signing.pem --subject alice --role trader --ttl 1h
    """
    print(new_token(signing_key, subject, role.value, ttl, audience))


def new_token(key: Path, subject: str, role: str, ttl: str | None, audience: str) -> str:
    """Return a token for the values of the options, or exit with an error."""
    signer = read_signing_key(key)
    try:
        lifetime = min(_UNITS["h"], signer.limits.max_ttl) if ttl is None else parse_duration(ttl, "--ttl")
        return mint(signer, subject, role, audience, lifetime, time.time())
    except ValueError as error:
        _usage_error(str(error))


def keys(
    files: Annotated[
        list[Path],
        typer.Argument(metavar="FILE", help="All private keys that the nodes should trust."),
    ],
    new: Annotated[bool, typer.Option("--new", help="Create the first file with a new key.")] = False,
    role: Annotated[
        list[RoleName] | None, typer.Option(help="With --new: a role for which the key may sign; repeatable.")
    ] = None,
    max_ttl: Annotated[
        str | None, typer.Option(metavar="DURATION", help="With --new: the longest lifetime of its tokens, such as 1h.")
    ] = None,
) -> None:
    """Print public keys for the nodes' setting auth.keys.

    The output is a JSON Web Key Set (JWKS). The nodes enforce the roles and the longest lifetime of each key in it. A
    gateway needs a key with --role gateway --max-ttl 10m.

    Exit codes: 0 printed, 1 the file of a --new key already exists, 2 invalid key or arguments.

    Example: orderbook keys --new signing.pem --role trader --max-ttl 1d > tokens.json
    """
    if not (new == bool(role) == (max_ttl is not None)):
        _usage_error("--new, --role and --max-ttl must be set together, as in --new --role trader --max-ttl 1d")
    known = [read_signing_key(file) for file in files[new:]]
    if role and max_ttl is not None:
        try:
            limits = KeyLimits.of([one.value for one in role], parse_duration(max_ttl, "--max-ttl"))
        except ValueError as error:
            _usage_error(str(error))
        known.append(SigningKey(Ed25519PrivateKey.generate(), limits))
        if files[0].exists():
            typer.echo(f"Error: {files[0]} already exists", err=True)
            raise typer.Exit(EXIT_REJECTED)
        try:
            write_private(files[0], known[-1].text())
        except OSError as error:
            _usage_error(f"{files[0]}: {error.strerror}")
    try:
        print(public_jwks(known), end="", flush=True)
    except OutputError:
        if new:
            files[0].unlink()  # so that the command can be repeated
        raise


def read_signing_key(file: Path) -> SigningKey:
    try:
        return SigningKey.parse(file.read_text())
    except OSError as error:
        _usage_error(f"{file}: {error.strerror}")
    except ValueError as error:
        _usage_error(f"{file}: {error}")


def parse_duration(text: str, option: str) -> int:
    """Return a duration such as 90s, 15m, 1h or 7d in seconds. Raises ValueError, which names ``option``."""
    match = re.fullmatch(r"([0-9]{1,9})([smhd])", text)
    if match is None:
        raise ValueError(f"{option} is a number followed by s, m, h or d, such as 1h, not {text!r}")
    return int(match[1]) * _UNITS[match[2]]


def _usage_error(problem: str) -> NoReturn:
    typer.echo(f"Error: {problem}", err=True)
    raise typer.Exit(EXIT_USAGE)
