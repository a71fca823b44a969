"""Requests to the JSON API of a group, at any of its nodes.

A request goes to the node that answered last. If this node is down, not ready, or not the leader where one is needed,
the request goes to another one.

A request ends within ``timeout`` seconds, and is retried if that is safe. Retrying a read is always safe. Orders and
other changes have an idempotency key, so the group executes them once, however often they arrive. The few changes
without a key are retried only if they were not executed.

If a node limits the rate of this client (status 429), the client waits as long as the node requests, and doesn't try
another node in the meantime.

If a call with a command and a key is cancelled while the command may be executed, the request continues in the
background until its timeout. ``wait_for_abandoned`` waits for such requests. Other cancelled calls send nothing more.
"""

from __future__ import annotations

import asyncio
import json
import re
import ssl
from collections.abc import Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from functools import partial
from math import inf
from typing import Any, cast

import aiohttp
from aiohttp.abc import AbstractStreamWriter

from orderbook.client.credentials import ANONYMOUS, ClientCredentials
from orderbook.client.errors import UNAUTHORIZED, ApiRejected, NotAuthorized, Unreachable, advice_for
from orderbook.client.transport.background import BackgroundTask
from orderbook.protocol.order_frames import MSGPACK_TYPE
from orderbook.protocol.versions import VERSION_HEADER, unreadable, version_note
from raftgroup.backoff import Backoff
from raftgroup.lowlevel.client import MAX_KEY_BYTES, GroupError, OutcomeUnknown, Unavailable, is_key
from raftgroup.runtime import Conditions, Runtime

Document = dict[str, Any]

KEY_HEADER = "Idempotency-Key"
RETRY_AFTER_BOUNDS = (0.05, 10.0)  # seconds; the Retry-After header is clamped to this range
ANSWER_BYTES = 64 << 20  # far more than the largest answer of a node
# The error codes for a request that a node of another version may not understand
NOT_UNDERSTOOD = ("invalid_request", "invalid_query", "not_found", "method_not_allowed")
_LAST_ATTEMPT_SHARE = 0.1  # of the timeout; an attempt with less time would often end with an unknown outcome
_CHUNK_BYTES = 1 << 16
_REJECTED_BY_GROUP = 422  # final for all attempts with the same key; other rejections come from a single node
_NOT_EXECUTED_CODES = ("snapshot_failed",)  # for any other code, status 500 means outcome unknown
_NOT_SENT = (aiohttp.ClientConnectorError, aiohttp.ClientHttpProxyError, aiohttp.InvalidURL)
_TLS_CONTEXT = re.compile(r" ssl:(<[^>]*>|\w+)")  # in messages of aiohttp; it contains a memory address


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


