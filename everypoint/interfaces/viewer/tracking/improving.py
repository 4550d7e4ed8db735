"""The exact tracker at work beside the page: in a process of its own, so that clicks never wait for it.

The page's process tells it which points are wanted and which frame is on screen. It answers with tracks part by part.
"""

from __future__ import annotations

import contextlib
import threading
import time
from collections.abc import Callable, Sequence
from concurrent.futures import CancelledError
from multiprocessing.connection import Connection
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from everypoint.base.artifacts.stored_dense import Dense, save_dense
from everypoint.base.host import progress
from everypoint.config.trackers import WalkPreset
from everypoint.correspondences.flow.kept_flows import KeptFlows
from everypoint.data.points.queries_csv import arrays_of
from everypoint.errors import EverypointError, ResourceError
from everypoint.interfaces.viewer.frames import open_frames
from everypoint.interfaces.viewer.scan import footage_of
from everypoint.interfaces.viewer.tracking.messages import (
    DenseShare,
    Failed,
    Left,
    Tracked,
    TrackedDense,
    Wanted,
    WantedDense,
)
from everypoint.interfaces.viewer.videos import DEFAULT_PRESET, Video
from everypoint.pipeline.clip.clip import Clip
from everypoint.pipeline.clip.geometry import geometry_for
from everypoint.pipeline.clip.objects import objects_in
from everypoint.pipeline.clip.parts import Answer
from everypoint.pipeline.clip.queries import Request
from everypoint.pipeline.clip.runs import run_inputs
from everypoint.trackers.preview import Rank

if TYPE_CHECKING:
    from everypoint.applications.reconstruction.result import Geometry
    from everypoint.applications.segmentation.objects import Objects
    from everypoint.pipeline.clip.footage import Footage

TELL = 0.5  # s between two notes of how long it will take


