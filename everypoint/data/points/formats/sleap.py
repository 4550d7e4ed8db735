"""SLEAP's files, which sleap-io reads. Frames count from 0; the first pixel's centre is (0, 0)."""

import contextlib
import functools
import importlib.util
import logging
import math
import re
from collections import Counter
from collections.abc import Iterable, Iterator, Sequence
from pathlib import Path, PureWindowsPath
from typing import Any, NamedTuple

import numpy as np

from everypoint.data.points.images import LabelledImage, check_images
from everypoint.data.points.labels import Cells, Collected, Labels, Source
from everypoint.data.points.ownership import own_rows, own_video
from everypoint.data.points.visibility import Status
from everypoint.data.video.paths import VIDEO_SUFFIXES, bytes_of, is_image_name, shown
from everypoint.data.video.sources.beside import SLEAP
from everypoint.data.video.timing.photos import photos_in
from everypoint.errors import InputError, require

MOST_POINTS = 5_000_000  # as many as the largest table has rows; the bytes of embedded images do not count
NAMES = {"t": ["frameidx"]}
LAYOUTS = {"frames": re.compile(r"inst\d+\..+\.x"), "instances": re.compile(r".+\.x"), "points": re.compile("node")}

log = logging.getLogger(__name__)


class Instance(NamedTuple):
    """One animal in one frame."""

    t: int
    track: str  # empty if it has none
    predicted: bool
    stored: Any  # the instance of sleap-io


def read_slp(source: Source) -> Labels | None:
    """Read the labels of the video with sleap-io."""
    if source.path.suffix.lower() != SLEAP:
        return None
    with _opened(source.path) as project:
        frames = _frames_in(project, source)
        corner = _corner(source, project, frames[0][1].video if frames else None)
        check_images(source, _embedded_images(frames, source.path, corner))
        return _labels(source, project, frames, corner)


def _corner(source: Source, project: Any, video: Any = None) -> tuple[int, int]:
    """The corner of SLEAP's frames in ours. They lack the container's crop, unless they have its size.

    Exports of ours that state no size count from the crop's corner.
    """
    is_ours = any(skeleton.name == "everypoint" for skeleton in project.skeletons)
    size = () if video is None else _size_of(video)
    is_cropped = size == source.meta.original_size if size else is_ours
    return (0, 0) if is_cropped else (-source.crop.left, -source.crop.top)


def _size_of(video: Any) -> tuple[int, ...]:
    """The size (H, W) that a project states for a video; empty if it states none."""
    return tuple((video.backend_metadata.get("shape") or ())[1:3])


def _embedded_images(
    frames: Iterable[tuple[int, Any]], package: Path, corner: tuple[int, int]
) -> dict[int, LabelledImage]:
    """The images that a package has of the frames with a person's labels. No other file is opened."""
    own = [(t, of) for t, of in frames if of.user_instances and of.video.filename == str(package.absolute())]
    for video in {frame.video for _, frame in own}:
        video.open()
    return {t: (f"number {t}", functools.partial(of.video.__getitem__, int(of.frame_idx)), *corner) for t, of in own}


def videos_named_in(path: Path) -> list[Path]:
    """The existing video files of an ``.slp``: beside it under its name or theirs, or at their stored paths."""
    stem = re.sub(r"(\.v\d+)?(\.queries|\.predictions|\.pkg)*\.slp$", "", path.name, flags=re.IGNORECASE)
    beside = [file for file in sorted(path.parent.iterdir()) if stem in (file.stem, file.name)]
    if videos := [file for file in beside if file.suffix.lower() in VIDEO_SUFFIXES]:
        return videos
    with _opened(path) as project:
        written = [_file_of(video) for video in project.videos]
    for name in written:  # a path on a server is not tried, since Windows would log in there
        places = [path.parent / name.name, *([] if name.drive.startswith("\\") else [path.parent / name.as_posix()])]
        videos += [file for file in places if file.is_file()][:1]
    return videos


@contextlib.contextmanager
def _opened(path: Path) -> Iterator[Any]:
    """Open an ``.slp`` project without its videos, or an ``.h5`` file. Read errors become :class:`InputError`."""
    name = shown(path.name)
    bytes_of(path, 1)
    sleap_io, h5py = require("sleap_io", name) if path.suffix.lower() == SLEAP else None, require("h5py", name)
    try:
        with h5py.File(path, "r") as file:
            sizes = [len(file.get(part, ())) for part in ("points", "pred_points", "instances", "frames")]
            if max(*sizes, getattr(file.get("tracks"), "size", 0) / 2) > MOST_POINTS:
                why = f"it may have up to {MOST_POINTS:,} points"
                raise InputError(f"{name} is too large", why, "delete its predictions in SLEAP")
            yield sleap_io.load_slp(str(path.absolute()), open_videos=False, lazy=True) if sleap_io else file
    except (OSError, LookupError, ValueError, TypeError) as error:
        why = f"it is damaged or not a SLEAP file ({shown(error)[:120]})"
        raise InputError(f"{name} cannot be read", why, "save it in SLEAP again") from error


