"""The examples of the guides run in order against real processes, and print the documented output."""

from __future__ import annotations

import asyncio
import shutil
from collections.abc import AsyncIterator
from datetime import UTC, datetime
from pathlib import Path

import pyarrow.parquet
import pytest

from orderbook import AsyncClient, Client, Unreachable
from support.cli.run import json_lines, run
from support.guides import Reader, read, reading
from support.ports import free_ports
from support.process.archive_variables import PUBLIC_KEY, archiving_to
from support.process.processes import SECONDS

pytestmark = pytest.mark.skipif(not all(map(shutil.which, ("openssl", "curl"))), reason="needs openssl and curl")


@pytest.fixture
async def reader(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> AsyncIterator[Reader]:
    async with reading(tmp_path, monkeypatch) as reader:
        yield reader


async def test_the_first_minutes_with_a_sandbox(reader: Reader) -> None:
    for page in ("README.md", "docs/start/trade.md", "docs/trading/history.md"):
        await reader.follow(read(page))


@pytest.mark.parametrize("page", ["python.md", "http.md"])
async def test_a_guide_for_traders(reader: Reader, page: str) -> None:
    await reader.follow(read(f"docs/trading/{page}"))


async def test_a_first_order_over_fix(reader: Reader) -> None:
    port = free_ports(1)
    page = read("docs/trading/fix.md").replace("9878", str(port))
    await reader.follow(page.replace(" --fix\n", f" --fix --fix-port {port}\n"))


async def test_the_first_day_of_a_venue(reader: Reader, tmp_path: Path) -> None:
    noon = f"Etc/GMT{datetime.now(UTC).hour - 12:+}"  # no day ends in this zone during the test
    await reader.follow(read("docs/venue/run.md").replace("Europe/Berlin", noon))
    assert await asyncio.to_thread(lambda: [file for file in tmp_path.iterdir() if file.stat().st_mode & 0o77]) == []


async def test_the_wallet_pays_and_its_staff_reviews(reader: Reader) -> None:
    """``test_wallet.py`` covers the takeover."""
    await reader.follow(read("docs/venue/money.md").partition("\n## After a takeover")[0])


async def test_the_recipe_for_tls_and_tokens(reader: Reader) -> None:
    await reader.follow(read("docs/platform/security.md"))
    with Client(f"https://{reader.node}", token_file="alice.token", timeout=0) as client:
        with pytest.raises(Unreachable, match=r"not trusted .*check the settings ca and server_name"):
            client.pairs()
        assert client.trader == "alice"


async def test_order_types_and_their_exports(reader: Reader, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    archive = (tmp_path / "archive").as_uri()
    for name, value in {**archiving_to(archive, tmp_path), "ORDERBOOK_ARCHIVE__INTERVAL": "0.2"}.items():
        monkeypatch.setenv(name, value)
    for page in ("order-types.md", "backtest.md"):
        await reader.follow(read(f"docs/trading/{page}"))
    async with AsyncClient(timeout=SECONDS) as client, asyncio.timeout(SECONDS):
        await client.suspend("bob", cancel=True)
        index = (await client.reinstate("bob")).index
        while (await client.status()).archive.index < index:  # noqa: ASYNC110 - the node must be polled
            await asyncio.sleep(0.05)
    await asyncio.to_thread(check_exports, archive)


def check_exports(archive: str) -> None:
    export = ("archive", "export", archive, "--public-key", PUBLIC_KEY)
    assert run(*export, "--audit", "--output", "audit").exit_code == 0
    of_bob = [record for record in json_lines(Path("audit")) if record.get("trader") == "bob"]
    audit = [record for record in of_bob if not record["event"].startswith("order_")]
    assert len(audit) < len(of_bob)
    expected = ["transferred", "timer_set", "timer_set", "suspended", "cancelled_all", "reinstated"]
    assert [(record["principal"], record["event"]) for record in audit] == [("admin", name) for name in expected]
    assert run(*export, "--format", "parquet", "--output", "events").exit_code == 0
    rows = pyarrow.parquet.read_table("events").to_pylist()
    assert [row["last_fee"] for row in rows if row["execution"] == "trade"][:2] == [3_000_000, 200_000]
