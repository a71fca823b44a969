"""Serves the web page at ``/``: static files, which need no token. The page fetches all data through the API.

``/page/nodes.json`` contains the addresses of the group's nodes for browsers, if they are configured. The page uses
another node when its own fails, so the nodes accept requests from each other's pages (``application``). The Content
Security Policy lets the page connect only to these nodes. It forbids inline scripts and styles, frames and forms.
"""

from __future__ import annotations

import functools
import gzip
import json
from collections.abc import Awaitable, Callable, Mapping, Sequence
from hashlib import sha256
from importlib import resources
from typing import NamedTuple

from aiohttp import ETag, web

from raftgroup.lowlevel.network import JsonResponse

_TYPES = {
    ".css": "text/css",
    ".html": "text/html",
    ".js": "text/javascript",
    ".svg": "image/svg+xml",
    ".txt": "text/plain",
}
INDEX = "index.html"


class PageFile(NamedTuple):
    """A file in both encodings, with one ETag for both."""

    body: bytes
    gzipped: bytes
    content_type: str
    tag: ETag


@functools.cache
def page_files() -> Mapping[str, PageFile]:
    """Return all files of the page by name."""
    files: dict[str, PageFile] = {}
    for file in resources.files("orderbook.server").joinpath("page").iterdir():
        content_type = _TYPES.get("." + file.name.rpartition(".")[2])
        if content_type is not None:
            body = file.read_bytes()
            tag = ETag(sha256(body).hexdigest()[:32], is_weak=True)
            files[file.name] = PageFile(body, gzip.compress(body, mtime=0), content_type, tag)
    return files


def add_page_routes(application: web.Application, nodes: Sequence[str], turn: Callable[[], Awaitable[None]]) -> None:
    """Add the routes of the page. ``nodes`` are the origins (``https://host:port``) of the nodes for browsers.

    A request awaits ``turn`` before it gets a file, because a client needs no token to request many at a time.
    """
    headers = page_headers(nodes)

    async def index(request: web.Request) -> web.Response:
        await turn()
        return _answer(request, page_files()[INDEX], headers)

    async def file(request: web.Request) -> web.Response:
        found = page_files().get(request.match_info["file"])
        if found is None:
            raise web.HTTPNotFound
        await turn()
        return _answer(request, found, headers)

    async def list_nodes(_request: web.Request) -> JsonResponse:
        return JsonResponse(json.dumps({"nodes": list(nodes)}).encode(), headers=headers)

    application.router.add_get("/", index)
    application.router.add_get("/page/nodes.json", list_nodes)
    application.router.add_get("/page/{file}", file)


def page_headers(nodes: Sequence[str]) -> dict[str, str]:
    """Return the security headers of the page's files."""
    sockets = [node.replace("http", "ws", 1) for node in nodes]  # also turns https into wss
    policy = {
        "default-src": "'none'",
        "script-src": "'self'",
        "style-src": "'self'",
        "img-src": "'self'",
        "connect-src": " ".join(["'self'", *nodes, *sockets]),
        "base-uri": "'none'",
        "form-action": "'none'",
        "frame-ancestors": "'none'",
        "require-trusted-types-for": "'script'",
        "trusted-types": "'none'",
    }
    return {
        "Content-Security-Policy": "; ".join(f"{name} {value}" for name, value in policy.items()),
        "X-Content-Type-Options": "nosniff",
        "Referrer-Policy": "no-referrer",
        "Cross-Origin-Opener-Policy": "same-origin",
        "Cross-Origin-Resource-Policy": "same-origin",
        "Cache-Control": "no-cache",
    }


def _answer(request: web.Request, file: PageFile, headers: Mapping[str, str]) -> web.Response:
    headers = {**headers, "Vary": "Accept-Encoding"}
    if any(tag.value == file.tag.value for tag in request.if_none_match or ()):
        response = web.Response(status=304, headers=headers)
    elif "gzip" in request.headers.get("Accept-Encoding", ""):
        headers["Content-Encoding"] = "gzip"
        response = web.Response(body=file.gzipped, content_type=file.content_type, charset="utf-8", headers=headers)
    else:
        response = web.Response(body=file.body, content_type=file.content_type, charset="utf-8", headers=headers)
    response.etag = file.tag
    return response
