"""The programs of the guides for library users and of examples/ run, and print the documented output."""

import os
import re
import shutil
import subprocess
import sys
from contextlib import ExitStack

import pytest

import raftgroup
from support.guides import blocks, read
from support.paths import ROOT
from support.ports import free_ports

PAGES = read("docs/start/library.md") + "".join(
    read(f"docs/library/{page}.md") for page in ("streams", "network", "collections")
)
FILES = {block.code.split()[1]: block for block in blocks(PAGES) if block.language == "python"}  # named in a comment
ENVIRONMENT = {"PYTHONPATH": str(ROOT / "node"), "PYTHONUNBUFFERED": "1"}
TUTORIAL = """waiting for matching engine group to come online...
matching engine online, leader: matcher-N
matcher subscribed to both trader order streams
submitting orders...
received order: alice ASK ETH/USDC@300000 qty=10
received order: alice ASK ETH/USDC@301000 qty=5
received order: bob BID ETH/USDC@299000 qty=8
received order: bob BID ETH/USDC@300500 qty=15
1 fills produced:
  Fill(bid=4, ask=1, ETH/USDC@300000, qty=10)
follower matcher-N sees 1 fills (consistent with leader)
orderbook example complete
"""


@pytest.fixture
def folder(tmp_path):
    """A directory with the files of the guide."""
    for name, block in FILES.items():
        (tmp_path / name).write_text(block.code)
    return tmp_path


def output_of(program, folder) -> str:
    command = [sys.executable, program]
    done = subprocess.run(command, cwd=folder, env=ENVIRONMENT, capture_output=True, text=True, timeout=60, check=False)
    assert done.returncode == 0 and "Traceback" not in done.stderr, done.stderr
    return done.stdout


@pytest.mark.parametrize(
    ("name", "output"),
    [
        ("counter.py", "alpha adds 5: 5\nbeta adds 10: 15\ngamma reads: 15\n"),
        ("tutorial.py", TUTORIAL),
        ("own_book.py", TUTORIAL),
    ],
    ids=["counter", "tutorial", "own_book"],
)
def test_an_example_prints_its_output(tmp_path, name, output):
    assert re.sub(r"matcher-\d", "matcher-N", output_of(ROOT / "examples" / name, tmp_path)) == output


@pytest.mark.parametrize("name", ["together.py", "quotes.py", "settings.py", "mails.py", "report.py"])
def test_a_program_of_the_guide_prints_its_output(folder, name):
    assert output_of(name, folder) == FILES[name].output


def test_the_program_in_the_docstring_continues_with_its_data(tmp_path):
    code = re.findall(r"^    (.*)$", raftgroup.__doc__, re.MULTILINE)
    (tmp_path / "program.py").write_text("\n".join(code))
    assert [output_of("program.py", tmp_path) for _ in range(2)] == ["5\n", "10\n"]


def test_the_store_of_the_guide_survives_the_restart_of_one_of_three_processes(folder):
    first = free_ports(3)
    program = folder / "member.py"
    program.write_text(re.sub(r"740(\d)", lambda match: str(first + int(match[1]) - 1), program.read_text()))
    last = survive_a_restart(folder, lambda name: [sys.executable, program, name], ENVIRONMENT, "colour")
    assert last == "blue\n"


@pytest.mark.skipif(not shutil.which("openssl"), reason="needs openssl")
def test_the_members_with_tls_survive_a_restart_on_the_python_of_the_system(folder):
    """Debian 12 has Python 3.11.2, whose TLS transports differ from those of later releases."""
    subprocess.run(["sh", "-ec", blocks(read("docs/library/network.md"))[0].code], cwd=folder, check=True)
    python = shutil.which("python{}.{}".format(*sys.version_info), path=os.defpath) or sys.executable
    first = free_ports(3)
    ports = {name: str(first + number) for number, name in enumerate(("one", "two", "three"))}
    addresses = [f"127.0.0.1:{port}" for port in ports.values()]
    packages = [path for path in sys.path if path.endswith("-packages")]
    environment = {**ENVIRONMENT, "PYTHONPATH": os.pathsep.join([ENVIRONMENT["PYTHONPATH"], *packages])}
    last = survive_a_restart(
        folder, lambda name: [python, "secure_member.py", name, ports[name], *addresses], environment, "colour green"
    )
    assert last == "was blue\n"


def survive_a_restart(folder, command_of, environment, last_line) -> str:
    """Write a value, kill a member, change the value, and return the restarted member's answer to ``last_line``."""

    def start(name):
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "text": True}
        process = subprocess.Popen(command_of(name), cwd=folder, env=environment, **pipes)
        stack.enter_context(process)
        stack.callback(process.kill)
        return process

    def answer(process, line):
        print(line, file=process.stdin, flush=True)
        return process.stdout.readline()

    with ExitStack() as stack:
        one, two, three = map(start, ("one", "two", "three"))
        assert [process.stdout.readline() for process in (one, two, three)] == ["online\n"] * 3
        assert answer(one, "colour red") == "was None\n"
        one.kill()
        one.wait()
        assert answer(two, "colour blue") == "was red\n"
        one = start("one")
        assert one.stdout.readline() == "online\n"
        return answer(one, last_line)
