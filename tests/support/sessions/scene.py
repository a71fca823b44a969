"""A session client on a virtual clock, whose requests the test answers."""

from typing import Any, NamedTuple

from raftgroup.sessions.client import Opened, SessionClient
from support.groups.virtual_runtime import VirtualRuntime


class Call(NamedTuple):
    kind: str
    fields: tuple[Any, ...]
    done: Any


class ScriptedTransport:
    """Stores the requests. ``fields`` of a batch are (session, first, commands, acked, body)."""

    def __init__(self):
        self.calls: list[Call] = []

    def open_session(self, timeout_ms, cancel_on_close, done):
        self.calls.append(Call("open", (timeout_ms, cancel_on_close), done))

    def send_batch(self, session, first, commands, acked, body, done, context=None):
        self.calls.append(Call("batch", (session, first, commands, acked, body), done))

    def keep_alive(self, session, acked, done):
        self.calls.append(Call("alive", (session, acked), done))

    def close_session(self, session, done):
        self.calls.append(Call("close", (session,), done))

    def take(self, kind=None):
        """Return the new requests, or those of one kind."""
        calls, self.calls = self.calls, []
        assert kind is None or all(call.kind == kind for call in calls), calls
        return calls

    def only(self, kind):
        (call,) = self.take(kind)
        return call


def grant(call, session, timeout_ms=None):
    """Answer the opening of a session. The timeout is the requested one by default."""
    call.done(Opened(session, timeout_ms or call.fields[0]), None)


class Scene:
    def __init__(self, **options):
        self.runtime = VirtualRuntime()
        self.transport = ScriptedTransport()
        self.client = SessionClient(self.runtime, self.transport, **options)
        self.outcomes: dict[str, Any] = {}

    def submit(self, name, commands=1, body=None):
        def done(answer, error):
            assert name not in self.outcomes, "answered twice"
            self.outcomes[name] = answer if error is None else error

        self.client.submit(commands, name.encode() if body is None else body, done)

    def opened(self, session=100, *names):
        """Submit batches of one command and open the session. Return their requests."""
        for name in names:
            self.submit(name)
        grant(self.transport.only("open"), session)
        return self.transport.take("batch")

    def resent(self):
        """Wait for the retry, and return what is sent."""
        self.transport.take()
        self.runtime.advance(2.0)
        return [call for call in self.transport.take() if call.kind != "alive"]
