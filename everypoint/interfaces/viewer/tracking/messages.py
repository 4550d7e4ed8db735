"""What the process of the page and that of the exact tracker tell each other."""

from __future__ import annotations

from pathlib import Path
from typing import NamedTuple

from everypoint.base.track_arrays import TracksWithError
from everypoint.data.points.queries_csv import Place
from everypoint.trackers.preview import Rank


class Wanted(NamedTuple):
    """What the tracker should work on."""

    points: dict[str, list[Place]]  # by their keys: the query, then the corrections
    look: int  # frame on screen
    within: range  # frames between the in and out points


class WantedDense(NamedTuple):
    """Every pixel of a frame is wanted."""

    frame: int
    files: list[Path]  # the first that can be written counts; none: it is no longer wanted


class Tracked(NamedTuple):
    """Tracks of some points in successive frames."""

    keys: list[str]
    first: int
    rows: TracksWithError  # [F, N], in raster pixels of the original frames
    rank: Rank


class TrackedDense(NamedTuple):
    """The file with the dense tracks of a frame, or why there is none."""

    frame: int
    file: Path | None
    error: str = ""


class Left(NamedTuple):
    """Seconds until all that is wanted is final; None if that is unknown."""

    seconds: float | None


class DenseShare(NamedTuple):
    """How far the dense tracks are, 0 to 1."""

    share: float


class Failed(NamedTuple):
    """The video cannot be tracked: the sentence of an expected failure."""

    error: str
