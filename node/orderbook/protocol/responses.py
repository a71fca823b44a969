"""Models of the responses of /v1 for /openapi.json. Handlers return plain dictionaries; the tests check them.

The models of events and orders are generated from the dataclasses of ``book``.
"""

from __future__ import annotations

from dataclasses import MISSING
from types import NoneType
from typing import Annotated, Any, Literal, Union

from pydantic import Field, create_model

from orderbook import book
from orderbook.book import (
    RejectReason,
    TransferStatus,
    TransferType,
)
from orderbook.book.messages.field_types import DeclaredField, Unit, choices, fields_of
from orderbook.book.messages.raw_events import LAYOUTS, Layout, enum_in
from orderbook.protocol import fields as f
from raftgroup.storage import Health

ERROR_CODES = (
    "invalid_request", "unauthorized", "forbidden", "not_found", "method_not_allowed", "request_timeout",
    "body_too_large", "unsupported_media_type", "unknown_pair", "unknown_order", "unknown_member", "rejected",
    "key_reused", "not_leader", "membership_rejected", "transfer_rejected", "not_transferred",
    "recovery_refused", "snapshot_failed", "unavailable", "outcome_unknown", "upgrade_required", "internal",
    "too_many_requests", "not_standby", "no_accounts", "no_history", "demoted", "promotion_refused", "fenced",
    "not_retained", "unknown_asset", "no_archive", "archive_refused", "unknown_mailbox",
)  # fmt: skip


class Problem(f.Document):
    """An invalid field of a request."""

    field: Annotated[str, Field(description="for example `body.price` or `query.limit`")]
    message: Annotated[str, Field(description="what is allowed")]


class Error(f.Document):
    """An error. Programs should use `code` and `reason`; the wording of `message` may change."""

    code: Literal[ERROR_CODES]  # type: ignore[valid-type]  # mypy doesn't accept a constant here
    message: str
    reason: Annotated[str, Field(description="details of `code`, from a fixed set of words")] = ""
    leader: Annotated[str | None, Field(description="name of the leader, if it is another node")] = None
    problems: tuple[Problem, ...] = ()
    index: f.Index = 0
    events: tuple[dict[str, Any], ...] = ()
    order_id: Annotated[int, Field(description="of a client order id whose order is no longer kept")] = 0
    incarnation: Annotated[str, Field(description="that rejected a transfer")] = ""


class ErrorResponse(f.Document):
    """The body of every error."""

    error: Error


class StreamError(f.Document):
    """An error. With status 503, either `code` or `reason` says why this node can't serve the stream."""

    code: str
    message: str
    reason: str = ""


class StreamErrorResponse(f.Document):
    """The error of a WebSocket that was not opened."""

    error: StreamError


_OWNER = "visible to this trader and to admins; empty for others"
_DESCRIPTIONS = {
    "client_order_id": "empty if it has none",
    "price": "ticks; null for a market order",
    "quantity": "lots; 0 for a market order with `funds`",
    "open": "lots that can still be filled",
    "value": "of its fills, in units of the quote asset",
    "fee": "in units of the asset that it receives",
    "trigger_price": "ticks; that of a trailing stop moves",
    "linked_order_id": "the other order, if one cancels the other",
    "client_list_id": "a further client order id that linked orders share, or empty",
    "label": "the Account of an order that came by FIX, or empty",
    "first_order_id": "the order that has the repeated client order id",
    "bid_trader": _OWNER,
    "ask_trader": _OWNER,
    "trade_id": "counts the fills of the pair, and skips ahead after a takeover",
    "transfer_ms": "the `time_ms` that the caller gave the transfer",
}


def names_of(enum: Any) -> Any:
    return Literal[tuple(member.value for member in enum)]


