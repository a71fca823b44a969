"""How a client reaches a group: the order stream, HTTP and the feeds, each with retries at other nodes.

Read ``remote`` first. It chooses the connection for each command and query.
"""
