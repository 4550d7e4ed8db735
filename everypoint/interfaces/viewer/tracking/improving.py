"""The exact tracker. It runs in a :class:`Worker`, so that clicks never wait for it, and tracks one step per call."""

import contextlib
import functools
import threading
from collections.abc import Iterator, Sequence
from concurrent.futures import CancelledError
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.stored_dense import Dense, save_dense
from everypoint.base.host import progress
from everypoint.base.host.worker import Notify
from everypoint.config.trackers import WalkPreset
from everypoint.correspondences.flow.kept_flows import KeptFlows
from everypoint.data.points.queries_csv import arrays_of
from everypoint.errors import EverypointError, ResourceError
from everypoint.interfaces.viewer.frames import open_frames
from everypoint.interfaces.viewer.scan import footage_of
from everypoint.interfaces.viewer.tracking.board import is_anchored, places_of
from everypoint.interfaces.viewer.tracking.followed import Note
from everypoint.interfaces.viewer.videos import DEFAULT_PRESET, Video
from everypoint.pipeline.clip.clip import Clip
from everypoint.pipeline.clip.geometry import geometry_for
from everypoint.pipeline.clip.queries import QuerySet
from everypoint.pipeline.clip.runs import run_inputs
from everypoint.trackers.growing import Growing


class Improver:
    """Tracks the points and pixels of one video.

    Args:
        notify: gets a :class:`Note` whenever a call advances, and may cancel it if the note allows that.
        video: as :meth:`Video.to_json` gives it.
        masks: the number and the packed masks of each object on screen.
    """

    def __init__(self, notify: Notify, video: dict[str, Any], masks: list[tuple[int, list[bytes]]]) -> None:
        self._notify = notify
        self._video = Video.from_json(video)
        self._frames = open_frames(self._video)
        self._footage = footage_of(self._video, self._frames)
        self._objects = None
        if masks:
            from everypoint.applications.segmentation.objects import Objects

            self._objects = Objects(self._footage.meta, {number: str(number) for number, _ in masks}, dict(masks))
        has_cameras = "geometry" in run_inputs(self._video.results, self._footage.config)
        self._geometry = geometry_for(self._footage, has_cameras, self._objects)
        self._groups: dict[tuple[str, ...], Growing] = {}  # by the keys of points that were asked for together
        self._clips: dict[str, Clip] = {}  # by preset

    def step(self, keys: list[str], look: int, start: int, stop: int, anchored: list[str]) -> list[tuple[Any, ...]]:
        """Track those frames between ``start`` and ``stop`` that are nearest to the frame ``look`` and not final.

        ``anchored`` has the keys of all anchored points. Returns the new tracks, each as the keys of its points, its
        first frame, its arrays and their ranks.
        """
        within, wanted = range(start, stop), set(keys)
        self._frames.look(look)
        self._groups = {of: self._groups[of] for of in self._groups if not is_anchored(of[0]) or list(of) == anchored}
        new = sorted(wanted.difference(*self._distances(wanted, look, within)))
        free = [key for key in new if not is_anchored(key)]
        for together in filter(None, [free, anchored if len(free) < len(new) else []]):
            queries, corrections = arrays_of(list(map(places_of, together)))
            clip, request = self._clip(self._video.preset), QuerySet(queries, together, corrections)
            with self._reporting(cancellable=False):
                self._groups[tuple(together)] = clip.answer_in_parts(request, self._objects, self._geometry)
        distances = self._distances(wanted, look, within)
        group = min(distances, key=lambda of: (distances[of], is_anchored(of[0])))
        try:
            with self._reporting(cancellable=is_anchored(group[0])):
                pieces = self._groups[group].extend(look, within)
        except EverypointError, CancelledError:
            del self._groups[group]  # its state is unknown
            raise
        return [([group[n] for n in columns], int(first), tracks, rank) for columns, first, tracks, rank in pieces]

    def _distances(self, wanted: set[str], look: int, within: range) -> dict[tuple[str, ...], int]:
        """How far from ``look`` the next step is, for each unfinished group that has a wanted point."""
        found = {keys: of.distance(look, within) for keys, of in self._groups.items() if not wanted.isdisjoint(keys)}
        return {keys: distance for keys, distance in found.items() if distance is not None}

    def dense(self, frame: int, files: list[str]) -> str:
        """Track every pixel of a frame with ``quick``, and return the first of these files that could be written."""
        with self._reporting(cancellable=True):
            return str(_written(self._clip(DEFAULT_PRESET).dense(frame), list(map(Path, files))))

    @contextlib.contextmanager
    def _reporting(self, *, cancellable: bool) -> Iterator[None]:
        """Notify the viewer of the progress in this block. If it cancels, that raises ``CancelledError``."""
        caller = threading.get_ident()

        def listener(share: float, preparing: bool = False) -> None:
            if threading.get_ident() == caller:
                self._notify(Note(float(share), preparing, cancellable))

        progress.listeners.append(listener)
        progress.preparation_listeners.append(preparing := functools.partial(listener, preparing=True))
        try:
            yield
        finally:
            progress.listeners.remove(listener)
            progress.preparation_listeners.remove(preparing)

    def _clip(self, preset: str) -> Clip:
        """The video with a preset, which is opened on first use."""
        if preset not in self._clips:
            self._clips[preset] = clip = Clip.of(self._footage, preset)
            if isinstance(clip.preset, WalkPreset):  # only these have a preparation
                flows = KeptFlows(*self._video.cache) if self._video.cache else None
                for preparation in (clip.preparation, clip.tracker_with(self._objects).preparation):
                    preparation.kept_flows = flows
                    if not self._video.results and self._video.frames.on_cut != "ignore":
                        # Each window finds its own cuts, since a scan of all frames can take minutes.
                        preparation.cut_threshold = self._video.frames.cut_threshold
        return self._clips[preset]


def _written(dense: Dense, files: Sequence[Path]) -> Path:
    """The first of these files that could be written, with dense tracks."""
    for file in files[:-1]:
        with contextlib.suppress(ResourceError, OSError):
            file.parent.mkdir(parents=True, exist_ok=True)
            save_dense(file, dense)
            return file
    save_dense(files[-1], dense)
    return files[-1]
