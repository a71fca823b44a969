"""Arguments and options that several commands for trading share."""

from __future__ import annotations

import secrets
from typing import Annotated

import typer

from orderbook.cli.framework.program import option_parser
from orderbook.protocol.periods import Period, local_time
from raftgroup.lowlevel.client import MAX_KEY_BYTES, is_key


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
OnlyDay = Annotated[str | None, typer.Option(metavar="YYYY-MM-DD", help="Only this day, or the first day.")]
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


def period_of(day: str | None, last_day: str | None, zone: str) -> Period | None:
    """Return the days that limit a list, or None if none are given."""
    if day is None and last_day is not None:
        raise typer.BadParameter("--last-day requires --day")
    try:
        local_time(0, zone)
        return None if day is None else Period.of(day, last_day, zone)
    except ValueError as error:
        raise typer.BadParameter(str(error)) from error
