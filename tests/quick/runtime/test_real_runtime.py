"""The parts that only the real runtime has: threads, file descriptors, signals and the memory of forked children."""

import asyncio
import ctypes
import os
import signal
import socket
import stat
import subprocess
import sys
import threading
import time
from contextlib import suppress

import pytest
import uvloop

from raftgroup.asyncio_runtime import AsyncioRuntime, ForkedJobFailed
from support.runtime.driving import LoopDriver


@pytest.fixture(params=[asyncio.new_event_loop, uvloop.new_event_loop], ids=["asyncio", "uvloop"])
def driver(request):
    driver = LoopDriver(request.param)
    yield driver
    driver.close()


def forked(driver, job):
    answers = []
    driver.start(lambda: driver.runtime.fork(job, answers.append))
    driver.run_until(lambda: bool(answers))
    return answers[0]


def run_program(source):
    environment = {**os.environ, "PYTHONPATH": os.pathsep.join(sys.path)}
    command = [sys.executable, "-c", source]
    return subprocess.run(command, env=environment, capture_output=True, timeout=60, text=True, check=False)


def test_two_runtimes_draw_different_numbers(driver):
    other = LoopDriver(asyncio.new_event_loop)
    assert driver.runtime.random.getrandbits(128) != other.runtime.random.getrandbits(128)
    other.close()


def test_the_wall_clock_is_that_of_the_machine(driver):
    assert time.time() * 1000 - 2 <= driver.runtime.wall_ms() <= time.time() * 1000 + 1


def test_a_spawned_task_has_its_name_and_is_released_at_its_end(driver):
    tasks = []

    async def nothing():
        pass

    driver.start(lambda: tasks.append(driver.runtime.spawn(nothing(), "a name")))
    assert tasks[0].get_name() == "a name"
    driver.run_until(lambda: tasks[0].done() and not driver.runtime._tasks)


def test_a_worker_runs_jobs_on_its_thread_and_calls_back_on_the_loop(driver):
    threads = []
    driver.start(
        lambda: driver.runtime.worker("elsewhere").submit(
            threading.current_thread, lambda result, error: threads.extend([result, threading.current_thread()])
        )
    )
    driver.run_until(lambda: bool(threads))
    assert threads[0].name == "elsewhere"
    assert threads[1] is threading.current_thread()


def test_a_closed_worker_finishes_its_jobs_and_ends_its_thread(driver):
    finish = threading.Event()
    seen = []
    worker = driver.runtime.worker("ending")
    thread = next(thread for thread in threading.enumerate() if thread.name == "ending")
    driver.start(lambda: worker.submit(lambda: finish.wait(20), lambda result, error: seen.append(result)))
    worker.close()
    finish.set()
    driver.run_until(lambda: seen == [True])
    thread.join(20)
    assert not thread.is_alive()


def test_a_result_for_a_closed_loop_is_dropped():
    driver = LoopDriver(asyncio.new_event_loop)
    finish = threading.Event()
    worker = driver.runtime.worker("late")
    thread = next(thread for thread in threading.enumerate() if thread.name == "late")
    worker.submit(finish.wait, lambda result, error: None)
    worker.close()
    driver.close()
    finish.set()
    thread.join(20)
    assert not thread.is_alive()


def test_a_job_that_takes_long_in_a_fork_does_not_block_the_loop(driver):
    reading, writing = os.pipe()
    answers, turns = [], []
    driver.start(lambda: driver.runtime.fork(lambda: os.read(reading, 1) and None, answers.append))
    driver.start(lambda: driver.runtime.call_later(0.01, turns.append, 1))
    driver.run_until(lambda: bool(turns))
    assert answers == []
    os.write(writing, b"x")
    driver.run_until(lambda: answers == [None])
    os.close(reading)
    os.close(writing)


def test_a_fork_has_a_copy_of_the_memory(driver, tmp_path):
    memory = [1, 2]

    def job():
        memory.append(3)
        (tmp_path / "seen").write_text(repr(memory))

    assert forked(driver, job) is None
    assert (tmp_path / "seen").read_text() == "[1, 2, 3]"
    assert memory == [1, 2]


def test_a_fork_works_while_threads_are_busy(driver):
    stop = threading.Event()

    def spin():
        while not stop.is_set():
            sum(range(100))

    threads = [threading.Thread(target=spin) for _ in range(3)]
    for thread in threads:
        thread.start()
    try:
        assert [forked(driver, lambda: None) for _ in range(5)] == [None] * 5
    finally:
        stop.set()
        for thread in threads:
            thread.join()