def _json_type(field: DeclaredField) -> Any:
    """Return the type in JSON of a field of a dataclass. It has no range, because events write 0 for none."""
    if field.name == "sequence":
        return f.Sequence
    options = [kind for kind, _ in choices(field.hint)]
    json_type = options[0]
    if enum := enum_in(json_type):
        json_type = names_of(enum)
    elif field.about.is_amount:
        json_type = f.Amount
    elif field.about.unit in (Unit.TICKS, Unit.LOTS):
        json_type = Annotated[int, Field(ge=0)]
    description = _DESCRIPTIONS.get(field.name, field.about.text)
    if NoneType in options:
        json_type |= None
    else:
        description = description.removesuffix("; null for a market order")
    return Annotated[json_type, Field(description=description)] if description else json_type


def _json_fields(record: Any) -> dict[str, Any]:
    """Return the fields of a dataclass as arguments of ``create_model``."""
    found = {}
    for field in fields_of(record):
        default = ... if field.default is MISSING else field.default
        if default is not ... and (field.about.is_amount or isinstance(default, str)):
            default = str(default)
        found[field.name] = (_json_type(field), default)
    return found


def _event_model(layout: Layout) -> Any:
    json_fields: dict[str, Any] = {"event": (Literal[layout.name], ...), **_json_fields(layout.event_class)}
    description = str(layout.event_class.__doc__).replace("``", "`")
    return create_model(f"{layout.event_class.__name__}Event", __base__=f.Document, __doc__=description, **json_fields)


EVENT_MODELS = {kind: _event_model(layout) for kind, layout in LAYOUTS.items()}
Event: Any = Annotated[Union[tuple(EVENT_MODELS.values())], Field(discriminator="event")]  # noqa: UP007 - it needs a tuple
Events: Any = Annotated[list[Event], Field(description="in order of sequence, up to 10,000")]
Omitted = Annotated[int, Field(ge=0, description="number of further events; the event stream contains all of them")]


class Executed(f.Document):
    """The command was executed."""

    index: f.Index
    events: Events
    events_omitted: Omitted


class OrderExecuted(Executed):
    """The command was executed."""

    order_id: int


class OcoExecuted(OrderExecuted):
    """Both orders were accepted. `order_id` is the limit order."""

    stop_order_id: int


class AllCancelled(Executed):
    """All orders are cancelled and can't trade any more."""

    orders: Annotated[int, Field(ge=0, description="number of orders that have been removed from the book")]
    more: Annotated[bool, Field(description="true if later log entries remove further orders")]


class OrderResult(f.Document):
    """The result of one order of a list."""

    outcome: Literal["accepted", "rejected"]
    order_id: Annotated[int, Field(ge=0, description="0 for a rejected order without an id")]
    reason: names_of(RejectReason) | None  # type: ignore[valid-type]
    events: Events


class OrderResults(f.Document):
    """The results, in the order of the request."""

    index: f.Index
    results: list[OrderResult]
    events_omitted: Omitted


_ORDER: Any = {field.name: (_json_type(field), ...) for field in fields_of(book.OrderState) if field.name != "arrival"}
OrderFields: Any = create_model("OrderFields", __base__=f.Document, **_ORDER)


class OrderState(OrderFields):  # type: ignore[misc]
    """An order with the terms of `NewOrder`. A larger `arrival` means a later arrival."""

    arrival: Annotated[int, Field(ge=0)]


class OrderResponse(f.Document):
    """The order."""

    index: f.Index
    order: OrderState


class OrdersResponse(f.Document):
    """The open orders and waiting stops, in order of arrival."""

    index: f.Index
    orders: list[OrderState]
    more: Annotated[bool, Field(description="true if there are more; request them with `after` the last one")]


class FinishedOrdersResponse(f.Document):
    """The finished orders that the group keeps, the last one first."""

    index: f.Index
    orders: list[OrderState]
    more: Annotated[bool, Field(description="true if `limit` excluded some")]


class Balance(f.Document):
    """`held` is reserved for open orders and withdrawals."""

    asset: f.Asset
    decimals: f.Decimals
    free: f.Amount
    held: f.Amount


