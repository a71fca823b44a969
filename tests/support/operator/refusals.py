"""Invalid specs of an ``OrderBookGroup``, with the expected message. Both the API server and the models must reject
them."""

from __future__ import annotations

import copy
from collections.abc import Iterator
from typing import Any, NamedTuple

ETH: dict[str, Any] = {"base": "ETH", "quote": "USDC", "tickSize": "0.01", "lotSize": "0.001"}
BTC: dict[str, Any] = {"base": "BTC", "quote": "USDC", "tickSize": "0.1", "lotSize": "0.00001"}
LEGAL: dict[str, Any] = {"replicas": 3, "pairs": [ETH, BTC], "storage": {"size": "4Gi", "storageClass": "fast"}}
SPOT: dict[str, Any] = {**LEGAL, "accounts": "spot", "assets": [{"name": "USDC", "decimals": 6}]}
EXCHANGE: dict[str, Any] = {**SPOT, "history": {}, "gateway": {"keysSecret": "api-keys"}}

LABEL_VALUE = "must be a label value: at most 63 letters, digits, '-', '_' and '.', with a letter or digit at both ends"
KEY_WORDS = "at most 63 letters, digits, '-', '_' and '.', after an optional DNS prefix and '/'"
RESERVED_LABELS = (
    "labels must not use reserved keys: orderbook.dev/*, app.kubernetes.io/*,"
    " kubernetes.io/*, statefulset.kubernetes.io/*, apps.kubernetes.io/*, controller-revision-hash, pod-template-hash"
)
RESERVED_ANNOTATIONS = "annotations must not use reserved keys: orderbook.dev/*, kubectl.kubernetes.io/*"
NODE_VALUES = "values is required with In and NotIn, must be one integer with Gt and Lt, and is not allowed otherwise"
OBJECT_NAME = "must be an object name: at most 253 lower-case letters, digits, '-' and '.'"
INCREMENT = "must be a positive decimal in quotes, of at most 36 characters, without unnecessary zeros, such as '0.01'"
BALANCED = "a LoadBalancer is for clients outside the cluster: add their ipBlock to {}.clientsFrom (0.0.0.0/0 for all)"
OPEN = "a NodePort hides the addresses of its clients, so it is open to all: remove {}.clientsFrom"
REPLICAS = "replicas must be 1, 3, 5 or 7; an even number tolerates no more failures than the odd number below it"


class Refusal(NamedTuple):
    """An invalid spec: a merge patch for ``before``. ``is_change`` means that only the change is invalid.

    ``status`` is that of the resource before the change.
    """

    name: str
    change: dict[str, Any]
    says: str
    is_change: bool = False
    before: dict[str, Any] = LEGAL
    status: dict[str, Any] | None = None

    @property
    def spec(self) -> dict[str, Any]:
        return merged(self.before, self.change)


class Bound(NamedTuple):
    """A value that the schema rejects, with the messages of the API server and of the models."""

    name: str
    change: dict[str, Any]
    api_says: str
    model_says: str


def merged(base: dict[str, Any], change: dict[str, Any]) -> dict[str, Any]:
    """Apply a JSON merge patch (RFC 7396)."""
    result = copy.deepcopy(base)
    for key, value in change.items():
        if value is None:
            result.pop(key, None)
        elif isinstance(value, dict):
            result[key] = merged(result.get(key) or {}, value)
        else:
            result[key] = value
    return result


def refusals() -> Iterator[Refusal]:
    yield from _group()
    yield from _pairs()
    yield from _scalars()
    yield from _network()
    yield from _pods()
    yield from _changes()
    yield from _archives()
    yield from _accounts()
    yield from _addons()


def _pair(**change: Any) -> dict[str, Any]:
    return {"pairs": [{**ETH, **change}, BTC]}


def _added(base: str, quote: str) -> dict[str, Any]:
    return {"pairs": [ETH, BTC, {**ETH, "base": base, "quote": quote}]}


