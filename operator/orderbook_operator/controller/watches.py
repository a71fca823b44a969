"""Watches: they wake the task of a group when something about it changes in the cluster.

kopf does the watching, and calls the functions in ``handlers``. It runs in a separate thread and event loop, because
when kopf ends, it cancels every other task of its loop. A single rejected request would end kopf and all its watches,
so every failed request is retried indefinitely, with increasing delays. A namespace that was deleted or lost its Role
therefore does not affect the others.

``why_broken`` returns the namespaces that are not watched now. Each list request wakes all known groups of its
namespace, because deletions during an interrupted watch produce no events.
"""

from __future__ import annotations

import asyncio
import logging
import threading
from collections.abc import Callable, Collection
from concurrent.futures import Future
from contextlib import suppress
from random import Random
from typing import Any, Protocol

import kopf

from orderbook_operator.api import names
from orderbook_operator.controller.cluster import (
    CLAIM,
    DEPLOYMENT,
    DISRUPTION_BUDGET,
    GROUP,
    NETWORK_POLICY,
    POD,
    SERVICE,
    SERVICE_ACCOUNT,
    STATEFUL_SET,
    Cluster,
    ClusterError,
)
from orderbook_operator.handlers import Answer  # this import also registers the handlers with kopf
from raftgroup.backoff import Backoff

WATCHED = (GROUP, POD, SERVICE, SERVICE_ACCOUNT, CLAIM, STATEFUL_SET, DEPLOYMENT, DISRUPTION_BUDGET, NETWORK_POLICY)
FIRST_DELAY = 0.5
LONGEST_DELAY = 30.0
REQUEST_SECONDS = 30.0
CONNECT_SECONDS = 10.0
START_SECONDS = 60.0  # until kopf has asked for objects of every kind
END_SECONDS = 10.0  # kopf's watches can miss their cancellation and never end

_PLURALS = tuple(kind.plural for kind in WATCHED)
_logger = logging.getLogger("orderbook.operator.watches")


class Woken(Protocol):
    """The receiver of wake-ups; see ``groups.Groups``."""

    def wake(self, namespace: str, name: str) -> None: ...

    def wake_all(self, namespace: str) -> None: ...


class _Scope:
    """The watches of one namespace, or of the whole cluster."""

    def __init__(self, namespace: str) -> None:
        self.name = f"the namespace {namespace}" if namespace else "all namespaces"
        self.unanswered = set(_PLURALS)
        self._failures = dict.fromkeys(_PLURALS, "not open yet")
        self._is_reported = False

    @property
    def why_broken(self) -> str:
        return next(iter(self._failures.values()), "")

    def answered(self, plural: str, why: str) -> None:
        self.unanswered.discard(plural)
        self._failures.pop(plural, None)
        if why:
            self._failures = {plural: why, **self._failures}
        if why and not self._is_reported:
            self._is_reported = True
            _logger.warning("the watch of %s is broken: %s", self.name, why)
        elif self._is_reported and not self._failures:
            self._is_reported = False
            _logger.info("the watch of %s is open again", self.name)

    def ended(self, why: str) -> None:
        self.unanswered = set(_PLURALS)
        self._failures = dict.fromkeys(_PLURALS, why)
        self._is_reported = True


