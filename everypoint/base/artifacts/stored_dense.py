"""Dense tracks: where every pixel of one frame is in all frames, in one compact file.

Displacements are stored as 16-bit integers for cells of one or more pixels, and read for every pixel: between two
motions the nearest one counts, so that edges stay sharp.
"""

from __future__ import annotations

import json
import math
import os
from dataclasses import dataclass, field, replace
from typing import Any, Self

import numpy as np
from numpy.typing import ArrayLike

from everypoint import geometry
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.stored_tracks import source_frames
from everypoint.base.numerics import bilinear
from everypoint.base.numerics.bounds import VideoBounds
from everypoint.base.track_arrays import in_shots_of
from everypoint.errors import ArtifactError

MOST_STEPS = 32767
FINEST = 1 / 32  # px per step: tracks are not that exact, and finer steps would only store noise
CONFIDENCE_LEVELS = 20  # above 0; few levels compress well
APART = 1.0  # px between the nearest motion and the mean around a pixel, from which they are different surfaces


@dataclass(frozen=True, eq=False)
class Dense:
    """Dense tracks as they are stored. :class:`everypoint.Dense` extends it and explains its arrays."""

    frame: int
    size: tuple[int, int]
    steps: np.ndarray = field(repr=False)
    unit: float
    visible: np.ndarray = field(repr=False)
    meta: dict[str, Any] = field(default_factory=dict)
    confidence: np.ndarray | None = field(default=None, repr=False)
    depth: np.ndarray | None = field(default=None, repr=False)

    @classmethod
    def of(
        cls,
        frame: int,
        size: tuple[int, int],
        displacements: np.ndarray,
        visible: np.ndarray,
        meta: dict[str, Any],
        depth: np.ndarray | None = None,
    ) -> Self:
        """From displacements float32 [T, h, w, 2] in px of the original frame, and visible bool [T, h, w]."""
        longest = max(1.0, float(displacements.max()), -float(displacements.min()))
        unit = max(FINEST, 2.0 ** math.ceil(math.log2(longest / MOST_STEPS)))
        steps = np.stack([np.round(moved / np.float32(unit)).astype(np.int16) for moved in displacements])
        return cls(frame, size, steps, unit, visible, depth=depth).with_meta(meta)

    def with_meta(self, meta: dict[str, Any]) -> Self:
        """The same tracks with this description, and occluded beyond its cuts."""
        in_shot = in_shots_of(np.array([[self.frame]]), meta.get("cuts", []), len(self))
        return replace(self, visible=self.visible & in_shot[..., None], meta=meta)

    def with_confidence(self, confidence: np.ndarray) -> Self:
        """The same tracks with a confidence [T, h, w] from 0 to 1, rounded as in their file."""
        return replace(self, confidence=_of_levels(_levels(confidence)))

    def within(self, cells: np.ndarray) -> Self:
        """The same tracks for some cells, bool [h, w]. The others are never visible, and have no depth."""
        confidence = None if self.confidence is None else self.confidence * cells
        depth = None if self.depth is None else np.where(cells, self.depth, np.float32(np.nan))
        return replace(self, visible=self.visible & cells, confidence=confidence, depth=depth)

    def __len__(self) -> int:
        """The number of frames."""
        return len(self.steps)

    @property
    def source_frames(self) -> np.ndarray:
        """The numbers of the T frames in the source video, int64 [T], from 0."""
        return source_frames(self.meta, len(self))

    def at(self, t: int) -> tuple[np.ndarray, np.ndarray]:
        """Where every pixel is in frame t: raster positions float32 [H, W, 2], and visible bool [H, W]."""
        t, (height, width) = self._bounds.frame(t), self.size
        centres = geometry.index_to_raster(np.stack(np.meshgrid(np.arange(width), np.arange(height)), -1))
        xy, visible = self._read(slice(t, t + 1), centres.reshape(-1, 2).astype(np.float32))
        return xy.reshape(height, width, 2), visible.reshape(height, width)

    def track(self, points: ArrayLike) -> tuple[np.ndarray, np.ndarray]:
        """The tracks of raster points [N, 2] of the tracked frame: xy float32 [T, N, 2], and visible bool [T, N].

        Rows (t, x, y) of that frame work too. Raises :class:`InputError` for points outside it.
        """
        return self._read(slice(None), self._bounds.positions_in(self.frame, points))

    def save(self, path: str | os.PathLike[str]) -> None:
        """Write one compact file, which :func:`load_dense` reads."""
        save_dense(path, self)

    @property
    def _bounds(self) -> VideoBounds:
        return VideoBounds.of_result(self.meta, len(self), self.size)

    def _read(self, frames: slice, points: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Where points [N, 2] are in some frames: the mean of the cells around them, or the nearest one at an edge."""
        h, w = self.steps.shape[1:3]
        xy = geometry.raster_to_index(geometry.scale_raster(points, self.size, (h, w)))
        cells, across, down = bilinear.corners(xy, np.array([w, h]))
        row, column = divmod(np.choose((across >= 0.5) + 2 * (down >= 0.5), cells), w)
        steps, across, down = self.steps[frames].reshape(-1, h * w, 2), across[:, None], down[:, None]
        top, low = ((1 - across) * steps[:, left] + across * steps[:, right] for left, right in (cells[:2], cells[2:]))
        mean, nearest = (1 - down) * top + down * low, self.steps[frames, row, column]
        edge = np.abs(mean - nearest).max(-1, keepdims=True) * self.unit > APART
        moved = np.where(edge, nearest, mean) * np.float32(self.unit)
        return (points + moved).astype(np.float32), self.visible[frames, row, column]


def _levels(confidence: np.ndarray) -> np.ndarray:
    return np.round(confidence * np.float32(CONFIDENCE_LEVELS)).astype(np.uint8)


def _of_levels(levels: np.ndarray) -> np.ndarray:
    return levels / np.float32(CONFIDENCE_LEVELS)


def save_dense(path: str | os.PathLike[str], dense: Dense) -> None:
    """Write dense tracks as one npz. Equal tracks give equal bytes."""
    changes = np.diff(dense.steps, axis=0, prepend=np.int16(0))  # small numbers: half the size; they wrap around
    rated = {} if dense.confidence is None else {"confidence": _levels(dense.confidence)}
    atomic.save_npz(
        path,
        compressed=True,
        changes=changes,
        visible=np.packbits(dense.visible, axis=None),
        unit=np.float64(dense.unit),
        frame=np.int64(dense.frame),
        frame_size=np.array(dense.size, np.int64),
        meta=np.array(json.dumps(dense.meta, sort_keys=True)),
        **rated,
        **({} if dense.depth is None else {"depth": dense.depth}),
    )


def load_dense(path: str | os.PathLike[str]) -> Dense:
    """Read dense tracks; raises :class:`ArtifactError` if the file is missing, damaged or of another kind."""
    data = atomic.load_npz(path)
    try:
        steps = np.cumsum(data["changes"], axis=0, dtype=np.int16)
        visible = np.unpackbits(data["visible"], count=steps[..., 0].size).reshape(steps.shape[:3]).astype(bool)
        height, width = (int(side) for side in data["frame_size"])
        meta = json.loads(str(data["meta"]))
        confidence = _of_levels(data["confidence"]).reshape(visible.shape) if "confidence" in data else None
        depth = data["depth"].reshape(visible.shape) if "depth" in data else None
        return Dense(int(data["frame"]), (height, width), steps, float(data["unit"]), visible, meta, confidence, depth)
    except (KeyError, ValueError, IndexError, TypeError) as error:
        raise ArtifactError(f"{path} contains no dense tracks", str(error), "track the video again") from error
