"""The state hash: a sum of one number for each object in the book, so that it can be updated incrementally.

The values of an object are reduced modulo two 31-bit primes, which together distinguish all integers below 2^61. They
are combined linearly and then squared twice. Without the squares, swapping the prices of two orders would not change
the sum. All intermediate values fit into 63 bits, so the compiled and the interpreted form compute the same result.
Orders change most often, so from version 2 on they use the cheaper ``stir``.

The hash detects divergence caused by bugs or faulty memory. It does not resist deliberate collisions.
"""

from __future__ import annotations

from typing import Final

from mypy_extensions import i64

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
    """Hash an order of version 1. ``rest`` is the hash of its pair, trader, side and terms.

    Factors are below 2^28 and residues below 2^31, so the sum of seven products is below 2^62.
    """
    p = (
        number % _P * 268435399
        + price % _P * 179424673
        + open % _P * 86028121
        + total % _P * 217645177
        + arrival % _P * 141650939
        + expiry % _P * 256203161
        + session % _P * 49979687
        + (rest >> 31)
    ) % _P
    q = (
        number % _Q * 198491317
        + price % _Q * 236887691
        + open % _Q * 122949823
        + total % _Q * 67867967
        + arrival % _Q * 32452843
        + expiry % _Q * 160481183
        + session % _Q * 104395301
        + (rest & _P)
    ) % _Q
    return finish(p, q)


def stir(mixed: i64, value: i64) -> i64:
    """Extend a hash by a value below 2^62. Multiplying its halves makes it nonlinear without a division."""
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
