"""Arguments and options that several commands for trading share."""

from __future__ import annotations

import secrets
from typing import Annotated

import typer

from orderbook.cli.program import option_parser
from raftgroup.sessions.idempotency_keys import MAX_KEY_BYTES, is_key


def _parse_key(text: str) -> str:
    if not is_key(text):
        raise ValueError(f"expected 1 to {MAX_KEY_BYTES} printable ASCII characters, and no space at the ends")
    return text


PairArgument = Annotated[str, typer.Argument(help="Pair, such as ETH/USDC.")]
PairFilter = Annotated[str | None, typer.Argument(help="Show only this pair, such as ETH/USDC.")]
PairOption = Annotated[str | None, typer.Option("--pair", help="The same as the argument.", hidden=True)]
After = Annotated[
    str, typer.Option(metavar="CURSOR", help="Continue the list where an earlier call has ended.", show_default=False)
]
TraderName = Annotated[str | None, typer.Option(metavar="NAME", help="Trader; by default the caller.")]
Day = Annotated[str | None, typer.Option(metavar="YYYY-MM-DD", help="The day, or the first day; by default today.")]
LastDay = Annotated[str | None, typer.Option(metavar="YYYY-MM-DD", help="The last day of a longer period.")]
Zone = Annotated[str, typer.Option(envvar="ORDERBOOK_ZONE", metavar="NAME", help="Time zone, such as Europe/Berlin.")]
Weak = Annotated[bool, typer.Option("--weak", help="Accept an answer that may be stale.")]
Key = Annotated[
    str | None,
    typer.Option(
        "--key",
        help="Idempotency key: commands repeated with the same key are executed once.",
        parser=option_parser(_parse_key),
    ),
]


def new_key() -> str:
    """Return a random idempotency key. A command with a key is a single request, and needs no session."""
    return secrets.token_hex(16)


def one_pair(argument: str | None, option: str | None) -> str | None:
    if argument is not None and option is not None and argument != option:
        raise typer.BadParameter(f"give one pair, not both {argument} and {option}")
    return argument if argument is not None else option
