"""The statement of a trader and the report of the venue: the answers of the API, and their form as CSV.

People read these documents, so their amounts are decimals, unlike those of the other routes.
"""

from __future__ import annotations

import csv
import io
import re
from collections.abc import Iterable, Iterator
from decimal import Decimal
from typing import Annotated, Any, Literal

from pydantic import Field, PlainSerializer

from orderbook.protocol import fields as f

Money = Annotated[
    Decimal, Field(strict=False), PlainSerializer(lambda amount: f"{amount:f}", return_type=str, when_used="json")
]
NoteCode = Literal[
    "open", "behind", "began_late", "gap", "incomplete", "derived", "mismatch", "takeover", "clock", "expired", "empty"
]

# In many countries, spreadsheets split lines at semicolons, and then ignore the quotes around a cell.
_FORMULA = re.compile(r'(^|[;\t\r\n])(?=[\s"]*[-+=@\uff0d\uff0b\uff1d\uff20])')


class Note(f.Document):
    """A reason why the figures are not final, not complete, or not checked."""

    code: f.Extensible[NoteCode]
    message: str


class AssetTotals(f.Document):
    """A balance, free and held together. `opening` plus the five signed changes is `closing`."""

    asset: str
    opening: Money
    deposits: Money
    withdrawals: Annotated[Money, Field(description="those that were settled")]
    moves: Money
    trades: Annotated[Money, Field(description="before fees")]
    fees: Annotated[Money, Field(description="negative if paid; the fee account receives them")]
    closing: Money
    withdrawing: Annotated[Money | None, Field(description="the part of `closing` in open requests; null after a gap")]
    in_group: Annotated[Money | None, Field(description="the balance in the group at `index`; null if not compared")]
    difference: Annotated[Money | None, Field(description="`in_group` minus the sum of the history at `index`")]


class PairTotals(f.Document):
    """The trades of a pair. `quantity` and `base_fees` are in its base asset, the others in its quote asset."""

    pair: str
    trades: int
    quantity: Money
    value: Money
    base_fees: Money
    quote_fees: Money


class Line(f.Document):
    """A change of a balance by `amount` plus `fee`. A trade has a line for each of its assets."""

    type: f.Extensible[Literal["deposit", "withdrawal_held", "withdrawal_voided", "withdrawal", "move", "buy", "sell"]]
    time: Annotated[str, Field(description="log time in the zone, as ISO 8601 with its offset")]
    sequence: f.Sequence
    asset: str
    amount: Money
    fee: Money = Decimal(0)
    withdrawing: Annotated[Money, Field(description="the change of the amount in open requests")] = Decimal(0)
    pair: str = ""
    price: Money | None = None
    reference: Annotated[str, Field(description="that of the transfer, or the id of the trade")]
    detail: Annotated[str, Field(description="the reason of the transfer, or the id of the order")]


_STATEMENT_COLUMNS = (*(name for name in Line.model_fields if name != "detail"), "total", "detail")


class DiscountChange(f.Document):
    """The discount on the fees of the orders that a trader placed from this time on."""

    time: Annotated[str, Field(description="log time in the zone, as ISO 8601 with its offset")]
    maker_bps: f.MakerDiscount
    taker_bps: f.TakerDiscount

    def __str__(self) -> str:
        maker, taker = (Decimal(points) / 100 for points in (self.maker_bps, self.taker_bps))
        return f"from {self.time}: {maker}% off maker fees, {taker}% off taker fees"


class PeriodDocument(f.Document):
    index: Annotated[f.Index, Field(description="the log index at which history and group were compared")]
    time_ms: Annotated[int, Field(description="log time at that index")]
    gaps: int
    kept_from_ms: int
    incarnation: str
    day: str
    last_day: str
    zone: str
    start_ms: int
    end_ms: Annotated[int, Field(description="the first time after the period")]
    closing_index: Annotated[f.Index, Field(description="the closing balances are those after this log entry")]
    reconciled: Annotated[bool, Field(description="no gap affects the period, and no asset has a `difference`")]
    notes: list[Note]

    def heading(self) -> Iterator[tuple[str, str]]:
        """Yield the period, the result of the comparison and the notes, each with a name."""
        days = self.day if self.day == self.last_day else f"{self.day} to {self.last_day}"
        yield "period", f"{days} in {self.zone}, through log index {self.closing_index}"
        result = "reconciled" if self.reconciled else "NOT reconciled"
        yield "check", f"{result} with the group at log index {self.index} of incarnation {self.incarnation}"
        yield from (("note", note.message) for note in self.notes)


class Statement(PeriodDocument):
    """The balances of a trader in a period, and their changes, oldest first."""

    trader: str
    balances: list[AssetTotals]
    discounts: Annotated[
        list[DiscountChange], Field(description="the discount at the start of the period, if any, and its changes")
    ]
    lines: list[Line]
    more: bool

    def heading(self) -> Iterator[tuple[str, str]]:
        yield from super().heading()
        yield from (("discount", str(change)) for change in self.discounts)

    def next_page(self, before: tuple[int, int] | None = None) -> dict[str, str]:
        """Return the parameters for the next lines. Pass the ``before`` of this page, since today's end moves."""
        since, end = (
            "{},{}".format(*each) for each in (self.lines[-1].sequence, before or (self.closing_index + 1, 0))
        )
        return {"day": self.day, "last_day": self.last_day, "since": since, "before": end}

    def csv(self, *, only_lines: bool = False, before: tuple[int, int] | None = None) -> str:
        """Return one table: heading, balances and lines. If there are more, a last row has ``next_page``.

        The balances have their own column, so that the sum of ``amount`` or ``fee`` is that of the lines.
        """
        rows: list[dict[str, Any]] = []
        if not only_lines:
            rows.append({name: name for name in _STATEMENT_COLUMNS})
            rows += [{"type": name, "detail": text} for name, text in (("trader", self.trader), *self.heading())]
            for asset, figure, amount in _figures(self.balances):
                rows.append({"type": f"balance_{figure}", "asset": asset, "total": amount})
        rows += [dict(line) | {"sequence": "{}:{}".format(*line.sequence)} for line in self.lines]
        if self.more:
            rows.append({"type": "more", "detail": "&".join(map("=".join, self.next_page(before).items()))})
        return _csv(map(row.get, _STATEMENT_COLUMNS) for row in rows)


class Report(PeriodDocument):
    """The volume and the fees of a period, the supply of each asset, and the balances of the fee account."""

    pairs: list[PairTotals]
    supply: list[AssetTotals]
    fee_account: list[AssetTotals]

    def csv(self) -> str:
        """Return one table with a row for each figure."""
        rows: list[Iterable[Any]] = [("section", "name", "figure", "value")]
        rows += [("report", "", *each) for each in self.heading()]
        for section in "pairs", "supply", "fee_account":
            rows += [(section, *each) for each in _figures(getattr(self, section))]
        return _csv(rows)


def safe_cell(text: str) -> str:
    """Put an apostrophe before text that a spreadsheet would run as a formula."""
    return _FORMULA.sub(r"\1'", text)


def _figures(rows: Iterable[AssetTotals | PairTotals]) -> Iterator[tuple[str, str, Any]]:
    for (_, name), *figures in map(list, rows):
        yield from ((name, *figure) for figure in figures)


def _csv(rows: Iterable[Iterable[Any]]) -> str:
    def written(cell: Any) -> Any:
        return f"{cell:f}" if isinstance(cell, Decimal) else safe_cell(cell) if isinstance(cell, str) else cell

    text = io.StringIO()
    csv.writer(text).writerows(map(written, row) for row in rows)
    return text.getvalue()
