"""``AsyncClient``: the methods of ``trading``, and those that concern the nodes of a group."""

from __future__ import annotations

import asyncio
import os
import weakref
from collections.abc import Callable, Iterable, Mapping, Sequence
from datetime import date
from math import inf
from pathlib import Path
from typing import TYPE_CHECKING, Any, Self
from urllib.request import getproxies_environment

import aiohttp
from yarl import URL

from orderbook.book import DropMailbox, MailboxView, Revoke, TokensRevoked
from orderbook.client.backend import Consistency, Document, Start
from orderbook.client.credentials import ClientCredentials
from orderbook.client.errors import GroupError, OutcomeUnknown
from orderbook.client.records import AuditRecord
from orderbook.client.trading import AsyncTrading
from orderbook.client.transport.addresses import LOCAL_NODES, node_urls
from orderbook.client.transport.feed import Feed
from orderbook.client.transport.http import ANSWER_BYTES
from orderbook.client.transport.proxies import proxy_for
from orderbook.client.transport.remote import HISTORY_ROWS, Remote, Settings
from orderbook.protocol.feed_frames import FeedKind
from raftgroup.lowlevel.client import SessionClient
from raftgroup.tracing import Tracer

if TYPE_CHECKING:
    from orderbook.protocol.reports import Report, Statement
    from orderbook.protocol.responses import (
        ConfigurationResponse,
        Demotion,
        GroupResponse,
        LogTimeResponse,
        PromotionResponse,
        RecoveryResponse,
    )

SESSION_TIMEOUT_MS = 30_000
TAKEOVER_SECONDS = 15.0  # a node waits for 10 s
CHECK_SECONDS = 600.0
SNAPSHOT_SECONDS = 60.0
_AUDITED_TICKS = ("price", "old_price")
_AUDITED_LOTS = ("quantity", "resting", "open", "old_quantity", "old_open")


