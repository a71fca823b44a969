"""The configuration of a node, from a TOML file, environment variables and flags.

Flags override variables, and variables override the file. The variable of a key is ``ORDERBOOK_`` and the key in
capitals, with ``__`` between its parts: ``raft.tick`` is ``ORDERBOOK_RAFT__TICK``.

Members may have different configurations, so no key may affect how log entries are applied. Settings of the replicated
state are in ``groups.state.settings`` and change through the log.
"""

from __future__ import annotations

import os
import tomllib
from collections.abc import Iterator, Mapping
from difflib import get_close_matches
from pathlib import Path
from typing import Annotated, Any, Literal, Self

from pydantic import (
    BaseModel,
    ConfigDict,
    Field,
    StringConstraints,
    ValidationError,
    ValidationInfo,
    field_validator,
    model_validator,
)

from orderbook.protocol import patterns, strict
from orderbook.protocol.patterns import LOOPBACK
from orderbook.server.api.http.access import HostNames, host_of
from orderbook.server.api.streams.websockets import MAX_STREAMS, MAX_STREAMS_PER_PRINCIPAL
from orderbook.server.initial_market import order_book, parse_asset, parse_pair
from raftgroup.lowlevel.archive import parse_target
from raftgroup.lowlevel.client import is_address

ENVIRONMENT_PREFIX = "ORDERBOOK_"
CLIENT_VARIABLES = (  # read by the commands that connect to nodes
    "ORDERBOOK_NODES",
    "ORDERBOOK_TOKEN",
    "ORDERBOOK_TOKEN_FILE",
    "ORDERBOOK_CA",
    "ORDERBOOK_DATABASE",
    "ORDERBOOK_DATABASE_MEGABYTES",
    "ORDERBOOK_SERVER_NAME",
    "ORDERBOOK_ZONE",
    "ORDERBOOK_RETENTION_DAYS",
    "ORDERBOOK_SKIP_ARCHIVE",
)
GATEWAY_PREFIX = "ORDERBOOK_GATEWAY_"
FLAGS = {
    "pairs": "--pair",
    "assets": "--asset",
    "discovery.addresses": "--peer",
    "auth.mode": "--auth",
    "tls.mode": "--tls",
}
FILE_KEYS = ("key", "initial_size", "incarnation")  # ``key_file`` names a file that contains the value of ``key``
MAY_BE_ABSENT = "incarnation"  # its file is empty or missing until the group has bootstrapped
MAX_VALUE_BYTES = 4096
_MODES_OF_KEYS = {  # of the section ``bootstrap``
    "until": ("restore", "inspect"),
    "incarnation": ("restore", "inspect"),
    "force": ("restore",),
    "supersede": ("restore",),
}
_LISTS = ("pairs", "assets", "host_names", "discovery.addresses", "page.nodes", "bootstrap.public_keys")
Port = Annotated[int, Field(ge=0, le=65535)]
Seconds = Annotated[float, Field(gt=0, le=3600)]


class _Section(BaseModel):
    """Parses numbers and paths with ``orderbook.protocol.strict``. pydantic would accept ``true`` as 1."""

    model_config = ConfigDict(extra="forbid", frozen=True, use_attribute_docstrings=True)

    @field_validator("*", mode="before")
    @classmethod
    def _strictly(cls, value: Any, info: ValidationInfo) -> Any:
        kind = cls.model_fields[str(info.field_name)].annotation
        if kind in (int, float) and type(value) is str:
            return strict.whole_number(value) if kind is int else float(strict.decimal(value))
        if kind in (int, float) and type(value) not in (int, kind):
            raise ValueError("expected a whole number" if kind is int else "expected a number")
        return strict.path(value) if kind in (Path, Path | None) and type(value) is str else value


