"""The benchmarks of encoded batches and of ``execute_many`` send the same commands."""

from orderbook.bench.order_flow import OrderFlow
from support.benchmarks.throughput import command_of


def test_a_command_as_an_object_has_the_encoding_of_its_row() -> None:
    rows = OrderFlow(1).batch(500)
    assert [command_of(row).encoded() for row in rows] == rows
