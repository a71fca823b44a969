"""``kubectl orderbook connect``: keep a connection to a group open for other programs."""

from __future__ import annotations

import os
import shlex
import signal
import subprocess
import tempfile
import threading
from contextlib import suppress
from pathlib import Path
from typing import Annotated

import typer

from orderbook.cli.framework.connection import EXIT_USAGE
from orderbook.cli.venue.tokens import RoleName
from orderbook.private_file import write_private
from orderbook_operator.plugin.endpoints import TOKEN_SECONDS, Endpoints, group_endpoints
from orderbook_operator.plugin.kubernetes import CommandError, reports_errors
from orderbook_operator.plugin.options import SUBJECT, Context, GroupName, Location, Login, Namespace

RENEWED_SECONDS = TOKEN_SECONDS / 4


@reports_errors
def connect(
    group: GroupName,
    command: Annotated[
        list[str] | None, typer.Argument(help="Run this command and exit; by default wait for Ctrl-C.")
    ] = None,
    subject: Annotated[str, typer.Option(metavar="NAME", help="Name of the user or trader.")] = SUBJECT,
    role: Annotated[RoleName, typer.Option(help="Permissions.")] = RoleName.OBSERVER,
    namespace: Namespace = None,
    context: Context = None,
) -> None:
    """Forward the ports of a group, and print the environment for orderbook.

    With these variables, every command of orderbook uses this group. The token is renewed before it expires, and all
    temporary files are deleted at the end.

    Exit codes: 0 done, 1 not permitted, 2 invalid arguments, 3 unavailable; or the exit code of COMMAND.

    Example: kubectl orderbook connect eth --role admin -- orderbook load-test --seconds 30
    """
    login = Login(subject, role.value)
    with (
        group_endpoints(Location(namespace, context), group, login, all_pods=True) as endpoints,
        tempfile.TemporaryDirectory() as directory,
    ):
        variables = write(endpoints, Path(directory))
        ended = threading.Event()
        renewing = threading.Thread(target=_renew, args=(endpoints, Path(directory), ended), daemon=True)
        renewing.start()
        try:
            code = _run(command, variables) if command else _wait(variables)
        finally:
            ended.set()
            renewing.join()
    raise typer.Exit(code)


def write(endpoints: Endpoints, directory: Path) -> dict[str, str]:
    """Write CA certificates and token to files, and return the environment variables that name them."""
    variables = {"ORDERBOOK_NODES": ",".join(endpoints.addresses)}
    if endpoints.found.trust.pem:
        authorities = directory / "ca.crt"
        authorities.write_text(endpoints.found.trust.pem)
        variables["ORDERBOOK_CA"] = str(authorities)
        if endpoints.credentials.server_name is not None:
            variables["ORDERBOOK_SERVER_NAME"] = endpoints.credentials.server_name
    if endpoints.found.mint is not None:
        variables["ORDERBOOK_TOKEN_FILE"] = str(_write_token(endpoints.found.mint(), directory))
    return variables


def _write_token(token: str, directory: Path) -> Path:
    """Write the token. The file is replaced atomically."""
    file, new = directory / "token", directory / "token.new"
    write_private(new, token + "\n")
    return new.replace(file)


def _renew(endpoints: Endpoints, directory: Path, ended: threading.Event) -> None:
    mint = endpoints.found.mint
    while mint is not None and not ended.wait(RENEWED_SECONDS):
        _write_token(mint(), directory)


def _wait(variables: dict[str, str]) -> int:
    for name, value in variables.items():
        typer.echo(f"export {name}={shlex.quote(value)}")
    typer.echo("run these lines in another terminal; press Ctrl-C to close the connection", err=True)
    with suppress(KeyboardInterrupt):
        signal.pause()
    return 0


def _run(command: list[str], variables: dict[str, str]) -> int:
    try:
        process = subprocess.Popen(command, env={**os.environ, **variables})
    except OSError as error:
        raise CommandError(f"{command[0]}: {error.strerror}", EXIT_USAGE) from error
    try:
        while True:
            try:
                return process.wait()
            except KeyboardInterrupt:  # the command receives it as well, and handles it
                continue
    finally:
        if process.poll() is None:
            process.terminate()
            process.wait()
