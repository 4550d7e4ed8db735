"""Tracks as training labels in a project of DeepLabCut: images and ``CollectedData_SCORER`` in ``labeled-data``."""

import csv
import io
import math
import re
import shutil
from pathlib import Path
from typing import Any

import cv2
import numpy as np

from everypoint import geometry
from everypoint.applications.exports.footage import footage
from everypoint.applications.exports.labelled_images import Row, folder_for
from everypoint.applications.exports.poses import pandas, save_hdf
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.stored_tracks import DOUBTFUL, Tracks
from everypoint.base.artifacts.users_files import writing
from everypoint.config.reading.text import decoded
from everypoint.config.reading.yaml_file import read_yaml
from everypoint.data.video.decoding.pixels import Margins
from everypoint.errors import InputError, nearest, require

PLACEHOLDER = re.compile(r"bodypart\d|objectA|individual\d")  # the names in a new project
FOLDER = "labeled-data"


class Project:
    """The ``config.yaml`` of a project, given by itself or by its folder."""

    def __init__(self, path: Path) -> None:
        self.file = path if path.is_file() else path / "config.yaml"
        self.config = read_yaml(self.file) if self.file.is_file() else {}
        self.scorer = str(self.config.get("scorer") or "")
        if not re.fullmatch(r"[^/\\\0]+", self.scorer):
            why = "it has no config.yaml that names a scorer"
            raise InputError(f"{path} is not a DeepLabCut project", why, "create the project there first")
        self.several = bool(self.config.get("multianimalproject"))
        self._parts = "multianimalbodyparts" if self.several else "bodyparts"
        self._changes: dict[str, Any] = {}

    def _names(self, key: str) -> list[str]:
        return [str(name) for name in (self.config | self._changes).get(key) or ()]

    @property
    def keypoints(self) -> list[tuple[str, ...]]:
        """Each body part, in a project of several animals behind its individual."""
        if not self.several:
            return [(part,) for part in self._names(self._parts)]
        each = [(animal, part) for animal in self._names("individuals") for part in self._names(self._parts)]
        return [*each, *(("single", part) for part in self._names("uniquebodyparts"))]

    def keypoints_of(self, tracks: Tracks) -> list[tuple[str, ...]]:
        """Which of them each track is. A project without labels and names of its own takes those of the tracks."""
        ours = dict(zip(tracks.query_ids.tolist(), tracks.body_parts, strict=True))
        if not any(self.file.parent.glob(f"{FOLDER}/*/CollectedData*")):
            parts = {name: part for name, (group, part) in ours.items() if group or not self.several}
            if all(map(PLACEHOLDER.fullmatch, self._names(self._parts))):
                lines = tracks.query_ids[tracks.lines].tolist()
                bones = dict.fromkeys((parts[a], parts[b]) for a, b in lines if a in parts and b in parts)
                self._changes |= {self._parts: list(dict.fromkeys(parts.values())), "skeleton": list(map(list, bones))}
            if self.several and all(map(PLACEHOLDER.fullmatch, self._names("individuals"))):
                self._changes["individuals"] = list(dict.fromkeys(group for group, _ in ours.values() if group))
        found: list[tuple[str, ...]] = [
            (group or "single", part) if self.several else (part,) for group, part in ours.values()
        ]
        if len(set(found)) < len(found):
            raise InputError(f"{self.file} is a project of one animal", "the tracks have several", "export one group")
        for unknown in sorted(set(found).difference(self.keypoints)):
            name = "/".join(unknown)
            cure = (
                nearest(name, map("/".join, self.keypoints))
                if self.keypoints
                else "put each animal's points in a group"
            )
            raise InputError(f"{self.file} has no body part {name!r}", cure=cure)
        return found

    @property
    def videos(self) -> list[Path]:
        """The videos that it lists, each also in its folder ``videos``, where they are after a project has moved."""
        listed = [self.file.parent / name.replace("\\", "/") for name in self._names("video_sets")]
        return [*listed, *(self.file.parent / "videos" / video.name for video in listed)]

    def with_video(self, video: Path, size: tuple[int, int], crop: Margins) -> str | None:
        """The file's text with these names and with the video, whose labels are unused otherwise; None: no change."""
        if video.stem not in {listed.stem for listed in self.videos}:
            added = {
                str(video.absolute()): {"crop": f"{crop.left}, {crop.left + size[1]}, {crop.top}, {crop.top + size[0]}"}
            }
            self._changes["video_sets"] = (self.config.get("video_sets") or {}) | added
        if not self._changes:
            return None
        editor, text = require("ruamel.yaml", "a project of DeepLabCut").YAML(), io.StringIO()  # keeps comments
        editor.width = 4096
        config = editor.load(decoded(self.file.read_bytes(), str(self.file), InputError).text)
        config.update(self._changes)
        editor.dump(config, text)
        return text.getvalue()


