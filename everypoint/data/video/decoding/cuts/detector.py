"""Find shot cuts, without mistaking fast motion, occlusions or flashes for cuts.

Two thumbnails of frames are compared in two ways:

* *structure*: dense optical flow (DIS) warps one onto the other, and local normalised correlation compares them. It
  ignores exposure. The flow can explain fast motion, but not another shot.
* *colour*: how much their joint Lab histograms differ. Motion hardly changes these.

Both values are compared with their median in the neighbouring frames, so that a shaky or blurred shot does not look
like a series of cuts. A cut must also persist one frame further on both sides, unlike a flash or a damaged frame.
Frames that repeat the one before do not count: webcams in dim light and drawn animation store each picture several
times, and between those nothing would be usual.

A longer flash, darkness or a covered lens does look like cuts. They do not count if the view from before returns, and
the frames between are an *interruption*. If another view follows a fade to one colour, it starts a shot. So does the
middle of a dissolve, which ``dissolves`` finds.

Black bars are alike in all shots, so two frames are compared inside the bars that either of them has.
"""

from __future__ import annotations

from collections.abc import Callable, Sequence

import cv2
import numpy as np

from everypoint.data.video.decoding.bars import picture_of
from everypoint.data.video.decoding.cuts.dissolves import Dissolve, DissolveFinder
from everypoint.data.video.decoding.cuts.structure import blurred, change_despite_flow, flow_estimator

THUMBNAIL = 96  # longer side in pixels
NEIGHBOURS = 3  # frames on either side that define the usual change
FULL_COLOUR = 0.15  # a colour change this far above the usual one gets full weight
SUSPECT = 0.2  # pairs with less structural change are never cuts
REPEATED = 0.5  # mean difference in grey levels below which a frame repeats the one before
ABRUPT = 0.4  # structural change after which the return of the view is awaited
SAME_VIEW = 0.5, 0.6  # score and structural change below which it has returned; two views may have the same colours
MAX_BRIEF_FRAMES = 6  # that may show something else meanwhile; more are a shot. Blank frames do not count
BLANK = 4.0, 0.35  # contrast below which a frame is blank: in grey levels, and as a share of the recent contrast
UNIFORM = 2.0  # standard deviation in grey levels below which a frame has one colour
CLEAR, FADING = 0.7, 0.98  # share of the recent contrast that a view must have, and how that decays per frame


