"""Records live tracks as files like ``tracks.npz``. Long recordings are split, so that memory stays bounded.

Until a file is complete, its frames are also saved in short segments, so that a crash loses only the last one.
"""

import contextlib
import itertools
import threading
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.recordings import are_uneven
from everypoint.base.artifacts.stored_tracks import Tracks, save_tracks
from everypoint.data.video.decoding.decode import rate_of
from everypoint.data.video.paths import shown
from everypoint.interfaces.viewer.live.base import Frame, Source
from everypoint.interfaces.viewer.live.kept_video import KeptVideo
from everypoint.stream import Positions

PART_FRAMES, PART_POSITIONS = 18_000, 2_000_000  # either ends a file: ten minutes at 30 frames per second, or 34 MB
SEGMENT_SECONDS = 2.0


class Part:
    """The content of one file: successive frames of one ``size`` (H, W), from the number ``first`` on."""

    def __init__(self, first: int, size: tuple[int, int]) -> None:
        self.first, self.size = first, size
        self.times: list[float] = []  # of all frames, including skipped ones
        self.cuts: list[int] = []
        self.names: dict[int, str] = {}  # of the points, by id
        self.restarts: dict[int, int] = {}  # by id, the row in which a point has started again with a better exposure
        self._rows: list[tuple[int, Positions]] = []

    @property
    def is_full(self) -> bool:
        """Whether the next frame belongs into another file."""
        return len(self.times) >= PART_FRAMES or len(self.times) * len(self.names) >= PART_POSITIONS

    def append(self, frame: Frame) -> None:
        """Add a row without points."""
        if frame.is_cut:
            self.cuts.append(len(self.times))
        self.times.append(frame.seconds)

    def put(self, number: int, positions: Positions, names: Sequence[str]) -> None:
        """Store some points of a frame, unless it came before this part."""
        if number >= self.first:
            self._rows.append((number - self.first, positions))
            self.names.update(zip(positions.ids.tolist(), names, strict=True))

    def tracks(self, fps: float, meta: Mapping[str, Any], origin: Frame | None = None) -> Tracks:
        """One row per frame of the source. Where a point was not tracked, it is occluded and its position is NaN.

        Numbers and times count from ``origin``, the first frame of a kept video, so that exports fit that video.
        """
        ids, shape = np.array(sorted(self.names)), (len(self.times), len(self.names))
        xy = np.full((*shape, 2), np.nan, np.float32)
        visible, confidence = np.zeros(shape, bool), np.zeros(shape, np.float32)
        for t, found in self._rows:
            cells = t, np.searchsorted(ids, found.ids)
            xy[cells], visible[cells], confidence[cells] = found.xy, found.visible, found.confidence
        starts = np.where(visible.any(0), visible.argmax(0), np.isfinite(xy[..., 0]).argmax(0))
        starts = np.maximum(starts, [self.restarts.get(point, 0) for point in ids])
        queries = np.column_stack([starts, xy[starts, np.arange(len(ids))]])
        first, seconds = self.first, self.times[0]
        timing: dict[str, Any] = {"stride": 1, "cuts": self.cuts}
        if origin:
            first, seconds = first - origin.number, seconds - origin.seconds
            timing["first_live_frame"] = origin.number
        skipped = first + np.setdiff1d(np.arange(len(xy)), [t for t, _ in self._rows])
        timing |= {"start": first, "start_time": seconds, "skipped_frames": skipped.tolist()}
        times = np.subtract(self.times, self.times[0])
        if are_uneven(times, fps):
            fps, timing["times"] = rate_of(self.times, fps, 1), times.tolist()
        names = np.array([self.names[point] for point in ids])
        return Tracks(xy, visible, confidence, queries, names, self.size, fps, {**meta, **timing})


