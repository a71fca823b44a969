"""Decode the JSON of clients strictly, and explain what is wrong with it.

Commands are structs of msgspec (``command_bodies``), which decodes and checks them in one step, for HTTP and the order
stream alike. The few bodies that change the group itself, such as its members, are models of pydantic. Both accept no
unknown or repeated key, and no float or text as an integer.

msgspec reports only the first problem, and not what is allowed. After it has rejected a document, ``_problems``
therefore checks each part against its own type. That takes ten times as long, so large documents get msgspec's message.
"""

from __future__ import annotations

from collections.abc import Callable, Iterator
from difflib import get_close_matches
from functools import cache
from itertools import islice
from types import UnionType
from typing import Annotated, Any, ClassVar, Union, get_args, get_origin

import msgspec
import pydantic
from msgspec import Struct, inspect

from orderbook.protocol.patterns import END, MEANINGS
from orderbook.protocol.strict import RepeatedKey, reject_repeated_keys
from orderbook.server.api.http.errors import MAX_PROBLEMS, invalid, invalid_by, quoting

MAX_CONTAINERS = 8192  # twice as many as the largest batch of orders has
MAX_VALUES = 65_536
MAX_EXPLAINED_BYTES = 100_000
_NOT_PUNCTUATION = bytes(byte for byte in range(256) if byte not in b'"[{,')

_decode, _encode = msgspec.json.Decoder().decode, msgspec.json.Encoder().encode
_decoder_of = cache(msgspec.json.Decoder)
_fields_of = cache(msgspec.structs.fields)
_type_info = cache(inspect.type_info)

Problem = tuple[str, str]  # a field and a message


class Input(Struct, forbid_unknown_fields=True, gc=False):
    # ``__post_init__`` checks rules about several keys, and ``rules`` describes them in JSON Schema.
    rules: ClassVar[dict[str, Any]] = {}


class InvalidKey(ValueError):
    """Raise this in ``__post_init__`` to name the key that breaks a rule."""

    def __init__(self, key: str, message: str) -> None:
        super().__init__(message)
        self.key = key


class TooComplex(ValueError):
    """The JSON document has more parts than any valid request."""

    def __init__(self) -> None:
        super().__init__(f"expected at most {MAX_CONTAINERS} objects and arrays, and at most {MAX_VALUES} values")


def is_pydantic(model: Any) -> bool:
    return isinstance(model, type) and issubclass(model, pydantic.BaseModel)


def parser(location: str, model: Any) -> Callable[[bytes], Any]:
    """Return a function that decodes JSON as ``model``. It raises ApiError, whose fields begin with ``location``."""
    typed = model.model_validate_json if is_pydantic(model) else _decoder_of(model).decode

    def parse(data: bytes) -> Any:
        try:
            check_complexity(data)
            value = _decode(data)
            if b"\\u003" in data or _encode(value).count(b":") != data.count(b":"):  # see ``strict``
                reject_repeated_keys(data)
        except (RepeatedKey, TooComplex) as error:
            raise invalid([(location, str(error))]) from error
        except (ValueError, RecursionError) as error:
            raise invalid([(location, f"invalid JSON: {error}")]) from error
        try:
            return typed(data)
        except pydantic.ValidationError as error:
            raise invalid_by(location, error) from error
        except (ValueError, RecursionError) as error:
            problems = _problems(location, value, model) if len(data) <= MAX_EXPLAINED_BYTES else []
            raise invalid(problems or [(location, str(error)[:200])]) from error

    return parse


def check_complexity(data: bytes) -> None:
    """Raise TooComplex for JSON that would take much longer to validate than the largest valid request.

    A megabyte has room for 340,000 empty objects. This function counts brackets and commas without parsing.
    """
    if len(data) <= MAX_CONTAINERS:
        return
    unescaped = data.replace(b"\\\\", b"").replace(b'\\"', b"")
    punctuation = unescaped.translate(None, _NOT_PUNCTUATION).replace(b'""', b"")
    outside_of_strings = b"".join(punctuation.split(b'"')[::2])
    commas = outside_of_strings.count(b",")
    if commas >= MAX_VALUES or len(outside_of_strings) - commas > MAX_CONTAINERS:
        raise TooComplex