class RaftSection(_Section):
    """Timers of Raft, snapshots and consistency checks."""

    tick: Annotated[float, Field(ge=0.001, le=10)] = 0.05
    """Seconds between two ticks. The other timers of Raft are rounded to whole ticks."""
    heartbeat: Seconds = 0.1
    """Seconds between two heartbeats of the leader. It must be shorter than ``election_timeout``."""
    election_timeout: Seconds = 0.5
    """Seconds without a leader before an election. Each timeout is random, from this to twice as long."""
    snapshot_every: Annotated[int, Field(ge=10)] = 50_000
    """Number of entries between two snapshots."""
    snapshot_bytes: Annotated[int, Field(ge=1 << 20)] = 256 << 20
    """Growth of the log after which a snapshot is taken earlier. At most 1/16 of the memory limit applies."""
    tail_entries: Annotated[int, Field(ge=0)] = 5_000
    """Number of entries before a snapshot that are kept for slow followers."""
    check_every: Annotated[int, Field(ge=1)] = 1_000
    """Number of entries between two consistency checks."""

    @property
    def election_ticks(self) -> int:
        return max(2, round(self.election_timeout / self.tick))

    @property
    def heartbeat_ticks(self) -> int:
        return max(1, round(self.heartbeat / self.tick))

    @model_validator(mode="after")
    def _heartbeats_prevent_elections(self) -> Self:
        if self.heartbeat >= self.election_timeout or self.heartbeat_ticks >= self.election_ticks:
            raise ValueError(
                f"raft.heartbeat = {self.heartbeat} must be shorter than raft.election_timeout = "
                f"{self.election_timeout} by at least one raft.tick = {self.tick}"
            )
        return self


class StorageSection(_Section):
    """The write-ahead log."""

    segment_bytes: Annotated[int, Field(ge=1 << 20, le=1 << 30)] = 64 << 20
    """Size of a file of the log. A node with an empty log reserves five times this on its disk."""


class StreamsSection(_Section):
    """Limits for the WebSockets of clients."""

    retained_entries: Annotated[int, Field(ge=1_000, le=10_000_000)] = 200_000
    """Number of recent entries within which a client can resume a feed."""
    retained_bytes: Annotated[int, Field(ge=16 << 20, le=64 << 30)] | None = None
    """Memory for these entries; the lower limit applies. By default an eighth of the memory limit, up to 256 MiB."""
    max_open: Annotated[int, Field(ge=1, le=100_000)] = MAX_STREAMS
    """Limit of the open WebSockets of this node."""
    max_open_per_principal: Annotated[int, Field(ge=1, le=100_000)] = MAX_STREAMS_PER_PRINCIPAL
    """Limit of those of one principal."""


class DiscoverySection(_Section):
    """Where this node looks for others. One reachable node is enough to find all."""

    addresses: tuple[str, ...] = ()
    """Peer ports of other nodes, each as ``host:port``."""
    service: str | None = None
    """DNS name with an SRV record for the peer port of each node."""
    refresh: Seconds = 5.0
    """Seconds between two look-ups of ``service``."""

    @field_validator("addresses", mode="after")
    @classmethod
    def _addresses(cls, addresses: tuple[str, ...]) -> tuple[str, ...]:
        for address in addresses:
            if not is_address(address):
                raise ValueError(f"expected host:port, not {address!r}")
        return addresses


class TlsSection(_Section):
    """TLS on the ports for peers and clients. The node reads the PEM files again when they change."""

    mode: Literal["none", "mutual"] = "none"
    """With ``mutual``, peers authenticate each other by certificate, and clients see the certificate of the node."""
    certificate: Path | None = None
    """File with the certificate chain of this node. Required with ``mutual``."""
    key: Path | None = None
    """File with the private key of ``certificate``. Required with ``mutual``."""
    ca: Path | None = None
    """File with the CA certificates that verify peers. Required with ``mutual``."""
    client_certificate: Path | None = None
    """File with a certificate chain that clients see instead of ``certificate``."""
    client_key: Path | None = None
    """File with the private key of ``client_certificate``."""

    @model_validator(mode="after")
    def _complete(self) -> Self:
        if self.mode == "mutual":
            missing = [name for name in ("certificate", "key", "ca") if getattr(self, name) is None]
            if missing:
                raise ValueError(f"tls.mode = 'mutual' requires {' and '.join('tls.' + name for name in missing)}")
        elif named := [name for name in type(self).model_fields if name != "mode" and getattr(self, name) is not None]:
            raise ValueError(f"tls.{named[0]} requires tls.mode = 'mutual'")
        if (self.client_certificate is None) != (self.client_key is None):
            raise ValueError("tls.client_certificate and tls.client_key must be set together")
        return self


class AuthSection(_Section):
    """Authentication of clients."""

    mode: Literal["none", "tokens"] = "tokens"
    """With ``tokens``, clients need a JWT. With ``none``, every client is an admin."""
    keys: Path | None = None
    """File with the public keys (JWKS) that verify tokens, read again when it changes. Required with ``tokens``."""
    audience: Annotated[str, Field(max_length=253)] = ""
    """The ``aud`` that tokens must have. By default the value of ``network``."""
    anonymous: Literal["none", "observer"] = "none"
    """With ``observer``, clients without a token can read market data."""
    allow_plaintext: bool = False
    """Accept tokens without TLS from other machines, for a proxy that terminates TLS."""


