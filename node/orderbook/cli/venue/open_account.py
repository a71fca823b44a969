"""``orderbook open-account``: an account, its credentials, and a shell script that gives them to the trader."""

from __future__ import annotations

import re
import shlex
from collections.abc import Iterator
from pathlib import Path
from typing import Annotated, NamedTuple

import typer

from orderbook.addons.gateway.keys import ApiKey
from orderbook.cli.framework.connection import (
    DEFAULT_NODES,
    AsJson,
    Nodes,
    Timeout,
    fail,
    parse_nodes,
    run,
    use_credentials,
    used_credentials,
)
from orderbook.cli.framework.output import make_output_optional
from orderbook.cli.framework.tables import print_json
from orderbook.cli.venue import api_keys
from orderbook.cli.venue.key_file import KeyStore
from orderbook.cli.venue.tokens import new_token
from orderbook.client.credentials import ClientCredentials
from orderbook.client.errors import ApiRejected

Existing = Annotated[bool, typer.Option("--existing", help="Create credentials even if the account exists.")]
GatewayUrl = Annotated[str | None, typer.Option(metavar="URL", help="Where the trader reaches the gateway.")]
NodesUrl = Annotated[str | None, typer.Option(metavar="URL,...", help="Where the trader reaches the nodes.")]

_SIGN = """q=timestamp=$(date +%s)000; s=$(printf %s $q | openssl dgst -sha256 -hmac "$API_SECRET" -r | cut -c-64)"""


class NodeAccess(NamedTuple):
    """What a trader needs for the API of the nodes. ``ca`` is in PEM, or empty."""

    url: str
    ca: str
    server_name: str | None
    token: str | None


class GatewayAccess(NamedTuple):
    """What a trader needs for the gateway, and the store that does not have the key yet."""

    url: str
    ca: str
    key: ApiKey
    keys: KeyStore


