"""Runs ``kubectl port-forward`` for each pod, and starts it again when it or the pod has stopped.

The local ports stay the same, so connections can be opened again. The processes are stopped at the latest with this
one.
"""

from __future__ import annotations

import re
import shutil
import subprocess
import threading
from collections.abc import Mapping, Sequence
from contextlib import suppress
from random import Random
from time import monotonic

from orderbook.cli.framework.connection import EXIT_UNAVAILABLE
from orderbook_operator.plugin.kubernetes import CommandError, Kubernetes
from raftgroup.backoff import Backoff

READY_SECONDS = 30.0
END_SECONDS = 5.0
STABLE_SECONDS = 2.0  # after running for this time, kubectl is restarted without delay
_FORWARDING = re.compile(r"Forwarding from 127\.0\.0\.1:([0-9]+) -> ([0-9]+)")

_NORMAL_OUTPUT = ("Forwarding from", "Handling connection")  # the first one also for other addresses


class PortForward:
    """Forwards ``ports`` of a pod to ports of the loopback interface."""

    def __init__(self, command: Sequence[str], pod: str, ports: Sequence[int]) -> None:
        """``command`` is kubectl with the options for cluster and namespace."""
        self.pod = pod
        self.problem = ""  # the last error of kubectl
        self._command = tuple(command)
        self._local: dict[int, int] = dict.fromkeys(ports, 0)  # 0 for any free port
        self._settled = threading.Event()  # the first process is ready or has ended
        self._closing = threading.Event()
        self._lock = threading.Lock()
        self._process: subprocess.Popen[str] | None = None
        self._thread = threading.Thread(target=self._run, name=f"port-forward {pod}", daemon=True)

    @property
    def local(self) -> Mapping[int, int]:
        """Port of the pod -> local port."""
        return self._local

    def start(self) -> None:
        self._thread.start()

    def is_up(self, until: float) -> bool:
        """Wait until the ports are forwarded, or the first process has ended. ``until`` is a monotonic time."""
        self._settled.wait(max(0.0, until - monotonic()))
        return all(self._local.values())

    def end(self) -> None:
        """Stop kubectl."""
        with self._lock:
            self._closing.set()
            if self._process is not None:
                self._process.terminate()

    def join(self) -> None:
        """Wait until kubectl has ended, and kill it after a timeout."""
        if self._process is not None:
            try:
                self._process.wait(END_SECONDS)
            except subprocess.TimeoutExpired:
                self._process.kill()
        if self._thread.is_alive():
            self._thread.join(END_SECONDS)

    def _run(self) -> None:
        backoff = Backoff(Random())
        while not self._closing.is_set():
            began = monotonic()
            self._forward()
            self._settled.set()
            if monotonic() - began > STABLE_SECONDS:
                backoff.reset()
            self._closing.wait(backoff.next())

    def _forward(self) -> None:
        """Run kubectl until it ends."""
        ports = [f"{local or ''}:{port}" for port, local in self._local.items()]
        with self._lock:
            if self._closing.is_set():
                return
            process = self._process = subprocess.Popen(
                [*self._command, "port-forward", "--address=127.0.0.1", f"pod/{self.pod}", *ports],
                stdin=subprocess.DEVNULL,
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                text=True,
                start_new_session=True,  # this program handles Ctrl-C and stops kubectl
            )
        assert process.stdout is not None
        with process.stdout as lines, suppress(ValueError):  # the file is closed at the end
            for line in lines:
                self._follow(line.strip())
        process.wait()

    def _follow(self, line: str) -> None:
        found = _FORWARDING.match(line)
        if found is not None:
            self._local[int(found[2])] = int(found[1])
            if all(self._local.values()):
                self._settled.set()
        elif line and not line.startswith(_NORMAL_OUTPUT):
            self.problem = line


class PortForwards:
    """Forwards ports of several pods. Use it as a context manager."""

    def __init__(self, kubernetes: Kubernetes, pods: Sequence[str], ports: Sequence[int]) -> None:
        """Raises CommandError if kubectl is not installed."""
        kubectl = shutil.which("kubectl")
        if kubectl is None:
            raise CommandError("kubectl is not on the PATH; it is needed to forward ports")
        context = [f"--context={kubernetes.context}"] if kubernetes.context else []
        command = [kubectl, f"--namespace={kubernetes.namespace}", *context]
        self._forwards = [PortForward(command, pod, ports) for pod in pods]

    def __enter__(self) -> Mapping[str, Mapping[int, int]]:
        """Start, and return the local ports by pod. Raises CommandError if no pod can be reached."""
        for forward in self._forwards:
            forward.start()
        until = monotonic() + READY_SECONDS
        try:
            up = {forward.pod: forward.local for forward in self._forwards if forward.is_up(until)}
            if not up:
                why = "; ".join(f"{one.pod}: {one.problem or 'no answer from kubectl'}" for one in self._forwards)
                raise CommandError(f"cannot forward ports to any pod: {why}", EXIT_UNAVAILABLE)
        except BaseException:
            self.__exit__()
            raise
        return up

    def __exit__(self, *_error: object) -> None:
        for forward in self._forwards:
            forward.end()
        for forward in self._forwards:
            forward.join()
