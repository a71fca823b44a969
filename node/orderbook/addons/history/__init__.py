"""The history of a group in a SQL database: trades, orders and candles. docs/history.md describes its use.

    group, archive ──► source ──► writer ──► database ──► reader ──► node ──► client

============  ===================================================================================
``records``   how events become trades, orders and candles; no I/O
``database``  the tables, and all that differs between SQLite and PostgreSQL
``writer``    the transactions that write each entry exactly once
``reader``    the answers to queries
``source``    the events of whole entries, from the feed of an ``AsyncClient`` or from the archive
``follower``  connects source and writer: retries, and new incarnations
``process``   runs these parts, and serves the queries of nodes, probes and metrics
============  ===================================================================================

``orderbook.protocol`` has what nodes share with it: ``history_queries`` and ``candles``.
``orderbook.server.api.history`` is the node's side.
"""
