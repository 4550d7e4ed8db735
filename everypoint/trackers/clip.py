"""A video held open: it takes queries and returns tracks in original pixels, while trackers see the working frames.

It is the engine of :class:`everypoint.pipeline.clip.clip.Clip`, through which all entry points track.
"""

from __future__ import annotations

import functools
import weakref
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np

from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.base.artifacts.long_tracks import Labels, labels_key
from everypoint.base.artifacts.points import NO_CORRECTIONS, Corrections
from everypoint.base.artifacts.stored_dense import Dense
from everypoint.base.artifacts.stored_tracks import Tracks, describe
from everypoint.base.artifacts.video import VideoMeta
from everypoint.base.track_arrays import Follow, TracksWithError, concatenate_tracks, cut
from everypoint.config.trackers import FlowPreset, Preset, WalkPreset
from everypoint.config.tracking.semantic import MIN_SIDE_PX
from everypoint.data.video.views import enlarged, window
from everypoint.errors import InputError, TrainingError
from everypoint.geometry import queries_to_index, scale_index, tracks_to_original
from everypoint.trackers.anchored import AnchoredTracks, EditCache, Sources, anchored_labels
from everypoint.trackers.appearance.learner import Learner, are_enough
from everypoint.trackers.base import open_tracker
from everypoint.trackers.blocks import in_saved_blocks
from everypoint.trackers.corrections import corrections_of, occlude, pin, with_queries
from everypoint.trackers.dense import dense_tracks, followed
from everypoint.trackers.growing import Group, Growing, GrowingPoints, NearestFirst, groups_of
from everypoint.trackers.preview import rated_of
from everypoint.trackers.quick.preparation import FlowPreparation, Preparation
from everypoint.trackers.quick.step_tracker import in_one_step
from everypoint.trackers.quick.tracker import QuickTracker
from everypoint.trackers.quick.video import CHAINING
from everypoint.trackers.redetection.semantic.search import without_search
from everypoint.trackers.shots import are_interrupted, bridged, end_at_cuts, occluded_in
from everypoint.trackers.track_inputs import TrackInputs

if TYPE_CHECKING:
    import torch

DENSE = 256  # frames through which every pixel can be tracked: their flows fit in memory


