"""Fairness between principals: how much each may hold of a limited resource, and whose work is next."""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from heapq import heapify, heappop, heappush
from itertools import count
from math import inf
from typing import Generic, TypeVar

from raftgroup.shares import exceeds_share

T = TypeVar("T")
MOST_REMEMBERED = 1024  # accounts of principals without waiting work


class Account(Generic[T]):
    """The waiting work of a principal, and the seconds that it has ``used``.

    ``pace`` and ``ahead`` are maintained by the caller.
    """

    __slots__ = ("ahead", "items", "pace", "used")

    def __init__(self, used: float, pace: float) -> None:
        self.items: deque[T] = deque()
        self.used = used
        self.pace = pace
        self.ahead = 0.0


class FairQueue(Generic[T]):
    """Serves the principal that has used the least time.

    A principal is charged for the duration of its work. So one that sends little waits for one or two items of others,
    even if they have a long queue. A principal that was idle starts at the level of the one that was served last. It
    gets no credit for the time before. This is start-time fair queueing (Goyal, Vin and Cheng, 1996).

    After each ``take``, call ``charge`` with the expected duration. When the real one is known, add the difference to
    ``used``.
    """

    def __init__(self, pace: float = 0.0) -> None:
        self._pace = pace  # for new principals
        self._accounts: dict[str, Account[T]] = {}
        self._order: list[tuple[float, int, Account[T]]] = []  # a heap of the accounts with waiting work
        self._turn = count()  # sorts accounts with equal times
        self._reached = 0.0  # what the principal that was served last had used

    def __bool__(self) -> bool:
        return bool(self._order)

    def put(self, principal: str, item: T) -> None:
        account = self._accounts.get(principal)
        if account is None:
            account = self._open(principal)
        account.items.append(item)
        if len(account.items) == 1:
            self._line_up(account)

    def next(self) -> Account[T]:
        """Return the account that is served next. Raises IndexError if the queue is empty."""
        return self._order[0][2]

    def has_account_below(self, ahead: float) -> bool:
        """Return whether an account with waiting work has less than ``ahead`` in progress."""
        for _, _, account in self._order:  # noqa: SIM110 - a generator is slow, and this runs for each entry
            if account.ahead < ahead:
                return True
        return False

    def take(self, ahead: float = inf) -> tuple[Account[T], T]:
        """Remove the next item and return it with its account. Skip accounts with ``ahead`` or more in progress.

        There must be such an item.
        """
        order = self._order
        place = heappop(order)
        if place[2].ahead >= ahead:
            skipped = []
            while place[2].ahead >= ahead:
                skipped.append(place)
                place = heappop(order)
            for each in skipped:
                heappush(order, each)
        used, _, account = place
        if used > self._reached:
            self._reached = used
        return account, account.items.popleft()

    def charge(self, account: Account[T], seconds: float) -> None:
        """Charge for the item that was taken last. Must follow ``take`` immediately."""
        account.used += seconds
        if account.items:
            self._line_up(account)

    def drop(self, is_over: Callable[[T], bool]) -> list[T]:
        """Remove and return the oldest items of each principal, up to the first for which ``is_over`` is false."""
        dropped: list[T] = []
        for _, _, account in self._order:
            while account.items and is_over(account.items[0]):
                dropped.append(account.items.popleft())
        if dropped:
            self._order = [place for place in self._order if place[2].items]
            heapify(self._order)
        return dropped

    def _line_up(self, account: Account[T]) -> None:
        if account.used < self._reached:
            account.used = self._reached
        heappush(self._order, (account.used, next(self._turn), account))

    def _open(self, principal: str) -> Account[T]:
        if len(self._accounts) >= MOST_REMEMBERED + len(self._order):
            self._accounts = {name: account for name, account in self._accounts.items() if account.items}
        account = self._accounts[principal] = Account(self._reached, self._pace)
        return account


class Budgets:
    """Divides ``total`` between the principals by the rule of ``shares``."""

    def __init__(self, total: int) -> None:
        self.held = 0  # by all principals
        self._total = total
        self._held: dict[str, int] = {}

    def take(self, principal: str, amount: int, is_exempt: bool = False) -> bool:
        """Let a principal hold ``amount`` more. Return False and change nothing if this exceeds its budget.

        An exempt amount only has to fit into the total.
        """
        held, used = self._held.get(principal, 0) + amount, self.held + amount
        if used > self._total or (not is_exempt and exceeds_share(held - 1, used - 1, self._total)):
            return False
        self.held = used
        self._held[principal] = held
        return True

    def give_back(self, principal: str, amount: int) -> None:
        self.held -= amount
        left = self._held.pop(principal) - amount
        if left:
            self._held[principal] = left
