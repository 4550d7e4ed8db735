"""The matches table: point correspondences of a video in one format, whatever method found them."""

from __future__ import annotations

import os
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.errors import ArtifactError

CYCLE, OCCLUDED, LONG_RANGE = 1, 2, 4  # bits of ``flags``


def coordinate_scale(size: tuple[int, int]) -> int:
    """Fixed-point steps per pixel: 32, or fewer if uint16 could not span the frame."""
    scale = 32
    while max(size) * scale > 65535:
        scale //= 2
    return scale


@dataclass(frozen=True)
class Matches:
    """Matches of all pairs of one video, grouped by pair.

    Attributes:
        pairs: int32 [P, 2], the frames (i, j) of each pair.
        offsets: int64 [P + 1]; rows offsets[p]:offsets[p + 1] belong to pair p.
        fixed_i, fixed_j: uint16 [M, 2], index coordinates (x, y) in fixed point.
        flags: uint8 [M], bits CYCLE, OCCLUDED, LONG_RANGE.
        score: float16 [M], 0..1, higher is more reliable.
        valid_count: int64 [P], number of valid pixels of each pair before a sample of them was drawn.
        size: (H, W) of the frames that the coordinates refer to.
        frames: number of frames T of the video.
    """

    pairs: np.ndarray
    offsets: np.ndarray
    fixed_i: np.ndarray
    fixed_j: np.ndarray
    flags: np.ndarray
    score: np.ndarray
    valid_count: np.ndarray
    size: tuple[int, int]
    frames: int

    @property
    def xy_i(self) -> np.ndarray:
        """Index coordinates in frame i, float32 [M, 2]."""
        return self.fixed_i.astype(np.float32) / coordinate_scale(self.size)

    @property
    def xy_j(self) -> np.ndarray:
        """Index coordinates in frame j, float32 [M, 2]."""
        return self.fixed_j.astype(np.float32) / coordinate_scale(self.size)

    @property
    def rows_pair(self) -> np.ndarray:
        """Pair index of each row, int64 [M]."""
        return np.repeat(np.arange(len(self.pairs)), np.diff(self.offsets))

    def __len__(self) -> int:
        return len(self.flags)


@dataclass(frozen=True)
class MatchRows:
    """Matches in any order, before they become a table. Index coordinates in frames of the working size."""

    frame_i: np.ndarray  # int32 [M]
    frame_j: np.ndarray  # int32 [M], never equal to frame_i
    xy_i: np.ndarray  # float32 [M, 2]
    xy_j: np.ndarray  # float32 [M, 2]
    score: np.ndarray  # float32 [M], 0..1, higher is more reliable
    flags: np.ndarray  # uint8 [M], bits CYCLE, OCCLUDED, LONG_RANGE

    def __len__(self) -> int:
        return len(self.frame_i)

    def __getitem__(self, chosen: np.ndarray | slice) -> MatchRows:
        """Some of the rows, chosen by a mask, indices or a slice."""
        return MatchRows(*(column[chosen] for column in vars(self).values()))

    def swapped(self) -> MatchRows:
        """The same matches from frame j to frame i."""
        return MatchRows(self.frame_j, self.frame_i, self.xy_j, self.xy_i, self.score, self.flags)

    @classmethod
    def join(cls, parts: Sequence[MatchRows]) -> MatchRows:
        """All rows of ``parts``, in order."""
        frame, xy, score = np.empty(0, np.int32), np.empty((0, 2), np.float32), np.empty(0, np.float32)
        none = cls(frame, frame, xy, xy, score, np.empty(0, np.uint8))  # determines the types
        columns = zip(*(vars(part).values() for part in (none, *parts)), strict=True)
        return cls(*(np.concatenate(column).astype(column[0].dtype) for column in columns))


def to_fixed(xy: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    """Index coordinates [..., 2] as uint16 fixed point, clipped to the frame (H, W)."""
    limit = np.array([size[1] - 1, size[0] - 1], np.float32)
    return np.round(np.clip(xy, 0, limit) * coordinate_scale(size)).astype(np.uint16)


_ARRAYS = ("pairs", "offsets", "fixed_i", "fixed_j", "flags", "score", "valid_count")


def save_matches(path: str | os.PathLike[str], matches: Matches) -> None:
    """Write a matches table as one npz."""
    arrays = {name: getattr(matches, name) for name in _ARRAYS}
    atomic.save_npz(path, **arrays, size=np.array(matches.size), frames=np.array(matches.frames), schema_version=1)


def holds_matches(path: Path) -> bool:
    """Whether a file is a matches table; false for one that cannot be read."""
    try:
        return path.is_file() and "fixed_i" in atomic.npz_shapes(path)
    except ArtifactError:
        return False


def load_matches(path: str | os.PathLike[str], *, mmap: bool = False) -> Matches:
    """Read a matches table; raises :class:`ArtifactError` if it is missing or damaged.

    With ``mmap`` its rows stay on disk until they are used, and their checksums are not verified.
    """
    data = atomic.map_npz(path) if mmap else atomic.load_npz(path)
    missing = [name for name in (*_ARRAYS, "size", "frames") if name not in data]
    if missing:
        raise ArtifactError(f"{path} is not a matches table", f"{', '.join(missing)} are missing")
    height, width = (int(value) for value in data["size"])
    matches = Matches(**{name: data[name] for name in _ARRAYS}, size=(height, width), frames=int(data["frames"]))
    problem = _problem(matches)
    if problem:
        raise ArtifactError(f"{path} is damaged", problem, "delete it and run again")
    return matches


def _problem(matches: Matches) -> str:
    """What is inconsistent in a table, or an empty text."""
    pairs, rows = len(matches.pairs), len(matches)
    shapes = {"pairs": (pairs, 2), "offsets": (pairs + 1,), "valid_count": (pairs,)}
    shapes |= {"fixed_i": (rows, 2), "fixed_j": (rows, 2), "score": (rows,)}
    wrong = [name for name, shape in shapes.items() if getattr(matches, name).shape != shape]
    if wrong:
        return f"the shape of {', '.join(wrong)} is wrong"
    if matches.offsets[0] != 0 or matches.offsets[-1] != rows or (np.diff(matches.offsets) < 0).any():
        return "its offsets do not match its rows"
    if pairs and (matches.pairs.min() < 0 or matches.pairs.max() >= matches.frames):
        return "it refers to frames that the video does not have"
    return ""
