"""The parts of the spec about add-ons: the gateways and the history, which run in Deployments beside the nodes."""

from __future__ import annotations

from typing import Annotated

from pydantic import Field

from orderbook_operator.api.archive_settings import ArchiveUrl
from orderbook_operator.api.model import ATOMIC_LIST, Model, Rule
from orderbook_operator.api.network_settings import OWN_NAMESPACE, Cidr, Peers, Service
from orderbook_operator.api.pod_settings import ObjectName, Resources
from orderbook_operator.api.scalars import Quantity, QuantityFrom, TextLike

Replicas = Annotated[int, Field(ge=1, le=64)]
RateLimit = Annotated[int, Field(ge=1, le=1_000_000_000)]
CompId = Annotated[str, TextLike(r"^[-a-zA-Z0-9._]+$", 36, "must have only letters, digits, '-', '_' and '.'")]


class Gateway(Model):
    """What both gateways have in common."""

    keys_secret: ObjectName
    """Name of a Secret with the credentials in keys.jsonl and the label orderbook.dev/mountable=true. The command
    kubectl orderbook api-keys add creates it; until then, the gateway runs without keys. Changes of its content need no
    restart."""

    tls_secret: ObjectName | None = None
    """Name of a Secret of type kubernetes.io/tls with the label orderbook.dev/mountable=true. By default the group's CA
    issues the certificate, or with tls.auto: false there is none."""

    replicas: Replicas = 2
    """Number of pods."""

    service: Service = Service()
    """The Service of the gateway."""

    clients_from: Peers = OWN_NAMESPACE
    """Clients that the NetworkPolicy of the gateway admits. By default the pods of the group's namespace. A
    LoadBalancer needs an ipBlock here. A NodePort is open to all clients, and takes no list."""

    resources: Resources = Resources()
    """CPU and memory of each pod."""

    @property
    def secrets(self) -> dict[str, str]:
        """The Secrets of the user, by the field that names them."""
        return {"keysSecret": self.keys_secret, **({"tlsSecret": self.tls_secret} if self.tls_secret else {})}


class SpotGateway(Gateway):
    """The gateway for programs that use the spot API of Binance."""

    request_weight: RateLimit = 6000
    """Request weight that a client may use in a minute, on each pod."""

    orders: RateLimit = 100
    """Number of orders that a trader may place in ten seconds, on each pod."""

    proxies: Annotated[tuple[Cidr, ...], Field(max_length=16, json_schema_extra=ATOMIC_LIST)] = ()
    """Address ranges of proxies in front of the gateway. Their header X-Forwarded-For names the client."""


class FixGateway(Gateway):
    """The gateway for order entry, drop copy and market data by FIX 4.4."""

    comp_id: CompId = "ORDERBOOK"
    """CompID of the gateway, which clients send as TargetCompID."""


class History(Model):
    """The database of past trades, orders, candles and transfers."""

    database_secret: ObjectName | None = None
    """Name of a Secret with a postgresql:// URL in the key uri, and for sslmode=verify-full the server's CA in ca.crt.
    It must have the label orderbook.dev/mountable=true. By default the history is a SQLite file on a volume."""

    size: Annotated[Quantity, QuantityFrom("1Gi", "64Ti", "4Gi")] = Quantity("4Gi")
    """Size of the volume for SQLite. storage.storageClass and storage.retention also apply to it. It cannot be
    reduced below status.historySize. A million orders take up to 1Gi."""

    replicas: Replicas = 1
    """Number of pods. More than one need PostgreSQL."""

    retention_days: Annotated[int, Field(ge=0, le=36_500)] = 0
    """Number of days after which trades and finished orders are deleted; 0 keeps them. Transfers, candles and the daily
    totals of each trader are never deleted."""

    skip_archives: Annotated[tuple[ArchiveUrl, ...], Field(max_length=16, json_schema_extra=ATOMIC_LIST)] = ()
    """URLs of archives that are gone for good. The history records a gap instead of waiting for them."""

    resources: Resources = Resources()
    """CPU and memory of each pod. To catch up from the archive, a pod needs as much memory as a node."""

    rules = (
        Rule(
            "self.replicas == 1 || has(self.databaseSecret)",
            "replicas must be 1 with SQLite; for more, set databaseSecret",
            lambda history: history.replicas == 1 or history.database_secret is not None,
            ".replicas",
        ),
    )

    @property
    def secrets(self) -> dict[str, str]:
        """The Secrets of the user, by the field that names them."""
        return {"databaseSecret": self.database_secret} if self.database_secret else {}