def open_account(
    context: typer.Context,
    trader: api_keys.Trader,
    keys: Annotated[KeyStore | None, api_keys.KEYS_OPTION] = None,
    gateway_url: GatewayUrl = None,
    label: api_keys.Label = "",
    right: api_keys.Rights = None,
    expires: api_keys.Expires = None,
    allow: api_keys.Addresses = None,
    public_key: api_keys.PublicKey = None,
    signing_key: Annotated[Path | None, typer.Option(help="Private key (PEM) that signs a token.")] = None,
    ttl: Annotated[str | None, typer.Option(metavar="DURATION", help="Lifetime of the token; by default 1h.")] = None,
    audience: Annotated[str, typer.Option(help="The nodes' setting auth.audience.")] = "orderbook",
    nodes_url: NodesUrl = None,
    existing: Existing = False,
    node: Nodes = DEFAULT_NODES,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """Open an account, and print a shell script with all that its trader needs.

    With --keys and --gateway-url the trader gets an API key, and with --signing-key a token for the nodes. The script
    contains the secrets, and the certificates of --ca.

    Exit codes: 0 done, 1 rejected or the account exists, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: orderbook open-account alice --keys keys.jsonl --gateway-url https://example.com:8480 > alice.sh
    """
    own, gateway, nodes = used_credentials(), None, None
    ca = certificates_in(own.authorities)
    if keys is not None and gateway_url:
        key = api_keys.new_key(trader, label, right, expires, allow, public_key)
        gateway = GatewayAccess(gateway_url, ca, key, keys)
    elif any((_is_typed(context, "keys"), gateway_url, label, right, expires, allow, public_key)):
        raise typer.BadParameter("an API key needs both --keys and --gateway-url")
    if ttl and not signing_key:
        raise typer.BadParameter("--ttl needs --signing-key")
    if signing_key or gateway is None:
        token = new_token(signing_key, trader, "trader", ttl, audience) if signing_key else None
        nodes = NodeAccess(nodes_url or ",".join(parse_nodes(node)), ca, own.server_name, token)
    open_with(trader, nodes, gateway, existing, node, timeout, as_json)


def _is_typed(context: typer.Context, option: str) -> bool:
    """Return whether an option is on the command line, and not from its variable."""
    source = context.get_parameter_source(option)
    return source is not None and source.name == "COMMANDLINE"


def open_with(
    trader: str,
    nodes: NodeAccess | None,
    gateway: GatewayAccess | None,
    existing: bool,
    node: str,
    timeout: float,
    as_json: bool,
) -> None:
    """Open the account at ``node``, store the API key, and print the result.

    A known name is rejected unless ``existing`` is set, because the credentials would open another person's account.
    """
    if gateway is not None and not gateway.url.startswith(("http://", "https://")):
        raise typer.BadParameter(f"--gateway-url must begin with https:// or http://, not {gateway.url!r}")
    if nodes is not None and nodes.token:  # the nodes must accept it before anything changes
        own = used_credentials()
        use_credentials(ClientCredentials(nodes.token, tls=own.tls, server_name=own.server_name))
        run(node, lambda client: client.pairs(), timeout=timeout, as_json=as_json)
        use_credentials(own)
    if gateway is not None and not existing:  # another person's key would open the new account
        api_keys.require_no_keys(gateway.keys, trader)
    if not run(node, lambda client: client.open_account(trader), timeout=timeout, as_json=as_json) and not existing:
        message = f"{trader!r} already has an account; to create more credentials for it, add --existing"
        fail(ApiRejected(409, {"code": "account_exists", "message": message}), as_json=as_json)
    typer.echo(f"the account of {trader!r} is open", err=True)
    make_output_optional(False)  # the output is the purpose of this command
    if gateway is not None:
        try:
            api_keys.store_key(gateway.keys, gateway.key)
        except Exception:
            typer.echo("storing its API key failed; correct this, and repeat the command with --existing", err=True)
            raise
    if as_json:
        key = gateway and {"url": gateway.url, "ca": gateway.ca} | api_keys.with_secrets(gateway.key)
        print_json({"trader": trader, "nodes": nodes and nodes._asdict(), "gateway": key})
    else:
        lines = [*(_for_nodes(trader, nodes) if nodes else ()), *(_for_gateway(gateway) if gateway else ())]
        typer.echo("\n".join([f"# Access to the account of {trader!r}. Keep it secret; load it with: . FILE", *lines]))


def certificates_in(pem: bytes) -> str:
    """Return only the certificates, because a PEM file can also have a private key."""
    return b"\n".join(re.findall(rb"-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----", pem)).decode()


def _for_nodes(trader: str, nodes: NodeAccess) -> Iterator[str]:
    variables = {"NODES": nodes.url, "SERVER_NAME": nodes.server_name, "TOKEN": nodes.token}
    if nodes.token:
        yield "unset ORDERBOOK_TOKEN_FILE"  # the two variables exclude each other
    yield from (f"export ORDERBOOK_{name}={shlex.quote(value)}" for name, value in variables.items() if value)
    if nodes.ca:
        yield _write_certificates("ORDERBOOK_CA", "nodes-ca.crt", nodes.ca)
    yield f"orderbook balances --trader={shlex.quote(trader)}"


def _for_gateway(gateway: GatewayAccess) -> Iterator[str]:
    yield f"export API_URL={shlex.quote(gateway.url.rstrip('/'))}"
    yield api_keys.export_line(gateway.key)
    curl = r"curl -sS -w '\n'"
    if gateway.ca and gateway.url.startswith("https:"):
        yield _write_certificates("API_CA", "gateway-ca.crt", gateway.ca)
        curl += ' --cacert "$API_CA"'
    if gateway.key.secret and "read" in gateway.key.rights:
        yield _SIGN
        yield f'{curl} -H "X-MBX-APIKEY: $API_KEY" "$API_URL/api/v3/account?$q&signature=$s"'
    else:
        yield f'{curl} "$API_URL/api/v3/time"'


def _write_certificates(variable: str, file: str, pem: str) -> str:
    return f'export {variable}="$PWD/{file}"\necho {shlex.quote(pem)} > "${variable}"'
