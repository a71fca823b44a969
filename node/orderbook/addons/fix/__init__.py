"""The FIX 4.4 gateway. It stores nothing: the group numbers and keeps the messages of each session in a mailbox.

Begin with the docstring of ``session``. Only the modules of the second part have I/O.

===============  =====================================================================
tags             the names of tags and message types
codec            bytes to messages, and bodies to bytes
fields           the table of accepted fields, its checks, and rejections
outbound         numbered messages from the mailbox or from reserved numbers; resends
session          one connection: Logon, inbound numbers, heartbeats, and commands
logons           passwords, and the limit for guessing them
orders, reports  order entry and drop copy: messages to commands, items to messages
market_messages  market data: requests, snapshots and changes
---------------  ---------------------------------------------------------------------
pairs            ticks and lots
market_data      the feed that all connections share
connection       a socket, its ``Session``, and its session of the group
service          the process: port, keys, metrics
===============  =====================================================================
"""
