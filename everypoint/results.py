"""The tracks that users hold: the stored ones, with methods that measure, draw and export them."""

import collections
import contextlib
import logging
import os
from collections.abc import Mapping
from dataclasses import dataclass, replace
from typing import Any, Self

import cv2
import numpy as np
from numpy.typing import ArrayLike

from everypoint.applications.exports.cameras import save_tapvid3d, write_cameras
from everypoint.applications.exports.derived import DERIVED, write_derived
from everypoint.applications.exports.formats import write
from everypoint.applications.exports.stmap import save_stmaps
from everypoint.applications.measure import curves
from everypoint.applications.measure.plane import Plane, plane_of
from everypoint.applications.reconstruction import result as stored_geometry
from everypoint.applications.report.overlay import draw_overlay, overlay_frames
from everypoint.base.artifacts import atomic, horizons, stored_dense, stored_tracks
from everypoint.base.artifacts.users_files import writing
from everypoint.base.numerics.bounds import POSITION, as_points
from everypoint.base.numerics.conversion import to_numpy
from everypoint.config.applications.exports import FORMATS, LABELS, TAPVID3D
from everypoint.config.applications.measure import MeasureOptions
from everypoint.config.load import checked
from everypoint.config.sections import OverlayOptions
from everypoint.errors import InputError
from everypoint.trackers.next_label import frames_to_label

VIDEO_SUFFIXES = ".mp4", ".m4v", ".mov"  # whose players all read an MP4 file
PICTURE_SUFFIXES = ".png", ".jpg", ".jpeg"

logger = logging.getLogger(__name__)


class Measures(curves.Measures):
    """What :meth:`Tracks.measure` returns. See docs/measure.md."""

    def save(self, path: str | os.PathLike[str], *, overwrite: bool = False) -> None:
        """Write ``measures.csv``, as the workflow does. ``overwrite`` is as in :meth:`Tracks.export`."""
        with writing(path, overwrite=overwrite):
            super().save(path)