class ClipTracker:
    """One video with the tracker of one preset. Positions are raster pixels (x, y) of the original frames.

    Args:
        inputs: the frames, and what earlier stages have stored for the preset.
        meta: describes the frames.
        preset: its options.
        name: of the preset.
        seed: noted in the tracks.
        device: where networks and models run.
        unfinished: folder in which the tracks of a long video are kept until all is done, so that another process can
            continue; None: nowhere.
        keep: how many steps of a long video stay in memory, with all that is prepared of them, for further calls.
    """

    def __init__(
        self,
        inputs: TrackInputs,
        meta: VideoMeta,
        preset: Preset,
        name: str,
        *,
        seed: int = 0,
        device: torch.device | str = "cpu",
        unfinished: Path | None = None,
        keep: int = 0,
    ) -> None:
        inputs = replace(inputs, frames=bridged(inputs.frames, meta.interruptions))
        self.meta, self.preset, self.name = meta, preset, name
        self._size, self._seed, self._unfinished, self._keep = preset.tracked_size(meta.size), seed, unfinished, keep
        self._inputs = replace(inputs, original_size=meta.original_size, cuts=tuple(meta.cuts))
        self.device = device
        self._edits, self._excerpt = EditCache(), dict[range, "ClipTracker"]()  # the latest, for further corrections
        self._groups = weakref.WeakValueDictionary[bytes, Group]()  # by query, while a result of `grow` uses them

    @functools.cached_property
    def preparation(self) -> Preparation:
        """Opens the trackers of ``quick``. Until its first use, ``preset`` may be replaced."""
        if not isinstance(self.preset, WalkPreset):
            raise InputError(f"the preset {self.name} prepares no flows and features", cure="use quick")
        return Preparation(self._inputs, self._size, self.preset, self.device)

    @property
    def frames(self) -> np.ndarray:
        """The frames uint8 [T, H, W, 3] RGB, at working size."""
        return self._inputs.frames

    def original_frames(self) -> Iterator[np.ndarray]:
        """The frames one by one, at their original size where the source is known."""
        numbers, read = range(len(self.frames)), self._inputs.originals
        return read(numbers) if read else (self.frames[t] for t in numbers)

    def with_labels(self, labels: Labels) -> ClipTracker:
        """The tracker that knows these objects. Motion models and the semantic search use them."""
        if self._inputs.model is None and not self.preset.semantic_search:
            return self
        return ClipTracker(
            replace(self._inputs, labels=labels),
            self.meta,
            self.preset,
            self.name,
            seed=self._seed,
            device=self.device,
            unfinished=self._unfinished,
            keep=self._keep,
        )

    def prepare(self) -> None:
        """Compute now what all points share; otherwise the first call of :meth:`track` does.

        ``everypoint.base.host.progress.listeners`` are told how far it is.
        """
        if isinstance(self.preset, WalkPreset):
            self.preparation.in_advance = True
        _ = self._follow
        if self.grows:
            self._quick.prepare()

    def track(self, queries: np.ndarray, ids: Sequence[str], corrections: Corrections | None = None) -> Tracks:
        """Follow queries [N, 3] (t, x, y), each named by an id, through all frames, both ways in time.

        Args:
            queries: the points; t counts the frames of this clip.
            ids: their names.
            corrections: further places through which their tracks go, and frames in which they are hidden. Tracks
                without corrections stay as they are.

        Raises :class:`TrainingError` where the preset's model gives positions that are no numbers.
        """
        corrections = corrections or NO_CORRECTIONS
        columns, anchored = self._anchored(queries, corrections)
        free = np.setdiff1d(np.arange(len(queries)), columns)
        parts = [anchored.finish()] if anchored else []
        if len(free) or not anchored:
            parts.append(self._in_window(queries[free], range(len(self.frames))))
            occlude(parts[-1], queries[free], corrections_of(corrections, free))
        found = concatenate_tracks(parts).columns(np.argsort(np.append(columns, free))) if anchored else parts[0]
        pin(found, labels := with_queries(queries, corrections), range(len(self.frames)))
        end_at_cuts(found, labels, self.meta.cuts)
        positions, visible, confidence, error = occluded_in(found, labels, self.meta.interruptions)
        if not np.isfinite(positions).all():
            raise TrainingError(f"preset {self.name} gave positions of {self.meta.name} that are not numbers")
        return Tracks(
            xy=positions,
            visible=visible,
            confidence=confidence,
            error=error,
            queries=queries,
            query_ids=np.asarray(ids, np.str_),
            frame_size=self.meta.original_size,
            fps=self.meta.fps / self.meta.stride,
            meta=self.made,
        )

    @without_search()
    def within(self, queries: np.ndarray, frames: range) -> TracksWithError:
        """The tracks of queries [N, 3] in some frames around them. Both are index points of the working frames."""
        asked = queries.astype(np.float32)
        asked[:, 1:] = scale_index(asked[:, 1:], self.meta.size, self._size)
        if self._within and len(frames) < len(self.frames):
            found = TracksWithError.of(self._within(asked, frames))
        else:
            found = cut(TracksWithError.of(self._follow(asked)), frames, np.arange(len(asked)))
        return found._replace(tracks=scale_index(found.tracks, self._size, self.meta.size))

    def excerpt(self, frames: range, keep: int) -> ClipTracker:
        """The tracker of some successive frames as a video of their own, if the preset :attr:`has_excerpts`."""
        cuts = [cut - frames.start for cut in self.meta.cuts if cut in frames[1:]]
        made = ClipTracker(
            self._inputs.of_frames(window(self.frames, frames), frames.start),
            replace(self.meta, frames=len(frames), cuts=cuts, interruptions=[]),
            self.preset,
            self.name,
            seed=self._seed,
            device=self.device,
            unfinished=self._unfinished and self._unfinished / f"from-{frames.start}",
            keep=keep,
        )
        if isinstance(self.preset, WalkPreset):
            made.preparation.cut_threshold = self.preparation.cut_threshold
        return made

    @property
    def has_excerpts(self) -> bool:
        """Whether the preset needs nothing that belongs to the whole video, as models and stored flows do."""
        return self._inputs.model is None and not self.preset.stored_flows

    def _anchored(self, queries: np.ndarray, corrections: Corrections) -> tuple[np.ndarray, AnchoredTracks | None]:
        """The columns of the points with visible corrections, and what tracks them."""
        if not corrections.visible.any():
            return np.zeros(0, int), None
        columns, labels = anchored_labels(queries, corrections)
        learn = self._learner.peaks if self._learner and are_enough(labels) else None
        shape, has_windows = (len(self.frames), *self.meta.original_size), self.has_excerpts or bool(self._within)
        return columns, AnchoredTracks(columns, labels, Sources(shape, self._paths, has_windows, learn), self._edits)

    @functools.cached_property
    def _learner(self) -> Learner | None:
        options = self.preset.learner
        return options and Learner(self.frames, self.meta, *options, self._seed, self.device, self._inputs.appearance)

    def _paths(self, labels: np.ndarray, frames: range) -> TracksWithError:
        """Track labels [N, 3] through a window. A job saves the result, from which another process can continue."""
        follow = functools.partial(self._in_window, frames=frames)
        if self._unfinished and len(frames) < len(self.frames):
            return in_saved_blocks(follow, labels, len(labels), self._unfinished / f"{frames.start}-{frames.stop}")
        return follow(labels)

    def _in_window(self, queries: np.ndarray, frames: range) -> TracksWithError:
        """The tracks of queries [N, 3] in a window or in all frames. Both are in pixels of the original frames."""
        if len(frames) == len(self.frames):
            return self.in_original(TracksWithError.of(self._follow(self._to_index(queries))))
        if not self.has_excerpts and self._within:
            return self.in_original(TracksWithError.of(self._within(self._to_index(queries), frames)))
        self._excerpt = {of: tracker for of, tracker in self._excerpt.items() if of == frames}
        tracker = self._excerpt.get(frames) or self.excerpt(frames, self._keep)
        self._excerpt = {frames: tracker} if self._keep else {}
        return rated_of(tracker.track(queries - np.array([frames.start, 0, 0], np.float32), [""] * len(queries)))

    @property
    def _within(self) -> Callable[[np.ndarray, range], TracksWithError] | None:
        """What tracks through some frames in less time than through all, if the preset can."""
        sweeps = self.preset.reads_on_demand or (self.grows and len(self._quick.steps) > 1)
        return self._follow_within if sweeps else getattr(self._follow, "within", None)

    def grow(self, queries: np.ndarray, corrections: Corrections = NO_CORRECTIONS) -> Growing:
        """The same tracks, step by step, for presets that compute cheap flows."""
        if not self.grows:
            raise InputError(f"the preset {self.name} cannot track step by step", cure="use quick")
        columns, anchored = self._anchored(queries, corrections)
        asked, free = self._to_index(queries), np.setdiff1d(np.arange(len(queries)), columns)
        groups = groups_of(self._quick, asked[free], self._groups) if len(free) else []
        parts: list[Growing] = [
            GrowingPoints(group, free[[of is group for of in groups]], asked, corrections, self.in_original)
            for group in dict.fromkeys(groups)
        ]
        labels = with_queries(queries, corrections)
        return NearestFirst([*parts, anchored] if anchored else parts, labels, self.meta.interruptions)

    @property
    def grows(self) -> bool:
        """Whether the preset can track step by step: it follows points along several flows, computed on the way."""
        return self.preset.grows

    def to_original(self, positions: np.ndarray) -> np.ndarray:
        """The tracker's positions [..., 2] in raster pixels of the original frames."""
        return tracks_to_original(positions, self._size, self.meta.original_size)

    def in_original(self, found: TracksWithError) -> TracksWithError:
        """A copy of tracks in pixels of the original frames. The errors of hidden points are unknown."""
        error = np.where(found.visible, found.error, np.nan) * max(np.divide(self.meta.original_size, self._size))
        positions = self.to_original(np.asarray(found.tracks, np.float32))
        return TracksWithError(
            positions, np.array(found.visible, bool), np.array(found.confidence, np.float32), error.astype(np.float32)
        )

    @without_search()
    def dense(self, frame: int) -> Dense:
        """Track every pixel of a frame through the clip.

        Raises :class:`InputError` for presets that compute no cheap flows, long videos, and frames that do not exist.
        """
        direct = self.preset.follows_all
        if not direct and not self.grows:
            raise InputError(f"the preset {self.name} cannot track every pixel", cure="use quick")
        if len(self.frames) > DENSE and not direct:
            why = f"it has {len(self.frames)} frames, and every pixel can be tracked through {DENSE}"
            raise InputError(f"{self.meta.name} is too long", why, "choose fewer with start and max_frames")
        frame = self.meta.bounds.frame(frame)
        if direct:
            found = followed(self._size, frame, self._follow)
        else:
            self.prepare()
            whole = self.preparation.whole
            found = dense_tracks(whole.flows, whole.frames, frame, CHAINING, self._follow)
        is_blank = are_interrupted(times := np.arange(len(self.frames)), self.meta.interruptions)
        found.visible[(is_blank | is_blank[frame]) & (times != frame)] = False
        places = self.to_original(found.places)
        return Dense.of(frame, self.meta.original_size, places - places[frame], found.visible, self.made)

    def _to_index(self, queries: np.ndarray) -> np.ndarray:
        """Queries in index coordinates of the frames in which points are tracked."""
        return queries_to_index(queries, self.meta.original_size, self._size)

    @functools.cached_property
    def _images(self) -> np.ndarray:
        """The frames at the size at which points are tracked."""
        return enlarged(self._inputs.frames, self._size)

    @property
    def made(self) -> dict[str, Any]:
        """What tracks record about their origin. A tracker notices missing DINOv2 weights only while it tracks."""
        made = describe(self.meta, self.name, self.preset, self._seed)
        return made | ({"semantic": "not searched"} if self._lacks_search else {})

    @property
    def _lacks_search(self) -> bool:
        """Whether DINOv2 was wanted, but had no weights here or took no part in the model's fit."""
        if not self.preset.semantic_search or min(self.meta.size) < MIN_SIDE_PX:
            return False
        return self.preparation.lacks_weights if isinstance(self.preset, WalkPreset) else self._fitted_without_search

    @functools.cached_property
    def _fitted_without_search(self) -> bool:
        model = self._inputs.model
        tracks = getattr(model.window(0) if hasattr(model, "windows") else model, "long_tracks", None)
        return tracks is not None and tracks.key_times is None

    @property
    def _follow(self) -> Follow:
        """The tracker of the whole video. A cached bound method would be a reference cycle."""
        return self._quick if self.grows else self._at_once

    @functools.cached_property
    def _at_once(self) -> Follow:
        return self._open(self._images, 0)

    def _open(self, frames: np.ndarray, first: int) -> Follow:
        """The tracker of the successive ``frames`` that begin with the number ``first``."""
        if isinstance(self.preset, WalkPreset):
            return in_one_step(self.preparation.open_step(frames, first), self.preparation.whole_frames)
        if isinstance(self.preset, FlowPreset):
            return FlowPreparation(self._inputs, self._size, self.preset, self.device).open(frames, first)
        reads_on_demand = self.preset.reads_on_demand or hasattr(self._inputs.model, "windows")
        inputs = self._inputs.of_frames(frames if reads_on_demand else frames[:], first)
        if self._unfinished and self.preset.reads_on_demand:  # only such trackers sweep
            key = fingerprint_of(self.made | {"first": first, "frames": len(frames)})
            inputs = replace(inputs, unfinished=self._unfinished / key[:16])
        return open_tracker(self.preset, inputs, self.device)

    def _follow_within(self, queries: np.ndarray, frames: range) -> TracksWithError:
        """The tracks of queries in some frames around them, which takes less time than all."""
        if len(frames) == len(self.frames):
            return TracksWithError.of(self._follow(queries))
        if self.grows:
            return self._quick.within(queries, frames)
        follow = self._open(window(self._images, frames), frames.start)
        return TracksWithError.of(follow(queries - np.float32([frames.start, 0, 0])))

    @functools.cached_property
    def _quick(self) -> QuickTracker:
        """The tracker of ``quick``."""
        if self._unfinished:
            objects = labels_key(self._inputs.labels, self.meta)
            key = fingerprint_of(self.made | {"frames": len(self.frames), "objects": objects})
            self.preparation.job_folder = self._unfinished / key[:16]
        return QuickTracker(self.preparation, self._keep)
