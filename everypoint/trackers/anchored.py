"""Tracks *anchored* points: those with several visible labels, through which their tracks must go.

Each label is tracked to its neighbours (``stretches``), and ``fusion`` joins the two paths of each stretch. The points
of one call share windows and a learned appearance, so their tracks depend on each other, but not on their order.
"""

import logging
from collections.abc import Callable
from dataclasses import dataclass, field
from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts.points import Corrections
from everypoint.base.host.progress import Progress
from everypoint.base.track_arrays import TracksWithError, batches, concatenate_tracks, cut
from everypoint.trackers.corrections import corrections_of, hidden_from, marks_without_range, with_queries
from everypoint.trackers.fusion import fuse
from everypoint.trackers.preview import Piece, Rank
from everypoint.trackers.stretches import Label, Stretch, shared_windows, stretches_of, visible_labels

POSITIONS_AT_ONCE = 50_000  # that are fused together, which bounds the memory

logger = logging.getLogger(__name__)


def anchored_labels(queries: np.ndarray, corrections: Corrections) -> tuple[np.ndarray, Corrections]:
    """The columns of the anchored points, ordered by their labels, and all labels of these points."""
    columns, labels = np.unique(corrections.column[corrections.visible]), with_queries(queries, corrections)
    own = visible_labels(corrections_of(labels, columns))
    columns = columns[sorted(own, key=own.__getitem__)]
    return columns, corrections_of(labels, columns)


class Sources(NamedTuple):
    """What the tracker of one video offers to its anchored points. Positions are pixels of the original frames."""

    shape: tuple[int, int, int]  # (T, H, W)
    track: Callable[[np.ndarray, range], TracksWithError]  # queries [N, 3] in a window
    has_windows: bool  # whether a window takes less time than the whole video
    learn: Callable[[Corrections], np.ndarray] | None  # the peaks [T, N, P, 3] of labelled points, if these suffice


@dataclass
class EditCache:
    """What the latest anchored points of a video have computed, so that an edit repeats only its own stretches."""

    paths: dict[tuple[range, Label], TracksWithError] = field(default_factory=dict)  # [F, 1] each
    peaks: dict[Label, np.ndarray] = field(default_factory=dict)  # [T, P, 3], by each label of their point