def _accounts() -> Iterator[Refusal]:
    yield Refusal("accounts added", {"accounts": "spot"}, "accounts is immutable", is_change=True)
    for name, change in (("fees", _pair(fees={"taker": "1%"})), ("assets", {"assets": SPOT["assets"]})):
        yield Refusal(f"{name} without accounts", change, "assets and the fees of pairs require accounts: spot")
    for name, change in (
        ("a base asset", {"assets": [{"name": "BTC", "decimals": 4}]}),
        ("a quote asset", {"assets": [{"name": "USDC", "decimals": 5}]}),
        ("an unlisted asset", {"assets": None, **_pair(tickSize="0.000001")}),
    ):
        yield Refusal(f"too few decimals of {name}", change, "needs as many decimals as lotSize", before=SPOT)
    for name, change in (
        ("a base asset", {"assets": [{"name": "ETH", "decimals": 18, "smallSupply": True}], **_pair(lotSize="1000")}),
        (
            "a quote asset",
            {"assets": [{"name": "USDC", "decimals": 18, "smallSupply": True}], **_pair(tickSize="2.5", lotSize="2")},
        ),
        ("an unlisted asset", {"assets": None, **_pair(lotSize="50000000000")}),
    ):
        yield Refusal(f"too many units of {name}", change, "can be at most 4.6e+18 units", before=SPOT)
    unconfirmed = {"assets": [*SPOT["assets"], {"name": "SOL", "decimals": 10}]}
    yield Refusal("a small supply", unconfirmed, "confirm with smallSupply: true", before=SPOT)
    for name, assets, says in (
        ("removed", None, "assets cannot be removed or changed"),
        ("changed", [{"name": "USDC", "decimals": 7}], "assets cannot be removed or changed"),
        ("listed late", [*SPOT["assets"], {"name": "ETH", "decimals": 9}], "keeps its 8 decimals"),
    ):
        yield Refusal(f"an asset {name}", {"assets": assets}, says, is_change=True, before=SPOT)


def _addons() -> Iterator[Refusal]:
    fix, balanced = {"keysSecret": "api-keys"}, {"service": {"type": "LoadBalancer"}}
    listed = {"service": {"type": "NodePort"}, "clientsFrom": [{"ipBlock": {"cidr": "192.0.2.0/24"}}]}
    closed = {"history": {"databaseSecret": "database"}, "networkPolicy": {"egressTo": []}}
    for name, change, says in (
        ("a gateway without history", {"history": None}, "gateway requires accounts: spot, and history"),
        ("a gateway without accounts", {"accounts": None, "assets": None}, "gateway requires accounts: spot"),
        ("an unreachable gateway", {"gateway": balanced}, BALANCED.format("gateway")),
        ("an unreachable FIX gateway", {"fix": {**fix, **balanced}}, BALANCED.format("fix")),
        ("a list for a gateway's NodePort", {"gateway": listed}, OPEN.format("gateway")),
        ("a list for a FIX gateway's NodePort", {"fix": {**fix, **listed}}, OPEN.format("fix")),
        ("two Secrets for credentials", {"fix": {"keysSecret": "other"}}, "must equal gateway.keysSecret"),
        ("a CompID with a space", {"fix": {**fix, "compId": "MY VENUE"}}, "must have only letters, digits"),
        ("two pods for SQLite", {"history": {"replicas": 2}}, "replicas must be 1 with SQLite"),
        ("an unreachable database", closed, "egressTo must include the database of the history"),
    ):
        yield Refusal(name, change, says, before=EXCHANGE)
    says = "history.size cannot be reduced below status.historySize"
    yield Refusal("a smaller history", {"history": {"size": "1Gi"}}, says, True, EXCHANGE, {"historySize": "4Gi"})


