"""A pod that runs client commands against a group.

It uses the group's image and connects to the client Service as an admin. The CA certificate and the token are mounted
from Secrets.
"""

from __future__ import annotations

import json
import time
from typing import Any

from kubernetes.aio.client import ApiException

from orderbook_operator.api import names
from orderbook_operator.policy import credentials
from orderbook_operator.policy.observation import ObservedSecret
from support.cluster.api import SECONDS, eventually
from support.cluster.commands import CommandResult, attempt
from support.cluster.group_under_test import LONG, GroupUnderTest

CREDENTIALS = "/etc/client"
TOKEN = "token"
TOKEN_SECONDS = 6 * 3600.0
SUBJECT = "tester"
USER = 10001
KILLED = 137  # exit code


async def mint_token(group: GroupUnderTest, subject: str, role: str) -> str:
    """Return a token for the group, signed with the key in its authority Secret."""
    authority = ObservedSecret("", "", await group.secret(names.authority_secret(group.name)))
    now = time.time()
    return credentials.token(
        authority, subject, role, names.audience(group.name, group.namespace), TOKEN_SECONDS, now - 60
    )


def service_url(group: GroupUnderTest) -> str:
    host = names.service_host(names.client_service(group.name), group.namespace)
    return f"https://{host}:{names.CLIENT_PORT}"


class ClientPod:
    """A pod that runs ``command`` on the cluster node ``node``, or on any node if that is empty."""

    def __init__(self, group: GroupUnderTest, name: str, command: list[str], node: str = "") -> None:
        self.name = f"{group.name}-{name}"
        self._group = group
        self._command = command
        self._node = node

    async def start(self) -> None:
        """Create the pod and wait until it has started."""
        group = self._group
        token = {TOKEN: await mint_token(group, SUBJECT, "admin")}
        secret = {"metadata": {"name": self.name}, "stringData": token}
        await group.core.create_namespaced_secret(group.namespace, secret, _request_timeout=SECONDS)
        await group.core.create_namespaced_pod(group.namespace, self._manifest(), _request_timeout=SECONDS)

        async def runs() -> bool:
            return await self.phase() != "Pending"

        await eventually(runs, f"the pod {self.name} runs", LONG)

    async def run(self, *command: str, seconds: float = LONG) -> str:
        """Run a command in the pod and return its output. Raises CommandFailed."""
        return await self._group.kubectl("exec", self.name, "--", *command, seconds=seconds)

    async def attempt(self, *command: str) -> CommandResult:
        return await attempt("kubectl", f"--namespace={self._group.namespace}", "exec", self.name, "--", *command)

    async def terminate(self) -> None:
        """Send SIGTERM to the pod's command. If that exits first, the sender is killed with the container."""
        ended = await self.attempt("sh", "-c", "kill -TERM 1")
        assert ended.code in (0, KILLED), ended.errors

    async def phase(self) -> str:
        found = await self._group.core.read_namespaced_pod(self.name, self._group.namespace, _request_timeout=SECONDS)
        return str(found.status.phase)

    async def log(self) -> str:
        return str(
            await self._group.core.read_namespaced_pod_log(self.name, self._group.namespace, _request_timeout=SECONDS)
        )

    async def remove(self) -> None:
        """Delete the pod and its token, if they exist, without a grace period."""
        group = self._group
        for delete, options in (
            (group.core.delete_namespaced_pod, {"grace_period_seconds": 0}),
            (group.core.delete_namespaced_secret, {}),
        ):
            try:
                await delete(self.name, group.namespace, **options, _request_timeout=SECONDS)
            except ApiException as error:
                if error.status != 404:
                    raise

    def _manifest(self) -> dict[str, Any]:
        group = self._group
        sources = [
            {
                "secret": {
                    "name": names.credentials_secret(group.name),
                    "items": [{"key": names.TRUST, "path": names.TRUST}],
                }
            },
            {"secret": {"name": self.name}},
        ]
        environment = {
            "ORDERBOOK_NODES": service_url(group),
            "ORDERBOOK_CA": f"{CREDENTIALS}/{names.TRUST}",
            "ORDERBOOK_TOKEN_FILE": f"{CREDENTIALS}/{TOKEN}",
        }
        container = {
            "name": "client",
            "image": group.image,
            "imagePullPolicy": "IfNotPresent",
            "command": self._command,
            "env": [{"name": name, "value": value} for name, value in environment.items()],
            "volumeMounts": [{"name": "credentials", "mountPath": CREDENTIALS, "readOnly": True}],
            "resources": {"requests": {"cpu": "50m", "memory": "64Mi"}},
            "securityContext": {
                "allowPrivilegeEscalation": False,
                "readOnlyRootFilesystem": True,
                "capabilities": {"drop": ["ALL"]},
            },
        }
        return {
            "metadata": {"name": self.name},
            "spec": {
                "restartPolicy": "Never",
                "automountServiceAccountToken": False,
                "terminationGracePeriodSeconds": 5,
                "securityContext": {
                    "runAsNonRoot": True,
                    "runAsUser": USER,
                    "fsGroup": USER,
                    "seccompProfile": {"type": "RuntimeDefault"},
                },
                "containers": [container],
                "volumes": [{"name": "credentials", "projected": {"sources": sources, "defaultMode": 0o440}}],
                **({"nodeSelector": {"kubernetes.io/hostname": self._node}} if self._node else {}),
            },
        }


def idle_client(group: GroupUnderTest, node: str = "") -> ClientPod:
    """Return a pod that only waits for commands from ``run``."""
    return ClientPod(group, "client", ["sh", "-c", "trap exit TERM; while :; do sleep 1 & wait; done"], node)


def lines(log: str) -> list[dict[str, Any]]:
    """Parse the JSON lines of a log. An incomplete last line is ignored."""
    whole = log[: log.rfind("\n") + 1]
    return [json.loads(line) for line in whole.splitlines() if line.startswith("{")]
