"""What the book shows without changing: the answers to queries, and the events that a trader may see.

Read ``queries`` first. The classes of the queries and of their results are in ``messages``.
"""

from orderbook.book import _compiled  # noqa: F401 - selects the form before a module of this folder is loaded
