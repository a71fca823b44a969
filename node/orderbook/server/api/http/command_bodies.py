"""The commands in JSON, for HTTP and the order stream. Their structs follow from the declarations in ``commands``.

For example, the route of ``HaltPair`` has the pair in its path. So its body is ``body_of(HaltPair, "pair")``, a struct
with the single key ``cancel``. ``json_input`` decodes it, and ``body.command(pair="ETH/USDC")`` returns the command.

A struct has the fields of its command, with the ranges and descriptions of ``field_types``. An amount is a string of
digits. An optional text may be null.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import MISSING
from enum import EnumType
from functools import cache
from types import NoneType
from typing import Annotated, Any, ClassVar, Union, get_args, get_origin

from msgspec import NODEFAULT, Meta, defstruct

from orderbook.book import AmendOrder, CancelOrder, Command, Order, PlaceOco
from orderbook.book.messages.commands import Row, order_row, record_of
from orderbook.book.messages.field_types import About, DeclaredField, choices, fields_of
from orderbook.protocol import fields as f
from orderbook.protocol.patterns import END
from orderbook.server.api.http.json_input import Input, InvalidKey

# These encoders only read attributes, so they can take a struct. Creating its command first would triple the time.
_DIRECT_ENCODERS = {Order: order_row} | {kind: kind.encoded for kind in (PlaceOco, CancelOrder, AmendOrder)}


class Body(Input):
    """The base of the structs. ``declared`` is the class of the command, or of a record in a command."""

    declared: ClassVar[Any]

    def command(self, **from_url: Any) -> Any:
        """Return the command. ``from_url`` are the fields that the struct omits."""
        record = record_of(self.declared)
        given = ((field, getattr(self, field.name, None)) for field in fields_of(record))
        values = {field.name: _value(field, value) for field, value in given if value is not None}
        created = record(**values, **from_url) if record is not Order else Order(**{"id": None, "price": None} | values)
        return created if record is self.declared else self.declared(created)

    def encoded(self) -> Row:
        return self.command().encoded()  # type: ignore[no-any-return]


def _value(field: DeclaredField, value: Any) -> Any:
    if isinstance(value, list):
        return [item.command() for item in value]
    return value.command() if isinstance(value, Body) else int(value) if field.about.is_amount else value


@cache
def body_of(declared: Any, *in_url: str) -> Any:
    """Return the struct for a command or a record, without the fields ``in_url``."""
    return _struct(declared, "NewOrder" if declared is Order else declared.__name__, in_url)


def message_of(kind: type[Command]) -> Any:
    """Return the struct for a command of the order stream, whose key ``op`` names the command."""
    return _struct(kind, f"{kind.__name__}Command", (), tag_field="op", tag=kind.declaration.op)


def _struct(declared: Any, name: str, in_url: Sequence[str], **tag: Any) -> Any:
    record = record_of(declared)
    namespace = {"declared": declared, "__doc__": declared.__doc__.replace("``", "`")}
    keys = {field.name: _key(field) for field in fields_of(record) if field.name not in in_url}
    if record is Order:
        keys["quantity"] = ("quantity", keys["quantity"][1] | None, None)
        namespace |= {"rules": f.one_of("quantity", "funds"), "__post_init__": _check_size}
    elif issubclass(declared, Command) and (names := declared.declaration.some_of):
        namespace |= {"rules": f.some_of(*names), "__post_init__": _check_some_of}
    if record in _DIRECT_ENCODERS:
        namespace["encoded"] = _DIRECT_ENCODERS[record]
    return defstruct(name, keys.values(), bases=(Body,), namespace=namespace, kw_only=True, module=__name__, **tag)


def _key(field: DeclaredField) -> tuple[str, Any, Any]:
    """Return the name, the type and the default of a key."""
    options = dict(choices(field.hint))
    is_optional = NoneType in options or field.default == ""
    options.pop(NoneType, None)
    types = [_json_type(kind, about) for kind, about in options.items()] + [None] * is_optional
    default = None if is_optional else field.default
    json_type: Any = Annotated[Union[tuple(types)], Meta(description=field.about.text or None)]  # noqa: UP007 - needs a tuple
    return field.name, json_type, NODEFAULT if default is MISSING or field.about.required else default


def _json_type(kind: Any, about: About) -> Any:
    if hasattr(kind, "__dataclass_fields__"):
        return body_of(kind)
    if kind is bool or isinstance(kind, EnumType):
        return kind
    rules = f.constraints(kind, about)
    if "pattern" in rules:
        rules["pattern"] += END
    if get_origin(kind) is Sequence:
        kind = list[body_of(*get_args(kind))]  # type: ignore[misc]
    return Annotated[str if about.is_amount else kind, Meta(**rules, extra={"unit": about.unit and about.unit.value})]


def _check_size(order: Any) -> None:
    """Require either ``quantity`` or ``funds``, and give both the values that they have in an ``Order``."""
    if (order.quantity is None) == (order.funds is None):
        raise InvalidKey("quantity", "either quantity or funds is required")
    if order.quantity is None:
        order.quantity, order.funds = 0, int(order.funds)


def _check_some_of(body: Any) -> None:
    names = body.declared.declaration.some_of
    for name in names:
        if getattr(body, name) is not None:
            return
    raise ValueError(f"expected at least one of {', '.join(names)}")