@dataclass(frozen=True, repr=False)
class Tracks(stored_tracks.Tracks):
    """Tracks of N queries over T frames.

    Attributes:
        xy: float32 [T, N, 2], raster coordinates (x, y) in pixels of the original frames.
        visible: bool [T, N].
        confidence: float32 [T, N], 0..1. With ``quick`` it is the probability that the point is visible
            and within 8 px of its true position, in a frame whose longer side has 854.
        queries: float32 [N, 3], (t, x, y); each track is visible there and passes exactly through the point.
        query_ids: str [N].
        frame_size: (H, W) of the original frames.
        fps: frames per second of the tracked frames.
        meta: how the tracks were made (preset, hash of the options, versions, coordinate system), and ``times`` if
            these are uneven.
        error: float32 [T, N], the expected distance of a visible point from its true position, in pixels of the
            original frames; NaN where it is occluded, and with presets that do not know it.
        frames: uint8 [T, H, W, 3] at working size, to draw on; None for tracks that were loaded from a file.
        final: bool [T], the frames for which ``Clip.follow`` will bring no better tracks; None where all are final.
        depth: float32 [T, N], a motion model's pseudo-depth: larger is farther, without a unit. Otherwise None.
        objects: str [N], the object on which each query lies, or an empty name; None if no objects were given.
        xyz: float32 [T, N, 3], with geometry: positions in each camera's coordinates; NaN where depth is unknown.
        at_rest: bool [N], with geometry: which points stay where they are in the scene.

    With a ``horizon`` h, the arrays have h rows instead of T, and row k is k frames after each point's own query.
    """

    @property
    def source_frames(self) -> np.ndarray:
        """The numbers of the T frames in the source video, int64 [T], from 0."""
        return stored_tracks.source_frames(self.meta, horizons.clip_frames(self))

    @property
    def columns(self) -> dict[str, Any]:
        """For a clip of a data set, the columns of its list or container, such as ``episode`` and ``camera``."""
        return self.meta.get("columns", {})

    @property
    def episode_frames(self) -> np.ndarray:
        """For a clip of a data set, the numbers of the T frames in their episode: LeRobot's ``frame_index``."""
        return self.source_frames - self.columns.get("episode_start", 0)

    def starting_at(self, t: int) -> Self:
        """The tracks whose queries lie in frame t, such as one of the grids of ``every``."""
        return self.select(np.flatnonzero(self.queries[:, 0] == stored_tracks.bounds_of(self).frame(t)))

    def unrolled(self) -> Self:
        """Tracks with a ``horizon`` as ordinary ones [T, N], which are occluded outside it. Others stay as they are."""
        return horizons.unrolled(self)

    def calibrate(
        self,
        points: ArrayLike,
        lengths: ArrayLike,
        unit: str = "m",
        *,
        lens: Mapping[str, Any] | None = None,
        capture_fps: float | None = None,
    ) -> Self:
        """The same tracks, which :meth:`measure` in real units, also after they were saved. ``xy`` stays in pixels.

        Args:
            points: (x, y) of the two ends of a line, or of four corners in the plane of the motion, in turn.
            lengths: of the line; of the first two sides of a rectangle; or of four sides and the first diagonal.
            unit: of these and of all measures.
            lens: ``focal``, ``centre`` and ``distortion``, as OpenCV finds them.
            capture_fps: frames per second at which slow motion was taken.

        >>> tracks = everypoint.load_tracks("tracks.npz").calibrate([(10, 40), (50, 40)], 20, "cm")
        >>> tracks.measure().speed(tracks.query_ids[0]).unit
        'cm/s'
        """
        points, lengths = as_points(points, POSITION), to_numpy(lengths).ravel()
        scale = {"points": points.tolist(), "lengths": lengths.tolist(), "unit": unit}
        given = checked(MeasureOptions, {"scale": scale, "lens": lens, "capture_fps": capture_fps}, "calibrate")
        return replace(self, meta=self.meta | {"measure": given.model_dump(mode="json", exclude_unset=True)})

    def measure(self, **options: Any) -> Measures:
        """Speeds, distances and angles. ``options`` are those of the section ``measure`` in docs/config.md."""
        tracks = self.unrolled()
        return Measures(tracks, curves.measure_options(tracks, options))

    def frames_to_label(self, count: int = 3) -> list[int]:
        """Up to so many frames in which a label would help the most points, the best first; see docs/labels.md."""
        return frames_to_label(self.unrolled(), count)

    def plane(self, corners: ArrayLike | None = None, frame: int | None = None) -> Plane:
        """The motion of the flat surface on which most of these tracks lie.

        Args:
            corners: four (x, y) in the reference frame, clockwise from the upper left. None: the points themselves if
                four are visible there, else the box around them.
            frame: the reference. None: the frame of the first query.

        >>> everypoint.load_tracks("tracks.npz").plane().corners.shape
        (8, 4, 2)
        """
        return plane_of(self.unrolled(), corners, frame)

    def save(self, path: str | os.PathLike[str], *, overwrite: bool = False) -> None:
        """Write ``tracks.npz``, as the workflow does. ``overwrite`` is as in :meth:`export`.

        >>> everypoint.track("clip.mp4", [(0, 30, 20)]).save("mine.npz")
        >>> everypoint.load_tracks("mine.npz").xy.shape
        (8, 1, 2)
        """
        if (suffix := os.path.splitext(path)[1].lower()) in {of.suffix for of in FORMATS.values()} - {".npz"}:
            raise InputError(f"save writes an .npz file, not {suffix}", cure="use export for other formats")
        with writing(path, overwrite=overwrite):
            super().save(path)

    def draw(self, path: str | os.PathLike[str], *, overwrite: bool = False, **options: Any) -> None:
        """Write an H.264 video of the tracks over their frames, or the last frame as a ``.png`` or ``.jpg`` picture.

        ``options`` are those of the section ``overlay`` in docs/config.md. Raises :class:`InputError` without frames.
        ``overwrite`` is as in :meth:`export`.

        >>> tracks = everypoint.track("clip.mp4", [(0, 30, 20)])
        >>> tracks.draw("overlay.mp4", trail=4)
        """
        if self.frames is None:
            raise InputError(f"{path} cannot be drawn", "these tracks come without frames", "track the video again")
        suffix = os.path.splitext(path)[1].lower()
        if suffix not in (*VIDEO_SUFFIXES, *PICTURE_SUFFIXES):
            cure = f"end the name with .mp4 for a video, or with {' or '.join(PICTURE_SUFFIXES)} for a picture"
            raise InputError(f"{path} cannot be drawn", "that format is not written", cure)
        drawn = self.frames, horizons.for_display(self), checked(OverlayOptions, options, "draw")
        with writing(path, overwrite=overwrite):
            if suffix in VIDEO_SUFFIXES:
                draw_overlay(*drawn, path)
            else:
                (picture,) = collections.deque(overlay_frames(*drawn), maxlen=1)
                atomic.write_bytes(path, cv2.imencode(suffix, picture[..., ::-1])[1].tobytes())

    def export(self, kind: str, path: str | os.PathLike[str], *, overwrite: bool = False, **options: Any) -> None:
        """Write the tracks for another program: ``kind`` is a format of docs/export.md.

        ``options`` are those of ``everypoint export``, such as ``first``, ``limit``, ``corners`` and ``video``.
        An earlier export is replaced. Any other existing file is refused, except with ``overwrite``, which keeps a
        copy of it with the ending ``.before``.

        >>> everypoint.track("clip.mp4", [(0, 30, 20)]).export("nuke", "out")
        """
        tracks = self.unrolled() if "horizon" in self.meta else self
        if kind == LABELS:  # which are merged into their project
            write_derived(tracks, path, kind, **options)
            return
        with writing(path, overwrite=overwrite):
            if kind == TAPVID3D:
                save_tapvid3d(path, tracks, **options)
            elif kind in DERIVED:
                write_derived(tracks, path, kind, **options)
            elif (written := write(tracks, path, kind, **options)).count + written.unseen < written.total:
                logger.warning("%s: only %d of %d tracks, evenly chosen; set limit", path, written.count, written.total)


