"""The client of a group. ``orderbook`` exports its public names, and docs/trading/python.md describes them.

=====================  ===============================================================================
trading, backend       the methods that all clients share; they convert decimals, and call a backend
transfers, traders     those of them for money, and for the accounts and lists of the whole venue
async_client           ``AsyncClient``, with the methods that concern nodes
blocking               ``Client``
pairs, records         decimals and ticks; the results
pair_settings          limits and fees as people write them
streams, errors        the iterators; the exceptions

remote                 the backend that is a group; ``orderbook.exchange`` has the other one
routes, http           commands and queries as requests; retries at other nodes
batches, order_stream  commands in a session; its WebSocket
mailboxes              the session and the reads of a gateway that owns mailboxes
feed, websockets       feeds that resume at other nodes; their WebSockets
addresses, credentials
=====================  ===============================================================================
"""
