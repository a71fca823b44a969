"""Connect a command to a group: nodes, credentials, and the exit code if a request fails.

The exit codes are listed in ``cli/__init__.py``. A failure to print never changes them, see ``output.py``.
"""

from __future__ import annotations

import asyncio
import inspect
from collections.abc import Awaitable, Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from functools import wraps
from pathlib import Path
from typing import Annotated, Any, NoReturn, TypeVar
from urllib.parse import urlsplit

import typer

from orderbook.book import Command, CommandResult
from orderbook.cli.framework.output import EXIT_OUTCOME_UNKNOWN, make_output_optional
from orderbook.cli.framework.tables import print_json
from orderbook.client.async_client import AsyncClient
from orderbook.client.backend import Document, Result
from orderbook.client.credentials import ANONYMOUS, ClientCredentials
from orderbook.client.errors import (
    ApiRejected,
    CommandRejected,
    GroupError,
    OutcomeUnknown,
    RequestRejected,
    Unavailable,
)
from orderbook.client.transport.addresses import LOCAL_NODES, node_urls
from orderbook.protocol.patterns import LOOPBACK

EXIT_REJECTED = 1
EXIT_USAGE = 2
EXIT_UNAVAILABLE = 3
DEFAULT_NODES = LOCAL_NODES

T = TypeVar("T")

Nodes = Annotated[
    str,
    typer.Option(
        "--node", envvar="ORDERBOOK_NODES", metavar="URL,...", help="Nodes of the group; one that answers is enough."
    ),
]
AsJson = Annotated[bool, typer.Option("--json", help="Print JSON.")]
Timeout = Annotated[float, typer.Option(help="Give up after this time without an answer.", min=0.0)]
Authorities = Annotated[
    Path | None, typer.Option(envvar="ORDERBOOK_CA", help="CA certificates (PEM) that verify the nodes.")
]
ServerName = Annotated[
    str | None,
    typer.Option(
        envvar="ORDERBOOK_SERVER_NAME",
        metavar="HOST",
        help="Host name in the nodes' certificates, if their URLs have another one (as with a port-forward).",
    ),
]
_CREDENTIAL_OPTIONS: dict[str, Any] = {
    "token": Annotated[str | None, typer.Option(envvar="ORDERBOOK_TOKEN", help="Access token (JWT).")],
    "token_file": Annotated[
        Path | None,
        typer.Option(envvar="ORDERBOOK_TOKEN_FILE", help="File with the access token; read again if it changes."),
    ],
    "ca": Authorities,
    "server_name": ServerName,
}
_credentials: ContextVar[ClientCredentials] = ContextVar("credentials", default=ANONYMOUS)


class _CommandClient(AsyncClient):
    """The client of one command. After its first change, a failure to print no longer ends the command."""

    may_have_changed = False  # whether a change was executed, or its outcome is unknown

    async def request(self, method: str, *arguments: Any, **options: Any) -> Document:
        if method == "GET":
            return await super().request(method, *arguments, **options)
        with self._changing():
            return await super().request(method, *arguments, **options)

    async def execute(self, command: Command, *, key: str | None = None) -> CommandResult[int]:
        with self._changing():
            return await super().execute(command, key=key)

    async def _run(
        self, command: Command | Callable[[], Awaitable[Command]], key: str | None, pair: str = ""
    ) -> Result:
        with self._changing():
            return await super()._run(command, key, pair)

    async def _run_with_new_key(self, command: Command, advice: str = "") -> Result:
        with self._changing():
            return await super()._run_with_new_key(command, advice)

    @contextmanager
    def _changing(self) -> Iterator[None]:
        make_output_optional()
        before, self.may_have_changed = self.may_have_changed, True
        try:
            yield
        except (RequestRejected, Unavailable, ValueError):
            self.may_have_changed = before
            raise


def parse_nodes(nodes: str, *, mints_tokens: bool = False) -> list[str]:
    """Return the URLs in a comma-separated list. Raises typer.BadParameter."""
    try:
        addresses = node_urls(nodes, _credentials.get())
    except ValueError as error:
        raise typer.BadParameter(str(error)) from error
    if mints_tokens or _credentials.get().has_token:
        for address in addresses:
            if address.startswith("http://") and urlsplit(address).hostname not in LOOPBACK:
                raise typer.BadParameter(f"a token is only sent over https:// or to this machine, not to {address}")
    return addresses


