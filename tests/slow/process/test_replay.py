"""``orderbook replay`` gives exact results even if the leader or the replay itself is killed."""

from __future__ import annotations

import asyncio
import json
import signal
from pathlib import Path
from typing import Any

from orderbook.client.transport.order_stream import OrderStream
from support.paths import RECORDED_FLOW, needs_recorded_flow
from support.process.processes import (
    SECONDS,
    STABLE_LEADER,
    Running,
    command,
    finish,
    json_lines,
    running_group,
    start_command,
    until,
)


@needs_recorded_flow
async def test_recorded_flow_with_the_leader_killed_half_way(tmp_path: Path) -> None:
    events, book, state = tmp_path / "events.jsonl", tmp_path / "book.json", tmp_path / "state.json"
    flow = RECORDED_FLOW / "coinbase.jsonl"
    half = len(flow.read_bytes().splitlines()) // 2
    async with asyncio.timeout(SECONDS), running_group(tmp_path / "group", environment=STABLE_LEADER) as running:
        replay = await start_command(
            "replay", flow, "--instruments", RECORDED_FLOW / "coinbase.instruments.json", "--node", running.nodes,
            "--events", events, "--book", book, "--state", state, "--speed", 4, "--json",
        )  # fmt: skip
        await until(lambda: line_of(state) > half, "half of the file is replayed")
        leader = await running.leader()
        await running.group.kill(leader)
        assert replay.returncode is None, "the replay ended before the leader was killed"
        done = await finish(replay)
        assert done.code == 0, done.err
        await running.group.start_node(leader)
        await running.agreed()
    expected = json.loads((RECORDED_FLOW / "coinbase.expected.json").read_text())
    written = json_lines(events.read_text())
    fills = [event for event in written if event["event"] == "fill"]
    assert [[fill["pair"], fill["price"], fill["quantity"], fill["taker_side"]] for fill in fills] == expected["fills"]
    assert len(fills) == 97
    assert json.loads(done.out)["lines"] == 18_081
    assert {pair: sides(levels) for pair, levels in json.loads(book.read_text()).items()} == {
        pair: sides(levels) for pair, levels in expected["book"].items()
    }
    assert not state.exists()


@needs_recorded_flow
async def test_the_recorded_flow_of_a_second_exchange_gives_its_book(tmp_path: Path) -> None:
    flow = RECORDED_FLOW / "independent-reserve.jsonl"
    options = ("--instruments", flow.with_suffix(".instruments.json"), "--state", tmp_path / "state", "--book", "-")
    async with asyncio.timeout(SECONDS), running_group(tmp_path / "group", size=1) as running:
        done = await command("replay", flow, *options, "--node", running.nodes)
    assert done.code == 0 and "rejected" not in done.err, done.err
    expected = json.loads(flow.with_suffix(".expected.json").read_text())["book"]
    assert {pair: sides(levels) for pair, levels in json.loads(done.out).items()} == {
        pair: sides(levels) for pair, levels in expected.items()
    }


async def test_an_interrupted_replay_resumes_where_it_stopped(tmp_path: Path) -> None:
    flow = tmp_path / "flow.jsonl"
    flow.write_text("".join(json.dumps(line) + "\n" for line in generated_flow(seconds=40)))
    plain, events, state = tmp_path / "match.jsonl", tmp_path / "events.jsonl", tmp_path / "flow.jsonl.replay.json"
    matched = await command("match", flow, "--events", plain, "--book", tmp_path / "match.json")
    assert matched.code == 0
    async with asyncio.timeout(SECONDS), running_group(tmp_path / "group", size=1) as running:
        options = ("--node", running.nodes, "--events", events, "--book", tmp_path / "book.json", "--batch", 7)
        recorded = 0
        for end in (signal.SIGKILL, signal.SIGINT, signal.SIGKILL):
            replay = await start_command("replay", flow, *options, "--speed", 4)
            await until(lambda at_least=recorded: line_of(state) > at_least, "the replay makes progress")
            replay.send_signal(end)
            interrupted = await finish(replay)
            assert interrupted.code == (130 if end is signal.SIGINT else -end)
            recorded = line_of(state)
        other = await command("replay", flow, *options[:2])
        assert other.code == 2 and str(events) in other.err  # resuming without --events would lose events
        done = await command("replay", flow, *options, "--json")
        assert done.code == 0, done.err
        assert f"resuming after line {recorded}" in done.err
        await check_lobster_replay(tmp_path, running)
    assert without_sequence(events) == without_sequence(plain)
    assert (tmp_path / "book.json").read_text() == (tmp_path / "match.json").read_text()
    assert json.loads(done.out)["lines"] == len(flow.read_text().splitlines())