class Discount(f.Document):
    """The parts of the fees of all pairs that a trader does not pay."""

    maker_bps: f.MakerDiscount
    taker_bps: f.TakerDiscount


class BalancesResponse(f.Document):
    """The balances that are not 0, sorted by asset, and the discount on the fees of new orders."""

    index: f.Index
    trader: f.Name
    balances: list[Balance]
    discount: Discount


Incarnation = Annotated[str, Field(description="that answered, in hexadecimal; if it changes, a wallet must reconcile")]


class TransferExecuted(Executed):
    """The events are `transferred`, or with status 200 one `transfer_repeated`."""

    incarnation: Incarnation


class CommandAnswered(Executed):
    """The book has executed the command, or else its events contain `rejected`."""

    incarnation: Annotated[Incarnation, Field(description="that answered, if the command is a transfer")] = ""


class Withdrawal(f.Document):
    """An open request for a withdrawal."""

    reference: f.Reference
    trader: f.Name
    asset: f.Asset
    amount: f.Amount
    time_ms: int
    sequence: f.Sequence
    payable: Annotated[bool, Field(description="the request survives every takeover, so a wallet may pay it out")]
    frozen: Annotated[bool, Field(description="not payable, because the withdrawals of the trader are frozen")]
    halted: Annotated[bool, Field(description="not payable, because the whole venue is halted")]


class WithdrawalsResponse(f.Document):
    """The open requests, oldest first."""

    index: f.Index
    incarnation: Incarnation
    withdrawals: list[Withdrawal]
    more: Annotated[bool, Field(description="true if there are more; request them with `after` the last sequence")]


class Transfer(f.Document):
    """`withdrawal` is the open request while the status is `held`."""

    reference: f.Reference
    type: names_of(TransferType)  # type: ignore[valid-type]
    status: names_of(TransferStatus)  # type: ignore[valid-type]
    time_ms: int
    withdrawal: Withdrawal | None


class TransferResponse(f.Document):
    """`transfer` is null if the reference is unknown or forgotten."""

    index: f.Index
    incarnation: Incarnation
    transfer: Transfer | None


class Asset(f.Document):
    """`supply` is deposits minus settled withdrawals, and is below 2^62 units."""

    asset: f.Asset
    decimals: f.Decimals
    supply: f.Amount


class AssetsResponse(f.Document):
    """All assets."""

    index: f.Index
    assets: list[Asset]


class InvariantsResponse(f.Document):
    """Without violations, the balances add up to the supply, none is negative, and holds match what is open."""

    index: f.Index
    violations: list[str]


Level = Annotated[list[int], Field(min_length=3, max_length=3, description="[price, quantity, orders]")]


class BookResponse(f.Document):
    """The price levels of both sides, best first."""

    index: f.Index
    pair: f.PairName
    bids: list[Level]
    asks: list[Level]
    revision: f.Revision


Fill: Any = create_model(
    "Fill",
    __base__=f.Document,
    __doc__="A trade at the resting order's price. `bid_open` and `ask_open` are the unfilled quantities after it.",
    **_json_fields(book.Fill),
)


class FillsResponse(f.Document):
    """Fills, oldest first. With `since`, these are the first ones after it, otherwise the latest ones."""

    index: f.Index
    fills: list[Fill]
    more: Annotated[bool, Field(description="true if `limit` excluded some")]
    gap: Annotated[
        bool,
        Field(
            description="true if fills between `since` and the first one here may be missing, because the group keeps "
            "only the latest `fills_kept` of a pair. /v1/streams/fills may have older ones"
        ),
    ]


class Steps(f.Document):
    """The tick and the lot that a pair had before it was listed again."""

    tick: f.Decimal
    lot: f.Decimal
    base_units: Annotated[f.Amount, Field(description="units of the base asset in a lot")]
    quote_units: Annotated[f.Amount, Field(description="units of the quote asset in a tick times a lot")]
    revision: f.Revision


