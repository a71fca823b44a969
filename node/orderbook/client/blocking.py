"""``Client``: the methods of ``AsyncClient`` for programs without asyncio. A background thread runs its event loop."""

from __future__ import annotations

import asyncio
import atexit
import os
import threading
import weakref
from collections.abc import Callable, Coroutine, Iterable
from concurrent.futures import Future
from contextlib import suppress
from functools import wraps
from typing import Any, Concatenate, Generic, ParamSpec, Self, TypeVar

from orderbook.book import Command, CommandResult
from orderbook.client.async_client import AsyncClient
from orderbook.client.errors import Unavailable
from orderbook.client.streams import AsyncStream
from orderbook.client.trading import AsyncTrading
from orderbook.client.transport.batches import CLOSE_SECONDS
from orderbook.protocol.market_data import ResumeToken

P = ParamSpec("P")
T = TypeVar("T")

CANCEL_SECONDS = 1.0  # how long an interrupted call waits for its cancellation
STOP_SECONDS = 2 * CLOSE_SECONDS + 1  # a function for tokens can block the thread for longer


def _blocking(method: Callable[Concatenate[Any, P], Coroutine[Any, Any, T]]) -> Callable[Concatenate[Any, P], T]:
    @wraps(method)
    def call(self: Trading, /, *arguments: P.args, **options: P.kwargs) -> T:
        return self._wait(method(self._async, *arguments, **options))

    return call


def _streaming(
    method: Callable[Concatenate[Any, P], Coroutine[Any, Any, AsyncStream[T]]],
) -> Callable[Concatenate[Any, P], Stream[T]]:
    @wraps(method)
    def call(self: Trading, /, *arguments: P.args, **options: P.kwargs) -> Stream[T]:
        return Stream(self, self._wait(method(self._async, *arguments, **options)))

    return call


def _with_arguments_of(
    model: Callable[Concatenate[Any, P], None],
) -> Callable[[Any], Callable[Concatenate[Any, P], None]]:
    return wraps(model)


class ClientClosed(RuntimeError):
    """A blocking call can't run, because the thread of the client has ended."""


class Trading:
    """The methods of ``Client`` and ``Exchange``. Use it as the type of an argument that can be either."""

    _async: AsyncTrading

    place = _blocking(AsyncTrading.place)
    place_oco = _blocking(AsyncTrading.place_oco)
    cancel = _blocking(AsyncTrading.cancel)
    amend = _blocking(AsyncTrading.amend)
    cancel_all = _blocking(AsyncTrading.cancel_all)
    cancel_all_after = _blocking(AsyncTrading.cancel_all_after)
    order = _blocking(AsyncTrading.order)
    orders = _blocking(AsyncTrading.orders)
    finished_orders = _blocking(AsyncTrading.finished_orders)
    execute = _blocking(AsyncTrading.execute)
    query = _blocking(AsyncTrading.query)
    pairs = _blocking(AsyncTrading.pairs)
    pair = _blocking(AsyncTrading.pair)
    book = _blocking(AsyncTrading.book)
    recent_fills = _blocking(AsyncTrading.recent_fills)
    fills = _streaming(AsyncTrading.fills)
    events = _streaming(AsyncTrading.events)
    live_book = _streaming(AsyncTrading.live_book)
    trades = _blocking(AsyncTrading.trades)
    past_orders = _blocking(AsyncTrading.past_orders)
    past_transfers = _blocking(AsyncTrading.past_transfers)
    candles = _blocking(AsyncTrading.candles)
    profit_and_loss = _blocking(AsyncTrading.profit_and_loss)
    balances = _blocking(AsyncTrading.balances)
    open_account = _blocking(AsyncTrading.open_account)
    close_account = _blocking(AsyncTrading.close_account)
    set_discount = _blocking(AsyncTrading.set_discount)
    discount = _blocking(AsyncTrading.discount)
    has_account = _blocking(AsyncTrading.has_account)
    traders = _blocking(AsyncTrading.traders)
    open_orders = _blocking(AsyncTrading.open_orders)
    deposit = _blocking(AsyncTrading.deposit)
    request_withdrawal = _blocking(AsyncTrading.request_withdrawal)
    wait_until_payable = _blocking(AsyncTrading.wait_until_payable)
    settle_withdrawal = _blocking(AsyncTrading.settle_withdrawal)
    void_withdrawal = _blocking(AsyncTrading.void_withdrawal)
    move = _blocking(AsyncTrading.move)
    transfer = _blocking(AsyncTrading.transfer)
    withdrawals = _blocking(AsyncTrading.withdrawals)
    define_asset = _blocking(AsyncTrading.define_asset)
    define_pair = _blocking(AsyncTrading.define_pair)
    delist_pair = _blocking(AsyncTrading.delist_pair)
    change_pair = _blocking(AsyncTrading.change_pair)
    halt = _blocking(AsyncTrading.halt)
    resume = _blocking(AsyncTrading.resume)
    resume_after_takeover = _blocking(AsyncTrading.resume_after_takeover)
    suspend = _blocking(AsyncTrading.suspend)
    reinstate = _blocking(AsyncTrading.reinstate)
    suspension = _blocking(AsyncTrading.suspension)
    sleep = _blocking(AsyncTrading.sleep)

    def execute_many(self, commands: Iterable[Command]) -> list[CommandResult[int]]:
        """Execute commands in ticks and lots, in order; see ``AsyncClient.execute_many``."""
        return self._wait(self._async.execute_many(list(commands)))  # a generator may call this client

    @property
    def trader(self) -> str:
        """The name of this client in fills and orders: the argument ``trader``, or else the subject of the token."""
        return self._async.trader

    def time_ms(self) -> int:
        """Return the time of this machine, or of the clock of an ``Exchange``."""
        return self._async.time_ms()

    def close(self) -> None:
        """Close all streams and connections."""

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()

    def _wait(self, coroutine: Coroutine[Any, Any, T]) -> T:
        raise NotImplementedError


