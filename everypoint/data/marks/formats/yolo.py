"""YOLO: one text file per frame. A row has a class, then a centre and a size or a polygon, all from 0 to 1.

Ultralytics appends the confidence and the track's id if it has them, and numbers the frames of a video from 1.
"""

import logging
import re
from collections.abc import Iterable, Sequence
from dataclasses import replace
from pathlib import Path

import numpy as np

from everypoint.data.marks.formats.numeric import rows_in
from everypoint.data.marks.mark import are_dense
from everypoint.data.marks.source import MAX_NORMALISED, Detection, MarkSource, boxed, name_in, outlined
from everypoint.data.points.table import Sheet
from everypoint.data.video.paths import bytes_of, shown
from everypoint.errors import InputError

CLASS_LISTS = ("classes.txt", "obj.names")
HUMAN_POSE = 4 + 17 * 3  # numbers of a box with COCO's keypoints
MIN_KEYPOINT_SCORE = 0.5  # below which Ultralytics may write a keypoint as 0, 0
MAX_KEYPOINT_OFFSET = 0.75  # from the centre of its box, in widths and heights
MAX_STRAY_SHARE = 0.1  # of the keypoints, which may lie further away
SAMPLED_ROWS = 100  # that tell polygons from poses
_OF_A_VIDEO = re.compile(r"(.+)_([1-9][0-9]{0,8})")

log = logging.getLogger(__name__)


def fits(rows: Iterable[list[float]]) -> bool:
    """Whether rows of numbers start as YOLO's do."""
    return all(row[0] % 1 == 0 and max(map(abs, row[1:5])) <= MAX_NORMALISED for row in rows)


def read(source: MarkSource, files: Sequence[Path]) -> list[Detection]:
    """Read the files of some frames."""
    lists = [
        path for name in CLASS_LISTS if (path := files[0].with_name(name)).is_file() and bytes_of(path, 99).strip()
    ]
    classes = dict(enumerate(Sheet(lists[0]).lines())) if lists else {}
    rows = []
    for t, file in sorted(zip(_frames(source, files), files, strict=True)):
        own = rows_in(replace(source, path=file)).values() if bytes_of(file, 99).strip() else None
        if own is not None and not (own and fits(own)):
            why = "a row of YOLO has the number of a class, and then positions from 0 to 1"
            raise InputError(f"{shown(file.name)} cannot be read", why)
        rows += [(t, row) for row in own or ()]
        source.check_count(len(rows))
    numbers = [row for _, row in rows]
    posed = _are_labelled_poses(numbers) or _are_predicted_persons(numbers, source.name)
    if posed:
        log.warning("%s: its boxes are read, without their keypoints", source.name)
    lasts = {row[-1] for _, row in rows if len(row) > 5}
    tracked = lasts == {1} or max(lasts, default=0) >= 2  # else a 1 is a position or a confidence
    may_be_corners = lasts == {1} and not posed and all(len(row) > 7 and len(row) % 2 for _, row in rows)
    if may_be_corners and not are_dense([t for t, _ in rows]):  # a tracker writes every frame
        why = "the last two numbers of its rows may be a corner on the lower edge, or a confidence and the id 1"
        raise InputError(f"{source.name} is ambiguous", why, "write an id after each polygon, and no confidence")
    found = []
    for t, (number, *values) in rows:
        least = (HUMAN_POSE if 0 <= len(values) - HUMAN_POSE <= 2 else len(values)) if posed else 4
        name = name_in(values.pop()) if tracked and values[least:] and values[-1] >= 1 else ""
        score = values.pop() if (len(values) - least) % 2 else 1.0
        if posed or len(values) == 4:
            mark = boxed(name, t, (values[:2] + np.outer((-0.5, 0.5), values[2:4])) * source.size)
        else:
            mark = outlined(name, t, [values], source.size)
        found.append(Detection(mark, name_in(classes.get(int(number), "")) or name_in(number), score))
    return found


def _are_labelled_poses(rows: Sequence[list[float]]) -> bool:
    """Whether each row has a class, a box, and keypoints of x, y and a visibility of 0, 1 or 2."""
    keypoints = [row[5:] for row in rows]
    if not all(of and len(of) % 3 == 0 and set(of[2::3]) <= {0, 1, 2} for of in keypoints):
        return False
    if any(len(of) > 2 * 3 for of in keypoints):
        return True
    # One or two keypoints may also be the last corners of a polygon, with its id.
    is_table = len(set(map(len, rows))) == 1
    return is_table and any(of[2] == 2 for of in keypoints) and _lie_in_their_boxes(np.array(rows)[:, 1:])


def _are_predicted_persons(rows: Sequence[list[float]], name: str) -> bool:
    """Whether a person's 17 keypoints with their scores follow each box.

    A polygon of 27 or 28 corners is as long as a person's row. Raises :class:`InputError` if rows fit neither reading.
    """
    if not rows or not all(0 < len(row) - HUMAN_POSE <= 3 for row in rows):
        return False
    values = np.array([row[1 : HUMAN_POSE + 1] for row in rows])
    sample = values[:: max(1, len(rows) // SAMPLED_ROWS), : HUMAN_POSE - 1]
    if np.mean([_is_tangled(row.reshape(-1, 2)) for row in sample]) <= 0.5:
        return False
    if _lie_in_their_boxes(values):
        return True
    why = "as polygons its rows cross themselves, and as poses their keypoints lie far outside their boxes"
    raise InputError(f"{name} is ambiguous", why, "keep only the boxes, or convert the file to COCO")


def _lie_in_their_boxes(values: np.ndarray) -> bool:
    """Whether nearly all of the found keypoints in rows [N, 4 + 3 K] lie near the box that the row begins with."""
    keypoints = values[:, 4:].reshape(len(values), -1, 3)
    is_near = np.abs(keypoints[..., :2] - values[:, None, :2]) <= MAX_KEYPOINT_OFFSET * values[:, None, 2:4]
    is_found = keypoints[..., 2] >= MIN_KEYPOINT_SCORE
    return bool((is_found & ~is_near.all(axis=2)).sum() <= MAX_STRAY_SHARE * is_found.sum())


def _is_tangled(corners: np.ndarray) -> bool:
    """Whether an outline [N, 2] crosses or retraces itself. Triples that are read as pairs zigzag in this way."""
    corners = corners[(corners != np.roll(corners, 1, axis=0)).any(axis=1)]
    edges, offsets = np.roll(corners, -1, axis=0) - corners, corners - corners[:, None]
    sides = edges[:, None, 0] * offsets[..., 1] - edges[:, None, 1] * offsets[..., 0]  # of each corner, by edge
    straddles = sides * np.roll(sides, -1, axis=1) < 0
    return bool((straddles & straddles.T).any() or 2 * len(np.unique(corners, axis=0)) < len(corners))


def _frames(source: MarkSource, files: Sequence[Path]) -> list[int]:
    """The frame of each label file, from its name. Ultralytics' ``VIDEO_N.txt`` counts from 1."""
    if files[0].stem.lower().endswith(".objects"):
        return [source.meta.start]
    matches = [match for file in files if (match := _OF_A_VIDEO.fullmatch(file.stem))]
    videos = {match[1].casefold() for match in matches}
    of_images = videos & {"frame", "image", "img"} or (source.entry and source.entry.kind == "images")
    if len(matches) == len(files) and len(videos) == 1 and not of_images:
        return [int(match[2]) - 1 for match in matches]
    return list(source.frames_of([file.name for file in files]).values())
