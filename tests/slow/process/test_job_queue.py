"""The program of examples/kubernetes in local processes, through the steps of its guide. The members use DNS."""

import asyncio
import json
import shutil
import sys
import threading
from contextlib import asynccontextmanager

import pytest

from support.job_queue import add_jobs, call, versions
from support.network.dns_server import DnsServer
from support.paths import ROOT
from support.ports import free_ports
from support.waiting import until

SERVICE = "jobs-peers.test.svc.cluster.local"
PEER, HTTP, ADMIN, PROBE = range(4)
# Replaces what a pod has for itself: the ports, the volume and the name server.
LAUNCHER = """
import asyncio, functools, sys, jobs
port, jobs.DATA, dns_port = int(sys.argv[1]), sys.argv[2], int(sys.argv[3])
jobs.HOST, (jobs.PEER_PORT, jobs.HTTP_PORT, jobs.ADMIN_PORT, jobs.PROBE_PORT) = "127.0.0.1", range(port, port + 4)
jobs.ServiceLookup = functools.partial(jobs.ServiceLookup, nameservers=["127.0.0.1"], nameserver_port=dns_port)
asyncio.run(jobs.main())
"""


class Pods:
    def __init__(self, root, dns):
        self.root, self.dns = root, dns
        self.ports = [free_ports(4) for _ in range(3)]
        self.processes = {}
        for version, program in enumerate(versions(ROOT), 1):
            (root / f"v{version}").mkdir()
            (root / f"v{version}" / "jobs.py").write_text(program)
        dns.srv[f"_peers._tcp.{SERVICE}"] = [(f"jobs-{n}.{SERVICE}", port) for n, port in enumerate(self.ports)]
        dns.a.update({f"jobs-{n}.{SERVICE}": ["127.0.0.1"] for n in range(3)})

    def url(self, pod, port=HTTP):
        return f"http://127.0.0.1:{self.ports[pod] + port}"

    async def call(self, pod, path, body=None, port=HTTP):
        return await asyncio.to_thread(call, self.url(pod, port) + path, body)

    async def until_ok(self, pod, path, body=None, port=HTTP):
        """Repeat a request until its status is 200, and return the text."""
        answers = []

        async def is_ok():
            assert self.processes[pod].returncode is None, f"jobs-{pod} has exited"
            answers.append(await self.call(pod, path, body, port))
            return answers[-1][0] == 200

        await until(is_ok, f"{path} of jobs-{pod}", every=0.1)
        return answers[-1][1]

    async def start(self, *pods, version, incarnation=""):
        for pod in pods:
            environment = {"JOBS_NAME": f"jobs-{pod}", "JOBS_SERVICE": SERVICE, "JOBS_KEY": "0123456789abcdef"}
            environment |= {"JOBS_INCARNATION": incarnation, "PYTHONPATH": str(ROOT / "node")}
            arguments = map(str, (self.ports[pod], self.root / f"data-{pod}", self.dns.port))
            self.processes[pod] = await asyncio.create_subprocess_exec(
                sys.executable, "-c", LAUNCHER, *arguments, cwd=self.root / f"v{version}", env=environment
            )

    async def ready(self, *pods):
        for pod in pods:
            await self.until_ok(pod, "/readyz", port=PROBE)

    async def terminate(self, pod):
        self.processes[pod].terminate()
        assert await self.processes[pod].wait() == 0

    async def lose_volume(self, pod):
        self.processes[pod].kill()
        await self.processes[pod].wait()
        shutil.rmtree(self.root / f"data-{pod}")

    async def ids(self, pod):
        return [job["id"] for job in json.loads(await self.until_ok(pod, "/jobs"))]

    @asynccontextmanager
    async def under_load(self):
        """Yield the ids of the acknowledged jobs."""
        acknowledged, stop = [], threading.Event()
        urls = [self.url(pod) for pod in range(3)]
        adding = asyncio.create_task(asyncio.to_thread(add_jobs, urls, acknowledged.append, stop))
        try:
            yield acknowledged
        finally:
            stop.set()
            await adding


@pytest.fixture
async def pods(tmp_path):
    dns = await DnsServer().start()
    pods = Pods(tmp_path, dns)
    yield pods
    dns.close()
    for process in pods.processes.values():
        if process.returncode is None:
            process.kill()
        await process.wait()


async def grown(acknowledged):
    before = len(acknowledged)
    await until(lambda: len(acknowledged) > before + 6, "further acknowledged jobs", every=0.05)


@pytest.mark.timeout(300)
async def test_no_job_is_lost_in_an_upgrade_with_a_lost_volume_and_in_a_recovery(pods):
    urgent = {"id": "urgent", "task": "first", "priority": 5}
    await pods.start(0, 1, 2, version=1)
    await pods.ready(0, 1, 2)
    assert (await pods.call(0, "/jobs", {"id": 5}))[0] == 400
    async with pods.under_load() as acknowledged:
        for pod in (2, 1, 0):
            await grown(acknowledged)
            await pods.terminate(pod)
            await pods.start(pod, version=2)
            await pods.ready(pod)
            if pod:
                status, text = await pods.call(pod, "/jobs", urgent)
                assert status == 503 and "UpgradePending" in text, text
        await pods.until_ok(0, "/jobs", urgent)
        await pods.lose_volume(1)
        await pods.start(1, version=2)
        await pods.ready(1)
        await grown(acknowledged)
    assert json.loads(await pods.until_ok(1, "/take", {"lease_ms": 0})) == urgent
    await pods.until_ok(1, "/finish", {"id": "urgent"})
    stored = await pods.ids(1)
    assert stored[: len(acknowledged)] == acknowledged and len(stored) <= len(acknowledged) + 1
    assert 'raftgroup_online{group="jobs"}' in await pods.until_ok(1, "/metrics", port=PROBE)

    for pod in (0, 2):
        await pods.lose_volume(pod)
    incarnation = json.loads(await pods.until_ok(1, "/recover", {}, ADMIN))
    await pods.start(0, 2, version=2, incarnation=incarnation)
    await pods.until_ok(1, "/members", ["jobs-0", "jobs-1", "jobs-2"], ADMIN)
    await pods.ready(0, 2)
    assert json.loads(await pods.until_ok(0, "/status", port=ADMIN))["incarnation"] == incarnation
    assert await pods.ids(0) == stored
