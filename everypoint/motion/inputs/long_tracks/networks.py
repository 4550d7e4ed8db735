"""All that networks contribute to long tracks. A job on a GPU can store it, so that no GPU waits for the chaining."""

from __future__ import annotations

import functools
from collections.abc import Iterator
from pathlib import Path

import numpy as np
import torch

from everypoint.base.artifacts import atomic
from everypoint.config.features import ResNet
from everypoint.config.trackers import ModelPreset
from everypoint.config.tracking.long_tracks import LongTrackOptions
from everypoint.config.tracking.semantic import MIN_SIDE_PX
from everypoint.correspondences.features.key_frames import KeyFrames, LiveKeyFrames
from everypoint.correspondences.features.resnet import ThreeStages
from everypoint.correspondences.flow.agreement import Agreement, FlowReference
from everypoint.correspondences.flow.key_motion import KeyMotion
from everypoint.data.video.views import enlarged, picked
from everypoint.motion.inputs.long_tracks.flows import WindowFlows
from everypoint.motion.inputs.sources.base import SparseVideo
from everypoint.motion.inputs.sources.validation import warn_if_wrong
from everypoint.trackers.windows.ranges import sliding_windows

RESNET, KEY_FRAMES, NOTES, MOTION = "resnet.npy", "key_frames.npz", "notes.json", "motion.npz"


class Networks:
    """Runs the networks of a preset on a video, each when its outputs are needed."""

    folder: Path | None = None  # of stored outputs

    def __init__(self, video: SparseVideo, preset: ModelPreset, seed: int, device: torch.device | str) -> None:
        self.video = video
        self.images = enlarged(video.frames, preset.fitted_size(video.meta.size))  # as the model sees them
        self.motion = KeyMotion(self.images, preset.uses_key_frames)
        self.preset = preset
        self.options = preset.long_tracks or LongTrackOptions()
        self.device = device
        self.notes: dict[str, list[str]] = {}  # the warnings about each source, once :meth:`tracks` has ended
        self._seed = seed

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
        if not isinstance(self.preset.features, ResNet):
            return None
        return ThreeStages(self.preset.features, self.device).in_bytes(self.images)

    def key_frames(self) -> KeyFrames | None:
        """DINOv2's, if lost points are searched."""
        if not self.preset.semantic_search or min(self.video.meta.size) < MIN_SIDE_PX:
            return None
        return LiveKeyFrames(self.chained_images, self.preset.semantic_search, self.device)

    def tracks(self) -> Iterator[tuple[np.ndarray, np.ndarray]]:
        """Groups of index points [T, N, 2] and their visibility [T, N], from the sources besides the flows."""
        reference = FlowReference(self.video.frames, self.video.meta.cuts)
        for name, source in self.preset.track_sources.items():
            agreement, empty = Agreement(), True
            for xy, visible in source.open(self.preset.sparse.per_pair, self.device).tracks(self.video, self._seed):
                agreement = agreement.plus(reference.compare(xy, visible))
                empty = empty and not (visible.sum(0) > 1).any()
                yield xy, visible
            self.notes[name] = warn_if_wrong(self.video.meta.name, name, source, agreement, empty=empty)

    def write_all(self, folder: Path, threads: int) -> None:
        """Write what :class:`StoredNetworks` reads."""
        folder.mkdir(parents=True, exist_ok=True)
        atomic.save_npz(folder / MOTION, times=self.times)
        if (maps := self.resnet()) is not None:
            atomic.save_npy(folder / RESNET, maps)
        del maps
        if (keys := self.key_frames()) and keys.provide(range(len(keys.times))):
            atomic.save_npz(folder / KEY_FRAMES, **keys.arrays())
        for number, (xy, visible) in enumerate(self.tracks()):
            atomic.save_npz(folder / f"tracks-{number:06d}.npz", xy=xy, visible=visible)
        atomic.write_json(folder / NOTES, self.notes)
        if self.options.raft and self.preset.flow:
            flows = WindowFlows(self.chained_images, self.preset.flow, self.options, threads, self.device)
            flows.write_short(sliding_windows(len(self.times), self.options.span), folder)


class StoredNetworks(Networks):
    """The same outputs from a folder."""

    folder: Path

    def __init__(self, video: SparseVideo, preset: ModelPreset, folder: Path) -> None:
        super().__init__(video, preset, 0, "cpu")
        self.folder = folder
        self.notes = atomic.read_json(folder / NOTES) if (folder / NOTES).exists() else {}
        if (folder / MOTION).exists():  # another processor might choose other key frames
            self.motion = KeyMotion(self.images, self.motion.enabled, atomic.load_npz(folder / MOTION)["times"])
        else:  # earlier releases ran the networks on all frames
            self.motion = KeyMotion(self.images, enabled=False)

    def resnet(self) -> np.ndarray | None:
        return atomic.load_npy(self.folder / RESNET) if isinstance(self.preset.features, ResNet) else None

    def key_frames(self) -> KeyFrames | None:
        path = self.folder / KEY_FRAMES
        if not path.exists():
            return None
        arrays = atomic.load_npz(path)
        edges = arrays["key_edges"]  # earlier releases did not enlarge the frames
        edges = edges * np.array(self.images.shape[2:0:-1], np.int32)[:, None] // edges.max(2, keepdims=True)
        return KeyFrames.from_arrays(**arrays | {"key_edges": edges})

    def tracks(self) -> Iterator[tuple[np.ndarray, np.ndarray]]:
        for group in map(atomic.load_npz, sorted(self.folder.glob("tracks-*.npz"))):
            yield group["xy"], group["visible"]
