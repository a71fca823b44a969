"""The roles of principals, which determine their permissions."""

from __future__ import annotations

from enum import IntEnum


class Role(IntEnum):
    """The roles are not ordered. Their numbers are stored in the log: never change or reuse one.

    The group rejects all requests of the roles that only read, and accepts its own administration only from ``ADMIN``.
    The state machine decides which commands a role may send, and which data is public.
    """

    OBSERVER = 1  # reads public data
    WRITER = 2  # sends commands in its own name
    ADMIN = 3
    AUDITOR = 4  # reads all data
    SERVICE = 5  # sends the commands that the state machine reserves for a trusted program
    REQUESTER = 6  # sends the commands with which a less trusted program requests work from a service
    PROXY = 7  # a program that sends commands in the name of any writer; see ``Request.proxy``

    @property
    def reads_everything(self) -> bool:
        return self is Role.ADMIN or self is Role.AUDITOR


READ_ONLY = frozenset({Role.OBSERVER, Role.AUDITOR})
