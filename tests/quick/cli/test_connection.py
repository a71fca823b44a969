"""The nodes that a command connects to, and its exit codes."""

from contextlib import suppress

import pytest
import typer
from aiohttp import web
from aiohttp.test_utils import TestServer

from orderbook.cli.framework.connection import connect, exit_code_of, parse_nodes
from orderbook.client.async_client import AsyncClient
from orderbook.client.errors import ApiRejected, Unreachable
from raftgroup.sessions.client import SessionLost
from raftgroup.sessions.errors import OutcomeUnknown, RequestRejected, Unavailable
from raftgroup.sessions.state import Outcome
from support.cli.run import run


def test_nodes_are_separated_by_commas() -> None:
    assert parse_nodes("http://a:1, b:2/,https://c") == ["http://a:1", "http://b:2", "https://c"]


@pytest.mark.parametrize(
    "text",
    ["", ",", "ftp://a:1", "http://", "http://a/v1", "http://a?x=1", "http://u:p@a", "a", "a:x", "a:70000", "a:1 b:2"],
)
def test_invalid_nodes(text: str) -> None:
    with pytest.raises(typer.BadParameter, match="node"):
        parse_nodes(text)


@pytest.mark.parametrize(
    ("error", "code"),
    [
        (ApiRejected(422, {"code": "rejected", "message": "no"}), 1),
        (RequestRejected(Outcome.NOT_PERMITTED), 1),
        (Unavailable("no_leader"), 3),
        (Unreachable({"http://a": "down"}, ""), 3),
        (OutcomeUnknown("lost"), 4),
        (SessionLost("expired"), 4),
    ],
)
def test_exit_codes(error: Exception, code: int) -> None:
    assert exit_code_of(error) == code  # type: ignore[arg-type]


def test_an_unreachable_node_is_named_and_the_exit_code_is_3() -> None:
    result = run("pairs", "--node", "127.0.0.1:1", "--timeout", "0")
    assert result.exit_code == 3
    assert "http://127.0.0.1:1" in result.stderr


def test_with_json_an_error_is_json() -> None:
    result = run("pairs", "--node", "127.0.0.1:1", "--timeout", "0", "--json")
    assert result.exit_code == 3
    assert '"code": "unavailable"' in result.stdout


def test_the_default_is_the_first_three_nodes_of_a_local_group() -> None:
    assert "127.0.0.1:8443,127.0.0.1:8444,127.0.0.1:8445" in run("book", "--help").output


def test_nodes_come_from_the_environment(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setenv("ORDERBOOK_NODES", "127.0.0.1:2")
    result = run("fills", "--timeout", "0")
    assert "http://127.0.0.1:2" in result.stderr


@pytest.mark.parametrize(("defined", "raised"), [(201, OutcomeUnknown), (422, Unavailable)])
async def test_after_a_change_an_error_does_not_claim_that_nothing_was_executed(
    defined: int, raised: type[Exception]
) -> None:
    async def answer(request: web.Request) -> web.Response:
        return web.json_response({}, status=503 if request.method == "GET" else defined)

    async def job(client: AsyncClient) -> None:
        with suppress(ApiRejected):
            await client.request("POST", "/v1/pairs")
        await client.pairs()

    application = web.Application()
    application.router.add_route("*", "/{path:.*}", answer)
    async with TestServer(application) as server:
        with pytest.raises(raised):
            await connect([str(server.make_url(""))], job, timeout=0)