class AnchoredTracks:
    """The ``tracks`` [T, N] of the result of :func:`anchored_labels`, at once or window by window."""

    def __init__(self, columns: np.ndarray, labels: Corrections, sources: Sources, cache: EditCache) -> None:
        self._columns, self._labels, self._sources, self._cache = columns, labels, sources, cache
        self._own, frames = visible_labels(labels), sources.shape[0]
        self._marks = {n: marks_without_range(labels, n) for n in self._own}
        stretches = stretches_of(labels, frames)
        self._windows = shared_windows(stretches) if sources.has_windows else {range(frames): stretches}
        self._to_fuse = {window for window, own in self._windows.items() if own}
        self._must_learn, self._is_new = sources.learn is not None, True
        needed = {(window, label) for window in self._windows for label in self._queries(window)}
        cache.paths = {key: path for key, path in cache.paths.items() if key in needed}
        former = cache.peaks if self._must_learn else {}
        self._peaks = {n: former[label] for n, own in self._own.items() for label in own if label in former}
        self.tracks = TracksWithError.empty(frames, np.array([self._own[n][0] for n in range(len(columns))]))
        self._rank = np.full((frames, len(columns)), Rank.UNKNOWN, np.uint8)
        at = labels.places[labels.visible, 0].astype(int), labels.column[labels.visible]
        for values, given in zip(self.tracks, (labels.places[labels.visible, 1:], True, 1, 0), strict=True):
            values[at] = given
        self._rank[at] = Rank.FINAL

    def finish(self) -> TracksWithError:
        """Compute all that is left, and return the tracks."""
        self._learn()
        with Progress(len(self._to_fuse), "labels", unit="windows", logger=logger) as progress:
            for window in sorted(self._to_fuse, key=lambda of: (of.start, of.stop)):
                with progress.item():
                    self._fuse(window)
        return self.tracks

    def distance(self, look: int, within: range) -> int | None:
        """How far the next step is from the frame ``look``; None if the frames ``within`` are final."""
        if self._is_new or self._must_learn:
            return 0
        return min(self._distances(look, within).values(), default=None)

    def extend(self, look: int, within: range) -> list[Piece]:
        """Take the next step, and return what is new.

        Cached windows come first, then the nearest other one. Learning comes last, because every edit repeats it.
        Until then, the tracks use the former peaks and are not final.
        """
        if not self._distances(look, within):
            self._learn()
        distances = self._distances(look, within)
        windows = [window for window in distances if not self._untracked(window)]
        if distances and not windows and not self._is_new:
            windows = [min(distances, key=lambda of: (distances[of], of.start, of.stop))]
        for window in windows:
            self._fuse(window)
        changed, self._is_new = [range(len(self._rank))] if self._is_new else windows, False
        every = np.arange(len(self._columns))
        return [Piece(self._columns, of.start, cut(self.tracks, of, every), self._rank[of]) for of in changed]

    def _distances(self, look: int, within: range) -> dict[range, int]:
        """How far the unfinished windows that overlap ``within`` are from the frame ``look``."""
        wanted = (of for of in self._to_fuse if of.start < within.stop and of.stop > within.start)
        return {of: max(of.start - look, look - of[-1], 0) for of in wanted}

    def _learn(self) -> None:
        if self._must_learn and self._sources.learn:
            peaks, self._must_learn = self._sources.learn(self._labels), False
            self._peaks = {n: peaks[:, n] for n in self._own}
            self._cache.peaks = {label: peaks[:, n] for n, own in self._own.items() for label in own}
            self._to_fuse = {window for window, own in self._windows.items() if own}

    def _queries(self, window: range) -> list[Label]:
        return sorted({label for of in self._windows[window] for label in (of.before, of.after) if label})

    def _untracked(self, window: range) -> list[Label]:
        return [label for label in self._queries(window) if (window, label) not in self._cache.paths]

    def _fuse(self, window: range) -> None:
        """Track the labels of a window unless they are cached, and fill in its stretches."""
        if new := self._untracked(window):
            found = self._sources.track(np.array(new, np.float32), window)
            self._cache.paths |= {(window, label): found.columns(np.array([k])) for k, label in enumerate(new)}
        every = self._windows[window]
        for some in batches(len(every), max(1, POSITIONS_AT_ONCE // len(window))):
            stretches = every[some]
            columns, first, last = np.array([of[:3] for of in stretches]).T
            times = np.minimum(first + np.arange((last - first).max() + 1)[:, None], last)  # short ones repeat the end
            has_label = np.array([[bool(of.before), bool(of.after)] for of in stretches])
            away = np.where(has_label, np.stack([times - first, last - times], -1), np.inf)
            pairs = [self._paths(window, of, rows) for of, rows in zip(stretches, times.T, strict=True)]
            paths = TracksWithError(*(np.stack(of, 1) for of in zip(*pairs, strict=True)))
            peaks = [self._peaks[n][rows] for n, rows in zip(columns, times.T, strict=True) if n in self._peaks]
            fused = fuse(paths, away, self._sources.shape[1:], np.stack(peaks, 1) if len(peaks) == len(pairs) else None)
            free = away.min(-1) > 0
            at = times[free], np.broadcast_to(columns, times.shape)[free]
            for values, new_values in zip(self.tracks, fused, strict=True):
                values[at] = new_values[free]
            self._rank[at] = Rank.BETTER if self._must_learn else Rank.FINAL
        self._to_fuse.remove(window)

    def _paths(self, window: range, stretch: Stretch, times: np.ndarray) -> TracksWithError:
        """The paths [F, 2] of a stretch in these frames, hidden where labels say so. A single path comes twice."""
        labels = [label for label in (stretch.before, stretch.after) if label]
        labels = [labels[0], labels[-1]]
        both = concatenate_tracks(self._cache.paths[window, label] for label in labels)
        paths, marks = TracksWithError(*(of[times - window.start] for of in both)), self._marks[stretch.column]
        if len(marks := marks[(marks[:, 0] >= stretch.first) & (marks[:, 0] <= stretch.last)]):
            origin = np.array([stretch.first, 0, 0])
            hidden = hidden_from(paths.visible, np.array(labels) - origin, marks - origin)
            paths.visible[hidden], paths.confidence[hidden] = False, 0
            refuted = hidden & ~hidden[:, ::-1]  # such a path has followed another surface, so the other replaces it
            for values in paths:
                values[refuted] = values[:, ::-1][refuted]
        return paths
