"""The example notebook runs, and pandas and polars read the tables of an exchange."""

from __future__ import annotations

import re
from decimal import Decimal

import nbformat
import pandas
import polars
import pytest
from nbclient import NotebookClient

from orderbook import Exchange
from support.paths import ROOT

PAIR = "ETH/USDC"


def numbers(notebook: nbformat.NotebookNode) -> list[str]:
    outputs = (output for cell in notebook.cells for output in cell.get("outputs", ()))
    return [
        number
        for output in outputs
        for number in re.findall(r"\d+\.\d\d+", output.get("data", {}).get("text/plain", ""))
    ]


def test_the_notebook_draws_a_book_and_two_plots_and_is_stored_with_its_results() -> None:
    stored, notebook = (nbformat.read(ROOT / "examples/backtest.ipynb", as_version=4) for _ in "12")
    NotebookClient(notebook, timeout=200, resources={"metadata": {"path": ROOT / "examples"}}).execute()
    shown = [output.get("data", {}) for cell in notebook.cells for output in cell.get("outputs", ())]
    assert sum("image/png" in data for data in shown) == 2
    assert "linear-gradient" in shown[0]["text/html"]
    assert numbers(stored) == numbers(notebook), "run all cells of the notebook, and save it"


@pytest.mark.parametrize("table", [pandas.DataFrame, polars.DataFrame])
def test_tables_have_decimals_and_names(table: type) -> None:
    exchange = Exchange(accounts=True, trader="me")
    exchange.deposit("me", 10, "ETH")
    exchange.deposit("me", 10_000, "USDC")
    exchange.place("ask", PAIR, "1.5", "3005.25")
    exchange.place("bid", PAIR, "0.5", "market", worst_price="3100")
    for rows, price, side in (
        (exchange.trades(PAIR), "price", "taker_side"),
        (exchange.recent_fills(), "price", "taker_side"),
        (exchange.past_orders()[::-1], "average_price", "side"),
        (exchange.finished_orders(), "average_price", "side"),
    ):
        assert (table(rows)[price][0], table(rows)[side][0]) == (Decimal("3005.25"), "bid")
    assert table([exchange.profit_and_loss(PAIR)])["volume"][0] == Decimal("3005.25")
    assert table(exchange.candles(PAIR))["value"][0] == Decimal("1502.625")
    assert table(exchange.book(PAIR).asks)["quantity"][0] == Decimal(1)
