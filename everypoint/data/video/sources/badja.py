"""Reads BADJA (Biggs et al., 2018): the joints of animals, labelled in about every fifth frame of DAVIS's clips.

Its folder has ``joint_annotations/NAME.json``, which name their frames and masks below ``DAVIS/``.
"""

import json
import logging
from pathlib import Path
from typing import NamedTuple

import numpy as np

from everypoint.data.video.paths import image_files, shown
from everypoint.data.video.sources.names import Source
from everypoint.errors import InputError, some

FOLDER = "joint_annotations"
LABELLED = [8, 9, 10, 12, 13, 14, 15, 18, 19, 20, 22, 23, 24, 25, 28, 31, 32, 33, 35, 36]  # of the 37 joints of a file

logger = logging.getLogger(__name__)


class Joints(NamedTuple):
    """N joints in T frames."""

    xy: np.ndarray  # [T, N, 2], raster points divided by (W, H)
    visible: np.ndarray  # bool [T, N]; false in frames without labels
    area: np.ndarray  # [T], the animal's share of the frame

    @property
    def first(self) -> int:
        """The first frame with labels."""
        return int(self.visible.any(1).argmax())

    def queries(self, size: tuple[int, int]) -> np.ndarray:
        """All joints of the first labelled frame, also occluded ones: [N, 3] (t, x, y) in a frame of ``size``."""
        return np.insert(self.xy[self.first].clip(0, 1) * size[::-1], 0, self.first, axis=1).astype(np.float32)


class _Label(NamedTuple):
    image: Path
    mask: Path
    xy: np.ndarray  # index points
    visible: np.ndarray


def is_joints(path: Path | None) -> bool:
    """Whether a file of ground truth is one of BADJA's."""
    return path is not None and path.suffix.lower() == ".json"


def mask_folders(path: Path) -> list[Path]:
    """The folders with the silhouettes that a clip's file names. A damaged file names none."""
    try:
        return sorted(filter(Path.is_dir, {label.mask.parent for label in _labels(path)}))
    except InputError:  # which the job that reads it explains
        return []


def clips_of(root: Path) -> list[Source]:
    """The clips of the data set whose frames are there."""
    folders = {path: _labels(path)[0].image.parent for path in sorted((root / FOLDER).glob("[!.]*.json"))}
    missing = [path.stem for path, folder in folders.items() if not folder.is_dir()]
    if len(missing) == len(folders):
        cure = "unpack DAVIS 2017 at full resolution into it, so that it has DAVIS/JPEGImages/Full-Resolution"
        raise InputError(f"{shown(root)} has none of BADJA's frames", cure=cure)
    if missing:
        logger.warning("skipped clips of BADJA whose frames are missing: %s", shown(some(missing, 4)))
    return [
        Source(path.stem, f"{FOLDER}/{path.name}", "images", folder, sidecars={"annotations": path})
        for path, folder in folders.items()
        if path.stem not in missing
    ]


def read_joints(path: Path, used: np.ndarray | range | None = None) -> Joints:
    """The joints in all frames of a clip, or in the ``used`` ones. Raises :class:`InputError` if files are missing."""
    from everypoint.data.video.decoding.images import read_image

    labels = _labels(path)
    for file in (file for label in labels for file in (label.image, label.mask) if not file.is_file()):
        raise InputError(f"{shown(file)} does not exist", f"{shown(path.name)} names it", "unpack all of DAVIS 2017")
    numbers = {file: t for t, file in enumerate(image_files(labels[0].image.parent))}
    sides = read_image(labels[0].image).shape[1::-1]
    shape = len(numbers), len(LABELLED)
    joints = Joints(np.zeros((*shape, 2)), np.zeros(shape, bool), np.zeros(len(numbers)))
    for label in labels:
        if (t := numbers.get(label.image)) is None:
            raise InputError(f"{shown(path.name)} names {shown(label.image)}, which is no frame of its clip")
        joints.xy[t] = (label.xy + 0.5) / sides
        joints.visible[t] = label.visible
        joints.area[t] = np.mean(read_image(label.mask)[..., 0] > 0)  # red alone, as in PIPs: a rider is green
    joints = joints if used is None else Joints(*(of[used] for of in joints))
    if joints.visible.any(1).sum() < 2:
        cure = "check start, stride and max_frames"
        raise InputError(f"{shown(path.name)} has labels in fewer than two of the frames in use", cure=cure)
    return joints


def _labels(path: Path) -> list[_Label]:
    root = path.absolute().parent.parent
    try:
        labels = [
            _Label(
                root / row["image_path"],
                root / row["segmentation_path"],
                np.array(row["joints"], float)[LABELLED][:, [1, 0]],
                np.array(row["visibility"], bool)[LABELLED],
            )
            for row in json.loads(path.read_bytes())
        ]
    except (OSError, ValueError, TypeError, LookupError) as error:
        raise InputError(f"{shown(path)} does not contain BADJA's joints", f"{type(error).__name__} {error}") from error
    if not labels:
        raise InputError(f"{shown(path)} does not contain BADJA's joints", "it is empty")
    return labels
