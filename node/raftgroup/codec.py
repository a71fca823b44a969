"""Encodes values as msgpack by their declared type: commands, results and states of machines, and messages of streams.

Types are checked in both directions, so a decoded value is equal to the original and has the same types. An int in the
place of a float remains an int. A time keeps its offset, but not ``fold`` or the name of the offset. The bytes of a
value are the same in every process.

==================================================  ==============================================================
annotation                                          encoding
==================================================  ==============================================================
None, bool, int, float, str, bytes, Literal         the value; an integer beyond 64 bits as hexadecimal text
Decimal, UUID, datetime, date, time, timedelta      text
Enum                                                the name of the member; for a Flag, its value
list, tuple, deque, SortedList                      an array
set, frozenset                                      an array, sorted by the encodings of the elements
dict, SortedDict                                    an array of two arrays: the keys and the values
dataclass, msgspec.Struct                           a map by field name; missing fields get their defaults
NamedTuple                                          an array; missing fields get their defaults
a union                                             a map from the name of the class, as bytes, to the value
==================================================  ==============================================================

msgspec's own decoder is not used, because it needs tags for a union of classes, and its encoder checks no types.
"""

from __future__ import annotations

import dataclasses
import typing
from collections import deque
from collections.abc import Callable, Iterable
from datetime import date, datetime, time, timedelta, timezone  # noqa: TID251 - only the classes, not the clock
from decimal import Decimal
from enum import Enum, Flag
from functools import cached_property
from reprlib import repr as shown
from types import NoneType, UnionType
from typing import Annotated, Any, Generic, Literal, NamedTuple, TypeVar, Union, get_args, get_origin, get_type_hints
from uuid import UUID  # noqa: TID251 - only the class

import msgpack
import msgspec
from sortedcontainers import SortedDict, SortedList

T = TypeVar("T")
Convert = Callable[[Any], Any]

_PLAIN = (NoneType, bool, str, bytes)
_AS_TEXT = (Decimal, UUID, date, timedelta)
_COLLECTIONS = (list, deque, SortedList, set, frozenset)
_SUPPORTED = (
    "None, bool, int, float, str, bytes, Decimal, UUID, dates and times, enums, Literal, dataclasses, msgspec structs, "
    "named tuples, unions, and list, tuple, set, frozenset, deque, dict, SortedList and SortedDict with element types"
)


class Codec(Generic[T]):
    """Encodes the values of one annotation. Errors begin with ``name``, followed by the path of the field.

    With ``tagged``, the encoding names the value's class even if the annotation isn't a union, so that it can become
    one later. Raises TypeError if the annotation is not supported.

    ``schema`` describes the classes and fields. If a change of the annotation changes the bytes of a value, it differs.
    """

    def __init__(self, annotation: Any, name: str, *, tagged: bool = False) -> None:
        self._name = name
        builder = _Builder()
        self._form = builder.union([annotation], name) if tagged else builder.form(annotation, name)
        self.schema = " ".join(builder.names)

    def encode(self, value: T) -> bytes:
        """Raises TypeError if the value, or a part of it, doesn't have its declared type."""
        try:
            packed: bytes = msgpack.packb(self._form.dump(value))
        except _Mismatch as error:
            raise TypeError(f"{self._name}{error.path}: {error}") from None
        return packed

    def decode(self, data: bytes) -> T:
        """Raises ValueError if the bytes are not the encoding of such a value."""
        try:
            value: T = self._form.load(msgpack.unpackb(data))
        except _Mismatch as error:
            raise ValueError(f"{self._name}{error.path}: {error}") from None
        except (ValueError, TypeError, RecursionError) as error:
            raise ValueError(f"{self._name}: malformed encoding: {error!r:.200}") from error
        return value


def annotations_of(owner: Any) -> dict[str, Any]:
    """Return the evaluated annotations of a class or function. Raises TypeError if one has an unknown name."""
    try:
        return get_type_hints(owner)
    except NameError as error:
        raise TypeError(f"an annotation of {owner.__qualname__} can't be evaluated: {error} in its module") from error


def fields_of(cls: type) -> tuple[str, ...] | None:
    """Return the field names of a dataclass or a msgspec struct, and None for other classes."""
    if issubclass(cls, msgspec.Struct):
        return cls.__struct_fields__
    return tuple(field.name for field in dataclasses.fields(cls)) if dataclasses.is_dataclass(cls) else None


