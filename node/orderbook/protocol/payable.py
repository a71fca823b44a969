"""The rule for paying out a withdrawal, and the JSON of the answers that contain it. See docs/venue/money.md."""

from __future__ import annotations

from typing import Any

from orderbook.book.messages.queries import TransferState, WithdrawalView


def is_payable(withdrawal: WithdrawalView, safe_index: int) -> bool:
    """Return whether a wallet may pay out an open request.

    Read ``GroupMember.safe_index`` directly after the query, so that both belong to the same incarnation.
    """
    index, _ = withdrawal.sequence
    return not (withdrawal.awaits_resume or withdrawal.frozen or withdrawal.halted) and index <= safe_index


def withdrawal_document(withdrawal: WithdrawalView, safe_index: int) -> dict[str, Any]:
    document = withdrawal._asdict()
    del document["awaits_resume"]
    return document | {"amount": str(withdrawal.amount), "payable": is_payable(withdrawal, safe_index)}


def transfer_document(transfer: TransferState | None, safe_index: int) -> dict[str, Any] | None:
    if transfer is None:
        return None
    withdrawal = None if transfer.withdrawal is None else withdrawal_document(transfer.withdrawal, safe_index)
    return transfer._asdict() | {"withdrawal": withdrawal}
