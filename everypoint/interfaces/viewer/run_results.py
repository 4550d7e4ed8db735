"""What a run has made of a video: the tracks and scores of its presets, and the ground truth."""

import contextlib
import functools
import logging
import zipfile
from collections.abc import Callable, Iterable, Iterator
from pathlib import Path
from typing import Any

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.points import NO_RANGE, Corrections, Role, queries_in, roles_in
from everypoint.base.artifacts.runs.fit_link import visible_path
from everypoint.base.artifacts.runs.stopped_fits import StoppedFit, latest_stopped
from everypoint.base.artifacts.stored_tracks import Tracks, load_tracks
from everypoint.base.artifacts.video import VideoMeta
from everypoint.base.track_arrays import has_position
from everypoint.data.marks.mark import Mark
from everypoint.data.marks.saving import marks_file
from everypoint.data.points.queries_csv import Place
from everypoint.data.video.paths import shown
from everypoint.data.video.sidecars import read_annotations
from everypoint.errors import ArtifactError, InputError
from everypoint.interfaces.viewer.deleted import is_missing
from everypoint.interfaces.viewer.document.items import Marked
from everypoint.interfaces.viewer.expected import expected_files
from everypoint.interfaces.viewer.snapshot import Snapshot
from everypoint.interfaces.viewer.stored_meta import TRACKS
from everypoint.interfaces.viewer.tools.supervision import SupervisionViews
from everypoint.interfaces.viewer.videos import Video
from everypoint.pipeline.clip.runs import META

logger = logging.getLogger(__name__)

SAME = 0.5  # px: a query this near to an annotated point belongs to that point's track
EFFECTS = {  # of losing a file, by its name
    "tracks.npz": "{preset} is not shown",
    "model.pt": "{tracker} tracks your clicks in the panel of {preset}",
    "pseudo_depth.npy": "only a model can show its depth",
    "metrics.json": "{preset} has no score",
    "queries.npz": "the run's tracks are not linked to your points",
    "annotations.npz": "the run's ground truth is not shown",
    "objects.json": "only objects whose marks are beside the video are shown",
}
OF_SHOWN_PRESETS = ("model.pt", "pseudo_depth.npy", "metrics.json")