class CutDetector:
    """Find cuts in frames that arrive one at a time. It stores the latest thumbnails, and a few numbers per frame.

    Most pairs of frames are no cut by a quick flow in one direction. Only the others are compared with care.
    """

    def __init__(self) -> None:
        self._careful, self._quick = flow_estimator(quick=False), flow_estimator(quick=True)
        self._count = 0
        self._at: list[int] = []  # the frames that do not repeat the one before; all lists below are about these
        self._thumbnails: list[_Frame] = []  # of the last two frames
        self._step: list[tuple[float, float]] = []  # (structure, colour) between frames t - 1 and t
        self._skip: list[tuple[float, float]] = []  # the same between frames t - 2 and t
        self._returns = _ReturnFinder(self._compare)
        self._dissolves = DissolveFinder()

    def add(self, frame: np.ndarray) -> None:
        """Add the next frame, uint8 [H, W, 3] RGB. All frames must have the same size."""
        now = _Frame(frame)
        before = self._thumbnails
        self._count += 1
        if before and _repeats(*before[-1].beside(now)):
            self._returns.add(now, [*self._step[-NEIGHBOURS:], (0.0, 0.0)])
            return
        self._at.append(self._count - 1)
        self._dissolves.add(self._count - 1, now.picture.colour)
        step = self._compare(before[-1], now) if before else (0.0, 0.0)
        suspect = bool(self._step) and max(step[0], self._step[-1][0]) >= SUSPECT
        self._skip.append(self._compare(before[0], now) if suspect and len(before) == 2 else step)
        self._step.append(step)
        self._thumbnails = [*before[-1:], now]
        self._returns.add(now, self._step[-NEIGHBOURS - 1 :])

    def scores(self) -> np.ndarray:
        """How likely each frame so far follows a hard cut, float64 [T], 0..1."""
        count = len(self._step)
        step = np.array(self._step, dtype=np.float64).reshape(count, 2)
        skip = np.array(self._skip, dtype=np.float64).reshape(count, 2)
        scores = np.zeros(self._count)
        for t in np.flatnonzero(step[:, 0] >= SUSPECT):
            change = step[t]
            if t >= 2:
                change = np.minimum(change, skip[t])
            if t + 1 < count:
                change = np.minimum(change, skip[t + 1])
            around = [s for s in range(max(1, t - NEIGHBOURS), min(count, t + NEIGHBOURS + 1)) if s != t]
            usual = np.median(step[around], axis=0) if around else np.zeros(2)
            scores[self._at[t]] = _score(change, usual)
        return scores

    def cuts(self, threshold: float) -> list[int]:
        """The first frames of new shots so far (never 0): every suspicious one at threshold 0, none at 1."""
        is_cut = self.scores() > threshold
        for absence in self._returns.absences:
            is_cut[absence.start : absence.stop + 1] = False
        fades = [fade for fade in self._returns.fades if fade.score > threshold]
        for _, first, cut, last in (*fades, *self._dissolves.dissolves(threshold)):
            is_interruption = any(of.start < last and first < of.stop for of in self._returns.absences)
            is_cut[cut] |= not (is_interruption or is_cut[first + 1 : last + 1].any())
        return np.flatnonzero(is_cut).tolist()

    def interruptions(self, threshold: float) -> list[list[int]]:
        """[start, stop) of each stretch in which the view disappears and then returns.

        A stretch counts if its picture turns blank abruptly, or if it looks like a cut.
        """
        is_cut = self.scores() > threshold
        absences = self._returns.absences.items()
        return [[of.start, of.stop] for of, is_blank in absences if is_blank or is_cut[of.start : of.stop + 1].any()]

    def _compare(self, first: _Frame, second: _Frame) -> tuple[float, float]:
        a, b = first.beside(second)
        structure = change_despite_flow(self._quick, a.grey, b.grey)
        if structure >= SUSPECT:
            structure = min(
                change_despite_flow(self._careful, a.grey, b.grey), change_despite_flow(self._careful, b.grey, a.grey)
            )
        colour = 1.0 - float(np.minimum(a.histogram, b.histogram).sum())
        return structure, max(colour, 0.0)


class _ReturnFinder:
    """Remembers the last clear view while frames are blank or briefly show something else, and notices its return.

    Attributes:
        absences: the frames between each view and its return, and whether one of them has turned blank abruptly.
        fades: the stretches with a frame of one colour, after which the view has not returned.
    """

    def __init__(self, compare: Callable[[_Frame, _Frame], tuple[float, float]]) -> None:
        self.absences: dict[range, bool] = {}
        self.fades: list[Dissolve] = []
        self._uniform_at = -1  # the last frame of one colour
        self._compare, self._t, self._contrast = compare, -1, 0.0
        self._view: _Frame | None = None
        self._since: int | None = None  # the frame from which the view is absent
        self._tries, self._usual, self._has_blanked = 0, np.zeros(2), False

    def add(self, frame: _Frame, steps: list[tuple[float, float]]) -> None:
        """Add the next frame, with the latest changes between frames. The last of them leads to it."""
        self._t += 1
        is_blank = frame.contrast < min(BLANK[0], BLANK[1] * self._contrast)
        is_abrupt = steps[-1][0] >= ABRUPT
        if self._since is None and (is_blank or is_abrupt):
            self._since, self._tries, self._usual = self._t, 0, np.median(steps[:-1] or [(0, 0)], axis=0)
        if is_blank:
            self._has_blanked |= is_abrupt
            self._uniform_at = self._t if frame.picture.grey.std() < UNIFORM else self._uniform_at
            return
        if self._since is not None and self._view:
            self._tries += 1
            if self._t > self._since and self._is_same(self._view, frame):
                self.absences[range(self._since, self._t)] = self._has_blanked
            elif self._tries <= MAX_BRIEF_FRAMES:
                return
            elif self._uniform_at >= self._since:
                score = _score(self._compare(self._view, frame), self._usual)
                self.fades.append(Dissolve(score, self._since - 1, self._uniform_at + 1, self._t))
            self._since, self._contrast, self._has_blanked = None, 0.0, False
        self._contrast = max(frame.contrast, FADING * self._contrast)
        if frame.contrast >= CLEAR * self._contrast:
            self._view = frame

    def _is_same(self, view: _Frame, frame: _Frame) -> bool:
        change = self._compare(view, frame)
        return _score(change, self._usual) < SAME_VIEW[0] and change[0] < SAME_VIEW[1]


