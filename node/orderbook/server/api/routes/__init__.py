"""The handlers of /v1, with one module for each subject.

A handler declares its route with ``@route``, and ``table`` collects the routes. Read ``orders`` first.
"""
