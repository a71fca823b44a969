"""What enters and leaves the book: commands, events and their encoding in the log, and queries with their results.

Clients use these modules too, so they import nothing of the book's state or rules. Read ``commands`` first, and then
``events``.
"""