class RunResults:
    """The workflow's results for one video, which may have none. ``track`` tracks points by the models they name."""

    def __init__(
        self, video: Video, meta: VideoMeta, snapshot: Snapshot, track: Callable[[list[Marked]], Tracks]
    ) -> None:
        self._track = track
        self.video = video
        self.meta = meta
        self._snapshot = snapshot
        self._unusable: set[Path] = set()  # files that are missing or damaged
        self.supervision = SupervisionViews(self._file(), meta)

    @functools.cached_property
    def presets(self) -> dict[str, Path]:
        """The presets with results that can be opened, and their tracks."""
        return self._archives(TRACKS)

    @functools.cached_property
    def models(self) -> dict[str, Path]:
        """The files of the motion models that can be opened, by preset."""
        return self._archives("optimize/[!.]*/model.pt")

    @functools.cached_property
    def unfinished(self) -> dict[str, StoppedFit]:
        """The fits that are running or were stopped, by preset. Their last checkpoints answer like models."""
        folders = sorted(self.video.results.glob("optimize/[!.]*/")) if self.video.results else []
        fits = {folder.name: latest_stopped(folder) for folder in folders if folder.name not in self.models}
        return {preset: fit for preset, fit in fits.items() if fit and preset not in self.presets}

    @property
    def panels(self) -> list[str]:
        """The presets that the page can show."""
        return [*self.presets, *self.unfinished]

    def _archives(self, pattern: str) -> dict[str, Path]:
        """The zip archives that match a pattern, by preset, without those that have lost their end."""
        paths = sorted(self.video.results.glob(pattern)) if self.video.results else []
        self._unusable.update(path for path in paths if not zipfile.is_zipfile(path))
        return {path.parent.name: path for path in paths if path not in self._unusable}

    @functools.cached_property
    def depths(self) -> dict[str, np.ndarray]:
        """The stored pseudo-depth uint8 [T, h, w] of the presets that have one."""
        found = {}
        for preset in self.presets:
            if (path := self._file("pseudo_depth", preset, "pseudo_depth.npy")).exists():
                with self._reading(path):
                    if len(depth := atomic.load_npy(path, mmap=True)) == self.meta.frames:
                        found[preset] = depth
        return found

    def problems(self) -> list[str]:
        """A sentence for each file that is missing or damaged, and for each unfinished fit."""
        if (results := self.video.results) is None:
            return []
        expected = expected_files(results) | {self._file("optimize", preset, "model.pt") for preset in self.depths}
        self._unusable.update(path for path in expected if not path.exists())
        for preset in self.presets:
            self.score(preset)
        _ = self.truth, self.models
        if (queries := self._file("queries", "queries.npz")).exists():
            with self._reading(queries):
                atomic.load_npz(queries)
        effects = {path: self._effect(path) for path in sorted(self._unusable)} | self._lost_objects()
        lost = [self._sentence(path, effect) for path, effect in effects.items() if effect]
        return lost + [_about_unfinished(preset, fit) for preset, fit in self.unfinished.items()]

    def _effect(self, path: Path) -> str:
        """What the page lacks without a file; empty if it concerns a preset that is not shown anyway."""
        preset = path.parent.name
        if path.name in OF_SHOWN_PRESETS and preset not in self.presets:
            return ""
        return EFFECTS[path.name].format(preset=preset, tracker=self.video.preset)

    def _lost_objects(self) -> dict[Path, str]:
        """The effect of each unusable file of masks, if these cannot be computed again."""
        rows = _objects_of(self.video).get("objects", ()) if stored_objects(self.video) else ()
        files = {self._file("objects", "stored", row["file"]): row["name"] for row in rows}
        return {path: f"the object {name} is not shown" for path, name in files.items() if not zipfile.is_zipfile(path)}

    def _sentence(self, path: Path, effect: str) -> str:
        name = shown(path.relative_to(self._file()).as_posix())
        return f"{name} is {'damaged' if path.exists() else 'missing'}, so {shown(effect)}."

    def _file(self, *parts: str) -> Path:
        return Path(self.video.results or "", *parts)

    @contextlib.contextmanager
    def _reading(self, path: Path) -> Iterator[None]:
        """Note a file that cannot be read as a problem, instead of failing."""
        try:
            yield
        except ArtifactError:
            self._unusable.add(path)

    def check_frames(self) -> None:
        """Raise :class:`OutdatedError` if a run has replaced the frames."""
        self._snapshot.check(self._file(META))

    def model(self, preset: str) -> Path:
        """The file of a preset's motion model; raises :class:`InputError` if there is none, or another by now."""
        if preset in self.unfinished:
            return visible_path(self.unfinished[preset].folder)
        if preset not in self.models:
            raise InputError(f"{self.video.name} has no model of {preset}", cure="click the point again")
        self._snapshot.check(self.models[preset])
        return self.models[preset]

    def tracks(self, preset: str) -> Tracks:
        """The tracks that the workflow has made with a preset. An unfinished fit tracks the labelled points now."""
        if preset in self.unfinished:
            marked = [point._replace(model=preset) for point in tracked_points(self.video, only_labelled=True)]
            return self._track(marked) if marked else _no_tracks(self.meta)
        if preset not in self.presets:
            raise InputError(f"{self.video.name} has no results of {preset}")
        self._snapshot.check(self.presets[preset])
        return load_tracks(self.presets[preset])

    @functools.cached_property
    def truth(self) -> Tracks | None:
        """The annotated tracks; None without ground truth."""
        stored = self.video.results and self.video.results / "queries" / "annotations.npz"
        if stored and stored.is_file():
            points = occluded = np.zeros(0)
            with self._reading(stored):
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
            with self._reading(path):
                modes = atomic.read_json(path).get("modes") or {}
                return next((scores.get("average_jaccard") for scores in modes.values()), None)
        return None


def _about_unfinished(preset: str, fit: StoppedFit) -> str:
    return (
        f"The fit of {shown(preset)} is unfinished, at {fit.progress}. Its last checkpoint tracks your points. "
        f"Its curve and any snapshots are in {shown(visible_path(fit.folder))}."
    )


def _no_tracks(meta: VideoMeta) -> Tracks:
    shape = meta.frames, 0
    arrays = np.zeros((*shape, 2), np.float32), np.zeros(shape, bool), np.zeros(shape, np.float32)
    return Tracks(*arrays, np.zeros((0, 3)), np.zeros(0, str), meta.original_size, meta.fps)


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


def points_of(queries: np.ndarray, ids: Iterable[str], corrections: Corrections) -> list[Marked]:
    """Queries [N, 3] with their corrections, as points."""
    found = [Marked(str(name), [Place(int(t), x, y)]) for name, (t, x, y) in zip(ids, queries.tolist(), strict=True)]
    parts = *corrections[:3], corrections.ranges()
    for column, (t, x, y), visible, until in zip(*(part.tolist() for part in parts), strict=True):
        found[column].places.append(Place(int(t), x, y, visible, None if until == NO_RANGE else until))
    return found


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
