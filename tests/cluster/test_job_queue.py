"""examples/kubernetes on a cluster: a machine of a user, in a StatefulSet without the operator.

The tests can't build images. So the pods run the base image of the Dockerfile, with the program in a ConfigMap.
"""

from __future__ import annotations

import json
import secrets
from functools import partial
from pathlib import Path
from typing import Any

import pytest
import yaml

from support import job_queue
from support.cluster.api import read_until
from support.cluster.commands import run
from support.paths import ROOT

# tests/slow/process/test_job_queue.py takes the same steps with local processes
pytestmark = [pytest.mark.long, pytest.mark.timeout(1800)]

CALL = "import json, sys, load; print(json.dumps(load.call(sys.argv[1], json.loads(sys.argv[2]), 10)))"


def manifests(image: str, version: int) -> list[dict[str, Any]]:
    """Return those of the example, the programs, and a pod that adds jobs."""
    documents = list(yaml.safe_load_all((ROOT / "examples/kubernetes/jobs.yaml").read_text()))
    pod = next(each for each in documents if each["kind"] == "StatefulSet")["spec"]["template"]["spec"]
    (container,), mount = pod["containers"], {"name": "programs", "mountPath": "/app"}
    pod["volumes"] = [{"name": "programs", "configMap": {"name": "programs"}}]
    container["volumeMounts"].append(mount)
    container |= {"image": image, "command": ["python", f"/app/jobs{version}.py"]}
    programs = dict(zip(("jobs1.py", "jobs2.py"), job_queue.versions(ROOT), strict=True))
    programs["load.py"] = Path(job_queue.__file__).read_text()
    load = {name: container[name] for name in ("name", "image", "imagePullPolicy", "securityContext")}
    load |= {"command": ["python", "/app/load.py", "http://jobs:8080"], "workingDir": "/app", "volumeMounts": [mount]}
    load_pod = {"containers": [load], "restartPolicy": "Never"} | {
        key: pod[key] for key in ("securityContext", "volumes")
    }
    return [
        {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "programs"}, "data": programs},
        *documents,
        {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "load"}, "spec": load_pod},
    ]


async def test_no_job_is_lost_in_an_upgrade_and_with_a_volume(namespace: str, image: str) -> None:
    kubectl = partial(run, "kubectl", f"--namespace={namespace}")

    async def deploy(version: int) -> None:
        items = manifests(image, version)
        await kubectl("apply", "-f", "-", input=json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
        await kubectl("rollout", "status", "statefulset/jobs")
        await kubectl("wait", "--for=condition=Ready", "--timeout=200s", "pod/load")

    async def more_jobs() -> list[str]:
        before = len((await kubectl("logs", "load")).split())
        log = await read_until(lambda: kubectl("logs", "load"), lambda log: len(log.split()) > before + 20, "more jobs")
        return log.split()[:-1]  # the last line may be incomplete

    async def until_ok(url: str, body: object = None) -> Any:
        call = partial(kubectl, "exec", "load", "--", "python", "-c", CALL, url, json.dumps(body))
        _, text = json.loads(await read_until(call, lambda answer: json.loads(answer)[0] == 200, url))
        return json.loads(text) if text.startswith(("{", "[")) else text

    await kubectl("create", "secret", "generic", "jobs", f"--from-literal=key={secrets.token_hex(16)}")
    await deploy(1)
    await more_jobs()
    await deploy(2)
    urgent = {"id": "urgent", "task": "first", "priority": 5}
    assert await until_ok("http://jobs:8080/jobs", urgent) == urgent
    await more_jobs()

    claim = partial(kubectl, "get", "pvc", "data-jobs-1", "--ignore-not-found", "--output=jsonpath={.metadata.uid}")
    lost = await claim()
    await kubectl("delete", "pvc", "data-jobs-1", "--wait=false")
    await kubectl("delete", "pod", "jobs-1")
    await read_until(claim, lambda uid: uid not in ("", lost), "a new volume")
    await until_ok("http://jobs-1.jobs-peers:9464/readyz")
    acknowledged = await more_jobs()

    for pod in range(3):
        stored = [job["id"] for job in await until_ok(f"http://jobs-{pod}.jobs-peers:8080/jobs")]
        assert [id for id in stored if id != "urgent"][: len(acknowledged)] == acknowledged
    assert await until_ok("http://jobs-1.jobs-peers:8080/take", {"lease_ms": 0}) == urgent
    assert 'raftgroup_online{group="jobs"}' in await until_ok("http://jobs-1.jobs-peers:9464/metrics")
