"""A client of the JSON API of a group. The command line and the operator use it.

    async with aiohttp.ClientSession() as http:
        api = ApiClient(runtime, http, ["https://node-1:8443", "https://node-2:8443"], credentials)
        await api.place({"pair": "ETH/USDC", "side": "bid", "price": 300000, "quantity": 10})
        print(await api.book("ETH/USDC"))

A request goes to the node that answered last. If this node is down, not ready, or not the leader where one is needed,
the request goes to another one. Each method returns the JSON document of the answer, or raises one of these:

    GroupError
    ├─ ApiRejected      the request is invalid, or the group rejected it; nothing was changed
    ├─ Unavailable      no node executed it within ``patience`` seconds; safe to retry
    └─ OutcomeUnknown   it may have been executed; repeat it only with the same idempotency key

A request is retried for up to ``patience`` seconds if that is safe. Retrying a read is always safe. Orders and other
changes have an idempotency key, so the group executes them once, however often they arrive. The few changes without a
key are retried only if they were not executed.

If a node limits the rate of this client (status 429), the client waits as long as the node requests, and doesn't try
another node in the meantime.
"""

from __future__ import annotations

import asyncio
import json
import re
import ssl
from collections.abc import Mapping, Sequence
from typing import Any
from urllib.parse import quote

import aiohttp

from orderbook.client.credentials import ANONYMOUS, ClientCredentials
from raftgroup.backoff import Backoff
from raftgroup.runtime import Runtime
from raftgroup.sessions.errors import GroupError, OutcomeUnknown, Unavailable
from raftgroup.sessions.idempotency_keys import MAX_KEY_BYTES, is_key

Document = dict[str, Any]

KEY_HEADER = "Idempotency-Key"
RETRY_AFTER_BOUNDS = (0.05, 10.0)  # seconds; the Retry-After header is clamped to this range
ANSWER_BYTES = 64 << 20  # far more than the largest answer of a node
_CHUNK_BYTES = 1 << 16
_REJECTED_BY_GROUP = 422  # final for all attempts with the same key; other rejections come from a single node
_NOT_EXECUTED_CODES = ("snapshot_failed",)  # for any other code, status 500 means outcome unknown
_NOT_SENT = (aiohttp.ClientConnectorError, aiohttp.InvalidURL)
_TLS_CONTEXT = re.compile(r" ssl:(<[^>]*>|\w+)")  # in messages of aiohttp; it contains a memory address


class ApiRejected(GroupError):
    """The request is invalid, or the group rejected it. Nothing was changed.

    status: the HTTP status.
    code, reason: the error code of the API and its details, for programs.
    document: the whole error.
    """

    def __init__(self, status: int, document: Document) -> None:
        super().__init__(str(document.get("message") or f"rejected with status {status}"))
        self.status = status
        self.code = str(document.get("code", ""))
        self.reason = str(document.get("reason", ""))
        self.document = document


class Unreachable(Unavailable):
    """No node executed the request. ``problems`` and the message contain the reason for each address."""

    def __init__(self, problems: Mapping[str, str], reason: str) -> None:
        super().__init__(reason if reason in Unavailable.REASONS else "not_online")
        self.problems = dict(problems)

    def __str__(self) -> str:
        return "; ".join(f"{address}: {problem}" for address, problem in self.problems.items())


class AnswerTooLarge(aiohttp.ClientError):
    """The answer exceeds the client's limit."""


class _MaybeExecuted(Exception):
    """A node received the request, but its answer is missing or doesn't tell the outcome."""


class _NotExecuted(Exception):
    """A node did not execute the request.

    leader: the name of the member that could do it, if the node knows it.
    pause: the time in seconds to wait before the next attempt, if the node requests it.
    """

    def __init__(self, problem: str, reason: str = "", leader: str | None = None, pause: float = 0.0) -> None:
        super().__init__(problem)
        self.reason = reason
        self.leader = leader
        self.pause = pause


