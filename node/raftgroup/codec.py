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
dataclass, msgspec.Struct, NamedTuple               a map, sorted by field name; missing fields get their defaults
a union of several classes besides None             a map from the name of the class, as bytes, to the value
==================================================  ==============================================================

msgspec's own decoder is not used, because it needs tags for a union of classes, and its encoder checks no types.
"""

from __future__ import annotations

import dataclasses
import operator
import typing
from collections import deque
from collections.abc import Callable, Iterable
from copy import deepcopy
from datetime import date, datetime, time, timedelta, timezone  # noqa: TID251 - only the classes, not the clock
from decimal import Decimal
from enum import Enum, Flag
from functools import cached_property, partial
from itertools import combinations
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


class NotActive(TypeError):
    """A value uses a part of its annotation that the active schema lacks."""


class Codec(Generic[T]):
    """Encodes the values of one annotation. Errors begin with ``name``, followed by the path of the field.

    With ``tagged``, the encoding names the value's class even if the annotation isn't a union, so that it can become
    one later. Raises TypeError if the annotation is not supported.

    The other arguments serve rolling upgrades. Suppose that the class Job gets the field ``priority: int = 0``, while
    some members still run the old code. The new code then passes the old codec's ``schema`` as ``active``. It now
    encodes ``Job("a")`` without the new field, as the old code does, and raises NotActive for ``Job("a", priority=1)``.
    If ``strict`` is False, it encodes that value too. Raises TypeError if the annotation lacks a part of ``active``.

    Attributes:
        schema: a phrase for each part of the annotation, such as "the field Job.priority".
        constants: the values that the bytes refer to but don't contain: defaults, and the values of enum members.
        classes: the records and enums within the annotation.
    """

    def __init__(
        self,
        annotation: Any,
        name: str,
        *,
        tagged: bool = False,
        active: frozenset[str] | None = None,
        strict: bool = True,
    ) -> None:
        self._name = name
        builder = _Builder(active, strict)
        self._form = builder.union([annotation], name, tagged) if tagged else builder.form(annotation, name)
        self.schema = frozenset(builder.schema)
        self.constants, self.classes = builder.constants, builder.classes
        if missing := sorted((active or self.schema) - self.schema):
            raise TypeError(f"this code lacks {', '.join(missing[:5])}, which the group has activated")

    def encode(self, value: T) -> bytes:
        """Raises TypeError if the value, or a part of it, doesn't have its declared type, and NotActive."""
        try:
            packed: bytes = msgpack.packb(self._form.dump(value))
        except _Mismatch as error:
            raise (NotActive if type(error) is _Added else TypeError)(f"{self._name}{error.path}: {error}") from None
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


def fields_of(cls: Any) -> tuple[str, ...] | None:
    """Return the field names of a dataclass, a msgspec struct or a named tuple, and None for other classes."""
    if issubclass(cls, msgspec.Struct):
        return cls.__struct_fields__  # type: ignore[no-any-return]
    if issubclass(cls, tuple):
        return getattr(cls, "_fields", None)
    return tuple(field.name for field in dataclasses.fields(cls)) if dataclasses.is_dataclass(cls) else None


class _Mismatch(Exception):
    path = ""


class _Added(_Mismatch):
    def __init__(self, part: str) -> None:
        super().__init__(f"{part} is new")


class _Form(NamedTuple):
    """Converts the values of ``cls`` to those of msgpack, and back."""

    cls: type
    dump: Convert
    load: Convert