class PageSection(_Section):
    """The web page."""

    nodes: tuple[Annotated[str, Field(pattern=patterns.ORIGIN)], ...] = ()
    """Addresses of the group's nodes for browsers, each as ``https://host:port``. The page switches to another one when
    its node fails. Pages from these addresses may use this node's API."""


class HistorySection(_Section):
    """The history of trades, orders and transfers."""

    url: Annotated[str, Field(pattern=patterns.ORIGIN)] | None = None
    """Address of ``orderbook history``. With it, the node serves /v1/history."""


class TracingSection(_Section):
    """Traces of orders, sent to an OpenTelemetry collector with OTLP over HTTP."""

    endpoint: Annotated[str, Field(pattern=patterns.COLLECTOR)] | None = None
    """Base URL of the collector. Without it, tracing is off."""
    sample_ratio: Annotated[float, Field(ge=0, le=1)] = 0.01
    """Share of batches to trace if the client has not decided whether to trace them."""


class ArchiveSection(_Section):
    """The archive of this group in an object store."""

    url: Annotated[str, Field(pattern=patterns.ARCHIVE)] | None = None
    """``s3://bucket/path``, ``gs://bucket/path``, ``az://container/path``, or ``file:///path`` if all members see it.
    Without it, there is no archive."""
    credentials: Path | None = None
    """Directory with one file for each variable of the store, such as AWS_ACCESS_KEY_ID. By default the variables are
    read from the environment."""
    signing_key: Path | None = None
    """File with an Ed25519 private key in PEM, the same on all members. Required with ``url``."""
    interval: Annotated[float, Field(ge=0.05, le=3600)] = 5.0
    """Seconds between two objects. One is also written after 4 MiB of log."""
    snapshot_interval: Annotated[float, Field(gt=0, le=365 * 86_400)] = 3600.0
    """Seconds between two archived snapshots. One is also due after 1 GiB of log."""
    retention_days: Annotated[int, Field(ge=0, le=36_500)] = 0
    """Keep what is needed to restore this many days. If both retention keys are 0, everything is kept."""
    retention_snapshots: Annotated[int, Field(ge=0)] = 0
    """Keep this many snapshots, and the log after them."""
    keep_bytes: Annotated[int, Field(ge=64 << 10, le=64 << 30)] | None = None
    """Size of the log that a member keeps while the store fails. By default an eighth of the memory limit, up to 1
    GiB."""

    @model_validator(mode="after")
    def _is_signed(self) -> Self:
        if self.url is not None and self.signing_key is None:
            raise ValueError("archive.url requires archive.signing_key; create one with: orderbook archive keygen FILE")
        return self


class BootstrapSection(_Section):
    """The first state of a new group. A node that has a group ignores this section."""

    mode: Literal["empty", "restore", "standby", "inspect"] = "empty"
    """``restore`` takes over from the archive at ``url``, and ``standby`` follows it until a promotion. Both need
    ``archive.url``. ``inspect`` creates a copy that leaves the archived group running."""
    url: Annotated[str, Field(pattern=patterns.ARCHIVE)] | None = None
    """The archive to start from, in the form of ``archive.url``."""
    credentials: Path | None = None
    """Directory with the variables of its store, like ``archive.credentials``."""
    public_keys: tuple[Annotated[str, Field(pattern=patterns.PUBLIC_KEY)], ...] = ()
    """Public key of the archived group, and those of its successors to supersede."""
    unverified: bool = False
    """Read without ``public_keys``. This also accepts forged objects."""
    until: str = ""
    """Last entry to restore or inspect: its index, or a time such as 2026-03-17T09:30:00Z. By default the end of the
    archive."""
    incarnation: Annotated[str, Field(pattern=patterns.INCARNATION)] = ""
    """Incarnation to restore or inspect if the archive has several. By default the newest one."""
    force: bool = False
    """Restore even if the old group can't be fenced, or its archive can't be read to the end. Money can then be paid
    twice."""
    supersede: bool = False
    """Fence a group that has already taken over from this archive, and continue from its archive."""

    @field_validator("until", mode="before")
    @classmethod
    def _target(cls, until: Any) -> str:
        parse_target(str(until))  # TOML has types for numbers and times
        return str(until)

    @model_validator(mode="after")
    def _complete(self) -> Self:
        if (self.mode == "empty") != (self.url is None):
            raise ValueError("bootstrap.url and a bootstrap.mode other than 'empty' must be set together")
        for name, modes in _MODES_OF_KEYS.items():
            if getattr(self, name) and self.mode not in modes:
                raise ValueError(f"bootstrap.{name} requires bootstrap.mode = {' or '.join(map(repr, modes))}")
        if self.url is not None and bool(self.public_keys) == self.unverified:
            raise ValueError(
                "bootstrap.url requires either bootstrap.public_keys, which the status of the archived group shows, "
                "or bootstrap.unverified = true, which also accepts forged objects"
            )
        return self


