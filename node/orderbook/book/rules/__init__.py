"""The rules of the exchange: how each command is checked, and how it changes the state.

Read ``trading`` first. It runs a batch, and leads an order through ``order_reader``, ``order_checks`` and ``execution``
to ``matching``.
"""

from orderbook.book import _compiled  # noqa: F401 - selects the form before a module of this folder is loaded
