"""A naive model of the whole order book, written from docs/reference/matching.md and docs/reference/transfers.md.

It imports nothing of the engine. It keeps all orders in one list, and computes with integers and fractions of any size.
A command is the name of its class and its fields. An event is a list of its fields, with words instead of codes.

The model omits values of a wrong type (see tests/slow/fuzz), the messages of rejections, and the bounds on expiries,
timers, search steps and the stops of a pair (see tests/quick/book).
"""

from __future__ import annotations

from typing import Any

from support.book.model import administration, mailboxes, matching, trading, transfers
from support.book.model.state import Mailbox, Rejected, State, require, within

ROLES = {1: "observer", 2: "trader", 3: "admin", 4: "auditor", 5: "wallet", 6: "frontend", 7: "trader"}  # 7: a gateway
OF_TRADERS: dict[str, Any] = trading.COMMANDS | mailboxes.COMMANDS
COMMANDS: dict[str, Any] = OF_TRADERS | administration.COMMANDS | transfers.COMMANDS


class Model:
    """``matches`` and ``cancels`` are the bounds on the work of a batch."""

    def __init__(self, matches: int, cancels: int) -> None:
        self.state = State()
        self._matches, self._cancels = matches, cancels

    def apply(self, context: Any, commands: list[tuple[str, dict[str, Any]]]) -> list[list[Any]]:
        is_first = context.index != self.state.index
        state = self._begin(context)
        self._pass_time()
        if is_first:
            matching.continue_busy_pairs(state)
        state.matches = self._matches
        for state.offset, (name, fields) in enumerate(commands):
            mailboxes.post(state)
            state.busy = list(filter(state.is_busy, state.busy))
            try:
                require(name in COMMANDS, "malformed")
                roles = transfers.roles_of(name, bool(context.issued)) if name in transfers.COMMANDS else {"admin"}
                require(name in OF_TRADERS or state.role in roles, "not_permitted")
                result = COMMANDS[name](state, **fields)
                if name == "Deliver" and fields["command"]:
                    self._run_delivered(result, fields["request"], fields["label"], *fields["command"])
            except Rejected as rejection:
                self._reject(name, fields, rejection)
        if not state.matches:
            state.count_matches()
        mailboxes.post(state)
        return state.events

    def _run_delivered(self, mailbox: Mailbox, request: str, label: str, name: str, fields: dict[str, Any]) -> None:
        state = self.state
        sender, start, named = (state.principal, state.role), len(state.events), None
        state.principal, state.role, state.label = mailbox.trader, "trader", label
        try:
            require(name in mailboxes.ANSWERS, "malformed")
            COMMANDS[name](state, **fields)
            causes = mailboxes.ANSWERS[name]
            if name == "ReportOrder":
                state.count_without_debt(mailbox.trader)
        except Rejected as rejection:
            self._reject(name, fields, rejection)
            causes = ("rejected",)
            named = trading.known_order(state, fields["id"], "") if name in ("CancelOrder", "AmendOrder") else None
        state.label = ""
        answer = next(event for event in state.events[start:] if mailboxes.cause_of(event) in causes)
        order = (named.id, named.status, named.filled) if named else (0, None, 0)
        mailboxes.post(state, mailbox, answer, text=request, order=order)
        state.principal, state.role = sender

    def tick(self, context: Any) -> list[list[Any]]:
        state = self._begin(context)
        self._pass_time()
        state.cancels = min(state.cancels, 2048)
        matching.continue_mass_cancels(state)
        matching.continue_busy_pairs(state)
        mailboxes.post(state)
        return state.events

    def session_closed(self, context: Any) -> list[list[Any]]:
        matching.cancel_session(self._begin(context), context.session)
        mailboxes.detach(self.state)
        mailboxes.post(self.state)
        return self.state.events

    def counters(self) -> tuple[int, int]:
        state = self.state
        return state.next_id - 1, max([state.trade_floor, *(pair.last_trade_id for pair in state.pairs.values())])

    def taken_over(self, context: Any, counters: tuple[int, ...], predecessors: int) -> list[list[Any]]:
        state = self._begin(context)
        last_id, floor = (max(each) for each in zip(self.counters(), counters or (0, 0), strict=True))
        state.next_id, state.trade_floor = last_id + 10**11 * predecessors + 1, floor + 10**11 * predecessors
        state.awaits_resume = state.has_accounts
        for mailbox in state.mailboxes.values():
            mailbox.was_taken_over = True
        state.emit("taken_over", predecessors, state.next_id, state.trade_floor + 1, state.awaits_resume)
        return state.events

    def next_deadline(self) -> int | None:
        state = self.state
        can_continue = any(state.is_busy(pair) and state.can_match(pair) for pair in state.busy)
        if can_continue or state.closing_pairs or state.closing_sessions or state.scans:
            return state.now
        return min((order.expires for order in state.orders if order.expires), default=None)

    def _begin(self, context: Any) -> State:
        state = self.state
        state.earlier_events = state.earlier_events + len(state.events) if context.index == state.index else 0
        state.index, state.now, state.elapsed = context.index, context.now_ms, context.elapsed_ms
        state.principal, state.role, state.session = context.principal, ROLES[context.role], context.session
        state.is_gateway = context.role == 7
        state.room, state.matches, state.cancels = context.machine_bytes, min(self._matches, 2048), self._cancels
        state.offset, state.events, state.takers, state.posted = -1, [], [], 0
        return state

    def _pass_time(self) -> None:
        state = self.state
        due = [order for order in state.orders if order.expires and order.expires <= state.now]
        for order in sorted(due, key=lambda order: order.expires):
            if not order.is_finished:
                matching.end(state, order, None)
        state.pass_windows()
        state.reserved = {order: end for order, end in state.reserved.items() if end > state.elapsed}
        for _, trader in sorted((end, trader) for trader, end in state.timers.items() if end <= state.elapsed):
            del state.timers[trader]
            matching.cancel_trader(state, trader, None, "timer")

    def _reject(self, name: str, fields: dict[str, Any], rejection: Rejected) -> None:
        state = self.state
        fields = fields.get("order") or fields.get("spec") or fields
        id, pair, trader = fields.get("id"), fields.get("pair") or "", fields.get("trader", "")
        pair = "" if name in ("AmendOrder", "CancelOrder") else pair
        acts_for_trader = state.role == "admin" and name in OF_TRADERS and 1 <= len(trader) <= 256
        if "pair_busy" not in rejection.args:
            state.count_without_debt(trader if acts_for_trader else state.principal)
        is_of_payer = name == "RequestWithdrawal" and "not_permitted" not in rejection.args and 1 <= len(trader) <= 256
        state.emit(
            "rejected",
            id if isinstance(id, int) and within(id) else 0,
            _AnyOf(rejection.args),
            trader if acts_for_trader or is_of_payer else state.principal,
            pair if administration.PAIR.fullmatch(pair) else "",
            state.now,
            rejection.first.id if isinstance(rejection, trading.Duplicate) else 0,
        )
        if isinstance(rejection, trading.Duplicate) and state.is_stored(rejection.first):
            matching.report(state, rejection.first, "duplicate")


class _AnyOf(tuple[str, ...]):
    """Equals each of its items."""

    __slots__ = ()
    __eq__ = tuple.__contains__
    __hash__ = tuple.__hash__
