"""Find dissolves, in which one shot blends into the next so slowly that no pair of frames looks like a cut.

Windows of several lengths slide over the thumbnails of a video. Each is tested in two steps:

* A blend of two unrelated pictures has 0.7 of their contrast, however they move. So the middle frame must have less
  contrast than the ends, and colours between theirs. This is cheap, and few other windows pass it.
* Optical flow then follows each pixel through the window. At the end, the pixels must show an unrelated picture, and
  in the middle the mean of both pictures. After a change of light the pictures are still related. Behind an occluder,
  or where the flow has failed, a pixel shows one picture or the other.
"""

import collections
import functools
import itertools
from collections.abc import Callable, Sequence
from typing import NamedTuple

import cv2
import numpy as np

from everypoint.base.numerics import bilinear
from everypoint.data.video.decoding.cuts.structure import blurred, flow_estimator, structural_change

HALF_WINDOWS = 1, 2, 3, 4, 6, 8, 12, 16, 24, 32, 48  # frames on either side of the middle
CELLS = 4, 3  # columns and rows in which contrast is measured
COLOUR_CELLS = 8, 6  # the same for colours, which motion hardly changes at this size
FLAT = 0.3  # contrast in grey levels that noise alone may have
# The limits were chosen on real clips, with and without fog, blur and changes of light.
MAX_CONTRAST = 0.92  # of the middle frame, as a share of that of the ends
MIN_LEVELS, MAX_COLOUR_RESIDUAL = 8.0, 0.6  # mean difference of the ends' colours, and their :func:`_residual`
MIN_OVERLAP = 0.25  # share of the pixels that must stay inside the frame
MIN_CHANGE = 0.7  # structural change between the ends
MAX_CORRELATION = 0.7  # of the coarse pictures at the ends
MIN_BALANCE = 0.35  # contrast of the fainter end, as a share of the other's
MAX_MISFIT = 0.8  # of the middle frame to a mix of both ends, as a share of its misfit to one end alone
RESIDUAL_WEIGHT = 4 / 3  # in the score


class Dissolve(NamedTuple):
    """How likely a window is a dissolve, 0..1, and the numbers of its first, middle and last frame."""

    score: float
    first: int
    middle: int
    last: int