class ApiClient:
    """Sends requests to the nodes at ``addresses``, which are URLs.

    patience: the time in seconds after which a request is not retried any more.
    attempt_timeout: the time in seconds to wait for the answer of one node.
    answer_bytes: the maximum size of an answer. A read with a larger one raises ApiRejected.

    ``address`` is the node that gets the next request.

    Methods that read accept ``consistency="weak"`` to read the state of the node without asking the leader, and
    ``min_index`` to wait until the node has applied a log index.
    """

    def __init__(
        self,
        runtime: Runtime,
        http: aiohttp.ClientSession,
        addresses: Sequence[str],
        credentials: ClientCredentials = ANONYMOUS,
        *,
        attempt_timeout: float = 5.0,
        patience: float = 15.0,
        answer_bytes: int = ANSWER_BYTES,
    ) -> None:
        if not addresses:
            raise ValueError("an API client needs the address of at least one node")
        self.addresses = [address.rstrip("/") for address in addresses]
        self.address = self.addresses[0]
        self.patience = patience
        self._runtime = runtime
        self._http = http
        self._credentials = credentials
        self._attempt_timeout = attempt_timeout
        self._answer_bytes = answer_bytes

    # --- orders -------------------------------------------------------------------------------------------------------

    async def place(self, orders: Document | list[Document], key: str | None = None) -> Document:
        """Place one order, or a list of orders as one batch.

        key: an idempotency key. Store it before the call if you want to repeat the request after a crash of your
            program: the group executes it once, and a repeat returns the first answer.
        """
        return await self.call("POST", "/v1/orders", body=orders, key=self._key(key))

    async def place_oco(self, orders: Document, key: str | None = None) -> Document:
        """Place a limit ``order`` and a stop with a ``trigger_price``, of which one cancels the other."""
        return await self.call("POST", "/v1/oco_orders", body=orders, key=self._key(key))

    async def cancel(
        self, id: int | str, quantity: int | None = None, trader: str | None = None, key: str | None = None
    ) -> Document:
        """Cancel an order, or only a part of its quantity. A string is a client order id."""
        path, query = _order_at(id, quantity=quantity, trader=trader)
        return await self.call("DELETE", path, query=query, key=self._key(key))

    async def cancel_all(self, trader: str | None = None, pair: str | None = None, key: str | None = None) -> Document:
        """Cancel all open orders of a trader, in one pair or in all."""
        return await self.call("DELETE", "/v1/orders", query={"trader": trader, "pair": pair}, key=self._key(key))

    async def cancel_all_after(self, timeout_ms: int, trader: str | None = None) -> Document:
        """Cancel all open orders of a trader unless this is called again in time. 0 stops the timer."""
        body = {"timeout_ms": timeout_ms, "trader": trader}
        return await self.call("POST", "/v1/cancel_all_after", body=body, key=self._key())

    async def amend(self, id: int | str, changes: Document, key: str | None = None) -> Document:
        """Change the price or the quantity of an order. A string is a client order id."""
        path, query = _order_at(id)
        return await self.call("PATCH", path, query=query, body=changes, key=self._key(key))

    async def order(self, id: int | str, trader: str | None = None, **reading: Any) -> Document:
        """Return an open order, or a finished one that the group keeps. A string is a client order id."""
        path, query = _order_at(id, trader=trader, **reading)
        found: Document = (await self.call("GET", path, query=query))["order"]
        return found

    async def orders(self, trader: str | None = None, pair: str | None = None, **reading: Any) -> Document:
        """Return open orders and waiting stops."""
        return await self.call("GET", "/v1/orders", query={"trader": trader, "pair": pair, **reading})

    async def finished_orders(self, trader: str | None = None, pair: str | None = None, **reading: Any) -> Document:
        """Return the finished orders that the group keeps, the last one first."""
        return await self.call("GET", "/v1/finished_orders", query={"trader": trader, "pair": pair, **reading})

    # --- accounts -----------------------------------------------------------------------------------------------------

    async def balances(self, trader: str | None = None, **reading: Any) -> Document:
        return await self.call("GET", "/v1/balances", query={"trader": trader, **reading})

    async def transfers(self, trader: str | None = None, **reading: Any) -> Document:
        """Return the last deposits and withdrawals of a trader."""
        return await self.call("GET", "/v1/transfers", query={"trader": trader, **reading})

    async def deposit(self, trader: str, asset: str, amount: int, number: int) -> Document:
        """Add units to a balance. ``number`` is ``next_transfer`` of ``balances``; a repeat with it is safe."""
        body = {"trader": trader, "asset": asset, "amount": str(amount), "number": number}
        return await self.call("POST", "/v1/deposits", body=body, key=self._key())

    async def withdraw(self, trader: str, asset: str, amount: int, number: int) -> Document:
        """Take free units from a balance. ``number`` is as for ``deposit``."""
        body = {"trader": trader, "asset": asset, "amount": str(amount), "number": number}
        return await self.call("POST", "/v1/withdrawals", body=body, key=self._key())

    async def assets(self, **reading: Any) -> Document:
        return await self.call("GET", "/v1/assets", query=reading)

    async def define_asset(self, asset: str, decimals: int) -> Document:
        return await self.call("POST", "/v1/assets", body={"asset": asset, "decimals": decimals}, key=self._key())

    async def laws(self, address: str | None = None, **reading: Any) -> Document:
        """Check the laws of accounts on the node at ``address``, or on any."""
        return await self.call("GET", "/v1/laws", query=reading, address=address)

    # --- market data --------------------------------------------------------------------------------------------------

    async def book(self, pair: str, depth: int = 10, **reading: Any) -> Document:
        """Return the best ``depth`` price levels of both sides."""
        return await self.call("GET", f"/v1/book/{_path_of(pair)}", query={"depth": depth, **reading})

    async def fills(
        self, pair: str | None = None, since: Sequence[int] | None = None, limit: int | None = None, **reading: Any
    ) -> Document:
        """Return the newest fills, or those after the sequence ``since``."""
        after = None if since is None else f"{since[0]},{since[1]}"
        return await self.call("GET", "/v1/fills", query={"pair": pair, "since": after, "limit": limit, **reading})

    async def pairs(self, **reading: Any) -> Document:
        return await self.call("GET", "/v1/pairs", query=reading)

    # --- administration -----------------------------------------------------------------------------------------------

    async def group(self, address: str | None = None, **reading: Any) -> Document:
        """Return the status of the group as one node sees it: the node at ``address``, or any."""
        return await self.call("GET", "/v1/group", query=reading, address=address)

    async def define_pair(self, pair: Document) -> Document:
        return await self.call("POST", "/v1/pairs", body=pair, key=self._key())

    async def change_pair(self, pair: str, limits: Document) -> Document:
        """Change the limits of a pair."""
        return await self.call("PATCH", f"/v1/pairs/{_path_of(pair)}", body=limits, key=self._key())

    async def halt(self, pair: str | None = None, *, cancel: bool = False) -> Document:
        """Reject new orders in a pair, or in all pairs (kill switch). With ``cancel``, also cancel the open orders."""
        path = "/v1/halt" if pair is None else f"/v1/pairs/{_path_of(pair)}/halt"
        return await self.call("POST", path, body={"cancel": cancel}, key=self._key())

    async def resume(self, pair: str | None = None) -> Document:
        """Accept orders again after ``halt``."""
        path = "/v1/resume" if pair is None else f"/v1/pairs/{_path_of(pair)}/resume"
        return await self.call("POST", path, key=self._key())

    async def suspend(self, trader: str, *, cancel: bool = False) -> Document:
        """Reject the new orders of a trader until ``reinstate``. With ``cancel``, also cancel its open orders."""
        return await self.call("POST", "/v1/suspend", body={"trader": trader, "cancel": cancel}, key=self._key())

    async def reinstate(self, trader: str) -> Document:
        return await self.call("POST", "/v1/reinstate", body={"trader": trader}, key=self._key())

    async def configuration(self, trader: str | None = None) -> Document:
        """Return the settings of the group and the limits of a trader, or the limits that apply by default."""
        return await self.call("GET", "/v1/configuration", query={"trader": trader})

    async def configure(self, changes: Document) -> Document:
        """Change ``settings`` or ``limits``. This may be repeated if the outcome is unknown."""
        return await self.call("PUT", "/v1/configuration", body=changes)

    async def change_members(
        self, voters: Sequence[Document], learners: Sequence[Document], expected_configuration_index: int
    ) -> Document:
        """Change the members of the group, if its configuration still has the expected index.

        This may be repeated if the outcome is unknown, because a change increases the index.
        """
        body = {
            "voters": list(voters),
            "learners": list(learners),
            "expected_configuration_index": expected_configuration_index,
        }
        return await self.call("PUT", "/v1/members", body=body)

    async def set_log_time_back(self) -> Document:
        """Set log time to the voters' clocks, after they were ahead. This may be repeated if the outcome is unknown."""
        return await self.call("POST", "/v1/log_time")

    async def transfer(self, to: str) -> Document:
        """Transfer the leadership to the member ``to``."""
        return await self.call("POST", "/v1/leadership", body={"to": to})

    async def recover(self, address: str, name: str, id: str, last_term: int, last_index: int) -> Document:
        """Recover a group that has lost its majority, from the single member at ``address``."""
        body = {"name": name, "id": id, "last_term": last_term, "last_index": last_index}
        timeout = max(self._attempt_timeout, self.patience)  # it can't be retried, so the one attempt gets all the time
        return await self.call("POST", "/v1/recovery", body=body, address=address, attempt_timeout=timeout)

    async def promote(self, source_index: int | None = None) -> Document:
        """Promote a standby; safe to repeat. ``source_index`` is the last known index of the followed group."""
        return await self.call("POST", "/v1/group/promote", body={"source_index": source_index}, attempt_timeout=15.0)

    async def snapshot(self, address: str | None = None) -> Document:
        """Write a snapshot on the node at ``address``, or on any."""
        return await self.call("POST", "/v1/snapshot", address=address, attempt_timeout=60.0)

    # --- requests -----------------------------------------------------------------------------------------------------

    async def call(
        self,
        method: str,
        path: str,
        *,
        query: Mapping[str, Any] | None = None,
        body: Any = None,
        key: str | None = None,
        address: str | None = None,
        attempt_timeout: float | None = None,
    ) -> Document:
        """Send a request and return the JSON document of the answer.

        query: parameters of the URL. Those with the value None are left out.
        key: the idempotency key.
        address: send the request to this node only.

        Raises ApiRejected, Unavailable and OutcomeUnknown.
        """
        request = _Request(method, path, query or {}, body, key, attempt_timeout or self._attempt_timeout)
        return await self._send_with_retries(request, address)

    async def _send_with_retries(self, request: _Request, address: str | None) -> Document:
        """Try the nodes in turn, or only ``address``, while that is safe and ``patience`` lasts."""
        until = self._runtime.monotonic() + self.patience
        backoff = Backoff(self._runtime.random)
        node = address or self.address
        nodes = 1 if address is not None else len(self.addresses)
        problems: dict[str, str] = {}  # the last one of each node
        reason = ""  # of the last Unavailable
        maybe_executed = ""  # why an attempt may have executed the request
        unauthorized: ApiRejected | None = None
        attempts = 0
        while True:
            leader, pause = None, 0.0
            try:
                document = await self._send(node, request)
            except _MaybeExecuted as error:
                problems[node] = str(error)
                maybe_executed = str(error) if request.writes else ""
                if not request.repeatable:
                    raise OutcomeUnknown(f"{node}: {error}") from error
            except _NotExecuted as error:
                problems[node] = str(error)
                reason, leader, pause = error.reason or reason, error.leader, error.pause
            except ApiRejected as error:
                problems[node] = str(error)
                if error.status != 401 or not self._credentials.renewable:
                    if maybe_executed and error.status != _REJECTED_BY_GROUP:
                        why = f"{node}: {error}; an earlier attempt: {maybe_executed}"
                        raise _outcome_unknown(why, request) from error
                    raise
                unauthorized = error  # the token may be renewed soon, or this node doesn't have the new key yet
            else:
                self.address = self.address if address else node
                return document
            attempts += 1
            if address is None and not pause:
                found = await self._address_of(leader) if leader is not None else None
                node = found or self._after(node)
            if attempts >= nodes and self._runtime.monotonic() >= until:
                if maybe_executed:
                    raise _outcome_unknown(maybe_executed, request)
                raise unauthorized or Unreachable(problems, reason)
            if pause:
                await asyncio.sleep(pause * (1.0 + self._runtime.random.random() / 4))
            elif attempts % nodes == 0:
                await asyncio.sleep(backoff.next())

    async def _send(self, address: str, request: _Request) -> Document:
        """Send a request to one node. Raises ApiRejected, _NotExecuted and _MaybeExecuted."""
        options = self._credentials.request_options({KEY_HEADER: request.key} if request.key is not None else None)
        try:
            async with self._http.request(
                request.method,
                address + request.path,
                params=request.parameters(),
                json=request.body,
                **options,
                timeout=aiohttp.ClientTimeout(total=request.timeout),
                allow_redirects=False,
                middlewares=(_send_once,) if request.writes else None,
            ) as response:
                text = await self._text_of(response, request)
                if response.status == 429:
                    raise _NotExecuted(_message_of(text), "over_budget", pause=_pause_of(response.headers))
                return _document_of(response.status, text, request.writes)
        except _NOT_SENT as error:
            raise _NotExecuted(_connection_problem(error, address)) from error
        except TimeoutError as error:
            raise _MaybeExecuted(f"no answer within {request.timeout:g} s") from error
        except (aiohttp.ClientError, OSError) as error:
            raise _MaybeExecuted(_lost_answer(error, address.partition(":")[0])) from error

    async def _text_of(self, response: aiohttp.ClientResponse, request: _Request) -> str:
        try:
            return await read_text(response, self._answer_bytes)
        except AnswerTooLarge as error:
            if request.writes:
                raise _MaybeExecuted(str(error)) from error
            document = {"code": "answer_too_large", "message": f"{error}; request less"}
            raise ApiRejected(response.status, document) from error

    async def _address_of(self, name: str) -> str | None:
        """Return the address of the member with this name, or None if no known node has it."""
        request = _Request("GET", "/v1/group", {"consistency": "weak"}, None, None, self._attempt_timeout)
        for address in self.addresses:
            try:
                if (await self._send(address, request)).get("name") == name:
                    return address
            except (ApiRejected, _MaybeExecuted, _NotExecuted):
                continue
        return None

    def _after(self, address: str) -> str:
        if address not in self.addresses:
            return self.addresses[0]
        return self.addresses[(self.addresses.index(address) + 1) % len(self.addresses)]

    def _key(self, key: str | None = None) -> str:
        """Return the caller's key, or a new one."""
        return checked_key(key) if key is not None else f"{self._runtime.random.getrandbits(128):032x}"