class _Mismatch(Exception):
    path = ""


class _Form(NamedTuple):
    """Converts the values of ``cls`` to those of msgpack, and back."""

    cls: type
    dump: Convert
    load: Convert


class _Builder:
    """Creates the forms of annotations. ``where`` names the annotation in errors."""

    def __init__(self) -> None:
        self._records: dict[Any, _Form] = {}  # a record may contain itself
        self.names: list[str] = []  # of all classes and fields, in the order of their declarations

    def form(self, annotation: Any, where: str) -> _Form:
        annotation = _resolved(annotation)
        cls, arguments = get_origin(annotation) or annotation, get_args(annotation)
        if cls in (Union, UnionType, Literal):
            return self.union([annotation], where)
        self.names.append(getattr(cls, "__name__", ""))
        if cls in _PLAIN:
            return _Form(cls, _checking(cls), _checking(cls))
        if cls is int:
            return _Form(int, _dump_int, _load_int)
        if cls is float:
            return _Form(float, _dump_float, _load_float)
        if cls in (datetime, time):
            return _time(cls)
        if cls in _AS_TEXT:
            return _by_msgspec(cls)
        if cls is tuple and arguments and arguments[-1] is not ...:
            return _tuple(tuple, [self.form(argument, where) for argument in arguments])
        if cls in (*_COLLECTIONS, tuple) and arguments:
            return _collection(cls, self.form(arguments[0], where))
        if cls in (dict, SortedDict) and len(arguments) == 2:
            return _mapping(cls, *(_collection(list, self.form(argument, where)) for argument in arguments))
        if isinstance(cls, type):
            if issubclass(cls, Enum):
                return _flag(cls) if issubclass(cls, Flag) else _enum(cls)
            if fields_of(cls) is not None or (issubclass(cls, tuple) and hasattr(cls, "_fields")):
                return self._records.get(annotation) or self._record(annotation, cls)
        raise TypeError(f"{where}: the annotation {_name(annotation)} is not supported; use {_SUPPORTED}")

    def union(self, annotations: Iterable[Any], where: str) -> _Form:
        choices = list(_choices(annotations))
        self.names.append(f"union[{len(choices)}]")
        literals = [value for choice in choices if get_origin(choice) is Literal for value in get_args(choice)]
        forms = [self.form(choice, where) for choice in choices if get_origin(choice) is not Literal]
        for cls in dict.fromkeys(map(type, literals)):
            if all(form.cls is not cls for form in forms):
                forms.append(_one_of(self.form(cls, where), [value for value in literals if type(value) is cls]))
        names = [form.cls.__name__ for form in forms]
        if repeated := [name for name in names if names.count(name) > 1]:
            raise TypeError(f"{where}: the classes of a union need different names, but two are named {repeated[0]}")
        return _union(forms)

    def _record(self, annotation: Any, cls: Any) -> _Form:
        if issubclass(cls, msgspec.Struct) and hasattr(cls, "__post_init__"):
            raise TypeError(f"{_name(cls)} has __post_init__, which decoding would run again; make it a dataclass")
        names, hints = fields_of(cls), annotations_of(cls)
        fields: dict[str, _Form] = {}
        form = self._records[annotation] = _named_tuple(cls, fields) if names is None else _record(cls, fields)
        variables = dict(zip(getattr(cls, "__parameters__", ()), get_args(annotation), strict=False))
        for name in cls._fields if names is None else names:
            self.names.append(f".{name}")
            fields[name] = self.form(_substituted(hints.get(name, Any), variables), f"{cls.__qualname__}.{name}")
        return form


def _resolved(annotation: Any) -> Any:
    """Return the type behind None, Annotated, NewType, a ``type`` statement or a type variable."""
    if get_origin(annotation) is Annotated:
        return _resolved(get_args(annotation)[0])
    if isinstance(annotation, typing.NewType):
        return _resolved(annotation.__supertype__)
    if type(annotation).__name__ == "TypeAliasType":
        return _resolved(annotation.__value__)
    if isinstance(annotation, TypeVar) and annotation.__constraints__:
        return Union[annotation.__constraints__]  # noqa: UP007 - a tuple of types
    return NoneType if annotation is None else annotation