def _group() -> Iterator[Refusal]:
    for replicas in (-1, 0, 2, 4, 6, 8):
        yield Refusal(f"{replicas} replicas", {"replicas": replicas}, REPLICAS)
    timeouts = "electionTimeout must be at least 5 times heartbeat, so that one late heartbeat causes no election"
    yield Refusal("heartbeat as long as the election", {"raft": {"heartbeat": "500ms"}}, timeouts)
    close = {"raft": {"heartbeat": "101ms", "electionTimeout": "500ms"}}
    yield Refusal("heartbeat just too long", close, timeouts)
    yield Refusal(
        "anonymous observers without tokens",
        {"auth": {"mode": "none", "anonymous": "observer"}},
        "anonymous must be none with mode none, where every client is an administrator",
    )
    for host in ("example.com:443", "https://example.com", "*.example.com", ""):
        says = "must be a host name without a port: at most 253 lower-case letters, digits, '-' and '.'"
        yield Refusal(f"a host called {host!r}", {"auth": {"hostNames": [host]}}, says)
    yield Refusal(
        "a certificate for a port without TLS",
        {"tls": {"auto": False, "secret": "mine"}},
        "secret requires auto: true; without it no port uses TLS",
    )
    for name in ("limits", "requests", "defaults"):
        yield Refusal(
            f"more retained events than memory by the {name}",
            {
                "resources": {} if name == "defaults" else {name: {"memory": "300Mi"}},
                "streams": {"retention": {"memory": "600Mi" if name == "defaults" else "200Mi"}},
            },
            "streams.retention.memory must be at most half of a member's memory; the order book needs the rest",
        )
    for name, amounts in (("cpu", ("3", "2500m")), ("memory", ("2Gi", "2000Mi"))):
        yield Refusal(
            f"a request of {name} above its limit",
            {"resources": {"requests": {name: amounts[0]}, "limits": {name: amounts[1]}}},
            f"requests.{name} must not exceed limits.{name}",
        )
    yield Refusal(
        "an image with a space",
        {"image": "orderbook: latest"},
        "must be an image reference, such as registry.example.com/orderbook:1.0",
    )
    yield Refusal("a storage class in capitals", {"storage": {"storageClass": "Fast"}}, OBJECT_NAME)


def _pairs() -> Iterator[Refusal]:
    asset = "must be the name of an asset: 1 to 32 letters, digits, '.', '-' and '_', the first a letter or digit"
    for base in ("", "..", "ETH/USD", "Ξ"):
        yield Refusal(f"an asset called {base!r}", _pair(base=base), asset)
    yield Refusal(
        "an asset traded for itself",
        _pair(base="USDC"),
        "base and quote must be different assets",
    )
    for tick in ("0", "0.0", "-0.01", "0.010", "01", "1e-2", ".5", "5.", "1,5", ""):
        yield Refusal(f"a tick of {tick!r}", _pair(tickSize=tick), INCREMENT)
    yield Refusal("a lot of '0.00'", _pair(lotSize="0.00"), INCREMENT)
    yield Refusal(
        "a lowest price above the highest",
        _pair(limits={"minPrice": "11 USDC", "maxPrice": "9.5"}),
        "minPrice must not be above maxPrice",
    )
    for name in ("Quantity", "Value"):
        says = f"min{name} must not be above max{name}"
        yield Refusal(f"min{name} above max{name}", _pair(limits={f"min{name}": "11", f"max{name}": "9"}), says)
    yield Refusal("a fee without a unit", _pair(fees={"taker": "0.1"}), "must be a percentage", before=SPOT)
    yield Refusal("a value with commas", _pair(limits={"maxValue": "1,000 USDC"}), "must be an amount such as")
    yield Refusal("a value in the base asset", _pair(limits={"maxValue": "5 ETH"}), "must be in the quote asset")
    yield Refusal("a quantity in the quote asset", _pair(limits={"minQuantity": "5 USDC"}), "must be in the base asset")
    yield Refusal("one symbol twice", _added("ET", "HUSDC"), "pairs must differ in more than case")
    for base, quote, kinds in (("eth", "A", "base and pairs.base"), ("A", "eth", "base and pairs.quote")):
        yield Refusal(f"{base}/{quote} beside ETH", _added(base, quote), f"only in case (pairs.{kinds})")
    yield Refusal("usdc beside USDC", _added("A", "usdc"), "only in case (pairs.quote and pairs.quote)")
    for names, kind in ((("b", "B"), "assets.name"), (("eth",), "pairs.base"), (("dai",), "pairs.quote")):
        change = {"assets": SPOT["assets"] + [{"name": name, "decimals": 8} for name in names], **_added("A", "DAI")}
        yield Refusal(f"the asset {names[0]}", change, f"only in case (assets.name and {kind})", before=SPOT)


