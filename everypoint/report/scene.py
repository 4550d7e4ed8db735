"""What the report shows of a video's geometry: pictures of its depth, and the data for ``templates/scene.js``."""

from __future__ import annotations

import json
import logging
from dataclasses import dataclass
from pathlib import Path

import numpy as np
from markupsafe import Markup

from everypoint.errors import ArtifactError
from everypoint.reconstruction.result import Geometry, Shot, load_geometry
from everypoint.report.colours import depth_colours

MOST_POINTS, MOST_POSES = 4000, 400  # of the cloud in the page
MOST_VERDICTS = 20
SAMPLED_FRAMES = 16  # that set the colours of a shot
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
    megabytes = 0.25  # of :meth:`data`, at most

    @property
    def verdicts(self) -> list[str]:
        """A sentence for each shot."""
        shots = self.geometry.shots
        more = [f"and {len(shots) - MOST_VERDICTS} more shots"] if len(shots) > MOST_VERDICTS else []
        return [f"{str(shot).capitalize()}." for shot in shots[:MOST_VERDICTS]] + more

    @property
    def shot(self) -> Shot | None:
        """The longest shot whose camera moves."""
        moving = (shot for shot in self.geometry.shots if shot.verdict == "moves")
        return max(moving, key=lambda shot: shot.stop - shot.start, default=None)

    def data(self, shot: Shot) -> Markup:
        """The points and the cameras of a shot as JSON, which contains only numbers."""
        geometry = self.geometry
        rows = geometry.points_of(shot)
        rows, step = rows[:: -(-len(rows) // MOST_POINTS) or 1], -(-(shot.stop - shot.start) // MOST_POSES)
        height, width = geometry.frame_size
        corners = shot.camera._replace(lens=None).rays(np.array([[0, 0], [width, 0], [width, height], [0, height]]))
        arrays = {"points": geometry.points[rows], "poses": geometry.camera_to_world[shot.frames][::step, :3]}
        arrays |= {"colours": geometry.colours[rows], "corners": corners}
        return Markup(json.dumps({name: values.round(4).tolist() for name, values in arrays.items()}))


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
