"""What a member does only while it is the leader: it builds the entries, and proposes those of the group itself.

Read ``leadership`` first.
"""