def _scalars() -> Iterator[Refusal]:
    for heartbeat in ("100", "abc", "", "9ms", "11s", "0.1s", "1d", "-1s"):
        says = "must be a duration from 10ms to 10s, such as 100ms, 2s or 1m30s"
        yield Refusal(f"a heartbeat of {heartbeat!r}", {"raft": {"heartbeat": heartbeat}}, says)
    says = "must be a duration from 100ms to 1m, such as 100ms, 2s or 1m30s"
    yield Refusal("an election timeout of an hour", {"raft": {"electionTimeout": "1h"}}, says)
    says = "must be a duration from 1s to 1h, such as 100ms, 2s or 1m30s"
    yield Refusal("a scrape each millisecond", {"monitoring": {"interval": "1ms"}}, says)
    says = "must be a duration from 0s to 1h, such as 100ms, 2s or 1m30s"
    yield Refusal("a pod that has to be ready for a day", {"minReady": "24h"}, says)
    says = "must be a duration from 10s to 24h, such as 100ms, 2s or 1m30s"
    yield Refusal("a deadline of a second", {"progressDeadline": "1s"}, says)
    for size in ("1", "1023Mi", "65Ti", "many", "", -5, "4 Gi", "4gi"):
        says = "must be a quantity from 1Gi to 64Ti, such as 4Gi"
        yield Refusal(f"a volume of {size!r}", {"storage": {"size": size}}, says)
    says = "must be a quantity from 16Mi to 64Gi, such as 256Mi"
    yield Refusal("a kilobyte of events", {"streams": {"retention": {"memory": "1k"}}}, says)
    says = "must be a quantity from 1m to 1024, such as 500m or 2"
    yield Refusal("no CPU", {"resources": {"requests": {"cpu": 0}}}, says)
    says = "must be a quantity from 64Mi to 16Ti, such as 2Gi"
    yield Refusal("memory in millibytes", {"resources": {"requests": {"memory": "512m"}}}, says)


def _clients_from(*peers: dict[str, Any]) -> dict[str, Any]:
    return {"networkPolicy": {"clientsFrom": list(peers)}}


def _network() -> Iterator[Refusal]:
    peer = "a peer must have either an ipBlock, or a namespaceSelector, a podSelector or both"
    yield Refusal("an empty peer", _clients_from({}), peer)
    both = {"podSelector": {}, "ipBlock": {"cidr": "10.0.0.0/8"}}
    yield Refusal("a peer that is pods and addresses", _clients_from(both), peer)
    for cidr in ("10.0.0.0", "10.0.0.0/33", "eth0", "300.0.0.0/8"):
        says = "must be a CIDR range, such as 10.0.0.0/8 or 2001:db8::/32"
        yield Refusal(f"addresses of {cidr}", _clients_from({"ipBlock": {"cidr": cidr}}), says)
    for inner in ("11.0.0.0/16", "10.0.0.0/7", "10.0.0.0/8", "2001:db8::/64"):
        block = {"ipBlock": {"cidr": "10.0.0.0/8", "except": [inner]}}
        says = "except may contain only ranges that are smaller than cidr and inside it"
        yield Refusal(f"10.0.0.0/8 except {inner}", _clients_from(block), says)
    balanced = {"service": {"type": "LoadBalancer"}}
    yield Refusal("a LoadBalancer that no external client may reach", balanced, BALANCED.format("networkPolicy"))
    for peers in (
        [],
        [{"ipBlock": {"cidr": "192.0.2.0/24"}}],
        [{"podSelector": {"matchLabels": {"app": "bot"}}}],
        [{"podSelector": {}, "namespaceSelector": {}}],
    ):
        listed = {"service": {"type": "NodePort"}, **_clients_from(*peers)}
        yield Refusal(f"a NodePort for {peers}", listed, OPEN.format("networkPolicy"))
    yield Refusal(
        "a node port of a ClusterIP",
        {"service": {"nodePort": 31000}},
        "nodePort requires type NodePort or LoadBalancer",
    )
    annotations = {"service": {"annotations": {"orderbook.dev/group": "eth"}}}
    yield Refusal("a reserved annotation of the Service", annotations, RESERVED_ANNOTATIONS)