def _substituted(annotation: Any, variables: dict[Any, Any]) -> Any:
    """Replace the type variables of a generic record by its arguments."""
    if isinstance(annotation, TypeVar):
        return variables.get(annotation, annotation)
    if get_origin(annotation) is not None and (parameters := getattr(annotation, "__parameters__", ())):
        return annotation[tuple(variables.get(parameter, parameter) for parameter in parameters)]
    return annotation


def _choices(annotations: Iterable[Any]) -> Iterable[Any]:
    for annotation in map(_resolved, annotations):
        if get_origin(annotation) in (Union, UnionType):
            yield from _choices(get_args(annotation))
        else:
            yield annotation


def _name(annotation: Any) -> str:
    if annotation is NoneType:
        return "None"
    return annotation.__qualname__ if isinstance(annotation, type) else repr(annotation)


# --- forms ------------------------------------------------------------------------------------------------------------


def _expected(what: str, value: Any) -> _Mismatch:
    return _Mismatch(f"expected {what}, not {'None' if value is None else f'{_name(type(value))} {shown(value)}'}")


def _checking(cls: type) -> Convert:
    def check(value: Any) -> Any:
        if type(value) is not cls:
            raise _expected(_name(cls), value)
        return value

    return check


_check_int, _check_float, _check_list, _check_dict = map(_checking, (int, float, list, dict))


def _dump_int(value: Any) -> int | str:
    return value if -(1 << 63) <= _check_int(value) < 1 << 64 else hex(value)


def _load_int(value: Any) -> Any:
    return int(value, 16) if type(value) is str and value.startswith(("0x", "-0x")) else _check_int(value)


def _dump_float(value: Any) -> Any:
    return _dump_int(value) if type(value) is int else _check_float(value)  # type checkers accept an int as a float


def _load_float(value: Any) -> Any:
    return value if type(value) is float else _load_int(value)


def _time(cls: Any) -> _Form:
    check = _checking(cls)

    def dump(value: Any) -> Any:
        if type(zone := check(value).tzinfo) not in (NoneType, timezone):  # its rules can differ between machines
            raise _Mismatch(f"the time zone must be UTC or a fixed offset, not a {_name(type(zone))}")
        return value.isoformat()

    return _Form(cls, dump, cls.fromisoformat)


def _enum(cls: type[Enum]) -> _Form:
    check = _checking(cls)

    def load(name: Any) -> Enum:
        if name not in cls.__members__:
            raise _Mismatch(f"{_name(cls)} has no member {shown(name)}")
        return cls[name]

    return _Form(cls, lambda value: check(value)._name_, load)


def _flag(cls: type[Flag]) -> _Form:
    check = _checking(cls)
    return _Form(cls, lambda value: _dump_int(check(value).value), lambda value: cls(_load_int(value)))


def _by_msgspec(cls: type) -> _Form:
    check = _checking(cls)
    return _Form(cls, lambda value: msgspec.to_builtins(check(value)), lambda value: msgspec.convert(value, cls))


def _one_of(form: _Form, allowed: list[Any]) -> _Form:
    def check(value: Any) -> Any:
        if value not in allowed:
            raise _expected(" or ".join(map(repr, allowed)), value)
        return value

    return _Form(form.cls, lambda value: form.dump(check(value)), lambda value: check(form.load(value)))


def _at(step: str, convert: Convert, value: Any) -> Any:
    """Convert a part of a value. ``step`` is its position in the path of an error."""
    try:
        return convert(value)
    except _Mismatch as error:
        error.path = step + error.path
        raise


def _each(convert: Convert, values: Iterable[Any]) -> list[Any]:
    converted: list[Any] = []
    try:
        for value in values:
            converted.append(convert(value))
    except _Mismatch as error:
        error.path = f"[{len(converted)}]{error.path}"
        raise
    return converted


def _without_options(value: Any) -> Any:
    """Reject a container that would behave differently after decoding."""
    for option in ("key", "maxlen"):
        if getattr(value, option, None) is not None:
            raise _Mismatch(f"a {_name(type(value))} with {option}= is not supported")
    return value


def _collection(cls: type, element: _Form) -> _Form:
    check = _checking(cls)

    def dump(value: Any) -> list[Any]:
        elements = _each(element.dump, _without_options(check(value)))
        return sorted(elements, key=msgpack.packb) if cls in (set, frozenset) else elements

    return _Form(cls, dump, lambda value: cls(_each(element.load, _check_list(value))))


