"""The cameras, points and depth of a video, and their files."""

import json
import os
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from everypoint.applications.reconstruction.camera import Camera
from everypoint.applications.reconstruction.corners import CornerTracks
from everypoint.base.artifacts import atomic
from everypoint.config.applications.measure import Lens
from everypoint.errors import ArtifactError

SCHEMA_VERSION = 1
CAMERAS, DEPTH, MOVING = "geometry.npz", "depth.npy", "moving.npy"
VERDICTS = {
    "still": "the camera stands still",
    "turns": "the camera only turns",
    "moves": "the camera moves",
    "unsolved": "the camera could not be solved",
}


class Shot(NamedTuple):
    """Frames that were solved together. They share a camera, a world and a scale.

    Attributes:
        start, stop: the frames start <= t < stop.
        verdict: ``still``, ``turns``, ``moves`` or ``unsolved``.
        camera: its inner parameters. Unless ``focal_known``, the focal length only fits the poses.
        focal_known: whether the focal length was given or could be determined.
        error_px: the reprojection error of a good track, in pixels of the original frames.
        unit: of positions and depth: ``metre``, or ``relative`` for a median depth of about 1.
        reason: why an unsolved shot could not be solved, or why a solved one withholds its focal length.
    """

    start: int
    stop: int
    verdict: str
    camera: Camera
    focal_known: bool = False
    error_px: float | None = None
    unit: str = "relative"
    reason: str = ""

    @property
    def frames(self) -> slice:
        """Its frames, as an index."""
        return slice(self.start, self.stop)

    @property
    def finding(self) -> str:
        """The verdict in words, with the focal length and the distortion, or with the reason why they are unknown."""
        because = f", because {self.reason}" if self.reason else ""
        if self.verdict == "unsolved":
            return VERDICTS[self.verdict] + because
        focal = f"is {self.camera.focal[0]:.0f} px" if self.focal_known else f"could not be determined{because}"
        k1 = self.camera.lens.distortion[0] if self.camera.lens and self.camera.lens.distortion else 0
        amount = f", k1 = {k1:.2g}" if self.focal_known else ""  # k1 is relative to the focal length
        distortion = f" (the lens distorts{amount})" if k1 else ""
        return f"{VERDICTS[self.verdict]}, and its focal length {focal}{distortion}"

    def __str__(self) -> str:
        return f"frames {self.start} to {self.stop - 1}: {self.finding}"


