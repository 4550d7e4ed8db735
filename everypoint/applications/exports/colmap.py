"""A shot as a sparse model in COLMAP's binary and text formats: https://colmap.github.io/format.html

COLMAP has our conventions: OpenCV's axes, and the first pixel's centre at (0.5, 0.5).
"""

import struct
from itertools import chain
from typing import NamedTuple

import numpy as np
from scipy.spatial.transform import Rotation

from everypoint.applications.exports.levelling import levelled
from everypoint.applications.reconstruction.camera import Camera
from everypoint.applications.reconstruction.result import Geometry, Shot
from everypoint.geometry import length

CAMERA_ID, PINHOLE_ID = 1, 1
MIN_VIEWS = 2  # of a point


class Record(NamedTuple):
    """A camera, an image or a point in both formats."""

    text: str
    binary: bytes


def files_of(geometry: Geometry, shot: Shot, names: list[str], pinhole: Camera) -> dict[str, bytes]:
    """Each file of the model, by its path. The images have these ``names`` and the camera ``pinhole``."""
    (poses, points), all_rows = levelled(geometry, shot), geometry.points_of(shot)
    observations = [_observations(geometry, shot, t, pinhole) for t in range(shot.start, shot.stop)]
    counts = np.bincount(np.concatenate([rows for rows, _ in observations]), minlength=len(geometry.tracks))
    seen_by: dict[int, list[tuple[int, int, float]]] = {row: [] for row in all_rows.tolist()}
    images = []
    for number, (name, pose) in enumerate(zip(names, np.linalg.inv(poses), strict=True), 1):
        rows, xy = observations[number - 1]
        kept = counts[rows] >= MIN_VIEWS
        rows, xy = rows[kept], xy[kept]
        errors = length(pinhole.pixels(points[all_rows.searchsorted(rows)] @ pose[:3, :3].T + pose[:3, 3]) - xy)
        for index, (row, error) in enumerate(zip(rows.tolist(), np.nan_to_num(errors).tolist(), strict=True)):
            seen_by[row].append((number, index, error))
        images.append(_image(number, name, pose, xy, rows + 1))
    cloud = [
        _point(row + 1, point, geometry.colours[row], seen)
        for (row, seen), point in zip(seen_by.items(), points, strict=True)
        if seen
    ]
    files = {}
    for name, records in ("cameras", [_camera(pinhole, geometry.frame_size)]), ("images", images), ("points3D", cloud):
        files[f"sparse/0/{name}.txt"] = "".join(record.text for record in records).encode()
        files[f"sparse/0/{name}.bin"] = struct.pack("<Q", len(records)) + b"".join(record.binary for record in records)
    return files


def point_count(files: dict[str, bytes]) -> int:
    """The number of points in the result of :func:`files_of`."""
    return int(struct.unpack_from("<Q", files["sparse/0/points3D.bin"])[0])


def _observations(geometry: Geometry, shot: Shot, t: int, pinhole: Camera) -> tuple[np.ndarray, np.ndarray]:
    """The tracks [n] with a point that the undistorted frame t shows, and their positions [n, 2] there."""
    rows = geometry.points_of(shot._replace(start=t, stop=t + 1))
    xy = pinhole.pixels(shot.camera.rays(geometry.tracks.at(rows, t)))
    inside = ((xy >= 0) & (xy <= geometry.frame_size[::-1])).all(1)
    return rows[inside], xy[inside]


def _camera(pinhole: Camera, size: tuple[int, int]) -> Record:
    values = *size[::-1], *pinhole.focal, *pinhole.centre
    return Record(_line(CAMERA_ID, "PINHOLE", *values), struct.pack("<Ii2Q4d", CAMERA_ID, PINHOLE_ID, *values))


def _image(number: int, name: str, pose: np.ndarray, xy: np.ndarray, point_ids: np.ndarray) -> Record:
    """An image with a ``pose`` from the world to its camera, which shows points at ``xy`` [n, 2]."""
    x, y, z, w = Rotation.from_matrix(pose[:3, :3]).as_quat()
    header = number, w, x, y, z, *pose[:3, 3], CAMERA_ID
    seen = list(chain.from_iterable(zip(*xy.T.tolist(), point_ids.tolist(), strict=True)))
    binary = struct.pack("<I7dI", *header) + name.encode() + b"\0" + struct.pack("<Q" + "ddQ" * len(xy), len(xy), *seen)
    return Record(_line(*header, name) + _line(*seen), binary)


def _point(number: int, position: np.ndarray, colour: np.ndarray, seen: list[tuple[int, int, float]]) -> Record:
    """A point that is ``seen`` in these images, at these indices, with these errors."""
    images, indices, errors = zip(*seen, strict=True)
    header = number, *position, *colour, np.mean(errors)
    track = list(chain.from_iterable(zip(images, indices, strict=True)))
    return Record(_line(*header, *track), struct.pack(f"<Q3d3BdQ{len(track)}I", *header, len(seen), *track))


def _line(*values: object) -> str:
    return " ".join(f"{value:.10g}" if isinstance(value, float) else str(value) for value in values) + "\n"
