"""What a run has made of a video: the tracks and scores of its presets, and the ground truth."""

import contextlib
import functools
import logging
import zipfile
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.points import Role, queries_in, roles_in
from everypoint.base.artifacts.stored_tracks import Tracks, load_tracks
from everypoint.base.artifacts.video import VideoMeta
from everypoint.base.track_arrays import has_position
from everypoint.data.marks.mark import Mark
from everypoint.data.marks.saving import marks_file
from everypoint.data.video.paths import shown
from everypoint.data.video.sidecars import read_annotations
from everypoint.errors import ArtifactError, InputError
from everypoint.interfaces.viewer.deleted import is_missing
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
        self._problems: dict[Path, str] = {}

    @functools.cached_property
    def presets(self) -> dict[str, Path]:
        """The presets with results that can be opened, and their tracks."""
        folder, found = self.video.results, {}
        for path in (inner / "tracks.npz" for inner in sorted(folder.glob("tracks/[!.]*/"))) if folder else ():
            if zipfile.is_zipfile(path):
                found[path.parent.name] = path
            elif path.exists() or path.with_suffix(".csv").exists():  # otherwise it has not finished yet
                self._note(path, f"{path.parent.name} is not shown")
        return found

    @functools.cached_property
    def depths(self) -> dict[str, np.ndarray]:
        """The stored pseudo-depth uint8 [T, h, w] of the presets that have one."""
        found = {}
        for preset in self.presets:
            if (path := self._file("pseudo_depth", preset, "pseudo_depth.npy")).exists():
                with self._reading(path, "only a model can show its depth"):
                    if len(depth := atomic.load_npy(path, mmap=True)) == self.meta.frames:
                        found[preset] = depth
        return found

    def problems(self) -> list[str]:
        """A sentence for each file that is missing or damaged."""
        for preset in self.presets:
            self.score(preset)
            model = self._file("optimize", preset, "model.pt")
            if not model.exists() and (preset in self.depths or model.with_name("train.jsonl").exists()):
                self._note(model, f"{self.video.preset} tracks your clicks in the panel of {preset}")
        _ = self.truth, self.depths
        if self.video.results and (queries := self._file("queries", "queries.npz")).exists():
            with self._reading(queries, "the run's tracks are not linked to your points"):
                atomic.load_npz(queries)
        return list(self._problems.values())

    def _file(self, *parts: str) -> Path:
        return Path(self.video.results or "", *parts)

    def _note(self, path: Path, effect: str) -> None:
        name = shown(path.relative_to(self._file()).as_posix())
        self._problems[path] = f"{name} is {'damaged' if path.exists() else 'missing'}, so {shown(effect)}."

    @contextlib.contextmanager
    def _reading(self, path: Path, effect: str) -> Iterator[None]:
        """Note a file that cannot be read as a problem, instead of failing."""
        try:
            yield
        except ArtifactError:
            self._note(path, effect)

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
            points = occluded = np.zeros(0)
            with self._reading(stored, "there is no ground truth"):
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
        if (path := self._file("evaluate", preset, "metrics.json")).is_file():
            with self._reading(path, f"{preset} has no score"):
                modes = atomic.read_json(path).get("modes") or {}
                return next((scores.get("average_jaccard") for scores in modes.values()), None)
        return None


def tracked_points(video: Video, *, only_labelled: bool = False) -> list[Marked]:
    """The points that the workflow has tracked, with their roles; empty without results.

    ``only_labelled`` leaves out those of a grid and of the ground truth.
    """
    file = video.results and video.results / "queries" / "queries.npz"
    if not file or not file.is_file():
        return []
    try:
        data = atomic.load_npz(file)
    except ArtifactError:  # which :meth:`RunResults.problems` names
        return []
    roles, points = roles_in(data), zip(points_of(*queries_in(data)), data["query_sets"], strict=True)
    return [one._replace(role=roles.get(one.id, Role())) for one, kind in points if kind == "csv" or not only_labelled]


def segmented_marks(video: Video) -> list[Mark]:
    """The marks of the run's objects; empty if it has recorded none."""
    return [Mark(**fields) for fields in _objects_of(video).get("marks", ())]


def stored_objects(video: Video) -> Path | None:
    """The run's list of objects, if they can only be shown as they are: their marks or drawn masks are not at hand."""
    listing = video.results / "objects" / "objects.json" if video.results else None
    if listing is None or not listing.is_file():
        return None
    if (entry := video.own_entry) is None:
        return listing
    if entry.kind == "tapvid" or entry.drawn_objects or not is_missing(marks_file(entry)):
        return None
    recorded = _objects_of(video)
    marked = {mark["object"] for mark in recorded.get("marks", ())}
    return listing if any(row["name"] not in marked for row in recorded.get("objects", ())) else None


def _objects_of(video: Video) -> dict[str, Any]:
    with contextlib.suppress(ArtifactError):  # there is none, or the Object tool reports it
        return dict(atomic.read_json(video.results / "objects" / "objects.json")) if video.results else {}
    return {}
