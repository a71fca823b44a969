"""The loads of ``orderbook bench`` (read ``venue`` first) and of ``orderbook load-test`` (read ``paced_load``)."""
