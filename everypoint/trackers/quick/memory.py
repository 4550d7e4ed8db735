"""The state of some points between two steps of a sweep. Each source keeps its part under a name of its own."""

from typing import Any

import numpy as np

from everypoint.base.array_trees import arrays_in
from everypoint.trackers.revisit.keypoints import Keypoints
from everypoint.trackers.sweep.checkpoint import State

NEVER, EARLIER, LAST = 0, 1, 2  # the step in which a point's part was saved
VIEWS = "views"  # the name under which the numbers of each point's views are saved


class Memory:
    """Trees of arrays with a row for each of ``count`` points.

    What a step saves counts only after :meth:`end_step`, because a point that leaves a region is tracked again.
    """

    def __init__(self, count: int) -> None:
        self._count = count
        self._arrays: dict[str, list[np.ndarray]] = {}
        self._saved_in: dict[str, np.ndarray] = {}
        self._pending: list[tuple[str, np.ndarray, list[np.ndarray]]] = []
        self._is_held = np.zeros(count, bool)
        self.views: dict[int, Keypoints] = {}  # the earlier frames in which points are remembered

    def saved_in(self, name: str, rows: np.ndarray) -> np.ndarray:
        """``NEVER``, ``EARLIER`` or ``LAST`` for each of some points."""
        return self._saved_in[name][rows] if name in self._saved_in else np.full(len(rows), NEVER)

    def has_saved(self, name: str, rows: np.ndarray) -> np.ndarray:
        """Which of some points have a state of this name, from any step; bool [n]."""
        return np.asarray(self.saved_in(name, rows) != NEVER)

    def load(self, name: str, rows: np.ndarray, into: Any, where: np.ndarray) -> None:
        """Overwrite the tree ``into`` of some points with what was saved, ``where`` [n] is true."""
        if where.any():
            for target, saved in zip(arrays_in(into), self._arrays[name], strict=True):
                target[where] = saved[rows[where]]

    def save(self, name: str, rows: np.ndarray, tree: Any) -> None:
        """Keep a copy of a tree of some points for later steps."""
        self._pending.append((name, rows, [array.copy() for array in arrays_in(tree)]))

    def discard(self, rows: np.ndarray) -> None:
        """Drop what this step has saved of some points so far."""
        for number, (name, saved, arrays) in enumerate(self._pending):
            kept = ~np.isin(saved, rows)
            self._pending[number] = name, saved[kept], [array[kept] for array in arrays]

    def hold(self, rows: np.ndarray) -> None:
        """Let this step leave the state of some points as it is, since nothing has changed around them."""
        self._is_held[rows] = True

    def end_step(self) -> None:
        """Take over what has been saved, and forget the views that no point remembers."""
        for saved_in in self._saved_in.values():
            saved_in[(saved_in == LAST) & ~self._is_held] = EARLIER
        for name, rows, arrays in self._pending:
            if name not in self._arrays:
                self._arrays[name] = [np.zeros((self._count, *of.shape[1:]), of.dtype) for of in arrays]
                self._saved_in[name] = np.full(self._count, NEVER)
            for whole, part in zip(self._arrays[name], arrays, strict=True):
                whole[rows] = part
            self._saved_in[name][rows] = LAST
        self._pending, self._is_held[:] = [], False
        if self.views:
            (numbers,) = self._arrays[VIEWS]
            self.views = {view: self.views[view] for view in np.unique(numbers[self._saved_in[VIEWS] > NEVER]).tolist()}

    def state(self) -> State:
        """All of it, for a checkpoint between two steps."""
        arrays = {name: {str(k): array for k, array in enumerate(of)} for name, of in self._arrays.items()}
        views = {str(view): keypoints._asdict() for view, keypoints in self.views.items()}
        return {"arrays": arrays, "saved_in": self._saved_in, "views": views}

    def restore(self, state: State) -> None:
        """The inverse of :meth:`state`. A checkpoint omits empty dictionaries."""
        self._arrays = {name: list(of.values()) for name, of in state.get("arrays", {}).items()}
        self._saved_in = state.get("saved_in", {})
        self.views = {int(view): Keypoints(**arrays) for view, arrays in state.get("views", {}).items()}
