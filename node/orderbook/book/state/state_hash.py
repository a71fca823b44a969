"""The state hash: a sum of one number for each object in the book, so that it can be updated incrementally.

The values of an object are reduced modulo two 31-bit primes, which together distinguish all integers below 2^61. They
are combined linearly and then squared twice. Without the squares, swapping the prices of two orders would not change
the sum. All intermediate values fit into 63 bits, so the compiled and the interpreted form compute the same result.
Orders change most often, so they use the cheaper ``stir``.

The hash detects divergence caused by bugs or faulty memory. It does not resist deliberate collisions.
"""

from __future__ import annotations

from typing import Final

from mypy_extensions import i64

HASH_MASK: Final = 4611686018427387903  # 2^62 - 1
_P: Final = 2147483647  # 2^31 - 1
_Q: Final = 2147483629  # 2^31 - 19
# Arbitrary distinct factors below 2^28. Residues are below 2^31, so a sum of five products is below 2^62.
_P_CHAIN: Final = 268435399
_P_FIRST: Final = 179424673
_P_SECOND: Final = 86028121
_P_THIRD: Final = 217645177
_P_FOURTH: Final = 141650939
_Q_CHAIN: Final = 198491317
_Q_FIRST: Final = 236887691
_Q_SECOND: Final = 122949823
_Q_THIRD: Final = 67867967
_Q_FOURTH: Final = 32452843
# Arbitrary numbers that are added after each squaring, so that 0 and 1 do not map to themselves
_P_INNER: Final = 1181783497
_P_OUTER: Final = 922337203
_Q_INNER: Final = 2012345689
_Q_OUTER: Final = 741103597


def finish(p: i64, q: i64) -> i64:
    """Combine both residues into one number, 0 .. 2^62 - 1."""
    p = (p * p + _P_INNER) % _P
    p = (p * p + _P_OUTER) % _P
    q = (q * q + _Q_INNER) % _Q
    q = (q * q + _Q_OUTER) % _Q
    return (p << 31) | q


def stir(mixed: i64, value: i64) -> i64:
    """Extend a hash by a value below 2^62. Multiplying its halves makes it nonlinear without a division."""
    mixed ^= value
    return ((mixed >> 31) * (mixed & _P) + mixed) & HASH_MASK


def mix_chain(chain: i64, first: i64, second: i64, third: i64, fourth: i64) -> i64:
    """Extend the hash of a sequence, such as the fills of a pair, by four values."""
    p = (
        (chain >> 31) * _P_CHAIN
        + first % _P * _P_FIRST
        + second % _P * _P_SECOND
        + third % _P * _P_THIRD
        + fourth % _P * _P_FOURTH
        + 1
    ) % _P
    q = (
        (chain & _P) * _Q_CHAIN
        + first % _Q * _Q_FIRST
        + second % _Q * _Q_SECOND
        + third % _Q * _Q_THIRD
        + fourth % _Q * _Q_FOURTH
        + 1
    ) % _Q
    return finish(p, q)


def mix_integers(values: list[int]) -> i64:
    """Hash a short list of integers, each 0 .. 2^62 - 1."""
    p: i64 = 1
    q: i64 = 1
    for value in values:
        number: i64 = value
        p = (p * _P_CHAIN + number % _P + 1) % _P
        q = (q * _Q_CHAIN + number % _Q + 1) % _Q
    return finish(p, q)


def mix_text(text: str, seed: int) -> i64:
    """Hash a name. ``seed`` distinguishes a pair from a trader with the same name."""
    return mix_integers([seed, *text.encode("utf-8", "surrogatepass")])
