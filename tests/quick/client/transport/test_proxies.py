"""HTTPS_PROXY and NO_PROXY."""

import asyncio
import ssl
from contextlib import closing, suppress

import pytest
from yarl import URL

from orderbook import AsyncClient, Unreachable
from orderbook.client.transport.proxies import proxy_for
from support.client.nodes import PAIR, SECONDS, Nodes
from support.network.certificate_files import Authority


@pytest.mark.parametrize(
    ("node", "exceptions", "is_proxied"),
    [
        ("https://node.example:8443", "", True),
        ("https://node.example:8443", "other.example, 10.0.0.0/8", True),
        ("https://node.example:8443", "other, .example", False),
        ("https://node.example:8443", "node.example:8443", False),
        ("https://node.example:8443", "*", False),
        ("https://10.1.2.3:8443", "other, 10.0.0.0/8", False),
        ("http://node.example:8443", "", False),
        ("https://localhost:8443", "", False),
        ("https://127.0.0.2:8443", "", False),
        ("https://[::1]:8443", "", False),
    ],
)
def test_only_remote_nodes_with_tls_that_are_not_listed_get_the_proxy(node, exceptions, is_proxied):
    expected = URL("http://proxy:3128") if is_proxied else None
    assert proxy_for(URL(node), {"https": "proxy:3128", "no": exceptions}) == expected


async def test_requests_and_the_order_stream_use_the_proxy_and_no_netrc(monkeypatch, tmp_path):
    heads = asyncio.Queue()

    async def refuse(reader, writer):
        heads.put_nowait(await reader.readuntil(b"\r\n\r\n"))
        writer.write(b"HTTP/1.1 403 Forbidden\r\n\r\n")
        writer.close()

    (tmp_path / "netrc").write_text("default login me password secret")
    async with await asyncio.start_server(refuse, "127.0.0.1") as proxy, asyncio.timeout(30):
        address = f"127.0.0.1:{proxy.sockets[0].getsockname()[1]}"
        for name, value in (("https_proxy", address), ("no_proxy", ""), ("NETRC", str(tmp_path / "netrc"))):
            monkeypatch.setenv(name, value)
        async with AsyncClient("https://node.invalid:8443", timeout=0) as client:
            with pytest.raises(Unreachable, match="rejects the connection with status 403"):
                await client.cancel_all(key="k")
            client._remote.batches()  # connects the order stream
            for _ in range(2):
                head = await heads.get()
                assert head.startswith(b"CONNECT node.invalid:8443 ") and b"Authorization" not in head


async def test_a_client_trades_through_a_tunnel(monkeypatch, tmp_path):
    """The proxy ends the tunnel's TLS itself, and passes the plain text to a node."""
    chain, heads, tunnels = Authority(tmp_path).server(), [], []
    tls = ssl.create_default_context(ssl.Purpose.CLIENT_AUTH)
    tls.load_cert_chain(chain.certificate, chain.key)
    (tmp_path / "ca").write_text(chain.trust)

    async def copy(reader, writer):
        with closing(writer), suppress(OSError):
            while data := await reader.read(1 << 16):
                writer.write(data)

    async def tunnel(reader, writer):
        tunnels.append(asyncio.current_task())
        heads.append(await reader.readuntil(b"\r\n\r\n"))
        writer.write(b"HTTP/1.1 200 OK\r\n\r\n")
        await writer.start_tls(tls)
        answers, requests = await asyncio.open_connection("127.0.0.1", URL(nodes.urls["ada"]).port)
        await asyncio.gather(copy(reader, requests), copy(answers, writer))

    async with Nodes(tmp_path) as nodes, await asyncio.start_server(tunnel, "127.0.0.1") as proxy:
        monkeypatch.setenv("https_proxy", f"http://me:secret@127.0.0.1:{proxy.sockets[0].getsockname()[1]}")
        monkeypatch.setenv("no_proxy", "")
        trust = {"ca": tmp_path / "ca", "server_name": "localhost"}
        async with AsyncClient("https://192.0.2.1:8443", timeout=SECONDS, **trust) as client:
            fills = await client.fills()
            await client.place("ask", PAIR, 1, 5)
            await client.place("bid", PAIR, 1, 5, key="k")
            assert (await fills.next(SECONDS)).price == 5
        await asyncio.wait(tunnels, timeout=SECONDS)
    assert len(heads) >= 3, "the feed, the order stream and the requests"
    assert all(b"Proxy-Authorization: Basic bWU6c2VjcmV0" in head for head in heads)


def test_an_unsupported_proxy_is_an_error_unless_the_client_ignores_proxies(monkeypatch):
    monkeypatch.setenv("https_proxy", "socks5://proxy:1080")
    monkeypatch.setenv("no_proxy", "")
    with pytest.raises(ValueError, match="HTTPS_PROXY must be http://host:port"):
        AsyncClient("https://node.invalid:8443")
    AsyncClient("https://node.invalid:8443", use_proxy=False)
