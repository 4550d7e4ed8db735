"""Computes what ``chain`` and ``quick`` read, and opens their tracker: cheap flows, features, key frames."""

import contextlib
import functools
import weakref
from collections.abc import Callable, Iterator, Sequence
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.memory import free_memory
from everypoint.base.host import progress
from everypoint.base.host.background import ReadAhead
from everypoint.base.host.threads import thread_count
from everypoint.base.track_arrays import Follow
from everypoint.config.cost import HELD_MB, LAG_FRAMES, STEP_FRAMES
from everypoint.config.features import FeatureMethod
from everypoint.config.trackers import FlowPreset, WalkPreset
from everypoint.config.tracking.semantic import KEPT_WINDOWS
from everypoint.correspondences.features.cache import FeatureCache
from everypoint.correspondences.features.key_frames import KeyFrame, LiveKeyFrames
from everypoint.correspondences.flow.key_motion import BLOCK_FRAMES, KeyMotion
from everypoint.correspondences.flow.live import LiveFlows
from everypoint.correspondences.flow.pairs import plan_pairs
from everypoint.correspondences.spill import Spill, open_spill
from everypoint.data.video.decoding.cuts.detector import find_cuts
from everypoint.data.video.views import enlarged, picked, window
from everypoint.trackers.base import open_tracker
from everypoint.trackers.quick.between_keys import WindowKeys
from everypoint.trackers.quick.focus import Focused
from everypoint.trackers.quick.past import StepFollow
from everypoint.trackers.quick.step_tracker import StepTracker
from everypoint.trackers.quick.video import AllFrames, KeyVideo, Placement
from everypoint.trackers.track_inputs import TrackInputs, needed

if TYPE_CHECKING:
    import torch

    from everypoint.correspondences.features.base import FeatureBackend
    from everypoint.correspondences.features.compact import Projection
    from everypoint.correspondences.flow.kept_flows import KeptFlows

Times = np.ndarray  # int [n], the numbers that some frames have in the whole video
WHITENED_FRAMES = 16  # spread over a long video, from which the whitening of its features is estimated
LONG_FRAMES = 256  # of a video, above which a pan gets fewer key frames, and their search shows its progress
NOT_SEARCHED = "not-searched"  # an empty file among the checkpoints
FLOWS_SHARE = 0.7  # of the free memory, beyond which flows are dropped and computed again
FLOWS_DONE, FEATURES_DONE = 0.55, 0.91  # shares of the time until points are followed


