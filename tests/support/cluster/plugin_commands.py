"""Run commands of ``kubectl orderbook`` for a group."""

from __future__ import annotations

import json
import os
import sys
from pathlib import Path
from typing import Any

from support.cluster.api import read_until
from support.cluster.commands import CommandResult, attempt
from support.cluster.group_under_test import LONG, GroupUnderTest

PATH = {"PATH": f"{Path(sys.executable).parent}{os.pathsep}{os.environ['PATH']}"}


async def plugin(group: GroupUnderTest, command: str, *arguments: str, **extra: str) -> CommandResult:
    """Run ``kubectl orderbook COMMAND GROUP ...``. ``command`` may have two words, such as "admin halt"."""
    options = (f"--namespace={group.namespace}", *arguments)
    words = ("kubectl", "orderbook", *command.split(), group.name, *options)
    return await attempt(*words, extra={**PATH, **extra}, seconds=LONG)


async def answer(group: GroupUnderTest, command: str, *arguments: str, **extra: str) -> Any:
    """Run a command that must succeed, and return its JSON output."""
    ended = await plugin(group, command, "--json", *arguments, **extra)
    assert ended.code == 0, ended.out + ended.errors
    return json.loads(ended.out)


async def ready_status(group: GroupUnderTest) -> Any:
    """Return the output of ``status`` at a moment when the group is ready and all nodes answer."""
    ended = await read_until(
        lambda: plugin(group, "status", "--json"),
        lambda ended: ended.code == 0 and not json.loads(ended.out)["problems"],
        f"all nodes of {group.name} are ready and answer",
    )
    return json.loads(ended.out)
