"""Check values against the schemas of /openapi.json."""

from __future__ import annotations

from typing import Any

from jsonschema import Draft202012Validator, validators

# JSON Schema counts 5.0 as an integer. The API neither accepts nor sends it as one.
_TYPES = Draft202012Validator.TYPE_CHECKER.redefine("integer", lambda _checker, value: type(value) is int)
_Validator = validators.extend(Draft202012Validator, type_checker=_TYPES)


def validator_of(document: dict[str, Any]) -> Any:
    """Return a validator of ``document``. Its ``evolve(schema=part)`` validates a part that refers to the rest."""
    return _Validator(document)
