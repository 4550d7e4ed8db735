"""Computes what ``chain``, ``quick`` and ``best`` read, and opens their tracker: cheap flows, features, key frames."""

from __future__ import annotations

import contextlib
import functools
import weakref
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.host import progress
from everypoint.base.track_arrays import Follow, batches
from everypoint.config.cost import OVERLAP_FRAMES, WINDOW_FRAMES
from everypoint.config.features import FeatureMethod
from everypoint.config.trackers import FlowPreset, WalkPreset
from everypoint.config.tracking.semantic import KEPT_WINDOWS
from everypoint.correspondences.features.cache import FeatureCache
from everypoint.correspondences.features.key_frames import KeyFrame, LiveKeyFrames
from everypoint.correspondences.flow.key_motion import KeyMotion
from everypoint.correspondences.flow.live import LiveFlows
from everypoint.correspondences.flow.pairs import plan_pairs
from everypoint.correspondences.spill import Spill, open_spill
from everypoint.data.video.decoding.cuts import find_cuts
from everypoint.data.video.views import enlarged, picked, window
from everypoint.trackers.base import open_tracker
from everypoint.trackers.quick.between_keys import WindowKeys
from everypoint.trackers.quick.focus import Focused
from everypoint.trackers.quick.quick_and_best import FlowTracker
from everypoint.trackers.quick.video import AllFrames, KeyVideo, Placement
from everypoint.trackers.track_inputs import TrackInputs
from everypoint.trackers.windows.tracker import in_blocks

if TYPE_CHECKING:
    import torch

    from everypoint.correspondences.features.base import FeatureBackend
    from everypoint.correspondences.flow.kept_flows import KeptFlows

Times = np.ndarray  # int [n], the numbers that some frames have in the whole video
SCANNED_AT_ONCE = 480  # frames; the search for key frames reports its progress in longer videos
NOT_SEARCHED = "not-searched"  # an empty file among the checkpoints
FLOWS_DONE, FEATURES_DONE = 0.55, 0.91  # shares of the time until points are followed


class FlowPreparation:
    """Prepares one video for a tracker that reads flows alone: all frames, or a temporal window.

    Args:
        inputs: the frames, and what earlier stages have stored.
        size: (H, W) at which points are tracked.
        preset: its options.
        device: where its networks run.
    """

    def __init__(
        self, inputs: TrackInputs, size: tuple[int, int], preset: FlowPreset, device: torch.device | str
    ) -> None:
        self._stored, self._preset, self._device = inputs, preset, device
        self.images = enlarged(inputs.frames, size)
        self.kept_flows: KeptFlows | None = None  # where flows are kept for the next time
        self.spill: Spill | None = None  # for the windows that the backward pass opens again
        self.cut_threshold: float | None = None  # by which each window finds its cuts, if the video's are unknown
        self._opened = weakref.WeakKeyDictionary[LiveFlows, Times]()

    def open(self, frames: np.ndarray, first: int) -> Follow:
        """The tracker of the successive ``frames`` of ``images`` that begin with the number ``first``."""
        prepared = self._uncropped(self._inputs_of(frames, first), first + np.arange(len(frames)))
        with progress.within(FEATURES_DONE, 1.0):
            return open_tracker(self._preset, prepared, self._device)

    @functools.cached_property
    def whole(self) -> TrackInputs:
        """What the tracker reads of the whole video."""
        return self._prepared(self._all, np.arange(len(self.images)))

    @functools.cached_property
    def _all(self) -> TrackInputs:
        return self._with_cuts(self._stored.of_frames(self.images, 0))

    def _inputs_of(self, frames: np.ndarray, first: int) -> TrackInputs:
        return self._with_cuts(self._stored.of_frames(frames, first)) if len(frames) < len(self.images) else self._all

    def _with_cuts(self, inputs: TrackInputs) -> TrackInputs:
        """The inputs of uncropped frames, with their cuts if these have yet to be found."""
        if self.cut_threshold is None:
            return inputs
        return replace(inputs, cuts=tuple(find_cuts(inputs.frames, self.cut_threshold)))

    def _uncropped(self, inputs: TrackInputs, times: Times) -> TrackInputs:
        """Prepare all frames or a temporal window without cropping them to a region."""
        return self._prepared(inputs, times) if len(inputs.frames) < len(self.images) else self.whole

    def _prepared(self, inputs: TrackInputs, times: Times, *, cropped: bool = False) -> TrackInputs:
        """The inputs of the frames ``times``, with their flows. Only uncropped frames share and keep them."""
        inputs = replace(inputs, frames=inputs.frames[:])
        if (live := self._live_flows(inputs)) is not None:
            with progress.within(0.0, FLOWS_DONE):
                if cropped:
                    live.prepare(inputs.threads)
                else:
                    self._complete(live, times, inputs.threads)
        return replace(inputs, flows=inputs.flows or live)

    def _live_flows(self, inputs: TrackInputs) -> LiveFlows | None:
        """Flows that are computed when the tracker reads them; None for presets that store them."""
        if (flow := self._preset.live_flow) is None:
            return None
        plan = plan_pairs(len(inputs.frames), flow.gaps)
        return LiveFlows(inputs.frames, flow, plan)

    def _complete(self, live: LiveFlows, times: Times, threads: int) -> None:
        """Compute those flows of a window that no open window has, and that were not kept the last time."""
        for flows, theirs in list(self._opened.items()):
            _, here, there = np.intersect1d(times, theirs, return_indices=True)
            if len(here) and np.ptp(here) == np.ptp(there) == len(here) - 1:  # neither has further frames between
                live.adopt(flows, int(there[0] - here[0]))
        self._opened[live] = times
        files = self.kept_flows or (self.spill and self.spill.flow_cache(times))
        kept = files and files.of_frames(times.tolist())
        if kept:
            kept.load(live, int(times[0]))
        live.prepare(threads)
        if kept:
            kept.save(live, int(times[0]))


