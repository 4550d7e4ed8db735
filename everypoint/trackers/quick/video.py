"""What the sources of ``quick`` may read of one step: its key frames, and all its frames."""

from collections.abc import Sequence
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from everypoint.config.trackers import WalkPreset
from everypoint.config.tracking.walk import WalkOptions
from everypoint.geometry import Scaling, index_to_raster, raster_to_index, scale_index
from everypoint.trackers.chaining.evidence import Evidence
from everypoint.trackers.quick.between_keys import BetweenKeys, Extension, WindowKeys
from everypoint.trackers.quick.support_points import Block, track_support_points
from everypoint.trackers.selection.candidates import Candidate
from everypoint.trackers.selection.cues import Cues
from everypoint.trackers.track_inputs import TrackInputs, needed

if TYPE_CHECKING:
    import torch


CHAINING = WalkOptions(cycle_threshold=4.0)


class KeyVideo(NamedTuple):
    """The key frames of a step, with all that is prepared of them. They may show only a region, but sharper."""

    preset: WalkPreset
    inputs: TrackInputs
    device: torch.device | str
    evidence: Evidence
    support: list[Block]

    @classmethod
    def of(cls, preset: WalkPreset, inputs: TrackInputs, device: torch.device | str, share: float = 1.0) -> KeyVideo:
        """Track the support points of key frames that show this ``share`` of the picture."""
        evidence = Evidence(needed(inputs.flows, "flows"), CHAINING, inputs.features)
        support = track_support_points(evidence, len(inputs.frames), share)
        return cls(preset, inputs, device, evidence, support)

    def cues(self) -> Cues:
        """What the selection reads of these frames."""
        return Cues(self.inputs.frames, self.evidence.features, self.evidence.store, self.support)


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
        return BetweenKeys(self.inputs.frames, self.keys).extend(xy, np.array(is_shown), queries)

    def in_not_enlarged(self, candidate: Candidate) -> Candidate:
        """A candidate in the coordinates of ``not_enlarged``."""
        return candidate.scaled(self.size, self.not_enlarged.frames.shape[1:3])

    def not_enlarged_queries(self, queries: np.ndarray) -> np.ndarray:
        """Queries [N, 3] in the coordinates of ``not_enlarged``."""
        xy = scale_index(queries[:, 1:], self.size, self.not_enlarged.frames.shape[1:3])
        return np.column_stack([queries[:, 0], xy]).astype(np.float32)
