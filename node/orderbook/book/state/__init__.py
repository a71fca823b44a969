"""The data of the engine: pairs, orders, stops, balances and mailboxes, and the structures that index them.

These modules keep the data and its hash consistent. They don't decide whether a command is allowed; ``rules`` does.
Read ``book`` first: its class ``Book`` holds all the rest.
"""