class NodeConfiguration(_Section):
    """All keys of a node."""

    name: Annotated[str, Field(min_length=1, max_length=63, pattern=patterns.NODE_NAME)]
    """Name of this node, which is unique in the group and must not change."""
    data: Path
    """Directory for the log and the snapshots."""
    network: Annotated[str, Field(min_length=1, max_length=63)] = "orderbook"
    """Name of the network. Nodes of other networks are rejected."""
    key: Annotated[str, StringConstraints(strip_whitespace=True, min_length=8, max_length=256)]
    """Secret that all nodes of the group share. Set either this or ``key_file``."""
    key_file: Path | None = None
    """File that contains ``key``. It is read once, at the start."""
    initial_size: Annotated[int, Field(ge=1, le=99)] = 3
    """Number of nodes that bootstrap a new group."""
    initial_size_file: Path | None = None
    """File that contains ``initial_size``."""
    incarnation: Annotated[str, Field(pattern=patterns.INCARNATION)] = ""
    """Incarnation of the group, from its status. With it, a node with an empty disk never bootstraps another group."""
    incarnation_file: Path | None = None
    """File that contains ``incarnation``. It may be empty or missing until the group has bootstrapped."""
    accounts: Literal["none", "spot"] = "none"
    """With ``spot``, orders need funds. It applies when the group is created."""
    assets: tuple[str, ...] = ()
    """Assets with other than 8 decimals, such as ``USDC:6``. The leader defines those that the group never had."""
    pairs: tuple[str, ...] = ()
    """Pairs such as ``ETH/USDC:tick=0.01:lot=0.001:taker_fee=0.1%``. The leader defines those that the group never
    had."""
    machine: Annotated[str, Field(max_length=253)] = ""
    """Appears in messages about two processes with the same ``name``, to help find them. By default the host's name."""
    host: Annotated[str, Field(min_length=1)] = "127.0.0.1"
    """Address to listen on. ``*`` means all IPv4 and IPv6 addresses."""
    advertise: str | None = None
    """The ``host:port`` at which other nodes reach the peer port, if it is not the address that this node listens
    on."""
    host_names: tuple[Annotated[str, Field(pattern=patterns.HOST_NAME)], ...] = ()
    """Further names of this node under which it accepts requests without a token. This prevents DNS rebinding."""
    peer_port: Port = 7400
    """Port for other nodes; 0 selects a free one."""
    client_port: Port = 8443
    """Port for the API, the streams and the web page; 0 selects a free one."""
    probe_port: Port = 9464
    """Port for health checks and metrics; 0 selects a free one."""
    max_client_connections: Annotated[int, Field(ge=16, le=1_000_000)] = 4096
    """Limit of the connections to ``client_port``. It is lowered if the process may not open enough files."""
    memory_bytes: Annotated[int, Field(ge=64 << 20)] | None = None
    """The node sizes the book, its log and its feeds for this much memory, or for the memory limit of the process if
    that is lower. Set it if the node shares a machine and has no limit."""
    discovery: DiscoverySection = DiscoverySection()
    raft: RaftSection = RaftSection()
    storage: StorageSection = StorageSection()
    streams: StreamsSection = StreamsSection()
    tls: TlsSection = TlsSection()
    auth: AuthSection = AuthSection()
    page: PageSection = PageSection()
    history: HistorySection = HistorySection()
    tracing: TracingSection = TracingSection()
    archive: ArchiveSection = ArchiveSection()
    bootstrap: BootstrapSection = BootstrapSection()
    log: Literal["auto", "human", "json"] = "auto"
    """Format of the log. ``auto`` is ``human`` on a terminal, and otherwise ``json``."""

    @field_validator("pairs", mode="after")
    @classmethod
    def _pairs(cls, pairs: tuple[str, ...]) -> tuple[str, ...]:
        for pair in pairs:
            parse_pair(pair)
        return pairs

    @field_validator("assets", mode="after")
    @classmethod
    def _assets(cls, assets: tuple[str, ...]) -> tuple[str, ...]:
        for asset in assets:
            parse_asset(asset)
        return assets

    @model_validator(mode="after")
    def _market_can_be_defined(self) -> Self:
        order_book(self.accounts, self.assets, self.pairs)
        return self

    @model_validator(mode="after")
    def _tokens_are_kept_secret(self) -> Self:
        if self.auth.mode != "tokens":
            return self
        if self.auth.keys is None:
            raise ValueError("auth.keys is missing: set it to a JWKS file, or turn authentication off with --auth none")
        if self.tls.mode == "none" and self.host not in LOOPBACK and not self.auth.allow_plaintext:
            raise ValueError(
                f"with host = {self.host!r} and no TLS, tokens would be sent in plaintext: set tls.mode = 'mutual', "
                f"listen on this machine only ({', '.join(LOOPBACK)}), or set auth.allow_plaintext = true if a proxy "
                "terminates TLS"
            )
        return self

    @model_validator(mode="after")
    def _only_a_successor_has_its_own_archive(self) -> Self:
        mode = self.bootstrap.mode
        if mode in ("restore", "standby") and self.archive.url is None:
            raise ValueError(
                f"bootstrap.mode = {mode!r} requires archive.url, an unused URL for the archive of the new group; "
                "a copy that doesn't replace the old group has the mode 'inspect'"
            )
        if mode == "inspect" and self.archive.url is not None:
            raise ValueError("a copy with bootstrap.mode = 'inspect' can't have an archive.url")
        if self.archive.url and self.archive.url.rstrip("/") == (self.bootstrap.url or "").rstrip("/"):
            raise ValueError("archive.url must differ from bootstrap.url, which holds the archive of another group")
        return self

    @model_validator(mode="after")
    def _history_has_the_tls_of_peers(self) -> Self:
        scheme = "https://" if self.tls.mode == "mutual" else "http://"
        if self.history.url is not None and not self.history.url.startswith(scheme):
            raise ValueError(f"with tls.mode = {self.tls.mode!r}, history.url must begin with {scheme}")
        return self

    @property
    def known_names(self) -> HostNames:
        """Return all names of this node in the configuration, for checking the ``Host`` header."""
        advertised = () if self.advertise is None else (host_of(self.advertise),)
        pages = (host_of(origin.partition("//")[2]) for origin in self.page.nodes)
        return HostNames((self.name, self.host, *advertised, *pages, *self.host_names))

    @property
    def audience(self) -> str:
        """Return the audience (``aud``) that tokens must have."""
        return self.auth.audience or self.network


