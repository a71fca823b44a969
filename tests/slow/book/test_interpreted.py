"""The interpreted engine passes the same tests as the compiled one."""

import subprocess
import sys

import pytest

from orderbook.book import FORM
from orderbook.book._compiled import OPTION
from support.paths import ROOT


@pytest.mark.skipif(FORM != "compiled", reason="the engine is not compiled, so the quick tier has shown this")
def test_the_quick_tests_of_the_book_pass_in_the_interpreted_form() -> None:
    command = [sys.executable, "-X", OPTION, "-m", "pytest", "-qx", "-p", "no:cacheprovider", "tests/quick/book"]
    done = subprocess.run(command, check=False, capture_output=True, text=True, cwd=ROOT)
    assert done.returncode == 0, done.stdout[-3000:]
