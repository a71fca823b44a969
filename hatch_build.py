"""Create the files of the package that are not in the repository. This file is a build hook of hatchling and a script.

    python hatch_build.py [--require | --charts]

mypyc compiles the hot modules of ``orderbook.book``. The library is placed next to the sources. Its name contains their
digest, so an outdated library is never imported. Without a C compiler and Python's headers, or with the variable
``NO_MYPYC=1``, the sources are interpreted, which is over 20 times slower. Any other failure is an error.
``MYPYC_OPT_LEVEL=0`` compiles a slower library in less time.

npm downloads the chart library of the web page from the registry that it is configured for. The files must have the
hashes in ``CHARTS_FILES``. Without npm the page has no candles.

``--require`` makes a missing part an error. ``--charts`` only downloads the chart library, and fails if it cannot.
"""

from __future__ import annotations

import json
import os
import shlex
import shutil
import subprocess
import sys
import sysconfig
import tarfile
import tempfile
from hashlib import sha256
from importlib.machinery import EXTENSION_SUFFIXES
from importlib.metadata import distribution
from importlib.util import module_from_spec, spec_from_file_location
from pathlib import Path
from types import ModuleType
from typing import Any

try:
    from hatchling.builders.hooks.plugin.interface import BuildHookInterface
except ModuleNotFoundError:  # the script also runs without hatchling
    BuildHookInterface = object  # type: ignore[assignment, misc]

ROOT = Path(__file__).resolve().parent
SOURCES = ROOT / "node" / "orderbook" / "book"
SUFFIX = EXTENSION_SUFFIXES[0]
C_OPTIONS = (
    "-fvisibility=hidden",  # the C compiler does not inline functions that a library exports
    "-fno-plt",  # call the interpreter's functions without a detour
    "--param=max-inline-insns-auto=120",  # mypyc's error handling makes even small functions look large to gcc
    "--param=inline-unit-growth=100",
)
PAGE = ROOT / "node" / "orderbook" / "server" / "page"
CHARTS_PACKAGE = "lightweight-charts@5.4.0"
CHARTS_FILES = {  # name in PAGE: path in the npm package, SHA-256
    "lightweight-charts.js": (
        "package/dist/lightweight-charts.standalone.production.mjs",
        "9f4e1436c3cc7b52f3b06c3b76cea81682788be0772068b569463d823da6893f",
    ),
    "lightweight-charts-license.txt": (
        "package/LICENSE",
        "70c9d5382506dd184465425c08a99ad9bd6d9ac1313c252968ba0b585e5ef823",
    ),
}


class NotDownloaded(Exception):
    """npm is missing or has failed, or the package has unexpected contents."""


class NotCompiled(Exception):
    """This machine can't compile extension modules, or the user doesn't want it to."""


class CompilerFailed(Exception):
    """mypyc or the C compiler has failed. The message ends with their output."""


class BuildHook(BuildHookInterface):  # type: ignore[misc, type-arg, unused-ignore]
    """Adds the chart library to every distribution, and the compiled modules to a regular or editable wheel."""

    def initialize(self, version: str, build_data: dict[str, Any]) -> None:
        if has_charts := provide_charts():
            build_data["artifacts"] += [f"/{(PAGE / name).relative_to(ROOT).as_posix()}" for name in CHARTS_FILES]
        if self.target_name != "wheel":
            return
        if has_charts:
            build_data["sbom_files"].append(_write_sbom())
        try:
            compile_in_place()
        except NotCompiled as problem:
            notify(problem)
            return
        build_data["pure_python"] = False
        build_data["infer_tag"] = True
        build_data["artifacts"].append(f"/{SOURCES.relative_to(ROOT).as_posix()}/**/*{SUFFIX}")
        mypy = distribution("mypy")  # the library contains mypyc's runtime
        [terms] = [file for file in mypy.files or () if file.match("*.dist-info/licenses/LICENSE")]
        build_data["extra_metadata"][str(mypy.locate_file(terms))] = "mypyc-license.txt"


def _write_sbom() -> str:
    """Describe the chart library in a file for the wheel (PEP 770), and return its path. No scanner recognizes it."""
    name, version = CHARTS_PACKAGE.split("@")
    component = {
        "type": "library",
        "name": name,
        "version": version,
        "purl": f"pkg:npm/{CHARTS_PACKAGE}",
        "licenses": [{"license": {"id": "Apache-2.0"}}],
    }
    file = ROOT / "build" / "bundled.cdx.json"
    file.parent.mkdir(exist_ok=True)
    file.write_text(json.dumps({"bomFormat": "CycloneDX", "specVersion": "1.6", "components": [component]}))
    return str(file)


def provide_charts() -> bool:
    """Download the chart library if it is missing or outdated. Return whether it is in place, or print why not."""
    try:
        if not all((PAGE / name).exists() and _is_pinned(name, (PAGE / name).read_bytes()) for name in CHARTS_FILES):
            for name, content in _download_charts().items():
                (PAGE / name).write_bytes(content)
    except NotDownloaded as problem:
        print(f"{CHARTS_PACKAGE} is missing, so the web page will have no candles: {problem}", file=sys.stderr)
        return False
    return True


