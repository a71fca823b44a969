"""Hypothesis generates the same examples in every run."""

import sys
from pathlib import Path
from types import ModuleType

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st


def examples() -> list[int]:
    drawn = []

    @settings(max_examples=300)
    @given(st.integers())
    def draw(value: int) -> None:
        drawn.append(value)

    draw()
    return drawn


def test_examples_do_not_depend_on_modules_imported_by_other_tests(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    before = examples()
    file = tmp_path / "of_the_program.py"
    file.write_text("\n".join(f"C{number} = {number}" for number in range(10**6, 10**6 + 500)))
    module = ModuleType("of_the_program")
    module.__file__ = str(file)
    monkeypatch.setitem(sys.modules, module.__name__, module)
    assert examples() == before
