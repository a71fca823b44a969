"""The command line against a running group: decimal values, exit codes and JSON output."""

from __future__ import annotations

import asyncio
import json
import sys
from collections.abc import Callable
from pathlib import Path
from typing import Any
from unittest.mock import ANY

import pytest
from typer.testing import Result

from support.cli.run import run
from support.paths import needs_dev_full
from support.process.processes import SECONDS, STABLE_LEADER, finish, json_lines, running_group, start_command


class Shell:
    """Runs commands in a thread of this process, so that the event loop is not blocked."""

    def __init__(self, nodes: str) -> None:
        self.nodes = nodes

    def run(self, *words: object) -> Result:
        return run(*words, "--node", self.nodes)

    async def __call__(self, *words: object, code: int | None = 0) -> Result:
        result = await asyncio.to_thread(self.run, *words)
        assert code in (None, result.exit_code), f"{words}: {result.output}"
        return result

    async def text(self, *words: object, code: int = 0) -> str:
        return " ".join((await self(*words, code=code)).stdout.split())

    async def answered(self, *words: object, code: int | None = 0) -> Any:
        return json.loads((await self(*words, "--json", code=code)).stdout)


async def test_trading_commands(tmp_path: Path) -> None:
    async with asyncio.timeout(SECONDS), running_group(tmp_path, size=1) as running:
        shell = Shell(f"http://127.0.0.1:1,{running.nodes}")  # the first address is down
        pair = "ETH/USDC"
        assert "ETH/USDC 0.01 0.001" in await shell.text("pairs", "--define", pair, "--tick", "0.01", "--lot", "0.001")
        watching = await start_command("watch", pair, "--json", "--seconds", SECONDS, "--node", running.nodes)
        watched: list[dict[str, Any]] = []

        def printed(kind: str) -> list[Any]:
            return [line[kind] for line in watched if kind in line]

        async def read_until(condition: Callable[[], object]) -> None:
            while not condition():
                watched.append(json.loads(await watching.stdout.readline()))

        await read_until(lambda: printed("book") and printed("leader"))
        assert printed("book") == [{"sequence": ANY, "bids": [], "asks": []}]
        assert printed("leader") == [{"leader": "node-1", "term": (await running.api.group())["term"]}]
        await running.until_metric('orderbook_stream_consumers{feed="fills"} 1.0')
        await orders_are_placed(shell, pair)
        book = {"sequence": ANY, "bids": [["3005.00", "4.500", 1]], "asks": [["3010.00", "5.000", 1]]}
        await read_until(lambda: book in printed("book") and len(printed("fill")) >= 2)
        await orders_are_changed(shell, pair)
        watching.terminate()
        watched += json_lines((await finish(watching)).out)
    assert [fill["quantity"] for fill in printed("fill")] == ["10.000", "0.500"]


async def orders_are_placed(shell: Shell, pair: str) -> None:
    assert (
        await shell.text("place", "ask", pair, "10", "3000.00", "--trader", "alice", "--id", 1)
        == "accepted order 1: ask 10.000 ETH/USDC at 3000.00, 10.000 resting"
    )
    await shell("place", "ask", pair, 5, 3010, "--trader", "alice", "--id", 2)
    bid = ("place", "bid", pair, 15, 3005, "--trader", "bob", "--id", 4, "--key", "once")
    done = await shell.text(*bid)
    assert "filled 10.000 ETH/USDC at 3000.00 (bid 4, ask 1)" in done and "5.000 resting" in done
    assert await shell.text(*bid) == done  # the same key, so it is executed only once
    assert "filled 0.500 ETH/USDC at 3005.00" in await shell.text("place", "ask", pair, "0.5", "market")
    off = await shell("place", "bid", pair, 1, "3005.005", code=2)
    assert "3005.00, 3005.01" in off.output
    assert "the group has: ETH/USDC" in (await shell("place", "bid", "ETH/USD", 1, 3005, code=2)).output
    taken = await shell.answered("place", "bid", pair, 1, 3005, "--id", 2, code=1)
    assert taken["error"]["reason"] == "duplicate_order_id"
    crossing = await shell.answered("place", "bid", pair, 1, 3010, "--post-only", code=1)
    assert crossing["error"]["reason"] == "would_cross"
    assert (await shell.answered("book", pair))["bids"] == [["3005.00", "4.500", 1]]
    fills = (await shell.answered("fills", pair))["fills"]
    assert [(fill["price"], fill["quantity"]) for fill in fills] == [("3000.00", "10.000"), ("3005.00", "0.500")]
    since = ",".join(str(part) for part in fills[0]["sequence"])
    assert len((await shell.answered("fills", "--since", since))["fills"]) == 1


