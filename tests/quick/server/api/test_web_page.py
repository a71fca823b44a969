"""The files of the web page: headers, security policy, size and contrast."""

from __future__ import annotations

import asyncio
import gzip
import re
from collections.abc import AsyncIterator

import pytest
import pytest_asyncio
from aiohttp import web
from aiohttp.test_utils import TestClient, TestServer

from orderbook.server.api.application import client_application
from orderbook.server.api.http.access import OpenAccess
from orderbook.server.api.web_page import add_page_routes, page_files
from support.groups.members import PAIR, Members
from support.server.http_client import CheckedClient
from support.server.tokens import Minter

NODES = ("http://127.0.0.1:8443", "https://node-2.example")
MOST_BYTES = 68_000  # of our own files, compressed
MOST_ADMIN_BYTES = 12_000  # in addition, for administrators and auditors
LIBRARY = "lightweight-charts"  # its files are pinned by their hashes
LARGE_TEXT, TEXT = 3.0, 4.5  # minimum contrasts of WCAG 2

Client = TestClient[web.Request, web.Application]


@pytest_asyncio.fixture
async def page() -> AsyncIterator[Client]:
    """A server with the page only, which needs neither a group nor a token."""
    application = web.Application()
    add_page_routes(application, NODES, lambda: asyncio.sleep(0))
    client = TestClient(TestServer(application))
    await client.start_server()
    yield client
    await client.close()


def policy(text: str) -> dict[str, list[str]]:
    words = (directive.split() for directive in text.split(";"))
    return {name: values for name, *values in words}


async def test_the_policy_allows_only_the_files_of_the_page_and_the_nodes(page: Client) -> None:
    answer = await page.get("/")
    assert answer.status == 200 and answer.content_type == "text/html"
    held = policy(answer.headers["Content-Security-Policy"])
    assert held["default-src"] == ["'none'"] and held["script-src"] == held["style-src"] == ["'self'"]
    reachable = {"'self'", *NODES, "ws://127.0.0.1:8443", "wss://node-2.example"}
    assert set(held["connect-src"]) == reachable
    assert not [value for values in held.values() for value in values if "unsafe" in value or "*" in value]
    assert answer.headers["X-Content-Type-Options"] == "nosniff"
    assert answer.headers["Referrer-Policy"] == "no-referrer"


async def test_every_file_is_served_with_its_type_and_the_same_policy(page: Client) -> None:
    index = (await page.get("/")).headers["Content-Security-Policy"]
    for name, file in page_files().items():
        answer = await page.get(f"/page/{name}")
        assert (answer.status, answer.content_type, await answer.read()) == (200, file.content_type, file.body)
        assert answer.headers["Content-Security-Policy"] == index
    assert (await page.get("/page/passwords.txt")).status == 404


async def test_an_unchanged_file_is_not_sent_again(page: Client) -> None:
    tag = (await page.get("/page/main.js")).headers["ETag"]
    again = await page.get("/page/main.js", headers={"If-None-Match": tag})
    assert (again.status, await again.read()) == (304, b"")


async def test_files_are_uncompressed_for_clients_without_gzip(page: Client) -> None:
    plain = await page.get("/page/main.js", headers={"Accept-Encoding": "identity"})
    assert "Content-Encoding" not in plain.headers and await plain.read() == page_files()["main.js"].body


def test_the_whole_page_is_small() -> None:
    sent = {name: len(file.gzipped) for name, file in page_files().items() if not name.startswith(LIBRARY)}
    assert {"index.html", "main.js", "style.css"} <= sent.keys()
    of_admins = sum(size for name, size in sent.items() if name.startswith("admin"))
    assert sum(sent.values()) - of_admins < MOST_BYTES and of_admins < MOST_ADMIN_BYTES, sent
    assert all(gzip.decompress(file.gzipped) == file.body for file in page_files().values())


def test_all_loaded_files_exist_and_come_from_the_node() -> None:
    files = page_files()
    markup = files["index.html"].body.decode()
    for name, file in files.items():
        if name.startswith(LIBRARY):
            continue
        text = file.body.decode().replace("http://www.w3.org/2000/svg", "")  # an XML namespace, never loaded
        text = text.replace('<a href="https://www.tradingview.com/"', "")  # the library's licence asks for this link
        assert not re.findall(r"https?://\w", text), name
        for imported in re.findall(r'from "\./([^"]+)"', text):
            assert imported in files, (name, imported)
    for loaded in re.findall(r'(?:src|href)="/page/([^"]+)"', markup):
        assert loaded in files or loaded.startswith(LIBRARY)
    assert not re.search(r"<style|<script(?![^>]* src=)|\son\w+=|\sstyle=", markup), "the policy allows nothing inline"


async def test_the_page_lists_the_nodes(page: Client) -> None:
    assert await (await page.get("/page/nodes.json")).json() == {"nodes": list(NODES)}


# --- other nodes' pages -----------------------------------------------------------------------------------------------


