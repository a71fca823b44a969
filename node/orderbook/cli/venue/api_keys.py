"""``orderbook api-keys``: the keys with which traders use the gateways. ``kubectl orderbook`` has the same commands."""

from __future__ import annotations

import secrets
import time
from collections.abc import Iterator, Sequence
from contextlib import contextmanager
from datetime import UTC, datetime
from enum import StrEnum
from pathlib import Path
from typing import Annotated, Any

import msgspec
import typer

from orderbook.addons.gateway.keys import ApiKey, FixKey, Key, Keys, SessionKind, read_lines
from orderbook.book import SelfTrade
from orderbook.cli.framework.connection import EXIT_REJECTED, AsJson
from orderbook.cli.framework.output import make_output_optional
from orderbook.cli.framework.program import Subcommands, option_parser
from orderbook.cli.framework.tables import PlainTable, print_json, print_result, printable, show
from orderbook.cli.venue.key_file import KeyFile, KeyStore
from orderbook.cli.venue.tokens import parse_duration


class RightName(StrEnum):
    READ = "read"
    TRADE = "trade"


KEYS_OPTION = typer.Option(
    envvar="ORDERBOOK_GATEWAY_KEYS", metavar="FILE", parser=option_parser(KeyFile), help="The gateway's API keys."
)
Store = Annotated[KeyStore, KEYS_OPTION]
Trader = Annotated[str, typer.Argument(help="Owner of the account.")]
Label = Annotated[str, typer.Option(help="Note about the API key, for lists.", show_default=False)]
Rights = Annotated[list[RightName] | None, typer.Option(help="Right of the API key; repeatable. By default both.")]
Expires = Annotated[
    str | None, typer.Option(metavar="WHEN", help="End of the API key, such as 90d or 2030-01-31T00:00Z.")
]
Addresses = Annotated[
    list[str] | None,
    typer.Option(metavar="CIDR", help="Address or range that may use the API key; repeatable. By default all."),
]
PublicKey = Annotated[Path | None, typer.Option(help="The trader's Ed25519 public key (PEM), instead of a secret.")]


def add(
    trader: Trader,
    keys: Store,
    label: Label = "",
    right: Rights = None,
    expires: Expires = None,
    allow: Addresses = None,
    public_key: PublicKey = None,
    fix: Annotated[
        str | None, typer.Option(metavar="COMP_ID", help="Create a FIX session with this SenderCompID instead.")
    ] = None,
    kind: Annotated[SessionKind | None, typer.Option(help="Purpose of the FIX session; by default orders.")] = None,
    cancel_on_disconnect: Annotated[
        bool, typer.Option("--cancel-on-disconnect", help="Cancel the orders of a FIX connection when it ends.")
    ] = False,
    self_trade: Annotated[
        SelfTrade | None, typer.Option(help="Self-trade mode of the FIX session's orders; by default allow.")
    ] = None,
    reset_time: Annotated[
        datetime | None,
        typer.Option(
            formats=["%H:%M:%S", "%H:%M"],
            metavar="HH:MM[:SS]",
            help="Time in UTC after which the FIX session's numbers may start at 1 each day; by default never.",
        ),
    ] = None,
    as_json: AsJson = False,
) -> None:
    """Create an API key or a FIX session, and print it with its secret.

    Exit codes: 0 done, 2 invalid arguments or file.

    Example: orderbook api-keys add alice --keys keys.jsonl --label bot --expires 90d --allow 192.0.2.0/24
    """
    key: Key
    if fix is None:
        if kind or cancel_on_disconnect or self_trade or reset_time:
            raise typer.BadParameter("--kind, --cancel-on-disconnect, --self-trade and --reset-time need --fix")
        key = new_key(trader, label, right, expires, allow, public_key)
    elif right or public_key:
        raise typer.BadParameter("--fix excludes --right and --public-key; use --kind drop_copy for a reader")
    else:
        settings = kind or SessionKind.ORDERS, cancel_on_disconnect, self_trade or SelfTrade.ALLOW
        daily = reset_time.time() if reset_time else None
        with _checking():
            key = FixKey(fix, new_password(), *settings, daily, **_terms(trader, label, expires, allow))
    store_key(keys, key)
    print_result(with_secrets(key), export_line(key), as_json)