class ConfigurationError(ValueError):
    """The configuration is invalid. The message names the key, the value, its source and what is allowed."""


def load(
    file: Path | None, environment: Mapping[str, str] | None = None, flags: Mapping[str, Any] | None = None
) -> NodeConfiguration:
    """Load the configuration. Raises ConfigurationError.

    ``flags`` maps keys such as ``raft.tick`` to values; None means that the flag is not set. Files named by keys such
    as ``key_file`` are read once, here.
    """
    values: dict[str, Any] = {}
    sources: dict[str, str] = {}
    if file is not None:
        try:
            _merge(values, tomllib.loads(file.read_text()), sources, str(file))
        except OSError as error:
            raise ConfigurationError(f"{file}: {error.strerror}") from error
        except UnicodeDecodeError as error:
            raise ConfigurationError(f"{file}: the file is not UTF-8") from error
        except tomllib.TOMLDecodeError as error:
            raise ConfigurationError(f"{file}: the file is not valid TOML: {error}") from error
    for variable, text in sorted(_variables(os.environ if environment is None else environment).items()):
        path = variable.removeprefix(ENVIRONMENT_PREFIX).lower().split("__")
        _merge(values, _nested(path, _from_text(path, text)), sources, variable)
    for key, value in (flags or {}).items():
        if value is not None:
            flag = FLAGS.get(key) or "--" + key.replace("_", "-").replace(".", "-")
            _merge(values, _nested(key.split("."), value), sources, flag)
    for key in FILE_KEYS:
        _read_value(key, values, sources)
    try:
        return NodeConfiguration.model_validate(values)
    except ValidationError as error:
        raise ConfigurationError("; ".join(_message(problem, sources) for problem in error.errors())) from error


