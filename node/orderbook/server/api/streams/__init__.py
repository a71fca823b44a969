"""The WebSockets of /v1: the order stream, through which clients send commands, and the feeds that they follow.

Read ``order_stream`` first.
"""