class HttpConnection:
    """Sends requests to the nodes at ``addresses``, which are URLs.

    timeout: the time in seconds after which a request fails. With 0, each node gets one attempt.
    attempt_timeout: the time in seconds to wait for the answer of one node.
    answer_bytes: the maximum size of an answer. A read with a larger one raises ApiRejected.

    ``address`` is the node that gets the next request, and ``node_version`` the version in the last response.
    """

    def __init__(
        self,
        runtime: Runtime,
        http: aiohttp.ClientSession,
        addresses: Sequence[str],
        credentials: ClientCredentials = ANONYMOUS,
        *,
        attempt_timeout: float = 5.0,
        timeout: float = 15.0,
        answer_bytes: int = ANSWER_BYTES,
    ) -> None:
        if not addresses:
            raise ValueError("an API client needs the address of at least one node")
        self.addresses = [address.rstrip("/") for address in addresses]
        self.address = self.addresses[0]
        self.node_version = ""
        self.timeout = timeout
        self._runtime = runtime
        self._http = http
        self._credentials = credentials
        self._attempt_timeout = attempt_timeout
        self._answer_bytes = answer_bytes
        self._with_keys: dict[_Request, asyncio.Task[Any]] = {}  # in progress, each with the task of its call
        self._conditions = Conditions()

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
        timeout: float | None = None,
        started: float | None = None,
    ) -> Document:
        """Send a request and return the JSON document of the answer.

        query: parameters of the URL. Those with the value None are left out.
        body: a document for JSON, or bytes of msgpack.
        key: the idempotency key.
        address: send the request to this node only.
        attempt_timeout: for a request that takes long. An attempt that has begun may then outlast ``timeout``.
        started: the monotonic time from which the timeout counts, if the caller has already waited.

        Raises ApiRejected, Unavailable and OutcomeUnknown.
        """
        checked = None if key is None else checked_key(key)
        request = _Request(method, path, query or {}, body, checked, attempt_timeout or self._attempt_timeout)
        if seconds := self.timeout if timeout is None else timeout:
            started = self._runtime.monotonic() if started is None else started
            request.deadline = started + max(seconds, attempt_timeout or 0)
            request.last_attempt_at = started + (1 - _LAST_ATTEMPT_SHARE) * seconds
        if key is None:
            return await self._send_with_retries(request, address)
        self._with_keys[request] = cast("asyncio.Task[Any]", asyncio.current_task())
        try:
            return await self._send_with_retries(request, address)
        except asyncio.CancelledError:
            if (request.is_written or request.maybe_executed) and not self._http.closed:
                job = partial(self._finish, request, address)
                request.background = BackgroundTask(self._runtime, job, "request", lambda _: self._forget(request))
            raise
        finally:
            if request.background is None:
                self._forget(request)

    @property
    def is_sending_keys(self) -> bool:
        """Whether a request with an idempotency key is in progress."""
        return bool(self._with_keys)

    async def wait_for_abandoned(self, timeout: float) -> None:
        """Wait until the requests of cancelled calls have ended. Raises Unreachable after ``timeout`` seconds."""
        # A task that was cancelled may not have run since, so its request is not marked yet.
        requests = [each for each, task in self._with_keys.items() if each.background or task.cancelling()]
        try:
            await self._conditions.until(lambda: self._with_keys.keys().isdisjoint(requests), timeout, "requests")
        except TimeoutError:
            raise Unreachable({self.address: "no answer to the command of a cancelled call"}, "") from None

    def close(self) -> None:
        """Stop the requests of cancelled calls."""
        for request in list(self._with_keys):
            if request.background is not None:
                request.background.stop()
                self._forget(request)

    def _forget(self, request: _Request) -> None:
        del self._with_keys[request]
        self._conditions.check()

    async def _finish(self, request: _Request, address: str | None) -> None:
        with suppress(GroupError):  # the caller learns the outcome from a read, or by repeating the key
            await self._send_with_retries(request, address)
        self._forget(request)

    @contextmanager
    def reading(self, failure: type[GroupError] = GroupError) -> Iterator[None]:
        """Raise ``failure`` if the enclosed code can't read an answer. After a change, pass OutcomeUnknown."""
        try:
            yield
        except (ValueError, TypeError, LookupError) as error:
            raise failure(unreadable(error, self.node_version)) from error

    async def _send_with_retries(self, request: _Request, address: str | None) -> Document:
        """Try the nodes in turn, or only ``address``, while that is safe and the request has time."""
        backoff = Backoff(self._runtime.random)
        node = address or self.address
        nodes = 1 if address is not None else len(self.addresses)
        problems: dict[str, str] = {}  # the last one of each node
        reason = ""  # of the last Unavailable
        unauthorized: ApiRejected | None = None
        attempts = 0
        while not self._http.closed:
            leader, pause = None, 0.0
            try:
                document = await self._send(node, request)
            except _MaybeExecuted as error:
                problems[node] = str(error)
                request.maybe_executed = str(error) if request.writes else ""
                if not request.repeatable:
                    raise OutcomeUnknown(f"{node}: {error}") from error
            except _NotExecuted as error:
                problems[node] = str(error)
                reason, leader, pause = error.reason or reason, error.leader, error.pause
            except ApiRejected as error:
                problems[node] = str(error)
                self._raise_if_final(error, node, request)
                unauthorized = error
            else:
                self.address = self.address if address else node
                return document
            attempts, request.is_written = attempts + 1, False
            if pause:
                pause *= 1.0 + self._runtime.random.random() / 4
            else:
                pause = backoff.next() if attempts % nodes == 0 else 0.0
                found = await self._address_of(leader, request.deadline) if leader and address is None else None
                node = address or found or self._after(node)
            is_late = self._runtime.monotonic() + pause >= request.last_attempt_at
            if is_late or (request.deadline == inf and attempts >= nodes):
                self.address = self.address if address else node  # a silent node must not use up the next call too
                if request.maybe_executed:
                    raise _outcome_unknown(request.maybe_executed, request)
                raise unauthorized or Unreachable(problems, reason)
            if pause:
                await asyncio.sleep(pause)
        raise _outcome_unknown("the client was closed", request) if request.maybe_executed else Unavailable("stopped")

    def _raise_if_final(self, error: ApiRejected, node: str, request: _Request) -> None:
        """Raise a rejection, unless the token may be renewed soon, or this node doesn't have the new key yet."""
        if error.status == 401 and self._credentials.renewable:
            self._credentials.on_rejected()
        elif request.maybe_executed and error.status != _REJECTED_BY_GROUP:
            why = f"{node}: {error}; an earlier attempt: {request.maybe_executed}"
            raise _outcome_unknown(why, request) from error
        else:
            raise error

    async def _send(self, address: str, request: _Request) -> Document:
        """Send a request to one node. Raises ApiRejected, _NotExecuted and _MaybeExecuted."""
        options = self._credentials.request_options({KEY_HEADER: request.key} if request.key is not None else None)
        seconds = min(request.timeout, request.deadline - self._runtime.monotonic())
        if seconds <= 0:
            raise _NotExecuted("not sent, because the call has used up its timeout")
        try:
            async with self._http.request(
                request.method,
                address + request.path,
                params=request.parameters(),
                **request.content(),
                **options,
                timeout=aiohttp.ClientTimeout(total=seconds, ceil_threshold=inf),
                allow_redirects=False,
                middlewares=(_send_once,) if request.writes else None,
            ) as response:
                text = await self._text_of(response, request)
                self.node_version = response.headers.get(VERSION_HEADER, "")
                if response.status == 429:
                    raise _NotExecuted(_message_of(text), "over_budget", pause=_pause_of(response.headers))
                return _document_of(response.status, text, request.writes, self.node_version)
        except _NOT_SENT as error:
            raise _NotExecuted(connection_problem(error, address)) from error
        except TimeoutError as error:
            is_unsent = isinstance(request.body, bytes) and not request.is_written
            raise (_NotExecuted if is_unsent else _MaybeExecuted)(
                f"no answer within {round(seconds, 1):g} s"
            ) from error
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

    async def _address_of(self, name: str, deadline: float) -> str | None:
        """Return the address of the member with this name, or None if no known node has it."""
        request = _Request("GET", "/v1/group", {"consistency": "weak"}, None, None, self._attempt_timeout)
        request.deadline = deadline
        asked: set[str] = set()
        while (
            not self._http.closed
            and (address := next((each for each in self.addresses if each not in asked), None)) is not None
        ):
            asked.add(address)
            try:
                status = await self._send(address, request)
            except (ApiRejected, _MaybeExecuted, _NotExecuted):
                continue
            self.learn_nodes(address, status)
            if status.get("name") == name:
                return address
        return None

    def learn_nodes(self, address: str, status: Document) -> None:
        """Use the nodes that the answer of /v1/group lists, if the address that it came from is one of them.

        Otherwise this client reaches the group in another way than the list assumes, such as through a port-forward.
        """
        nodes = status.get("nodes")
        if isinstance(nodes, list) and address in nodes and all(isinstance(node, str) for node in nodes):
            self.addresses[:] = nodes

    def _after(self, address: str) -> str:
        if address not in self.addresses:
            return self.addresses[0]
        return self.addresses[(self.addresses.index(address) + 1) % len(self.addresses)]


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
    def __init__(
        self, method: str, path: str, query: Mapping[str, Any], body: Any, key: str | None, timeout: float
    ) -> None:
        self.method = method
        self.path = path
        self.query = query
        self.body = body
        self.key = key
        self.timeout = timeout  # of an attempt
        self.deadline = self.last_attempt_at = inf
        self.background: BackgroundTask | None = None  # continues the request after its call was cancelled
        self.is_written = False  # the present attempt has begun to write a body of bytes
        self.maybe_executed = ""  # why an earlier attempt may have executed the request

    def parameters(self) -> dict[str, str]:
        """Return the query. Raises UnicodeEncodeError for invalid characters, which yarl would drop silently."""
        parameters = {name: str(value) for name, value in self.query.items() if value is not None}
        for text in parameters.values():
            text.encode()
        return parameters

    def content(self) -> dict[str, Any]:
        """Return the argument of aiohttp for the body."""
        if isinstance(self.body, bytes):
            return {"data": _Body(self)}
        return {"json": self.body}

    @property
    def writes(self) -> bool:
        return self.method != "GET"

    @property
    def repeatable(self) -> bool:
        """Whether the request may be sent again although it may have been executed."""
        return not self.writes or self.key is not None


