"""Live tracking from Python: one frame in, its positions out."""

import importlib
import logging
from collections import deque
from collections.abc import Mapping
from typing import Any, NamedTuple

import numpy as np
from numpy.typing import ArrayLike

from everypoint.base.host.system import processors
from everypoint.base.host.threads import thread_limit
from everypoint.base.numerics.conversion import to_numpy
from everypoint.config.load import checked
from everypoint.config.presets import load_preset
from everypoint.config.tracking.stream import HISTORY_FRAMES, MAX_POINTS, StreamOptions
from everypoint.data.points.python_tables import TABLE_NAME, csv_of
from everypoint.data.points.table import NAMES, Sheet
from everypoint.data.points.visibility import Status, Visibility
from everypoint.data.video.decoding.pixels import check_pixels, size_text
from everypoint.data.video.masks import Picture, foreground
from everypoint.errors import ConfigError, InputError
from everypoint.geometry import index_to_raster, inside_mask, raster_to_index, scale_raster
from everypoint.pipeline.clip.arguments import checked_device
from everypoint.pipeline.clip.frame_arguments import checked_frame
from everypoint.pipeline.clip.queries import grid_points
from everypoint.pipeline.jobs.device import torch_device
from everypoint.plugins import TrackerError
from everypoint.trackers.causal import CausalTracker
from everypoint.trackers.exposure import ExposureGuard
from everypoint.trackers.refill import uncovered
from everypoint.trackers.shots import LiveShots

MIN_SIDE_PX = 8

logger = logging.getLogger(__name__)


class Positions(NamedTuple):
    """Where the N points of a `Stream` are in one frame.

    Attributes:
        ids: int64 [N], rising. A point keeps its id, and no other point ever gets it.
        xy: float32 [N, 2], in the frame's own pixels. Positions of occluded points are estimates.
        visible: bool [N].
        confidence: float32 [N], the probability that a point is visible and in its place.
    """

    ids: np.ndarray
    xy: np.ndarray
    visible: np.ndarray
    confidence: np.ndarray


