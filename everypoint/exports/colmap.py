"""A shot as a sparse model in COLMAP's text format: https://colmap.github.io/format.html

COLMAP has our conventions: OpenCV's axes, and the first pixel's centre at (0.5, 0.5).
"""

from __future__ import annotations

from collections.abc import Iterable

import numpy as np
from scipy.spatial.transform import Rotation

from everypoint.geometry import length
from everypoint.reconstruction.result import Geometry, Shot


def files_of(geometry: Geometry, shot: Shot, names: list[str]) -> dict[str, str]:
    """The text of each file of the model, by its path. ``names`` are those of the shot's images."""
    distortion = shot.camera.distortion(8, "COLMAP")
    model, extra = ("FULL_OPENCV", distortion) if any(distortion) else ("PINHOLE", ())
    camera = _line(1, model, *geometry.frame_size[::-1], *shot.camera.focal, *shot.camera.centre, *extra)
    seen_by: dict[int, list[tuple[int, int, float]]] = {row: [] for row in geometry.points_of(shot).tolist()}
    images = []
    for number, (t, name) in enumerate(enumerate(names, shot.start), 1):
        pose, rows = np.linalg.inv(geometry.camera_to_world[t]), geometry.points_of(shot._replace(start=t, stop=t + 1))
        xy = geometry.tracks.at(rows, t)
        errors = length(shot.camera.pixels(geometry.points[rows] @ pose[:3, :3].T + pose[:3, 3]) - xy)
        for index, (row, error) in enumerate(zip(rows.tolist(), np.nan_to_num(errors).tolist(), strict=True)):
            seen_by[row].append((number, index, error))
        x, y, z, w = Rotation.from_matrix(pose[:3, :3]).as_quat()
        images.append(_line(number, w, x, y, z, *pose[:3, 3], 1, name))
        images.append(_line(*(value for place, row in zip(xy, rows, strict=True) for value in (*place, row + 1))))
    points = [_point(geometry, row, seen) for row, seen in seen_by.items()]
    texts = {"cameras": camera, "images": "".join(images), "points3D": "".join(points)}
    return {f"sparse/0/{name}.txt": text for name, text in texts.items()}


def _point(geometry: Geometry, row: int, seen: Iterable[tuple[int, int, float]]) -> str:
    """The line of a point that is ``seen`` in these images, at these indices, with these errors."""
    images, indices, errors = zip(*seen, strict=True)
    track = (value for pair in zip(images, indices, strict=True) for value in pair)
    return _line(row + 1, *geometry.points[row], *geometry.colours[row], np.mean(errors), *track)


def _line(*values: object) -> str:
    return " ".join(f"{value:.10g}" if isinstance(value, float) else str(value) for value in values) + "\n"