def list_(
    keys: Store,
    trader: Annotated[str | None, typer.Option(metavar="NAME", help="List only the keys of this trader.")] = None,
    as_json: AsJson = False,
) -> None:
    """List the API keys and FIX sessions by their ids, without keys and secrets.

    Exit codes: 0 done, 2 invalid arguments or file.

    Example: orderbook api-keys list --keys keys.jsonl --trader alice
    """
    found = Keys(keys.read())
    _warn(keys, found)
    rows = [description(key) for key in found if trader in (None, key.trader)]
    if as_json:
        print_json({"keys": rows})
        return
    table = PlainTable("id", "trader", "label", "rights", "expires", "addresses")
    for row in rows:
        end = (row["expires"] or "never") + (" (expired)" if row["expired"] else "")
        addresses = ",".join(row["addresses"] or ["all"])
        rights = f"fix:{row['kind']}" if "kind" in row else ",".join(row["rights"])
        table.add_row(row["id"], row["trader"], row["label"], rights, end, addresses)
    show(table)


def revoke(
    keys: Store,
    key: Annotated[str | None, typer.Argument(help="The id of a key, the key itself, or a SenderCompID.")] = None,
    trader: Annotated[str | None, typer.Option(metavar="NAME", help="Revoke all keys of this trader.")] = None,
    as_json: AsJson = False,
) -> None:
    """Remove an API key or a FIX session. Its connections end; open orders stay unless they cancel on disconnect.

    Exit codes: 0 done, 1 no such key, 2 invalid arguments or file.

    Example: orderbook api-keys revoke 3f9c2a7be041 --keys keys.jsonl
    """
    if bool(key) == bool(trader):
        raise typer.BadParameter("give either a key or --trader")
    removed = 0

    def change(content: bytes) -> bytes:
        nonlocal removed
        lines = read_lines(content)
        kept = [line for line in lines if not (line.names(key) if key else line.belongs_to(trader or ""))]
        removed = len(lines) - len(kept)
        if not removed:
            wanted = "such key" if key else f"key of {trader!r}"
            typer.echo(f"Error: {keys} has no {wanted}; see api-keys list", err=True)
            raise typer.Exit(EXIT_REJECTED)
        return b"".join(line.text + b"\n" for line in kept)

    delivery = keys.update(change)
    make_output_optional()
    print_result({"revoked": removed}, f"revoked keys: {removed}", as_json)
    typer.echo(delivery, err=True)


def check(keys: Store, as_json: AsJson = False) -> None:
    """Report the lines that the gateway ignores because they are invalid.

    Exit codes: 0 all are valid, 1 some are invalid, 2 invalid arguments, or the file cannot be read.

    Example: orderbook api-keys check --keys keys.jsonl
    """
    found = Keys(keys.read())
    _warn(keys, found)
    expired = [description(key)["expired"] for key in found]
    result = {"keys": len(expired), "expired": sum(expired), "problems": found.problems}
    print_result(
        result, f"keys: {len(expired)}, expired: {sum(expired)}, invalid lines: {len(found.problems)}", as_json
    )
    if found.problems:
        raise typer.Exit(EXIT_REJECTED)


def new_key(
    trader: str,
    label: str = "",
    rights: Sequence[RightName] | None = None,
    expires: str | None = None,
    addresses: Sequence[str] | None = None,
    public_key: Path | None = None,
) -> ApiKey:
    """Return a random key with the values of the options. Raises typer.BadParameter."""
    with _checking():
        return ApiKey(
            key=secrets.token_hex(16),
            secret=None if public_key else secrets.token_hex(32),
            public_key=public_key.read_text() if public_key else None,
            rights=tuple(right.value for right in RightName if not rights or right in rights),
            **_terms(trader, label, expires, addresses),
        )


