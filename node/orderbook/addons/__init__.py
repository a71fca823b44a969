"""Processes beside a group. They reach it through ``orderbook.client``."""