def _pods() -> Iterator[Refusal]:
    for key in ("orderbook.dev/group", "app.kubernetes.io/name", "controller-revision-hash"):
        yield Refusal(f"a reserved label {key}", {"pod": {"labels": {key: "x"}}}, RESERVED_LABELS)
    annotations = {"pod": {"annotations": {"orderbook.dev/template": "x"}}}
    yield Refusal("a reserved annotation of pods", annotations, RESERVED_ANNOTATIONS)
    for key in ("two words", "a/b/c", "-a", "x" * 64, "/a"):
        says = f"label keys must have {KEY_WORDS}"
        yield Refusal(f"a label's key {key!r}", {"pod": {"labels": {key: "x"}}}, says)
    says = f"annotation keys must have {KEY_WORDS}"
    yield Refusal("an annotation's key with a space", {"pod": {"annotations": {"two words": "x"}}}, says)
    yield Refusal("a label's value with a space", {"pod": {"labels": {"team": "two words"}}}, LABEL_VALUE)
    says = "env must not set names that start with ORDERBOOK_; other fields set these variables"
    yield Refusal("a reserved variable", {"pod": {"env": [{"name": "ORDERBOOK_KEY", "value": "x"}]}}, says)
    says = "must be the name of a variable: letters, digits and '_', not starting with a digit"
    yield Refusal("a variable with a dash", {"pod": {"env": [{"name": "A-B"}]}}, says)
    for toleration, says in (
        ({"operator": "Exists", "key": "a", "value": "b"}, "value must be empty with operator Exists"),
        ({"operator": "Equal", "value": "b"}, "key is required with operator Equal"),
        (
            {"key": "a", "effect": "NoSchedule", "tolerationSeconds": 5},
            "tolerationSeconds requires effect NoExecute",
        ),
    ):
        yield Refusal(f"a toleration of {toleration}", {"scheduling": {"tolerations": [toleration]}}, says)
    yield from _affinities()


def _affinities() -> Iterator[Refusal]:
    for requirement in (
        {"key": "zone", "operator": "In"},
        {"key": "zone", "operator": "Exists", "values": ["a"]},
        {"key": "cores", "operator": "Gt", "values": ["4", "8"]},
        {"key": "cores", "operator": "Lt", "values": ["few"]},
    ):
        terms = {"nodeSelectorTerms": [{"matchExpressions": [requirement]}]}
        affinity = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": terms}}
        yield Refusal(f"a node with {requirement}", {"scheduling": {"affinity": affinity}}, NODE_VALUES)
    term = {
        "topologyKey": "kubernetes.io/hostname",
        "labelSelector": {"matchExpressions": [{"key": "a", "operator": "In"}]},
    }
    says = "values is required with In and NotIn, and not allowed with Exists and DoesNotExist"
    affinity = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    yield Refusal("an In selector without values", {"scheduling": {"affinity": affinity}}, says)
    says = f"must be a label key: {KEY_WORDS}"
    yield Refusal(
        "an invalid topology key", {"scheduling": {"topologySpreadConstraints": [{"topologyKey": "a b"}]}}, says
    )


def _changes() -> Iterator[Refusal]:
    says = "tickSize is fixed while the pair is listed; also raise revision, and then delist the pair"
    yield Refusal("a changed tick", _pair(tickSize="0.1"), says, True)
    says = "lotSize is fixed while the pair is listed; also raise revision, and then delist the pair"
    yield Refusal("a changed lot", _pair(lotSize="0.1"), says, True)
    says = "fillsKept is fixed while the pair is listed; also raise revision, and then delist the pair"
    yield Refusal("fewer kept fills", _pair(fillsKept=10), says, True)
    for size in ("3Gi", "4095Mi", 3 << 30):
        says, claimed = "storage.size cannot be reduced below status.storageSize", {"storageSize": "4Gi"}
        yield Refusal(f"a volume shrunk to {size}", {"storage": {"size": size}}, says, True, status=claimed)
    for name in ("slow", None):
        says = "storage.storageClass is immutable, because volumes cannot change it; create another group instead"
        yield Refusal(f"a storage class changed to {name}", {"storage": {"storageClass": name}}, says, True)
    says = "auto is immutable, because members with and without TLS cannot connect; create another group instead"
    yield Refusal("TLS switched off", {"tls": {"auto": False}}, says, True)


