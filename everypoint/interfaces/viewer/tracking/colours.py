"""Dense motion as colours that stick to the surface: every pixel keeps the colour of the frame that was tracked."""

from __future__ import annotations

import functools

import cv2
import numpy as np

from everypoint.applications.report.colours import query_colours
from everypoint.base.artifacts.stored_dense import Dense

FIELDS = 32  # of the pattern, along the longer side
DARKER = 0.72  # every second field


class Colours:
    """The colours of one frame's pixels, drawn where these pixels are in other frames."""

    def __init__(self, dense: Dense) -> None:
        self.dense = dense
        self._shape = dense.visible.shape[1:]  # h, w
        self._cell = np.array(dense.size[::-1]) / self._shape[::-1]  # size (x, y) of a cell in px
        rows, columns = np.indices(self._shape)
        self._centres = (np.stack([columns, rows], axis=-1).reshape(-1, 2) + 0.5) * self._cell

    @functools.cached_property
    def _colours(self) -> np.ndarray:
        """The colour of every cell, uint8 [h * w, 3]: hue along x, lightness along y, and a pattern of squares."""
        queries = np.column_stack([np.zeros(len(self._centres)), self._centres])
        fields = (self._centres * FIELDS / max(self.dense.size)).astype(int).sum(axis=1)
        return (query_colours(queries, self.dense.size) * np.where(fields % 2, DARKER, 1)[:, None]).astype(np.uint8)

    def png(self, t: int) -> bytes:
        """The colours in frame t as a PNG that is transparent where no visible pixel is."""
        visible = self.dense.visible[t].reshape(-1)
        moved = self._centres + self.dense.steps[t].reshape(-1, 2) * np.float32(self.dense.unit)
        picture = splat((moved / self._cell - 0.5)[visible], self._colours[visible], self._shape)
        return cv2.imencode(".png", picture[..., [2, 1, 0, 3]], [cv2.IMWRITE_PNG_COMPRESSION, 1])[1].tobytes()


def splat(xy: np.ndarray, colours: np.ndarray, shape: tuple[int, int]) -> np.ndarray:
    """Draw colours uint8 [N, 3] at index positions [N, 2] into an image of ``shape`` (h, w): uint8 [h, w, 4], RGBA.

    Each colour fills the pixels around its position, so that surfaces that come closer have no holes. The nearest pixel
    is filled last. Pixels without a colour are transparent.
    """
    height, width = shape
    picture = np.zeros((height + 2, width + 2, 4), np.uint8)  # with a border for what lies outside
    filled = np.concatenate([colours, np.full((len(colours), 1), 255, np.uint8)], axis=1)
    around = np.array([(0, 0), (1, 0), (0, 1), (1, 1)])
    for position in (*(np.floor(xy) + around[:, None]), np.round(xy)):
        column, row = np.clip(position + 1, 0, [width + 1, height + 1]).astype(int).T
        picture[row, column] = filled
    return picture[1:-1, 1:-1]