class DissolveFinder:
    """Tests the windows that end with each new frame. It stores the thumbnails of the longest one."""

    def __init__(self) -> None:
        self._estimator = flow_estimator(quick=True)
        self._frames: collections.deque[_Frame] = collections.deque(maxlen=2 * HALF_WINDOWS[-1] + 1)
        self._count = 0
        self._candidates: list[Dissolve] = []

    def add(self, number: int, thumbnail: np.ndarray) -> None:
        """Add the thumbnail uint8 [h, w, 3] of the frame with this number."""
        frames = self._frames
        if frames and thumbnail.shape != frames[-1].colour.shape:  # black bars have come or gone
            thumbnail = cv2.resize(thumbnail, frames[-1].grey.shape[::-1], interpolation=cv2.INTER_AREA)
        frames.append(_Frame(number, thumbnail, frames[-1].grey if frames else None, self._estimator.calc))
        self._count += 1
        for half in HALF_WINDOWS:
            if 2 * half >= len(frames) or self._count % max(half // 4, 1):  # long windows advance in larger steps
                continue
            first, middle, last = frames[-2 * half - 1], frames[-half - 1], frames[-1]
            if _may_blend(first, middle, last) and (score := _score(list(frames)[-2 * half - 1 :])):
                self._candidates.append(Dissolve(score, first.number, middle.number, last.number))

    def dissolves(self, threshold: float) -> list[Dissolve]:
        """The windows so far with a higher score. Of those that overlap, only the best counts."""
        found: list[Dissolve] = []
        for one in sorted(self._candidates, reverse=True):
            if one.score > threshold and all(one.last <= other.first or other.last <= one.first for other in found):
                found.append(one)
        return found


class _Frame:
    """A thumbnail with its coarse colours, its brightness, and its contrast [2, cells] at two scales."""

    def __init__(
        self, number: int, colour: np.ndarray, grey_before: np.ndarray | None, flow_of: Callable[..., np.ndarray]
    ) -> None:
        self.number, self.colour, self._grey_before, self._flow_of = number, colour, grey_before, flow_of
        self.grey = cv2.cvtColor(colour, cv2.COLOR_RGB2GRAY)
        grey = self.grey.astype(np.float32)
        self.colours = cv2.resize(colour, COLOUR_CELLS, interpolation=cv2.INTER_AREA).astype(np.float32)
        self.brightness = float(self.colours.mean())
        scales = grey, blurred(grey, 1.0), blurred(grey, 3.0)
        energies = ((finer - coarser) ** 2 for finer, coarser in itertools.pairwise(scales))
        self.contrast = np.sqrt([cv2.resize(of, CELLS, interpolation=cv2.INTER_AREA).ravel() for of in energies]) + FLAT

    @functools.cached_property
    def flow(self) -> np.ndarray:
        """The flow [h, w, 2] from the frame before to this one."""
        return self._flow_of(self._grey_before, self.grey, None)


def _may_blend(first: _Frame, middle: _Frame, last: _Frame) -> bool:
    """Whether the middle frame has colours between those of the ends, and less contrast than dimming explains."""
    if cv2.norm(first.colours, last.colours, cv2.NORM_L1) < MIN_LEVELS * first.colours.size:
        return False
    dimming = min(1.0, 2 * middle.brightness / (first.brightness + last.brightness))
    is_lower = middle.contrast < MAX_CONTRAST * dimming / 2 * (first.contrast + last.contrast)
    loses_contrast = 2 * is_lower.sum(axis=1).min() >= is_lower.shape[1]  # in half of the cells, at both scales
    return bool(loses_contrast and _residual(first.colours, middle.colours, last.colours) < MAX_COLOUR_RESIDUAL)


def _residual(first: np.ndarray, middle: np.ndarray, last: np.ndarray) -> float:
    """How far ``middle`` is from the mean of the others, as a share of their difference; 0.5 if it equals one."""
    return float(np.abs(middle - (first + last) / 2).mean() / np.abs(first - last).mean())


def _score(window: Sequence[_Frame]) -> float:
    """How likely a window is a dissolve, 0..1: the more its ends differ, the less exact the blend has to be."""
    pictures, inside = _along_the_flow(window)
    if inside.mean() < MIN_OVERLAP:
        return 0.0
    start, end = (cv2.cvtColor(picture, cv2.COLOR_RGB2GRAY) for picture in pictures[::2])
    change = structural_change(start, end, inside)
    coarse = np.stack([blurred(picture)[inside] for picture in pictures])  # the flow's errors matter less in these
    first, middle, last = (coarse - coarse.mean(axis=1, keepdims=True)).reshape(3, -1)
    if change < MIN_CHANGE or not _shows_both(first, middle, last):
        return 0.0
    return max(0.0, 1 - RESIDUAL_WEIGHT * _residual(first, middle, last) / change)


def _shows_both(first: np.ndarray, middle: np.ndarray, last: np.ndarray) -> bool:
    """Whether the ends are two different pictures, and the middle contains both. All are vectors with a mean of 0.

    In fog or darkness, one end is hardly a picture, and the other explains the middle alone.
    """
    fainter, stronger = sorted(float(np.linalg.norm(end)) for end in (first, last))
    if fainter <= MIN_BALANCE * stronger or first @ last >= MAX_CORRELATION * fainter * stronger:
        return False
    return _misfit(middle, first, last) < MAX_MISFIT * min(_misfit(middle, first), _misfit(middle, last))


def _misfit(target: np.ndarray, *vectors: np.ndarray) -> float:
    """The distance of a vector from the nearest linear combination of others."""
    basis = np.column_stack(vectors)
    return float(np.linalg.norm(target - basis @ np.linalg.lstsq(basis, target)[0]))


def _along_the_flow(window: Sequence[_Frame]) -> tuple[list[np.ndarray], np.ndarray]:
    """The first, middle and last frame, warped onto the first, and which of its pixels [h, w] stay inside the frame."""
    height, width = window[0].grey.shape
    y, x = np.mgrid[:height, :width].astype(np.float32)
    pictures, inside = [window[0].colour.astype(np.float32)], np.ones((height, width), bool)
    for frame in window[1:]:
        step = bilinear.read(frame.flow, x, y)
        x, y = x + step[..., 0], y + step[..., 1]
        inside &= (x >= 0) & (x <= width - 1) & (y >= 0) & (y <= height - 1)
        if frame in (window[len(window) // 2], window[-1]):
            pictures.append(bilinear.read(frame.colour.astype(np.float32), x, y))
    return pictures, inside
