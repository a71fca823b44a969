"""How numbers and paths of all commands are parsed."""

from pathlib import Path
from typing import Annotated

import pytest
import typer
from typer.testing import CliRunner

from orderbook.cli.framework.program import with_strict_values


def command(
    count: Annotated[int | None, typer.Option(min=1, max=20)] = None,
    seconds: Annotated[float, typer.Option(min=0)] = 1.5,
    data: Annotated[Path, typer.Option()] = Path("here"),
) -> None:
    typer.echo(f"{count!r} {seconds!r} {data}")


def output_of(*options: str) -> tuple[int, str]:
    application = typer.Typer()
    application.command()(with_strict_values(command))
    result = CliRunner().invoke(application, options, env={"HOME": "/home/me"})
    return result.exit_code, " ".join(result.output.replace("│", " ").split())


@pytest.mark.parametrize(
    ("options", "shown"),
    [
        ((), "None 1.5 here"),
        (("--count", "20", "--seconds", "0"), "20 0.0 here"),
        (("--seconds", "1e-3", "--data=~/data"), "None 0.001 /home/me/data"),
    ],
)
def test_valid_values(options: tuple[str, ...], shown: str) -> None:
    assert output_of(*options) == (0, shown)


@pytest.mark.parametrize(
    ("option", "value", "problem"),
    [
        ("--count", "1_0", "expected a whole number without a sign, not '1_0'"),
        ("--count", " 5", "expected a whole number"),
        ("--count", "5.0", "expected a whole number"),
        ("--count", "\u0663", "expected a whole number"),
        ("--count", "21", "1 to 20 is allowed, not 21"),
        ("--seconds", "-1", "0 or more is allowed, not -1"),
        ("--seconds", "nan", "expected a decimal number"),
        ("--seconds", "1_0", "expected a decimal number"),
        ("--data", "", "expected a path, not an empty text"),
    ],
)
def test_ambiguous_values_are_rejected(option: str, value: str, problem: str) -> None:
    code, output = output_of(option, value)
    assert (code, f"Invalid value for '{option}': {problem}" in output) == (2, True), output
