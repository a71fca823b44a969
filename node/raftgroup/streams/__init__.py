"""Streams: messages of any type between the members of a network."""