class Pair(f.Document):
    """A trading pair with its limits and fees."""

    pair: f.PairName
    tick: f.Decimal
    lot: f.Decimal
    fills_kept: int
    max_quantity: Annotated[int, Field(description="2^53 - 1 means no limit")]
    min_price: int
    max_price: Annotated[int, Field(description="2^53 - 1 means no limit")]
    max_value: f.Amount
    collar_bps: f.Collar
    reference_price: f.PriceOrZero
    maker_fee: f.Fee
    taker_fee: f.Fee
    min_quantity: int
    min_value: f.Amount
    prevent_self_trade: bool
    last_price: f.PriceOrZero
    base_units: Annotated[f.Amount, Field(description="units of the base asset in a lot")]
    quote_units: Annotated[f.Amount, Field(description="units of the quote asset in a tick times a lot")]
    halted: bool
    delisted: bool
    revision: f.Revision
    has_traded: Annotated[bool, Field(description="in this revision or an earlier one")]
    earlier: Annotated[list[Steps], Field(description="the earlier revisions, oldest first")]


class PairsResponse(f.Document):
    """All pairs, including delisted ones, in order of definition."""

    index: f.Index
    halted: Annotated[bool, Field(description="whether the kill switch has halted all pairs")]
    accounts: f.AccountsName
    decimals: Annotated[dict[str, int], Field(description="of each asset; empty without accounts")]
    pairs: list[Pair]


class Limits(f.Document):
    """The limits that apply to a trader."""

    max_open_orders: f.Limit
    rate_commands: f.Limit
    rate_window_ms: f.Window
    max_stops: f.Limit
    finished_kept: int
    reference_days: int


class Suspension(f.Document):
    """The trader's new orders are rejected."""

    reason: str
    freeze_withdrawals: bool
    since_ms: int


class ConfigurationResponse(f.Document):
    """The settings of the group, and the limits of `trader` or the default limits."""

    index: f.Index
    settings: dict[str, int]
    trader: str | None
    limits: Limits
    suspension: Suspension | None
    has_timer: Annotated[bool, Field(description="whether the timer of /v1/cancel_all_after is running")]


Mode = f.Extensible[Literal["restore", "standby", "inspect"]]
Forced = Annotated[str | None, Field(description="what the last takeover was forced to do without; reconcile after it")]
Skipped = Annotated[list[str], Field(description="unsigned branches, damaged objects and missing entries; up to 16")]


class ArchiveProblem(f.Document):
    """The last failure of this node with an archive."""

    reason: f.Extensible[Literal[
        "unavailable", "denied", "foreign", "fenced", "wrong_key", "not_demoted", "empty", "gap", "damaged",
        "unknown_version", "out_of_range",
    ]]  # fmt: skip
    message: str


class ArchiveGap(f.Document):
    """Entries that the archive lacks, and the log time at which it continues."""

    first: f.Index
    last: f.Index
    time_ms: int


class GroupArchive(f.Document):
    """The archive of this group. It is complete up to `index` and `time_ms`, except for its gaps."""

    url: str
    public_key: Annotated[str | None, Field(description="verifies the objects; null until the URL is claimed")]
    moving_to: Annotated[str | None, Field(description="the new URL, until the group has left `url`")]
    interval: Annotated[float, Field(description="seconds; 0 if this member has no `archive.url`")]
    index: f.Index
    time_ms: int
    snapshot_index: f.Index
    lag_entries: int
    lag_seconds: Annotated[float, Field(description="age of the oldest change that is not archived")]
    writer: str | None
    overflowed: Annotated[bool, Field(description="this member lacks entries that are not archived")]
    gaps: int
    last_gap: ArchiveGap | None
    holes: Annotated[int, Field(description="times that objects were found lost or damaged; a new chain follows each")]
    last_hole: str | None
    problem: ArchiveProblem | None


class GroupBootstrap(f.Document):
    """This node replays the archive of another group, which ends at `archive_index`. It has applied `index`."""

    mode: Mode
    url: str
    index: f.Index
    time_ms: int
    archive_index: f.Index
    skipped: Skipped
    promoting: bool
    refusal: Annotated[str | None, Field(description="why the last promotion was refused")]
    problem: ArchiveProblem | None


