"""The tracks of the points and pixels that people ask for: by the exact tracker, or by a run's motion models."""

from __future__ import annotations

import contextlib
import dataclasses
import functools
import tempfile
import threading
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, cast

import numpy as np

from everypoint.base.artifacts.stored_dense import Dense, load_dense
from everypoint.base.artifacts.stored_tracks import Tracks, describe
from everypoint.base.artifacts.video import VideoMeta
from everypoint.base.track_arrays import TracksWithError, concatenate_tracks
from everypoint.config.tracking.draft import DraftOptions
from everypoint.data.video.frame_cache import FrameCache
from everypoint.data.video.sidecars import used_frames
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import ArtifactError, InputError
from everypoint.interfaces.viewer.document.items import Marked
from everypoint.interfaces.viewer.kept import Kept, identity
from everypoint.interfaces.viewer.models import Answering, models_of
from everypoint.interfaces.viewer.scan import Scan
from everypoint.interfaces.viewer.tools.objects import ObjectTool
from everypoint.interfaces.viewer.tracking.board import Board
from everypoint.interfaces.viewer.tracking.carried import keep_saved
from everypoint.interfaces.viewer.tracking.colours import Colours
from everypoint.interfaces.viewer.tracking.drafts import Drafts
from everypoint.interfaces.viewer.tracking.followed import Followed, Start
from everypoint.interfaces.viewer.videos import DEFAULT_PRESET, Video
from everypoint.trackers.draft import Draft
from everypoint.trackers.preview import fields_of, rated_of

if TYPE_CHECKING:
    from everypoint.config.user import Config


