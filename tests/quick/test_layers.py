"""Imports between the packages of the program go one way."""

from __future__ import annotations

from support.paths import ROOT

FILES = [file for folder in ("node", "operator") for file in (ROOT / folder).rglob("*.py")]


def test_one_module_creates_all_http_servers() -> None:
    """A server with aiohttp's defaults would decompress unauthenticated requests."""
    makers = ("AppRunner", "ServerRunner", "TCPSite", "run_app")
    assert [file.name for file in FILES if any(maker in file.read_text() for maker in makers)] == ["http_server.py"]
