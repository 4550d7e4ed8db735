"""What every tracker reads and returns, and how a preset's tracker is called."""

from __future__ import annotations

import importlib
from collections.abc import Callable, Iterable
from dataclasses import dataclass, replace
from typing import TYPE_CHECKING, Any, NamedTuple, Protocol, TypeVar

import numpy as np

from everypoint.artifacts.flows import FlowStore
from everypoint.errors import ArtifactError

if TYPE_CHECKING:
    import torch

    from everypoint.config.trackers import Preset
    from everypoint.flow.live import LiveFlows
    from everypoint.flow.raft.frames import EncodedFrames
    from everypoint.flow.raft.maps import FeatureMaps
    from everypoint.video.originals import Originals

Value = TypeVar("Value")


class Flows(Protocol):
    """Flows between frames of ``size`` (H, W), stored or computed on demand; see :class:`FlowStore`."""

    size: tuple[int, int]

    def has(self, i: int, j: int, /) -> bool:
        """Whether there is a flow i -> j."""

    def sample(self, i: int | np.ndarray, j: int | np.ndarray, xy: np.ndarray, /) -> np.ndarray:
        """The flows i -> j at index points [N, 2]."""


@dataclass(frozen=True)
class TrackInputs:
    """What the stages before have made of one video; None where the preset does not need it."""

    frames: np.ndarray  # uint8 [T, H, W, 3]
    flows: FlowStore | LiveFlows | None = None
    rival: FlowStore | None = None  # flows of a second network
    features: np.ndarray | FeatureMaps | None = None  # float16 [T, h, w, C]
    encoded: EncodedFrames | None = None  # for presets that match points
    model: Any = None  # the path of a file, or a motion model that is loaded
    at_once: bool = True  # whether what only some points need is computed when the tracker opens
    originals: Originals | None = None  # reads the frames at the video's own size, if they were shrunk
    threads: int = 1
    original_size: tuple[int, int] | None = None  # (H, W)

    def of_frames(self, frames: np.ndarray, first: int) -> TrackInputs:
        """The inputs with successive ``frames`` from the number ``first`` on, whose originals are counted from 0."""
        read = self.originals
        return replace(self, frames=frames, originals=read and (lambda at: read([first + t for t in at])))


class TrackArrays(NamedTuple):
    """Tracks of N queries over T frames, in index coordinates of the working frame."""

    tracks: np.ndarray  # float32 [T, N, 2]
    visible: np.ndarray  # bool [T, N]
    confidence: np.ndarray  # float32 [T, N], 0..1

    def columns(self, chosen: np.ndarray | slice) -> TrackArrays:
        """The tracks of some points."""
        return TrackArrays(*(of[:, chosen] for of in self))


class Rated(NamedTuple):
    """The same with their expected errors, which a tracker may return instead."""

    tracks: np.ndarray
    visible: np.ndarray
    confidence: np.ndarray
    error: np.ndarray  # float32 [T, N], px; NaN where it is unknown

    @classmethod
    def of(cls, found: TrackArrays | Rated) -> Rated:
        """The result of any tracker."""
        return found if isinstance(found, Rated) else cls(*found, np.full(found.visible.shape, np.nan, np.float32))

    def columns(self, chosen: np.ndarray | slice) -> Rated:
        """The tracks of some points."""
        return Rated(*(of[:, chosen] for of in self))

    def put(self, chosen: np.ndarray | slice, new: Rated) -> None:
        """Replace the tracks of some points."""
        for whole, part in zip(self, new, strict=True):
            whole[:, chosen] = part


Follow = Callable[[np.ndarray], TrackArrays | Rated]  # queries [N, 3] (t, x, y index) -> their tracks


def beside(parts: Iterable[TrackArrays | Rated]) -> Rated:
    """The tracks of several groups of points as one."""
    return Rated(*(np.concatenate(of, axis=1) for of in zip(*map(Rated.of, parts), strict=True)))


def rows_of(chosen: np.ndarray, most: int) -> list[np.ndarray]:
    """The numbers of the ``chosen`` points, bool [N], at ``most`` so many at a time."""
    rows = np.flatnonzero(chosen)
    return [rows[first : first + most] for first in range(0, len(rows), most)]


def before_and_after(visible: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """The last frame up to each, and the first from each on, that shows points: [T, N] each; -inf and inf for none."""
    times = np.arange(len(visible))[:, None]
    before = np.maximum.accumulate(np.where(visible, times, -np.inf), axis=0)
    return before, np.minimum.accumulate(np.where(visible, times, np.inf)[::-1], axis=0)[::-1]


def empty_tracks(frames: int, queries: np.ndarray) -> TrackArrays:
    """Arrays for ``queries`` [N, 3] (t, x, y index), with each query's own position, visible, at its frame."""
    count = len(queries)
    tracks = np.repeat(queries[None, :, 1:].astype(np.float32), frames, axis=0)
    visible = np.zeros((frames, count), bool)
    confidence = np.zeros((frames, count), np.float32)
    rows = queries[:, 0].astype(int)
    visible[rows, np.arange(count)] = True
    confidence[rows, np.arange(count)] = 1.0
    return TrackArrays(tracks, visible, confidence)


def open_tracker(preset: Preset, inputs: TrackInputs, device: torch.device | str = "cpu") -> Follow:
    """The preset's tracker for one video; what all points share is prepared here, once.

    Queries [N, 3] are (t, x, y) in index coordinates of the working frame. Raises :class:`ArtifactError` when an input
    that the preset needs is missing.
    """
    return importlib.import_module(preset.implementation).open_tracker(preset, inputs, device)


def track(
    preset: Preset, queries: np.ndarray, inputs: TrackInputs, device: torch.device | str = "cpu"
) -> TrackArrays | Rated:
    """Track queries once; see :func:`open_tracker`."""
    return open_tracker(preset, inputs, device)(queries)


def needed(value: Value | None, name: str) -> Value:
    """``value``, or an :class:`ArtifactError` that names what is missing."""
    if value is None:
        raise ArtifactError(f"an input of this preset is missing, {name}", cure="run the workflow again")
    return value