async def orders_are_changed(shell: Shell, pair: str) -> None:
    assert "amended order 4: bid 14.000" in await shell.text("amend", 4, "--quantity", 14)
    assert (await shell.answered("amend", 4, "--quantity", 10, code=1))["error"]["reason"] == "quantity_below_filled"
    assert "3.500 open (requested)" in await shell.text("cancel", 2, "--quantity", "1.5")
    await shell("cancel", 99, code=1)
    assert "4 ETH/USDC bid 3005.00 3.500 14.000 bob gtc" in await shell.text("orders", "--trader", "bob")
    assert "1 3.500 3005.00" in await shell.text("book", pair, "--depth", 1)
    await shell("admin", "halt", pair)
    assert (await shell.answered("place", "bid", pair, 1, 1, code=1))["error"]["reason"] == "pair_halted"
    await shell("admin", "resume", pair)
    assert "cancelled orders of bob: 1" in await shell.text("cancel", "--all", "--trader", "bob")
    odd = "[/b]\x1b[2J"
    assert "1.000 resting" in await shell.text("place", "bid", pair, 1, 1, "--trader", odd)
    assert "[/b]\\x1b[2J" in await shell.text("orders", "--trader", odd)
    assert "orders of [/b]\\x1b[2J" in await shell.text("cancel", "--all", "--trader", odd)
    assert "orders cancelled: 1" in await shell.text("admin", "halt", "--all", "--cancel")
    assert "kill switch is on" in await shell.text("pairs")
    await shell("admin", "resume", "--all")
    await shell("pairs", "--define", pair, "--tick", "0.5", "--lot", 1, code=1)  # a pair's tick never changes
    await shell("pairs", "--define", "SOL/USDC", code=2)
    listing = ("--define", "SOL/USDC", "--tick", 1, "--lot", 1, "--halted", "--set", "max_value=900 USDC")
    assert "SOL/USDC 1 1 halted max_value=900 USDC" in await shell.text("pairs", *listing)
    assert "SOL/USDC 1 1 delisted" in await shell.text("pairs", "--delist", "SOL/USDC")


async def test_limits_and_settings_are_shown_and_changed(tmp_path: Path) -> None:
    async with asyncio.timeout(SECONDS), running_group(tmp_path, size=1, pairs=["A/B"]) as running:
        shell = Shell(running.nodes)
        assert "max_open_orders: 1" in await shell.text(
            "admin", "configuration", "max_open_orders=1", "--trader", "bob"
        )
        await shell("place", "bid", "A/B", 1, 5, "--trader", "bob")
        await shell("place", "bid", "A/B", 1, 5, "--trader", "bob", code=1)
        assert "max_keys: 5,000" in await shell.text("admin", "configuration", "max_keys=5000")
        defaults = await shell.answered("admin", "configuration")
        assert (defaults["limits"]["max_open_orders"], defaults["settings"]["max_keys"]) == (0, 5000)
        for wrong, code, why in [
            (("max_key=1",), 1, "max_key"),
            (("max_keys=one",), 2, "expected a whole number"),
            (("max_keys",), 2, "has the form NAME=NUMBER, not 'max_keys'"),
            (("max_keys=1", "--trader", "bob"), 2, "max_keys is a setting of the group"),
            (("max_keys=1", "max_open_orders=1"), 2, "max_keys is a setting of the group"),
        ]:
            assert why in (await shell("admin", "configuration", *wrong, code=code)).output


@needs_dev_full
async def test_unwritable_output_does_not_change_the_outcome(tmp_path: Path) -> None:
    async with asyncio.timeout(SECONDS), running_group(tmp_path, size=1, pairs=["A/B"]) as running:
        bid = ("place", "bid", "A/B", 1, 5, "--id", 1)
        codes = [
            await code_without_output(running.nodes, sink, *words)
            for sink, words in [
                ("> /dev/full", bid),
                ("> /dev/full", bid),  # rejected: the id is taken
                (">&- 2>&-", ("amend", 1, "--price", 4)),
                ("| true; exit ${PIPESTATUS[0]}", ("admin", "halt", "A/B", "--json")),
                ("> /dev/full", ("pairs", "--define", "C/D", "--tick", "1", "--lot", "1")),
                ("> /dev/full", ("book", "A/B")),
            ]
        ]
        assert codes == [0, 1, 0, 0, 0, 5]
        [order] = (await running.api.orders())["orders"]
        assert (order["id"], order["price"]) == (1, 4)