def save_labels(path: Path, tracks: Tracks, video: Path, count: int | None = None) -> int:
    """Label frames of a video in a project, and return in how many the labels are new.

    These are the frames that DeepLabCut has extracted, and others with poses as different as possible, up to ``count``
    or the project's ``numframes2pick`` per call. Hidden and doubtful points get no label. Our earlier labels are
    updated; those that a person has made or changed stay.
    """
    project = Project(path)
    pandas()  # fails before anything is written if it is missing
    keypoints = [(project.scorer, *keypoint) for keypoint in project.keypoints_of(tracks)]
    sure = tracks.seen & (tracks.confidence >= DOUBTFUL)
    with footage(video, tracks) as frames:
        folder = folder_for(project.file.parent / FOLDER, video, frames, project.videos)
        copy = project.file.parent / "videos" / f"{folder.path.name}{video.suffix}"  # DeepLabCut goes by its name
        listed = video if folder.path.name == video.stem else copy
        config = project.with_video(listed, tracks.frame_size, Margins(*frames.meta.crop))
        file = folder.path / f"CollectedData_{project.scorer}.h5"
        header_rows = 4 if project.several else 3  # a project of several animals has a row of individuals
        before, numbers = _labelled(file, header_rows), tracks.source_frames.tolist()
        names, extracted = _image_names(folder.images, numbers), np.isin(numbers, list(folder.images))
        is_ours = np.array([name in folder.written and name in before for name in names])  # from an earlier export
        is_free = sure.any(axis=1) & [not before.get(name) and name not in folder.written for name in names]
        is_free &= ~np.isin(numbers, list(folder.others))  # their extracted images are cropped, or show something else
        chosen = _varied(tracks, sure, is_free, extracted, count or int(project.config.get("numframes2pick") or 20))
        rows = dict(before)
        for t in sorted({*chosen, *np.flatnonzero(is_ours).tolist()}):
            xy = geometry.raster_to_index(tracks.xy[t]) + np.array(folder.corners.get(numbers[t], 0), np.float32)
            places = zip(keypoints, xy.tolist(), sure[t], strict=True)
            new = {part: {(*part, "x"): x, (*part, "y"): y} if seen else {} for part, (x, y), seen in places}
            rows[names[t]] = folder.replace(names[t], before.get(names[t], {}), new)
        if rows == before:
            why = "all frames have labels or show no point with high confidence"
            raise InputError(f"there is nothing to label in {folder.path}", why)
        for t in (t for t in chosen if not extracted[t]):
            atomic.write_bytes(folder.path / names[t], cv2.imencode(".png", frames[t][..., ::-1])[1].tobytes())
    if listed == copy and video.is_file() and not copy.exists():
        with atomic.atomic_path(copy) as temporary:
            shutil.copyfile(video, temporary)
    _save_table(file, rows, project)
    folder.save()
    if config:
        atomic.write_text(project.file, config)
    return sum(row != before.get(name) for name, row in rows.items())


def _image_names(images: dict[int, Path], numbers: list[int]) -> list[str]:
    """The image of each frame; new ones get as many digits as those that are there."""
    digits = min((len(image.stem) - 3 for image in images.values()), default=len(str(numbers[-1])))
    return [images[number].name if number in images else f"img{number:0{digits}d}.png" for number in numbers]


def _save_table(file: Path, rows: dict[str, Row], project: Project) -> None:
    pd, levels = pandas(), ["scorer", *["individuals"] * project.several, "bodyparts", "coords"]
    columns = [(project.scorer, *keypoint, axis) for keypoint in project.keypoints for axis in "xy"]
    columns = list(dict.fromkeys([*columns, *(column for row in rows.values() for column in row)]))
    table = pd.DataFrame(
        [[row.get(column, math.nan) for column in columns] for row in rows.values()],
        pd.MultiIndex.from_tuples([(FOLDER, file.parent.name, name) for name in rows]),
        pd.MultiIndex.from_tuples(columns, names=levels),
    ).sort_index()
    with writing(file, overwrite=True):  # the rows include the user's labels
        save_hdf(file, table)
    atomic.write_with(file.with_suffix(".csv"), lambda out: table.to_csv(out, lineterminator="\n"))


def _labelled(file: Path, levels: int) -> dict[str, Row]:
    """The labels so far by image and column. They are read from the CSV twin, because pandas unpickles HDF5 files."""
    twin = file.with_suffix(".csv")
    if not file.exists() and not twin.exists():
        return {}
    try:
        lines = list(filter(None, csv.reader(io.StringIO(decoded(twin.read_bytes(), str(twin), InputError).text))))
        columns, first = list(zip(*lines[:levels], strict=True)), lines[levels - 1].index("x")
        return {
            re.split(r"[/\\]", cells[first - 1])[-1]: {
                column: float(cell) for column, cell in zip(columns[first:], cells[first:], strict=True) if cell
            }
            for cells in lines[levels:]
        }
    except (OSError, ValueError, IndexError, csv.Error) as error:
        why = f"{twin.name} is missing or not as DeepLabCut writes it"
        raise InputError(f"labels cannot be added to {file}", why, "save the labels in DeepLabCut again") from error


def _varied(tracks: Tracks, sure: np.ndarray, free: np.ndarray, extracted: np.ndarray, count: int) -> list[int]:
    """The extracted frames among the free ones, then always the pose that is least like those so far.

    Frames with doubtful points come last: a network would learn that these are hidden.
    """
    poses, doubts = np.nan_to_num(tracks.xy).reshape(len(sure), -1), (tracks.seen & ~sure).sum(axis=1)
    left, apart, chosen = free.copy(), np.full(len(sure), np.inf), list[int]()
    for t in np.flatnonzero(extracted):
        apart = np.minimum(apart, np.linalg.norm(poses - poses[t], axis=1))
    while (left & extracted).any() or (left.any() and len(chosen) < count):
        t = np.lexsort((apart, -doubts, extracted, left))[-1]
        left[t], apart = False, np.minimum(apart, np.linalg.norm(poses - poses[t], axis=1))
        chosen.append(int(t))
    return sorted(chosen)
