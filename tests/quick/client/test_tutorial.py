"""The blocks of docs/tutorial.md run in order, and print the documented output."""

from __future__ import annotations

import re
import sys
import types
from collections.abc import Iterator

from support.client.examples import PAGE, run

_BLOCK = re.compile(r"^```(python|text)\n(.*?)^```$", re.MULTILINE | re.DOTALL)


def blocks(page: str) -> Iterator[tuple[int, str, str]]:
    """Return the blocks as (line, kind, text)."""
    for match in _BLOCK.finditer(page):
        yield page.count("\n", 0, match.start()) + 2, match[1], match[2]


async def test_the_tutorial_runs_and_prints_the_documented_output(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    module = types.ModuleType("tutorial")
    monkeypatch.setitem(sys.modules, "tutorial", module)  # dataclasses look their module up
    names = vars(module)
    printed, ran = "", 0
    for line, kind, text in blocks(PAGE.read_text()):
        if kind == "python":
            assert printed == "", f"line {line}: the previous block prints undocumented output {printed!r}"
            printed = await run(text, line, names)
            ran += 1
        else:
            pattern = re.escape(text).replace("<node>", "(alpha|beta|gamma)")
            assert re.fullmatch(pattern, printed), f"line {line}: it printed {printed!r}"
            printed = ""
    assert printed == ""
    assert ran >= 15
