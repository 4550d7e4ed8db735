"""Carries masks along optical flow: on to the next key frame, and from both key frames to the frames between."""

from collections.abc import Iterator

import numpy as np

from everypoint.applications.segmentation.views import View
from everypoint.correspondences.flow.warps import CHANGE, Warp, resized, steps, trust_in

CELLS = 320**2  # of the grid on which flows are computed


class Stretch:
    """The frames from one key frame to the next, in a crop. It starts with the first one's image and mask."""

    def __init__(self, view: View, image: np.ndarray, mask: np.ndarray) -> None:
        self._view, self._grid = view, grid_of(view)
        self._image, self._carried = self._small(image), [self._start(mask)]
        self._back: list[tuple[Warp, np.ndarray]] = []

    def extend(self, image: np.ndarray) -> None:
        """Carry the mask on to the next frame, uint8 [H, W, 3]."""
        before, self._image = self._image, self._small(image)
        forth, back = steps(self._image, before)
        self._carried.append(_pulled(self._carried[-1], *forth))
        self._back.append(back)
        self._change = forth[1][..., 1]

    @property
    def mask(self) -> np.ndarray:
        """The carried mask in the last frame."""
        return self._view.paste(self._carried[-1][..., 0])

    @property
    def trust(self) -> np.ndarray:
        """How well each pixel [H, W] of the last frame was followed, 0 to 1; negative outside the crop."""
        return self._view.paste(_trust(self._carried[-1]))

    @property
    def fails(self) -> bool:
        """Whether the object has reached an edge of the crop, or has suddenly changed its colours, as when occluded."""
        logits = self._carried[-1][..., 0]
        return self._view.cuts_off(logits) or self._change[logits > 0].sum() > CHANGE * np.count_nonzero(logits > 0)

    def between(self, last: np.ndarray) -> Iterator[np.ndarray]:
        """Interpolate the masks of the inner frames from both key frames, weighted by distance and flow reliability."""
        gap, behind = len(self._back), [self._start(last)]
        for step in self._back[:0:-1]:
            behind.append(_pulled(behind[-1], *step))
        for k in range(1, gap):
            one, other = self._carried[k], behind[gap - k]
            first, second = (gap - k) * _trust(one), k * _trust(other)
            yield self._view.paste((first * one[..., 0] + second * other[..., 0]) / (first + second))

    def _small(self, image: np.ndarray) -> np.ndarray:
        return resized(np.ascontiguousarray(self._view.cut(image)), self._grid)

    def _start(self, mask: np.ndarray) -> np.ndarray:
        """The initial state [h, w, 3]: the mask's logits, and zeros for the accumulated cycle and colour errors."""
        return np.pad(self._small(mask)[..., None], ((0, 0), (0, 0), (0, 2)))


def grid_of(view: View) -> tuple[int, int]:
    """The size (h, w) at which the flows of a crop are computed."""
    scale = min(2.0, (CELLS / (view.width * view.height)) ** 0.5)
    return round(scale * view.height), round(scale * view.width)


def _pulled(carried: np.ndarray, warp: Warp, errors: np.ndarray) -> np.ndarray:
    """Warp a carried state to the next frame, and accumulate the errors of this step."""
    moved = warp.pull(carried)
    moved[..., 1:] += errors
    return moved


def _trust(carried: np.ndarray) -> np.ndarray:
    return trust_in(carried[..., 1:])