class Recorder:
    """Writes each recording into a new folder in ``out``. Any thread may use it.

    If a file cannot be written, it stops and raises :class:`ResourceError`. The tracks then stay in memory, and the
    next :meth:`start` or :meth:`stop` tries again. ``keeps_video`` applies from the next recording on.
    """

    def __init__(self, out: Path, source: Source, meta: Mapping[str, Any], *, keeps_video: bool = False) -> None:
        self._out, self._source, self._meta, self.keeps_video = out, source, {**source.meta, **meta}, keeps_video
        self._video: KeptVideo | None = None
        self.is_recording, self.status = False, ""
        self._folder: Path | None = None
        self._part: Part | None = None
        self._segment: Part | None = None  # the end of that part, which is in no file yet
        self._files, self._segments = 0, list[Path]()
        self._lock = threading.RLock()

    def start(self) -> None:
        """Begin a new recording."""
        with self._lock:
            self.stop()
            self._folder, self._files = _new_folder(self._out, self._meta["video"]), 0
            self.is_recording, self.status = True, f"Recording into {shown(self._folder)}"

    def add_frame(
        self, frame: Frame, positions: Positions, names: Sequence[str], skipped: Sequence[Frame] = ()
    ) -> None:
        """Append a tracked frame, after those that were skipped before it."""
        with self._lock:
            if not (self.is_recording and self._folder):
                return
            size = frame.image.shape[0], frame.image.shape[1]
            if self._part is None and self.keeps_video:
                path, aspect = self._folder / f"{self._folder.name}.mp4", self._meta.get("pixel_aspect", 1)
                self._video = KeptVideo(path, frame, self._source.fps, aspect)
            self.is_recording = False  # in case saving fails
            if self._part and (self._part.is_full or self._part.size != size):
                self._save()
            elif self._segment and frame.seconds - self._segment.times[0] >= SEGMENT_SECONDS:
                self._save_segment(self._folder, self._segment)
            self.is_recording = True
            self._part = self._part or Part(frame.number - len(skipped), size)
            self._segment = self._segment or Part(frame.number - len(skipped), size)
            for each in (*skipped, frame):
                self._part.append(each)
                self._segment.append(each)
                if self._video:
                    self._video.add(each)
            self.add_points(frame.number, positions, names)
            if self._video and self._video.error:
                self.stop()

    def add_points(self, number: int, positions: Positions, names: Sequence[str]) -> None:
        """Add new points to a frame that has been appended already."""
        with self._lock:
            for part in self._open_parts:
                part.put(number, positions, names)

    def restart(self, ids: Sequence[int]) -> None:
        """Make the last frame the query frame of some points."""
        with self._lock:
            for part in self._open_parts:
                part.restarts |= dict.fromkeys(ids, len(part.times) - 1)

    def stop(self) -> None:
        """Save the rest of the recording, if there is one, and print where it is."""
        with self._lock:
            self.is_recording = False
            if self._folder is None:
                return
            self._save()
            folder, video, self._folder, self._video = self._folder, self._video, None, None
            self.status = "Nothing was recorded, because there were no points"
            if self._files:
                self.status = f"Saved the tracks in {shown(folder)}"
            if video:
                video.close()
                self.status = f"Saved the {'tracks and the ' if self._files else ''}video in {shown(folder)}"
            with contextlib.suppress(OSError):
                folder.rmdir()  # if it is empty
            print(self.status, flush=True)  # noqa: T201

    @property
    def _open_parts(self) -> list[Part]:
        return [part for part in (self._part, self._segment) if part and self.is_recording]

    def _save(self) -> None:
        """Write the current file, which replaces its segments."""
        if self._folder and self._part and self._part.names:
            tracks = self._write(self._folder / f"tracks-{self._files + 1:04d}.npz", self._part)
            if self._video:
                self._video.add_queries(tracks, final=True)
            self._files += 1
        for segment in self._segments:
            with contextlib.suppress(OSError):  # readers ignore it now
                segment.unlink()
        self._part, self._segment, self._segments = None, None, []

    def _save_segment(self, folder: Path, segment: Part) -> None:
        if segment.names:
            path = folder / f"tracks-{self._files + 1:04d}-{len(self._segments) + 1:04d}.npz"
            tracks = self._write(path, segment)
            self._segments.append(path)
            if self._video:
                self._video.add_queries(tracks, final=False)
        self._segment = None

    def _write(self, path: Path, part: Part) -> Tracks:
        status, self.status = self.status, "The last tracks are not saved yet; Ctrl-C or the next recording tries again"
        tracks = part.tracks(self._source.fps, self._meta, self._video.first if self._video else None)
        save_tracks(path, tracks)
        self.status = status
        return tracks


def _new_folder(parent: Path, name: str) -> Path:
    """Create the first free folder NAME-001, NAME-002 and so on. No other process can get the same one."""
    try:
        parent.mkdir(parents=True, exist_ok=True)
        for number in itertools.count(1):
            with contextlib.suppress(FileExistsError):
                (folder := parent / f"{name}-{number:03d}").mkdir()
                break
    except OSError as error:
        raise atomic.disk_error(parent, error) from error
    return folder
