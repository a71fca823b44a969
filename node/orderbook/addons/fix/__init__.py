"""The FIX 4.4 gateway. It stores nothing: the group numbers and keeps the messages of each session in a mailbox.

The session layer has no I/O, no clock and no randomness. Begin with the docstring of ``session``.

==========  ==========================================================================
codec       bytes to messages, and bodies to bytes
fields      the table of accepted fields, its checks, and rejections
outbound    numbered messages from the mailbox or from reserved numbers; resends
session     one connection: Logon, inbound numbers, heartbeats, and commands
==========  ==========================================================================
"""
