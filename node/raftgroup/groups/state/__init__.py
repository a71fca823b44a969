"""The state that all members compute from the log: clocks, sessions, settings and the user's state machine.

Read ``replicated`` first. It applies an entry, and ``apply_queue`` decides when.
"""
