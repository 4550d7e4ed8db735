"""The tracker ``model``: queries a motion model. :meth:`OneModel.__call__` lists the steps."""

from dataclasses import replace

import numpy as np
import torch

from everypoint.base.numerics.reproducible import products_in
from everypoint.base.track_arrays import Follow, TrackArrays, TracksWithError
from everypoint.config.trackers import ModelPreset
from everypoint.correspondences.features.key_frames import stored_key_frames
from everypoint.data.video.views import window
from everypoint.errors import ArtifactError
from everypoint.motion.files import load_model
from everypoint.motion.inference.across_windows import WindowedTracker
from everypoint.motion.inference.confidence import ConfidenceEstimator
from everypoint.motion.inference.entries import search_in
from everypoint.motion.inference.excerpt import Excerpt
from everypoint.motion.inference.fusion import RefinedModelTracker
from everypoint.motion.inference.missed import MissedMotion
from everypoint.motion.inference.readout import model_tracks
from everypoint.motion.inference.selection import ModelSelection
from everypoint.motion.inference.visibility import VisibilityVote
from everypoint.motion.model import VideoModel, covers
from everypoint.motion.windows import WindowedModel
from everypoint.supervision.long_tracks.layers import with_objects
from everypoint.trackers.resized import at_size
from everypoint.trackers.track_inputs import TrackInputs, needed


def open_tracker(preset: ModelPreset, inputs: TrackInputs, device: torch.device | str) -> Follow:
    """The tracker of a fitted model, whole or in windows; see :func:`everypoint.trackers.base.open_tracker`."""
    model = needed(inputs.model, "the optimised model")
    model = model if isinstance(model, (VideoModel, WindowedModel)) else load_model(model, device)
    video = inputs.frames.shape[:3]
    if not covers(model.frames, model.frame_size, video):
        name = "this" if inputs.model is model else inputs.model  # a loaded model has no path
        raise ArtifactError(
            f"{name} is the model of another video",
            f"it has {model.frames} frames of {model.frame_size}, the video {video[0]} of {video[1:]}",
            "delete it and run again",
        )
    if isinstance(model, WindowedModel):
        size = model.window(0).frame_size
        return at_size(size, inputs, lambda resized: _in_windows(model, preset, resized, inputs.frames))
    return _single(model, preset, inputs, inputs.frames)


def _single(model: VideoModel, preset: ModelPreset, inputs: TrackInputs, own_frames: np.ndarray) -> Follow:
    def open_resized(resized: TrackInputs) -> Follow:
        if model.calibrated and (preset.refine or not inputs.model_alone):  # it reads the frames
            resized = resized.of_frames(resized.frames[:], 0)
        return OneModel(model, preset, resized, own_frames)

    return at_size(model.frame_size, inputs, open_resized)


def _in_windows(model: WindowedModel, preset: ModelPreset, inputs: TrackInputs, own_frames: np.ndarray) -> Follow:
    def open_window(frames: np.ndarray, first: int) -> Follow:
        single = model.window([of.start for of in model.windows].index(first))
        own = window(own_frames, range(first, first + len(frames)))
        return _single(single, preset, inputs.of_frames(frames, first), own)

    search = search_in(inputs) if preset.windows.align else None
    return WindowedTracker(inputs.frames, model.windows, open_window, search)


class OneModel:
    """The tracker of a model without windows.

    ``own_frames`` are those of ``inputs`` before they were enlarged. ``median`` is for :class:`ConfidenceEstimator`.
    """

    def __init__(
        self,
        model: VideoModel,
        preset: ModelPreset,
        inputs: TrackInputs,
        own_frames: np.ndarray,
        median: float | None = None,
    ) -> None:
        self._model, self._preset, self._inputs, self._median, tracks = model, preset, inputs, median, model.long_tracks
        self._own_frames = own_frames
        self._calibrated: ConfidenceEstimator | RefinedModelTracker | VisibilityVote | None = None
        if tracks is not None and model.calibrated:
            tracks = with_objects(tracks, inputs.labels(range(model.frames))) if inputs.labels else tracks
            self._calibrated = alone = ConfidenceEstimator(model, tracks, median)
            self._median, self._missed = alone.median, MissedMotion(model, tracks)
            if preset.refine or not inputs.model_alone:
                keys = stored_key_frames(tracks) if preset.refine and preset.semantic else None
                selection = ModelSelection(tracks, replace(inputs, cuts=tuple(alone.cuts), key_frames=keys), own_frames)
                self._calibrated = (RefinedModelTracker if preset.refine else VisibilityVote)(alone, selection, inputs)

    def __call__(self, queries: np.ndarray) -> TrackArrays | TracksWithError:
        with products_in(self._preset.optimize.matmul, next(self._model.parameters()).device):
            if self._calibrated and len(queries):
                return self._missed.discounted(queries, self._calibrated.track(queries))
            return model_tracks(self._model, queries)

    def within(self, queries: np.ndarray, frames: range) -> TrackArrays | TracksWithError:
        """The tracks of queries [N, 3] in some frames around them, which takes less time than all."""
        inputs = self._inputs.of_frames(window(self._inputs.frames, frames), frames.start)
        own_frames = window(self._own_frames, frames)
        excerpt = OneModel(Excerpt(self._model, frames), self._preset, inputs, own_frames, self._median)
        return excerpt(queries - np.array([frames.start, 0, 0], np.float32))
