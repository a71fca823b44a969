"""The state of the book as bytes, for a restart or another member.

Read ``chunks`` first. It writes and restores a snapshot, and describes the format.
"""

from orderbook.book import _compiled  # noqa: F401 - selects the form before a module of this folder is loaded