@dataclass(frozen=True, eq=False)
class Geometry:
    """Cameras and depth as the library passes them around. :class:`everypoint.Geometry` explains the arrays."""

    shots: tuple[Shot, ...]
    camera_to_world: np.ndarray
    depth: np.ndarray
    moving: np.ndarray
    tracks: CornerTracks
    at_rest: np.ndarray
    points: np.ndarray
    colours: np.ndarray
    frame_size: tuple[int, int]
    meta: dict[str, Any] = field(default_factory=dict)

    def __repr__(self) -> str:
        return f"Geometry({'; '.join(map(str, self.shots))})"

    @property
    def intrinsics(self) -> np.ndarray:
        """The matrices K, float64 [T, 3, 3], in raster pixels; NaN without a known focal length."""
        found = np.full((len(self.camera_to_world), 3, 3), np.nan)
        for shot in self.shots:
            found[shot.frames] = shot.camera.matrix if shot.focal_known else np.nan
        return found

    def points_of(self, shot: Shot) -> np.ndarray:
        """The indices [n] of the tracks of a shot that have a position in its world."""
        rows = self.tracks.seen_in(shot.start, shot.stop)
        return rows[np.isfinite(self.points[rows, 0])]

    def corners_in(self, t: int) -> tuple[np.ndarray, np.ndarray]:
        """The raster positions [n, 2] and the depths [n] of the triangulated corners that frame t shows."""
        rows, pose = self.tracks.seen_in(t, t + 1), self.camera_to_world[t]
        depths = (self.points[rows] - pose[:3, 3]) @ pose[:3, 2]
        return self.tracks.at(rows[depths > 0], t), depths[depths > 0]

    def cells_at(self, xy: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """The rows and columns of ``depth`` and ``moving`` that are nearest to raster positions [..., 2]."""
        sides = np.array(self.depth.shape[:0:-1])
        cells = np.nan_to_num(xy * sides / self.frame_size[::-1]).clip(0, sides - 1).astype(int)
        return cells[..., 1], cells[..., 0]

    def save(self, folder: str | os.PathLike[str]) -> None:
        """Write ``geometry.npz``, ``depth.npy`` and ``moving.npy`` into a folder, as the workflow does."""
        atomic.save_npy(Path(folder) / DEPTH, self.depth)
        atomic.save_npy(Path(folder) / MOVING, self.moving)
        atomic.save_npz(
            Path(folder) / CAMERAS,
            schema_version=np.int64(SCHEMA_VERSION),
            shots=np.array(json.dumps([_plain(shot) for shot in self.shots])),
            meta=np.array(json.dumps(self.meta, sort_keys=True)),
            frame_size=np.array(self.frame_size, np.int64),
            track_first=self.tracks.first,
            track_offsets=self.tracks.offsets,
            track_xy=self.tracks.xy,
            **{name: getattr(self, name) for name in ("camera_to_world", "intrinsics", "at_rest", "points", "colours")},
        )


def load_geometry(path: str | os.PathLike[str]) -> Geometry:
    """Read a folder of geometry, its ``geometry.npz``, or a video's folder of results that contains one.

    Raises :class:`ArtifactError` if it is missing or damaged.
    """
    folder = Path(path).parent if Path(path).name == CAMERAS else Path(path)
    folder = folder / "geometry" if (folder / "geometry" / CAMERAS).exists() else folder
    cure = "run the workflow with --geometry"
    if not (folder / CAMERAS).exists():
        raise ArtifactError(f"{folder} contains no {CAMERAS}", cure=cure)
    data = atomic.load_npz(folder / CAMERAS)
    depth, moving = (atomic.load_npy(folder / name, mmap=True) for name in (DEPTH, MOVING))
    try:
        if data["schema_version"] != SCHEMA_VERSION:
            raise ValueError("a newer everypoint has written it")
        poses, (height, width) = data["camera_to_world"], data["frame_size"].tolist()
        if not len(poses) == len(depth) or depth.shape != moving.shape:
            raise ValueError("its files do not fit each other")
        tracks = CornerTracks(data["track_first"], data["track_offsets"], data["track_xy"], len(poses))
        shots, meta = tuple(map(_shot_of, json.loads(str(data["shots"])))), json.loads(str(data["meta"]))
        cloud = data["at_rest"], data["points"], data["colours"]
        return Geometry(shots, poses, depth, moving, tracks, *cloud, (height, width), meta)
    except (KeyError, TypeError, ValueError) as error:
        raise ArtifactError(f"{folder / CAMERAS} is damaged", str(error), f"delete it, and {cure}") from error


def _plain(shot: Shot) -> dict[str, Any]:
    lens = shot.camera.lens and shot.camera.lens.model_dump()
    return shot._asdict() | {"camera": shot.camera._asdict() | {"lens": lens}}


def _shot_of(plain: dict[str, Any]) -> Shot:
    camera = plain["camera"]
    lens = camera["lens"] and Lens.model_validate(camera["lens"])
    return Shot(**plain)._replace(camera=Camera(tuple(camera["focal"]), tuple(camera["centre"]), lens))


def camera_columns(path: str | os.PathLike[str]) -> dict[str, np.ndarray]:
    """The cameras in a ``geometry.npz``, with one row per frame. docs/datasets.md explains the columns."""
    geometry = load_geometry(path)
    shots = geometry.shots
    count = max([5, *(len(shot.camera.lens.distortion) for shot in shots if shot.camera.lens)])
    number = np.repeat(np.arange(len(shots), dtype=np.int32), [shot.stop - shot.start for shot in shots])
    return {
        "t": np.arange(len(number), dtype=np.int32),
        "shot": number,
        "verdict": np.array([shot.verdict for shot in shots])[number],
        "unit": np.array([shot.unit for shot in shots])[number],
        "camera_to_world": geometry.camera_to_world,
        "intrinsics": geometry.intrinsics,
        "distortion": np.array([shot.camera.distortion(count, "Parquet") for shot in shots])[number],
    }
