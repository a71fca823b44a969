"""What all routes share: authentication, the scheduling of requests, the decoding of JSON, and error responses.

Read ``calls`` first. It defines what a handler receives, and how the handler reaches the group.
"""