class Stream:
    """Tracks points through frames as they arrive, from the past alone; see docs/live.md. Use it from one thread.

    >>> stream = everypoint.Stream(grid=4)
    >>> for frame in everypoint.open_clip("clip.mp4", "draft").frames:
    ...     found = stream.step(frame)
    >>> stream.add([(30, 20)], frame=5).tolist(), stream.positions.xy.shape  # a late click
    ([12], (13, 2))

    Args:
        preset: ``live``, or a stateful plug-in.
        grid: start a grid in the first frame, with this many points along the longer side.
        mask: an image or its file. The grid lies only inside it.
        refill: start new points wherever the grid has no visible one. A number is the most points at a time.
        forget: end points that have been occluded for this many frames. With ``refill``, the default is 30.
        options: changes of the preset, such as ``{"features": {}}``.
        device: where the preset's networks run, if it has any in torch.
        threads: cores to use; by default, two.
    """

    def __init__(
        self,
        preset: str = "live",
        *,
        grid: int | None = None,
        mask: Picture | ArrayLike | None = None,
        refill: bool | int = False,
        forget: int | None = None,
        options: Mapping[str, Any] | None = None,
        device: str = "auto",
        threads: int | None = None,
    ) -> None:
        given = {"grid": grid, "refill": refill, "forget": forget, "threads": threads}
        self._options = checked(StreamOptions, {key: of for key, of in given.items() if of is not None}, "Stream")
        self._has_grid = grid is not None or mask is not None or bool(refill)
        self._mask = np.ones((1, 1), bool) if mask is None else foreground(mask)
        tracker = _open_tracker(preset, options, checked_device(device))
        self._threads = min(self._options.threads, processors())
        self._tracker = ExposureGuard(tracker, HISTORY_FRAMES)
        self._white = 0.0  # see checked_frame
        self._problems = {""}  # those that need no further warning
        self._sizes: deque[tuple[int, int]] = deque(maxlen=HISTORY_FRAMES + 1)  # of the last frames
        self._shots, self._recent_shots = LiveShots(), deque[int](maxlen=HISTORY_FRAMES + 1)
        self._frame, self._next_id = -1, 0
        self._was_full = self._is_interrupted = False
        self._ids, self._occluded_frames, self._restarted, self._query_shots = np.zeros((4, 0), np.int64)

    @property
    def frame(self) -> int:
        """The number of the newest frame, counted from 0; -1 before the first one."""
        return self._frame

    @property
    def positions(self) -> Positions:
        """The points in the newest frame, including those that were added since it came."""
        found, in_shot = self._tracker.estimates(), self._query_shots == self._shots.current
        xy = index_to_raster(found.xy)
        return Positions(self._ids.copy(), xy, found.visible & in_shot, found.confidence * in_shot)

    @property
    def problem(self) -> str:
        """Why no point is visible in the newest frame: it is ``dark``, ``overexposed`` or ``blank``. Usually empty."""
        return self._tracker.problem

    @property
    def restarted(self) -> np.ndarray:
        """The ids of the points that took the newest frame as their query frame, because the exposure has improved."""
        return self._restarted

    def step(self, frame: ArrayLike) -> Positions:
        """Track all points into the next frame: RGB or grey, bytes or floats, like the frames of ``open_clip``.

        A frame of another size counts as the same view, rescaled. A wrong one raises an error and changes nothing.
        """
        image, white = checked_frame(frame, self._frame + 1, self._white)
        size = _checked_size(image)
        fills = self._has_grid and (self._frame < 0 or self._options.refill)
        nodes = self._nodes(size) if fills else None
        if self._is_interrupted:
            raise TrackerError("the last step of this stream has failed halfway", cure="start a new stream")
        self._is_interrupted = True  # until the tracker has moved all points
        with thread_limit(self._threads):
            self._tracker.step(np.ascontiguousarray(image))
        self._is_interrupted = False
        self._frame += 1
        self._sizes.append(size)
        if not self.problem:
            self._shots.step(image, self._query_shots)
        self._recent_shots.append(self._shots.current)
        self._white, self._restarted = white, self._ids[self._tracker.restarted]
        if self.problem not in self._problems:
            self._problems.add(self.problem)
            logger.warning("the picture is %s, so all points count as occluded until it recovers", self.problem)
        if (patience := self._options.patience) and not self.problem:
            self._occluded_frames = np.where(self.positions.visible, 0, self._occluded_frames + 1)
            self._keep(self._occluded_frames < patience)
        if nodes is not None and (self._frame == 0 or not self.problem):
            self._fill(nodes, max(size) / self._options.grid)
        return self.positions

    def add(self, xy: ArrayLike, frame: int | None = None) -> np.ndarray:
        """Start points (x, y) in the newest frame, and return their ids.

        ``frame`` names one of the 60 frames before it instead, in whose pixels ``xy`` then is. Such points catch up at
        once, and get the tracks that they would have had from that frame on.
        """
        ago = self._frames_since(frame)
        size = self._sizes[-1 - ago]
        points = _checked_points(xy, size)
        if (count := len(self._ids) + len(points)) > MAX_POINTS:
            raise InputError(f"a stream follows at most {MAX_POINTS} points, not {count}", cure="remove some")
        if len(points):
            with thread_limit(self._threads):
                self._tracker.add(raster_to_index(scale_raster(points, size, self._sizes[-1])), ago)
        ids = np.arange(self._next_id, self._next_id + len(points), dtype=np.int64)
        self._next_id += len(ids)
        self._ids = np.append(self._ids, ids)
        self._occluded_frames = np.append(self._occluded_frames, np.zeros_like(ids))
        self._query_shots = np.append(self._query_shots, np.full_like(ids, self._recent_shots[-1 - ago]))
        return ids

    def remove(self, ids: ArrayLike) -> None:
        """End the points with these ids. Those that have ended already are skipped."""
        given = np.ravel(list(ids) if isinstance(ids, (set, frozenset)) else ids)
        if given.size and given.dtype.kind not in "iu":
            raise InputError(f"ids are whole numbers, not {given.dtype}", cure="pass those that add or step returned")
        if len(unknown := given[(given < 0) | (given >= self._next_id)]):
            raise InputError(f"this stream never had a point with the id {unknown[0]}")
        self._keep(~np.isin(self._ids, given))

    def _keep(self, kept: np.ndarray) -> None:
        if not kept.all():
            self._tracker.keep(kept)
            self._ids, self._occluded_frames = self._ids[kept], self._occluded_frames[kept]
            self._query_shots = self._query_shots[kept]

    def _frames_since(self, frame: int | None) -> int:
        """How many frames have come after the one in which points shall start."""
        if self._frame < 0:
            raise InputError("points cannot be added before the first frame", cure="call step first")
        kept = range(self._frame + 1 - len(self._sizes), self._frame + 1)
        if frame is not None and frame not in kept:
            raise InputError(
                f"points cannot start in frame {frame!r}", f"the stream has frames {kept[0]} to {kept[-1]}"
            )
        return 0 if frame is None else self._frame - int(frame)

    def _nodes(self, size: tuple[int, int]) -> np.ndarray:
        """The points of the grid that lie inside the mask."""
        nodes = grid_points(size, self._options.grid)
        if not (inside := inside_mask(nodes, self._mask, size)).any():
            raise InputError("no point of the grid lies in the mask", cure="use a finer grid or another mask")
        return nodes[inside]

    def _fill(self, nodes: np.ndarray, spacing: float) -> None:
        """Start points at the nodes that have no visible one nearby, spread evenly if the limit allows only some."""
        found, capacity = self.positions, max(0, self._options.limit - len(self._ids))
        empty = nodes[uncovered(nodes, spacing, found.xy[found.visible])]
        if len(empty) > capacity and not self._was_full:
            logger.warning(
                "the grid has reached its limit of %d points, so parts of frames have none", self._options.limit
            )
            self._was_full = True
        self.add(empty[np.linspace(0, len(empty) - 1, min(capacity, len(empty))).astype(int)])