class Stream(Generic[T]):
    """The blocking form of ``AsyncStream``. That of an ``Exchange`` stops iterating when it has no further item."""

    def __init__(self, client: Trading, stream: AsyncStream[T]) -> None:
        self._client = client
        self._async = stream

    @property
    def token(self) -> ResumeToken | None:
        """The position after the last item that was returned. To continue there later, pass it as ``start``."""
        return self._async.token

    def next(self, timeout: float) -> T:
        """Return the next item, or raise TimeoutError after ``timeout`` seconds. An ``Exchange`` advances its clock."""
        self._client._wait(self._async._read_within(timeout))
        return self._async._pop()

    def available(self) -> list[T]:
        """Return the items that have arrived, without waiting for more."""
        self._client._wait(self._async._read_available())
        return self._async._pop_available()

    def close(self) -> None:
        """End the stream."""
        with suppress(ClientClosed):  # it has closed its streams
            self._client._wait(self._async.close())

    def __next__(self) -> T:
        try:
            if not self._async._converted:
                self._client._wait(self._async._read())
        except StopAsyncIteration:
            raise StopIteration from None
        return self._async._pop()

    def __iter__(self) -> Self:
        return self

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *error: object) -> None:
        self.close()


class Client(Trading):
    """A client of a group. It has the arguments and methods of ``AsyncClient``; see there.

        with Client("https://node-1:8443,https://node-2:8443", token_file="token") as client:
            print(client.place("ask", "ETH/USDC", "2", "3005.00"))

    Several threads may use it, and then their orders travel together. It also works in a notebook, and in
    handlers of ``atexit``. An exception from a signal handler, such as KeyboardInterrupt, cancels the waiting call.
    """

    _async: AsyncClient

    @_with_arguments_of(AsyncClient.__init__)
    def __init__(self, *arguments: Any, **options: Any) -> None:
        self._async = AsyncClient(*arguments, **options)
        self._background = _Background(self._async)
        self._finalizer = weakref.finalize(self, self._background.stop)
        self._finalizer.atexit = False  # see ``_Exit``

    @property
    def nodes(self) -> list[str]:
        """The URLs of the nodes, beginning with the one that answered last. ``status`` may find further ones."""

        async def read() -> list[str]:
            return self._async.nodes

        return self._wait(read())

    status = _blocking(AsyncClient.status)
    statuses = _blocking(AsyncClient.statuses)
    configuration = _blocking(AsyncClient.configuration)
    configure = _blocking(AsyncClient.configure)
    statement = _blocking(AsyncClient.statement)
    report = _blocking(AsyncClient.report)
    audit_trail = _blocking(AsyncClient.audit_trail)
    revoke = _blocking(AsyncClient.revoke)
    mailboxes = _blocking(AsyncClient.mailboxes)
    drop_mailbox = _blocking(AsyncClient.drop_mailbox)
    check_invariants = _blocking(AsyncClient.check_invariants)
    transfer_leadership = _blocking(AsyncClient.transfer_leadership)
    change_members = _blocking(AsyncClient.change_members)
    snapshot = _blocking(AsyncClient.snapshot)
    set_log_time_back = _blocking(AsyncClient.set_log_time_back)
    recover = _blocking(AsyncClient.recover)
    promote = _blocking(AsyncClient.promote)
    demote = _blocking(AsyncClient.demote)
    undemote = _blocking(AsyncClient.undemote)
    check_archive = _blocking(AsyncClient.check_archive)
    abandon_archive = _blocking(AsyncClient.abandon_archive)
    request = _blocking(AsyncClient.request)

    def close(self) -> None:
        """Close all streams and connections. Commands without an answer fail with Unavailable or OutcomeUnknown."""
        self._background.stop()
        self._finalizer.detach()

    def _wait(self, coroutine: Coroutine[Any, Any, T]) -> T:
        return self._background.run(coroutine)


