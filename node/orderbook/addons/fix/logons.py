"""Which Logons a gateway admits. This module has no I/O.

After ``GUESSES`` wrong passwords for a session from one network, further ones are not checked until the window ends.
Other networks and other sessions are not affected, so a guesser cannot lock out a trader from elsewhere.
"""

from __future__ import annotations

from collections import Counter

from orderbook.addons.fix.codec import Message
from orderbook.addons.fix.tags import Tag
from orderbook.addons.gateway.keys import FixKey, Keys
from raftgroup.lowlevel.network import network_of

GUESSES = 10
WINDOW_MS = 10_000


class Logons:
    def __init__(self) -> None:
        self._window = 0
        self._guesses: Counter[tuple[str, str]] = Counter()  # by session and network

    def check(self, logon: Message, keys: Keys, address: str, now_ms: int) -> FixKey | str:
        """Return the key of a Logon from an IP address, or the reason to refuse it."""
        if not isinstance(key := keys.named(logon[Tag.SENDER_COMP_ID]), FixKey):
            return "unknown_comp_id"
        if not key.allows(address):
            return "address_not_allowed"
        if self._window != now_ms // WINDOW_MS:
            self._window, self._guesses = now_ms // WINDOW_MS, Counter()
        guesser = key.comp_id, network_of(address)
        if self._guesses[guesser] >= GUESSES:
            return "too_many_guesses"
        if not key.has_password(logon.get(Tag.PASSWORD, "")):
            self._guesses[guesser] += 1
            return "wrong_password"
        return "key_expired" if key.has_expired(now_ms) else key
