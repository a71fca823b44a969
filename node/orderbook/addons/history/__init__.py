"""The history of a group in a SQL database: trades, orders and candles. docs/history.md describes its use.

    group, archive ──► source ──► writer ──► database ──► reader ──► node ──► client

============  ===================================================================================
``candles``   intervals, and the figures of the trades in them; no I/O
``records``   how events become trades and orders; no I/O
``queries``   what a node can ask for; no I/O
``database``  the tables, and all that differs between SQLite and PostgreSQL
``writer``    the transactions that write each entry exactly once
``reader``    the answers to queries
``source``    the events of whole entries, from the feed or the archive
``follower``  connects source and writer: retries, and new incarnations
============  ===================================================================================

``server.history_process`` runs these parts, and ``server.api.history`` is the node's side.
"""
