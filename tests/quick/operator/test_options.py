"""Options of the operator. An invalid value is an error, because the operator could otherwise watch the wrong
namespaces."""

import shlex
import subprocess
import sys

import pytest
import typer
from typer.testing import CliRunner

from orderbook.cli.framework.program import with_strict_values
from orderbook_operator.__main__ import run


@pytest.mark.parametrize(
    ("listed", "options", "message"),
    [
        ("trading desk", [], "invalid namespace 'trading desk'; separate several with commas"),
        (",", [], "ORDERBOOK_OPERATOR_NAMESPACES contains no namespace"),
        ("", ["--namespace", ""], "invalid namespace ''"),
        ("", ["--port", "94_65"], "a whole number"),
        ("", ["--log", "loud"], "auto, human or json"),
        ("", ["--allow", '{"image": []}'], "--allow: image: Extra inputs are not permitted"),
    ],
)
def test_the_error_names_the_invalid_value(listed: str, options: list[str], message: str) -> None:
    application = typer.Typer()
    application.command()(with_strict_values(run))
    environment = {"ORDERBOOK_OPERATOR_NAMESPACES": listed}
    result = CliRunner().invoke(application, ["--image", "i", "--operator-namespace", "o", *options], env=environment)
    assert (result.exit_code, message in result.output) == (2, True), result.output


@pytest.mark.parametrize("program", ["orderbook_operator.__main__", "orderbook_operator.plugin"])
def test_without_the_extra_a_program_says_what_to_install(program: str) -> None:
    script = f"import sys; sys.modules.update(kopf=None, kubernetes=None); from {program} import main; main()"
    ended = subprocess.run([sys.executable, "-c", script, "--help"], capture_output=True, text=True, check=False)
    assert ended.returncode == 1 and "Traceback" not in ended.stderr
    assert f"run: {shlex.quote(sys.executable)} -m pip install 'orderbook-group[operator]'" in ended.stderr