def _score(change: Sequence[float], usual: Sequence[float]) -> float:
    """How likely a change of structure and colour is a cut, 0..1."""
    structure = (change[0] - usual[0]) / max(1 - usual[0], 1e-6)
    colour = (change[1] - usual[1]) / FULL_COLOUR
    return float(np.clip(structure, 0, 1) * (1 + np.clip(colour, 0, 1)) / 2)


def find_cuts(frames: np.ndarray, threshold: float) -> list[int]:
    """The cuts of frames uint8 [T, H, W, 3]."""
    detector = CutDetector()
    for t in range(len(frames)):
        detector.add(frames[t])
    return detector.cuts(threshold)


class _Frame:
    """A frame at a few times the size of a thumbnail, and the box of its picture if it has bars."""

    def __init__(self, frame: np.ndarray) -> None:
        self._small = np.array(_halved(frame, 2 * np.array(_thumbnail_size(frame))))
        self._box = picture_of(self._small[None], self._small.shape[:2])
        self._thumbnails = {(): _Thumbnail(self._small, _thumbnail_size(frame))}
        grey = self._thumbnails[()].grey.astype(np.float32)
        self.contrast = float(np.abs(grey - blurred(grey)).mean())  # in grey levels

    @property
    def picture(self) -> _Thumbnail:
        """The thumbnail of what lies inside its own bars."""
        return self.beside(self)[0]

    def beside(self, other: _Frame) -> tuple[_Thumbnail, _Thumbnail]:
        """Thumbnails of the same part of both frames."""
        boxes = np.array([frame._box for frame in (self, other) if frame._box], int)
        box = (*boxes[:, :2].min(0), *boxes[:, 2:].max(0)) if len(boxes) else ()
        return self._inside(box), other._inside(box)

    def _inside(self, box: tuple[int, ...]) -> _Thumbnail:
        if box not in self._thumbnails:
            left, top, right, bottom = box
            picture = self._small[top + 1 : bottom - 1, left + 1 : right - 1]  # without the blurred edge
            self._thumbnails[box] = _Thumbnail(picture, _thumbnail_size(picture)) if picture.size else self._inside(())
        return self._thumbnails[box]


def _thumbnail_size(frame: np.ndarray) -> tuple[int, int]:
    """Width and height."""
    height, width = frame.shape[:2]
    scale = THUMBNAIL / max(height, width)
    return max(24, round(width * scale)), max(24, round(height * scale))  # the minimum for DIS


def _halved(frame: np.ndarray, least: Sequence[int]) -> np.ndarray:
    """A frame halved as often as it keeps this width and height. OpenCV halves ten times as fast as it scales."""
    while frame.shape[1] >= 2 * least[0] and frame.shape[0] >= 2 * least[1]:
        even = frame[: frame.shape[0] // 2 * 2, : frame.shape[1] // 2 * 2]
        frame = cv2.resize(even, (even.shape[1] // 2, even.shape[0] // 2), interpolation=cv2.INTER_AREA)
    return frame


def _repeats(a: _Thumbnail, b: _Thumbnail) -> bool:
    return cv2.norm(a.grey, b.grey, cv2.NORM_L1) < REPEATED * a.grey.size


class _Thumbnail:
    """A frame as a small image in colour and in grey, and a smoothed Lab histogram that sums to 1."""

    def __init__(self, frame: np.ndarray, size: tuple[int, int]) -> None:
        small = cv2.resize(np.ascontiguousarray(_halved(frame, size)), size, interpolation=cv2.INTER_AREA)
        self.colour, self.grey = small, cv2.cvtColor(small, cv2.COLOR_RGB2GRAY)
        lab = cv2.cvtColor(small, cv2.COLOR_RGB2Lab)
        bins = cv2.calcHist([lab], [0, 1, 2], None, [8, 16, 16], [0, 256, 64, 192, 64, 192])
        smooth = np.stack([cv2.GaussianBlur(plane, (3, 3), 0.8) for plane in bins])
        self.histogram = smooth / max(float(smooth.sum()), 1e-9)