def _file_of(video: Any) -> PureWindowsPath:
    """The path of a project's video, on whichever system it was written. A package has images from another file."""
    name = (video.original_video or video).filename
    return PureWindowsPath(name[0]).parent if isinstance(name, list) else PureWindowsPath(name)


def _own(source: Source, paths: Sequence[str]) -> str:
    """Choose our video among ``paths``. If the file is named after our video, a single other name is accepted."""
    named = source.path.name.casefold().startswith(f"{source.video.stem.casefold()}.")
    return own_video(source, paths, renamed=named)


class OwnVideo:
    """Finds our video in a project, and numbers its frames. A project may have it as several lists of images.

    Raises :class:`InputError` if no video or several fit, or if the size differs.
    """

    def __init__(self, project: Any, source: Source) -> None:
        files = photos_in(entry.path, entry.clock).files if (entry := source.entry) and entry.kind == "images" else []
        self._source, self._frame_of_image = source, {file.stem: t for t, file in enumerate(files)}
        self._images: dict[int, list[str]] = {}  # by the id of each video that consists of images
        self._paths: dict[int, list[str]] = {}  # by the id of each video: its file, or the folder of each image
        for video in project.videos:
            name = (video.original_video or video).filename
            if isinstance(name, list) or (files and is_image_name(PureWindowsPath(name).name)):
                self._images[id(video)] = name if isinstance(name, list) else [name]
            folders = [PureWindowsPath(image).parent for image in self._images.get(id(video), ())]
            self._paths[id(video)] = [path.as_posix() for path in folders or [_file_of(video)]]
        self._path = _own(source, [path for paths in self._paths.values() for path in paths])
        self._check([video for video in project.videos if self._path in self._paths[id(video)]])

    def _check(self, videos: Sequence[Any]) -> None:
        source = self._source
        if sum(id(video) not in self._images for video in videos) > 1:
            raise InputError(f"{source.name} cannot be used", f"several of its videos are called {shown(self._path)}")
        size, ours = _size_of(videos[0]), source.meta.original_size
        if size and size not in (ours, source.crop.around(ours)):
            why = f"its video has {size[1]}x{size[0]} pixels"
            raise InputError(f"{source.name} does not fit {source.meta.name}", why)

    def numbered(self, frames: Sequence[Any]) -> Iterator[tuple[int, Any]]:
        """Those of a project's frames that belong to our video, each with its number there."""
        source = self._source
        for frame in frames:
            t, key = int(frame.frame_idx), id(frame.video)
            if self._paths[key][t if key in self._images else 0] == self._path:
                image = PureWindowsPath(self._images[key][t]) if key in self._images and source.entry else None
                if image and image.stem not in self._frame_of_image:
                    why = f"it has labels of the image {shown(image.name)}, which is not a frame of this video"
                    raise InputError(f"{source.name} does not fit {source.meta.name}", why)
                yield self._frame_of_image[image.stem] if image else t, frame


def _frames_in(project: Any, source: Source) -> list[tuple[int, Any]]:
    """The numbered frames of our video. Those with only predictions can be millions, so they are read only if needed.

    They are needed on request, if nobody has labelled the video, or to start an animal that nobody has labelled.
    """
    video = OwnVideo(project, source)
    manual = [(t, frame) for t, frame in video.numbered(project.user_labeled_frames) if frame.user_instances]
    labelled_tracks = {one.track for _, frame in manual for one in frame.user_instances}
    has_unlabelled_animal = None not in labelled_tracks and len(project.tracks) > len(labelled_tracks)
    if source.predictions or not manual or has_unlabelled_animal:
        return list(video.numbered(project.labeled_frames))
    return manual


def read_h5(source: Source) -> Labels | None:
    """Read an analysis file."""
    if (path := source.path).suffix.lower() != ".h5":
        return None
    if "analysis" not in path.name and (path.with_suffix(".csv").exists() or not importlib.util.find_spec("h5py")):
        return None  # probably DeepLabCut's
    with _opened(path) as file:
        if "node_names" not in file:
            return None
        _own(source, [file["video_path"].asstr()[()] if "video_path" in file else ""])
        sleap_io = require("sleap_io", source.name)
        return _labels(source, sleap_io.load_analysis_h5(str(path), video=sleap_io.Video("", open_backend=False)))


