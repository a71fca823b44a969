"""All kopf handlers of the operator, and the way from an event to an action.

The handlers only report that something has changed. For example, when a pod of the group ``eth`` is deleted:

1. kopf calls ``part_changed``, which wakes the task of ``eth`` (``controller.groups``).
2. This task starts a reconciliation (``controller.reconcile``), which takes the remaining steps.
3. ``controller.observe`` reads the resource, its objects, and the status of each node.
4. ``controller.plan`` chooses the next actions that keep a quorum. It has no I/O, and its rules are in ``policy``.
5. ``controller.act`` carries out the actions, and ``controller.status`` computes the new status of the resource.

There are no handlers for creation, update or deletion. The next safe step depends on the present state of the whole
group, and not on the event. So a lost or repeated event does no harm, and kopf stores nothing in the resource.

``controller.watches`` runs kopf in a thread, instead of ``kopf run``. It fills ``memo``: ``wake`` and ``answered`` pass
a call to the operator's event loop, and ``ending`` is a future.
"""

from __future__ import annotations

import json
from collections.abc import Mapping
from typing import Any, NamedTuple

import kopf
from aiohttp import (
    ClientConnectionError,
    ClientError,
    ClientHandlerType,
    ClientRequest,
    ClientResponse,
    ClientSession,
    TCPConnector,
)
from yarl import URL

from orderbook_operator.api import names

_OF_A_GROUP = {names.GROUP_LABEL: kopf.PRESENT}


@kopf.on.event(names.API_GROUP, names.API_VERSION, names.PLURAL)
async def resource_changed(namespace: str | None, name: str | None, memo: kopf.Memo, **_: Any) -> None:
    """Wake a group when its OrderBookGroup is created, changed or deleted."""
    memo.wake(str(namespace), str(name))


@kopf.on.event("v1", "pods", labels=_OF_A_GROUP)
@kopf.on.event("v1", "services", labels=_OF_A_GROUP)
@kopf.on.event("v1", "serviceaccounts", labels=_OF_A_GROUP)
@kopf.on.event("v1", "persistentvolumeclaims", labels=_OF_A_GROUP)
@kopf.on.event("apps", "v1", "statefulsets", labels=_OF_A_GROUP)
@kopf.on.event("apps", "v1", "deployments", labels=_OF_A_GROUP)
@kopf.on.event("policy", "v1", "poddisruptionbudgets", labels=_OF_A_GROUP)
@kopf.on.event("networking.k8s.io", "v1", "networkpolicies", labels=_OF_A_GROUP)
async def part_changed(namespace: str | None, labels: Mapping[str, str], memo: kopf.Memo, **_: Any) -> None:
    """Wake a group when one of its objects changes. Each kind here must also be in ``watches.WATCHED``."""
    memo.wake(str(namespace), labels[names.GROUP_LABEL])


@kopf.on.login()
async def log_in(memo: kopf.Memo, **context: Any) -> kopf.AiohttpSession:
    """Open a session that reports each answer, and raises rejections as connection errors, which kopf retries."""

    async def ask(request: ClientRequest, send: ClientHandlerType) -> ClientResponse:
        try:
            response = await send(request)
            why = "" if response.ok else await _reason(response)
        except (ClientError, OSError) as error:
            why = str(error) or type(error).__name__
        else:
            if response.status == 401:  # the token has expired, and its file has another one
                session.headers.update(_credentials(context).as_http_headers())
        memo.answered(_answer(request.url, why))
        if why:
            raise ClientConnectionError(why)
        return response

    found = _credentials(context)
    session = ClientSession(
        connector=TCPConnector(limit=0, ssl=found.as_ssl_context()),  # each watch keeps a connection
        headers={**found.as_http_headers(), "User-Agent": names.FIELD_MANAGER},
        middlewares=(ask,),
    )
    return kopf.AiohttpSession(server=found.server, aiohttp_session=session)


@kopf.on.cleanup()
async def clean_up(memo: kopf.Memo, **_: Any) -> None:
    """Report that kopf is ending, so that it is started again even if one of its watches never ends."""
    memo.ending.set_result(None)


class Answer(NamedTuple):
    """An answer of the API server. ``why`` describes the error, and is empty on success."""

    namespace: str  # "" is all namespaces
    plural: str
    is_list: bool
    why: str


def _credentials(context: Mapping[str, Any]) -> kopf.ConnectionInfo:
    found = kopf.login_via_client(**context)
    assert found is not None, "the kubernetes package is installed"
    return found


async def _reason(response: ClientResponse) -> str:
    text = await response.text()
    try:
        return str(json.loads(text)["message"])
    except (ValueError, KeyError, TypeError):  # a proxy's answer
        return f"HTTP {response.status} {response.reason}"


def _answer(url: URL, why: str) -> Answer:
    *_, parent, namespace, plural = ["", *url.path.split("/")]
    return Answer(namespace if parent == "namespaces" else "", plural, "watch" not in url.query, why)