class GroupOrigin(f.Document):
    """The state of another group from which this one started. It has none of that group's later entries."""

    mode: Mode
    url: Annotated[str | None, Field(description="of the archive that had this state; null in a copy for inspection")]
    incarnation: str
    index: f.Index
    time_ms: int
    state_hash: str
    predecessors: Annotated[int, Field(description="number of incarnations that the takeover has ended")]
    end_index: Annotated[int | None, Field(description="of the archive; above `index` if entries were undone")]
    skipped: Skipped
    is_planned: Annotated[bool, Field(description="promoted with the token of a demotion, so nothing is lost")]
    promoted_by: str | None
    promoted_ms: int | None
    lost_entries: Annotated[int | None, Field(description="a lower bound, or null if none is known")]


class Demotion(f.Document):
    """The group executes no commands since `index`. A promotion with `token` proves that it loses nothing."""

    index: f.Index
    state_hash: str
    token: str
    fence: Annotated[str | None, Field(description="what the group has found in its archive, and what to do now")]


class GroupDemotion(Demotion):
    """The group executes no commands since `index`. The token is usable when `is_archived` is true."""

    is_archived: bool


class PromotionResponse(f.Document):
    """The standby has become a group with this incarnation."""

    incarnation: str
    origin: GroupOrigin
    forced: Forced


class ArchiveCheckResponse(f.Document):
    """`hole` describes a lost or damaged object of the newest chain. The group then begins a new chain."""

    hole: str | None


class ChangeResponse(f.Document):
    """The change is committed."""

    index: f.Index


class Identity(f.Document):
    """A node."""

    name: str
    id: f.MemberId


class GroupMember(f.Document):
    """A member of the group. Only the leader knows `match` and the fields after it; on other nodes they are null."""

    name: str
    id: f.MemberId
    role: f.Extensible[Literal["voter", "outgoing", "learner"]]
    leader: bool
    connected: Annotated[bool, Field(description="this node has a connection to the member, or is the member")]
    match: Annotated[f.Index | None, Field(description="last log index on the member's disk")]
    lag: Annotated[int | None, Field(ge=0, description="entries that are not on the member's disk yet")]
    active: Annotated[bool | None, Field(description="has answered within an election timeout")]
    caught_up: Annotated[bool | None, Field(description="can become a voter")]
    progress: f.Extensible[Literal["probe", "replicate", "snapshot"]] | None


class GroupConfiguration(f.Document):
    """The members. During a change, `committed` is false, and `joint` is true in the joint configuration."""

    index: f.Index
    committed: bool
    joint: bool
    members: list[GroupMember]


Digest = Annotated[str | None, Field(description="SHA-256 of the file in hexadecimal", pattern="^[0-9a-f]{64}$")]
Expiry = Annotated[int | None, Field(description="seconds since the epoch")]


class GroupCredentials(f.Document):
    """The credentials that this node has loaded, or null. `client_certificate` is a separate one for clients."""

    certificate: Digest
    certificate_expires: Expiry
    client_certificate: Digest
    client_certificate_expires: Expiry
    trust: Digest
    token_keys: Digest


class ProcessPlace(f.Document):
    """A process. `machine` is empty if the process didn't send it."""

    address: str
    machine: str


class NameConflict(f.Document):
    """Two processes use the name of one member. The node is connected to `kept` and rejects `refused`."""

    name: str
    kept: ProcessPlace
    refused: ProcessPlace


class LogTimeResponse(f.Document):
    """The new log time, and the resting orders with an expiry. They expire when log time reaches it."""

    index: f.Index
    log_time_ms: int
    set_back_ms: Annotated[int, Field(description="0 if log time was not ahead of the voters' clocks")]
    orders_with_expiry: int
    first_expiry_ms: int | None