def read_csv(source: Source) -> Labels | None:
    """Read a table with a row per point, instance or frame. We decode its cells, since spreadsheets change them."""
    if (table := source.sheet.find(NAMES, "t")) is None:
        return None
    names = [re.sub(r"(?i)^inst\d+\.|[^.]*$", lambda part: part[0].lower(), cell.strip()) for cell in table.header]
    layout = next((key for key, column in LAYOUTS.items() if any(map(column.fullmatch, names))), None)
    if layout is None:
        return None
    rows = list(own_rows(source, table).rows())
    with Cells(table) as cells:
        columns: dict[str, Any] = {"frame_idx": [cells.frame(row[table.columns["t"]], line) for line, row in rows]}
        for k, name in enumerate(names):
            if (kind := name.rpartition(".")[2]) in ("track", "node"):
                columns[name] = [row[k].strip() or None for _, row in rows]
                if kind == "node" and None in columns[name]:
                    raise table.wrong(rows[columns[name].index(None)][0], "it names no node")
            elif kind in ("x", "y", "score"):
                values = np.array([cells.number(row[k], line) for line, row in rows])
                # sleap-io would replace the missing score of a person's label by 1.
                columns[name] = np.nan_to_num(values, nan=math.inf) if kind == "score" else values
                columns.setdefault(name.removesuffix(kind) + "score", math.inf)
    score = columns.pop("instance.score", columns.get("score", math.inf))
    columns["instance_score" if layout == "points" else "score"] = score
    sleap_io, codecs, pandas = (require(name, source.name) for name in ("sleap_io", "sleap_io.codecs", "pandas"))
    try:
        video = sleap_io.Video("", open_backend=False)
        project = codecs.from_dataframe(pandas.DataFrame(columns), video=video, format=layout)
    except (LookupError, ValueError) as error:
        raise InputError(f"{source.name} cannot be read as a table of SLEAP", shown(error)[:120]) from error
    return _labels(source, project)


def _labels(
    source: Source,
    project: Any,
    frames: Iterable[tuple[int, Any]] | None = None,
    corner: tuple[int, int] | None = None,
) -> Labels:
    """The labels in some frames of a project, by default in all. Each of SLEAP's tracks is an individual."""
    frames = ((int(frame.frame_idx), frame) for frame in project.labeled_frames) if frames is None else frames
    instances = [
        Instance(t, str(one.track.name) if one.track else "", _is_predicted(one), one)
        for t, frame in frames
        for one in frame.instances
        if one.n_visible
    ]
    found, (left, top) = Collected(source), corner or _corner(source, project)
    for t, track, predicted, one in sorted(_identified(instances, source.name), key=lambda one: one.track):
        points = one.points
        scores = points["score"] if predicted and points["score"].any() else np.ones(len(points))
        for node, (x, y), visible, score in zip(
            one.skeleton.node_names, points["xy"].tolist(), points["visible"], scores.tolist(), strict=True
        ):
            if visible or (math.isfinite(x) and not predicted):
                status = Status.PREDICTED if predicted else Status.VISIBLE if visible else Status.OCCLUDED
                found.add(found.point(track, node), t, x + left, y + top, status, score)
    return found.labels(bone for skeleton in project.skeletons for bone in skeleton.edge_names)


def _is_predicted(instance: Any) -> bool:
    """Whether an instance has scores. From exported files, sleap-io reads a person's labels as predictions too."""
    if not hasattr(instance, "score"):
        return False
    scores = instance.points["score"][instance.points["visible"]]
    return bool(0 < instance.score < math.inf or np.isfinite(scores).any())


def _are_several(instances: list[Instance]) -> bool:
    """Whether these are of several animals. One animal may have a track in only some frames."""
    has_crowded_frame = len({(one.t, one.predicted) for one in instances}) < len(instances)
    return has_crowded_frame or len({one.track for one in instances} - {""}) > 1


def _identified(instances: list[Instance], file: str) -> list[Instance]:
    """Of several animals, keep the instances that have a track. If none has, name those of the fullest frame."""
    placed = [one for one in instances if not one.predicted]
    usable = placed if placed and not any(one.track for one in placed) and _are_several(instances) else instances
    if not _are_several(usable):
        name = max((one.track for one in usable), default="")
        known = [one._replace(track=name) for one in usable]
    elif not (known := [one for one in usable if one.track]):
        ((t, _),) = Counter(one.t for one in usable).most_common(1)
        known = [one._replace(track=f"animal-{n}") for n, one in enumerate((of for of in usable if of.t == t), 1)]
    if left := len(instances) - len(known):
        why = f"{left} of {len(instances)} instances are left out, because labels or predictions have no track"
        log.warning("%s: %s; assign tracks in SLEAP to use them", file, why)
    return known