class _Builder:
    """Creates the forms of annotations. ``where`` names the annotation in errors and in the schema."""

    def __init__(self, active: frozenset[str] | None, strict: bool) -> None:
        self.schema: set[str] = set()
        self.constants: dict[str, Any] = {}
        self.classes: set[type] = set()
        self._records: dict[Any, _Form] = {}  # a record may contain itself
        self._active = active
        self._strict = strict

    def _is_added(self, part: str) -> bool:
        """Enter a part into the schema. Return whether the active schema lacks it."""
        self.schema.add(part)
        return self._active is not None and part not in self._active

    def _guarded(self, form: _Form, part: str, is_used: Callable[[Any], object] = lambda value: True) -> _Form:
        """Enter a part into the schema. If it was added, return a form that rejects the values that use it."""
        if not (self._is_added(part) and self._strict):
            return form
        classes = (int, float) if form.cls is float else (form.cls,)

        def dump(value: Any) -> Any:
            return _reject(part, value) if type(value) in classes and is_used(value) else form.dump(value)

        return form._replace(dump=dump)

    def form(self, annotation: Any, where: str) -> _Form:
        annotation = _resolved(annotation)
        if get_origin(annotation) in (Union, UnionType, Literal):
            return self.union([annotation], where)
        form = self._of_class(annotation, where)
        return self._guarded(form, f"{'None' if form.cls is NoneType else form.cls.__name__} in {where}")

    def _of_class(self, annotation: Any, where: str) -> _Form:
        cls, arguments = get_origin(annotation) or annotation, get_args(annotation)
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
            self.schema.add(f"{len(arguments)} elements in {where}")
            return _tuple(tuple, [self.form(each, f"{where}[{index}]") for index, each in enumerate(arguments)])
        if cls in (*_COLLECTIONS, tuple) and arguments:
            return _collection(cls, self.form(arguments[0], f"{where}[]"))
        if cls in (dict, SortedDict) and len(arguments) == 2:
            keys, values = self.form(arguments[0], f"{where}.keys()"), self.form(arguments[1], f"{where}.values()")
            return _mapping(cls, _collection(list, keys), _collection(list, values))
        if isinstance(cls, type):
            if issubclass(cls, Enum):
                return self._enum(cls)
            if fields_of(cls) is not None:
                return self._record(annotation, cls, where)
        raise TypeError(f"{where}: the annotation {_name(annotation)} is not supported; use {_SUPPORTED}")

    def _enum(self, cls: type[Enum]) -> _Form:
        self.classes.add(cls)
        form, bits = _flag(cls) if issubclass(cls, Flag) else _enum(cls), 0
        for name, member in cls.__members__.items():
            if isinstance(member, Flag):
                bits |= max(member.value, 0)
                if member.value.bit_count() == 1:  # a combination such as ALL grows with each new flag
                    self.constants[f"the value of {cls.__name__}.{name}"] = member.value
            elif name == member._name_:  # an alias is never encoded
                self.constants[f"the value of {cls.__name__}.{name}"] = member.value
                form = self._guarded(form, f"the member {cls.__name__}.{name}", partial(operator.is_, member))
        for bit in (1 << position for position in range(bits.bit_length()) if bits >> position & 1):
            form = self._guarded(form, f"the flag {bit} of {cls.__name__}", partial(_has_bit, bit))
        return form

    def union(self, annotations: Iterable[Any], where: str, tagged: bool = False) -> _Form:
        choices = list(_choices(annotations))
        literals = [value for choice in choices if get_origin(choice) is Literal for value in get_args(choice)]
        forms = [self.form(choice, where) for choice in choices if get_origin(choice) is not Literal]
        for cls in dict.fromkeys(map(type, literals)):
            if all(form.cls is not cls for form in forms):
                values = [value for value in literals if type(value) is cls]
                form = _one_of(self._of_class(cls, where), values)
                for value in values:
                    form = self._guarded(form, f"{value!r} in {where}", partial(operator.eq, value))
                forms.append(form)
        names = [form.cls.__name__ for form in forms]
        if repeated := [name for name in names if names.count(name) > 1]:
            raise TypeError(f"{where}: the classes of a union need different names, but two are named {repeated[0]}")
        tagged = tagged or sum(form.cls is not NoneType for form in forms) > 1
        is_new_union = tagged and self._is_added(f"a union in {where}")
        if is_new_union and any(part.endswith(f" in {where}") for part in self._active or ()):
            raise TypeError(f"{where} had one class, and can't become a union of several; add a new field")
        return _union(forms, tagged)

    def _record(self, annotation: Any, cls: Any, where: str) -> _Form:
        """A generic class gets a name for each use, because ``Box[int]`` and ``Box[str]`` can change separately."""
        parameters = getattr(cls, "__parameters__", ())
        key = (annotation, where.partition("<")[0]) if parameters else annotation
        if key in self._records:
            return self._records[key]
        if issubclass(cls, msgspec.Struct) and hasattr(cls, "__post_init__"):
            raise TypeError(f"{_name(cls)} has __post_init__, which decoding would run again; make it a dataclass")
        self.classes.add(cls)
        owner = f"{where}<{cls.__name__}>" if parameters else cls.__name__
        hints, defaults, names = annotations_of(cls), _defaults(cls), fields_of(cls) or ()
        fields: dict[str, _Form] = {}
        is_omitted: dict[str, Convert] = {}
        form = self._records[key] = _record(cls, fields, is_omitted)
        variables = dict(zip(parameters, get_args(annotation), strict=False))
        is_new_class = self._is_added(f"the class {owner}")
        for name in sorted(names):
            field, hint = f"{owner}.{name}", _substituted(hints.get(name, Any), variables)
            fields[name] = self.form(hint, field)
            if _is_constant(defaults.get(name)):
                self.constants[f"the default of {field}"] = defaults[name]()
            if self._is_added(f"the field {field}") and not is_new_class:
                is_omitted[name] = _test_for_default(hint, defaults.get(name), field)
                if self._strict:
                    fields[name] = fields[name]._replace(dump=partial(_reject, f"the field {field}"))
        if _sorts_by_fields(cls):
            self.schema.update(f"the order of {owner}.{a} before {owner}.{b}" for a, b in combinations(names, 2))
        if parameters:
            del self._records[key]
        return form


def _test_for_default(annotation: Any, factory: Any, field: str) -> Convert:
    """Return a function that tells whether a new field has its default. Raises TypeError for an unsuitable default.

    The function compares encodings. ``==`` would also accept ``Decimal("0.00")`` for ``Decimal(0)``.
    """
    if not _is_constant(factory):
        raise TypeError(
            f"the new field {field} needs a default that is the same in every process: a constant, or a "
            "default_factory that is a class, such as list"
        )
    dump, default = _Builder(None, strict=False).form(annotation, field).dump, factory()
    try:
        encoded = msgpack.packb(dump(default))
    except _Mismatch as error:
        raise TypeError(f"the default of the new field {field}{error.path}: {error}") from None
    return lambda value: value is default or msgpack.packb(dump(value)) == encoded