class Improver:
    """Tracks what is wanted, always the part nearest to the frame on screen.

    Args:
        video: whose points are tracked.
        link: to the page's process.
        gone: is called when that has ended.
    """

    def __init__(self, video: Video, link: Connection, gone: Callable[[], None]) -> None:
        self._video, self._link, self._gone = video, link, gone
        self._wanted = Wanted({}, 0, range(0))
        self._dense: list[WantedDense] = []
        self._tracking: WantedDense | None = None  # the first of these, while it is tracked
        self._changed = threading.Condition()
        self._ended = False
        self._growing: dict[tuple[str, ...], Answer] = {}  # points that were asked for together
        self._started = self._told = 0.0  # of the present part
        self._objects: Objects | None = None  # of the run whose results are open
        self._geometry: Geometry | None = None
        self._parts = 0  # that are left
        self._clips: dict[str, Clip] = {}  # by preset

    def run(self) -> None:
        """See the class."""
        threading.Thread(target=self._listen, daemon=True).start()
        try:
            frames = open_frames(self._video)
            footage = footage_of(self._video, frames)
            self._load_results(footage)
            clip = self._clip(footage, self._video.preset)
        except EverypointError as error:
            self._tell(Failed(str(error)))
            return
        worker = threading.get_ident()
        progress.listeners.append(lambda share: self._note(share) if threading.get_ident() == worker else None)
        while not self._ended:
            with self._changed:
                wanted, dense = self._wanted, self._dense[0] if self._dense else None
                if dense is None and not self._new(wanted) and not self._unfinished(wanted):
                    self._changed.wait()
                    continue
            if dense is not None:
                self._track_dense(footage, dense)
            else:
                frames.look(wanted.look)
                self._track(clip, wanted)

    def _clip(self, footage: Footage, preset: str) -> Clip:
        """The video with a preset, which is opened on first use."""
        if preset not in self._clips:
            self._clips[preset] = clip = Clip.of(footage, preset)
            if isinstance(clip.preset, WalkPreset):  # only these have a preparation
                if not self._video.results and self._video.frames.on_cut != "ignore":
                    # Each window finds its own cuts, since a scan of all frames can take minutes.
                    clip.preparation.cut_threshold = self._video.frames.cut_threshold
                flows = KeptFlows(*self._video.cache) if self._video.cache else None
                clip.preparation.kept_flows = clip.tracker_with(self._objects).preparation.kept_flows = flows
        return self._clips[preset]

    def _load_results(self, footage: Footage) -> None:
        """Load the objects and cameras with which the run has tracked, so that a click gives the same track."""
        files = run_inputs(self._video.results, footage.config)
        self._objects = objects_in(files.get("objects"), footage.meta)
        self._geometry = geometry_for(footage, "geometry" in files, self._objects)

    def _listen(self) -> None:
        """Take what the page's process says."""
        while True:
            try:
                said = self._link.recv()
            except (EOFError, OSError):
                self._ended = True
                self._gone()
                said = None
            with self._changed:
                if isinstance(said, Wanted):
                    self._wanted = said
                elif isinstance(said, WantedDense) and said.files:
                    self._dense.append(said)
                elif isinstance(said, WantedDense):
                    self._dense = [asked for asked in self._dense if asked.frame != said.frame]
                self._changed.notify()
            if said is None:
                return

    def _tell(self, news: NamedTuple) -> None:
        with contextlib.suppress(BrokenPipeError, ConnectionResetError):  # _listen notices it, too
            self._link.send(news)

    def _new(self, wanted: Wanted) -> list[str]:
        """The wanted points that are in no group yet."""
        known = {key for keys in self._growing for key in keys}
        return [key for key in wanted.points if key not in known]

    def _unfinished(self, wanted: Wanted) -> list[tuple[int, tuple[str, ...]]]:
        """The groups of wanted points that are not final, with the distance of their next part from the screen."""
        groups = [(keys, group) for keys, group in self._growing.items() if wanted.points.keys() & set(keys)]
        return [(away, keys) for keys, of in groups if (away := of.distance(wanted.look, wanted.within)) is not None]

    def _track(self, clip: Clip, wanted: Wanted) -> None:
        """Track the next part of those points whose next part is nearest to the frame on screen."""
        new = self._new(wanted)
        try:
            if new:
                queries, corrections = arrays_of([wanted.points[key] for key in new])
                request = Request(queries, new, corrections)
                self._growing[tuple(new)] = clip.answer_in_parts(request, self._objects, self._geometry)
            keys = min(self._unfinished(wanted))[1]
            self._started = time.monotonic()
            self._parts = self._growing[keys].windows_left(wanted.within)
            for columns, first, tracks in self._growing[keys].extend(wanted.look, wanted.within):
                self._tell(Tracked([keys[n] for n in columns], first, tracks, Rank.FINAL))
        except EverypointError as error:
            self._tell(Failed(str(error)))
            with self._changed:  # try again when something else is wanted
                self._growing = {keys: group for keys, group in self._growing.items() if not set(keys) & set(new)}
                if self._wanted is wanted:
                    self._wanted = wanted._replace(points={})

    def _track_dense(self, footage: Footage, asked: WantedDense) -> None:
        """Track every pixel of a frame with ``quick``, because few other presets can."""
        self._tracking = asked
        try:
            with contextlib.suppress(CancelledError):
                dense = self._clip(footage, DEFAULT_PRESET).dense(asked.frame)
                self._tell(TrackedDense(asked.frame, _written(dense, asked.files)))
        except EverypointError as error:
            self._tell(TrackedDense(asked.frame, None, str(error)))
        self._tracking = None
        with self._changed:
            self._dense = [other for other in self._dense if other is not asked]

    def _note(self, share: float) -> None:
        """Tell how long it will take: the present part is done to this share, and the others take as long."""
        now = time.monotonic()
        if self._tracking and self._tracking not in self._dense:
            raise CancelledError
        if self._tracking:
            self._tell(DenseShare(share))
        elif share > 0 and now - self._told > TELL:
            self._told, part = now, (now - self._started) / share
            self._tell(Left(part * (1 - share) + part * (self._parts - 1)))


def _written(dense: Dense, files: Sequence[Path]) -> Path:
    """The first of these files that could be written, with dense tracks."""
    for file in files[:-1]:
        with contextlib.suppress(ResourceError, OSError):
            file.parent.mkdir(parents=True, exist_ok=True)
            save_dense(file, dense)
            return file
    save_dense(files[-1], dense)
    return files[-1]