def checked_key(key: str) -> str:
    """Return ``key``, or raise ValueError if it is not a valid idempotency key."""
    if not is_key(key):
        allowed = f"1 to {MAX_KEY_BYTES} printable ASCII characters, and no space at its ends"
        raise ValueError(f"an idempotency key must have {allowed}, not {key!r:.50}")
    return key


async def read_text(response: aiohttp.ClientResponse, limit: int) -> str:
    """Return the body of a response. Raises AnswerTooLarge if it has more than ``limit`` bytes."""
    chunks, size = [], 0
    async for chunk in response.content.iter_chunked(_CHUNK_BYTES):
        chunks.append(chunk)
        size += len(chunk)
        if size > limit:
            raise AnswerTooLarge(f"the answer is larger than {limit} bytes")
    return b"".join(chunks).decode("utf-8", "replace")


class _Request:
    __slots__ = ("body", "key", "method", "path", "query", "timeout")

    def __init__(
        self, method: str, path: str, query: Mapping[str, Any], body: Any, key: str | None, timeout: float
    ) -> None:
        self.method = method
        self.path = path
        self.query = query
        self.body = body
        self.key = key
        self.timeout = timeout

    def parameters(self) -> dict[str, str]:
        """Return the query. Raises UnicodeEncodeError for invalid characters, which yarl would drop silently."""
        parameters = {name: str(value) for name, value in self.query.items() if value is not None}
        for text in parameters.values():
            text.encode()
        return parameters

    @property
    def writes(self) -> bool:
        return self.method != "GET"

    @property
    def repeatable(self) -> bool:
        """Whether the request may be sent again although it may have been executed."""
        return not self.writes or self.key is not None


