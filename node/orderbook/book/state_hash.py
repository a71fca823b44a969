"""The state hash: a sum of one number for each object in the book, so that it can be updated incrementally.

The values of an object are reduced modulo two 31-bit primes, which together distinguish all integers below 2^61. They
are combined linearly and then squared twice. Without the squares, swapping the prices of two orders would not change
the sum. All intermediate values fit into 63 bits, so the compiled and the interpreted form compute the same result.

The hash detects divergence caused by bugs or faulty memory. It does not resist deliberate collisions.
"""

from __future__ import annotations

from typing import Final

from mypy_extensions import i64

from orderbook.book.constants import NEVER

HASH_MASK: Final = 4611686018427387903  # 2^62 - 1
_P: Final = 2147483647  # 2^31 - 1
_Q: Final = 2147483629  # 2^31 - 19


def finish(p: i64, q: i64) -> i64:
    """Combine both residues into one number, 0 .. 2^62 - 1."""
    p = (p * p + 1181783497) % _P
    p = (p * p + 922337203) % _P
    q = (q * q + 2012345689) % _Q
    q = (q * q + 741103597) % _Q
    return (p << 31) | q


def mix_order(
    number: i64, price: i64, open: i64, total: i64, arrival: i64, expiry: i64, session: i64, rest: i64
) -> i64:
    """Hash a resting order. ``rest`` is the hash of its pair, trader, side and terms.

    Factors are below 2^28 and the other operands below 2^31, so the sum of seven products is below 2^62.
    """
    p = number % _P * 268435399 + session % _P * 49979687 + (rest >> 31)
    q = number % _Q * 198491317 + session % _Q * 104395301 + (rest & _P)
    if expiry == NEVER and (price | open | total | arrival) >> 31 == 0:  # the same result, with ten divisions less
        p += _weigh_p(price, open, total, arrival, NEVER % _P)
        q += _weigh_q(price, open, total, arrival, NEVER % _Q)
    else:
        p += _weigh_p(price % _P, open % _P, total % _P, arrival % _P, expiry % _P)
        q += _weigh_q(price % _Q, open % _Q, total % _Q, arrival % _Q, expiry % _Q)
    return finish(p % _P, q % _Q)


def _weigh_p(price: i64, open: i64, total: i64, arrival: i64, expiry: i64) -> i64:
    return price * 179424673 + open * 86028121 + total * 217645177 + arrival * 141650939 + expiry * 256203161


def _weigh_q(price: i64, open: i64, total: i64, arrival: i64, expiry: i64) -> i64:
    return price * 236887691 + open * 122949823 + total * 67867967 + arrival * 32452843 + expiry * 160481183


def stir(mixed: i64, value: i64) -> i64:
    """Extend a hash by a value below 2^62. This is weaker than ``mix_integers``, but needs no division."""
    mixed ^= value
    return ((mixed >> 31) * (mixed & _P) + mixed) & HASH_MASK


def mix_chain(chain: i64, first: i64, second: i64, third: i64, fourth: i64) -> i64:
    """Extend the hash of a sequence, such as the fills of a pair, by four values."""
    p = (
        (chain >> 31) * 268435399
        + first % _P * 179424673
        + second % _P * 86028121
        + third % _P * 217645177
        + fourth % _P * 141650939
        + 1
    ) % _P
    q = (
        (chain & _P) * 198491317
        + first % _Q * 236887691
        + second % _Q * 122949823
        + third % _Q * 67867967
        + fourth % _Q * 32452843
        + 1
    ) % _Q
    return finish(p, q)


def mix_integers(values: list[int]) -> i64:
    """Hash a short list of integers, each 0 .. 2^62 - 1."""
    p: i64 = 1
    q: i64 = 1
    for value in values:
        number: i64 = value
        p = (p * 268435399 + number % _P + 1) % _P
        q = (q * 198491317 + number % _Q + 1) % _Q
    return finish(p, q)


def mix_text(text: str, seed: int) -> i64:
    """Hash a name. ``seed`` distinguishes a pair from a trader with the same name."""
    return mix_integers([seed, *text.encode("utf-8", "surrogatepass")])