class AsyncClient(AsyncTrading):
    """A client of a group, for asyncio. ``Client`` has the same arguments and methods, and blocks.

        async with AsyncClient("https://node-1:8443,https://node-2:8443", token_file="token") as client:
            print(await client.place("ask", "ETH/USDC", "2", "3005.00"))

    Each command is executed once, in the order of the calls, even if nodes fail. Those in flight travel together.

    nodes: URLs, as a list or separated by commas. Without them, the client reads the variables ORDERBOOK_NODES,
        ORDERBOOK_TOKEN, ORDERBOOK_TOKEN_FILE, ORDERBOOK_CA and ORDERBOOK_SERVER_NAME, as the commands do. The last
        resort is the group of ``orderbook local``.
    token: a JWT, or a function that returns one; it is called for each request and each connection.
    token_file: a file with a JWT. It is read again each time, so that the token can be renewed.
    ca: a PEM file with the authorities to trust instead of the system's.
    server_name: the name in the nodes' certificates, if it differs from the host of the URL.
    credentials: replaces these four arguments, for example to use an SSL context.
    trader: the default of all methods; by default the subject of the token.
    timeout: the time in seconds after which a call fails, with Unavailable or OutcomeUnknown. A read that needs several
        requests, and ``execute_many`` with over 1,000 commands, get this time for each answer. With 0, a request tries
        each node once.
    attempt_timeout: the time in seconds to wait for one node before trying the next.
    cancel_on_disconnect: cancel the orders of this client when it is closed, when it gives up after ``timeout``, or
        when the group has had no contact with it for ``session_timeout_ms``. Orders with a ``key`` stay.
    tracer: receives a span for each batch of commands. The spans of the nodes are its children.
    http: a connection pool that several clients share. The client does not close it.
    answer_bytes: the maximum size of an HTTP answer. A read with a larger one raises ApiRejected.
    use_proxy: follow the variables HTTPS_PROXY and NO_PROXY, except for this machine. It does not apply to ``http``.

    If a call is cancelled or times out before its command was sent, the command is never sent. Otherwise strong reads
    wait for its outcome (docs/trading/python.md).

    It connects with its first call, and belongs to the event loop of that call. It closes itself when that loop ends,
    or when it is no longer referenced. Raises ValueError if a URL is invalid or a file can't be read.
    """

    def __init__(
        self,
        nodes: str | Sequence[str] | None = None,
        token: str | Callable[[], str] | None = None,
        *,
        token_file: str | Path | None = None,
        ca: str | Path | None = None,
        server_name: str | None = None,
        credentials: ClientCredentials | None = None,
        trader: str = "",
        timeout: float = 15.0,
        attempt_timeout: float = 5.0,
        cancel_on_disconnect: bool = False,
        session_timeout_ms: int = SESSION_TIMEOUT_MS,
        tracer: Tracer | None = None,
        http: aiohttp.ClientSession | None = None,
        answer_bytes: int = ANSWER_BYTES,
        use_proxy: bool = True,
    ) -> None:
        if credentials is not None and (token, token_file, ca, server_name) != (None,) * 4:
            raise ValueError("credentials excludes token, token_file, ca and server_name")
        if nodes is None:
            nodes = _variable("NODES") or LOCAL_NODES
            if token is None and token_file is None:
                token, token_file = _variable("TOKEN"), _variable("TOKEN_FILE")
            ca, server_name = ca or _variable("CA"), server_name or _variable("SERVER_NAME")
        credentials = credentials or ClientCredentials(token, _path(token_file), server_name=server_name, ca=_path(ca))
        times = timeout, attempt_timeout
        session = cancel_on_disconnect, session_timeout_ms
        urls = node_urls(nodes, credentials)
        proxies = getproxies_environment() if use_proxy and http is None else {}
        for url in urls:
            proxy_for(URL(url), proxies)  # raises ValueError now instead of in a background task
        self._remote = Remote(Settings(urls, credentials, *times, *session, tracer, http, answer_bytes, proxies))
        self._finalizer = weakref.finalize(self, self._remote.close_soon, self._remote.close)
        self._finalizer.atexit = False
        super().__init__(self._remote, trader)

    async def close(self) -> None:
        """Close all streams and connections. Commands without an answer fail with Unavailable or OutcomeUnknown."""
        self._finalizer.detach()
        await self._remote.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *error: object) -> None:
        await self.close()

    # --- the end of a day; results are the models of /openapi.json, and have the method ``csv`` -----------------------

    async def statement(
        self,
        day: date | str | None = None,
        last_day: date | str | None = None,
        *,
        zone: str = "UTC",
        trader: str = "",
        lines: bool = True,
        consistency: Consistency = "strong",
    ) -> Statement:
        """Return the balances of a trader before and after a day or a period, and with ``lines`` each change.

        The default is today. Check ``reconciled`` and ``notes`` of the result. It needs a history
        (docs/platform/history.md).
        """
        query = _period(day, last_day, zone, consistency) | {"trader": trader or self._trader or None}
        query["limit"] = HISTORY_ROWS if lines else 0
        while True:
            first = page = self._read("Statement", await self.request("GET", "/v1/history/statement", query))
            found = list(first.lines)
            while page.more and page.incarnation == first.incarnation:
                later = query | page.next_page((first.closing_index + 1, 0))
                later["min_index"] = first.index if consistency == "weak" else None
                page = self._read("Statement", await self.request("GET", "/v1/history/statement", later))
                found += page.lines
            if (page.incarnation, page.kept_from_ms) == (first.incarnation, first.kept_from_ms):  # else lines are gone
                return first.model_copy(update={"lines": found, "more": False})  # type: ignore[no-any-return]

    async def report(
        self,
        day: date | str | None = None,
        last_day: date | str | None = None,
        *,
        zone: str = "UTC",
        consistency: Consistency = "strong",
    ) -> Report:
        """Return the volume, the fees and the supply of the venue, to an admin or an auditor. See ``statement``."""
        answer = await self.request("GET", "/v1/history/report", _period(day, last_day, zone, consistency))
        return self._read("Report", answer)  # type: ignore[no-any-return]

    # --- the group; results are the models of /openapi.json -----------------------------------------------------------

    @property
    def nodes(self) -> list[str]:
        """The URLs of the nodes, beginning with the one that answered last. ``status`` may find further ones."""
        return self._remote.nodes()

    async def status(self, node: str | None = None, *, consistency: Consistency = "weak") -> GroupResponse:
        """Return the status of the group as one node sees it: the one with the URL ``node``, or any."""
        answer = await self.request("GET", "/v1/group", {"consistency": consistency}, node=node)
        self._remote.connection.learn_nodes(node or self._remote.connection.address, answer)
        return self._read("GroupResponse", answer)  # type: ignore[no-any-return]

    async def statuses(self) -> dict[str, GroupResponse | GroupError]:
        """Ask each node once, and return its status or the error by URL. This finds all nodes of a local group."""
        connection, found = self._remote.connection, dict[str, Any]()
        seconds = min(self._remote.settings.attempt_timeout, connection.timeout or inf)

        async def ask(node: str) -> None:
            try:
                answer = await connection.call("GET", "/v1/group", address=node, attempt_timeout=seconds, timeout=0)
                connection.learn_nodes(node, answer)
                found[node] = self._read("GroupResponse", answer)
            except GroupError as error:
                found[node] = error

        while missing := [node for node in connection.addresses if node not in found]:
            await asyncio.gather(*map(ask, missing))
        # A node that answers although the list omits it belongs to another group, which the caller should see.
        answering = [node for node, status in found.items() if not isinstance(status, GroupError)]
        return {node: found[node] for node in (*connection.addresses, *answering)}

    async def configuration(self, trader: str | None = None) -> ConfigurationResponse:
        """Return the settings of the group, and the limits of a trader or the default ones."""
        answer = await self.request("GET", "/v1/configuration", {"trader": trader})
        return self._read("ConfigurationResponse", answer)  # type: ignore[no-any-return]

    async def configure(
        self, *, settings: Mapping[str, int] | None = None, limits: Mapping[str, int | str] | None = None
    ) -> ConfigurationResponse:
        """Change either ``settings`` of the group, or ``limits``: the default ones, or those of their key "trader".

        This and all changes below need the role admin. They have no idempotency key, but are safe to repeat.
        """
        changes = {name: dict(values) for name, values in (("settings", settings), ("limits", limits)) if values}
        answer = await self.request("PUT", "/v1/configuration", body=changes)
        return self._read("ConfigurationResponse", answer, OutcomeUnknown)  # type: ignore[no-any-return]

    async def revoke(self, name: str) -> int:
        """Revoke all tokens of a name that were issued until now, and end their streams.

        Return the time in ms since 1970 from which new tokens must be issued. It is about 11 seconds from now, because
        the clock of an issuer may be ahead.
        """
        async with self._command_lock:
            [event] = (await self._run_with_new_key(Revoke(name), ". A repeat is safe")).events
        assert isinstance(event, TokensRevoked)
        return event.valid_from_ms

    async def mailboxes(self, trader: str = "", *, consistency: Consistency = "strong") -> list[MailboxView]:
        """Return the mailboxes of a trader, or all that this client may see, oldest first. Each FIX session has one."""
        answer = await self.request("GET", "/v1/mailboxes", {"trader": trader or None, "consistency": consistency})
        return [MailboxView(*(row[name] for name in MailboxView._fields)) for row in answer["mailboxes"]]

    async def drop_mailbox(self, name: str, trader: str) -> None:
        """Remove a mailbox with its numbers and items. Raises CommandRejected if it is unknown or has an owner."""
        async with self._command_lock:
            await self._run_with_new_key(DropMailbox(name, trader))

    async def check_invariants(self, node: str | None = None, *, consistency: Consistency = "strong") -> list[str]:
        """Check the invariants of accounts on one node, and return a sentence for each of the first 100 violations.

        For a strong check the node forks, which delays its orders by some ten milliseconds if the book is large.
        A weak one returns the node's last check, which each snapshot renews.
        """
        return list(
            (await self.request("GET", "/v1/invariants", {"consistency": consistency}, node=node))["violations"]
        )

    async def audit_trail(
        self,
        *,
        principal: str | None = None,
        event: str | None = None,
        trader: str | None = None,
        start_ms: int | None = None,
        end_ms: int | None = None,
        limit: int | None = None,
    ) -> list[AuditRecord]:
        """Return the changes of the venue and the group, oldest first. It needs a history, and an admin or auditor.

        ``principal`` selects the author, ``event`` a kind such as "halted", and ``trader`` the account concerned.
        """
        wanted = {"principal": principal, "event": event, "trader": trader}
        records = []
        for row in await self._history("audit", None, start_ms, end_ms, limit, wanted):
            detail = row["detail"]
            if row["event"] == "transferred":
                unit = await self._asset(detail["asset"])
                detail |= {name: unit.times(int(detail[name])) for name in ("amount", "free", "held")}
            elif "order_id" in detail:
                steps = await self._steps(detail["pair"], detail.get("revision", 0))
                for step, names in (steps.tick, _AUDITED_TICKS), (steps.lot, _AUDITED_LOTS):
                    detail |= {name: step.times(detail[name]) for name in names if detail.get(name)}
            records.append(AuditRecord(tuple(row["sequence"]), row["time_ms"], row["principal"], row["event"], detail))
        return records

    async def transfer_leadership(self, to: str) -> str:
        """Make the voter with the name ``to`` the leader, and return the name of the new leader."""
        return str((await self.request("POST", "/v1/leadership", body={"to": to}))["leader"])

    async def change_members(
        self, voters: Iterable[tuple[str, str]], learners: Iterable[tuple[str, str]], configuration_index: int
    ) -> int:
        """Set the members, each as (name, id), if the configuration still has this index. Return its new index."""
        body = {
            "voters": [{"name": name, "id": id} for name, id in voters],
            "learners": [{"name": name, "id": id} for name, id in learners],
            "expected_configuration_index": configuration_index,
        }
        return int((await self.request("PUT", "/v1/members", body=body))["configuration_index"])

    async def snapshot(self, node: str | None = None) -> int:
        """Write a snapshot on the node with this URL, or on any, and return its log index."""
        return int((await self.request("POST", "/v1/snapshot", node=node, attempt_timeout=SNAPSHOT_SECONDS))["index"])

    async def set_log_time_back(self) -> LogTimeResponse:
        """Set log time to the voters' clocks, after they were ahead."""
        answer = await self.request("POST", "/v1/log_time")
        return self._read("LogTimeResponse", answer, OutcomeUnknown)  # type: ignore[no-any-return]

    async def recover(
        self, node: str, name: str, id: str, last_term: int, last_index: int, *, force: bool = False
    ) -> RecoveryResponse:
        """Recover a group that has lost its majority from one member, and return the new incarnation.

        ``node`` is the member's URL, and the other arguments are from its status. Entries that it lacks are lost. If
        the archive has such entries or can't be fenced, the recovery is rejected unless ``force`` is set.
        """
        body = {"name": name, "id": id, "last_term": last_term, "last_index": last_index, "force": force}
        settings = self._remote.settings
        seconds = max(settings.attempt_timeout, settings.timeout)  # the one attempt gets all the time
        answer = await self.request("POST", "/v1/recovery", body=body, node=node, attempt_timeout=seconds)
        return self._read("RecoveryResponse", answer, OutcomeUnknown)  # type: ignore[no-any-return]

    async def promote(
        self, source_index: int | None = None, *, token: str = "", force: bool = False, supersede: bool = False
    ) -> PromotionResponse:
        """Make a standby a group, and fence the archive of the group that it follows.

        source_index: the last known log index of that group, to count the lost entries.
        token: from its ``demote``. The promotion then loses nothing.
        force: continue without the fence or the end of the archive. The money must be reconciled afterwards.
        supersede: also fence a successor that has already taken over, and continue from its archive.

        Raises ApiRejected with the code ``promotion_refused`` if the standby can't take over safely.
        """
        body = {"source_index": source_index, "token": token, "force": force, "supersede": supersede}
        answer = await self.request("POST", "/v1/group/promote", body=body, attempt_timeout=TAKEOVER_SECONDS)
        return self._read("PromotionResponse", answer, OutcomeUnknown)  # type: ignore[no-any-return]

    async def demote(self) -> Demotion:
        """Freeze the group, and return the token for ``promote`` when the group is archived to its end.

        After OutcomeUnknown, the group may be frozen. Repeat the call, or use ``undemote``.
        """
        answer = await self.request("POST", "/v1/group/demotion", attempt_timeout=TAKEOVER_SECONDS)
        return self._read("Demotion", answer, OutcomeUnknown)  # type: ignore[no-any-return]

    async def undemote(self) -> None:
        """Let a demoted group continue. Raises ApiRejected with the code ``fenced`` while its archive has a fence."""
        await self.request("DELETE", "/v1/group/demotion", attempt_timeout=TAKEOVER_SECONDS)

    async def check_archive(self) -> str | None:
        """Read the newest chain of the archive. If it has a hole, begin a new chain, and return a description."""
        hole = (await self.request("POST", "/v1/group/archive/check", attempt_timeout=CHECK_SECONDS))["hole"]
        return None if hole is None else str(hole)

    async def abandon_archive(self, url: str) -> None:
        """Give up the archive at ``url`` without a fence there. Never restore or promote from it afterwards.

        Raises ApiRejected if the group has no archive there, or if the node still has this ``archive.url``.
        """
        await self.request("POST", "/v1/group/archive/abandon", body={"url": url})

    # --- the protocols without conversions ----------------------------------------------------------------------------

    async def request(
        self,
        method: str,
        path: str,
        parameters: Mapping[str, Any] | None = None,
        *,
        body: Any = None,
        key: str | None = None,
        node: str | None = None,
        attempt_timeout: float | None = None,
    ) -> Document:
        """Call any route of /openapi.json with this client's retries, and return the JSON of the answer.

        Parameters with the value None are left out. ``key`` is an idempotency key; a change without one is retried only
        if it was not executed. ``node`` is the URL of the only node to ask.
        """
        if method == "GET" and parameters is not None and parameters.get("consistency") == "strong":
            return await self._remote.read(path, parameters, address=node, attempt_timeout=attempt_timeout)
        return await self._remote.connection.call(
            method, path, query=parameters, body=body, key=key, address=node, attempt_timeout=attempt_timeout
        )

    def open_feed(self, kind: FeedKind, pair: str | None = None, *, start: Start = None, **options: Any) -> Feed[Any]:
        """Return a feed in ticks and lots. ``options`` are those of ``Feed``.

        It connects in the background, and never gives up. It ends with this client, so keep a reference to the client.
        """
        return self._remote.open_feed(kind, pair, start, **options)

    def open_session(self, **options: Any) -> SessionClient:
        """Return a session on a separate connection, for encoded batches. ``options`` are those of ``SessionClient``.

        Each batch is answered with a ``BatchAnswer``. The session never gives up. Closing the client leaves it open in
        the group, so that it can be resumed.
        """
        return self._remote.open_session(**options)

    def _read(self, model: str, answer: Document, failure: type[GroupError] = GroupError) -> Any:
        """Read an answer. The models are imported here, because pydantic doubles the start time of a program."""
        from pydantic import ValidationError

        from orderbook.protocol import fields, reports, responses

        try:
            module = next(each for each in (reports, responses) if hasattr(each, model))
            return getattr(module, model).model_validate(answer, extra="ignore", context=fields.FROM_ANY_VERSION)
        except ValidationError as error:
            field = ".".join(map(str, error.errors()[0]["loc"]))
            raise failure(f"can't read {field} in the answer of the node{self._remote.version_note()}") from error


def _period(day: date | str | None, last_day: date | str | None, zone: str, consistency: Consistency) -> Document:
    return {"day": day and str(day), "last_day": last_day and str(last_day), "zone": zone, "consistency": consistency}


def _variable(name: str) -> str | None:
    return os.environ.get(f"ORDERBOOK_{name}") or None


def _path(file: str | Path | None) -> Path | None:
    return None if file is None else Path(file)