def _download_charts() -> dict[str, bytes]:
    """Return the verified files of the chart library by name. No code of the package runs. Raises NotDownloaded."""
    if (npm := shutil.which("npm")) is None:  # on Windows it is npm.cmd
        raise NotDownloaded("npm is not on the PATH")
    with tempfile.TemporaryDirectory() as scratch:
        retries = ["--fetch-retries=1", "--fetch-retry-mintimeout=1000", "--fetch-timeout=15000"]  # not minutes
        command = [npm, "pack", "--ignore-scripts", "--no-update-notifier", *retries, CHARTS_PACKAGE]
        done = subprocess.run(command, check=False, cwd=scratch, capture_output=True, text=True)
        if done.returncode:
            raise NotDownloaded(f"npm failed:\n{done.stderr}")
        [archive] = Path(scratch).glob("*.tgz")
        with tarfile.open(archive) as package:
            packed = {member.name: file.read() for member in package if (file := package.extractfile(member))}
    for name, (path, digest) in CHARTS_FILES.items():
        if not _is_pinned(name, packed.get(path, b"")):
            raise NotDownloaded(f"the package has no {path} with the SHA-256 hash {digest}")
    return {name: packed[path] for name, (path, _) in CHARTS_FILES.items()}


def _is_pinned(name: str, content: bytes) -> bool:
    return sha256(content).hexdigest() == CHARTS_FILES[name][1]


def notify(problem: NotCompiled) -> None:
    print(f"the matching engine will run interpreted, over 20 times slower: {problem}", file=sys.stderr)


def compile_in_place() -> bool:
    """Compile the modules if they are outdated, and return whether they were. Raises NotCompiled, CompilerFailed."""
    if os.environ.get("NO_MYPYC"):
        raise NotCompiled("NO_MYPYC is set")
    if os.name == "nt":
        raise NotCompiled("the engine is not compiled on Windows")
    form = _form()
    wanted = form.built_files(SOURCES)
    if all((SOURCES / name).exists() for name in wanted):
        return False
    _check_compiler()
    print("compiling the matching engine, which takes a few minutes...", flush=True)
    with tempfile.TemporaryDirectory() as scratch:
        command = [sys.executable, str(Path(__file__).resolve()), "--into", scratch, wanted[0].split("__mypyc")[0]]
        done = subprocess.run(command, check=False, cwd=ROOT, capture_output=True, text=True)
        if done.returncode:
            output = "\n".join((done.stdout + done.stderr).splitlines()[-20:])
            raise CompilerFailed(f"can't compile the matching engine; NO_MYPYC=1 skips this step:\n{output}")
        built = Path(scratch) / "lib" / "orderbook" / "book"
        for name in wanted:  # the library before those that load it
            staged = SOURCES / f"{name}.new"
            shutil.copyfile(built / name, staged)
            staged.replace(SOURCES / name)  # running processes keep the old file
    for old in SOURCES.rglob(f"*{SUFFIX}"):
        if old.relative_to(SOURCES).as_posix() not in wanted:
            old.unlink()
    return True


def _check_compiler() -> None:
    """Raise NotCompiled unless a C compiler can read Python's headers. On macOS, ``cc`` exists even without one."""
    compiler = shlex.split(os.environ.get("CC") or sysconfig.get_config_var("CC") or "cc")
    if shutil.which(compiler[0]) is None:
        raise NotCompiled(f"no C compiler: {compiler[0]} is not on the PATH")
    command = [*compiler, "-E", "-I", sysconfig.get_paths()["include"], "-"]
    done = subprocess.run(command, input="#include <Python.h>", check=False, capture_output=True, text=True)
    if done.returncode:
        raise NotCompiled(f"{compiler[0]} can't read Python's headers (Debian: python3-dev):\n{done.stderr}")


def _form() -> ModuleType:
    """Load ``_compiled`` outside of its package, where it would import the compiled modules."""
    spec = spec_from_file_location("orderbook_book_form", SOURCES / "_compiled.py")
    if spec is None or spec.loader is None:
        raise FileNotFoundError(f"{SOURCES} has no _compiled.py")
    module = module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


def _compile(scratch: str, library: str) -> None:
    """Run mypyc and the C compiler. Both may exit, so this needs a separate process."""
    from mypyc.build import mypycify
    from setuptools import Distribution  # type: ignore[import-untyped, unused-ignore]
    from setuptools.command.build_ext import build_ext  # type: ignore[import-untyped, unused-ignore]

    form = _form()
    paths = [str((SOURCES / form.file_of(name)).relative_to(ROOT)) for name in form.COMPILED]
    # Errors in other modules are ignored, because pip's isolated build doesn't have the packages that they import.
    options = ["--config-file", "pyproject.toml", "--follow-imports=silent", "--cache-dir", f"{scratch}/cache"]
    extensions = mypycify(
        [*options, *paths],
        opt_level=os.environ.get("MYPYC_OPT_LEVEL", "3"),
        debug_level="0",
        group_name=f"orderbook.book.{library}",
        target_dir=f"{scratch}/c",
    )
    for extension in extensions:
        extension.extra_compile_args = [*extension.extra_compile_args, *C_OPTIONS]
    command = build_ext(Distribution({"name": "orderbook-book", "ext_modules": extensions}))
    command.build_lib = f"{scratch}/lib"
    command.build_temp = f"{scratch}/objects"
    command.ensure_finalized()
    command.run()


def main(arguments: list[str]) -> int:
    if arguments[:1] == ["--into"]:
        _compile(*arguments[1:])
        return 0
    if arguments not in ([], ["--require"], ["--charts"]):
        print(__doc__, file=sys.stderr)
        return 2
    if not provide_charts() and arguments:
        return 1
    if arguments == ["--charts"]:
        return 0
    try:
        print("the matching engine is compiled" if compile_in_place() else "the matching engine is up to date")
    except NotCompiled as problem:
        notify(problem)
        return 1 if arguments else 0
    except CompilerFailed as problem:
        print(problem, file=sys.stderr)
        return 1
    return 0


if __name__ == "__main__":
    sys.exit(main(sys.argv[1:]))
