"""The commands of a venue's staff: accounts, money, reports, restrictions, tokens and API keys.

Read ``accounts`` first.
"""
