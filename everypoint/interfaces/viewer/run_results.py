"""What a run has made of a video: the tracks and scores of its presets, and the ground truth."""

from __future__ import annotations

import functools
import logging
from pathlib import Path

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.points import Role, queries_in, roles_in
from everypoint.base.artifacts.stored_tracks import Tracks, load_tracks
from everypoint.base.artifacts.video import VideoMeta
from everypoint.base.track_arrays import has_position
from everypoint.data.video.sidecars import read_annotations
from everypoint.errors import InputError
from everypoint.interfaces.viewer.document.files import points_of
from everypoint.interfaces.viewer.document.items import Marked
from everypoint.interfaces.viewer.videos import Video

logger = logging.getLogger(__name__)

SAME = 0.5  # px: a query this near to an annotated point belongs to that point's track


class RunResults:
    """The workflow's results for one video, which may have none."""

    def __init__(self, video: Video, meta: VideoMeta) -> None:
        self.video = video
        self.meta = meta

    @functools.cached_property
    def presets(self) -> dict[str, Path]:
        """The presets with results, and their tracks."""
        folder = self.video.results
        return {path.parent.name: path for path in sorted(folder.glob("tracks/*/tracks.npz"))} if folder else {}

    def tracks(self, preset: str) -> Tracks:
        """The tracks that the workflow has made with a preset."""
        if preset not in self.presets:
            raise InputError(f"{self.video.name} has no results of {preset}")
        return load_tracks(self.presets[preset])

    @functools.cached_property
    def truth(self) -> Tracks | None:
        """The annotated tracks; None without ground truth."""
        stored = self.video.results and self.video.results / "queries" / "annotations.npz"
        if stored and stored.is_file():
            data = atomic.load_npz(stored)
            points, occluded = data["points"], data["occluded"]
        elif self.video.entry:
            try:
                points, occluded = read_annotations(self.video.entry, self.meta)
            except InputError as error:  # tracks can be looked at without them
                logger.warning("%s is shown without its ground truth: %s", self.video.name, error)
                return None
        else:
            return None
        if not len(points):  # [N, T, 2], divided by the frame's size
            return None
        height, width = self.meta.original_size
        xy = (points.swapaxes(0, 1) * np.array([width, height])).astype(np.float32)
        return Tracks(
            xy=xy,
            visible=has_position(points, occluded).T,
            confidence=np.ones(xy.shape[:2], np.float32),
            queries=np.column_stack([np.zeros(len(points)), xy[0]]),
            query_ids=np.array([f"truth-{n}" for n in range(len(points))]),
            frame_size=self.meta.original_size,
            fps=self.meta.fps,
        )

    def annotated(self, queries: np.ndarray) -> list[int]:
        """The annotated track on which each query [N, 3] lies; -1 for none."""
        if self.truth is None:
            return [-1] * len(queries)
        t = queries[:, 0].astype(int)
        distance = np.linalg.norm(self.truth.xy[t] - queries[:, None, 1:], axis=-1)  # [N, M]
        distance[~self.truth.visible[t]] = np.inf
        return np.where(distance.min(axis=1) < SAME, distance.argmin(axis=1), -1).tolist()

    def score(self, preset: str) -> float | None:
        """The average Jaccard of a preset, 0..1; None without ground truth."""
        path = self.presets[preset].parents[2] / "evaluate" / preset / "metrics.json"
        modes = (atomic.read_json(path).get("modes") or {}) if path.is_file() else {}
        return next((scores.get("average_jaccard") for scores in modes.values()), None)


def tracked_points(video: Video, *, only_labelled: bool = False) -> list[Marked]:
    """The points that the workflow has tracked, with their roles; empty without results.

    ``only_labelled`` leaves out those of a grid and of the ground truth.
    """
    file = video.results and video.results / "queries" / "queries.npz"
    if not file or not file.is_file():
        return []
    data = atomic.load_npz(file)
    roles, points = roles_in(data), zip(points_of(*queries_in(data)), data["query_sets"], strict=True)
    return [one._replace(role=roles.get(one.id, Role())) for one, kind in points if kind == "csv" or not only_labelled]
