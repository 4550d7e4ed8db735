"""The rule for cuts, which holds for every preset: a point is visible only in the shots in which it has a label.

A flash, darkness or a covered lens ends no shot if the view returns. Points are occluded during such an interruption.
"""

from collections import deque
from collections.abc import Sequence
from typing import Any

import cv2
import numpy as np

from everypoint.base.artifacts.points import Corrections
from everypoint.base.track_arrays import TracksWithError
from everypoint.data.video.decoding.cuts.detector import NEIGHBOURS, find_cuts
from everypoint.data.video.views import picked

SMALL_SIZE = (256, 192)  # width and height at which the frames of a stream are compared
MIN_CUT_LEVELS = 12.0  # mean difference of two frames, below which the detector is not asked
CUT_THRESHOLD, SAME_VIEW_THRESHOLD = 0.5, 0.2  # of its score
REMEMBERED_SHOTS = 3


def end_at_cuts(found: TracksWithError, labels: Corrections, cuts: Sequence[int], first: int = 0) -> None:
    """Occlude each point in all shots that have neither its query nor a visible correction of it (in place).

    Args:
        found: tracks [F, N] from the frame ``first`` on.
        labels: the queries and corrections of the N points.
        cuts: the first frames of new shots.
        first: the number of the tracks' first frame.
    """
    if not len(cuts):
        return
    frames, points = found.visible.shape
    has_label = np.zeros((len(cuts) + 1, points), bool)
    shots = np.searchsorted(cuts, labels.places[labels.visible, 0], "right")
    has_label[shots, labels.column[labels.visible]] = True
    beyond = ~has_label[np.searchsorted(cuts, first + np.arange(frames), "right")]
    found.visible[beyond], found.confidence[beyond], found.error[beyond] = False, 0, np.nan


def bridged(frames: Any, interruptions: Sequence[Sequence[int]]) -> Any:
    """Frames uint8 [T, H, W, 3] that show the last picture before each interruption until it ends.

    Flows and templates would drift in a blank frame, and many points would not be found again.
    """
    if not interruptions:
        return frames
    numbers = np.arange(len(frames))
    for first, end in interruptions:
        numbers[first:end] = first - 1
    return frames[numbers] if isinstance(frames, np.ndarray) else picked(frames, numbers.tolist())


def are_interrupted(frames: np.ndarray, interruptions: Sequence[Sequence[int]]) -> np.ndarray:
    """Which of these frame numbers lie in an interruption."""
    return np.searchsorted(np.ravel(interruptions), frames, "right") % 2 == 1


def occluded_in(
    found: TracksWithError, labels: Corrections, interruptions: Sequence[Sequence[int]], first: int = 0
) -> TracksWithError:
    """Tracks that are occluded in the interruptions, but for their labels. The arguments are as in :func:`end_at_cuts`.

    A point without a label outside of them has followed a picture that was not shown, so it is occluded throughout.
    """
    if not interruptions:
        return found
    times, columns = labels.places[labels.visible, 0].astype(int), labels.column[labels.visible]
    has_label = np.isin(np.arange(found.visible.shape[1]), columns[~are_interrupted(times, interruptions)])
    is_lost = are_interrupted(first + np.arange(len(found.visible)), interruptions)[:, None] | ~has_label
    is_inside = (first <= times) & (times < first + len(is_lost))
    is_lost[times[is_inside] - first, columns[is_inside]] = False
    confidence, error = np.where(is_lost, 0, found.confidence), np.where(is_lost, np.nan, found.error)
    return TracksWithError(found.tracks, found.visible & ~is_lost, confidence, error)


class LiveShots:
    """Numbers the shots of a stream, whose later frames are unknown.

    A damaged frame or a hand before the lens then looks like a cut. So a shot continues if its last view returns.

    Attributes:
        current: the number of the newest frame's shot.
    """

    def __init__(self) -> None:
        self.current, self._count = 0, 1
        self._recent: deque[np.ndarray] = deque(maxlen=NEIGHBOURS + 2)  # small frames, which show the usual change
        self._last_views: dict[int, np.ndarray] = {}  # of interrupted shots
        self._change = 0.0  # between the last two frames

    def step(self, frame: np.ndarray, with_points: np.ndarray) -> None:
        """Take the next frame uint8 [H, W, 3]. Only the shots ``with_points`` are worth continuing."""
        small, before = cv2.resize(frame, SMALL_SIZE), self._recent[-1] if self._recent else None
        self._recent.append(small)
        if before is None:
            return
        wanted = [shot for shot in self._last_views if shot in with_points][-REMEMBERED_SHOTS:]
        self._last_views = {shot: self._last_views[shot] for shot in wanted}
        returned = [
            shot for shot in wanted if not find_cuts(np.array([self._last_views[shot], small]), SAME_VIEW_THRESHOLD)
        ]
        previous, self._change = self._change, cv2.norm(before, small, cv2.NORM_L1) / small.size
        if returned or (self._change > max(MIN_CUT_LEVELS, previous) and self._ends_with_cut()):
            self._last_views[self.current] = before
            self.current, self._count = returned[0] if returned else self._count, self._count + 1
            self._last_views.pop(self.current, None)

    def _ends_with_cut(self) -> bool:
        return len(self._recent) - 1 in find_cuts(np.array(self._recent), CUT_THRESHOLD)
