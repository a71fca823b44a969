"""``orderbook history``: write the history of a group into a database, and answer the queries of its nodes."""

from __future__ import annotations

import re
from functools import partial
from pathlib import Path
from typing import Annotated

import typer
import uvloop

from orderbook.cli.framework.connection import DEFAULT_NODES, EXIT_REJECTED, Nodes, parse_nodes, used_credentials
from orderbook.protocol import patterns
from orderbook.protocol.candles import DAY
from orderbook.server.credentials import CredentialError, CredentialFiles
from raftgroup.lowlevel.archive import Bucket

MIN_MEGABYTES = 50  # the free part of a smaller file can be too small for a batch of entries

DatabaseName = Annotated[
    str,
    typer.Option(envvar="ORDERBOOK_DATABASE", metavar="FILE|URL", help="SQLite file, or postgresql://USER@HOST/NAME."),
]
ArchiveCredentials = Annotated[
    list[Path] | None,
    typer.Option(
        envvar="ORDERBOOK_ARCHIVE__CREDENTIALS",
        metavar="DIR",
        help="As for a node. Repeat it if the archives of earlier groups need others.",
    ),
]
SkipArchive = Annotated[
    list[str] | None,
    typer.Option(
        envvar="ORDERBOOK_SKIP_ARCHIVE", metavar="URL", help="Accept a gap instead of waiting for this archive."
    ),
]
RetentionDays = Annotated[
    int,
    typer.Option(
        envvar="ORDERBOOK_RETENTION_DAYS", min=0, max=36_500, help="Delete older trades and finished orders; 0: never."
    ),
]
DatabaseMegabytes = Annotated[
    int,
    typer.Option(
        envvar="ORDERBOOK_DATABASE_MEGABYTES",
        min=0,
        max=1_000_000,
        help="Limit of a SQLite file, for test markets. The oldest trades and finished orders make room; 0: no limit.",
    ),
]


def history(
    database: DatabaseName = "history.sqlite",
    archive_credentials: ArchiveCredentials = None,
    skip_archive: SkipArchive = None,
    retention_days: RetentionDays = 0,
    database_megabytes: DatabaseMegabytes = 0,
    host: Annotated[str, typer.Option(help="Address to listen on; * for all.")] = "127.0.0.1",
    port: Annotated[int, typer.Option(help="Port for the queries of nodes.", min=0, max=65535)] = 7480,
    probe_port: Annotated[int, typer.Option(help="Port for probes and metrics.", min=0, max=65535)] = 9465,
    tls_certificate: Annotated[
        Path | None, typer.Option(envvar="ORDERBOOK_TLS__CERTIFICATE", help="Certificate for the host in history.url.")
    ] = None,
    tls_key: Annotated[Path | None, typer.Option(envvar="ORDERBOOK_TLS__KEY", help="Its private key.")] = None,
    node: Nodes = DEFAULT_NODES,
) -> None:
    """Write trades, orders, candles and transfers into a database.

    It needs a token with the role auditor. Nodes with its address in history.url serve /v1/history. It reads
    older entries from the archives that the group names.

    Exit codes: 0 stopped, 1 failed, 2 invalid arguments.

    Example: orderbook history --database history.sqlite
    """
    # Importing SQLAlchemy would delay the help of all commands.
    from orderbook.addons.history.archives import Archives
    from orderbook.addons.history.database import Database, DatabaseError
    from orderbook.addons.history.process import HistorySetup, run

    if (tls_certificate is None) != (tls_key is None):
        raise typer.BadParameter("--tls-certificate and --tls-key must be set together")
    if 0 < database_megabytes < MIN_MEGABYTES:
        raise typer.BadParameter(f"--database-megabytes must be 0 or at least {MIN_MEGABYTES}")
    nodes, tls = parse_nodes(node), CredentialFiles(client_certificate=tls_certificate, client_key=tls_key)
    stores = [partial(_bucket, directory) for directory in archive_credentials or (None,)]
    archives = Archives(stores, [_archive_url(url) for url in skip_archive or ()])
    try:
        parts = nodes, used_credentials(), Database(database, database_megabytes * 1_000_000), archives, tls
        setup = HistorySetup(*parts, host, port, probe_port, retention_days * DAY)
        succeeded = uvloop.run(run(setup))
    except (CredentialError, DatabaseError) as error:
        raise typer.BadParameter(str(error)) from error
    except OSError as error:
        raise typer.BadParameter(f"can't listen on ports {port} and {probe_port} of {host}: {error}") from error
    raise typer.Exit(0 if succeeded else EXIT_REJECTED)


def _archive_url(url: str) -> str:
    if not re.fullmatch(patterns.ARCHIVE, url):
        raise typer.BadParameter(f"--skip-archive: {patterns.MEANINGS[patterns.ARCHIVE]}, not {url!r}")
    return url.rstrip("/")


def _bucket(credentials: Path | None, url: str) -> Bucket:
    from raftgroup.archive.object_store import ObjectStoreBucket

    return ObjectStoreBucket(url, credentials)