def _mapping(cls: type, keys: _Form, values: _Form) -> _Form:
    check = _checking(cls)

    def dump(value: Any) -> list[Any]:
        _without_options(check(value))
        return [_at(".keys()", keys.dump, list(value)), _at(".values()", values.dump, list(value.values()))]

    def load(value: Any) -> Any:
        all_keys, all_values = _check_list(value)
        return cls(zip(_at(".keys()", keys.load, all_keys), _at(".values()", values.load, all_values), strict=True))

    return _Form(cls, dump, load)


def _tuple(cls: type, elements: list[_Form]) -> _Form:
    check = _checking(cls)

    def convert(converters: list[Convert], values: Any) -> list[Any]:
        if len(values) != len(converters):
            raise _expected(f"{len(converters)} elements", values)
        return [_at(f"[{index}]", converters[index], value) for index, value in enumerate(values)]

    dumps, loads = [element.dump for element in elements], [element.load for element in elements]
    return _Form(cls, lambda value: convert(dumps, check(value)), lambda value: cls(convert(loads, _check_list(value))))


def _named_tuple(cls: type, fields: dict[str, _Form]) -> _Form:
    check = _checking(cls)

    def dump(value: Any) -> list[Any]:
        check(value)
        return [_at(f".{name}", form.dump, getattr(value, name)) for name, form in fields.items()]

    def load(values: Any) -> Any:
        if len(_check_list(values)) > len(fields):
            raise _expected(f"at most {len(fields)} fields", values)
        return cls(*(_at(f".{name}", fields[name].load, value) for name, value in zip(fields, values, strict=False)))

    return _Form(cls, dump, load)


def _record(cls: type, fields: dict[str, _Form]) -> _Form:
    check = _checking(cls)
    cached = (name for name in dir(cls) if isinstance(getattr(cls, name, None), cached_property))
    known = {*(fields_of(cls) or ()), *cached, "__orig_class__"}

    def dump(value: Any) -> dict[str, Any]:
        if not known.issuperset(attributes := getattr(check(value), "__dict__", ())):
            lost = f"{_name(cls)}.{min(set(attributes) - known)}"
            raise _Mismatch(f"{lost} is not a field and would be lost; declare it, for example with field(init=False)")
        return {name: _at(f".{name}", form.dump, getattr(value, name)) for name, form in fields.items()}

    def load(values: Any) -> Any:
        if unknown := _check_dict(values).keys() - fields.keys():
            raise _Mismatch(f"{_name(cls)} has no field {shown(unknown.pop())}")
        given = {name: _at(f".{name}", fields[name].load, value) for name, value in values.items()}
        return cls(**given) if issubclass(cls, msgspec.Struct) else _dataclass(cls, given)

    return _Form(cls, dump, load)


def _dataclass(cls: Any, given: dict[str, Any]) -> Any:
    """Create an instance without ``__init__``, as pickle does. ``__post_init__`` could change the fields again."""
    instance = object.__new__(cls)
    for field in dataclasses.fields(cls):
        if field.name in given:
            value = given[field.name]
        elif field.default_factory is not dataclasses.MISSING:
            value = field.default_factory()
        elif (value := field.default) is dataclasses.MISSING:
            raise _Mismatch(f"the field {field.name} is missing")
        object.__setattr__(instance, field.name, value)
    return instance


def _union(forms: list[_Form]) -> _Form:
    by_class = {form.cls: form for form in forms}
    if float in by_class:
        by_class.setdefault(int, by_class[float])
    by_name = {form.cls.__name__.encode(): form for form in forms}
    not_none = [form for form in forms if form.cls is not NoneType]
    allowed = " or ".join(_name(form.cls) for form in forms)

    def dump(value: Any) -> dict[bytes, Any]:
        if (form := by_class.get(type(value))) is None:
            raise _expected(allowed, value)
        return {form.cls.__name__.encode(): form.dump(value)}

    def load(tagged: Any) -> Any:
        if type(tagged) is dict and [*map(type, tagged)] == [bytes]:  # the keys of a record are text
            ((name, value),) = tagged.items()
            if name not in by_name:
                raise _Mismatch(f"expected {allowed}, not {shown(name.decode())}")
            return by_name[name].load(value)
        if len(not_none) != 1:
            raise _expected(allowed, tagged)
        return not_none[0].load(tagged)  # it was encoded before the annotation got `| None`

    return _Form(object, dump, load)