async def code_without_output(nodes: str, sink: str, *words: object) -> int:
    line = ("bash", "-c", f'"$0" -m orderbook "$@" {sink}', sys.executable, *map(str, words), "--node", nodes)
    return await (await asyncio.create_subprocess_exec(*line)).wait()


async def test_an_idempotency_key_returns_the_first_answer_after_the_order_is_gone(tmp_path: Path) -> None:
    async with asyncio.timeout(SECONDS), running_group(tmp_path, size=1, pairs=["A/B", "C/D"]) as running:
        shell = Shell(running.nodes)
        await shell("place", "bid", "A/B", 5, 10, "--id", 1)
        changes = [
            ("amend", 1, "--quantity", 4, "--price", 11, "--key", "amended"),
            ("cancel", 1, "--quantity", 1, "--key", "cancelled"),
        ]
        first = [await shell.answered(*words) for words in changes]
        await shell("amend", 1, "--quantity", 2, "--pair", "C/D", code=2)
        await shell("cancel", 1)
        assert [await shell.answered(*words) for words in changes] == first  # the finished order names its pair
        await shell("admin", "configuration", "finished_kept=1")
        await shell("place", "bid", "A/B", 5, 10, "--tif", "ioc")  # replaces it
        for words, answer in zip(changes, first, strict=True):
            assert await shell.answered(*words, "--pair", "A/B") == answer
            assert (
                "order 1 is not open" in (no_pair := await shell(*words, code=4)).stderr and "--pair" in no_pair.stderr
            )
            await shell(*words[:-2], code=1)


async def test_watch_reports_the_loss_of_all_nodes_and_exits_after_its_timeout(tmp_path: Path) -> None:
    async with asyncio.timeout(SECONDS), running_group(tmp_path, size=1, pairs=["A/B"]) as running:
        options = ("--node", running.nodes, "--seconds", SECONDS, "--timeout")
        patient = await start_command("watch", "A/B", "--json", *options, SECONDS)
        others = [await start_command("watch", "A/B", *more, *options, 5) for more in ((), ("--json",))]
        for watching, word in ((patient, b'"book"'), (others[0], b"best"), (others[1], b'"book"')):
            await line_with(watching, word)
        [node] = running.group.nodes
        await running.group.kill(node)
        plain, as_json = [await finish(watching) for watching in others]
        assert (plain.code, as_json.code) == (3, 3)
        assert "disconnected: no node is available" in plain.out and "unavailable: http://" in plain.err
        printed = json_lines(as_json.out)
        assert {"live": False} in printed and printed[-1]["error"]["code"] == "unavailable"
        await line_with(patient, b'{"live": false}')
        await running.group.start_node(node)
        await line_with(patient, b'{"live": true}')
        patient.terminate()
        await finish(patient)


async def line_with(process: asyncio.subprocess.Process, word: bytes) -> None:
    """Read output up to the next line that contains ``word``."""
    assert process.stdout is not None
    while word not in (line := await process.stdout.readline()):
        assert line, f"the process exited without printing {word!r}"


