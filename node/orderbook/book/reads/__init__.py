"""What the book shows without changing: the answers to queries, and the events that a trader may see.

Read ``queries`` first.
"""
