"""The product of small matrices in compiled loops. It adds to its result, and BLAS would start threads of its own."""

import numpy as np

from everypoint.base.numerics.compiled import subroutine
from everypoint.base.numerics.vectors import WIDE_LANES, load_wide, store

ROWS = 6  # whose sums fit the registers of AVX2


@subroutine
def add_product(left: np.ndarray, right: np.ndarray, out: np.ndarray) -> None:
    """Add left [M, K] times right [K, N] to out [M, N]. Only ``left`` may be transposed; 16 must divide N."""
    last, width = len(left) - 1, right.shape[1]
    for first in range(0, len(left), ROWS):
        # The last rows repeat, and get the same sums several times.
        m0, m1, m2 = first, min(first + 1, last), min(first + 2, last)
        m3, m4, m5 = min(first + 3, last), min(first + 4, last), min(first + 5, last)
        for column in range(0, width, WIDE_LANES):
            at0, at1, at2 = m0 * width + column, m1 * width + column, m2 * width + column
            at3, at4, at5 = m3 * width + column, m4 * width + column, m5 * width + column
            a, b, c = load_wide(out, at0), load_wide(out, at1), load_wide(out, at2)
            d, e, f = load_wide(out, at3), load_wide(out, at4), load_wide(out, at5)
            for k in range(left.shape[1]):
                row = load_wide(right, k * width + column)
                a, b, c = a + left[m0, k] * row, b + left[m1, k] * row, c + left[m2, k] * row
                d, e, f = d + left[m3, k] * row, e + left[m4, k] * row, f + left[m5, k] * row
            for at, sums in ((at0, a), (at1, b), (at2, c), (at3, d), (at4, e), (at5, f)):
                store(out, at, sums)