async def check_lobster_replay(tmp_path: Path, running: Running) -> None:
    flow, plain, events = tmp_path / "AAPL_messages.csv", tmp_path / "lobster.match", tmp_path / "lobster.events"
    messages = ((1, 11, 100, 5853300, -1), (1, 12, 18, 5853200, 1), (4, 11, 40, 5853300, -1), (2, 11, 10, 5853300, -1))
    messages += ((1, 1013, 9, 5853300, -1), (4, 1013, 5, 5853300, -1), (1, 1014, 7, 5853300, 1))
    flow.write_text("".join(f"34200.0{n},{','.join(map(str, row))}\n" for n, row in enumerate(messages)))
    matched = await command("match", flow, "--format", "lobster", "--events", plain)
    assert matched.code == 0
    done = await command("replay", flow, "--format", "lobster", "--events", events, "--node", running.nodes)
    assert done.code == 0, done.err
    assert without_sequence(events) == without_sequence(plain) != []
    assert done.out.splitlines()[1:] == matched.out.splitlines()[1:]
    assert "out of turn" in done.out and "stale orders" in done.out


async def test_a_replay_cannot_resume_after_its_session_has_ended(tmp_path: Path) -> None:
    flow, state = tmp_path / "flow.jsonl", tmp_path / "flow.jsonl.replay.json"
    flow.write_text("".join(json.dumps(line) + "\n" for line in generated_flow(seconds=40)))
    async with asyncio.timeout(SECONDS), running_group(tmp_path / "group", size=1) as running:
        replay = await start_command("replay", flow, "--node", running.nodes, "--batch", 7, "--speed", 4)
        await until(lambda: line_of(state) > 0, "the replay has started")
        replay.kill()
        await finish(replay)
        await close_session(running, json.loads(state.read_text())["session"])
        before = await running.api.orders("alice")
        again = await command("replay", flow, "--node", running.nodes)
        assert again.code == 4, again.err
        assert "session" in again.err and str(state) in again.err
        assert (await running.api.orders("alice"))["orders"] == before["orders"]  # nothing was sent again
        progress = json.loads(state.read_text())
        state.write_text(json.dumps({**progress, "incarnation": "00" * 16}))
        elsewhere = await command("replay", flow, "--node", running.nodes)
        assert elsewhere.code == 4 and "another group, or it was recovered" in elsewhere.err
        flow.write_text(flow.read_text().replace('"quantity": 5', '"quantity": 6'))
        changed = await command("replay", flow, "--node", running.nodes)
        assert changed.code == 2 and "another file" in changed.err


async def close_session(running: Running, session: int) -> None:
    stream = OrderStream(running.runtime, running.http, running.group.addresses())
    closed: asyncio.Future[None] = asyncio.get_running_loop().create_future()
    stream.on_connected = lambda: stream.close_session(session, lambda _answer, error: closed.set_result(error))
    assert await closed is None
    await stream.close()


def generated_flow(seconds: int) -> list[dict[str, Any]]:
    """Generate ten lines per second: crossing orders in two pairs, cancels, amendments and lines that are rejected."""
    lines: list[dict[str, Any]] = []
    for number in range(1, seconds * 10 + 1):
        time = {"t": number / 10}
        if number % 7 == 0:
            lines.append({**time, "op": "cancel", "id": number - 3, "trader": "alice"})
        elif number % 11 == 0:
            lines.append({**time, "op": "amend", "id": number - 1, "price": 95, "trader": "alice"})
        else:
            side, pair = ("bid", "ask")[number % 3 == 0], ("A/B", "C/D")[number % 2]
            order = {"pair": pair, "side": side, "price": 90 + number % 20, "quantity": 5, "trader": "alice"}
            lines.append({**time, "op": "place", "id": number, **order})
    return lines


def line_of(state: Path) -> int:
    """Return the line number in a replay's progress file, or -1 if the file does not exist."""
    return int(json.loads(state.read_text())["line"]) if state.exists() else -1


def without_sequence(events: Path) -> list[dict[str, Any]]:
    return [{key: value for key, value in event.items() if key not in ("sequence", "time_ms")}
            for event in json_lines(events.read_text())]  # fmt: skip


def sides(book: dict[str, Any]) -> dict[str, list[list[int]]]:
    """Return the price and quantity of each level, best first."""
    return {side: [level[:2] for level in book[side]] for side in ("bids", "asks")}
