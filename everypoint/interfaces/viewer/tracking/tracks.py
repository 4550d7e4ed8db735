"""The tracks of the points and pixels that people ask for: by the exact tracker, or by a run's motion models."""

import contextlib
import dataclasses
import tempfile
import threading
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Any, cast

import numpy as np

from everypoint.base.artifacts.stored_dense import Dense, load_dense
from everypoint.base.artifacts.stored_tracks import Tracks, describe
from everypoint.base.artifacts.video import VideoMeta
from everypoint.base.host.worker import Worker
from everypoint.base.track_arrays import TracksWithError, concatenate_tracks
from everypoint.config.tracking.draft import DraftOptions
from everypoint.data.points.queries_csv import Place
from everypoint.data.video.frame_cache import FrameCache
from everypoint.data.video.sidecars import used_frames
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import ArtifactError
from everypoint.interfaces.viewer.document.frames_in_use import in_use
from everypoint.interfaces.viewer.document.items import Marked
from everypoint.interfaces.viewer.kept import Kept, identity
from everypoint.interfaces.viewer.models import Answering
from everypoint.interfaces.viewer.run_results import RunResults
from everypoint.interfaces.viewer.scan import Scan
from everypoint.interfaces.viewer.tools.objects import ObjectTool
from everypoint.interfaces.viewer.tracking.board import Board, is_anchored, key_of
from everypoint.interfaces.viewer.tracking.carried import keep_saved
from everypoint.interfaces.viewer.tracking.colours import Colours
from everypoint.interfaces.viewer.tracking.drafts import Drafts
from everypoint.interfaces.viewer.tracking.followed import Asked, Followed, News, Start
from everypoint.interfaces.viewer.tracking.on_objects import PointsOnObjects, tracks_of
from everypoint.interfaces.viewer.videos import DEFAULT_PRESET, Video
from everypoint.trackers.draft import Draft

if TYPE_CHECKING:
    from everypoint.applications.segmentation.objects import Objects
    from everypoint.config.user import Config


