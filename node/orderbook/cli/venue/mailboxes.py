"""``orderbook admin mailboxes``."""

from __future__ import annotations

from typing import Annotated

import typer

from orderbook.book import MailboxView
from orderbook.cli.framework.connection import DEFAULT_NODES, AsJson, Nodes, Timeout, run
from orderbook.cli.framework.tables import PlainTable, print_json, print_result, printable, show


def mailboxes(
    trader: Annotated[str, typer.Argument(help="Only the mailboxes of this trader.", show_default=False)] = "",
    drop: Annotated[
        str | None, typer.Option(metavar="NAME", help="Remove this mailbox of the trader. It must not be attached.")
    ] = None,
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """List the mailboxes, which keep the numbers and messages of FIX sessions, or drop one.

    A mailbox has the name of its session's SenderCompID. Drop it when the session is no longer used: its unsent
    messages are lost, and a later Logon begins at the number 1.

    Exit codes: 0 done, 1 rejected, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook admin mailboxes bob --drop DESK1
    """
    if drop is None:
        _print(run(node, lambda client: client.mailboxes(trader), timeout=timeout, as_json=as_json), as_json)
    elif not trader:
        raise typer.BadParameter("--drop needs the trader of the mailbox")
    else:
        run(node, lambda client: client.drop_mailbox(drop, trader), timeout=timeout, as_json=as_json)
        print_result({"trader": trader, "dropped": drop}, printable(f"dropped the mailbox {drop} of {trader}"), as_json)


def _print(views: list[MailboxView], as_json: bool) -> None:
    if as_json:
        print_json({"mailboxes": [view._asdict() for view in views]})
        return
    table = PlainTable("trader", "name", "state", "next in", "next out", "sent", "kept from", "bytes")
    for view in views:
        state = "attached" if view.is_attached else "needs a reset" if view.needs_reset else "free"
        kept = (view.first, view.bytes) if view.with_reports else ("", "")
        table.add_row(view.trader, view.name, state, *map(str, (view.next_in, view.next_out, view.sent, *kept)))
    show(table)
