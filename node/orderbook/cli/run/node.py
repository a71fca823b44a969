"""``orderbook node``: one node of a group."""

from __future__ import annotations

from pathlib import Path
from typing import Annotated, Literal

import typer

from orderbook.cli.framework.program import importing
from orderbook.server.configuration import ConfigurationError, load

PairsOption = Annotated[
    list[str] | None,
    typer.Option(
        metavar="BASE/QUOTE",
        help="Trading pair with its settings, as in ETH/USDC:tick=0.01:lot=0.001:taker_fee=0.1%; repeatable. Only "
        "`orderbook local` has a default of 1 for tick and lot.",
    ),
]
AccountsOption = Annotated[
    Literal["none", "spot"] | None, typer.Option(help="spot: orders need funds. Fixed when the group is created.")
]
AssetsOption = Annotated[
    list[str] | None, typer.Option(metavar="NAME:DECIMALS", help="Asset with other than 8 decimals; repeatable.")
]


def node(
    config: Annotated[Path | None, typer.Option("--config", help="Configuration file (TOML).")] = None,
    name: Annotated[str | None, typer.Option(help="Name of this node, which must not change.")] = None,
    data: Annotated[Path | None, typer.Option(metavar="DIR", help="Directory for its log and snapshots.")] = None,
    key: Annotated[
        str | None, typer.Option(help="Key of the group. Other users see it here; prefer ORDERBOOK_KEY or --key-file.")
    ] = None,
    key_file: Annotated[Path | None, typer.Option(help="File with the key of the group.")] = None,
    network: Annotated[
        str | None, typer.Option(metavar="NAME", help="Name of the network. Nodes of other networks are rejected.")
    ] = None,
    initial_size: Annotated[int | None, typer.Option(help="Number of nodes that bootstrap the group.")] = None,
    pair: PairsOption = None,
    accounts: AccountsOption = None,
    asset: AssetsOption = None,
    host: Annotated[str | None, typer.Option(help="Address to listen on.")] = None,
    peer_port: Annotated[int | None, typer.Option(help="Port for other nodes; 0 selects a free one.")] = None,
    client_port: Annotated[int | None, typer.Option(help="Port for clients; 0 selects a free one.")] = None,
    probe_port: Annotated[
        int | None, typer.Option(help="Port for health checks and metrics; 0 selects a free one.")
    ] = None,
    peer: Annotated[
        list[str] | None,
        typer.Option(metavar="HOST:PORT", help="Another node, from which all are discovered; repeatable."),
    ] = None,
    tls: Annotated[
        str | None, typer.Option(metavar="mutual|none", help="mutual: TLS for nodes and clients; none: plain text.")
    ] = None,
    tls_certificate: Annotated[Path | None, typer.Option(help="Certificate chain of this node (PEM).")] = None,
    tls_key: Annotated[Path | None, typer.Option(help="Private key of the certificate (PEM).")] = None,
    tls_ca: Annotated[Path | None, typer.Option(help="CA certificates (PEM) that verify other nodes.")] = None,
    auth: Annotated[
        str | None,
        typer.Option(metavar="tokens|none", help="tokens: clients need a token; none: every client is an admin."),
    ] = None,
    auth_keys: Annotated[Path | None, typer.Option(help="Public keys (JWKS) that verify clients' tokens.")] = None,
    history_url: Annotated[str | None, typer.Option(metavar="URL", help="Address of orderbook history.")] = None,
    log: Annotated[str | None, typer.Option(metavar="auto|human|json", help="Log format.")] = None,
) -> None:
    """Run one node of a group.

    A setting is taken from its option, else from the environment (ORDERBOOK_NAME, ORDERBOOK_RAFT__TICK, ...), else from
    the configuration file. SIGTERM stops the node.

    Exit codes: 0 stopped, 1 other errors, 2 invalid configuration, 3 the data directory is in use, 4 the data directory
    is damaged, 5 the log was written by a newer version, 6 disk failure.

    Example: ORDERBOOK_KEY=a-secret-key orderbook node --name node-1 --data ./node-1 --initial-size 1 --auth none
    """
    flags = {
        "name": name,
        "data": data,
        "key": key,
        "key_file": key_file,
        "network": network,
        "initial_size": initial_size,
        "pairs": tuple(pair) if pair else None,
        "accounts": accounts,
        "assets": tuple(asset) if asset else None,
        "host": host,
        "peer_port": peer_port,
        "client_port": client_port,
        "probe_port": probe_port,
        "discovery.addresses": tuple(peer) if peer else None,
        "tls.mode": tls,
        "tls.certificate": tls_certificate,
        "tls.key": tls_key,
        "tls.ca": tls_ca,
        "auth.mode": auth,
        "auth.keys": auth_keys,
        "history.url": history_url,
        "log": log,
    }
    try:
        configuration = load(config, flags=flags)
    except ConfigurationError as error:
        typer.echo(f"Error: {error}", err=True)
        raise typer.Exit(2) from error
    with importing():
        from orderbook.server.node import run  # the rest of the command line starts faster without it

    raise typer.Exit(run(configuration))
