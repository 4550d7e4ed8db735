"""The candidates of the selection: guesses of where points are in all frames, each with what its source knows."""

from typing import Any, NamedTuple

import cv2
import numpy as np
from scipy.special import logit

from everypoint.geometry import scale_index
from everypoint.trackers.alignment.templates import TemplateFits
from everypoint.trackers.chaining.cycle import Flows
from everypoint.trackers.confidence.regression import Predictors

CAMERA_GRID = 16  # points along each side of a frame, whose flows give the camera's motion
CAMERA_TOLERANCE_PX = 1.0


class Candidate(NamedTuple):
    """The positions of N points in T frames according to one source."""

    kind: str  # of the source; the network knows those that it was trained with
    xy: np.ndarray  # [T, N, 2], index points
    shape: np.ndarray | None = None  # [T, N, 2, 2], how their surroundings are deformed since the queries
    cues: Predictors | None = None  # [T, N] each, which only this source has
    visible_above: np.ndarray | None = None  # [T, N]; where it is not NaN, its source shows it from this merit on
    min_merit: np.ndarray | None = None  # [T, N]; where it is not NaN, it raises the networks' merit to this

    @property
    def visible(self) -> np.ndarray:
        """Where its source sees the points, bool [T, N]. Only those of :func:`tracked` tell that."""
        return self.cue("visible") > 0

    def cue(self, name: str) -> np.ndarray:
        """One of its own cues. As for the networks, one that it lacks is 0 or false."""
        return (self.cues or {}).get(name, np.zeros(self.xy.shape[:-1], bool))

    def with_cues(self, more: Predictors) -> Candidate:
        """The candidate with further cues."""
        return self._replace(cues=(self.cues or {}) | more)

    def part(self, index: tuple[slice | np.ndarray, ...]) -> Candidate:
        """The candidate at an ``index`` of its frames and points."""
        cues = {name: values[index] for name, values in (self.cues or {}).items()}
        shape, *limits = (None if of is None else of[index] for of in (self.shape, self.visible_above, self.min_merit))
        return Candidate(self.kind, self.xy[index], shape, cues, *limits)

    def among(self, track: Candidate, chosen: np.ndarray) -> Candidate:
        """This candidate of the ``chosen`` points, bool [N], as one of all. The others keep to the ``track``."""

        def padded(values: np.ndarray | None, others: np.ndarray | float) -> Any:
            if values is None:
                return None
            whole = np.empty((len(values), len(chosen), *values.shape[2:]), np.float32)
            whole[:], whole[:, chosen] = others, values
            return whole

        cues = {name: padded(values, 0) for name, values in (self.cues or {}).items()}
        limits = padded(self.visible_above, np.nan), padded(self.min_merit, np.nan)
        return Candidate(self.kind, padded(self.xy, track.xy), padded(self.shape, np.eye(2)), cues, *limits)

    def deformed(self, before: np.ndarray) -> Candidate:
        """The candidate for points whose surroundings had the shapes [N, 2, 2] already where it starts."""
        return self if self.shape is None else self._replace(shape=self.shape @ before)

    def scaled(self, size: tuple[int, int], new_size: tuple[int, int]) -> Candidate:
        """The candidate of frames of ``size`` (H, W) in frames of a ``new_size``."""
        return self._replace(xy=scale_index(self.xy, size, new_size).astype(np.float32))


def tracked(kind: str, xy: np.ndarray, visible: np.ndarray, confidence: np.ndarray | None = None) -> Candidate:
    """The tracks of a tracker that has its own opinion of them."""
    cues = {"visible": 2.0 * visible - 1}
    if confidence is not None:
        cues["confidence"] = logit(confidence.clip(0.01, 0.99)) / 3
    return Candidate(kind, xy, cues=cues)


def by_templates(fits: TemplateFits) -> Candidate:
    """Where template alignment has followed the points."""
    misfits = {"misfit": fits.misfit, "step": fits.step, "on the track": fits.on_track, "deviation": fits.deviation}
    cues = {name: _logged(values) for name, values in misfits.items()}
    return Candidate("template", fits.warp[..., 2], fits.warp[..., :2], cues)


def by_neighbours(xy: np.ndarray, shape: np.ndarray | None, track: np.ndarray) -> Candidate:
    """Where other tracks around the queries have gone. Where that is NaN, the points keep to their ``track``."""
    unknown = np.isnan(xy[..., 0])
    shape = None if shape is None else np.where(unknown[..., None, None], np.eye(2, dtype=np.float32), shape)
    return Candidate("neighbours", np.where(unknown[..., None], track, xy), shape, {"unknown": unknown})


def _logged(misfit: np.ndarray) -> np.ndarray:
    return np.log(0.02 + np.fmin(misfit, 10)) + 1


def at_rest(queries: np.ndarray, frames: int) -> Candidate:
    """Queries [N, 3] that stay where they are in the image."""
    return Candidate("rest", np.broadcast_to(queries[:, 1:], (frames, len(queries), 2)))


def with_camera(queries: np.ndarray, camera: np.ndarray) -> Candidate:
    """Queries [N, 3] that rest in a plane, into which the homographies ``camera`` [T, 3, 3] map each frame."""
    homographies = np.linalg.pinv(camera)[:, None] @ camera[queries[:, 0].astype(int)]  # [T, N, 3, 3]
    moved = np.matvec(homographies, np.column_stack([queries[:, 1:], np.ones(len(queries))]))
    depth = moved[..., 2:].clip(min=1e-2)  # a point behind the camera lands far outside the frame
    xy = moved[..., :2] / depth
    shape = (homographies[..., :2, :2] - xy[..., None] * homographies[..., 2:, :2]) / depth[..., None]
    return Candidate("camera", xy.astype(np.float32), shape.astype(np.float32))


def camera_by_flows(flows: Flows, frames: int) -> np.ndarray:
    """Homographies [T, 3, 3] from each frame to the first one: the motion that most of the image shares."""
    cells = np.indices((CAMERA_GRID, CAMERA_GRID)).reshape(2, -1).T + 0.5
    grid, camera = (cells * flows.size[::-1] / CAMERA_GRID).astype(np.float32), [np.eye(3)]
    for t in range(1, frames):
        before = grid + np.nan_to_num(flows.sample(t, t - 1, grid))
        step = cv2.findHomography(grid, before, cv2.RANSAC, CAMERA_TOLERANCE_PX, maxIters=200)[0]
        camera.append(camera[-1] if step is None else camera[-1] @ step)
    return np.array(camera)
