"""The API that a node offers to clients.

Read ``application`` first. It passes a request through the checks of ``http`` to a handler in ``routes``, or to a
WebSocket in ``streams``.
"""
