"""``orderbook history``: write the history of a group into a database, and answer the queries of its nodes."""

from __future__ import annotations

import os
import re
from pathlib import Path
from typing import Annotated

import typer
import uvloop

from orderbook.cli.connection import DEFAULT_NODES, EXIT_REJECTED, Nodes, parse_nodes, used_credentials
from orderbook.protocol import patterns
from orderbook.server.credentials import CredentialError, CredentialFiles
from raftgroup.archive.bucket import Bucket

DatabaseName = Annotated[
    str,
    typer.Option(envvar="ORDERBOOK_DATABASE", metavar="FILE|URL", help="SQLite file, or postgresql://USER@HOST/NAME."),
]
KeyFile = Annotated[
    Path | None, typer.Option(envvar="ORDERBOOK_KEY_FILE", help="File with the group's key, instead of ORDERBOOK_KEY.")
]
Archive = Annotated[
    str | None, typer.Option(envvar="ORDERBOOK_ARCHIVE__URL", metavar="URL", help="Archive to catch up from.")
]
ArchiveCredentials = Annotated[
    Path | None, typer.Option(envvar="ORDERBOOK_ARCHIVE__CREDENTIALS", metavar="DIR", help="As for a node.")
]


def history(
    database: DatabaseName = "history.sqlite",
    key_file: KeyFile = None,
    archive: Archive = None,
    archive_credentials: ArchiveCredentials = None,
    host: Annotated[str, typer.Option(help="Address to listen on; * for all.")] = "127.0.0.1",
    port: Annotated[int, typer.Option(help="Port for the queries of nodes.", min=0, max=65535)] = 7480,
    probe_port: Annotated[int, typer.Option(help="Port for probes and metrics.", min=0, max=65535)] = 9465,
    tls_certificate: Annotated[
        Path | None, typer.Option(envvar="ORDERBOOK_TLS__CERTIFICATE", help="Certificate of a peer, for mutual TLS.")
    ] = None,
    tls_key: Annotated[Path | None, typer.Option(envvar="ORDERBOOK_TLS__KEY", help="Its private key.")] = None,
    tls_ca: Annotated[Path | None, typer.Option(envvar="ORDERBOOK_TLS__CA", help="CA certificates of peers.")] = None,
    node: Nodes = DEFAULT_NODES,
) -> None:
    """Write trades, orders and candles into a database.

    It needs the group's key and the role admin. Nodes with its address in history.url serve /v1/history.

    Exit codes: 0 stopped, 1 failed, 2 invalid arguments.

    Example: ORDERBOOK_KEY=secret-of-the-group orderbook history --database history.sqlite
    """
    # Importing SQLAlchemy would delay the help of all commands.
    from orderbook.addons.history.database import Database, DatabaseError
    from orderbook.addons.history.process import HistorySetup, run

    tls = CredentialFiles(tls_certificate, tls_key, tls_ca)
    if any(tls) and not (tls_certificate and tls_key and tls_ca):
        raise typer.BadParameter("--tls-certificate, --tls-key and --tls-ca must be set together")
    nodes, key, bucket = parse_nodes(node), _group_key(key_file), _bucket(archive, archive_credentials)
    try:
        setup = HistorySetup(nodes, used_credentials(), Database(database), bucket, key, tls, host, port, probe_port)
        succeeded = uvloop.run(run(setup))
    except (CredentialError, DatabaseError) as error:
        raise typer.BadParameter(str(error)) from error
    except OSError as error:
        raise typer.BadParameter(f"can't listen on ports {port} and {probe_port} of {host}: {error}") from error
    raise typer.Exit(0 if succeeded else EXIT_REJECTED)


def _group_key(file: Path | None) -> str:
    try:
        key = (os.environ.get("ORDERBOOK_KEY", "") if file is None else file.read_text()).strip()
    except (OSError, UnicodeDecodeError) as error:
        raise typer.BadParameter(f"can't read --key-file: {error}") from error
    if not key:
        raise typer.BadParameter("the group's key is missing: set ORDERBOOK_KEY or --key-file")
    return key


def _bucket(url: str | None, credentials: Path | None) -> Bucket | None:
    if url is None:
        return None
    if not re.fullmatch(patterns.ARCHIVE, url):
        raise typer.BadParameter(f"--archive: {patterns.MEANINGS[patterns.ARCHIVE]}, not {url!r}")
    from raftgroup.archive.object_store import ObjectStoreBucket

    return ObjectStoreBucket(url, credentials)
