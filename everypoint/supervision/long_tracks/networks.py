"""The features that guide long tracks. A job on a GPU can store them, so that no GPU waits for the chaining."""

import functools
from pathlib import Path

import numpy as np
import torch

from everypoint.base.artifacts import atomic
from everypoint.config.features import ResNet
from everypoint.config.trackers import ModelPreset
from everypoint.config.tracking.semantic import MIN_SIDE_PX
from everypoint.correspondences.features.key_frames import KeyFrames, LiveKeyFrames
from everypoint.correspondences.features.resnet import ThreeStages
from everypoint.correspondences.flow.key_motion import KeyMotion
from everypoint.data.video.views import enlarged, picked
from everypoint.supervision.sources.base import SparseVideo

RESNET, KEY_FRAMES, MOTION = "resnet.npy", "key_frames.npz", "motion.npz"


class Networks:
    """Runs ResNet and DINOv2 on a video, each when its outputs are needed."""

    def __init__(self, video: SparseVideo, preset: ModelPreset, device: torch.device | str) -> None:
        self.video = video
        self.images = enlarged(video.frames, preset.fitted_size(video.meta.size))  # as the model sees them
        self.motion = KeyMotion(self.images, preset.uses_key_frames)
        self.preset = preset
        self.device = device

    @functools.cached_property
    def times(self) -> np.ndarray:
        """The numbers int [K] of the frames through which flows are chained."""
        return self.motion.times(range(len(self.images)))

    @property
    def chained_images(self) -> np.ndarray:
        """The images of those frames."""
        return self.images if len(self.times) == len(self.images) else picked(self.images, self.times.tolist())

    def resnet(self) -> np.ndarray | None:
        """The features uint8 [T, h, w, C] of ResNet's three stages, if the preset uses them."""
        if not isinstance(features := self.preset.track_features, ResNet):
            return None
        return ThreeStages(features, self.device).in_bytes(self.images)

    def key_frames(self) -> KeyFrames | None:
        """DINOv2's, if lost points are searched."""
        if not self.preset.semantic_search or min(self.video.meta.size) < MIN_SIDE_PX:
            return None
        return LiveKeyFrames(self.chained_images, self.preset.semantic_search, self.device)

    def write_all(self, folder: Path) -> None:
        """Write what :class:`StoredNetworks` reads."""
        folder.mkdir(parents=True, exist_ok=True)
        atomic.save_npz(folder / MOTION, times=self.times)
        if (maps := self.resnet()) is not None:
            atomic.save_npy(folder / RESNET, maps)
        del maps
        if (keys := self.key_frames()) and keys.provide(range(len(keys.times))):
            atomic.save_npz(folder / KEY_FRAMES, **keys.arrays())


class StoredNetworks(Networks):
    """The same outputs from a folder."""

    def __init__(self, video: SparseVideo, preset: ModelPreset, folder: Path) -> None:
        super().__init__(video, preset, "cpu")
        self._folder = folder
        times = atomic.load_npz(folder / MOTION)["times"]  # another processor might choose other key frames
        self.motion = KeyMotion(self.images, self.motion.enabled, times)

    def resnet(self) -> np.ndarray | None:
        return atomic.load_npy(self._folder / RESNET) if isinstance(self.preset.track_features, ResNet) else None

    def key_frames(self) -> KeyFrames | None:
        path = self._folder / KEY_FRAMES
        return KeyFrames.from_arrays(**atomic.load_npz(path)) if path.exists() else None
