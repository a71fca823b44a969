"""``kubectl orderbook open-account``: ``orderbook open-account`` with the keys and the addresses of a group."""

from __future__ import annotations

import asyncio
import time
from typing import Annotated

import typer

from orderbook.cli.framework.connection import EXIT_USAGE, Timeout, use_credentials
from orderbook.cli.venue import api_keys
from orderbook.cli.venue.open_account import (
    Existing,
    GatewayAccess,
    GatewayUrl,
    NodeAccess,
    NodesUrl,
    certificates_in,
    open_with,
)
from orderbook.cli.venue.tokens import parse_duration
from orderbook_operator.addons.workload import connection
from orderbook_operator.api import names
from orderbook_operator.api.resource import OrderBookGroup
from orderbook_operator.plugin.api_keys import KeySecret
from orderbook_operator.plugin.endpoints import GroupAccess, find_access, open_endpoints, read_secret, token_factory
from orderbook_operator.plugin.kubernetes import CommandError, Kubernetes, open_kubernetes, reports_errors
from orderbook_operator.plugin.options import SUBJECT, AsJson, Context, GroupName, Location, Login, Namespace


@reports_errors
def open_account(
    group: GroupName,
    trader: api_keys.Trader,
    gateway_url: GatewayUrl = None,
    label: api_keys.Label = "",
    right: api_keys.Rights = None,
    expires: api_keys.Expires = None,
    allow: api_keys.Addresses = None,
    public_key: api_keys.PublicKey = None,
    ttl: Annotated[str | None, typer.Option(metavar="DURATION", help="Create a token with this lifetime.")] = None,
    nodes_url: NodesUrl = None,
    existing: Existing = False,
    namespace: Namespace = None,
    context: Context = None,
    timeout: Timeout = 15.0,
    as_json: AsJson = False,
) -> None:
    """Open an account, and print a shell script with all that its trader needs.

    If the group has a gateway, the trader gets an API key, and with --ttl also a token. Otherwise the trader gets a
    token, by default for an hour. The script contains the secrets; its default URLs work inside the cluster.

    Exit codes: 0 done, 1 rejected or the account exists, 2 invalid arguments, 3 unavailable, 4 outcome unknown.

    Example: kubectl orderbook open-account eth alice --gateway-url https://example.com:8480 > alice.sh
    """
    location, login = Location(namespace, context), Login(SUBJECT, "admin")

    async def prepare() -> tuple[GroupAccess, NodeAccess | None, GatewayAccess | None]:
        async with open_kubernetes(location) as kubernetes:
            found, nodes, gateway = await find_access(kubernetes, group, login), None, None
            resource = found.resource
            if (wanted := resource.spec.gateway) is not None:
                key = api_keys.new_key(trader, label, right, expires, allow, public_key)
                host = names.service_host(names.addon(group, names.GATEWAY), resource.namespace)
                scheme = "https" if wanted.tls_secret or resource.spec.tls.auto else "http"
                url = gateway_url or f"{scheme}://{host}:{names.ADDON_PORTS[names.GATEWAY]}"
                ca = await _authorities(kubernetes, resource, wanted.tls_secret)
                gateway = GatewayAccess(url, ca, key, KeySecret(location, group))
            elif any((gateway_url, label, right, expires, allow, public_key)):
                raise CommandError(f"{group} has no gateway, so the options of an API key do not apply", EXIT_USAGE)
            if ttl or gateway is None:
                nodes = await _node_access(kubernetes, resource, trader, ttl or "1h", nodes_url)
            return found, nodes, gateway

    found, nodes, gateway = asyncio.run(prepare())
    with open_endpoints(found, login) as endpoints:
        use_credentials(endpoints.credentials)
        open_with(trader, nodes, gateway, existing, ",".join(endpoints.addresses), timeout, as_json)


async def _node_access(
    kubernetes: Kubernetes, group: OrderBookGroup, trader: str, ttl: str, url: str | None
) -> NodeAccess:
    try:
        lifetime = parse_duration(ttl, "--ttl")
    except ValueError as error:
        raise CommandError(str(error), EXIT_USAGE) from error
    token, inside = None, connection(group)
    if group.spec.auth.mode == "tokens":
        authority = await read_secret(kubernetes, names.authority_secret(group.name), "an administrator")
        token = token_factory(authority, trader, "trader", group)(lifetime, time.time())
    name = inside.get("SERVER_NAME")
    if url and group.spec.tls.auto and not group.spec.tls.secret:  # the certificate has only the names in the cluster
        name = names.service_host(names.client_service(group.name), group.namespace)
    return NodeAccess(url or inside["NODES"], await _authorities(kubernetes, group, group.spec.tls.secret), name, token)


async def _authorities(kubernetes: Kubernetes, group: OrderBookGroup, own_secret: str | None) -> str:
    """Return the CA of a port. The Secret of a certificate from a public CA has none."""
    if own_secret is None and not group.spec.tls.auto:
        return ""
    secret = await read_secret(kubernetes, own_secret or names.credentials_secret(group.name), "an administrator")
    return certificates_in(secret.data.get(names.TRUST, b""))