@pytest_asyncio.fixture
async def open_node(alone: Members) -> AsyncIterator[CheckedClient]:
    access = OpenAccess(pages=NODES)
    application = client_application(alone.runtime, alone.groups["a"], access=access, page_nodes=NODES)
    client = await CheckedClient.open(application)
    yield client
    await client.close()


async def test_pages_of_other_nodes_can_trade(open_node: CheckedClient) -> None:
    asked = {"Origin": NODES[0], "Access-Control-Request-Method": "POST"}
    preflight = await open_node.client.options("/v1/orders", headers=asked)
    assert preflight.status == 204 and preflight.headers["Access-Control-Allow-Origin"] == NODES[0]
    assert {"Authorization", "Content-Type", "Idempotency-Key"} <= set(
        preflight.headers["Access-Control-Allow-Headers"].split(", ")
    )
    order = {"pair": PAIR, "side": "bid", "price": 5, "quantity": 9}
    headers = {"Origin": NODES[0], "Sec-Fetch-Site": "same-site"}
    placed = await open_node.call("POST", "/v1/orders", order, 201, headers=headers)
    assert placed.headers["Access-Control-Allow-Origin"] == NODES[0] and "Origin" in placed.headers["Vary"]
    refused = await open_node.call("POST", "/v1/orders", order | {"price": 0}, 400, headers=headers)
    assert refused.headers["Access-Control-Allow-Origin"] == NODES[0], "the page must be able to read errors"


@pytest.mark.parametrize("origin", ["http://127.0.0.1:8444", "http://evil.example", "null"])
async def test_pages_of_other_sites_cannot_trade(open_node: CheckedClient, origin: str) -> None:
    asked = {"Origin": origin, "Access-Control-Request-Method": "POST"}
    preflight = await open_node.client.options("/v1/orders", headers=asked)
    assert preflight.status == 405 and "Access-Control-Allow-Origin" not in preflight.headers
    order = {"pair": PAIR, "side": "bid", "price": 5, "quantity": 9}
    refused = await open_node.call("POST", "/v1/orders", order, 403, headers={"Origin": origin})
    assert "Access-Control-Allow-Origin" not in refused.headers


async def test_pages_of_other_nodes_need_a_token(alone: Members) -> None:
    access = Minter().access()
    client = await CheckedClient.open(
        client_application(alone.runtime, alone.groups["a"], access=access, page_nodes=NODES)
    )
    await client.call("GET", "/v1/pairs", expect=401, headers={"Origin": NODES[0]})
    assert (await client.client.get("/")).status == 200
    await client.close()


# --- colours ----------------------------------------------------------------------------------------------------------


def palettes() -> dict[str, dict[str, str]]:
    """Return the colours of both colour schemes by name."""
    text = page_files()["style.css"].body.decode()
    light, dark = re.findall(r":root \{(.*?)\}", text, re.DOTALL)
    named = {
        scheme: dict(re.findall(r"--([a-z-]+): (#[0-9a-f]{6})", part))
        for scheme, part in (("light", light), ("dark", dark))
    }
    assert named["light"].keys() == named["dark"].keys()
    return named


def luminance(colour: str) -> float:
    channels = [int(colour[place : place + 2], 16) / 255 for place in (1, 3, 5)]
    linear = [c / 12.92 if c <= 0.04045 else ((c + 0.055) / 1.055) ** 2.4 for c in channels]
    return 0.2126 * linear[0] + 0.7152 * linear[1] + 0.0722 * linear[2]


def contrast(one: str, other: str) -> float:
    brighter, darker = sorted((luminance(one), luminance(other)), reverse=True)
    return (brighter + 0.05) / (darker + 0.05)


PAIRS_OF_COLOURS = [
    *(
        (front, back, TEXT)
        for back in ("surface", "ground", "raised")
        for front in ("text", "muted", "bid", "ask", "accent")
    ),
    *(("text", back, TEXT) for back in ("bid-bar", "ask-bar")),
    ("bid", "bid-bar", TEXT),
    ("ask", "ask-bar", TEXT),
    ("accent", "bid-bar", LARGE_TEXT),
    ("accent", "ask-bar", LARGE_TEXT),
    ("accent-text", "accent", TEXT),
    ("side-text", "buy", TEXT),
    ("side-text", "sell", TEXT),
    ("warn", "warn-ground", TEXT),
]


@pytest.mark.parametrize("scheme", ["light", "dark"])
def test_all_text_has_enough_contrast(scheme: str) -> None:
    colours = palettes()[scheme]
    poor = {
        f"{front} on {back}": round(contrast(colours[front], colours[back]), 2)
        for front, back, least in PAIRS_OF_COLOURS
        if contrast(colours[front], colours[back]) < least
    }
    assert poor == {}


def test_the_contrast_follows_the_standard() -> None:
    assert round(contrast("#000000", "#ffffff"), 1) == 21.0
    assert round(contrast("#777777", "#ffffff"), 2) == 4.48
