"""Opens the tracker of a preset on successive frames, after computing what it needs: cheap flows and features."""

from __future__ import annotations

import functools
import weakref
from collections.abc import Callable
from dataclasses import replace
from typing import TYPE_CHECKING

import numpy as np

from everypoint.artifacts import atomic
from everypoint.config.draft import DraftOptions
from everypoint.config.features import FeatureMethod
from everypoint.config.semantic import MIN_SIDE_PX
from everypoint.config.trackers import Preset, WalkPreset
from everypoint.features.key_frames import LiveKeyFrames
from everypoint.flow.live import LiveFlows
from everypoint.flow.pairs import plan_pairs
from everypoint.host import progress
from everypoint.redetection.at_seam import redetect_at_seam
from everypoint.redetection.by_surroundings import Redetector
from everypoint.redetection.semantic.search import SemanticSearch
from everypoint.track_arrays import Follow, TracksWithError
from everypoint.tracking.base import TrackInputs, open_tracker
from everypoint.tracking.focus import Focused
from everypoint.tracking.quick_and_best import redetector_of
from everypoint.video.cuts import find_cuts
from everypoint.video.views import enlarged
from everypoint.windows.tracker import Search, in_blocks

if TYPE_CHECKING:
    import torch

    from everypoint.features.base import FeatureBackend
    from everypoint.flow.kept_flows import KeptFlows

FOLLOWED = 0.75  # of the time, after which lost points are searched with DINOv2
SEARCHED = 16  # frames whose features are kept for the search between windows


