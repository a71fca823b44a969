"""Simulated traders that keep a market alive.

``traders`` decides, without I/O, and ``run`` is the client. ``own_clients`` lets each trader act in its own name.
``past`` makes the candles before the start of a sandbox.
"""