async def test_administration_commands(tmp_path: Path) -> None:
    async with asyncio.timeout(SECONDS), running_group(tmp_path, pairs=["A/B"], environment=STABLE_LEADER) as running:
        shell = Shell(running.nodes)
        status = await shell.answered("status")
        assert [one["name"] for one in status] == ["node-1", "node-2", "node-3"]
        members: list[dict[str, Any]] = []
        while not members or any(member["lag"] for member in members):  # until the first marks are on all disks
            members = (await shell.answered("admin", "members"))["configuration"]["members"]
        assert [(member["name"], member["role"], member["lag"]) for member in members] == [
            (f"node-{number}", "voter", 0) for number in (1, 2, 3)
        ]
        leader = status[0]["leader"]
        follower = next(one["name"] for one in status if one["name"] != leader)
        assert await shell.text("admin", "transfer-leadership", follower) == f"leader: {follower}"
        assert await shell.text("admin", "transfer-leadership", follower) == f"leader: {follower}"  # already the leader
        await shell("admin", "transfer-leadership", "node-9", code=1)
        assert (await shell.text("admin", "snapshot", "--all")).count("snapshot at index") == 3
        await shell("admin", "members", "--remove", "node-9", code=2)
        left = (await shell.answered("admin", "members", "--remove", leader))["configuration"]["members"]
        assert leader not in [member["name"] for member in left] and len(left) == 2
        await shell("admin", "members", "--add", leader)  # rejoins as a new member, first as a learner
        again = (await shell.answered("admin", "members"))["configuration"]["members"]
        assert [member["role"] for member in again] == ["voter", "voter", "voter"]
        lost = [node for node in running.group.nodes if node.name != follower]
        await running.group.kill(lost[0])
        partly = await shell("status", code=1)
        assert "no answer" in partly.stdout
        survivor = Shell(next(end.clients for node in running.group.nodes if node.name == follower
                              and (end := node.endpoints())))  # fmt: skip
        assert (await recovery(survivor)).exit_code == 1  # there is a majority
        await running.group.kill(lost[1])
        alone = await shell("place", "bid", "A/B", 1, 1, "--timeout", 0, code=None)
        assert alone.exit_code in (3, 4), alone.output  # 4 if the survivor was still leader and appended it
        await shell("admin", "recover", "node-9", "--last-term", 1, "--last-index", 1, code=2)
        while (recovered := await recovery(survivor)).exit_code == 1:  # noqa: ASYNC110 - until the leader times out
            await asyncio.sleep(0.2)
        assert recovered.exit_code == 0 and "incarnation: " in recovered.stdout, recovered.output
        assert "members --add" in recovered.stderr
        await shell("place", "bid", "A/B", 1, 1)
        left = (await shell.answered("admin", "members"))["configuration"]["members"]
        assert [member["name"] for member in left] == [follower]
        for node in running.group.nodes:
            await running.group.kill(node)
        await shell("status", code=3)


async def test_one_address_of_a_local_group_leads_to_all_nodes(tmp_path: Path) -> None:
    async with asyncio.timeout(SECONDS), running_group(tmp_path, pairs=["A/B"], environment=STABLE_LEADER) as running:
        everywhere = Shell(running.nodes)  # like the default, which has the ports of three nodes
        while (await everywhere("status", code=None)).exit_code:  # noqa: ASYNC110 - until all nodes are online
            await asyncio.sleep(0.1)
        status = await Shell(running.group.addresses()[1]).answered("status")
        assert [one["name"] for one in status] == ["node-1", "node-2", "node-3"]
        follower = next(one for one in status if one["role"] != "leader")
        transferred = await Shell(follower["address"]).answered("admin", "transfer-leadership", follower["name"])
        assert transferred == {"leader": follower["name"]}
        await running.group.kill(running.group.nodes[0])
        assert (await everywhere.answered("book", "A/B"))["bids"] == []


@pytest.mark.parametrize("size", [1, 5])
async def test_status_shows_each_node_of_a_local_group_of_any_size(tmp_path: Path, size: int) -> None:
    async with asyncio.timeout(SECONDS), running_group(tmp_path, size=size) as running:
        three = [*running.group.addresses(), "http://127.0.0.1:1", "http://127.0.0.1:2"][:3]
        while (shown := await Shell(",".join(three))("status", "--json", code=None)).exit_code:  # noqa: ASYNC110
            await asyncio.sleep(0.1)  # until all nodes are online
        assert [one["address"] for one in json.loads(shown.stdout)] == running.group.addresses()


async def test_status_reports_nodes_of_different_groups(tmp_path: Path) -> None:
    async with asyncio.timeout(SECONDS), running_group(tmp_path / "one", size=1) as one:
        alone = await Shell(one.nodes)("status")
        assert "different groups" not in alone.stderr
        async with running_group(tmp_path / "other", size=1) as other:
            both = await Shell(f"{one.nodes},{other.nodes}")("status", code=1)
    assert "different groups" in both.stderr and both.stderr.count("node-1: incarnation") == 2


async def recovery(survivor: Shell) -> Result:
    """Recover the group from the log of this node."""
    [status] = [one for one in await survivor.answered("status", code=None) if one["address"] == survivor.nodes]
    log_end = ("--last-term", status["last_term"], "--last-index", status["last_index"])
    return await asyncio.to_thread(survivor.run, "admin", "recover", f"{status['name']}/{status['id']}", *log_end)