def new_password() -> str:
    return secrets.token_hex(16)


def _terms(trader: str, label: str, expires: str | None, addresses: Sequence[str] | None) -> dict[str, Any]:
    if not label.isprintable():
        raise ValueError("--label must have only printable characters")
    end = None if expires is None else _end(expires)
    return {"trader": trader, "label": label, "expires": end, "addresses": tuple(addresses) if addresses else None}


@contextmanager
def _checking() -> Iterator[None]:
    try:
        yield
    except OSError as error:
        raise typer.BadParameter(f"{error.filename}: {error.strerror}") from error
    except ValueError as error:
        raise typer.BadParameter(str(error)) from error


def require_no_keys(keys: KeyStore, trader: str) -> None:
    """Exit if the trader has a key, or if the store cannot be written. A missing store is created."""

    def unchanged(content: bytes) -> bytes:
        if any(line.belongs_to(trader) for line in read_lines(content)):
            advice = "revoke them if they are another person's, or add --existing if this trader may keep them"
            typer.echo(f"Error: {keys} has keys of {trader!r}; {advice}", err=True)
            raise typer.Exit(EXIT_REJECTED)
        return content

    keys.update(unchanged)


def store_key(keys: KeyStore, key: Key) -> None:
    """Append a key, and report on standard error when it works."""

    def change(content: bytes) -> bytes:
        if any(line.names(key.name) for line in read_lines(content)):
            raise typer.BadParameter(f"{keys} already has {key.id}; revoke it first, or choose another SenderCompID")
        return b"".join(line + b"\n" for line in (*content.splitlines(), msgspec.json.encode(key)))

    what = "FIX session" if isinstance(key, FixKey) else "API key"
    typer.echo(f"added the {what} {key.id}; {keys.update(change)}", err=True)


def export_line(key: Key) -> str:
    if isinstance(key, FixKey):
        return f"export FIX_SENDER_COMP_ID={key.comp_id} FIX_PASSWORD={key.password}"
    return f"export API_KEY={key.key}" + (f" API_SECRET={key.secret}" if key.secret else "")


def with_secrets(key: Key) -> dict[str, Any]:
    names = ("comp_id", "password") if isinstance(key, FixKey) else ("key", "secret")
    return description(key) | {name: getattr(key, name) for name in names}


def description(key: Key) -> dict[str, Any]:
    """Return the fields of a key that are not confidential."""
    own: dict[str, Any]
    if isinstance(key, FixKey):
        own = {"kind": key.kind, "cancel_on_disconnect": key.cancel_on_disconnect, "self_trade": key.self_trade}
        own["reset_time"] = key.reset_time and key.reset_time.isoformat()
    else:
        own = {"rights": key.rights}
    return {
        "id": key.id,
        "trader": key.trader,
        "label": key.label,
        **own,
        "expires": key.expires and key.expires.isoformat(),
        "expired": key.has_expired(int(time.time() * 1000)),
        "addresses": key.addresses,
    }


def _end(text: str) -> datetime:
    problem = f"--expires is a duration such as 90d or a future time and zone such as 2030-01-31T00:00Z, not {text!r}"
    try:
        if "-" in text:
            end = datetime.fromisoformat(text)
        else:
            end = datetime.fromtimestamp(int(time.time()) + parse_duration(text, "--expires"), UTC)
        if end.tzinfo is not None and end > datetime.now(UTC):
            return end.astimezone(UTC)
    except (ValueError, OverflowError) as error:
        raise ValueError(problem) from error
    raise ValueError(problem)


def _warn(keys: KeyStore, found: Keys) -> None:
    for problem in found.problems:
        typer.echo(printable(f"{keys}: {problem}"), err=True)


api_keys = Subcommands(
    "Manage the API keys and FIX sessions of traders.\n\nExample: orderbook api-keys add alice --keys keys.jsonl",
    [add, list_, revoke, check],
    has_default=False,
)
