"""The history of a group in a SQL database: trades, orders, candles and transfers. See docs/platform/history.md.

    group, archive ──► source ──► writer ──► database ──► reader ──► node ──► client

===============  ================================================================================
``records``      how events become trades, orders, candles and transfers; no I/O
``volume``       how much of its volume a SQLite file may use; no I/O
``database``     the tables, and transactions in SQLite and PostgreSQL
``views``        the views in decimals for SQL users
``writer``       the transactions that write each entry exactly once
``reader``       the answers to queries
``totals``       running totals of trades and transfers, for any quarter of an hour
``reports``      statements and reports, and their comparison with the group
``scheduler``    shares the readers between clients
``archives``     finds the objects for an index, also at the URLs of earlier groups
``source``       the events of whole entries, from the feed of a node or from the archives
``follower``     connects source and writer: retries, and new incarnations
``process``      runs these parts, and serves the queries of nodes, probes and metrics
===============  ================================================================================

``orderbook.protocol`` has what nodes share with it: ``history_queries`` and ``candles``.
``orderbook.server.api.routes.history`` is the node's side.
"""
