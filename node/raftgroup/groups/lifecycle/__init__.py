"""How a data directory becomes a member, and how it stops being one: bootstrap, restore, removal and recovery.

Read ``lifecycle`` first.
"""