class PointTracks:
    """The tracks of one video. ``config`` returns its options, and ``start`` starts the exact tracker."""

    def __init__(
        self,
        video: Video,
        frames: FrameCache,
        *,
        scan: Scan,
        config: Callable[[], Config],
        kept: Kept,
        objects: ObjectTool,
        start: Start,
    ) -> None:
        self._video = video
        self._frames = frames
        self._meta = frames.meta
        self._scan = scan
        self._config = config
        self._kept = kept
        self._objects = objects
        self._start = start
        self._board = Board(self._meta.frames)
        scan.when_done(lambda footage: self._board.set_cuts(footage.meta.cuts))
        self._lock = threading.Lock()
        self._answering: dict[str, Answering] = {}
        self._colours: dict[str, tuple[threading.Lock, dict[int, Colours]]] = {}  # by model, of its last two frames

    def close(self) -> None:
        """End the trackers."""
        if "_followed" in vars(self):
            self._followed.close()

    @property
    def followed(self) -> Followed:
        """Follows the points that people ask for."""
        with self._lock:
            return self._followed

    @functools.cached_property
    def _followed(self) -> Followed:
        frames, board = self._frames, self._board
        drafts = Drafts(
            Draft(cast(np.ndarray, frames), DraftOptions()), board, self._meta.size, self._meta.original_size, frames
        )
        video = dataclasses.replace(self._video, cache=self._kept.flows)
        return Followed(video, board, drafts, self._kept, self._start)

    def model(self, preset: str) -> Answering:
        """The motion model of a preset; raises :class:`InputError` if there is none."""
        footage = self._scan.result()  # clicks must not wait for it behind the lock
        with self._lock:
            if preset not in self._answering:
                if (path := models_of(self._video).get(preset)) is None:
                    raise InputError(f"{self._video.name} has no model of {preset}", cure="click the point again")
                self._answering[preset] = Answering(footage, path)
            return self._answering[preset]

    def by_models(self, marked: Sequence[Marked]) -> dict[int, TracksWithError]:
        """Track the points that name a motion model. Returns their tracks by index in ``marked``."""
        found: dict[int, TracksWithError] = {}
        for preset in {point.model for point in marked} - {""}:
            own = [n for n, point in enumerate(marked) if point.model == preset]
            rows = self.model(preset).rows([marked[n].places for n in own], self._objects.known(wait=False))
            found |= zip(own, rows, strict=True)
        return found

    def track(self, marked: Sequence[Marked], *, final: bool = True) -> Tracks:
        """The tracks of points through all their places: the exact ones, or as far as they are known now."""
        meta = self._scan.result().meta if final or self._scan.done() else self._meta
        self._board.set_cuts(meta.cuts)  # the scan wakes this thread before it runs its callbacks
        objects = self._objects.known(wait=final)
        found, own = self.by_models(marked), self._video.preset
        presets = {point.model or own for point in marked}
        if others := {n: point for n, point in enumerate(marked) if n not in found}:
            rows = self.followed.rows([point.places for point in others.values()], final=final)
            rows = self.held(list(others.values()), rows)
            found |= {n: rows.columns(slice(k, k + 1)) for k, n in enumerate(others)}
        tracks = self._tracks(marked, concatenate_tracks(found[n] for n in range(len(marked))))
        mixed = {} if presets == {own} else {"preset": ", ".join(sorted(presets)), "options": ""}
        tracks = dataclasses.replace(tracks, meta=self._made(meta, own) | mixed)
        if len(presets) == 1 and marked[0].model:
            tracks = self.model(marked[0].model).with_depth(tracks)
        return objects.label(tracks) if objects else tracks

    def held(self, marked: Sequence[Marked], rows: TracksWithError) -> TracksWithError:
        """Correct tracks [T, N] so that occluded points move with the objects on which they lie."""
        objects = self._objects.known(wait=False)
        return rated_of(objects.hold(self._tracks(marked, rows))) if objects else rows

    def _tracks(self, marked: Sequence[Marked], rows: TracksWithError) -> Tracks:
        return Tracks(
            **fields_of(rows),
            queries=np.array([point.places[0][:3] for point in marked], np.float32).reshape(-1, 3),
            query_ids=np.array([point.id for point in marked], np.str_),
            frame_size=self._meta.original_size,
            fps=self._meta.fps / self._meta.stride,
        )

    def _made(self, meta: VideoMeta, preset: str) -> dict[str, Any]:
        """The metadata of the exact tracks: the video, the preset, its options and the seed."""
        from everypoint.config.variants import preset_of  # takes longer to load than people wait for a video

        return describe(meta, preset, preset_of(self._config(), preset), self._config().seed)

    def colours(self, frame: int, model: str = "") -> Colours:
        """Where every pixel of a frame goes, as colours: by the model of a preset, or else by ``quick``.

        Two frames of each are kept: one is looked at, one may be exported.
        """
        dense = self.model(model).dense if model else self._dense
        lock, kept = self._colours.setdefault(model, (threading.Lock(), {}))
        with lock:
            kept[frame] = kept.pop(frame) if frame in kept else Colours(dense(frame))
            for old in list(kept)[:-2]:
                del kept[old]
            return kept[frame]

    def _dense(self, frame: int) -> Dense:
        """The dense tracks of a frame, from their cache file if its metadata still matches, or else computed."""
        folder = self._video.results / "dense" if self._video.results else self._kept.folder
        file = folder / f"{DEFAULT_PRESET}-{frame}.npz"
        made = self._made(self._scan.result().meta, DEFAULT_PRESET)
        with contextlib.suppress(ArtifactError):  # missing or damaged
            found = load_dense(file)
            if found.meta in (made, self._made(self._meta, DEFAULT_PRESET)) and len(found) == self._meta.frames:
                return found.with_meta(made)
        with tempfile.TemporaryDirectory() as other:
            written = self.followed.dense(frame, [file, Path(other) / file.name])  # results of others may be read only
            return load_dense(written).with_meta(made)  # the exact tracker knows no cuts

    @property
    def saved_tracks(self) -> Path:
        """The file with the tracks at the last saving, which all ranges of the video share."""
        return Kept(identity(cast(Entry, self._video.entry).path), 0).folder / "saved.npz"

    def keep_saved(self, marked: Sequence[Marked]) -> None:
        """Write the current tracks of the points that are being saved to :attr:`saved_tracks`."""
        if marked and "_followed" in vars(self):
            start, stride = self._meta.start, self._meta.stride
            places = [[place._replace(t=start + place.t * stride) for place in point.places] for point in marked]
            rows = self.followed.known([point.places for point in marked])
            xy = np.where(rows.visible[..., None], rows.tracks, np.nan)
            keep_saved(
                self.saved_tracks, used_frames(self._meta), xy, dict(zip((of.id for of in marked), places, strict=True))
            )