class Preparation(FlowPreparation):
    """Prepares one video for ``quick`` or ``best``, with features and key frames. It may also prepare only a region."""

    _preset: WalkPreset

    def __init__(
        self, inputs: TrackInputs, size: tuple[int, int], preset: WalkPreset, device: torch.device | str
    ) -> None:
        super().__init__(inputs, size, preset, device)
        self.focuses, self.searches_everywhere = preset.focuses, preset.searches_everywhere
        self.job_folder: Path | None = None  # of a job's checkpoints, for these very options and windows
        self._lacks_weights = False
        self.in_advance = False  # whether a window is prepared when it opens, and not when a point needs it
        self.at_once = False  # whether what only some points need is computed before the first of them is followed
        self._backend: Callable[[FeatureMethod], FeatureBackend] = functools.cache(lambda method: method.open(device))
        self.motion = KeyMotion(self.images, preset.uses_key_frames)
        self._shared_maps = FeatureCache[np.ndarray](OVERLAP_FRAMES)
        every = preset.semantic.every if preset.semantic else 1
        self._semantic_frames = FeatureCache[KeyFrame](KEPT_WINDOWS * WINDOW_FRAMES // every)

    def open(self, frames: np.ndarray, first: int) -> Follow:
        every, is_window = self.with_key_frames(frames, first), len(frames) < len(self.images)
        uncropped = functools.partial(self._open_uncropped, every, first)
        if not self.focuses:
            return in_blocks(uncropped())
        region = functools.partial(self._open_region, every, first)
        focused = Focused(every.inputs, region, uncropped, skip=is_window, key_times=every.keys.times)
        if self.in_advance:
            focused.prepare()
        return focused

    @contextlib.contextmanager
    def spilling(self, starts: range) -> Iterator[None]:
        """Within the block, cache the flows and features of the windows that begin in these frames on disk."""
        with open_spill(starts, self.job_folder) as spill:
            self.spill = spill
            try:
                yield
            finally:
                self.spill = None

    @property
    def lacks_weights(self) -> bool:
        """Whether lost points could not be searched with DINOv2, also before the job was resumed."""
        return self._lacks_weights or bool(self.job_folder and (self.job_folder / NOT_SEARCHED).exists())

    def all_frames(self, inputs: TrackInputs, numbers: range) -> AllFrames:
        """The ``inputs`` of the frames ``numbers``, all of which are key frames."""
        return AllFrames.of(inputs, replace(inputs, frames=window(self._stored.frames, numbers)))

    def with_key_frames(self, frames: np.ndarray, first: int) -> AllFrames:
        """The successive ``frames`` that begin with the number ``first``, with the key frames among them."""
        numbers = range(first, first + len(frames))
        every = self.all_frames(self._inputs_of(frames, first), numbers)
        return every._replace(keys=WindowKeys.of(self.motion, numbers))

    def key_video(self, frames: AllFrames, first: int) -> KeyVideo:
        """Prepare the uncropped key frames of the ``frames`` that begin with the number ``first``."""
        keys = self._uncropped(frames.inputs.of_times(frames.keys.times), first + frames.keys.times)
        with progress.within(FEATURES_DONE, 1.0):
            return KeyVideo.of(self._preset, keys, self._device)

    def _open_uncropped(self, frames: AllFrames, first: int) -> Follow:
        return FlowTracker(self.key_video(frames, first), frames).track

    @functools.cached_property
    def key_times(self) -> Times:
        """The key frames of the whole video, which temporal windows count."""
        frames = range(len(self.images))
        if len(frames) <= SCANNED_AT_ONCE:
            return self.motion.times(frames)
        found = []
        with progress.within(0.0, 0.0), progress.Progress(len(frames), "key frames", unit="frames") as bar:
            for some in batches(len(frames), SCANNED_AT_ONCE):
                found.append(self.motion.times(frames[some]))
                bar.advance(len(frames[some]))
        return np.concatenate(found)

    def _open_region(self, frames: AllFrames, first: int, cut: TrackInputs, share: float, place: Placement) -> Follow:
        """The tracker of a region that is this share of the frame. Its support points lie as densely as ever."""
        readout, options = self._preset.readout, self._preset.readout.companions
        fewer = {"points": max(1, round(options.points * share)), "radius": options.radius / share**0.5}
        readout = readout.model_copy(update={"companions": options.model_copy(update=fewer)})
        preset = self._preset.model_copy(update={"readout": readout})
        keys = self._prepared(cut, first + frames.keys.times, cropped=True)
        return FlowTracker(KeyVideo.of(preset, keys, self._device), frames._replace(placement=place)).track

    def _prepared(self, inputs: TrackInputs, times: Times, *, cropped: bool = False) -> TrackInputs:
        """The inputs with flows, features and the frames of the semantic search."""
        inputs = replace(inputs, frames=inputs.frames[:], at_once=self.at_once)
        inputs = super()._prepared(inputs, times, cropped=cropped)
        with progress.within(FLOWS_DONE, FEATURES_DONE):
            features = self._features(inputs, None if cropped or np.ptp(times) + 1 == len(self.images) else times)
        atomic.release(inputs.frames)  # what follows reads few of them
        return self._with_semantic_frames(replace(inputs, features=features), times, cropped)

    def _features(self, inputs: TrackInputs, shared: Times | None) -> np.ndarray | None:
        """The appearance features, if any. ``shared`` numbers the frames if other windows may need them too."""
        if (method := self._preset.features) is None:
            return inputs.features
        from everypoint.correspondences.features.compact import whitened  # torch is needed for networks only

        if shared is None:
            return whitened(self._maps(method, inputs.frames))

        def compute() -> np.ndarray:
            return whitened(self._cached_maps(method, shared.tolist(), inputs.frames))

        return self.spill.features(shared, compute) if self.spill else compute()

    def _maps(self, method: FeatureMethod, frames: np.ndarray) -> np.ndarray:
        with progress.Progress(len(frames), "features", unit="frames") as bar:
            return self._backend(method).features(frames, bar.advance)

    def _cached_maps(self, method: FeatureMethod, times: Sequence[int], frames: np.ndarray) -> np.ndarray:
        """The maps of some uncropped ``frames`` with the numbers ``times``, which the next window may share."""

        def compute(missing: list[int]) -> list[np.ndarray]:
            maps = self._maps(method, picked(frames, missing))
            return [one.copy() for one in maps]  # a view would keep all of them in memory

        return np.stack(self._shared_maps.get(times, compute))

    def _with_semantic_frames(self, inputs: TrackInputs, times: Times, cropped: bool) -> TrackInputs:
        """The inputs with all that the semantic search needs. Its frames are encoded when a lost point needs them.

        They outlast their window, since points that are tracked backwards, such as corrections, open it again.
        """
        size = self._stored.frames.shape[1], self._stored.frames.shape[2]
        if (options := self._preset.semantic_search) is None or not self._preset.has_semantic_search(size):
            return inputs
        options = options.for_frames(size)
        region = times[0] if cropped else None  # each window has its own
        names = [(region, t) for t in times]
        offset = -int(np.searchsorted(self.key_times, times[0])) % options.every
        keys = LiveKeyFrames(
            inputs.frames, options, self._device, self._note_missing_weights, self._semantic_frames, names, offset
        )
        return replace(inputs, key_frames=keys)

    def _note_missing_weights(self) -> None:
        self._lacks_weights = True
        if self.job_folder:
            atomic.write_text(self.job_folder / NOT_SEARCHED, "")
