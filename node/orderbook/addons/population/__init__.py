"""Simulated traders that keep a market alive. ``traders`` decides, without I/O, and ``run`` is the client."""
