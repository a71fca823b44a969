"""``kubectl orderbook token``: create a token with the key of the group."""

from __future__ import annotations

import asyncio
import json
import time
from typing import Annotated

import typer

from orderbook.cli.framework.connection import EXIT_USAGE
from orderbook.cli.venue.tokens import RoleName, parse_duration
from orderbook_operator.api import names
from orderbook_operator.plugin.endpoints import read_secret, token_factory
from orderbook_operator.plugin.kubernetes import CommandError, open_kubernetes, reports_errors
from orderbook_operator.plugin.options import AsJson, Context, GroupName, Location, Namespace


@reports_errors
def token(
    group: GroupName,
    subject: Annotated[str, typer.Option(metavar="NAME", help="Name of the user or trader.")],
    role: Annotated[RoleName, typer.Option(help="Permissions.")] = RoleName.TRADER,
    ttl: Annotated[str, typer.Option(metavar="DURATION", help="Lifetime, such as 15m or 1h; at most 30d.")] = "1h",
    namespace: Namespace = None,
    context: Context = None,
    as_json: AsJson = False,
) -> None:
    """Create an access token for a client of a group.

    This command needs the right to get the Secret GROUP-authority. To end all tokens of a name, use admin revoke.

    Exit codes: 0 created, 1 not permitted, 2 invalid arguments, 3 the API server does not answer.

    Example: kubectl orderbook token eth --subject alice --role trader --ttl 1h
    """
    try:
        lifetime = parse_duration(ttl, "--ttl")
    except ValueError as error:
        raise CommandError(str(error), EXIT_USAGE) from error

    async def job() -> tuple[str, float]:
        async with open_kubernetes(Location(namespace, context)) as kubernetes:
            resource = await kubernetes.group(group)
            if resource.spec.auth.mode == "none":
                raise CommandError(f"{group} does not use tokens: its spec.auth.mode is none")
            name = names.authority_secret(group)
            authority = await read_secret(kubernetes, name, "a token from an administrator")
            now = time.time()
            return token_factory(authority, subject, role.value, resource)(lifetime, now), now + lifetime

    minted, expires = asyncio.run(job())
    typer.echo(json.dumps({"token": minted, "expires": int(expires)}) if as_json else minted)