def _problems(location: str, value: Any, model: Any) -> list[Problem]:
    """Return the first problems of a value. Of a list, only the first invalid item is described."""
    try:
        _decoder_of(model).decode(_encode(value))
        return []
    except (ValueError, RecursionError) as error:
        broken_rule = error.__cause__
    choices = _choices(model)
    structs = [choice for choice in choices if isinstance(choice, msgspec.StructMeta)]
    found: list[Problem] = []
    if structs and type(value) is dict:
        found = list(islice(_problems_of_object(location, value, structs, broken_rule), MAX_PROBLEMS))
    elif type(value) is list:
        for item_model in (get_args(choice)[0] for choice in choices if get_origin(choice) is list):
            of_items = (_problems(f"{location}[{number}]", item, item_model) for number, item in enumerate(value))
            found = next(filter(None, of_items), [])
    return found or [(location, quoting(f"expected {_allowed(_type_info(model))}", value))]


def _problems_of_object(
    location: str, value: dict[str, Any], structs: list[Any], broken_rule: Any
) -> Iterator[Problem]:
    struct, tag_key = structs[0], structs[0].__struct_config__.tag_field
    if tag_key is not None:
        tags = [each.__struct_config__.tag for each in structs]
        if (tag := value.get(tag_key)) not in tags:
            problem = quoting(f"must be one of {', '.join(map(repr, tags))}", tag) if tag_key in value else "is missing"
            yield location, f"{tag_key!r} {problem}"
            return
        struct, location = structs[tags.index(tag)], f"{location}.{tag}"
    is_valid = True
    for field in _fields_of(struct):
        if field.name in value:
            found = _problems(f"{location}.{field.name}", value[field.name], field.type)
        else:
            found = [(f"{location}.{field.name}", "Field required")] if field.required else []
        is_valid &= not found
        yield from found
    for key in value:
        if key != tag_key and key not in struct.__struct_fields__:
            similar = get_close_matches(key[:80], struct.__struct_fields__, n=1)
            is_valid = False
            yield f"{location}.{key[:80]}", f"unknown key; did you mean {similar[0]!r}?" if similar else "unknown key"
    if is_valid:
        yield f"{location}.{broken_rule.key}" if isinstance(broken_rule, InvalidKey) else location, str(broken_rule)


def _choices(model: Any) -> list[Any]:
    """Return the members of a union, or the type itself, without their constraints."""
    if get_origin(model) is Annotated:
        return _choices(get_args(model)[0])
    if get_origin(model) in (Union, UnionType):
        return [choice for member in get_args(model) for choice in _choices(member)]
    return [model]


def _allowed(kind: inspect.Type, unit: str | None = None) -> str:
    """Describe the values of a type."""
    match kind:
        case inspect.Metadata():
            return _allowed(kind.type, (kind.extra or {}).get("unit"))
        case inspect.UnionType():
            members = (_allowed(each) for each in kind.types if not isinstance(each, inspect.NoneType))
            return ", or ".join(dict.fromkeys(members))
        case inspect.IntType():
            return f"a whole number from {kind.ge} to {kind.le}" + (f" ({unit})" if unit else "")
        case inspect.StrType(pattern=None):
            return f"a text of {kind.min_length} to {kind.max_length} characters"
        case inspect.StrType(pattern=str(pattern)):
            return MEANINGS[pattern.removesuffix(END)].removeprefix("expected ")
        case inspect.EnumType():
            return f"one of {', '.join(map(repr, kind.cls))}"
        case inspect.ListType():
            return f"a list of {kind.min_length} to {kind.max_length} objects"
    return "true or false" if isinstance(kind, inspect.BoolType) else "an object"