class PointTracks:
    """The tracks of one video.

    ``config`` returns its options, ``points`` those of its document, and ``start`` starts the exact tracker.
    """

    def __init__(
        self,
        video: Video,
        frames: FrameCache,
        *,
        scan: Scan,
        run: RunResults,
        config: Callable[[], Config],
        points: Callable[[], Iterable[Marked]],
        kept: Kept,
        objects: ObjectTool,
        start: Start,
    ) -> None:
        self._video = video
        self._frames = frames
        self._meta = frames.meta
        self._scan = scan
        self._run = run
        self._config = config
        self._points = points
        self._kept = kept
        self._objects = objects
        self._start = start
        self._lock = threading.Lock()
        self._followed: Followed | None = None
        self._on_screen: dict[str, list[Place]] = {}  # the places of the points that the page has asked for, by id
        self._answering: dict[str, Answering] = {}
        self._colours: dict[str, tuple[threading.Lock, dict[int, Colours]]] = {}  # by model, of its last two frames
        self.cuts: list[int] = self._meta.cuts  # as far as they are known
        scan.when_done(lambda footage: self._set_cuts(footage.meta.cuts))

    def close(self) -> None:
        """End the trackers."""
        if self._followed:
            self._followed.close()

    def _set_cuts(self, cuts: list[int]) -> None:
        with self._lock:
            if self._followed:
                self._followed.board.set_cuts(cuts)
            self.cuts = cuts

    @property
    def followed(self) -> Followed:
        """Follows the points that people ask for. It starts over when the objects change, since it tracks with them."""
        with self._lock:
            objects, key = self._objects.last_followed()
            if self._followed is None or self._followed.objects_key != key:
                self.close()
                self._followed = self._new_followed(objects, key)
            return self._followed

    def _new_followed(self, objects: Objects | None, key: str) -> Followed:
        frames, board = self._frames, Board(self._meta.frames)
        board.set_cuts(self.cuts)
        drafts = Drafts(
            Draft(cast(np.ndarray, frames), DraftOptions()), board, self._meta.size, self._meta.original_size, frames
        )
        video = dataclasses.replace(self._video, cache=self._kept.flows)
        settings = {"video": video.to_json(), "masks": list(objects.packed.items()) if objects else []}

        def start() -> Worker:
            self._run.check_frames()  # which its process opens again
            return self._start(settings)

        return Followed(board, drafts, self._kept, start, key)

    def news(self, asked: Sequence[tuple[Marked, int]], look: int, within: range, wait: float) -> list[News]:
        """See :meth:`Followed.news`. Each point comes with the number of its updates that the page has."""
        followed, marked = self.followed, [point for point, _ in asked]
        self._on_screen |= {point.id: point.places for point in marked}
        on_objects = self._on_objects(marked)
        frames = on_objects.frames_needed(followed.board, within, self.cuts)
        wanted = [Asked(point.places, have) for point, have in asked]
        found = followed.news(wanted, look, frames, wait, self._anchored(marked))
        if on_objects.frames_needed(followed.board, within, self.cuts) != frames:
            found = [news._replace(final=False) for news in found]
        if any(piece.final for n in on_objects.columns for piece in found[n].pieces):
            for n, pieces in on_objects.final_pieces(followed.board).items():
                drafts = [piece for piece in found[n].pieces if not piece.final]
                found[n] = found[n]._replace(pieces=drafts + pieces)
        return found

    def _anchored(self, marked: Sequence[Marked]) -> list[str]:
        """The keys of the document's anchored points, which are tracked together. ``marked`` may have newer places."""
        points = {point.id: point for point in (*in_use(list(self._points()), self._meta), *marked) if point.places}
        return sorted(filter(is_anchored, {key_of(point.places) for point in points.values()}))

    def _on_objects(self, marked: Sequence[Marked]) -> PointsOnObjects:
        return PointsOnObjects(self._objects.last_followed()[0], marked, self._meta)

    def model(self, preset: str) -> Answering:
        """The motion model of a preset; raises :class:`InputError` if there is none."""
        footage = self._scan.result()  # clicks must not wait for it behind the lock
        with self._lock:
            if preset not in self._answering:
                self._answering[preset] = Answering(footage, self._run.model(preset))
            return self._answering[preset]

    def by_models(self, marked: Sequence[Marked]) -> dict[int, TracksWithError]:
        """Track the points that name a motion model. Returns their tracks by index in ``marked``."""
        found: dict[int, TracksWithError] = {}
        for preset in {point.model for point in marked} - {""}:
            own = [n for n, point in enumerate(marked) if point.model == preset]
            rows = self.model(preset).rows([marked[n].places for n in own], self._objects.known(wait=False))
            found |= zip(own, rows, strict=True)
        return found

    def track(self, marked: Sequence[Marked], final_in: range | None = None) -> Tracks:
        """The tracks of points in all frames, as the page shows them: now, or once they are final in some frames."""
        meta = self._scan.result().meta if final_in or self._scan.done() else self._meta
        if meta is not self._meta:
            self._set_cuts(meta.cuts)  # the scan wakes this thread before it runs its callbacks
        self._objects.known(wait=bool(final_in))
        objects, own = self._objects.last_followed()[0], self._video.preset
        found = self.by_models(marked)
        presets = {point.model or own for point in marked}
        if others := {n: point for n, point in enumerate(marked) if n not in found}:
            rows = self._rows(list(others.values()), final_in)
            found |= {n: rows.columns(slice(k, k + 1)) for k, n in enumerate(others)}
        tracks = tracks_of(marked, concatenate_tracks(found[n] for n in range(len(marked))), self._meta)
        mixed = {} if presets == {own} else {"preset": ", ".join(sorted(presets)), "options": ""}
        tracks = dataclasses.replace(tracks, meta=self._made(meta, own) | mixed)
        if len(presets) == 1 and marked[0].model:
            tracks = self.model(marked[0].model).with_depth(tracks)
        return objects.label(tracks) if objects else tracks

    def _rows(self, marked: Sequence[Marked], final_in: range | None) -> TracksWithError:
        """The tracks [T, N] of the exact tracker, and the drafts where these are not final."""
        followed, on_objects, points = self.followed, self._on_objects(marked), [point.places for point in marked]
        if final_in is None:
            followed.wait_for_drafts(points)
        else:
            waited_for = None
            while (frames := on_objects.frames_needed(followed.board, final_in, self.cuts)) != waited_for:
                followed.wait_until_final(points, waited_for := frames, self._anchored(marked))
        rows = followed.board.rows(map(key_of, points))
        for n, pieces in on_objects.final_pieces(followed.board).items():
            for first, held, _ in pieces:
                rows.tracks[first : first + len(held.tracks), n] = held.tracks[:, 0]
        queries = np.array([places[0][1:3] for places in points], np.float32)
        return rows._replace(tracks=np.where(np.isnan(rows.tracks), queries, rows.tracks))  # occluded there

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

    def keep_saved(self, points: Mapping[str, Marked]) -> None:
        """Write the current tracks of the document's points, by key, to :attr:`saved_tracks`.

        A point without a label in these frames has the track from which the page shows it, if any.
        """
        labelled = zip(points, in_use(list(points.values()), self._meta), strict=True)
        shown = {key: point.places or self._on_screen.get(key.removeprefix("point:")) for key, point in labelled}
        tracked = {key: places for key, places in shown.items() if places}
        if tracked and self._followed:
            rows = self._followed.board.rows(map(key_of, tracked.values()))
            xy = np.where(rows.visible[..., None], rows.tracks, np.nan)
            labels = {points[key].id: points[key].places for key in tracked}
            keep_saved(self.saved_tracks, used_frames(self._meta), xy, labels)
