"""The client of a group. ``orderbook`` exports its public names, and docs/trading/python.md describes them.

Read ``backend`` first: it follows an order from decimals to ticks and back. ``trading`` has the methods that all
clients share, ``async_client`` adds those that concern nodes, and ``transport`` has the connections to a group.
"""