def _variables(environment: Mapping[str, str]) -> dict[str, str]:
    """Return the variables that configure a node. Empty ones are ignored.

    For a Service named ``orderbook``, Kubernetes sets variables such as ORDERBOOK_PORT=tcp://10.96.0.1:8443 in each pod
    of its namespace. These are ignored too.
    """
    services = [name.removesuffix("SERVICE_HOST") for name in environment if name.endswith("_SERVICE_HOST")]
    of_services = tuple(name + part for name in services for part in ("SERVICE_", "PORT_"))
    return {
        name: text
        for name, text in environment.items()
        if name.startswith(ENVIRONMENT_PREFIX) and name not in CLIENT_VARIABLES and text
        if not name.startswith((GATEWAY_PREFIX, *of_services)) and not (name.endswith("_PORT") and "://" in text)
    }


def _read_value(key: str, values: dict[str, Any], sources: dict[str, str]) -> None:
    """Read the value of ``key`` from the file named by ``key_file``, if it is set. Raises ConfigurationError."""
    named = f"{key}_file"
    if not isinstance(values.get(named), str | Path):
        return
    if key in values:
        raise ConfigurationError(f"{key} and {named} are both set; set only one of them")
    file = Path(values[named])
    try:
        with file.open("rb") as opened:
            content = opened.read(MAX_VALUE_BYTES + 1)
        if len(content) > MAX_VALUE_BYTES:
            raise ConfigurationError(f"{named} = {str(file)!r}: the file has more than {MAX_VALUE_BYTES} bytes")
        text = content.decode().strip()
    except FileNotFoundError as error:
        if key == MAY_BE_ABSENT:
            return
        raise ConfigurationError(f"{named} = {str(file)!r}: the file does not exist") from error
    except UnicodeDecodeError as error:
        raise ConfigurationError(f"{named} = {str(file)!r}: the file is not UTF-8") from error
    except OSError as error:
        raise ConfigurationError(f"{named} = {str(file)!r}: {error.strerror}") from error
    if text or key != MAY_BE_ABSENT:
        values[key] = text
        sources[key] = str(file)


def _from_text(path: list[str], text: str) -> Any:
    return tuple(part.strip() for part in text.split(",") if part.strip()) if ".".join(path) in _LISTS else text


def _nested(path: list[str], value: Any) -> dict[str, Any]:
    for part in reversed(path):
        value = {part: value}
    nested: dict[str, Any] = value
    return nested


def _merge(into: dict[str, Any], new: Mapping[str, Any], sources: dict[str, str], source: str, at: str = "") -> None:
    for key, value in new.items():
        dotted = f"{at}{key}"
        if isinstance(value, Mapping):
            below = into.setdefault(key, {})
            if not isinstance(below, dict):
                below = into[key] = {}
            _merge(below, value, sources, source, dotted + ".")
        else:
            into[key] = value
            sources[dotted] = source


def _message(problem: Any, sources: dict[str, str]) -> str:
    """Return what is wrong with a value, from a problem that pydantic reports."""
    key = ".".join(str(part) for part in problem["loc"] if not isinstance(part, int))
    source = f" (from {sources[key]})" if key in sources else ""
    if problem["type"] == "missing":
        return f"{key} is missing" if key not in FILE_KEYS else f"{key} is missing: set it or {key}_file"
    if problem["type"] == "value_error" and isinstance(problem["input"], dict):
        return str(problem["ctx"]["error"])  # raised by a validator of a whole section; it names the keys
    if problem["type"] == "extra_forbidden":
        near = get_close_matches(key, _keys_of(NodeConfiguration), cutoff=0.6)
        meant = f"; did you mean {' or '.join(near)}?" if near else ""
        return f'unknown configuration key "{key}"{source}{meant}'
    value = "(secret)" if key == "key" else repr(problem["input"])[:200]
    return f"{key} = {value}{source}: {patterns.message_of(problem)}"


def _keys_of(section: type[BaseModel], at: str = "") -> Iterator[str]:
    for name, field in section.model_fields.items():
        if isinstance(field.annotation, type) and issubclass(field.annotation, BaseModel):
            yield from _keys_of(field.annotation, f"{at}{name}.")
        else:
            yield at + name
