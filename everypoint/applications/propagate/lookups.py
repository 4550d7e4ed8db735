"""Backward maps: from every pixel of a frame to its place in an annotated one, by a motion model or dense tracks.

A long video is crossed in temporal windows. Each looks back to its first frame, the last of the window before.
"""

import functools
from collections.abc import Callable, Iterator
from dataclasses import dataclass, replace
from typing import Any, NamedTuple

import numpy as np
from scipy.ndimage import distance_transform_edt

from everypoint.base.artifacts.long_tracks import LongTracks
from everypoint.config.features import ResNet
from everypoint.config.windows import FAST
from everypoint.correspondences.features.compact import LENGTH, compact
from everypoint.correspondences.features.resnet import ThreeStages
from everypoint.correspondences.features.taught import taught_features
from everypoint.correspondences.flow.warps import Warp, resized
from everypoint.geometry import cell_centres, inverted, small_size
from everypoint.motion.inference.readout import depth_map, map_points
from everypoint.motion.model import VideoModel
from everypoint.motion.windows import WindowedModel
from everypoint.trackers.base import TrackInputs
from everypoint.trackers.clip import ClipTracker

SIDE, RAY_SIDE = 160, 107  # cells of a model's map along the longer side; rays cost far more than points
ROUND_TRIP = 4.0 / 854  # of the longer side, by which a pixel that is half trusted misses its way back
GAP = 2.0  # cells from the nearest dense track at which a pixel is half trusted
EVERY = 4  # cells between the dense tracks that teach features


class Lookup(NamedTuple):
    """Backward map of one frame."""

    warp: Warp
    unique: np.ndarray  # float32 [h, w], 0..1: forward-backward consistency
    like: np.ndarray  # float32 [h, w], cosine of the features at both ends; 1 without features


@dataclass
class Window:
    """Successive ``frames``, in either direction of time, that look back to the frame ``start`` beside them."""

    start: int
    frames: range
    back: Callable[[int], tuple[Warp, np.ndarray]]
    tracks: LongTracks | None  # with the features of the frames from ``first`` on
    first: int

    @functools.cached_property
    def at_start(self) -> np.ndarray | None:
        """The :meth:`features` of the frame that all look back to."""
        return self.features(self.start)

    def features(self, t: int) -> np.ndarray | None:
        """Unit features float32 [h, w, C] of a frame: the taught ones, and the sharper plain ones."""
        if self.tracks is None or self.tracks.taught is None:
            return None
        both = np.dstack([self.tracks.taught[t - self.first], self.tracks.appearance[t - self.first]])
        return both / np.float32(LENGTH * 2**0.5)

    def lookup(self, t: int) -> Lookup:
        """The backward map of one of its frames."""
        warp, unique = self.back(t)
        here, there = self.features(t), self.at_start
        like = np.ones_like(unique) if here is None or there is None else (here * warp.pull(there)).sum(-1)
        return Lookup(warp, unique * warp.inside, resized(like, unique.shape))


def windows(clip: ClipTracker, model: VideoModel | WindowedModel | None, frames: range) -> Iterator[Window]:
    """Yield windows that cover ``frames``, which begin beside an annotated one. Without a model, use dense tracks."""
    while frames:
        start = frames[0] - frames.step
        if isinstance(model, WindowedModel):
            number = int(model.windows.at(frames[0]))
            whole, own = model.windows[number], model.windows.own(number)
            if start not in whole:  # a cut
                return
            reach = own.stop - frames[0] if frames.step > 0 else start - own.start
            window = _of_model(model.window(number), whole.start, start, frames[:reach])
        else:
            window = _of_dense(clip, start, frames[:FAST]) if model is None else _of_model(model, 0, start, frames)
        yield window
        frames = frames[len(window.frames) :]


def _of_model(model: VideoModel, first: int, start: int, frames: range) -> Window:
    """A window whose backward maps come from a motion model, weighted by their cycle consistency."""
    size = model.frame_size
    cells = small_size(size, RAY_SIDE if model.has_rays else SIDE)
    own, depths = cell_centres(cells, size).numpy(), depth_map(model, start - first, cells)

    def carry(xy: np.ndarray, z: np.ndarray, i: int, j: int) -> np.ndarray:
        return np.nan_to_num(map_points(model, xy, z, i - first, j - first)[0])

    def back(t: int) -> tuple[Warp, np.ndarray]:
        there = carry(own, depth_map(model, t - first, cells), t, start)
        warp = Warp.of(there - own, size)
        missed = np.linalg.norm(carry(there, warp.pull(depths), start, t) - own, axis=-1)
        return warp, 1 / (1 + (missed / max(2.0, ROUND_TRIP * max(size))) ** 2)

    return Window(start, frames, back, model.long_tracks, first)


def _of_dense(clip: ClipTracker, start: int, frames: range) -> Window:
    """A window whose backward maps invert dense tracks. Pixels that no track reaches copy the nearest motion."""
    first, size = min(start, frames[-1]), clip.meta.size
    images = clip.frames[first : first + len(frames) + 1]
    meta = replace(clip.meta, frames=len(images), interruptions=[], original_height=size[0], original_width=size[1])
    tracker = ClipTracker(TrackInputs(images), meta, clip.preset, clip.name, device=clip.device)
    dense = tracker.dense(start - first)
    cells = dense.visible.shape[1], dense.visible.shape[2]
    centres, scale = cell_centres(cells, cells).numpy() + 0.5, np.float32(np.divide(cells, size)[::-1])

    def back(t: int) -> tuple[Warp, np.ndarray]:
        there, known = inverted(centres + dense.steps[t - first] * dense.unit * scale, dense.visible[t - first])
        gap, nearest = distance_transform_edt(~known, return_indices=True)
        return Warp.of((there - centres)[*nearest], cells), known.any() / (1 + (gap.astype(np.float32) / GAP) ** 4)

    if not isinstance(method := getattr(clip.preset, "features", None), ResNet):
        return Window(start, frames, back, None, first)
    some: Any = np.s_[..., ::EVERY, ::EVERY, :]
    xy = cell_centres(cells, size).numpy()[some] + dense.steps[some] * np.float32(dense.unit)
    xy, visible = xy.reshape(len(xy), -1, 2).swapaxes(0, 1), dense.visible[..., None][some].reshape(len(xy), -1).T
    plain: Any = tracker.preparation.whole.features
    tracks = LongTracks(xy, visible, np.zeros(len(xy), np.int64), compact(plain), size)
    deep = ThreeStages(method, clip.device)
    taught = taught_features(tracks, lambda times: deep.features(tracker.preparation.images[times]))  # perhaps enlarged
    return Window(start, frames, back, replace(tracks, taught=taught), first)
