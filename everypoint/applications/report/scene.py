"""What the report shows of a video's geometry: pictures of its depth, and the data for ``templates/scene.js``."""

import json
import logging
from dataclasses import dataclass
from pathlib import Path

import numpy as np
from markupsafe import Markup

from everypoint.applications.reconstruction.result import CAMERAS, DEPTH, MOVING, Geometry, Shot, load_geometry
from everypoint.applications.report.colours import depth_colours
from everypoint.base.artifacts.stored_tracks import source_frames
from everypoint.errors import ArtifactError

CLOUD_FRAMES, POINTS_PER_FRAME = 6, 2000
MOST_POSES = 400
MOST_VERDICTS = 20
SAMPLED_FRAMES = 16  # that set the colours of a shot
GEOMETRY_FILES = {CAMERAS: "cameras and points", DEPTH: "depth maps", MOVING: "masks of what moves"}
UNKNOWN = 128  # the grey of unknown depth

logger = logging.getLogger(__name__)


def scene_of(path: Path | None) -> Scene | None:
    """The geometry in a file; None without one, or with a warning if it is damaged."""
    try:
        return Scene(load_geometry(path)) if path else None
    except ArtifactError as error:
        logger.warning("%s", error)
        return None


@dataclass(frozen=True)
class Scene:
    """The geometry of one video in the page."""

    geometry: Geometry
    megabytes = 0.5  # of :meth:`data`, at most

    @property
    def verdicts(self) -> list[str]:
        """A sentence for each shot."""
        shots = self.geometry.shots
        more = [f"and {len(shots) - MOST_VERDICTS} more shots"] if len(shots) > MOST_VERDICTS else []
        return [self._verdict(shot) for shot in shots[:MOST_VERDICTS]] + more

    def frames_of(self, shot: Shot) -> str:
        """A shot's first and last frame, numbered as in the source video and in the names of exported images."""
        numbers = source_frames(self.geometry.meta, shot.stop)
        return f"{numbers[shot.start]} to {numbers[-1]}"

    def _verdict(self, shot: Shot) -> str:
        error = "" if shot.error_px is None else f" The reprojection error of a good track is {shot.error_px:.2f} px."
        return f"Frames {self.frames_of(shot)}: {shot.finding}.{error}"

    @property
    def shot(self) -> Shot | None:
        """The longest shot whose camera moves."""
        moving = (shot for shot in self.geometry.shots if shot.verdict == "moves")
        return max(moving, key=lambda shot: shot.stop - shot.start, default=None)

    def data(self, shot: Shot, frames: np.ndarray) -> Markup:
        """A shot's cameras and a cloud from the depth of some ``frames`` as JSON, which contains only numbers."""
        geometry, step = self.geometry, -(-(shot.stop - shot.start) // MOST_POSES)
        times = np.linspace(shot.start, shot.stop - 1, CLOUD_FRAMES).round().astype(int).tolist()
        points, colours = map(np.concatenate, zip(*(self._cloud(shot, t, frames[t]) for t in times), strict=True))
        height, width = geometry.frame_size
        corners = shot.camera._replace(lens=None).rays(np.array([[0, 0], [width, 0], [width, height], [0, height]]))
        arrays = {"points": points, "poses": geometry.camera_to_world[shot.frames][::step, :3]}
        arrays |= {"colours": colours, "corners": corners}
        return Markup(json.dumps({name: values.round(3).tolist() for name, values in arrays.items()}))

    def _cloud(self, shot: Shot, t: int, frame: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """The world positions [n, 3] and colours [n, 3] of some pixels of frame t that are at rest."""
        geometry, shares = self.geometry, np.random.default_rng(t).random((POINTS_PER_FRAME, 2))
        xy, pose = shares * geometry.frame_size[::-1], geometry.camera_to_world[t]
        cells = t, *geometry.cells_at(xy)
        points = (shot.camera.rays(xy) * geometry.depth[cells][:, None]) @ pose[:3, :3].T + pose[:3, 3]
        kept = np.isfinite(points).all(1) & ~geometry.moving[cells]
        x, y = (shares[kept] * frame.shape[1::-1]).astype(int).T
        return points[kept], frame[y, x]


class DepthPictures:
    """The depth of each frame in RGB: near is bright, and unknown is grey. A shot has one scale of colours."""

    def __init__(self, geometry: Geometry) -> None:
        self._depth, self._ranges = geometry.depth, np.full((len(geometry.depth), 2), np.nan)
        for shot in geometry.shots:
            samples = self._depth[shot.start : shot.stop : max(1, (shot.stop - shot.start) // SAMPLED_FRAMES)]
            if (known := samples[samples > 0].astype(np.float32)).size:
                self._ranges[shot.frames] = np.quantile(1 / known, [0.01, 0.99])

    def __bool__(self) -> bool:
        return bool(np.isfinite(self._ranges).any())

    def __getitem__(self, t: int) -> np.ndarray:
        far, near = self._ranges[t]
        nearness = (1 / self._depth[t].astype(np.float32) - far) / max(near - far, 1e-6)
        picture = depth_colours((255 * np.nan_to_num(nearness).clip(0, 1)).astype(np.uint8))
        picture[np.isnan(nearness)] = UNKNOWN
        return picture
