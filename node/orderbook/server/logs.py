"""Structured logs: one line for each record, readable on a terminal and JSON elsewhere.

To add fields to a record, pass ``extra={"fields": {...}}``. Each line also contains the node's name and the fields that
``StatusFields`` returns.
"""

from __future__ import annotations

import json
import logging
import os
import sys
from collections.abc import Callable, Mapping
from datetime import UTC, datetime
from typing import Any, Literal, TextIO

StatusFields = Callable[[], Mapping[str, Any]]


class _Formatter(logging.Formatter):
    def __init__(self, node: str, status: StatusFields) -> None:
        super().__init__()
        self._node = node
        self._status = status

    def _fields(self, record: logging.LogRecord) -> dict[str, Any]:
        fields: dict[str, Any] = {"node": self._node, **self._status(), **getattr(record, "fields", {})}
        if record.exc_info:
            fields["exception"] = self.formatException(record.exc_info)
        return fields


class JsonFormatter(_Formatter):
    def format(self, record: logging.LogRecord) -> str:
        front = {
            "time": datetime.fromtimestamp(record.created, UTC).isoformat(timespec="milliseconds"),
            "level": record.levelname.lower(),
            "logger": record.name,
            "message": record.getMessage(),
        }
        return json.dumps({**front, **self._fields(record)}, default=str)


class HumanFormatter(_Formatter):
    def format(self, record: logging.LogRecord) -> str:
        time = datetime.fromtimestamp(record.created, UTC).strftime("%H:%M:%S.%f")[:-3]
        fields = self._fields(record)
        exception = fields.pop("exception", None)
        line = f"{time} {record.levelname.lower():7} {record.getMessage()}"
        line += "".join(f"  {name}={value}" for name, value in fields.items())
        return f"{line}\n{exception}" if exception else line


def set_up(
    style: Literal["auto", "human", "json"], node: str, status: StatusFields, stream: TextIO | None = None
) -> None:
    """Send all logs of this process to ``stream``, by default standard error.

    The style "auto" is that of the variable ORDERBOOK_LOG. Without it, only a terminal gets "human".
    """
    out = stream if stream is not None else sys.stderr
    chosen = os.environ.get("ORDERBOOK_LOG", "auto") if style == "auto" else style
    human = chosen == "human" or (chosen == "auto" and out.isatty())
    handler = logging.StreamHandler(out)
    handler.setFormatter((HumanFormatter if human else JsonFormatter)(node, status))
    root = logging.getLogger()
    root.handlers[:] = [handler]
    root.setLevel(logging.INFO)
    logging.getLogger("aiohttp.access").setLevel(logging.WARNING)
    logging.getLogger("aiohttp.websocket").setLevel(logging.ERROR)  # its warnings contain tokens
