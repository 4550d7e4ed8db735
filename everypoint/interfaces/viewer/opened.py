"""A video held open: its frames, and the parts that work on them. Each part is made when it is first needed."""

from __future__ import annotations

import functools
import threading
from collections.abc import Callable, Sequence
from concurrent.futures import ThreadPoolExecutor, wait
from pathlib import Path
from typing import TYPE_CHECKING, Any

import cv2
import numpy as np

from everypoint.applications.report.colours import pseudo_depth_colours
from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.points.queries_csv import queries_file
from everypoint.data.video.frame_cache import FrameCache
from everypoint.data.video.paths import shown
from everypoint.data.video.sidecars import read_mask
from everypoint.errors import EverypointError, InputError
from everypoint.interfaces.viewer.destination import save_folder, saves_outside
from everypoint.interfaces.viewer.document.items import Marked, point_of
from everypoint.interfaces.viewer.frames import length_of, open_frames, open_originals, picture_of
from everypoint.interfaces.viewer.kept import GIGABYTES, Kept, identity
from everypoint.interfaces.viewer.run_results import RunResults, stored_objects
from everypoint.interfaces.viewer.scan import Scan
from everypoint.interfaces.viewer.snapshot import Snapshot
from everypoint.interfaces.viewer.source import SourceWatch, notice_of, problems_of, verified
from everypoint.interfaces.viewer.tasks import Tasks
from everypoint.interfaces.viewer.tools.objects import ObjectTool
from everypoint.interfaces.viewer.tools.paint import PaintTool
from everypoint.interfaces.viewer.tracking.followed import Start, in_a_process
from everypoint.interfaces.viewer.tracking.tracks import PointTracks
from everypoint.interfaces.viewer.videos import Video
from everypoint.interfaces.viewer.work import Work
from everypoint.pipeline.clip.queries import grid_queries
from everypoint.pipeline.clip.runs import META, run_inputs

if TYPE_CHECKING:
    from everypoint.config.user import Config
    from everypoint.pipeline.clip.footage import Footage

PAGE_LOADS = 1.0  # s in which distant frames are not decoded, because the browser needs the processor
GRID = 32  # points along the longer side of the frame, of which a mask keeps some


class _Once[Part]:
    """A cached property that is made once, even if several threads ask for it."""

    def __init__(self, make: Callable[[Any], Part]) -> None:
        self._make = make

    def __get__(self, opened: Any, _: type) -> Part:
        if opened is None:
            return self  # type: ignore[return-value]
        with opened.making:
            if self._make.__name__ not in vars(opened):
                vars(opened)[self._make.__name__] = self._make(opened)
            return vars(opened)[self._make.__name__]


