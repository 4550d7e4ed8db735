"""From a window of a sequence to a sample: the steps that export and fine-tuning share, in the order of PIPs++.

Windows are rejected as early as possible. Frames are read only if enough tracks are usable, and only the first mask is
read, because no other one is needed.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import Protocol

import cv2
import numpy as np

from everypoint.config.pips_training import ExportOptions
from everypoint.pips_training.clip import Sample
from everypoint.pips_training.data import sampling, spatial
from everypoint.pips_training.data.augment import augment_colours
from everypoint.pips_training.data.sampling import Trajectories

_STREAMS = {"colours": 0, "erase": 1, "time": 2, "place": 3, "choice": 4}


class AnnotatedSequence(Protocol):
    """What is read of a sequence; see ``SequenceFolder`` in odyssey.py."""

    def rgb(self, t: int) -> np.ndarray: ...
    def mask(self, t: int) -> np.ndarray: ...
    def annotations(self) -> Trajectories: ...


class UnusableWindowError(Exception):
    """A window has too few good tracks for a sample. The message names the condition that they fail."""


def draw(
    folder: AnnotatedSequence, frames: np.ndarray, options: ExportOptions, key: tuple[int, ...]
) -> tuple[list[np.ndarray], np.ndarray]:
    """Make a sample from some frames of a sequence. Its random draws depend only on ``key``.

    Returns frames uint8 [H, W, 3], and a table float32 [S, N, 4] of x, y, visible and valid.
    Raises :class:`UnusableWindowError` if too few tracks are usable.
    """
    cv2.setNumThreads(1)  # several processes already share the cores
    need = options.points if options.require_full else max(options.points // 2, 1)

    def require_enough(tracks: Trajectories, condition: str) -> None:
        if tracks.count < need:
            raise UnusableWindowError(f"fewer than {need} tracks {condition}")

    draws = {name: np.random.default_rng([*key, number]) for name, number in _STREAMS.items()}
    tracks = folder.annotations().of(frames).starting()
    require_enough(tracks, "are visible in the first frame")
    mask = folder.mask(int(frames[0]))
    tracks = sampling.hide_outside(tracks, mask.shape[:2]).starting()
    tracks = sampling.off_edges(tracks, sampling.edge_map(mask, options.resize[0]))
    require_enough(tracks, "start away from the edges of objects")
    pictures, tracks = _augmented([folder.rgb(int(t)) for t in frames], tracks, options, draws)
    tracks = sampling.long_enough(sampling.hide_border(tracks, options.size))
    tracks = tracks.keep(sampling.moves_sanely(tracks, options.size))
    require_enough(tracks, "are left after cropping")
    tracks = _chosen(tracks, options, draws["choice"])
    table = sampling.padded(tracks._replace(xy=sampling.clamp(tracks.xy, options.size)), options.points)
    if table[..., 3].mean() < 0.5:
        raise UnusableWindowError("fewer than half of all positions are valid")
    return pictures, table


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


def to_clip(frames: Iterable[np.ndarray], table: np.ndarray) -> Sample:
    """A clip from frames uint8 [H, W, 3] and a table [S, N, 4]."""
    rgb = np.ascontiguousarray(np.stack(list(frames)).transpose(0, 3, 1, 2))
    parts = (np.ascontiguousarray(part, np.float32) for part in (table[..., :2], table[..., 2], table[..., 3]))
    return Sample(rgb, *parts)
