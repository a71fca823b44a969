"""A command imports only what it needs, because scripts start the program often."""

import subprocess
import sys

import pytest

SCRIPT = "import sys, {0}; {0}.application('place'); print(*sys.modules)"
NODE = ("orderbook.server", "raftgroup.groups", "raftgroup.raft", "raftgroup.storage", "raftgroup.archive")
OTHER_COMMANDS = (
    "rich",
    "orderbook.cli.trade.market",
    "orderbook.cli.group.admin",
    "orderbook.addons",
    "orderbook.bench",
)
API_MODELS = ("orderbook.protocol.fields", "orderbook.protocol.responses")


@pytest.mark.parametrize("program", ["orderbook.cli", "orderbook_operator.plugin"])
def test_place_loads_no_part_of_a_node_and_no_other_command(program: str) -> None:
    loaded = subprocess.check_output([sys.executable, "-c", SCRIPT.format(program)], text=True).split()
    assert "orderbook.cli.trade.place" in loaded
    assert [name for name in loaded if name.startswith((*NODE, *OTHER_COMMANDS, *API_MODELS))] == []