class _Call(Generic[T]):
    """A coroutine that runs on the event loop while another thread waits for it.

    It uses plain locks. An exception from a signal handler can leave a ``Future`` or an ``Event`` locked.
    """

    def __init__(self, coroutine: Coroutine[Any, Any, T]) -> None:
        self.ended, self.cancelled = threading.Lock(), threading.Lock()
        self.ended.acquire()
        self.cancelled.acquire()
        self._coroutine = coroutine
        self._task: asyncio.Task[T] | None = None

    def start(self) -> None:
        self._task = asyncio.ensure_future(self._coroutine)
        self._task.add_done_callback(lambda _: self.ended.release())

    def cancel(self) -> None:
        def on_end(task: asyncio.Task[T]) -> None:
            if not task.cancelled():
                task.exception()  # the caller has another exception, so asyncio need not log this one
            self.cancelled.release()

        if self._task is None:
            self._coroutine.close()
            self.cancelled.release()
        else:
            self._task.cancel()
            self._task.add_done_callback(on_end)

    def result(self) -> T:
        assert self._task is not None
        try:
            return self._task.result()
        except asyncio.CancelledError:
            raise ClientClosed("this client was closed during the call; a command may have been executed") from None
        except Unavailable as error:
            raise error.with_traceback(None) from None  # the frames of the client would only hide the message
        finally:
            self._task = None  # the traceback of its error refers to this object


class _Loop(asyncio.SelectorEventLoop):
    """Resolves names in daemon threads. The default executor fails in handlers of ``atexit``, and delays the exit."""

    def run_in_executor(self, executor: Any, job: Callable[..., T], *arguments: Any) -> asyncio.Future[T]:  # type: ignore[override]
        result: Future[T] = Future()
        result.set_running_or_notify_cancel()

        def run() -> None:
            try:
                result.set_result(job(*arguments))
            except Exception as error:  # noqa: BLE001 - the caller gets it
                result.set_exception(error)

        try:
            threading.Thread(target=run, name="orderbook resolver", daemon=True).start()
        except RuntimeError:  # Python 3.12 starts no thread once the program exits
            run()
        return asyncio.wrap_future(result, loop=self)


class _Exit:
    """Closes the open clients after all handlers of ``atexit``, so that any of these can still cancel orders.

    ``atexit`` can't place a handler after those that were registered earlier. But it releases the arguments of its
    handlers after the last one has run, and while threads still work.
    """

    def __init__(self, running: set[_Background]) -> None:
        self._running = running

    def __del__(self) -> None:
        for background in list(self._running):
            background.stop()


_running: set[_Background] = set()
atexit.register(id, _Exit(_running))


class _Background:
    """A thread with the event loop of a client. It holds no reference to the ``Client``, so that one can be freed."""

    def __init__(self, client: AsyncClient) -> None:
        self._loop = _Loop()
        self._stopping = asyncio.Event()
        self._lock = threading.RLock()  # no call may be scheduled after the stop
        self._is_stopped = False
        self._pid = os.getpid()
        self._thread = threading.Thread(target=self._serve, args=(client,), name="orderbook client", daemon=True)
        self._thread.start()
        _running.add(self)

    def run(self, coroutine: Coroutine[Any, Any, T]) -> T:
        if os.getpid() != self._pid or threading.current_thread() is self._thread:
            coroutine.close()
            raise RuntimeError("a client can't be used in a forked process, or by its function for tokens")
        call = _Call(coroutine)
        try:
            with self._lock:
                if self._is_stopped:
                    coroutine.close()
                    raise ClientClosed("this client is closed")
                self._loop.call_soon_threadsafe(call.start)
            call.ended.acquire()
        except BaseException:  # a signal handler can raise any exception
            self._cancel(call)
            raise
        return call.result()

    def stop(self) -> None:
        if os.getpid() != self._pid:  # the loop and its sockets belong to the parent
            return
        with self._lock:
            self._is_stopped = True
            with suppress(RuntimeError):  # an earlier call has ended the loop
                self._loop.call_soon_threadsafe(self._stopping.set)
        if threading.current_thread() is not self._thread:  # the garbage collector can call this on any thread
            self._thread.join(STOP_SECONDS)
        _running.discard(self)

    def _cancel(self, call: _Call[Any]) -> None:
        """Cancel a call, and wait for that, so that its command is not sent after the program has moved on."""
        with self._lock:
            if self._is_stopped:
                return
            self._loop.call_soon_threadsafe(call.cancel)
        call.cancelled.acquire(timeout=CANCEL_SECONDS)

    def _serve(self, client: AsyncClient) -> None:
        async def until_stopped() -> None:
            async with client:
                await self._stopping.wait()

        with asyncio.Runner(loop_factory=lambda: self._loop) as runner:
            runner.run(until_stopped())
