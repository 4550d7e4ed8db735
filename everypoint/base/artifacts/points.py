"""Queries on disk, ``queries.npz``: which points are tracked, and where a person has corrected their tracks."""

from __future__ import annotations

import json
import os
from collections.abc import Mapping
from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts import atomic

NO_RANGE = -1  # the ``until`` of a label that states no range


class Corrections(NamedTuple):
    """M places where a person has told where a track goes, besides its query.

    Attributes:
        column: int [M], the number of the query.
        places: float32 [M, 3], (t, x, y) like queries; x and y are NaN if only the occlusion is known.
        visible: bool [M], False where the point is occluded in frame t.
        until: int [M], the last frame of an occlusion that starts in frame t, or -1. Without it, an occlusion that has
            no position lasts until the next visible place, or until the tracker finds the point again.
    """

    column: np.ndarray
    places: np.ndarray
    visible: np.ndarray
    until: np.ndarray | None = None

    def ranges(self) -> np.ndarray:
        """``until``, with -1 for all places if it is None."""
        return np.full(len(self.column), NO_RANGE) if self.until is None else self.until


class Role(NamedTuple):
    """What a point is part of, and how it is drawn."""

    group: str = ""  # an individual or a surface
    lines: tuple[str, ...] = ()  # the ids of the points to which it is joined
    colour: str = ""  # such as #ff8800


class Refill(NamedTuple):
    """Where a grid may get new points."""

    nodes: np.ndarray  # float32 [G, 2], raster points of the original frames
    spacing: float  # px between them
    allowed: np.ndarray  # bool [T, G]
    limit: int  # of all points


NO_CORRECTIONS = Corrections(np.zeros(0, int), np.zeros((0, 3), np.float32), np.zeros(0, bool))


def save_queries(
    path: str | os.PathLike[str],
    queries: np.ndarray,
    ids: np.ndarray,
    sets: np.ndarray,
    corrections: Corrections,
    roles: Mapping[str, Role] | None = None,
    refill: Refill | None = None,
    horizon: int = 0,
) -> None:
    """Write ``queries.npz``. Equal queries give equal bytes.

    Args:
        path: the file.
        queries: float32 [N, 3] (t, x, y), raster pixels of the original frames; t counts the used frames.
        ids: str [N].
        sets: str [N], where each query comes from.
        corrections: of their tracks.
        roles: by id.
        refill: if the queries are a grid that refills.
        horizon: frames through which each point is followed; 0: all.
    """
    extra = dict(zip(("corrected", "corrections", "corrections_visible"), corrections[:3], strict=True))
    extra |= {"corrections_until": corrections.ranges()} if (corrections.ranges() != NO_RANGE).any() else {}
    extra = (extra if len(corrections.column) else {}) | ({"roles": np.array(json.dumps(roles))} if roles else {})
    extra |= {f"refill_{name}": value for name, value in refill._asdict().items()} if refill else {}
    extra |= {"horizon": np.int64(horizon)} if horizon else {}
    atomic.save_npz(path, queries=queries, query_ids=ids, query_sets=sets, **extra)


def load_queries(path: str | os.PathLike[str]) -> tuple[np.ndarray, np.ndarray, Corrections]:
    """The queries, ids and corrections of ``queries.npz``; raises :class:`ArtifactError` if missing or damaged."""
    return queries_in(atomic.load_npz(path))


def queries_in(data: Mapping[str, np.ndarray]) -> tuple[np.ndarray, np.ndarray, Corrections]:
    """The queries, ids and corrections among the arrays of ``queries.npz``."""
    corrections = NO_CORRECTIONS
    if "corrected" in data:
        until = data.get("corrections_until")
        corrections = Corrections(data["corrected"], data["corrections"], data["corrections_visible"], until)
    return data["queries"], data["query_ids"], corrections


def roles_in(data: Mapping[str, np.ndarray]) -> dict[str, Role]:
    """The roles among the arrays of ``queries.npz``, by id."""
    return {name: Role(*role) for name, role in json.loads(str(data.get("roles", "{}"))).items()}


def refill_in(data: Mapping[str, np.ndarray]) -> Refill | None:
    """Where the grid among the arrays of ``queries.npz`` refills; None if it does not."""
    return Refill(*(data[f"refill_{name}"][()] for name in Refill._fields)) if "refill_nodes" in data else None
