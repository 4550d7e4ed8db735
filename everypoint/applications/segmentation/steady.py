"""A temporal filter that removes holes, specks and jitter that last one frame from the masks of a sweep.

Each mask is first aligned with the edges of its frame. It is then averaged with the masks of the frames before and
after, which count as far as optical flow or unchanged colours show that a pixel is the same surface.
"""

import itertools
from collections.abc import Iterable, Iterator
from typing import NamedTuple

import cv2
import numpy as np

from everypoint.applications.segmentation.carry import grid_of
from everypoint.applications.segmentation.views import View, logits_of
from everypoint.correspondences.flow.warps import along_edges, resized, steps, trust_in

MAX_LOGIT = 3.0  # more certain logits count no more, or the background would outvote thin parts
STILL_WEIGHT = 0.5  # of the same pixel in a neighbouring frame, if its colour has not changed
STILL_LEVELS = 10.0  # change of colour that halves this weight
HYSTERESIS = 0.25  # share by which a pixel moves towards both neighbouring frames where it exceeds both
THIN_PX, THIN_GAIN = 9, 0.5  # averaging fades parts up to this width, so their contrast is raised by this share
BLUR_PX = 0.8  # standard deviation of the final blur, which closes pinholes


class _Frame(NamedTuple):
    """An image, and the share of each pixel that belongs to the object."""

    image: np.ndarray  # uint8 [H, W, 3]
    inside: np.ndarray  # float32 [H, W] in 0..1


class _Vote(NamedTuple):
    """What a neighbouring frame contributes to the weighted mean of each pixel, float32 [H, W]."""

    total: np.ndarray
    weight: np.ndarray


def steadied(frames: np.ndarray, times: range, first: np.ndarray, masks: Iterable[np.ndarray]) -> Iterator[np.ndarray]:
    """Filter the ``masks`` of the frames after ``times[0]``, whose mask is ``first``. It reads one mask ahead."""
    aligned = (_aligned(frames[t], mask) for t, mask in zip(times, itertools.chain([first], masks), strict=True))
    before = next(aligned)
    if (current := next(aligned, None)) is None:
        return
    _, from_before = _votes(before, current)
    for after in aligned:
        from_after, for_after = _votes(current, after)
        inside = (current.inside + from_before.total + from_after.total) / (1 + from_before.weight + from_after.weight)
        median = inside.clip(np.minimum(before.inside, after.inside), np.maximum(before.inside, after.inside))
        yield _mask_of(inside + HYSTERESIS * (median - inside), current)
        before, current, from_before = current, after, for_after
    yield _mask_of(current.inside, current)  # a single neighbour cannot outvote the last frame


def _aligned(image: np.ndarray, mask: np.ndarray) -> _Frame:
    inside = (mask / (2 * MAX_LOGIT) + 0.5).clip(0, 1)
    view = View.around(mask)
    view.cut(inside)[:] = along_edges(view.cut(inside)[..., None], view.cut(image))[..., 0]
    return _Frame(image, inside)


def _mask_of(inside: np.ndarray, frame: _Frame) -> np.ndarray:
    """Convert averaged coverage [H, W] to logits, after restoring the thin parts that averaging has faded."""
    thin = cv2.morphologyEx(inside, cv2.MORPH_TOPHAT, np.ones((THIN_PX, THIN_PX)))
    thin = np.minimum(thin, frame.inside)  # else the speck of a neighbouring frame would appear in this one
    return logits_of(cv2.GaussianBlur(np.minimum(inside + THIN_GAIN * thin, 1), (0, 0), BLUR_PX))


def _votes(one: _Frame, other: _Frame) -> list[_Vote]:
    """The vote that each of two consecutive frames gets from the other. Far from both masks it is background."""
    size = one.inside.shape
    votes = [_Vote(np.zeros(size, np.float32), np.full(size, 1 + STILL_WEIGHT, np.float32)) for _ in range(2)]
    union = np.maximum(one.inside, other.inside) > 0.5
    if not union.any():
        return votes
    view = View.around(union)
    images = [np.ascontiguousarray(view.cut(frame.image)) for frame in (one, other)]
    change = cv2.blur(cv2.absdiff(images[0], images[1]) @ np.full(3, 1 / 3, np.float32), (3, 3))
    still = STILL_WEIGHT / (1 + (change / STILL_LEVELS) ** 2)
    flows = steps(resized(images[0], grid_of(view)), resized(images[1], grid_of(view)))
    for vote, source, (warp, errors) in zip(votes, (other, one), flows, strict=True):
        inside = np.ascontiguousarray(view.cut(source.inside))
        trust = resized(trust_in(errors), inside.shape)
        view.cut(vote.total)[:] = trust * warp.pull(inside) + still * inside
        view.cut(vote.weight)[:] = trust + still
    return votes
