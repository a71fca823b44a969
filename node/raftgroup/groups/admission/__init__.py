"""Which requests enter the log, and in which order.

The order of entries is fixed once they are in the log, so fairness and overload are decided here. Read ``proposals``
first: it follows a request from its arrival to its answer.
"""
