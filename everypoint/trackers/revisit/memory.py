"""The earlier views in which points are remembered."""

from collections.abc import Mapping

import cv2
import numpy as np

from everypoint.geometry import scale_index
from everypoint.trackers.revisit.keypoints import Keypoints, detect
from everypoint.trackers.revisit.placement import carried
from everypoint.trackers.sweep.checkpoint import State

ZOOM = 1.5  # of the frames in which keypoints are detected
MAX_IMAGES = 32  # that wait for the detection; their keypoints take a quarter of the memory


class ViewMemory:
    """Frames by their numbers. Positions are index points of frames of ``size`` (H, W), best of about 256x256 pixels.

    A frame's keypoints are detected when they are first needed. No result depends on which other views it holds.
    """

    def __init__(self, size: tuple[int, int], known: Mapping[int, Keypoints] | None = None) -> None:
        self._size, self._image_size = size, (round(ZOOM * size[0]), round(ZOOM * size[1]))
        self._images: dict[int, np.ndarray] = {}
        self._keypoints = dict(known or {})

    def add(self, t: int, frame: np.ndarray) -> None:
        """Remember a frame uint8 [h, w, 3] of any size."""
        if t not in self._images and t not in self._keypoints:
            self._images[t] = cv2.resize(cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY), self._image_size[::-1])
        if len(self._images) > MAX_IMAGES:
            self._keypoints_of(next(iter(self._images)))

    def keep(self, views: np.ndarray) -> None:
        """Forget all but these views."""
        kept = set(np.unique(views).tolist())
        self._images = {t: image for t, image in self._images.items() if t in kept}
        self._keypoints = {t: keypoints for t, keypoints in self._keypoints.items() if t in kept}

    def predict(self, views: np.ndarray, warps: np.ndarray, t: int) -> tuple[np.ndarray, np.ndarray]:
        """Carry the ``warps`` [N, 2, 3] of points in the ``views`` [N] into the view ``t``; see :func:`carried`."""
        found, counts = np.empty_like(warps), np.empty(len(warps), int)
        for view in np.unique(views).tolist():
            rows = views == view
            found[rows], counts[rows] = carried(warps[rows], self._keypoints_of(view), self._keypoints_of(t))
        return found, counts

    def keypoints(self, views: np.ndarray) -> dict[int, Keypoints]:
        """Those of some views, which another memory may get as ``known``."""
        return {view: self._keypoints_of(view) for view in np.unique(views).tolist()}

    def state(self) -> State:
        """The keypoints of all views, for a checkpoint."""
        return {str(t): self._keypoints_of(t)._asdict() for t in [*self._keypoints, *self._images]}

    def restore(self, state: State) -> None:
        """The inverse of :meth:`state`."""
        self._images, self._keypoints = {}, {int(t): Keypoints(**arrays) for t, arrays in state.items()}

    def _keypoints_of(self, t: int) -> Keypoints:
        if t not in self._keypoints:
            xy, descriptors = detect(self._images.pop(t))
            self._keypoints[t] = Keypoints(scale_index(xy, self._image_size, self._size), descriptors)
        return self._keypoints[t]
