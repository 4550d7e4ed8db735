"""Nested named tuples of arrays that have one row per point, such as the state of a tracker."""

from collections.abc import Callable, Iterator
from typing import Any, cast

import numpy as np


def map_arrays[Tree](function: Callable[..., np.ndarray], *trees: Tree) -> Tree:
    """Apply a function to the corresponding arrays of some trees."""
    if (first := cast(Any, trees[0])) is None:
        return trees[0]
    if isinstance(first, np.ndarray):
        return function(*trees)  # type: ignore[return-value]
    return first._make(map_arrays(function, *parts) for parts in zip(*trees, strict=True))  # type: ignore[call-overload]


def arrays_in(tree: Any) -> Iterator[np.ndarray]:
    """All arrays of a tree, in the order in which :func:`map_arrays` visits them."""
    if isinstance(tree, np.ndarray):
        yield tree
    elif tree is not None:
        for part in tree:
            yield from arrays_in(part)


def take[Tree](tree: Tree, rows: np.ndarray | slice) -> Tree:
    """Some rows. As in numpy, a slice gives views."""
    return map_arrays(lambda array: array[rows], tree)


def copied[Tree](tree: Tree) -> Tree:
    """A copy of all arrays."""
    return map_arrays(np.ndarray.copy, tree)


def concatenated[Tree](*trees: Tree) -> Tree:
    """The rows of several trees, one after another."""
    return map_arrays(lambda *arrays: np.concatenate(arrays), *trees)


def overwrite[Tree](tree: Tree, other: Tree, where: np.ndarray) -> None:
    """Replace the rows ``where``, bool [N], by the same rows of another tree."""
    for mine, theirs in zip(arrays_in(tree), arrays_in(other), strict=True):
        mine[where] = theirs[where]


def put[Tree](tree: Tree, rows: np.ndarray, part: Tree) -> None:
    """Replace some rows by those of a ``part``; the inverse of :func:`take`."""
    for whole, values in zip(arrays_in(tree), arrays_in(part), strict=True):
        whole[rows] = values


def by_frame[Tree](times: np.ndarray, make: Callable[[int, np.ndarray], Tree]) -> Tree:
    """The rows of points in the frames ``times`` [N]. ``make`` gets each of these frames once, in rising order.

    It also gets the numbers of that frame's points, and returns their rows.

    >>> by_frame(np.array([7, 2, 7]), lambda t, rows: 10 * t + rows)
    array([70, 21, 72])
    """
    parts = [make(int(t), np.flatnonzero(times == t)) for t in np.unique(times)]
    return take(concatenated(*parts), times.argsort(kind="stable").argsort())