class Opened:
    """One video, with the interface that the server needs. Everything but :meth:`state` waits until it can answer.

    Args:
        video: to open.
        gigabytes: of all videos that are kept in the cache folder.
        start: starts the exact tracker.

    Attributes:
        snapshot: of the results that it shows.
        earlier_work: the work on the results that these have replaced, if they were open.
    """

    def __init__(self, video: Video, gigabytes: float = GIGABYTES, start: Start = in_a_process) -> None:
        self._gigabytes, self._start = gigabytes, start
        self.snapshot = Snapshot(video.results)
        self.earlier_work: Work | None = None
        self._opening = ThreadPoolExecutor(1, thread_name_prefix=video.name)
        self._watch = SourceWatch(video)
        self._verifying = self._opening.submit(verified, video, cache=gigabytes > 0)
        self._reading = self._opening.submit(lambda: open_frames(self.video))
        self._first = self._opening.submit(self._first_frame)
        self.making = threading.RLock()
        self.tasks = Tasks()
        self._scan = Scan(self._verifying, self._reading, self.tasks)

    def _first_frame(self) -> np.ndarray:
        self.frames.pause(PAGE_LOADS)
        return picture_of(self.frames, 0)

    @property
    def video(self) -> Video:
        """The video. If its source has changed since its results were made, it has none."""
        return self._verifying.result()

    def check_source(self) -> None:
        """Raise :class:`InputError` if the source that is in use has been replaced since it was opened."""
        if self.video.entry:
            self._watch.check(self.meta)

    @property
    def frames(self) -> FrameCache:
        """The frames; raises what opening the video raised."""
        return self._reading.result()

    @property
    def meta(self) -> VideoMeta:
        """Describes the frames."""
        return self.frames.meta

    def source_length(self) -> int:
        """The number of frames in the whole source, of which only a range may be in use."""
        return length_of(self.video, self.meta)

    @property
    def footage(self) -> Footage:
        """The frames with their cuts, their bars and the options in force. It waits until these are known."""
        return self._scan.result()

    def close(self) -> None:
        """End everything that is at work for this video."""
        self.tasks.close()
        self._scan.close()
        for name in vars(self).keys() & {"tracks", "_originals"}:
            getattr(self, name).close()
        if self._reading.done() and self._reading.exception() is None:
            self.frames.close()

    def state(self) -> dict[str, Any]:
        """How far opening is, and as soon as there is a frame also the video's description.

        ``stage`` is reading, ready or failed (with the sentence ``error``).
        """
        if not wait([self._first], PAGE_LOADS).done:
            return {"stage": "reading"}
        error = self._first.exception()
        if error is None:
            return {"stage": "ready"} | self._description()
        if not isinstance(error, EverypointError):
            raise error  # a bug, so that the terminal shows its traceback
        return {"stage": "failed", "error": str(error)}

    @property
    def has_mask(self) -> bool:
        """Whether the video has a mask, at least for some frames."""
        return self.video.entry is not None and self.video.entry.mask is not None

    def _description(self) -> dict[str, Any]:
        """What the page needs to know besides frames and tracks."""
        meta = self.meta
        entry, folder = self.video.own_entry, save_folder(self.video)
        models = [name for name in self.run.models if name in self.run.presets] + list(self.run.unfinished)
        return {
            "frames": meta.frames,
            "start": meta.start,
            "stride": meta.stride,
            "size": list(meta.original_size),
            "aspect": meta.pixel_aspect,
            "shrunk": meta.shrunk,
            "fps": (meta.playback_fps or meta.fps) / meta.stride,
            "presets": [{"name": name, "score": self.run.score(name)} for name in self.run.panels],
            "models": models,
            "depths": [name for name in self.run.panels if name in models or name in self.run.depths],
            "tracker": self.video.preset,
            "file": shown(queries_file(entry)) if entry and entry.kind != "tapvid" else None,
            "folder": folder and shown(folder),
            "outside": saves_outside(self.video),
            "problems": [*problems_of(self.video), *self.run.problems()],
            "mask": self.has_mask,
            "notice": notice_of(self.video, meta),
        }

    # ------------------------------------------------------------------------------------------------ looking

    def frame(self, t: int, suffix: str, original: bool = False) -> bytes:
        """Frame t as an image file: ``.png`` has the exact pixels, ``.jpg`` is smaller."""
        frames = self.frames
        if original:
            frames = self._opening.submit(lambda: self._originals).result()  # on one thread, so they are opened once
        frames.look(t)
        picture = cv2.cvtColor(picture_of(frames, t), cv2.COLOR_RGB2BGR)
        options = [cv2.IMWRITE_JPEG_QUALITY, 92] if suffix == ".jpg" else [cv2.IMWRITE_PNG_COMPRESSION, 1]
        return cv2.imencode(suffix, picture, options)[1].tobytes()

    @functools.cached_property
    def _originals(self) -> FrameCache:
        self.check_source()
        return open_originals(self.video, self.meta) or self.frames

    def depth(self, preset: str, t: int) -> bytes:
        """A preset's pseudo-depth of frame t as a PNG, in the report's colours: as stored, or else from its model."""
        nearness = self.run.depths[preset][t] if preset in self.run.depths else self.tracks.model(preset).nearness(t)
        return cv2.imencode(".png", pseudo_depth_colours(nearness)[..., ::-1])[1].tobytes()

    def masked(self, frame: int) -> np.ndarray:
        """A grid of raster points [N, 2] on the mask of a frame; raises :class:`InputError` if there are none."""
        source_frame = self.meta.start + frame * self.meta.stride
        mask = read_mask(self.video.entry, source_frame, self.meta.original_size)
        if mask is None:
            raise InputError(f"frame {source_frame} has no mask", cure="choose another frame")
        return grid_queries(self.meta, GRID, frame, mask)[0][:, 1:]

    # -------------------------------------------------------------------------------------------------- parts

    @functools.cached_property
    def config(self) -> Config:
        """The options in force, which do not wait for the scan."""
        from everypoint.pipeline.clip.opening import options_in_force, options_of_run

        return options_of_run(self.video.results) if self.video.results else options_in_force(None)

    @_Once
    def kept(self) -> Kept:
        """What is kept of this video in the cache folder."""
        paths, frames = [self.video.results] if self.video.results else self.video.entry.files, self.video.frames
        unset = {name for name in ("clock", "channel", "plane") if getattr(frames, name) in ("auto", None)}
        options = frames.model_dump_json(exclude=unset)
        source = [*(part for path in paths for part in identity(Path(path))), options]
        files = (
            list(self.video.results.glob(META)) if self.video.results else paths
        )  # that describes the frames' content
        return Kept(
            source,
            self._gigabytes,
            lambda: self.config,
            lambda: [*map(str, files), *run_inputs(self.video.results, self.config).values()],
            self.video.preset,
        )

    @_Once
    def run(self) -> RunResults:
        """What the workflow has made."""
        return RunResults(self.video, self.meta, self.snapshot, self.track)

    @_Once
    def work(self) -> Work:
        """What people have made: the document, and its files."""
        return Work(self.video, self.meta, self.kept, self.earlier_work)

    @_Once
    def tracks(self) -> PointTracks:
        """Tracks points and pixels."""
        return PointTracks(
            self.video,
            self.frames,
            scan=self._scan,
            run=self.run,
            config=lambda: self.config,
            points=lambda: self._points().values(),
            kept=self.kept,
            objects=self.objects,
            start=self._start,
        )

    @_Once
    def objects(self) -> ObjectTool:
        """Segments the document's objects."""
        drawn, stored = bool(self.video.entry and self.video.entry.drawn_objects), stored_objects(self.video)
        return ObjectTool(self.work.document, self.tasks, self._scan.result, self.kept, drawn=drawn, stored=stored)

    @_Once
    def paint(self) -> PaintTool:
        """Carries the document's paint through the video."""
        return PaintTool(
            self.video,
            self.meta,
            work=self.work,
            models=self.run.models,
            tasks=self.tasks,
            footage=self._scan.result,
            kept=self.kept,
            objects=self.objects,
        )

    def track(self, marked: Sequence[Marked]) -> Tracks:
        """The final tracks of points in all frames."""
        return self.tracks.track(marked, range(self.meta.frames))

    def save(self, *, outside: bool = False) -> list[str]:
        """Save the document, and return the names of the files that were written.

        ``outside``: the user has agreed to write outside the opened project.
        """
        if not outside and saves_outside(self.video):
            what = f"nothing is saved in {shown(save_folder(self.video))}"
            raise InputError(what, "it lies outside the opened project", "confirm that in the page")
        if self.video.results:  # what was marked in their frames must not land beside other footage
            self.check_source()
        names = self.work.document.save()
        if names:
            self.kept.write(lambda: self.tracks.keep_saved(self._points()))
        return names

    def _points(self) -> dict[str, Marked]:
        return {key: point_of(item) for key, item in self.work.document.of_kind("point").items()}
