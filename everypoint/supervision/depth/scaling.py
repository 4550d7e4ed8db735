"""Turn the numbers of a user's depth files into depth, with one scale for the whole video."""

import logging
from collections.abc import Sequence

import numpy as np

from everypoint.config.depth import DepthFiles

logger = logging.getLogger(__name__)

FAR = 50.0  # depth of the farthest level of 8-bit maps, whose nearest level has depth 1
USUAL_METRES = (0.05, 1000.0)  # a scene outside this range has another unit, and is scaled to a median depth of 1
NO_SURFACE = 65504.0  # renderers write at least this for the background; it is the largest float16
NO_READING = 2**16 - 1  # of a depth camera, beside 0


class DepthScale:
    """Converts the maps of one video.

    Args:
        options: how the numbers are meant.
        samples: some maps from all over the video, as they are stored.
        name: of the files, for messages.
    """

    def __init__(self, options: DepthFiles, samples: Sequence[np.ndarray], name: str) -> None:
        self._options, self._factor = options, 1.0
        self.metric = samples[0].dtype != np.uint8
        if not self.metric:
            message = "%s has 8 bits, so it is read as relative depth in which bright is %s (see depth.bright)"
            logger.warning(message, name, options.bright)
            return
        if samples[0].dtype.kind == "f" and options.unit != DepthFiles.model_fields["unit"].default:
            logger.warning("%s has floats, so depth.unit has no effect; it applies to integers", name)
        surfaces = _surfaces(np.concatenate([self.depth(values).ravel() for values in samples]))
        median = float(np.median(surfaces))
        nearest = surfaces.min() if options.inverse else median  # disparities grow without bound towards the camera
        if nearest < USUAL_METRES[0] or median > USUAL_METRES[1]:
            self._factor, self.metric = 1 / median, False
            if not options.inverse:  # disparities rarely have a unit
                message = "%s would put the scene %.3g m away, so it is read as relative depth; %s"
                logger.warning(message, name, median, "check its unit and depth.inverse")

    def depth(self, values: np.ndarray) -> np.ndarray:
        """The depth of stored values [h, w], as floats. Unknown depth is not finite or not positive."""
        if values.dtype == np.uint8:
            levels = values / 255
            if self._options.bright == "near":
                return 1 / (1 / FAR + (1 - 1 / FAR) * levels)
            return np.where(values > 0, 1 + (FAR - 1) * levels, 0)  # black marks the holes of depth cameras
        numbers = values.astype(np.float64) * (1 if values.dtype.kind == "f" else self._options.unit)
        if self._options.inverse:
            with np.errstate(divide="ignore", over="ignore"):  # disparity 0 becomes infinite, which means unknown
                return self._factor / numbers
        if values.dtype == np.uint16:
            numbers[values == NO_READING] = 0
        return self._factor * numbers


def _surfaces(depth: np.ndarray) -> np.ndarray:
    """The known depths, without a renderer's background. If none is known, a single depth of 1."""
    known = depth[np.isfinite(depth) & (depth > 0)]
    surfaces = known[known < NO_SURFACE]
    return surfaces if len(surfaces) else known if len(known) else np.ones(1)
