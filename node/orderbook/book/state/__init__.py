"""The data of the engine: pairs, orders, stops, balances and mailboxes, and the structures that index them.

These modules keep the data and its hash consistent. They don't decide whether a command is allowed; ``rules`` does.
Read ``book`` first: its class ``Book`` holds all the rest, including the ``batch`` that is being applied.
"""

from orderbook.book import _compiled  # noqa: F401 - selects the form before a module of this folder is loaded