def _outcome_unknown(why: str, request: _Request) -> OutcomeUnknown:
    """Return an error that includes the idempotency key, which the caller needs for a safe retry."""
    return OutcomeUnknown(f"{why}; the request may have been executed. Repeat it only with the key {request.key}")


async def _send_once(request: aiohttp.ClientRequest, send: aiohttp.ClientHandlerType) -> aiohttp.ClientResponse:
    """Prevent aiohttp from repeating a PUT or DELETE when the connection breaks.

    aiohttp would return the answer to the repeat, for example "no such order" for an order that the first attempt has
    cancelled.
    """
    try:
        return await send(request)
    except _NOT_SENT:
        raise
    except (aiohttp.ClientOSError, aiohttp.ServerDisconnectedError) as error:
        raise _MaybeExecuted(_lost_answer(error, request.url.scheme)) from error


def _connection_problem(error: Exception, address: str) -> str:
    """Describe why no connection was made. aiohttp has no message if the node closes it during the TLS handshake."""
    cause = getattr(error, "os_error", None)
    is_handshake = isinstance(cause, ConnectionResetError | ssl.SSLError) and address.startswith("https:")
    if is_handshake and not isinstance(cause, ssl.SSLCertVerificationError):
        return "the TLS handshake failed; a node without TLS has an address that begins with http://"
    return _TLS_CONTEXT.sub("", str(error))


