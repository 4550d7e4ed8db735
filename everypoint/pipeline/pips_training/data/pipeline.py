"""From a window of a sequence to a sample: the steps that export and fine-tuning share, in the order of PIPs++.

Windows are rejected as early as possible. Frames are read only if enough tracks are usable, and only the first mask is
read, because no other one is needed.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import NamedTuple, Protocol

import cv2
import numpy as np

from everypoint.config.pips_training import ExportOptions
from everypoint.pipeline.pips_training.clip import Sample
from everypoint.pipeline.pips_training.data import sampling, spatial
from everypoint.pipeline.pips_training.data.augment import augment_colours
from everypoint.pipeline.pips_training.data.sampling import Trajectories

REASONS = {  # short name -> start of the message
    "tracks": "returning before cropping",
    "edges": "returning after edge check",
    "cropping": "returning after cropping",
    "valid": "fewer than half of all positions are valid",
}
_STREAMS = {"colours": 0, "erase": 1, "time": 2, "place": 3, "choice": 4}


class AnnotatedSequence(Protocol):
    """What is read of a sequence; see ``SequenceFolder`` in odyssey.py."""

    def rgb(self, t: int) -> np.ndarray: ...
    def mask(self, t: int) -> np.ndarray: ...
    def annotations(self) -> Trajectories: ...


class Drawn(NamedTuple):
    """A sample, or the reason why there is none."""

    frames: list[np.ndarray] | None  # uint8 [H, W, 3] RGB
    table: np.ndarray | None  # float32 [S, N, 4]: x, y, visible, valid
    reason: str  # a key of REASONS; '' for a sample
    text: str  # the message


def draw(folder: AnnotatedSequence, frames: np.ndarray, options: ExportOptions, key: tuple[int, ...]) -> Drawn:
    """Make a sample from some frames of a sequence. Its random draws depend only on ``key``."""
    single_threaded()
    need = options.points if options.require_full else max(options.points // 2, 1)
    draws = {name: np.random.default_rng([*key, number]) for name, number in _STREAMS.items()}
    tracks = folder.annotations().of(frames).starting()
    if tracks.count < need:
        return _failure("tracks", tracks, need)
    mask = folder.mask(int(frames[0]))
    tracks = sampling.hide_outside(tracks, mask.shape[:2]).starting()
    tracks = sampling.off_edges(tracks, sampling.edge_map(mask, options.resize[0]))
    if tracks.count < need:
        return _failure("edges", tracks, need)
    pictures, tracks = _augmented([folder.rgb(int(t)) for t in frames], tracks, options, draws)
    tracks = sampling.long_enough(sampling.hide_border(tracks, options.size))
    tracks = tracks.keep(sampling.moves_sanely(tracks, options.size))
    if tracks.count < need:
        return _failure("cropping", tracks, need)
    note = ""
    if tracks.count < options.points:
        note = f"N={tracks.count}; ideally we want N={options.points}, but we will pad"
    tracks = _chosen(tracks, options, draws["choice"])
    tracks = tracks._replace(xy=sampling.clamp(tracks.xy, options.size))
    table = sampling.padded(tracks, options.points)
    if table[..., 3].mean() < 0.5:
        return Drawn(None, None, "valid", f"{REASONS['valid']}: {table[..., 3].mean():.2f}")
    return Drawn(pictures, table, "", note)


def single_threaded() -> None:
    """Run OpenCV on one thread, because several processes already share the cores.

    Frames of this size gain nothing from threads. Results do not depend on their number.
    """
    cv2.setNumThreads(1)


def _failure(reason: str, tracks: Trajectories, need: int) -> Drawn:
    return Drawn(None, None, reason, f"{REASONS[reason]}: N={tracks.count}; need at least N={need}")


def _augmented(
    pictures: list[np.ndarray], tracks: Trajectories, options: ExportOptions, draws: dict[str, np.random.Generator]
) -> tuple[list[np.ndarray], Trajectories]:
    """Augmented frames and tracks, at the final size."""
    compat, size, place = options.compat, options.size, draws["place"]
    if options.augment:
        pictures = augment_colours(pictures, draws["colours"])
        if draws["erase"].random() < 0.2:
            pictures, tracks = spatial.erase(pictures, tracks, draws["erase"])
        if draws["time"].random() < 0.5:
            pictures, tracks = spatial.reverse(pictures, tracks, compat=compat)
        if place.random() < 0.7:
            return spatial.walk(pictures, tracks, size, options.resize, place, compat=compat)
    return spatial.plain_crop(pictures, tracks, size, place, compat=compat)


def _chosen(tracks: Trajectories, options: ExportOptions, rng: np.random.Generator) -> Trajectories:
    """N tracks, spread evenly and in random order. If there are fewer, ``compat`` repeats some, as published."""
    chosen = sampling.spread(tracks, options.points, rng)
    if options.compat and chosen.count < options.points:
        again = rng.integers(chosen.count, size=options.points - chosen.count)
        chosen = chosen.keep(np.concatenate([np.arange(chosen.count), again]))
    return chosen.keep(rng.permutation(chosen.count))


# ---------------------------------------------------------------------------------------------------- clips


def to_clip(frames: Iterable[np.ndarray], table: np.ndarray) -> Sample:
    """A clip from frames uint8 [H, W, 3] and a table [S, N, 4]."""
    rgb = np.ascontiguousarray(np.stack(list(frames)).transpose(0, 3, 1, 2))
    parts = (np.ascontiguousarray(part, np.float32) for part in (table[..., :2], table[..., 2], table[..., 3]))
    return Sample(rgb, *parts, ok=True)


def empty_clip(options: ExportOptions) -> Sample:
    """A clip of zeros, in place of an unusable sample."""
    table = np.zeros((options.frames, options.points, 4), np.float32)
    return to_clip(np.zeros((options.frames, *options.size, 3), np.uint8), table)._replace(ok=False)