class Watches:
    """All watches of the operator. ``namespaces`` empty: the whole cluster."""

    def __init__(
        self,
        cluster: Cluster,
        groups: Woken,
        namespaces: Collection[str],
        random: Random,
        first_delay: float = FIRST_DELAY,
    ) -> None:
        self._cluster = cluster
        self._groups = groups
        self._delays = Backoff(random, first_delay, LONGEST_DELAY, growth=2.0)
        self._scopes = {namespace: _Scope(namespace) for namespace in namespaces or ("",)}

    async def run(self) -> None:
        """Keep all watches open until this task is cancelled."""
        delays, reported = iter(self._delays), ""
        while True:
            why = await self._why_not_defined() or await self._watch()
            if self.broken < len(self._scopes):
                delays, reported = iter(self._delays), ""
            if why != reported:
                _logger.warning("nothing is watched: %s", why)
            reported = why
            for scope in self._scopes.values():
                scope.ended(why)
            await asyncio.sleep(next(delays))

    @property
    def broken(self) -> int:
        """How many namespaces are not watched now; 1 for the whole cluster."""
        return sum(bool(scope.why_broken) for scope in self._scopes.values())

    def why_broken(self) -> str:
        """The namespaces that are not watched now, each with the reason; empty if all are."""
        scopes = self._scopes.values()
        return "; ".join(f"watch of {scope.name}: {scope.why_broken}" for scope in scopes if scope.why_broken)

    async def _why_not_defined(self) -> str:
        """kopf looks for the definition once, when it starts, and never sees one that comes later."""
        try:
            return "" if await self._cluster.serves(GROUP) else f"{names.PLURAL}.{names.API_GROUP} is not defined"
        except ClusterError as error:
            return error.message

    async def _watch(self) -> str:
        """Run kopf in a thread until it ends, and return the reason."""
        ended, ending, stop = Future[str](), Future[None](), threading.Event()
        loop = asyncio.get_running_loop()

        def here(function: Callable[..., None]) -> Callable[..., None]:
            def call(*arguments: Any) -> None:
                if stop.is_set():  # a watch that missed its cancellation must not report on its successor
                    return
                with suppress(RuntimeError):  # the loop is closed: the process ends
                    loop.call_soon_threadsafe(function, *arguments)

            return call

        memo = kopf.Memo(wake=here(self._groups.wake), answered=here(self._answered), ending=ending)

        def work() -> None:
            try:
                asyncio.run(_operator(self._scopes, memo, self._delays, stop))
            except Exception as error:  # noqa: BLE001 - every error is reported, and kopf is restarted
                ended.set_result(str(error) or repr(error))
            else:
                ended.set_result("kopf ended")

        threading.Thread(target=work, name="watches", daemon=True).start()
        end = asyncio.wrap_future(ended)
        signs_of_end = (end, asyncio.wrap_future(ending))
        try:
            is_ending, _ = await asyncio.wait(signs_of_end, timeout=START_SECONDS, return_when=asyncio.FIRST_COMPLETED)
            # A kind that an API server didn't list when kopf started is never watched.
            missed = {plural for scope in self._scopes.values() for plural in scope.unanswered}
            if missed and not is_ending:
                return f"no {', '.join(sorted(missed))} were asked for within {START_SECONDS:g} s"
            await asyncio.wait(signs_of_end, return_when=asyncio.FIRST_COMPLETED)
            await asyncio.wait((end,), timeout=END_SECONDS)
            return end.result() if end.done() else "kopf ended"
        finally:
            stop.set()

    def _answered(self, answer: Answer) -> None:
        scope = self._scopes.get(answer.namespace)
        if scope is None or answer.plural not in _PLURALS:  # kopf also asks which kinds there are
            return
        if answer.is_list and not answer.why:
            self._groups.wake_all(answer.namespace)
        else:
            scope.answered(answer.plural, answer.why)


async def _operator(namespaces: Collection[str], memo: kopf.Memo, delays: Backoff, stop: threading.Event) -> None:
    settings = kopf.OperatorSettings()
    settings.posting.enabled = False
    settings.scanning.disabled = True  # else it needs rights on all definitions and namespaces
    settings.networking.request_timeout = REQUEST_SECONDS
    settings.networking.connect_timeout = CONNECT_SECONDS
    settings.networking.error_backoffs = delays
    settings.process.ultimate_exiting_timeout = None  # else it kills the process when its watches never end
    # No handler here makes kopf write to a resource. If one did, it would be under names of this project.
    settings.persistence.finalizer = f"{names.API_GROUP}/unused"
    settings.persistence.progress_storage = kopf.AnnotationsProgressStorage(prefix=names.API_GROUP)
    settings.persistence.diffbase_storage = kopf.AnnotationsDiffBaseStorage(prefix=names.API_GROUP)
    for kind in WATCHED:
        if kind is not GROUP:
            settings.watching.label_selectors[kind.plural] = names.GROUP_LABEL
    unused: Any = names.FIELD_MANAGER  # for peering, which is off; kopf's default needs an entry in /etc/passwd
    is_everywhere = "" in namespaces
    # Why kopf ended is logged once; asyncio would also log a traceback for each watch.
    asyncio.get_running_loop().set_exception_handler(lambda _, context: _logger.debug(context["message"]))
    try:
        await kopf.operator(
            settings=settings,
            identity=unused,
            memo=memo,
            standalone=True,
            clusterwide=is_everywhere,
            namespaces=[] if is_everywhere else namespaces,
            stop_flag=stop,
        )
    finally:
        stop.set()  # a thread of this loop waits for it
