"""A simulated forked child.

The job runs on a separate thread, but never at the same time as the simulator. It stops before each disk operation and
continues at its next event. The order is therefore deterministic, and the parent can run or fail between two
operations.

Unlike a real child, the job shares the parent's memory. It must read all its data before its first disk operation. This
holds as long as a snapshot is smaller than the buffer of its writer.
"""

from __future__ import annotations

from collections.abc import Callable
from threading import Semaphore, Thread

from support.faults.disk import SimulatedCrash


class _Killed(BaseException):
    """Ends the job of a killed child. ``except Exception`` doesn't catch it."""


class Child:
    def __init__(self, job: Callable[[], None]) -> None:
        self.ended = False
        self.error: BaseException | None = None  # what the job raised
        self.crash: SimulatedCrash | None = None  # the machine stopped in an operation of the child
        self._job = job
        self._killed = False
        self._go = Semaphore(0)
        self._stopped = Semaphore(0)
        self._thread = Thread(target=self._run, name="child", daemon=True)
        self._thread.start()

    def step(self) -> None:
        """Run the job until its next disk operation or its end."""
        if not self.ended:
            self._go.release()
            self._stopped.acquire()

    def before_operation(self) -> None:
        """Wait for the next step. Called on the child's thread."""
        if self._killed:
            raise _Killed
        self._stopped.release()
        self._go.acquire()
        if self._killed:
            raise _Killed

    def kill(self) -> None:
        self._killed = True
        self.step()
        self._thread.join()

    def _run(self) -> None:
        self._go.acquire()
        try:
            if not self._killed:
                self._job()
        except SimulatedCrash as crash:
            self.crash = crash
        except _Killed:
            self.error = RuntimeError("killed")
        except BaseException as error:  # noqa: BLE001 - reported to the parent
            self.error = error
        self.ended = True
        self._stopped.release()
