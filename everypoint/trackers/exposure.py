"""Protects the points of a stream from a camera's exposure: dark starts, black frames, flashes and dimming."""

from collections import deque
from typing import NamedTuple

import cv2
import numpy as np

from everypoint.geometry import inside_index, length, scale_index
from everypoint.trackers.causal import CausalTracker, Estimates

BLANK_LEVELS = 16  # between the darkest and the brightest spot, below which a frame shows only noise
BLACK_OFFSET = 2.0  # is added to grey levels, so that the ratio of two nearly black ones is near 1
DARK_LEVEL, BRIGHT_LEVEL, CLIPPED_LEVEL = 100, 200, 250
TOLERATED_RATIO = 1.5  # of two exposures, up to which a point's templates still match
CLIPPED_RATIO = 1.15  # the same for an overexposed frame, whose levels understate the change
MAX_GAIN = 8.0  # more would amplify mostly noise
MAX_FLASH_FRAMES = 15  # after which a very dark or bright picture is tracked after all
MAX_JUMP_SHARE = 0.03  # of the longer side; a badly exposed template that matches farther away has found a look-alike
SETTLING_FRAMES = 60  # with a picture, in which a camera finds its exposure


class Exposure(NamedTuple):
    """Percentiles of a frame's grey levels. A change of exposure moves them together, unlike most moving things."""

    shadows: float
    median: float
    highlights: float
    is_blank: bool

    @classmethod
    def of(cls, frame: np.ndarray) -> Exposure:
        """Measure a frame uint8 [H, W, 3]."""
        samples = cv2.cvtColor(cv2.resize(frame, (96, 72)), cv2.COLOR_RGB2GRAY)
        thumbnail = cv2.resize(samples, (32, 24), interpolation=cv2.INTER_AREA)
        levels = np.sort(thumbnail, axis=None) + BLACK_OFFSET
        shadows, median, highlights = (float(levels[len(levels) * percent // 100]) for percent in (10, 50, 90))
        is_blank = np.ptp(thumbnail) < BLANK_LEVELS
        if is_blank:  # the thumbnail may have missed a small marker on a uniform background
            is_blank = np.ptp(cv2.blur(frame, (3, 3)).reshape(-1, 3).T.copy(), axis=1).max() < BLANK_LEVELS
        return cls(shadows, median, highlights, bool(is_blank))

    def ratio_to(self, other: Exposure) -> float:
        """The factor by which both the median and the highlights are brighter than those of another frame."""
        return min(self.median / other.median, self.highlights / other.highlights)

    def improves_on(self, other: Exposure) -> bool:
        """Whether the other frame was blank, underexposed or overexposed, and this one is clearly better."""
        if other.is_blank:
            return not self.is_blank
        if other.median > BRIGHT_LEVEL:
            return min(other.shadows / self.shadows, other.median / self.median) > CLIPPED_RATIO
        return other.highlights < DARK_LEVEL and self.ratio_to(other) > TOLERATED_RATIO


class ExposureGuard:
    """Wraps a :class:`.causal.CausalTracker`, and compares each frame with the exposure at which its points started.

    * The tracker never sees a frame without a usable picture. All points stay in place, and are occluded.
    * A much darker frame is amplified.
    * When a bad exposure improves, the points start again where they are, and so get new templates.

    Attributes:
        problem: why the newest frame was withheld: ``dark``, ``overexposed`` or ``blank``; else empty.
        restarted: bool [N], the points that the last step has started again.
    """

    def __init__(self, tracker: CausalTracker, history: int) -> None:
        self._tracker = tracker
        self._reference: Exposure | None = None
        self._steps: deque[int] = deque(maxlen=history)  # that the tracker has taken for each of the last frames
        self._rows = np.zeros(0, int)  # of each point in the tracker, which appends those that start again
        self._size = self._tracked_size = (1, 1)
        self._tracked_frames = self._unusable_frames = 0
        self.problem, self.restarted = "", np.zeros(0, bool)

    def step(self, frame: np.ndarray) -> None:
        """Move all points into the next frame, if it has a usable picture."""
        exposure, is_first = Exposure.of(frame), self._reference is None
        if self._reference is None or not (len(self._rows) or exposure.is_blank):
            self._reference = exposure
        self._size, self.restarted = frame.shape[:2], np.zeros(len(self._rows), bool)
        self.problem = self._screen(exposure, self._reference)
        self._steps.append(0)
        if self.problem and not is_first:  # points need some frame to start in
            return
        if exposure.improves_on(self._reference):
            self._restart_in(frame, exposure, self._reference)
            self._reference = exposure
        else:
            ratio = self._reference.ratio_to(exposure)
            onset = max(1, ratio / TOLERATED_RATIO) ** 2  # a gain that set in abruptly would make the picture flicker
            self._track(frame, min(onset, max(1, ratio), MAX_GAIN))
        self._tracked_frames += 1

    def add(self, xy: np.ndarray, ago: int = 0) -> None:
        """Append points. Those of a frame that was withheld start in the last tracked frame before it."""
        steps_since = sum(list(reversed(self._steps))[:ago])
        self._tracker.add(_rescaled(xy, self._size, self._tracked_size), steps_since)
        self._rows = np.append(self._rows, len(self._rows) + np.arange(len(xy)))

    def keep(self, kept: np.ndarray) -> None:
        """End all points but those for which ``kept`` [N] is true."""
        self._tracker.keep(kept[self._rows.argsort()])
        self._rows = _ranks(self._rows[kept])

    def estimates(self) -> Estimates:
        """The points in the newest frame, in the order in which they were added."""
        xy, visible, confidence, error = (values[self._rows] for values in self._tracker.estimates())
        if self.problem:
            visible[:], confidence[:] = False, 0
        return Estimates(_rescaled(xy, self._tracked_size, self._size), visible, confidence, error)

    def _screen(self, exposure: Exposure, reference: Exposure) -> str:
        """Count consecutive unusable frames, and return why this one is withheld; empty if it is tracked."""
        is_dark = reference.ratio_to(exposure) > MAX_GAIN * TOLERATED_RATIO
        is_flash = exposure.median > CLIPPED_LEVEL and reference.median < BRIGHT_LEVEL and not reference.is_blank
        self._unusable_frames = self._unusable_frames + 1 if is_dark or is_flash else 0
        if not (exposure.is_blank or 0 < self._unusable_frames <= MAX_FLASH_FRAMES):
            return ""
        return "dark" if exposure.median < DARK_LEVEL else "overexposed" if exposure.median > BRIGHT_LEVEL else "blank"

    def _track(self, frame: np.ndarray, gain: float = 1) -> None:
        self._tracker.step(frame if gain == 1 else cv2.convertScaleAbs(frame, alpha=gain))
        self._tracked_size = self._size
        self._steps[-1] += 1

    def _restart_in(self, frame: np.ndarray, exposure: Exposure, reference: Exposure) -> None:
        """Find the points in a copy of a frame with their old exposure, and start them there in the frame itself.

        An occluded point would adopt its occluder. So it starts again only while the camera settles, when the exposure
        is the likelier reason that it is not found.
        """
        xy, was_visible, *_ = self.estimates()
        if not reference.is_blank:
            is_clipped = reference.median > BRIGHT_LEVEL
            self._track(frame, reference.shadows / exposure.shadows if is_clipped else reference.ratio_to(exposure))
            found = self.estimates().xy
            xy = np.where((length(found - xy) < MAX_JUMP_SHARE * max(self._size))[:, None], found, xy)
        self._track(frame)
        is_settling = self._tracked_frames < SETTLING_FRAMES
        self.restarted = (was_visible | is_settling) & inside_index(xy, *self._size)
        if count := int(self.restarted.sum()):
            self._tracker.keep(~self.restarted[self._rows.argsort()])
            self._tracker.add(xy[self.restarted])
            self._rows[self.restarted] = len(xy) + np.arange(count)
            self._rows = _ranks(self._rows)


def _ranks(values: np.ndarray) -> np.ndarray:
    return values.argsort().argsort()


def _rescaled(xy: np.ndarray, size: tuple[int, int], new_size: tuple[int, int]) -> np.ndarray:
    """Like ``scale_index``, but without rounding errors if the sizes are equal."""
    return xy if size == new_size else scale_index(xy, size, new_size)
