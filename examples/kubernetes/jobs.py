"""A replicated job queue with an HTTP API, for a StatefulSet. docs/library/kubernetes.md is the guide."""

import asyncio
import logging
import os
import signal
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from dataclasses import dataclass

import msgspec
from aiohttp import web
from aiohttp.typedefs import Handler

from raftgroup import ApplyContext, Group, GroupError, Network, ProbeServer, ReplicaOptions, ServiceLookup, StateMachine

HOST, DATA = "*", "/data"
PEER_PORT, HTTP_PORT, ADMIN_PORT, PROBE_PORT = 7400, 8080, 8081, 9464


@dataclass(frozen=True)
class Job:
    """Add a job, unless one with this id is in the queue. So a client can repeat the command."""

    id: str
    task: str


@dataclass
class Take:
    """Return the next job, and hide it from other workers for some time."""

    lease_ms: int = 30_000


@dataclass
class Finish:
    id: str


@dataclass
class Queued:
    job: Job
    hidden_until_ms: int = 0


class Jobs(StateMachine):
    signature = "jobs"
    state: dict[str, Queued]  # by id, oldest first

    def __init__(self) -> None:
        self.state = {}

    def apply(self, command: Job | Take | Finish, context: ApplyContext) -> Job | None:
        match command:
            case Job():
                return self.state.setdefault(command.id, Queued(command)).job
            case Take():
                available = (each for each in self.state.values() if each.hidden_until_ms <= context.elapsed_ms)
                if (taken := next(available, None)) is None:
                    return None
                taken.hidden_until_ms = context.elapsed_ms + command.lease_ms
                return taken.job
            case Finish():
                finished = self.state.pop(command.id, None)
                return finished.job if finished else None

    def query(self, query: None) -> list[Job]:
        return [each.job for each in self.state.values()]


JobGroup = Group[Job | Take | Finish, Job | None]


def answer(value: object) -> web.Response:
    return web.Response(body=msgspec.json.encode(value), content_type="application/json")


def client_routes(group: JobGroup) -> list[web.RouteDef]:
    def executing(kind: type[Job | Take | Finish]) -> Handler:
        async def execute(request: web.Request) -> web.Response:
            return answer(await group.execute(msgspec.json.decode(await request.read(), type=kind), timeout=10))

        return execute

    async def list_jobs(request: web.Request) -> web.Response:
        return answer((await group.query()).value)

    return [
        web.post("/jobs", executing(Job)),
        web.post("/take", executing(Take)),
        web.post("/finish", executing(Finish)),
        web.get("/jobs", list_jobs),
    ]


def admin_routes(group: JobGroup) -> list[web.RouteDef]:
    async def status(request: web.Request) -> web.Response:
        return answer(group.status()._asdict() | {"incarnation": group.status().incarnation.hex()})

    async def change_members(request: web.Request) -> web.Response:
        await group.change_members(*msgspec.json.decode(await request.read(), type=list[str]))
        return answer([member.name for member in group.members])

    async def recover(request: web.Request) -> web.Response:
        return answer((await group.recover()).hex())

    return [web.get("/status", status), web.post("/members", change_members), web.post("/recover", recover)]


@web.middleware
async def report_errors(request: web.Request, handler: Handler) -> web.StreamResponse:
    try:
        return await handler(request)
    except (TypeError, ValueError) as error:
        raise web.HTTPBadRequest(text=f"{error}\n") from error
    except (GroupError, TimeoutError) as error:
        raise web.HTTPServiceUnavailable(text=f"{type(error).__name__}: {error}\n") from error


@asynccontextmanager
async def serving(routes: list[web.RouteDef], host: str, port: int) -> AsyncIterator[None]:
    application = web.Application(middlewares=[report_errors])
    application.add_routes(routes)
    runner = web.AppRunner(application, access_log=None, shutdown_timeout=10)
    await runner.setup()
    try:
        await web.TCPSite(runner, None if host == "*" else host, port).start()
        yield
    finally:
        await runner.cleanup()


async def main() -> None:
    logging.basicConfig(level=logging.INFO)
    stopping = asyncio.Event()
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, stopping.set)
    options = ReplicaOptions(incarnation=bytes.fromhex(os.environ.get("JOBS_INCARNATION", "")))
    async with Network("jobs", DATA, name=os.environ["JOBS_NAME"], host=HOST, port=PEER_PORT) as network:
        network.discovery.watch_service(ServiceLookup(os.environ["JOBS_SERVICE"], PEER_PORT), every=2)
        group = await network.join(Jobs(), key=os.environ["JOBS_KEY"], initial_size=3, options=options)
        async with (
            serving(client_routes(group), HOST, HTTP_PORT),
            serving(admin_routes(group), "127.0.0.1", ADMIN_PORT),  # only for `kubectl port-forward`
            ProbeServer(group, host=HOST, port=PROBE_PORT),
        ):
            await stopping.wait()


if __name__ == "__main__":
    asyncio.run(main())