def test_a_killed_child_is_an_error_that_names_the_signal(driver):
    error = forked(driver, lambda: os.kill(os.getpid(), signal.SIGKILL))
    assert isinstance(error, ForkedJobFailed)
    assert "SIGKILL" in str(error)


def test_a_child_that_exits_is_an_error(driver):
    assert "exit code 7" in str(forked(driver, lambda: os._exit(7)))
    assert isinstance(forked(driver, lambda: sys.exit(0)), ForkedJobFailed)


def test_a_long_error_of_a_child_is_reported(driver):
    def job():
        raise ValueError("x" * 200_000 + "the end")

    assert "the end" in str(forked(driver, job))


def open_pipes():
    """Return the inodes of this process's pipes. Threads and garbage of earlier tests may close some at any time."""
    found = set()
    for number in os.listdir("/dev/fd"):
        with suppress(OSError):
            if stat.S_ISFIFO((status := os.fstat(int(number))).st_mode):
                found.add(status.st_ino)
    return found


def test_no_fork_leaves_a_descriptor_or_a_process_behind(driver, tmp_path):
    forked(driver, lambda: None)
    before = open_pipes()
    for _ in range(3):
        forked(driver, lambda: (tmp_path / "child").write_text(str(os.getpid())))
    assert open_pipes() <= before
    with pytest.raises(ChildProcessError):
        os.waitpid(int((tmp_path / "child").read_text()), os.WNOHANG)


def test_a_failed_fork_is_an_error_of_the_job(driver, monkeypatch):
    def refuse():
        raise BlockingIOError("no process is left")

    monkeypatch.setattr(os, "fork", refuse)
    before = open_pipes()
    assert "no process is left" in str(forked(driver, lambda: None))
    assert open_pipes() <= before


def test_a_connection_ends_when_the_parent_closes_it_while_a_child_runs(driver):
    one, other = socket.socketpair()
    other.settimeout(20)
    reading, writing = os.pipe()
    began_reading, began_writing = os.pipe()
    answers = []

    def job():
        os.write(began_writing, b"x")
        os.read(reading, 1)

    driver.start(lambda: driver.runtime.fork(job, answers.append))
    os.read(began_reading, 1)
    one.close()
    assert other.recv(1) == b""
    os.write(writing, b"x")
    driver.run_until(lambda: answers == [None])
    other.close()
    for descriptor in (reading, writing, began_reading, began_writing):
        os.close(descriptor)


CHILD_OF_A_DYING_PARENT = """
import asyncio, os, signal, sys, time
from raftgroup.asyncio_runtime import AsyncioRuntime

async def main():
    runtime = AsyncioRuntime(print)
    began, told = os.pipe()
    def job():
        os.write(told, str(os.getpid()).encode())
        time.sleep(60)
    runtime.fork(job, print)
    print(os.read(began, 20).decode(), flush=True)
    os.kill(os.getpid(), signal.SIGKILL)

asyncio.run(main())
"""


@pytest.mark.skipif(not hasattr(ctypes.CDLL(None), "prctl"), reason="only Linux signals the end of a parent")
def test_a_child_dies_with_its_parent():
    child = int(run_program(CHILD_OF_A_DYING_PARENT).stdout)
    deadline = time.monotonic() + 20
    while os.path.exists(f"/proc/{child}") and _state(child) not in "ZX":
        assert time.monotonic() < deadline, f"child {child} still runs"
        time.sleep(0.005)


def _state(process):
    try:
        with open(f"/proc/{process}/stat") as file:
            return file.read().rpartition(") ")[2][0]
    except (FileNotFoundError, ProcessLookupError):
        return "X"


CHILD_WITH_BUFFERS = """
import asyncio, atexit, sys
from raftgroup.asyncio_runtime import AsyncioRuntime

async def main():
    runtime = AsyncioRuntime(print)
    done = asyncio.get_running_loop().create_future()
    runtime.fork(lambda: None, done.set_result)
    assert await done is None

atexit.register(print, "at exit")
sys.stdout.write("buffered\\n")
asyncio.run(main())
"""


def test_a_child_flushes_no_shared_buffer_and_runs_no_exit_handler():
    run = run_program(CHILD_WITH_BUFFERS)
    assert run.stderr == ""
    assert run.stdout == "buffered\nat exit\n"


def test_a_runtime_is_created_on_a_running_loop():
    with pytest.raises(RuntimeError):
        AsyncioRuntime(print)