class Preparation:
    """Prepares one video for the tracker of a preset: all frames, a temporal window, or a region.

    Args:
        inputs: the frames, and what earlier stages have stored.
        size: (H, W) at which points are tracked.
        preset: its options.
        device: where its networks run.
    """

    def __init__(self, inputs: TrackInputs, size: tuple[int, int], preset: Preset, device: torch.device | str) -> None:
        self._stored, self._preset, self._device = inputs, preset, device
        self.images = enlarged(inputs.frames, size)
        self._walk = preset if isinstance(preset, WalkPreset) else WalkPreset()  # which has no networks
        self.streams = isinstance(preset, DraftOptions)  # whether it reads one frame at a time
        self._lazy = self.streams or hasattr(inputs.model, "windows")  # whether frames stay in their source
        self.grows = isinstance(preset, WalkPreset) and preset.live_flow is not None  # whether it tracks in windows
        self.focuses = bool(self.grows and self._walk.focus and (self._walk.features or self._walk.points))  # regions
        self.kept_flows: KeptFlows | None = None  # where flows are kept for the next time
        self.cut_threshold: float | None = (
            None  # by which each window finds its cuts, if those of the video are unknown
        )
        self.lacks_weights = False  # whether lost points could not be searched with DINOv2
        self.in_advance = False  # whether whole frames are prepared, whatever the points
        self.at_once = False  # whether what only some points need is computed before the first of them is followed
        self._opened: weakref.WeakKeyDictionary[LiveFlows, int] = weakref.WeakKeyDictionary()  # first frames of windows
        self._backend: Callable[[FeatureMethod], FeatureBackend] = functools.cache(lambda method: method.open(device))
        by_raft = self._walk.points is not None and self._walk.points.flows
        self._flows, self._ready = (0.07, 0.19) if by_raft else (0.55, 0.91)  # of the time until points are followed

    def open(self, frames: np.ndarray, first: int) -> Follow:
        """The tracker of the successive ``frames`` of ``images`` that begin with the number ``first``."""
        some = len(frames) < len(self.images)
        inputs = self._stored.of_frames(frames, first) if some else self._all
        follow = self._without_search(inputs, first)
        if (options := self._walk.semantic_search) is None or min(self._stored.frames.shape[1:3]) < MIN_SIDE_PX:
            return follow
        keys = LiveKeyFrames(inputs.frames, options, self._device)
        cuts = inputs.cuts if self.cut_threshold is None else find_cuts(inputs.frames, self.cut_threshold)
        search = SemanticSearch(inputs.frames, keys, cuts, inputs.labels)

        def with_search(queries: np.ndarray) -> TracksWithError:
            with progress.within(0.0, FOLLOWED):
                found = follow(queries)
            with progress.within(FOLLOWED, 1.0):
                found = search.redetect(found, queries)
                progress.tell(1, 1)
            self.lacks_weights |= keys.lacks_weights
            return found

        return with_search

    def _without_search(self, inputs: TrackInputs, first: int) -> Follow:
        some = len(inputs.frames) < len(self.images)

        def whole() -> Follow:
            prepared = self._prepared(inputs, first) if some else self.whole
            with progress.within(self._ready if self._preset is self._walk else 0.0, 1.0):
                return open_tracker(self._preset, prepared, self._device)

        if not self.focuses:
            return in_blocks(whole()) if self._preset is self._walk else whole()
        focused = Focused(inputs, self._open_region, whole, skip=some)
        if self.in_advance:
            _ = focused.whole
        return focused  # type: ignore[return-value]

    @functools.cached_property
    def whole(self) -> TrackInputs:
        """What the tracker reads of the whole video."""
        return self._prepared(self._all, 0)

    def search(self) -> Search:
        """Compares the points of a long video with their queries, where they enter a temporal window."""

        @functools.lru_cache(SEARCHED)
        def maps(t: int) -> np.ndarray:
            return self._backend(self._walk.features).features(self.images[[t]])  # type: ignore[arg-type]

        def open_redetector(numbers: list[int]) -> Redetector:
            inputs = self._encoded(TrackInputs(self.images[numbers], at_once=False))
            if self._walk.points is None:
                inputs = replace(inputs, features=_whitened(np.concatenate([maps(t) for t in numbers])))
            return redetector_of(self._walk, inputs)  # type: ignore[return-value]

        compares = self._walk.points or self._walk.features
        return functools.partial(redetect_at_seam, open_redetector if compares else None, self.images)

    @functools.cached_property
    def _all(self) -> TrackInputs:
        return self._stored.of_frames(self.images if self._lazy else self.images[:], 0)

    def _open_region(self, inputs: TrackInputs, share: float) -> Follow:
        """The tracker of a region that is this share of the frame. Its support points lie as densely as ever."""
        readout, options = self._walk.readout, self._walk.readout.companions
        fewer = {"points": max(1, round(options.points * share)), "radius": options.radius / share**0.5}
        readout = readout.model_copy(update={"companions": options.model_copy(update=fewer)})
        return open_tracker(self._walk.model_copy(update={"readout": readout}), self._prepared(inputs), self._device)

    def _prepared(self, inputs: TrackInputs, first: int | None = None) -> TrackInputs:
        """The inputs with flows and features. Whole frames from ``first`` on share and keep their flows."""
        frames = inputs.frames if self._lazy else inputs.frames[:]
        inputs = self._encoded(replace(inputs, frames=frames, at_once=self.at_once and first is not None))
        if (live := self._live_flows(inputs)) is not None:
            with progress.within(0.0, self._flows):
                if first is None:
                    live.prepare(inputs.threads)
                else:
                    self._complete(live, first, inputs.threads)
        with progress.within(self._flows, self._ready):
            features = self._features(inputs)
        atomic.release(inputs.frames)  # what follows reads few of them
        return replace(inputs, flows=inputs.flows or live, features=features)

    def _encoded(self, inputs: TrackInputs) -> TrackInputs:
        """The inputs with the frames as the network of ``points`` sees them, if there is one."""
        if (points := self._walk.points) is None:
            return inputs
        from everypoint.flow.raft.frames import EncodedFrames  # torch is needed for networks only

        encoded = EncodedFrames(inputs.frames, points.weights, self._device, points.resolution)
        return replace(inputs, encoded=encoded)

    def _live_flows(self, inputs: TrackInputs) -> LiveFlows | None:
        """Flows that are computed when the tracker reads them; None for presets that store them or need none."""
        if (flow := self._preset.live_flow) is None:
            return None
        network = None
        if inputs.encoded is not None and (points := self._walk.points) and points.flows:
            from everypoint.flow.raft.composed import ComposedRaft

            network = ComposedRaft(inputs.encoded, points.iterations)
        return LiveFlows(inputs.frames, flow, plan_pairs(len(inputs.frames), flow.gaps), network=network)  # type: ignore[arg-type]

    def _complete(self, live: LiveFlows, first: int, threads: int) -> None:
        """Compute those flows of a window that no open window has, and that were not kept the last time."""
        for flows, start in list(self._opened.items()):
            live.adopt(flows, first - start)
        self._opened[live] = first
        if self.kept_flows is not None:
            self.kept_flows.load(live, first)
        live.prepare(threads)
        if self.kept_flows is not None:
            self.kept_flows.save(live, first)

    def _features(self, inputs: TrackInputs) -> np.ndarray | None:
        """Those of ``features``, else of ``points``, joined with those of ``looks``."""
        own, looks = inputs.features, self._walk.looks
        with progress.within(0.0, 0.3 if looks else 1.0):
            if self._walk.features is not None:
                own = _whitened(self._maps(self._walk.features, inputs.frames))
            elif inputs.encoded is not None and (inputs.at_once or looks):
                own = inputs.encoded.features
        if looks is None:
            return own  # type: ignore[return-value]
        from everypoint.features.joined import joined

        with progress.within(0.3, 1.0):
            maps = self._maps(looks, inputs.frames)
        return maps if own is None else joined(own, maps)  # type: ignore[arg-type]

    def _maps(self, method: FeatureMethod, frames: np.ndarray) -> np.ndarray:
        with progress.Progress(len(frames), "features", unit="frames") as bar:
            return self._backend(method).features(frames, bar.advance)


def _whitened(maps: np.ndarray) -> np.ndarray:
    from everypoint.features.compact import whitened  # torch is needed for networks only

    return whitened(maps)
