"""Requests that are executed exactly once.

state              the sessions that a group stores    idempotency_keys  repeatable requests without a session
client             the client's half of a session      envelope          the format of a log entry
errors             the errors of a request
"""
