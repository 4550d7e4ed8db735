"""Write cameras and depth for COLMAP, nerfstudio, Blender and TAPVid-3D."""

import functools
import logging
import os
from collections.abc import Callable
from pathlib import Path

import cv2
import numpy as np

from everypoint.applications.exports import colmap, nerfstudio
from everypoint.applications.exports.blender_camera import camera_script
from everypoint.applications.exports.formats import check_replaceable
from everypoint.applications.exports.pinhole import PinholeView
from everypoint.applications.reconstruction.result import Geometry, Shot
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import FolderWriter
from everypoint.base.artifacts.stored_tracks import Tracks, source_frames
from everypoint.base.numerics.bounds import VideoBounds
from everypoint.config.applications.exports import BLENDER_CAMERA, CAMERAS, COLMAP
from everypoint.errors import InputError, nearest
from everypoint.geometry import resize_nearest

JPEG_QUALITY = 97

logger = logging.getLogger(__name__)


def write_cameras(
    geometry: Geometry,
    frames: np.ndarray | None,
    out: str | os.PathLike[str],
    kind: str,
    *,
    frame: int | None = None,
    first: int | None = None,
) -> str:
    """Write the shot that contains ``frame``, by default the longest one that suits the format. Returns a summary.

    ``frames`` are uint8 [T, H, W, 3] at their original size. ``first`` is Blender's number of the video's start.
    """
    if kind not in CAMERAS:
        raise InputError(f"there is no format {kind!r} for cameras", cure=nearest(kind, CAMERAS))
    shot = _shot_to_export(geometry, frame, ("still", "turns", "moves") if kind == BLENDER_CAMERA else ("moves",))
    if not shot.focal_known:
        logger.warning(
            "the focal length could not be determined, so that of the export only fits the video; set geometry.focal"
        )
    if kind == BLENDER_CAMERA:
        atomic.write_text(out, camera_script(geometry, shot, 1 if first is None else first))
        points = len(geometry.points_of(shot))
    elif frames is None or frames.shape[1:3] != geometry.frame_size:
        raise InputError(f"{kind} needs the original frames", cure="export the results of a video that is still there")
    else:
        points = _write_data_set(geometry, shot, frames, Path(out), kind)
    return f"{shot.stop - shot.start} cameras and {points} points"


def _shot_to_export(geometry: Geometry, frame: int | None, verdicts: tuple[str, ...]) -> Shot:
    if frame is not None:
        frame = VideoBounds.of_result(geometry.meta, len(geometry.depth), geometry.frame_size).frame(frame)
    shots = [shot for shot in geometry.shots if frame is None or shot.start <= frame < shot.stop]
    if not (suitable := [shot for shot in shots if shot.verdict in verdicts]):
        needs = "a camera that moves" if verdicts == ("moves",) else "a solved camera"
        raise InputError(f"this format needs {needs}", "; ".join(map(str, shots[:3])))
    longest = max(suitable, key=lambda shot: shot.stop - shot.start)
    if len(suitable) > 1:
        logger.warning("each shot has a world of its own, so only %s is written; choose another by its frame", longest)
    return longest


def _write_data_set(geometry: Geometry, shot: Shot, frames: np.ndarray, out: Path, kind: str) -> int:
    """Write a folder with the images, their masks and the model, atomically. Returns the number of points."""
    check_replaceable(out)
    names = [f"{number:06d}.jpg" for number in source_frames(geometry.meta, shot.stop)[shot.frames]]
    view = PinholeView(shot.camera, geometry.frame_size) if kind == COLMAP else None
    if view:
        files = colmap.files_of(geometry, shot, names, view.camera)
    else:
        files = {name: text.encode() for name, text in nerfstudio.files_of(geometry, shot, names).items()}
    writers: dict[str, Callable[[Path], None]] = {
        name: functools.partial(atomic.write_bytes, data=data) for name, data in files.items()
    }
    for t, name in enumerate(names, shot.start):
        writers[f"images/{name}"] = functools.partial(_write_image, frames, t, view)
        writers[f"masks/{name}.png"] = functools.partial(_write_mask, geometry, t, view)
    folder = FolderWriter(out, {"format": kind})
    for name, write in writers.items():
        folder.add(name, write, resumable=False)
    folder.publish()
    return colmap.point_count(files) if view else len(geometry.points_of(shot))


def _write_image(frames: np.ndarray, t: int, view: PinholeView | None, path: Path) -> None:
    image = cv2.cvtColor(np.asarray(frames[t]), cv2.COLOR_RGB2BGR)
    image = view.resampled(image, cv2.INTER_CUBIC) if view else image
    atomic.write_bytes(path, cv2.imencode(".jpg", image, [cv2.IMWRITE_JPEG_QUALITY, JPEG_QUALITY])[1].tobytes())


def _write_mask(geometry: Geometry, t: int, view: PinholeView | None, path: Path) -> None:
    """Both programs ignore the pixels that are black in a mask: what moves, and black bars."""
    moving = cv2.dilate(np.array(geometry.moving[t], np.uint8), np.ones((3, 3), np.uint8))
    mask = resize_nearest(np.where(moving, 0, 255).astype(np.uint8), geometry.frame_size)
    left, top, right, bottom = map(round, geometry.meta.get("picture", (0, 0, *geometry.frame_size[::-1])))
    mask[:top] = mask[bottom:] = mask[:, :left] = mask[:, right:] = 0
    mask = view.resampled(mask, cv2.INTER_NEAREST) if view else mask
    atomic.write_bytes(path, cv2.imencode(".png", mask)[1].tobytes())


def save_tapvid3d(path: str | os.PathLike[str], tracks: Tracks) -> str:
    """Write a prediction for TAPVid-3D: ``tracks_XYZ`` [T, N, 3] in each camera's coordinates, and ``visibility``.

    A point without a position counts as occluded, since the benchmark takes its scale from all visible ones.
    """
    if tracks.xyz is None:
        raise InputError("these tracks have no positions in space", cure="track them with geometry")
    known = np.isfinite(tracks.xyz).all(-1)
    if not known.any():
        cure = "set geometry.depth to a network, and for a still camera geometry.focal"
        raise InputError("no position in space is known", "the video has no parallax", cure)
    atomic.save_npz(
        path, tracks_XYZ=tracks.xyz, visibility=tracks.visible & known, queries_xyt=tracks.queries[:, [1, 2, 0]]
    )
    unknown = 1 - known[tracks.visible].mean()
    return f"{len(tracks.queries)} tracks; {unknown:.0%} of their visible positions lack depth, and count as occluded"
