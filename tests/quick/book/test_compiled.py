"""The compiled modules are used only if they were made from the sources beside them."""

import shutil
import subprocess
import sys
from importlib.machinery import EXTENSION_SUFFIXES
from pathlib import Path

import pytest

from orderbook.book import _compiled

BOOK = Path(_compiled.__file__).parent
ASK = "import orderbook.book.rules.trading as e, orderbook.book as book; print(book.FORM, e.__file__.endswith('.py'))"
# The first function in the table of a librt module returns its ABI version.
WITH_ANOTHER_ABI = """
import ctypes as c, librt.{module}
name, version = b"librt.{module}._C_API", c.CFUNCTYPE(c.c_int)(lambda: -1)
table = (type(version) * 1)(version)
c.pythonapi.PyCapsule_New.restype = c.py_object
librt.{module}._C_API = c.pythonapi.PyCapsule_New(table, name, None)
"""


@pytest.fixture
def copy(tmp_path: Path) -> Path:
    """Return a copy of the package without its compiled modules."""
    target = tmp_path / "orderbook" / "book"
    shutil.copytree(BOOK, target, ignore=shutil.ignore_patterns("*.so", "__pycache__"))
    (tmp_path / "raftgroup").symlink_to(BOOK.parents[1] / "raftgroup")
    (tmp_path / "orderbook" / "__init__.py").write_text("")
    return target


def build(directory: Path, library: str) -> None:
    (directory / library).touch()
    for name in _compiled.COMPILED:
        (directory / _compiled.file_of(name, EXTENSION_SUFFIXES[0])).touch()


def ask(directory: Path, *options: str) -> subprocess.CompletedProcess[str]:
    command = [sys.executable, *options, "-c", ASK]
    path = str(directory.parent.parent)
    return subprocess.run(command, check=False, capture_output=True, text=True, env={"PYTHONPATH": path})


@pytest.mark.skipif(not (BOOK / _compiled.library_name(BOOK)).exists(), reason="no library was built")
@pytest.mark.parametrize("first", ["machine", "state.book", "rules.matching", "reads.event_json", "snapshots.chunks"])
def test_a_library_that_was_built_is_used_whichever_module_is_imported_first(first: str) -> None:
    sources = "(name for name in c.COMPILED if sys.modules[f'orderbook.book.{name}'].__file__.endswith('.py'))"
    program = f"import sys, orderbook.book.{first}, orderbook.book._compiled as c; print(c.FORM, *{sources})"
    done = subprocess.run([sys.executable, "-c", program], check=True, capture_output=True, text=True)
    assert (done.stdout.split(), done.stderr) == (["compiled"], "")


def test_the_state_and_the_rules_are_compiled() -> None:
    files = [file for folder in ("state", "rules", "snapshots") for file in (BOOK / folder).glob("[a-z]*.py")]
    interpreted = {f"{file.parent.name}.{file.stem}" for file in files} - set(_compiled.COMPILED)
    assert interpreted == {"state.mailboxes"}, "add the module to COMPILED"


def test_each_folder_with_compiled_modules_selects_the_form() -> None:
    """Otherwise Python would load an outdated module from it."""
    for folder in {name.rpartition(".")[0] for name in _compiled.COMPILED}:
        assert "from orderbook.book import _compiled" in (BOOK / folder / "__init__.py").read_text(), folder


def test_without_compiled_modules_the_sources_run(copy: Path) -> None:
    assert ask(copy).stdout.split() == ["interpreted", "True"]


def test_modules_compiled_from_other_sources_are_ignored_with_a_warning(copy: Path) -> None:
    build(copy, _compiled.library_name(copy))
    (copy / "rules/matching.py").write_text((copy / "rules/matching.py").read_text() + "\n")
    done = ask(copy)
    assert done.stdout.split() == ["interpreted", "True"]
    assert "compiled from other sources" in done.stderr


def test_modules_compiled_from_these_sources_are_used(copy: Path) -> None:
    build(copy, _compiled.library_name(copy))
    assert "file too short" in ask(copy).stderr, "Python tries to load the empty library"


def test_a_build_that_lacks_a_module_is_ignored_with_a_warning(copy: Path) -> None:
    """A wheel without the files of a folder would otherwise mix both forms, and call itself compiled."""
    build(copy, _compiled.library_name(copy))
    (copy / _compiled.file_of("state.stops", EXTENSION_SUFFIXES[0])).unlink()
    done = ask(copy)
    assert done.stdout.split() == ["interpreted", "True"]
    assert "the compiled engine lacks state/stops" in done.stderr


def test_a_library_that_cannot_be_loaded_is_ignored_with_a_warning(copy: Path) -> None:
    build(copy, _compiled.library_name(copy))
    done = ask(copy)
    assert done.stdout.split() == ["interpreted", "True"]
    assert "cannot load the compiled engine" in done.stderr


@pytest.mark.skipif(_compiled.FORM != "compiled", reason="needs the compiled engine")
@pytest.mark.parametrize("module", ["strings", "vecs"])
def test_the_sources_run_if_librt_has_another_abi(module: str) -> None:
    command = [sys.executable, "-c", WITH_ANOTHER_ABI.format(module=module) + ASK]
    done = subprocess.run(command, check=True, capture_output=True, text=True)
    assert done.stdout.split() == ["interpreted", "True"]
    assert "ABI version conflict" in done.stderr


def test_an_option_selects_the_interpreted_form(copy: Path) -> None:
    build(copy, _compiled.library_name(copy))
    done = ask(copy, "-X", _compiled.OPTION)
    assert (done.stdout.split(), done.stderr) == (["interpreted", "True"], "")


def test_every_module_that_is_compiled_or_inlined_is_in_the_digest(copy: Path) -> None:
    for name in _compiled.COMPILED + _compiled.INLINED:
        before = _compiled.digest(copy)
        (copy / _compiled.file_of(name)).write_text((copy / _compiled.file_of(name)).read_text() + "# changed\n")
        assert _compiled.digest(copy) != before