def _archives() -> Iterator[Refusal]:
    store = {"url": "s3://backups/eth", "secret": "object-store"}
    for url in ("file:///data", "s3://", "s3://backups/eth/", "s3://a/$(B)", "s3://key:secret@a", "s3://a/../b"):
        yield Refusal(
            f"an archive at {url}", {"archive": {**store, "url": url}}, "must be an s3://, gs:// or az:// URL"
        )
    source, own = {**store, "publicKeys": ["ab" * 32]}, {**store, "url": "s3://backups/new"}
    for name, mode, fields, says in (
        ("a time without a zone", "restore", {"until": "2026-03-17T09:30:00"}, "must be a log index or a time with"),
        ("a short incarnation", "restore", {"incarnation": "ab"}, "must be an incarnation"),
        ("a short key", "restore", {"publicKeys": ["ab"]}, "must be a public key"),
        ("no key", "standby", {"publicKeys": []}, "set either publicKeys"),
        ("a key that is not used", "restore", {"unverified": True}, "set either publicKeys"),
        ("a token without a hash", "standby", {"token": "18250"}, "must be a token"),
        ("an archive for the copy", "restore", {"inspect": True}, "with restore.inspect, it must have none"),
    ):
        yield Refusal(f"a {mode} with {name}", {"archive": own, "bootstrap": {mode: source | fields}}, says)
    forced_copy = {"bootstrap": {"restore": {**source, "inspect": True, "force": True}}}
    yield Refusal("a forced copy", forced_copy, "a copy for inspection fences nothing")
    for modes in ({}, {"restore": source, "standby": source}):
        both = {"archive": own, "bootstrap": modes}
        yield Refusal(f"{len(modes)} archives to start from", both, "either restore or standby")
    for mode in ("restore", "standby"):
        both = {"archive": store, "bootstrap": {mode: source}}
        yield Refusal(f"a {mode} that writes the archive it reads", both, "archive.url must differ")
        yield Refusal(f"a {mode} without an archive", {"bootstrap": {mode: source}}, "needs an archive of its own")
    closed = {"archive": store, "networkPolicy": {"egressTo": []}}
    yield Refusal("an archive without egress", closed, "egressTo must include the object store")
    yield Refusal("a demotion without an archive", {"demoted": True}, "demoted requires an archive")
    in_place = {"archive": own, "bootstrap": {"restore": source}}
    yield Refusal("an archive restored in place", in_place, "bootstrap cannot be added", True)
    standby = merged(LEGAL, {"archive": own, "bootstrap": {"standby": {**source, "promote": True}}})
    for name, change, says in (
        ("followed again", {"standby": {"promote": None}}, "a promotion cannot be undone"),
        ("restored by a standby", {"standby": None, "restore": source}, "restore and standby cannot be exchanged"),
        ("taken from a standby", None, "the group would start empty"),
    ):
        yield Refusal(f"an archive {name}", {"bootstrap": change}, says, True, standby)


def bounds() -> Iterator[Bound]:
    long = "spec.pairs[0].base: Too long: may not be more than 32"
    yield Bound("an asset of 33 letters", _pair(base="E" * 33), long, "must be the name of an asset: 1 to 32 letters")
    long = "spec.pairs[0].tickSize: Too long: may not be more than 36"
    yield Bound("a tick of 37 digits", _pair(tickSize="1" * 37), long, "at most 36 characters")
    number = 'spec.pairs[0].tickSize in body must be of type string: "number"'
    yield Bound("a tick that is not a string", _pair(tickSize=0.01), number, "in quotes")
    yield Bound("no tick", {"pairs": [{"base": "A", "quote": "B", "lotSize": "1"}]}, "Required", "tickSize is missing")
    entries = "spec.raft.snapshotEvery in body should be greater than or equal to 10"
    yield Bound("a snapshot each entry", {"raft": {"snapshotEvery": 1}}, entries, "greater than or equal to 10")
    price = 'maxPrice in body must be of type string: "integer"'
    yield Bound("a price that is not a string", _pair(limits={"maxPrice": 5}), price, "must be an amount")
    kept = '"Retain", "Delete"'
    yield Bound("a retention of Keep", {"storage": {"retention": "Keep"}}, kept, "'Retain' or 'Delete'")
    port = {"service": {"type": "NodePort", "nodePort": 70000}, "networkPolicy": {"enabled": False}}
    yield Bound("a node port of 70000", port, "less than or equal to 65535", "less than or equal to 65535")
    many = [{**ETH, "base": f"A{number}"} for number in range(129)]
    yield Bound("129 pairs", {"pairs": many}, "must have at most 128 items", "at most 128 items")
    yield Bound("an unknown field", {"shards": 2}, 'unknown field "spec.shards"', "unknown field spec.shards")
    reference = {"pod": {"env": [{"name": "A", "valueFrom": {"secretKeyRef": {"name": "a", "key": "b"}}}]}}
    none = 'unknown field "spec.pod.env[0].valueFrom"'
    yield Bound("a variable from a Secret", reference, none, "unknown field spec.pod.env[0].valueFrom")
    duplicate = "spec.pairs[1]: Duplicate value"
    yield Bound("a pair twice", {"pairs": [ETH, {**ETH, "tickSize": "1"}]}, duplicate, "duplicate entry ETH/USDC")
