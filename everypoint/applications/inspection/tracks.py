"""The long tracks between two frames, and what is known of why some were lost."""

import functools
from collections.abc import Callable, Sequence

import numpy as np

from everypoint.applications.inspection.fit_files import StageResult
from everypoint.applications.inspection.flow_filter import FlowFilter, recorded_options
from everypoint.applications.inspection.outcomes import MatchedPoints, Outcome, Outcomes, coincides, first_that_holds
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.long_tracks import TRACK_MASKS, LongTracks
from everypoint.config.flow import POWERS
from everypoint.config.tracking.long_tracks import SPAN_FRAMES
from everypoint.correspondences.filter.checked import UncheckedTracks
from everypoint.errors import ArtifactError
from everypoint.geometry import inside_index, raster_to_index, scale_raster, tracks_to_original

UNKNOWN = "The reason for a lost track is unknown"


class TrackSource:
    """The long tracks of a fit. Frames count in the whole video.

    Args:
        windows: the frames of each temporal window; a short video has one.
        tracks_of: gives the tracks of a window, by its number.
        result: gives the result of the stage ``long_tracks``; None if that is not recorded.
        sizes: (H, W) of the working frames, and of the original ones.
    """

    noun = "long tracks"

    def __init__(
        self,
        windows: Sequence[range],
        tracks_of: Callable[[int], LongTracks],
        result: Callable[[], StageResult | None],
        sizes: tuple[tuple[int, int], tuple[int, int]],
    ) -> None:
        self._windows, self._tracks_of, self._result = windows, tracks_of, result
        self._working_size, self._size = sizes

    @functools.cached_property
    def pairs(self) -> np.ndarray:
        """The frames (i, j) that one track can join, int64 [P, 2]."""
        found = []
        for window in self._windows:
            gaps = np.abs(np.subtract.outer(window, window))
            found.append(window.start + np.argwhere((gaps > 0) & (gaps < SPAN_FRAMES)))
        return np.unique(np.concatenate(found), axis=0)

    def kept(self, i: int, j: int) -> MatchedPoints:
        """The tracks that are visible in both frames."""
        xy_i, xy_j, outcome = self._ends(i, j)
        count = int((is_kept := outcome == Outcome.KEPT).sum())
        return MatchedPoints(xy_i[is_kept], xy_j[is_kept], np.zeros(count, bool), np.ones(count, np.float32))

    def outcomes(self, i: int, j: int) -> Outcomes:
        """The tracks that are visible in frame i and reach frame j, with those of sources that the filter rejected."""
        xy, _, outcome = self._ends(i, j)
        found = Outcomes(None, xy, outcome)
        if not len(xy):
            return found
        try:
            if (result := self._result()) is None:
                why = "temporal windows keep no flows" if len(self._windows) > 1 else "the model has no key beside it"
                return _noted(found, f"{UNKNOWN}: {why}.")
            if not result.reads("masks"):
                return _noted(found, f"{UNKNOWN}: these flows were checked during chaining, and not stored.")
            (masks,) = result.inputs("masks", "filter")
            found = self._with_sources(found, masks, i, j)
            return self._with_flow(found, masks, i, j) if masks.reads("flow") else found
        except ArtifactError as error:
            return _noted(found, f"{UNKNOWN}: {error.what}.")

    def _ends(self, i: int, j: int) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
        """The raster points [N, 2] in both frames of the tracks that frame i shows, and their outcomes [N]."""
        number = window_with(self._windows, i, j)
        if number is None:
            return np.zeros((0, 2), np.float32), np.zeros((0, 2), np.float32), np.zeros(0, str)
        tracks, start = self._tracks_of(number), self._windows[number].start
        rows, xy_i = tracks.shown(i - start)
        columns = j - start - tracks.first[rows]
        reaches = (columns >= 0) & (columns < tracks.span)
        in_j = rows[reaches], columns[reaches]
        xy_j = tracks.xy[in_j]
        conditions = {Outcome.KEPT: tracks.visible[in_j], Outcome.LEAVES: ~inside_index(xy_j, *tracks.size)}
        xy_i, xy_j = (tracks_to_original(xy, tracks.size, self._size) for xy in (xy_i[reaches], xy_j))
        return xy_i, xy_j, first_that_holds(conditions, Outcome.LOST)

    def _with_flow(self, found: Outcomes, masks: StageResult, i: int, j: int) -> Outcomes:
        """Add the filter's outcomes for the direct flow. A lost track gets the reason why its flow was rejected."""
        flows = FlowFilter(masks, recorded_options(masks).get("matches", {}) | {"rescue_gap": 0})
        checked = [gap for gap in POWERS if flows.has(i, i + gap) or flows.has(i, i - gap)]
        if abs(i - j) not in checked or not flows.has(i, j):
            return _noted(found, f"{UNKNOWN}: the filter has checked only gaps of {', '.join(map(str, checked))}.")
        reason = flows.at(i, j, raster_to_index(scale_raster(found.xy, self._size, self._working_size)))
        is_explained = (found.outcome == Outcome.LOST) & np.isin(reason, (Outcome.CYCLE, Outcome.APPEARANCE))
        return found._replace(pixels=flows.on_grid(i, j), outcome=np.where(is_explained, reason, found.outcome))

    def _with_sources(self, found: Outcomes, masks: StageResult, i: int, j: int) -> Outcomes:
        """Add the tracks that their source calls visible in both frames, but that the filter has rejected in one."""
        thresholds, both = recorded_options(masks).get("cycle_thresholds", ()), [i, j]
        for number, (source, threshold) in enumerate(zip(masks.inputs("source_tracks"), thresholds, strict=False)):
            tracks, name = UncheckedTracks(**atomic.map_npz(source.folder / "tracks.npz")), TRACK_MASKS.format(number)
            passed = atomic.load_npz(masks.folder / "masks.npz", [name])[name][both].all(axis=0)
            rejected = tracks.visible[both].all(axis=0) & ~passed & np.isfinite(tracks.xy[i]).all(axis=1)
            returns = np.ones_like(passed) if threshold is None else (tracks.cycle_error[both] <= threshold).all(axis=0)
            reason = first_that_holds({Outcome.APPEARANCE: returns[rejected]}, Outcome.CYCLE)
            xy = tracks_to_original(np.asarray(tracks.xy[i])[rejected], self._working_size, self._size)
            others = (found.outcome == Outcome.KEPT) | ~coincides(found.xy, xy)  # some are among the lost ones
            found = found._replace(
                xy=np.concatenate([found.xy[others], xy]), outcome=np.concatenate([found.outcome[others], reason])
            )
        return found


def window_with(windows: Sequence[range], i: int, j: int) -> int | None:
    """The number of the first temporal window that has both frames; None if there is none."""
    return next((number for number, window in enumerate(windows) if i in window and j in window), None)


def _noted(found: Outcomes, sentence: str) -> Outcomes:
    return found._replace(notes=(*found.notes, sentence))
