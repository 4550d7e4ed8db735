"""Loops that numba compiles. Each has a plain form beside it, which tests compare it with."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import numba

# Sums may be reordered for vector instructions. Infinities and NaN keep their meaning.
OPTIONS: dict[str, Any] = {"nogil": True, "error_model": "numpy", "fastmath": {"reassoc", "contract"}}


def compiled(function: Callable[..., Any]) -> Callable[..., Any]:
    """Compile a function on its first call, and keep the machine code for later processes if a folder is writable."""
    try:
        return numba.njit(cache=True, **OPTIONS)(function)
    except RuntimeError:  # numba has found no folder for its cache
        return numba.njit(**OPTIONS)(function)


def inlined(function: Callable[..., Any]) -> Callable[..., Any]:
    """A small function for compiled ones, whose loops stay vectorised when they call it."""
    return numba.njit(forceinline=True, **OPTIONS)(function)