@dataclass(frozen=True, eq=False, repr=False)
class Geometry(stored_geometry.Geometry):
    """The cameras and the depth of a video. What is unknown is NaN. See docs/geometry.md.

    Attributes:
        shots: each range of frames with its ``start``, ``stop``, ``verdict``, ``focal_known`` and ``unit``.
        camera_to_world: float64 [T, 4, 4], with OpenCV's axes. The world of a shot is that of its first camera.
        depth: float16 [T, h, w], along the camera's axis. The cells tile the frame.
        moving: bool [T, h, w], the cells that show something that moves.
        tracks: the N corners that the cameras were solved from.
        at_rest: bool [N], which of them a point at rest explains.
        points: float64 [N, 3], their positions in the world, where there is enough parallax.
        colours: uint8 [N, 3], their RGB colours.
        frame_size: (H, W) of the original frames.
        meta: describes the video, as for tracks.
        frames: uint8 [T, H, W, 3] at their original size, for exports; None if the video is not at hand.
    """

    frames: Any = None

    def save(self, folder: str | os.PathLike[str], *, overwrite: bool = False) -> None:
        """Write ``geometry.npz``, ``depth.npy`` and ``moving.npy`` into a folder, as the workflow does.

        ``overwrite`` is as in :meth:`Tracks.export`. If one of the files is refused, none is written.
        """
        with contextlib.ExitStack() as guards:
            for name in (stored_geometry.CAMERAS, stored_geometry.DEPTH, stored_geometry.MOVING):
                guards.enter_context(writing(os.path.join(folder, name), overwrite=overwrite))
            super().save(folder)

    def export(
        self,
        kind: str,
        path: str | os.PathLike[str],
        frame: int | None = None,
        first: int | None = None,
        *,
        overwrite: bool = False,
    ) -> str:
        """Write one shot as ``colmap``, ``nerfstudio`` or ``blender-camera``, and return a summary.

        Args:
            kind: the format.
            path: a folder, or a script for Blender.
            frame: any frame of the shot. None: the longest shot that suits the format.
            first: the frame of Blender's scene in which the video starts. Default: 1.
            overwrite: replace a file that is not an earlier export, and keep a copy of it.
        """
        with writing(path, overwrite=overwrite):
            return write_cameras(self, self.frames, path, kind, frame=frame, first=first)


@dataclass(frozen=True, eq=False)
class Dense(stored_dense.Dense):
    """Where every pixel of one frame goes.

    Attributes:
        frame: the frame whose pixels are tracked.
        size: (H, W) of the original frames.
        steps: int16 [T, h, w, 2], displacements (x, y) of the centres of h x w cells that tile the frame.
        unit: that of ``steps``, in px of the original frame: 1/32, or more if a point moves by over 1,000 px.
        visible: bool [T, h, w].
        confidence: float32 [T, h, w] rounded to 0.05, as that of tracks. None unless a motion model has made them.
        depth: float32 [T, h, w], the pseudo-depths of these tracks. None unless a motion model has made them.
        meta: how the tracks were made, as in :class:`everypoint.Tracks`.
    """

    def save(self, path: str | os.PathLike[str], *, overwrite: bool = False) -> None:
        """Write one compact file, which :func:`load_dense` reads. ``overwrite`` is as in :meth:`Tracks.export`."""
        with writing(path, overwrite=overwrite):
            super().save(path)

    def export_stmaps(self, folder: str | os.PathLike[str], *, first: int = 1, stabilise: bool = False) -> None:
        """Write STMaps, with which a compositor warps the frame to all others.

        What is painted on the frame then moves with the surfaces of the video.

        Args:
            folder: gets one OpenEXR file per frame.
            first: number of the video's first frame in the names of the files.
            stabilise: the maps warp all frames to this one instead.

        >>> everypoint.open_clip("clip.mp4").dense(0).export_stmaps("maps")
        """
        save_stmaps(folder, self, first=first, stabilise=stabilise)


def load_tracks(path: str | os.PathLike[str]) -> Tracks:
    """Read ``tracks.npz``; raises :class:`ArtifactError` if it is missing, damaged or of another kind.

    The folder of a live recording opens as one, and the frames that it has skipped are interpolated.

    >>> result = load_tracks("tracks.npz")
    >>> result.xy.shape, result.visible.shape  # 8 frames, 3 points
    ((8, 3, 2), (8, 3))
    >>> result.xy[5, 0].tolist()  # x and y of the first point in frame 5, in pixels
    [20.5, 20.5]
    """
    return Tracks(**vars(stored_tracks.load_tracks(path)))


def load_dense(path: str | os.PathLike[str]) -> Dense:
    """Read dense tracks; raises :class:`ArtifactError` if the file is missing, damaged or of another kind.

    >>> everypoint.open_clip("clip.mp4").dense(0).save("dense.npz")
    >>> everypoint.load_dense("dense.npz").track([(30.5, 20.5)])[0].shape  # frames, points, (x, y)
    (8, 1, 2)
    """
    return Dense(**vars(stored_dense.load_dense(path)))
