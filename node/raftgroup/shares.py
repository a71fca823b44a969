"""The rule that divides a bound between principals, without a fixed limit for each.

The last quarter of the bound is for principals that use little: about a 4,096th of it, and at least two items. Any
other principal may hold as much as is still free outside of that quarter, which is the dynamic threshold of Choudhury
and Hahne (1998). So the largest are rejected first, and a single one gets 3/8.

With the threshold alone, each new principal could take half of the rest, and twenty would leave a millionth. With the
reserve, it takes about a thousand to use up a large bound.
"""


def exceeds_share(own: int, used: int, total: int) -> bool:
    """Return whether a principal that holds ``own`` may take no more. The caller checks that ``used`` < ``total``."""
    return own >= total - total // 4 - used and own >= total // 4096 + 2