class FlowPreparation:
    """Prepares one video for a tracker that reads flows alone: all frames, or some successive ones.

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
        self.spill: Spill | None = None  # for the steps that the backward sweep opens again
        self.cut_threshold: float | None = None  # by which each step finds its cuts, if the video's are unknown
        self._opened = weakref.WeakKeyDictionary[LiveFlows, Times]()

    def open(self, frames: np.ndarray, first: int) -> Follow:
        """The tracker of the successive ``frames`` of ``images`` that begin with the number ``first``."""
        inputs, times = self._inputs_of(frames, first), first + np.arange(len(frames))
        prepared = self._prepared(inputs, times) if len(frames) < len(self.images) else self.whole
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

    def _prepared(self, inputs: TrackInputs, times: Times, *, cropped: bool = False) -> TrackInputs:
        """The inputs of the frames ``times``, with their flows. Only uncropped frames share and keep them."""
        inputs = replace(inputs, frames=inputs.frames[:])
        if (live := self._live_flows(inputs)) is not None:
            with progress.within(0.0, FLOWS_DONE):
                if cropped:
                    live.prepare()
                else:
                    self._complete(live, times)
        return replace(inputs, flows=inputs.flows or live)

    def _live_flows(self, inputs: TrackInputs) -> LiveFlows | None:
        """Flows that are computed when the tracker reads them; None for presets that store them."""
        if (flow := self._preset.live_flow) is None:
            return None
        plan = plan_pairs(len(inputs.frames), flow.gaps)
        return LiveFlows(inputs.frames, flow, plan, min(HELD_MB, FLOWS_SHARE * free_memory() / 1e6))

    def _complete(self, live: LiveFlows, times: Times) -> None:
        """Compute those flows of a step that no open step has, and that were not kept the last time."""
        for flows, theirs in list(self._opened.items()):
            _, here, there = np.intersect1d(times, theirs, return_indices=True)
            if len(here) and np.ptp(here) == np.ptp(there) == len(here) - 1:  # neither has further frames between
                live.adopt(flows, int(there[0] - here[0]))
        self._opened[live] = times
        files = self.kept_flows or (self.spill and self.spill.flow_cache(times))
        kept = files and files.of_frames(times.tolist())
        if kept:
            kept.load(live, int(times[0]))
        live.prepare()
        if kept:
            kept.save(live, int(times[0]))


class Preparation(FlowPreparation):
    """Prepares one video for ``quick``, with features and key frames. It may also prepare only a region."""

    _preset: WalkPreset

    def __init__(
        self, inputs: TrackInputs, size: tuple[int, int], preset: WalkPreset, device: torch.device | str
    ) -> None:
        super().__init__(inputs, size, preset, device)
        self.focuses, self.stored_frames = preset.focuses, inputs.frames
        self.job_folder: Path | None = None  # of a job's checkpoints, for these very options
        self._lacks_weights = False
        self.following: range | None = None  # the frames of the next step, which are prepared in the background
        self.read_ahead = ReadAhead[Callable[[], KeyVideo]]()
        self.in_advance = False  # whether a step is prepared when it opens, and not when a point needs it
        self._backend: Callable[[FeatureMethod], FeatureBackend] = functools.cache(lambda method: method.open(device))
        self.motion = KeyMotion(self.images, preset.uses_key_frames, sparse=len(self.images) > LONG_FRAMES)
        self._shared_maps = FeatureCache[np.ndarray](LAG_FRAMES)
        every = preset.semantic.every if preset.semantic else 1
        self._semantic_frames = FeatureCache[KeyFrame](KEPT_WINDOWS * STEP_FRAMES // every)

    def open_step(self, frames: np.ndarray, first: int) -> StepFollow:
        """The tracker of the step whose ``frames`` of ``images`` begin with the number ``first``."""
        every = self.with_key_frames(frames, first)
        uncropped = functools.partial(self._open_uncropped, every, first)
        if not self.focuses:
            return uncropped()
        region = functools.partial(self._open_region, every, first)
        focused = Focused(every.inputs, region, uncropped, key_times=every.keys.times)
        if self.in_advance:
            focused.prepare()
        return focused

    @contextlib.contextmanager
    def spilling(self, starts: range) -> Iterator[None]:
        """Within the block, cache the flows and features of the steps that begin in these frames on disk."""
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

    @functools.cached_property
    def whole_frames(self) -> AllFrames:
        """All frames of the video, with nothing prepared."""
        return self.all_frames(self._stored.of_frames(self.images, 0), range(len(self.images)))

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
        if len(frames.keys.times) == len(self.images):
            return self._key_video_of(self.whole)
        return self.read_ahead.take(first, functools.partial(self._begin_key_video, frames, first))()

    def _begin_key_video(self, frames: AllFrames, first: int) -> Callable[[], KeyVideo]:
        """The part of :meth:`key_video` that may run in the background; the result does the rest.

        Features on a GPU are left for that, because torch's settings of precision hold for all threads.
        """
        times = first + frames.keys.times
        keys = super()._prepared(frames.inputs.of_times(frames.keys.times), times)
        finish = functools.cache(lambda: self._key_video_of(self._with_features(keys, times, cropped=False)))
        if str(self._device) == "cpu":
            finish()
        return finish

    def _key_video_of(self, keys: TrackInputs) -> KeyVideo:
        with progress.within(FEATURES_DONE, 1.0):
            return KeyVideo.of(self._preset, keys, self._device)

    def _open_uncropped(self, frames: AllFrames, first: int) -> StepFollow:
        """The tracker of whole frames. The next step will probably need them too, so a further core begins it."""
        video = self.key_video(frames, first)
        if (numbers := self.following) and thread_count() > 1:
            later = self.with_key_frames(window(self.images, numbers), numbers.start)
            self.read_ahead.start(numbers.start, functools.partial(self._begin_key_video, later, numbers.start))
        return StepTracker(video, frames).track

    @functools.cached_property
    def key_times(self) -> Times:
        """The key frames of the whole video."""
        blocks, count = self.motion.scan(), len(self.images)
        if count <= LONG_FRAMES:
            return np.concatenate(list(blocks))
        found = []
        with progress.within(0.0, 0.0), progress.Progress(count, "key frames", unit="frames") as bar:
            for times in blocks:
                found.append(times)
                bar.advance(min(BLOCK_FRAMES, count - bar.done))
        return np.concatenate(found)

    def _open_region(
        self, frames: AllFrames, first: int, cut: TrackInputs, share: float, place: Placement
    ) -> StepFollow:
        """The tracker of a region that is this share of the frame. Its support points lie as densely as ever."""
        keys = self._prepared(cut, first + frames.keys.times, cropped=True)
        video = KeyVideo.of(self._preset, keys, self._device, share)
        return StepTracker(video, frames._replace(placement=place)).track

    def _prepared(self, inputs: TrackInputs, times: Times, *, cropped: bool = False) -> TrackInputs:
        """The inputs with flows, features and the frames of the semantic search."""
        return self._with_features(super()._prepared(inputs, times, cropped=cropped), times, cropped)

    def _with_features(self, inputs: TrackInputs, times: Times, cropped: bool) -> TrackInputs:
        """The part of :meth:`_prepared` that follows the flows."""
        with progress.within(FLOWS_DONE, FEATURES_DONE):
            features = self._features(inputs, times, cropped)
        atomic.release(inputs.frames)  # what follows reads few of them
        return self._with_semantic_frames(replace(inputs, features=features), times, cropped)

    def _features(self, inputs: TrackInputs, times: Times, cropped: bool) -> np.ndarray | None:
        """The appearance features of the frames ``times``, if the preset has any."""
        if (method := self._preset.features) is None:
            return inputs.features
        from everypoint.correspondences.features.compact import whitened  # torch is needed for networks only

        if not self._is_step(times):
            return whitened(self._maps(method, inputs.frames))
        if cropped:
            return whitened(self._maps(method, inputs.frames), self._projection)

        def compute() -> np.ndarray:
            return whitened(self._cached_maps(method, times.tolist(), inputs.frames), self._projection)

        return self.spill.features(times, compute) if self.spill else compute()

    @functools.cached_property
    def _projection(self) -> Projection:
        """The whitening of a long video, which all steps share so that they can compare points with their queries."""
        from everypoint.correspondences.features.compact import Projection

        times = np.unique(np.linspace(0, len(self.images) - 1, WHITENED_FRAMES).astype(int)).tolist()
        with progress.within(0.0, 0.0):
            maps = self._maps(needed(self._preset.features, "features"), picked(self.images, times)[:])
        return Projection.fitted(maps)

    def _is_step(self, times: Times) -> bool:
        """Whether these key frames are only a part of the video."""
        return bool(np.ptp(times) + 1 < len(self.images))

    def _maps(self, method: FeatureMethod, frames: np.ndarray) -> np.ndarray:
        with progress.Progress(len(frames), "features", unit="frames") as bar:
            return self._backend(method).features(frames, bar.advance)

    def _cached_maps(self, method: FeatureMethod, times: Sequence[int], frames: np.ndarray) -> np.ndarray:
        """The maps of some uncropped ``frames`` with the numbers ``times``, which the next step may share."""

        def compute(missing: list[int]) -> list[np.ndarray]:
            maps = self._maps(method, picked(frames, missing))
            return [one.copy() for one in maps]  # a view would keep all of them in memory

        return np.stack(self._shared_maps.get(times, compute))

    def _with_semantic_frames(self, inputs: TrackInputs, times: Times, cropped: bool) -> TrackInputs:
        """The inputs with all that the semantic search needs. Its frames are encoded when a lost point needs them.

        They outlast their step, since points that are tracked backwards, such as corrections, open it again.
        """
        size = self._stored.frames.shape[1], self._stored.frames.shape[2]
        if (options := self._preset.semantic_search) is None or not self._preset.has_semantic_search(size):
            return inputs
        if self._is_step(times) and not self._preset.semantic_everywhere:
            return inputs
        options = options.for_frames(size)
        owner = times[0] if cropped else None  # a region belongs to one step, but all steps share the whole frames
        cache_keys = [(owner, t) for t in times]
        offset = -int(np.searchsorted(self.key_times, times[0])) % options.every
        keys = LiveKeyFrames(
            inputs.frames, options, self._device, self._note_missing_weights, self._semantic_frames, cache_keys, offset
        )
        return replace(inputs, key_frames=keys)

    def _note_missing_weights(self) -> None:
        self._lacks_weights = True
        if self.job_folder:
            atomic.write_text(self.job_folder / NOT_SEARCHED, "")