class _Body(aiohttp.BytesPayload):
    """Records when a command leaves the process. Until then, aiohttp only waits for a connection."""

    def __init__(self, request: _Request) -> None:
        super().__init__(request.body, content_type=MSGPACK_TYPE)
        self._request = request

    async def write_with_length(self, writer: AbstractStreamWriter, content_length: int | None) -> None:
        self._request.is_written = True
        await super().write_with_length(writer, content_length)


def _outcome_unknown(why: str, request: _Request) -> OutcomeUnknown:
    """Return an error that includes the idempotency key, which the caller needs for a safe retry."""
    return OutcomeUnknown(f"{why}; the request may have been executed{advice_for(request.key)}")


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


def connection_problem(error: Exception, address: str) -> str:
    """Describe why no connection was made. aiohttp has no message if the node closes it during the TLS handshake."""
    if isinstance(error, aiohttp.ClientHttpProxyError):  # its text can contain the password of the proxy
        return f"the proxy of HTTPS_PROXY rejects the connection with status {error.status}"
    cause = getattr(error, "os_error", None)
    is_handshake = isinstance(cause, ConnectionResetError | ssl.SSLError) and address.startswith("https:")
    if isinstance(cause, ssl.SSLCertVerificationError):
        return f"its certificate is not trusted ({cause.verify_message}); check the settings ca and server_name"
    if is_handshake:
        return "the TLS handshake failed; a node without TLS has an address that begins with http://"
    return _TLS_CONTEXT.sub("", str(error))


def _lost_answer(error: Exception, scheme: str) -> str:
    if scheme == "http" and isinstance(error, aiohttp.ServerDisconnectedError):
        return "the node closed the connection; a node with TLS has an address that begins with https://"
    return str(error) or type(error).__name__


def _document_of(status: int, text: str, writes: bool, node_version: str) -> Document:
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
    if error.get("code") in NOT_UNDERSTOOD:
        error["message"] = message + version_note(node_version)
    raise (NotAuthorized if status in UNAUTHORIZED else ApiRejected)(status, error)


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
