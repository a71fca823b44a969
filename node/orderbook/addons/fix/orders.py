"""The commands for the messages of order entry and drop copy. This module has no I/O.

A price or a quantity that is not a multiple of its step is rejected, and never rounded. So is a term that would change
what an order does, if the book does not offer it. A standard field that this module does not know counts as such a
term.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from decimal import Decimal
from functools import lru_cache

from orderbook.addons.fix.codec import Message, milliseconds
from orderbook.addons.fix.fields import (
    CHARACTER,
    DECIMAL,
    ENVELOPE,
    TIMESTAMP,
    Format,
    Layout,
    Reason,
    Table,
    business_reject,
    one_of,
)
from orderbook.addons.fix.reports import (
    NO_ORDER,
    NO_SYMBOL,
    SIDES,
    TIMES_IN_FORCE,
    UNNAMED,
    Request,
    printable,
    rejection,
)
from orderbook.addons.fix.session import Execute
from orderbook.addons.fix.tags import MsgType, OrdType, Tag
from orderbook.book import (
    AmendOrder,
    CancelAll,
    CancelOrder,
    Command,
    Order,
    OrderState,
    OrderType,
    PlaceOrder,
    ReportOrder,
    SelfTrade,
    Side,
    TimeInForce,
)
from orderbook.book.messages.constants import MAX_LABEL, MAX_REQUEST
from orderbook.client.pairs import Listing, Pair, Step
from raftgroup.runtime import Runtime

STALE_MS = 30_000
REQUEST_BYTES = 180  # leaves space for the symbol and the counts of a mass status
_DAY_MS = 86_400_000
_SIDES = {code: side for side, code in SIDES.items()}
_TIMES_IN_FORCE = {code: time_in_force for time_in_force, code in TIMES_IN_FORCE.items()}
_DAY, _GOOD_TILL_DATE = "0", TIMES_IN_FORCE[TimeInForce.GTD]
_RESTING = (_DAY, TIMES_IN_FORCE[TimeInForce.GTC], _GOOD_TILL_DATE)
_LIMITS = (OrdType.LIMIT, OrdType.STOP_LIMIT)
_STOPS = (OrdType.STOP, OrdType.STOP_LIMIT, OrdType.MARKET_IF_TOUCHED)
_ONE_PAIR, _ALL_ORDERS = "1", "7"  # MassCancelRequestType and MassStatusReqType
_POST_ONLY = "6"  # ExecInst
_ID_BITS = 96
_WITH_TERMS = (MsgType.NEW_ORDER_SINGLE, MsgType.ORDER_CANCEL_REPLACE_REQUEST)
_REFERENCES = {
    MsgType.ORDER_MASS_CANCEL_REQUEST: Tag.MASS_CANCEL_REQUEST_TYPE,
    MsgType.ORDER_MASS_STATUS_REQUEST: Tag.MASS_STATUS_REQ_ID,
    MsgType.ORDER_STATUS_REQUEST: Tag.ORD_STATUS_REQ_ID,
}
_ABOUT_AN_ORDER = (MsgType.ORDER_CANCEL_REQUEST, MsgType.ORDER_CANCEL_REPLACE_REQUEST)
_FIRST_USER_DEFINED_TAG = 5000
_MAX_SHOW = 210  # with the value 0, it asks for a hidden order
# These fields describe a request, its parties or its pair. They ask for nothing, and so are ignored.
DESCRIPTIVE_TAGS = frozenset((
    21, 22, 48, 58, 60, 75, 100, 107, 207, 229, 350, 351, 354, 355, 376, 377, 447, 448, 452, 453, 454, 455, 456, 523,
    526, 528, 529, 581, 582, 583, 660, 802, 803,
))  # fmt: skip
# With one of these values, a field asks for what the book does anyway.
NEUTRAL_VALUES = {
    77: ("O",),  # PositionEffect
    114: ("N",),  # LocateReqd
    121: ("N",),  # ForexReq
    167: ("FOR", "FXSPOT"),  # SecurityType
    423: ("2",),  # PriceType
    460: ("4",),  # Product
    544: ("1",),  # CashMargin
}

# Answers repeat Side and MassCancelRequestType, so they must have values of the standard.
_FORMATS = {
    **dict.fromkeys((38, 44, 99, 152, 111), DECIMAL),
    **dict.fromkeys((40, 59), CHARACTER),
    **dict.fromkeys((60, 126), TIMESTAMP),
    1: Format(re.compile(f"[ -~]{{1,{MAX_LABEL}}}").fullmatch, Reason.VALUE_OUT_OF_RANGE),
    54: one_of(*"123456789ABCDEFG"),
    530: one_of(*"1234567"),
    585: one_of(*"12345678"),
}
_STATUS = {
    MsgType.ORDER_STATUS_REQUEST: Layout((11, 54, 55), (37, 790, 1)),
    MsgType.ORDER_MASS_STATUS_REQUEST: Layout((584, 585), (55, 54)),
}
_TRADING = {
    MsgType.NEW_ORDER_SINGLE: Layout((11, 54, 55, 40), (38, 152, 15, 44, 99, 59, 126, 18, 111, 1, 60)),
    MsgType.ORDER_CANCEL_REQUEST: Layout((11, 41), (37, 55, 54, 38, 152, 1, 60)),
    MsgType.ORDER_CANCEL_REPLACE_REQUEST: Layout((11, 41, 55), (37, 54, 38, 15, 44, 40, 59, 126, 18, 111, 1, 60)),
    MsgType.ORDER_MASS_CANCEL_REQUEST: Layout((11, 530), (55, 60)),
}
ORDERS_TABLE = Table(_FORMATS, _STATUS | _TRADING)
DROP_COPY_TABLE = Table(_FORMATS, _STATUS)
_ACCEPTED_TAGS = {
    type: ENVELOPE | DESCRIPTIVE_TAGS | {*layout.required, *layout.optional}
    for type, layout in (_STATUS | _TRADING).items()
}

Reply = str | Execute


class _Invalid(Exception):
    """The gateway rejects a request. The text begins with the reason."""


class OrderEntry:
    """Translates the valid messages of one session. ``listing`` is updated by its owner."""

    def __init__(self, runtime: Runtime, listing: Listing, self_trade: SelfTrade) -> None:
        self._runtime = runtime
        self._listing = listing
        self._self_trade = self_trade

    def translate(self, message: Message, open_orders: Sequence[OrderState[int]] = ()) -> Iterable[Reply]:
        """Return the commands for a message, or its answer. Only a mass status request needs ``open_orders``."""
        request = _request_of(message)
        packed = request.packed()
        if len(packed.encode()) > REQUEST_BYTES:
            return [
                business_reject(
                    message, 0, f"ids, Account, Symbol and OrderQty may have {REQUEST_BYTES} bytes in total"
                )
            ]
        if message.type in _WITH_TERMS and message.get(Tag.POSS_RESEND) == "Y":
            text = "an order with PossResend is not executed; ask for its status with H"
            return [business_reject(message, 0, text, request.client_id)]
        try:
            _check_other_fields(message)
            if message.type == MsgType.ORDER_MASS_STATUS_REQUEST:
                return self._mass_status(request, _selected(message, open_orders))
            return [Execute(self._command(message), packed, request.account)]
        except _Invalid as error:
            if message.type not in _ABOUT_AN_ORDER:
                return [self._rejection(request, str(error))]
            # The answer needs the status of the order. With "rejected", the client would take the order for ended.
            packed = request._replace(problem=printable(str(error))).packed()
            status = ReportOrder(_order_id(message, Tag.ORIG_CL_ORD_ID))
            return [Execute(status, packed.encode()[:MAX_REQUEST].decode())]

    def _rejection(self, request: Request, text: str) -> str:
        return rejection(request, text, f"r-{self._runtime.random.getrandbits(_ID_BITS):024x}", self._runtime.wall_ms())

    def _mass_status(self, request: Request, orders: Sequence[OrderState[int]]) -> Iterator[Reply]:
        if not orders:
            yield self._rejection(request._replace(total="0", is_last="Y"), "unknown_order: no order is open")
        for number, order in enumerate(orders, 1):
            is_last = "Y" if number == len(orders) else "N"
            each = request._replace(symbol=order.pair, side=SIDES[order.side], total=str(len(orders)), is_last=is_last)
            yield Execute(ReportOrder(order.id), each.packed())

    def _command(self, message: Message) -> Command:
        if message.type == MsgType.ORDER_CANCEL_REQUEST:
            id, second_id = _order_ids(message)
            return CancelOrder(id, pair=_symbol(message), side=_side(message), orig_client_order_id=second_id)
        if message.type == MsgType.ORDER_STATUS_REQUEST:
            return ReportOrder(_order_id(message, Tag.CL_ORD_ID))
        if message.type == MsgType.ORDER_MASS_CANCEL_REQUEST:
            scope = message[Tag.MASS_CANCEL_REQUEST_TYPE]
            if scope != _ONE_PAIR and (scope != _ALL_ORDERS or _symbol(message)):
                raise _Invalid("unsupported: MassCancelRequestType (530) must be 1, or 7 without a Symbol (55)")
            return CancelAll(pair=self._pair(message).name if scope == _ONE_PAIR else None)
        if Tag.ORIG_SENDING_TIME in message and self._age_ms(message) > STALE_MS:
            raise _Invalid(f"stale_order: OrigSendingTime (122) is more than {STALE_MS // 1000} s old")
        pair = self._pair(message)
        _check_terms(message, pair)
        price = _steps(pair.tick, message.get(Tag.PRICE), "invalid_price", "Price")
        quantity = _steps(pair.lot, message.get(Tag.ORDER_QTY), "invalid_quantity", "OrderQty")
        if message.type == MsgType.ORDER_CANCEL_REPLACE_REQUEST:
            return self._replacement(message, pair, price, quantity)
        return PlaceOrder(self._order(message, pair, price, quantity))

    def _age_ms(self, resent: Message) -> int:
        """Return the time since the first attempt. The client's own clock counts if it is ahead of the gateway's."""
        now = max(self._runtime.wall_ms(), milliseconds(resent[Tag.SENDING_TIME]) or 0)
        return now - (milliseconds(resent[Tag.ORIG_SENDING_TIME]) or 0)

    def _pair(self, message: Message) -> Pair:
        if (pair := self._listing.pairs.get(message.get(Tag.SYMBOL, ""))) is None:
            raise _Invalid("unknown_pair: Symbol (55) must be the name of a pair, such as ETH/USDC")
        return pair

    def _replacement(self, message: Message, pair: Pair, price: int | None, quantity: int | None) -> AmendOrder:
        """The book compares the terms that cannot change with those of the order. An omitted one is not compared."""
        get = message.get
        is_limit = get(Tag.ORD_TYPE, OrdType.LIMIT) == OrdType.LIMIT
        if not is_limit or get(Tag.TIME_IN_FORCE, _DAY) not in _RESTING:
            raise _Invalid("unsupported: a replacement can change only OrderQty (38) and Price (44) of a limit order")
        has_lifetime = Tag.TIME_IN_FORCE in message or Tag.EXPIRE_TIME in message
        id, second_id = _order_ids(message)
        return AmendOrder(
            id,
            price,
            quantity,
            client_order_id=message[Tag.CL_ORD_ID],
            pair=pair.name,
            revision=pair.revision,
            side=_side(message),
            orig_client_order_id=second_id,
            post_only=Tag.EXEC_INST in message,
            display=_steps(pair.lot, get(Tag.MAX_FLOOR), "invalid_display", "MaxFloor"),
            expires=(self._lifetime(message)[1] or 0) if has_lifetime else None,
        )

    def _order(self, message: Message, pair: Pair, price: int | None, quantity: int | None) -> Order:
        get, type = message.get, message[Tag.ORD_TYPE]
        is_limit, is_stop = type in _LIMITS, type in _STOPS
        if not (is_limit or is_stop or type == OrdType.MARKET):
            raise _Invalid("unsupported: OrdType (40) must be 1, 2, 3, 4 or J")
        if is_limit and price is None:
            raise _Invalid("invalid_price: this OrdType needs Price (44)")
        if is_stop == _is_zero(get(Tag.STOP_PX, "0")):
            raise _Invalid("invalid_trigger: StopPx (99) is required with OrdType 3, 4 and J, and allowed only there")
        funds = _steps(pair.quote_unit, get(Tag.CASH_ORDER_QTY), "invalid_funds", "CashOrderQty")
        if (quantity is None) == (funds is None):
            raise _Invalid("invalid_quantity: an order needs either OrderQty (38) or CashOrderQty (152)")
        time_in_force, expires = self._lifetime(message)
        return Order(
            None,
            pair.name,
            _SIDES[message[Tag.SIDE]],
            price if is_limit else None,
            quantity or 0,
            type=OrderType.LIMIT if is_limit else OrderType.MARKET,
            time_in_force=time_in_force,
            expires=expires,
            post_only=Tag.EXEC_INST in message,
            self_trade=self._self_trade,
            client_order_id=message[Tag.CL_ORD_ID],
            display=_steps(pair.lot, get(Tag.MAX_FLOOR), "invalid_display", "MaxFloor"),
            funds=funds,
            worst_price=None if is_limit else price,
            trigger_price=_steps(pair.tick, get(Tag.STOP_PX), "invalid_trigger", "StopPx") if is_stop else None,
            take_profit=type == OrdType.MARKET_IF_TOUCHED,
            revision=pair.revision,
        )

    def _lifetime(self, message: Message) -> tuple[TimeInForce, int | None]:
        code = message.get(Tag.TIME_IN_FORCE, _DAY)
        if (code == _GOOD_TILL_DATE) != (Tag.EXPIRE_TIME in message):
            raise _Invalid("invalid_expiry: ExpireTime (126) is required with TimeInForce 6, and allowed only there")
        if code == _DAY:
            if message.get(Tag.ORD_TYPE) == OrdType.MARKET:
                return TimeInForce.GTC, None
            return TimeInForce.GTD, (self._runtime.wall_ms() // _DAY_MS + 1) * _DAY_MS
        if code not in _TIMES_IN_FORCE:
            raise _Invalid("unsupported: TimeInForce (59) must be 0, 1, 3, 4 or 6")
        return _TIMES_IN_FORCE[code], milliseconds(message[Tag.EXPIRE_TIME]) if code == _GOOD_TILL_DATE else None


def _check_terms(message: Message, pair: Pair) -> None:
    """Reject what a new order or a replacement asks for, if the book would do something else."""
    get = message.get
    _side(message)
    if get(Tag.EXEC_INST, _POST_ONLY) != _POST_ONLY:
        raise _Invalid("unsupported: ExecInst (18) must be 6, or absent")
    asset = pair.quote if Tag.CASH_ORDER_QTY in message else pair.base
    if get(Tag.CURRENCY, asset) != asset:  # at other venues, it selects the asset of OrderQty
        raise _Invalid(f"unsupported: Currency (15) must be {asset}, the asset of the order's size, or absent")


def _check_other_fields(message: Message) -> None:
    """Reject the standard fields that the gateway does not follow, unless they ask for nothing."""
    accepted = _ACCEPTED_TAGS[message.type]
    if accepted.issuperset(message.tags):
        return
    for tag, value in zip(message.tags, message.values, strict=True):
        if tag in accepted or tag >= _FIRST_USER_DEFINED_TAG or value in NEUTRAL_VALUES.get(tag, ()):
            continue
        if not _is_zero(value) or tag == _MAX_SHOW:
            raise _Invalid(f"unsupported: tag {tag} is not offered in this message; omit it")


def _selected(request: Message, orders: Sequence[OrderState[int]]) -> list[OrderState[int]]:
    """Return the orders that a mass status request asks for."""
    scope, pair, side = request[Tag.MASS_STATUS_REQ_TYPE], _symbol(request), _side(request)
    if scope != _ALL_ORDERS and not (scope == _ONE_PAIR and pair):
        raise _Invalid("unsupported: MassStatusReqType (585) must be 7, or 1 with a Symbol (55)")
    return [order for order in orders if pair in ("", order.pair) and side in (None, order.side)]


def _symbol(message: Message) -> str:
    symbol = message.get(Tag.SYMBOL, NO_SYMBOL)
    return "" if symbol == NO_SYMBOL else symbol


def _side(message: Message) -> Side | None:
    if (code := message.get(Tag.SIDE)) is not None and code not in _SIDES:
        raise _Invalid("unsupported: Side (54) must be 1 or 2")
    return None if code is None else _SIDES[code]


def _is_zero(value: str) -> bool:
    """Some programs send 0 for a field that they do not use."""
    return not value.strip("0.")


def _request_of(message: Message) -> Request:
    get, type = message.get, message.type
    client_id, account = get(Tag.CL_ORD_ID, ""), get(Tag.ACCOUNT, "")
    if type == MsgType.NEW_ORDER_SINGLE:
        return Request(type, client_id, message[Tag.SYMBOL], message[Tag.SIDE], get(Tag.ORDER_QTY, ""), account=account)
    if type in _ABOUT_AN_ORDER:
        return Request(type, client_id, original_id=message[Tag.ORIG_CL_ORD_ID], account=account)
    reference = get(_REFERENCES[type], "")
    if type == MsgType.ORDER_MASS_STATUS_REQUEST:
        return Request(type, reference=reference)
    return Request(type, client_id, get(Tag.SYMBOL, ""), get(Tag.SIDE, ""), reference=reference)


def _order_id(message: Message, client_id_tag: int) -> int | str:
    """Return OrderID, or else what a client order id names. An invalid OrderID is 0, which the book rejects."""
    text = message.get(Tag.ORDER_ID, NO_ORDER)
    if text == NO_ORDER:
        if not message[client_id_tag].startswith(UNNAMED):
            return message[client_id_tag]
        text = message[client_id_tag].removeprefix(UNNAMED)
    return int(text) if text.isdecimal() and len(text) <= 16 else 0


def _order_ids(message: Message) -> tuple[int | str, str]:
    """Return the id that selects the order of a cancel or a replacement, and a client order id that it must have."""
    id, original = _order_id(message, Tag.ORIG_CL_ORD_ID), message[Tag.ORIG_CL_ORD_ID]
    return id, "" if original in (id, f"{UNNAMED}{id}", NO_ORDER) else original


@lru_cache(1 << 14)
def _steps(step: Step, text: str | None, reason: str, name: str) -> int | None:
    try:
        return None if text is None else step.count(Decimal(text), name)
    except ValueError as error:
        raise _Invalid(f"{reason}: {error}") from None
