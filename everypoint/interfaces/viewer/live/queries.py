"""The points of a live session: their names, the queries that wait for their frame, and the grid."""

import logging
import sys
from collections.abc import Iterable, Sequence
from pathlib import Path
from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.video.sources.discover import Entry
from everypoint.pipeline.clip.label_arguments import read_points
from everypoint.stream import Stream

logger = logging.getLogger(__name__)


class Query(NamedTuple):
    """Where a point starts."""

    number: int  # of the frame in the source
    x: float
    y: float


def endless_video(name: str, fps: float, size: tuple[int, ...]) -> VideoMeta:
    """Describes a camera with frames of ``size`` (H, W) to the readers and writers of queries."""
    return VideoMeta(name, "", "", fps, sys.maxsize, size[0], size[1], size[0], size[1])


class Queries:
    """Starts and ends the points of a stream, and remembers their queries for a replay.

    A point's name is its id in a file of queries, or else its first id in the stream. The grid consists of all points
    without a query of their own, which includes those that the stream starts by itself.
    """

    def __init__(self, stream: Stream) -> None:
        self._stream = stream
        self._queries: dict[str, Query] = {}  # by name
        self._names: dict[int, str] = {}  # by id in the stream
        self._reserved: set[str] = set()  # the names in the file
        self._waiting: dict[int, list[str]] = {}  # names, by the frame in which they will start

    def read(self, path: Path, video: VideoMeta, entry: Entry | None = None) -> None:
        """Let the points of a file wait for their frames. Raises :class:`InputError` if it does not fit the video."""
        request = read_points(path, video, entry)
        if len(request.corrections.column):
            logger.warning("live tracking uses only the query of each point, and ignores its corrections")
        for name, (t, x, y) in zip(request.ids, request.queries.tolist(), strict=True):
            self._queries[name] = Query(video.start + int(t), x, y)
        self._reserved.update(request.ids)
        self.rewind()

    def rewind(self) -> None:
        """End all points, and let those with a query wait for its frame again."""
        self._stream.remove(self._stream.positions.ids)
        self._waiting = {}
        for name, query in self._queries.items():
            self._waiting.setdefault(query.number, []).append(name)

    def are_due(self, number: int) -> bool:
        """Whether points wait for this frame. Any thread may ask."""
        return number in self._waiting

    def start_due(self, number: int) -> None:
        """Start the points that wait for the newest frame, which has this number."""
        if names := self._waiting.pop(number, None):
            ids = self._stream.add([self._queries[name][1:] for name in names])
            self._names.update(zip(ids.tolist(), names, strict=True))

    def add(self, xy: np.ndarray, number: int, ago: int) -> np.ndarray:
        """Start points [N, 2] in the frame with this number, which was tracked ``ago`` steps before the newest."""
        ids = self._stream.add(xy, frame=self._stream.frame - ago)
        for point, name, (x, y) in zip(ids.tolist(), self.names(ids), xy.tolist(), strict=True):
            self._names[point], self._queries[name] = name, Query(number, x, y)
        return ids

    def remove(self, ids: Sequence[int]) -> None:
        """End points, also for a replay."""
        self._stream.remove(ids)
        for name in self.names(ids):
            self._queries.pop(name, None)

    @property
    def grid(self) -> list[int]:
        """The ids of the grid's points."""
        return [point for point in self._stream.positions.ids.tolist() if point not in self._names]

    def names(self, ids: Iterable[int]) -> list[str]:
        """The names of points, also of those that have ended."""
        return [self._names.get(point) or self._unreserved(str(point)) for point in ids]

    def _unreserved(self, name: str) -> str:
        while name in self._reserved:
            name = f"new-{name}"
        return name
