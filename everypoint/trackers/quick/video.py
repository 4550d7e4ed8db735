"""What the sources of ``quick`` may read of a video or of one step of it: its key frames, and all its frames."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from everypoint.base.track_arrays import Follow, TrackArrays, TracksWithError
from everypoint.config.trackers import WalkPreset
from everypoint.geometry import Scaling, index_to_raster, inside_index, raster_to_index, scale_index
from everypoint.trackers.alignment.appearance import FeatureVolume
from everypoint.trackers.quick.between_keys import UNCONFIRMED_CONFIDENCE, BetweenKeys, Extension, WindowKeys
from everypoint.trackers.quick.flow_chains import FlowChains
from everypoint.trackers.redetection.matcher import FeatureMatcher
from everypoint.trackers.selection.candidates import Candidate, tracked
from everypoint.trackers.selection.cues import Cues
from everypoint.trackers.track_inputs import TrackInputs, needed

if TYPE_CHECKING:
    import torch


class KeyVideo(NamedTuple):
    """The key frames of a video, with all that is prepared of them. They may show only a region, but sharper."""

    preset: WalkPreset
    inputs: TrackInputs
    device: torch.device | str
    chains: FlowChains

    @classmethod
    def of(cls, preset: WalkPreset, inputs: TrackInputs, device: torch.device | str) -> KeyVideo:
        """Prepare the chaining of flows."""
        matcher = None
        if preset.features is not None:
            size = inputs.frames.shape[1], inputs.frames.shape[2]
            matcher = FeatureMatcher(FeatureVolume(needed(inputs.features, "features"), size))
        return cls(preset, inputs, device, FlowChains(preset, inputs, matcher))

    def cues(self) -> Cues:
        """What the selection reads of these frames."""
        evidence = self.chains.evidence
        return Cues(self.inputs.frames, evidence.features, evidence.store, list(self.chains.support or ()))


class Placement(NamedTuple):
    """Where the key frames lie in the whole frames. The default is for key frames that show all of them."""

    per_pixel: np.ndarray = np.ones(2)  # (x, y), the size of one of their pixels
    corner: np.ndarray = np.zeros(2)  # raster point
    is_region: bool = False

    @property
    def scale(self) -> float:
        """The px of the whole frames per px of the key frames."""
        return float(self.per_pixel.max())

    @property
    def to_keys(self) -> Scaling:
        """:meth:`in_keys` as a map that can be inverted and composed."""
        return Scaling((1 / self.per_pixel).astype(np.float32), self.in_keys(np.zeros(2)))

    def in_keys(self, xy: np.ndarray) -> np.ndarray:
        """Index points [..., 2] of the whole frames as those of the key frames."""
        return raster_to_index((index_to_raster(xy.astype(float)) - self.corner) / self.per_pixel).astype(np.float32)

    def in_frames(self, xy: np.ndarray) -> np.ndarray:
        """The inverse of :meth:`in_keys`."""
        return raster_to_index(index_to_raster(xy.astype(float)) * self.per_pixel + self.corner).astype(np.float32)


class AllFrames(NamedTuple):
    """All frames of a video. Queries and tracks are in the coordinates of ``inputs``."""

    inputs: TrackInputs
    not_enlarged: TrackInputs  # which the sources of every frame read; the same, unless the video is small
    keys: WindowKeys
    placement: Placement = Placement()

    @classmethod
    def of(cls, inputs: TrackInputs, not_enlarged: TrackInputs | None = None) -> AllFrames:
        """Frames that are all key frames."""
        return cls(inputs, not_enlarged or inputs, WindowKeys.all(len(inputs.frames)))

    @property
    def size(self) -> tuple[int, int]:
        """Height and width."""
        return self.inputs.frames.shape[1], self.inputs.frames.shape[2]

    def on_key_frames(self, queries: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Queries [N, 3] (t, x, y index) as those of the key frames, and whether each fits there, bool [N]."""
        moved, is_confirmed = BetweenKeys(self.inputs.frames, self.keys).on_key_frames(queries)
        moved[:, 1:] = self.placement.in_keys(moved[:, 1:])
        return moved, is_confirmed

    def extend(self, candidates: Sequence[Candidate], queries: np.ndarray) -> Extension:
        """Candidates of the key frames in all frames. One whose source has no opinion counts as visible."""
        xy = self.placement.in_frames(np.array([of.xy for of in candidates]))
        is_shown = [np.broadcast_to((of.cues or {}).get("visible", 1) > 0, xy.shape[1:3]) for of in candidates]
        return BetweenKeys(self.inputs.frames, self.keys, self.inputs.threads).extend(xy, np.array(is_shown), queries)

    def filled(self, follow: Follow, queries: np.ndarray) -> TracksWithError:
        """The tracks of a tracker of the key frames in all frames, for presets without a selection.

        Their errors are unknown.
        """
        key_queries, is_confirmed = self.on_key_frames(queries)
        found = follow(key_queries)
        extension = self.extend([tracked("track", found.tracks, found.visible)], queries)
        visible = extension.shows(found.visible) & inside_index(extension.xy[0], *self.size)
        confidence = extension.spread(found.confidence)[0] * ~extension.is_covered[0]
        confidence[:, ~is_confirmed] = confidence[:, ~is_confirmed].clip(max=UNCONFIRMED_CONFIDENCE)
        tracks = TracksWithError.of(TrackArrays(extension.xy[0], visible, confidence))
        return tracks.through(queries)._replace(error=np.full_like(confidence, np.nan))

    def in_not_enlarged(self, candidate: Candidate) -> Candidate:
        """A candidate in the coordinates of ``not_enlarged``."""
        return candidate.scaled(self.size, self.not_enlarged.frames.shape[1:3])

    def not_enlarged_queries(self, queries: np.ndarray) -> np.ndarray:
        """Queries [N, 3] in the coordinates of ``not_enlarged``."""
        xy = scale_index(queries[:, 1:], self.size, self.not_enlarged.frames.shape[1:3])
        return np.column_stack([queries[:, 0], xy]).astype(np.float32)