def with_credentials(command: Callable[..., Any]) -> Callable[..., Any]:
    """Add the options for credentials to ``command``. ``connect`` uses their values."""
    signature = inspect.signature(command, eval_str=True)

    @wraps(command)
    def called(**values: Any) -> Any:
        token, token_file, ca, server_name = (values.pop(name) for name in _CREDENTIAL_OPTIONS)
        try:
            use_credentials(ClientCredentials(token, token_file, server_name=server_name, ca=ca))
        except ValueError as error:
            raise typer.BadParameter(str(error)) from error
        return command(**values)

    more = [
        inspect.Parameter(name, inspect.Parameter.KEYWORD_ONLY, default=None, annotation=annotation)
        for name, annotation in _CREDENTIAL_OPTIONS.items()
    ]
    called.__signature__ = signature.replace(parameters=[*signature.parameters.values(), *more])  # type: ignore[attr-defined]
    called.__annotations__ = {**{p.name: p.annotation for p in signature.parameters.values()}, **_CREDENTIAL_OPTIONS}
    return called


def use_credentials(credentials: ClientCredentials) -> None:
    """Set the credentials of all later connections of this command."""
    _credentials.set(credentials)


def used_credentials() -> ClientCredentials:
    return _credentials.get()


async def connect(addresses: list[str], job: Callable[[AsyncClient], Awaitable[T]], **options: Any) -> T:
    """Run ``job`` with a client for these nodes. ``options`` are those of ``AsyncClient``.

    Raises typer.BadParameter if the client rejects an argument, and OutcomeUnknown if ``job`` fails after one of its
    changes was executed.
    """
    async with _CommandClient(addresses, credentials=_credentials.get(), **options) as client:
        try:
            return await job(client)
        except (RequestRejected, Unavailable, typer.BadParameter, ValueError) as error:
            if isinstance(error, ValueError) and type(error) is not ValueError:
                raise  # not about an argument: for example, an answer has an unknown format
            if client.may_have_changed:
                raise OutcomeUnknown(f"only a part was executed; then: {error}") from error
            if isinstance(error, ValueError):
                raise typer.BadParameter(str(error)) from error
            raise


def run(nodes: str, job: Callable[[AsyncClient], Awaitable[T]], *, as_json: bool = False, **options: Any) -> T:
    """Run ``job`` as ``connect`` does. If a request fails, print the error and exit with its code."""
    try:
        return asyncio.run(connect(parse_nodes(nodes), job, **options))
    except GroupError as error:
        fail(error, as_json=as_json)
    except UnicodeEncodeError as error:
        raise typer.BadParameter(f"not valid UTF-8: {error.object!a:.80}") from error


def fail(error: GroupError, *, as_json: bool = False) -> NoReturn:
    """Print an error and exit with its code. ``as_json`` prints to standard output, otherwise to standard error."""
    code = exit_code_of(error)
    make_output_optional()
    if as_json:
        print_json({"error": _document(error)})
    else:
        prefix = "rejected: " if isinstance(error, CommandRejected) else _PREFIXES[code]
        typer.echo(f"Error: {prefix}{error}", err=True)
    raise typer.Exit(code) from error


def exit_code_of(error: GroupError) -> int:
    if isinstance(error, Unavailable):
        return EXIT_UNAVAILABLE
    return EXIT_OUTCOME_UNKNOWN if isinstance(error, OutcomeUnknown) else EXIT_REJECTED


_PREFIXES = {EXIT_REJECTED: "", EXIT_UNAVAILABLE: "unavailable: ", EXIT_OUTCOME_UNKNOWN: "outcome unknown: "}
_API_CODES = {EXIT_REJECTED: "rejected", EXIT_UNAVAILABLE: "unavailable", EXIT_OUTCOME_UNKNOWN: "outcome_unknown"}


def _document(error: GroupError) -> dict[str, Any]:
    """Return the error as the API of a node does."""
    if isinstance(error, ApiRejected):
        return error.document
    code = _API_CODES[exit_code_of(error)]
    events = {"events": error.result.events} if isinstance(error, CommandRejected) else {}
    return {"code": code, "message": str(error), "reason": getattr(error, "reason", "")} | events
