"""The matches of one pair of frames in a table, which stays on disk."""

import functools

import numpy as np

from everypoint.applications.inspection.fit_files import StageResult
from everypoint.applications.inspection.flow_filter import FlowFilter, recorded_options
from everypoint.applications.inspection.outcomes import (
    MatchedPoints,
    Outcome,
    Outcomes,
    coincides,
    first_that_holds,
    repeated,
)
from everypoint.base.artifacts.matches import LONG_RANGE, OCCLUDED, Matches, coordinate_scale, load_matches
from everypoint.errors import ArtifactError
from everypoint.geometry import tracks_to_original

FILE = "matches.npz"


class TableSource:
    """A ``table`` of matches, and the ``result`` of the stage that has made it. ``size`` is the original (H, W)."""

    noun = "matches"

    def __init__(self, table: Matches, result: StageResult, size: tuple[int, int]) -> None:
        self._table, self._result, self._size = table, result, size

    @property
    def pairs(self) -> np.ndarray:
        """The frames (i, j) of the table's pairs, int64 [P, 2]."""
        return np.array(self._table.pairs, np.int64)

    def kept(self, i: int, j: int) -> MatchedPoints:
        """The rows of a pair."""
        return self._points(self._table, i, j)

    def outcomes(self, i: int, j: int) -> Outcomes:
        """The rows of a pair with the rejected ones of sparse sources, and the filter's outcomes for its flow."""
        notes: list[str] = []
        kept, rows = self.kept(i, j), _rows_of(self._table, i, j)
        given, ends = self._sparse_ends(i, j, notes), np.hstack([kept.xy_i, kept.xy_j])
        rejected = given[~coincides(given, ends), :2]  # only the appearance check lies between both tables
        is_sparse = coincides(ends, given) | (self._table.flags[rows] & LONG_RANGE > 0)
        outcome = first_that_holds({Outcome.SPARSE: is_sparse, Outcome.OCCLUDED: kept.occluded}, Outcome.KEPT)
        passed = int(self._table.valid_count[_is_pair(self._table, i, j)].sum())
        distinct = len(np.unique(ends[~is_sparse], axis=0)) + int(is_sparse.sum())  # heavy pixels are drawn repeatedly
        return Outcomes(
            pixels=self._pixels(i, j, notes),
            xy=np.concatenate([kept.xy_i, rejected]),
            outcome=np.concatenate([outcome, repeated(Outcome.APPEARANCE, len(rejected))]),
            thinned=max(0, passed - distinct - len(rejected)),
            notes=tuple(notes),
        )

    def _points(self, table: Matches, i: int, j: int) -> MatchedPoints:
        rows, steps = _rows_of(table, i, j), coordinate_scale(table.size)
        ends = (np.asarray(fixed[rows]) / steps for fixed in (table.fixed_i, table.fixed_j))
        xy_i, xy_j = (tracks_to_original(xy, table.size, self._size) for xy in ends)
        is_occluded = np.asarray(table.flags[rows]) & OCCLUDED > 0
        return MatchedPoints(xy_i, xy_j, is_occluded, np.array(table.score[rows], np.float32))

    def _sparse_ends(self, i: int, j: int, notes: list[str]) -> np.ndarray:
        """Both ends [N, 4] of the matches that sparse sources have given to the filter."""
        ends = [np.zeros((0, 4), np.float32)]
        try:
            ends += [np.hstack(self._points(table, i, j)[:2]) for table in self._sparse_tables]
        except ArtifactError as error:
            notes.append(f"Rejected sparse matches cannot be shown: {error.what}.")
        if sum(map(len, ends)):
            notes.append("Sparse sources do not record the matches that their own checks have rejected.")
        return np.concatenate(ends)

    def _pixels(self, i: int, j: int, notes: list[str]) -> np.ndarray | None:
        if not self._result.reads("flow"):
            if not self._result.reads("frames"):
                notes.append("Rejected matches cannot be shown: no key beside the table names its flows.")
            return None
        try:
            if self._filter.has(i, j):
                return self._filter.on_grid(i, j)
            notes.append("The run has computed no flow between these frames.")
        except ArtifactError as error:
            notes.append(f"Rejected flows cannot be shown: {error.what}.")
        return None

    @functools.cached_property
    def _filter(self) -> FlowFilter:
        return FlowFilter(self._result, recorded_options(self._result))

    @functools.cached_property
    def _sparse_tables(self) -> list[Matches]:
        return [load_matches(source.folder / FILE, mmap=True) for source in self._result.inputs("sparse")]


def _is_pair(table: Matches, i: int, j: int) -> np.ndarray:
    return np.asarray((table.pairs == (i, j)).all(axis=1))


def _rows_of(table: Matches, i: int, j: int) -> slice:
    """The rows of a pair; none if the table lacks it."""
    numbers = np.flatnonzero(_is_pair(table, i, j))
    return slice(*table.offsets[numbers[0] : numbers[0] + 2]) if len(numbers) else slice(0, 0)
