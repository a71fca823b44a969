"""Run the benchmarks in this process."""

from typer.testing import CliRunner, Result

from support.benchmarks.program import application


def run_benchmark(*arguments: str) -> Result:
    return CliRunner().invoke(application(), arguments)
