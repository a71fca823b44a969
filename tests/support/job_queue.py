"""The two versions of the program in examples/kubernetes, and a client that keeps adding jobs.

As a program, it adds jobs at the URL in its argument until SIGTERM, and prints the id of each acknowledged one. It
needs only the standard library, so that a pod can run it.
"""

import json
import re
import signal
import sys
import threading
from collections.abc import Callable, Sequence
from http.client import HTTPException
from itertools import cycle
from pathlib import Path
from urllib.error import HTTPError
from urllib.request import urlopen


def versions(root: Path) -> tuple[str, str]:
    """Return the program, and the program after the change that its guide shows."""
    first = second = (root / "examples/kubernetes/jobs.py").read_text()
    (diff,) = re.findall(r"```diff\n(.*?)```", (root / "docs/library/kubernetes.md").read_text(), re.DOTALL)
    for hunk in diff.split("@@\n"):
        old, new = ("".join(line[1:] for line in hunk.splitlines(True) if line[0] != other) for other in "+-")
        assert second.count(old) == 1, old
        second = second.replace(old, new)
    return first, second


def call(url: str, body: object = None, seconds: float = 70) -> tuple[int, str]:
    """Return the status and the text of the answer. The status is 0 if there is none. A body makes it a POST."""
    try:
        with urlopen(url, None if body is None else json.dumps(body).encode(), timeout=seconds) as response:
            return response.status, response.read().decode()
    except HTTPError as error:
        with error:
            return error.code, error.read().decode()
    except (OSError, HTTPException) as error:
        return 0, str(error)


def add_jobs(urls: Sequence[str], acknowledged: Callable[[str], object], stop: threading.Event) -> None:
    """Add the jobs "0", "1" and so on. Each is repeated, at the next URL, until it is acknowledged."""
    number, targets = 0, cycle(urls)
    while not stop.wait(0.02):
        if call(f"{next(targets)}/jobs", {"id": str(number), "task": "load"}, 5)[0] == 200:
            acknowledged(str(number))
            number += 1


if __name__ == "__main__":
    stopping = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stopping.set())
    add_jobs(sys.argv[1:], lambda id: print(id, flush=True), stopping)