def _open_tracker(name: str, options: Mapping[str, Any] | None, device: str) -> CausalTracker:
    preset = load_preset(name, {name: options} if options else None, "Stream")
    if not preset.is_causal:
        raise ConfigError(f"the preset {name} cannot track a stream", cure="use live, or a stateful plug-in")
    where = torch_device(device) if preset.uses_torch else "cpu"
    return importlib.import_module(preset.implementation).open_causal(preset, where, HISTORY_FRAMES)


def _checked_size(image: np.ndarray) -> tuple[int, int]:
    """The size (H, W) of a frame; raises :class:`InputError` if it is too small or too large."""
    if min(image.shape[:2]) < MIN_SIDE_PX:
        raise InputError(f"the frame has only {size_text(image.shape)} pixels", f"each side needs {MIN_SIDE_PX}")
    check_pixels("the stream", *image.shape[:2])
    return image.shape[0], image.shape[1]


def _checked_points(xy: Any, size: tuple[int, int]) -> np.ndarray:
    """Points float32 [N, 2]; raises :class:`InputError` for the first that is not in a frame of ``size``."""
    if (text := csv_of(xy)) is not None:
        if (table := Sheet(TABLE_NAME, text).find(NAMES, "xy")) is None or "t" in table.columns:
            raise InputError(
                "a table of points needs the columns x and y, and no frames", cure="use the argument frame"
            )
        visibility = Visibility(table)
        if marked := [line for line, cells in table.rows() if visibility.of(cells, line) != Status.VISIBLE]:
            raise table.wrong(marked[0], "its point is occluded, absent or unsure", "add only visible points")
        xy = [[cells[table.columns[axis]] for axis in "xy"] for _, cells in table.rows()]
    try:
        points = np.array(to_numpy(xy), np.float32, ndmin=2)
    except (TypeError, ValueError) as error:
        raise InputError("points are not rows of numbers", "each must be (x, y)") from error
    if points.size and points.shape[-1] != 2:
        raise InputError(f"points have the shape {list(points.shape)}", "each must be (x, y)")
    points = points.reshape(-1, 2)  # OpenCV's corners are [N, 1, 2]
    if not (inside := ((points >= 0) & (points <= size[::-1])).all(1)).all():
        x, y = points[inside.argmin()]
        raise InputError(f"point ({x:g}, {y:g}) is not in the frame", f"it has {size_text(size)} pixels")
    if (points % 1).any() and points.max() <= 1:
        logger.warning("these points lie in the first pixel; x and y are pixels, and do not go from 0 to 1")
    return points