def _lost_answer(error: Exception, scheme: str) -> str:
    if scheme == "http" and isinstance(error, aiohttp.ServerDisconnectedError):
        return "the node closed the connection; a node with TLS has an address that begins with https://"
    return str(error) or type(error).__name__


def _document_of(status: int, text: str, writes: bool) -> Document:
    """Return the document of a successful answer. Raises ApiRejected, _NotExecuted and _MaybeExecuted."""
    try:
        document = json.loads(text)
    except (ValueError, RecursionError):
        document = None
    if 200 <= status < 300 and isinstance(document, dict):
        return document
    error = document.get("error") if isinstance(document, dict) else None
    if not isinstance(error, dict):
        error = {"code": "no_api", "message": f"status {status}, but not the answer of a node: {text[:80]!r}"}
    message = str(error.get("message") or f"status {status}")
    if status == 503:
        raise _NotExecuted(message, str(error.get("reason", "")))
    if status == 421:
        raise _NotExecuted(message, "no_leader", error.get("leader") or None)
    is_fault = status < 300 or (status >= 500 and error.get("code") not in _NOT_EXECUTED_CODES)
    if status == 504 or (writes and is_fault):
        raise _MaybeExecuted(message)
    raise ApiRejected(status, error)


def _message_of(text: str) -> str:
    try:
        return str(json.loads(text)["error"]["message"])
    except (ValueError, RecursionError, TypeError, LookupError):
        return "too many requests"


def _pause_of(headers: Mapping[str, str]) -> float:
    """Return the seconds of ``Retry-After``. A date is ignored, since it depends on the clocks of both sides."""
    value = headers.get("Retry-After", "")
    shortest, longest = RETRY_AFTER_BOUNDS
    return min(max(float(value), shortest), longest) if value.isdecimal() else 1.0


def _order_at(id: int | str, **query: Any) -> tuple[str, Document]:
    """Return the path and the query of an order."""
    return ("/v1/client_order", {"id": id, **query}) if isinstance(id, str) else (f"/v1/orders/{id}", query)


def _path_of(pair: str) -> str:
    """Return ``BASE/QUOTE`` as the two parts of a path."""
    base, _, quoted = pair.partition("/")
    return f"{quote(base, safe='')}/{quote(quoted, safe='')}"