def _sorts_by_fields(cls: Any) -> bool:
    """Return whether ``<`` compares the fields of a record in the order of their declaration."""
    if issubclass(cls, tuple):
        return True
    return bool((cls.__struct_config__ if issubclass(cls, msgspec.Struct) else cls.__dataclass_params__).order)


def _has_bit(bit: int, flag: Flag) -> bool:
    return bool(flag.value & bit)


def _defaults(cls: Any) -> dict[str, Callable[[], Any]]:
    """Return a function that creates the default, for each field that has one. No two values share a default."""
    if issubclass(cls, tuple):
        return {name: partial(deepcopy, value) for name, value in cls._field_defaults.items()}
    fields: Any = msgspec.structs.fields(cls) if issubclass(cls, msgspec.Struct) else dataclasses.fields(cls)
    defaults = {}
    for field in fields:
        if callable(field.default_factory):
            defaults[field.name] = field.default_factory
        elif field.default is not dataclasses.MISSING and field.default is not msgspec.NODEFAULT:
            defaults[field.name] = partial(deepcopy, field.default)
    return defaults


def _is_constant(factory: Any) -> bool:
    """Return whether a factory of ``_defaults`` always creates the same value. A function may read a clock."""
    if isinstance(factory, partial):
        return factory.func is deepcopy
    cls = get_origin(factory) or factory
    if isinstance(cls, type) and (names := fields_of(cls)) is not None:
        defaults = _defaults(cls)
        return not hasattr(cls, "__post_init__") and all(_is_constant(defaults.get(name)) for name in names)
    return cls in (*_PLAIN, *_COLLECTIONS, int, float, Decimal, timedelta, tuple, dict, SortedDict)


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


def _reject(part: str, _value: Any) -> Any:
    raise _Added(part)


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


def _record(cls: Any, fields: dict[str, _Form], is_omitted: dict[str, Convert]) -> _Form:
    """Return the form of a record. A field is not written if its function in ``is_omitted`` accepts its value."""
    check, defaults = _checking(cls), _defaults(cls)
    cached = (name for name in dir(cls) if isinstance(getattr(cls, name, None), cached_property))
    known = {*(fields_of(cls) or ()), *cached, "__orig_class__"}

    def dump(value: Any) -> dict[str, Any]:
        if not known.issuperset(attributes := getattr(check(value), "__dict__", ())):
            lost = f"{_name(cls)}.{min(set(attributes) - known)}"
            raise _Mismatch(f"{lost} is not a field and would be lost; declare it, for example with field(init=False)")
        return {
            name: _at(f".{name}", form.dump, getattr(value, name))
            for name, form in fields.items()
            if name not in is_omitted or not _at(f".{name}", is_omitted[name], getattr(value, name))
        }

    def load(values: Any) -> Any:
        if unknown := _check_dict(values).keys() - fields.keys():
            raise _Mismatch(f"{_name(cls)} has no field {shown(unknown.pop())}")
        given = {name: _at(f".{name}", fields[name].load, value) for name, value in values.items()}
        for name in fields.keys() - given.keys():
            if name not in defaults:
                raise _Mismatch(f"the field {name} is missing")
            given[name] = defaults[name]()
        return _dataclass(cls, given) if dataclasses.is_dataclass(cls) else cls(**given)

    return _Form(cls, dump, load)


def _dataclass(cls: Any, values: dict[str, Any]) -> Any:
    """Create an instance without ``__init__``, as pickle does. ``__post_init__`` could change the fields again."""
    instance = object.__new__(cls)
    for field in dataclasses.fields(cls):
        object.__setattr__(instance, field.name, values[field.name])
    return instance


def _union(forms: list[_Form], tagged: bool) -> _Form:
    """Without tags, there is one class besides None. So adding ``| None`` to a type changes no bytes."""
    by_class = {form.cls: form for form in forms}
    if float in by_class:
        by_class.setdefault(int, by_class[float])
    by_name = {form.cls.__name__.encode(): form for form in forms}
    only = next((form for form in forms if form.cls is not NoneType), forms[0])
    allowed = " or ".join(_name(form.cls) for form in forms)

    def dump(value: Any) -> Any:
        if (form := by_class.get(type(value))) is None:
            raise _expected(allowed, value)
        return {form.cls.__name__.encode(): form.dump(value)} if tagged else form.dump(value)

    def load(data: Any) -> Any:
        if not tagged:
            return None if data is None and NoneType in by_class else only.load(data)
        if type(data) is not dict or [*map(type, data)] != [bytes]:  # the keys of a record are text
            raise _expected(allowed, data)
        ((name, value),) = data.items()
        if name not in by_name:
            raise _Mismatch(f"expected {allowed}, not {shown(name.decode())}")
        return by_name[name].load(value)

    return _Form(object, dump, load)
