"""What every tracker and motion model reads of a video."""

from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any

import numpy as np

from everypoint.base.artifacts.flows import FlowStore
from everypoint.base.artifacts.long_tracks import Labels, labels_from
from everypoint.data.video.views import picked
from everypoint.errors import ArtifactError

if TYPE_CHECKING:
    from pathlib import Path

    from everypoint.correspondences.features.key_frames import KeyFrames
    from everypoint.correspondences.flow.live import LiveFlows
    from everypoint.data.video.originals import Originals


@dataclass(frozen=True)
class TrackInputs:
    """What the stages before have made of one video; None where the preset does not need it."""

    frames: np.ndarray  # uint8 [T, H, W, 3]
    flows: FlowStore | LiveFlows | None = None
    features: np.ndarray | None = None  # float16 [T, h, w, C]
    model: Any = None  # the path of a file, or a motion model that is loaded
    originals: Originals | None = None  # reads the frames at the video's own size, if they were shrunk
    original_size: tuple[int, int] | None = None  # (H, W)
    labels: Labels | None = None  # of objects
    cuts: tuple[int, ...] = ()  # the frames with which shots begin
    key_frames: KeyFrames | None = None  # of the semantic search; a motion model has its own
    model_alone: bool = False  # whether the model's tracks are not checked in the frames, which may be blank
    appearance: Path | None = None  # the result of that stage, which may be missing or of other labels
    unfinished: Path | None = None  # a folder for the checkpoints of these very frames and options

    def of_frames(self, frames: np.ndarray, first: int) -> TrackInputs:
        """The inputs with successive ``frames`` from the number ``first`` on, whose originals are counted from 0."""
        read = self.originals
        return replace(
            self,
            frames=frames,
            labels=labels_from(self.labels, first),
            cuts=tuple(cut - first for cut in self.cuts),
            originals=read and (lambda at: read([first + t for t in at])),
        )

    def of_times(self, times: np.ndarray) -> TrackInputs:
        """The inputs of the frames with the rising numbers ``times`` alone, as a video of their own."""
        if len(times) == len(self.frames):
            return self
        numbers, read, labels = times.tolist(), self.originals, self.labels
        return replace(
            self,
            frames=picked(self.frames, numbers),
            labels=labels and (lambda at: np.concatenate([labels(range(numbers[k], numbers[k] + 1)) for k in at])),
            cuts=tuple(np.searchsorted(times, self.cuts).tolist()),
            originals=read and (lambda at: read([numbers[k] for k in at])),
        )


def needed[Value](value: Value | None, name: str) -> Value:
    """``value``, or an :class:`ArtifactError` that names what is missing."""
    if value is None:
        raise ArtifactError(f"an input of this preset is missing, {name}", cure="run the workflow again")
    return value