class VersionRaise(f.Document):
    """The leader will activate this version of the matching rules. Then older programs can't run the group."""

    version: int
    in_ms: Annotated[int, Field(ge=0, description="remaining time; it starts again when the leader changes")]


class TokenKey(f.Document):
    """What this node accepts from the key that has signed the client's token."""

    roles: list[str]
    max_ttl: Annotated[int, Field(description="the longest lifetime of a token, in seconds")]


class GroupResponse(f.Document):
    """The status of this member. `state_hash` is of the state at `index`; only admins and auditors get it."""

    index: f.Index
    name: str
    id: f.MemberId
    phase: f.Extensible[
        Literal[
            "unassigned", "standby", "member", "verifying", "outdated", "restoring", "quarantined", "halted", "stopped"
        ]
    ]
    waits_for: Annotated[str, Field(description="why this node doesn't participate in a group yet")]
    online: bool
    incarnation: Annotated[str, Field(description="in hexadecimal; empty without a group")]
    group_id: Annotated[str, Field(description="in hexadecimal; equal on all nodes with the same group key")]
    role: f.Extensible[Literal["follower", "pre_candidate", "candidate", "leader", "learner"]]
    term: int
    leader: str | None
    transferring_to: str | None
    first_index: int
    last_index: f.Index
    last_term: int
    commit: f.Index
    applied: f.Index
    state_hash: str
    log_time_ms: int
    log_time_ahead_ms: Annotated[
        int | None, Field(description="compared with the voters' clocks; null except on the leader")
    ]
    snapshot_index: f.Index
    disk: Annotated[f.Extensible[Health], Field(description="`ok`, `stalled`, or why the file system can't grow")]
    configuration: GroupConfiguration
    unassigned_nodes: Annotated[list[Identity], Field(description="connected nodes that can be added to the group")]
    nodes: Annotated[list[str], Field(description="URLs of all nodes, from the key `page.nodes`; may be empty")]
    machine: str
    version: Annotated[int, Field(description="version of the matching rules in force")]
    version_supported: int
    version_raise: Annotated[VersionRaise | None, Field(description="null except on the leader")]
    accounts: f.AccountsName
    awaits_resume: Annotated[
        bool, Field(description="after a takeover: no orders and no payouts until /v1/takeover/resume")
    ] = False
    venue_id: Annotated[
        str, Field(description="in hexadecimal; random, and kept by every takeover; empty before the first entry")
    ] = ""
    horizon_ms: Annotated[int, Field(description="time of the newest transfer whose reference is forgotten, or 0")] = 0
    engine: Annotated[
        f.Extensible[Literal["compiled", "interpreted"]], Field(description="form of this node's matching engine")
    ]
    book_filled: Annotated[
        float, Field(description="used share of the memory for open orders; new orders are rejected from 1 on")
    ]
    auth: Annotated[f.Extensible[Literal["none", "tokens"]], Field(description="with `none`, every client is an admin")]
    credentials: GroupCredentials
    token_key: TokenKey | None = None
    history_digest: Annotated[str, Field(description="by which the history recognizes nodes; not public")] = ""
    name_refused: Annotated[str, Field(description="why peers reject this node: another process uses its name")]
    name_conflicts: Annotated[list[NameConflict], Field(description="detected by this node in the last minute")]
    archive: GroupArchive | None
    bootstrap: GroupBootstrap | None
    origin: GroupOrigin | None
    demotion: GroupDemotion | None
    forced: Forced
    safe_index: Annotated[int, Field(ge=0, description="entries up to it survive every takeover that is not forced")]


class MembershipResponse(f.Document):
    """The new configuration is committed."""

    configuration_index: f.Index


class LeadershipResponse(f.Document):
    """The new leader."""

    leader: str


class RecoveryResponse(f.Document):
    """This node continues as the only member, with a new incarnation."""

    incarnation: Annotated[str, Field(description="the new incarnation, in hexadecimal")]
    forced: Forced


class SnapshotResponse(f.Document):
    """The snapshot contains the state at `index`."""

    index: f.Index
