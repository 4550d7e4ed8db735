"""The cache of masks on disk. Each object has its own file, named by a hash of all that its masks depend on."""

import contextlib
from collections.abc import Sequence
from pathlib import Path

import numpy as np

from everypoint.applications.segmentation.history import History
from everypoint.applications.segmentation.objects import Objects
from everypoint.applications.segmentation.prompts import Marked
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.applications.segmentation import Segmentation
from everypoint.errors import ArtifactError

VERSION = 6  # of the method; raise that of the stage with it


def file_of(marked: Marked, meta: VideoMeta, options: Segmentation) -> str:
    """The name of the file with an object's masks."""
    return files_of(marked, meta, options)[-1]


def files_of(marked: Marked, meta: VideoMeta, options: Segmentation) -> list[str]:
    """The names of the cache files with an object's masks, one per step of its :class:`History`."""
    video = [meta.source_hash, meta.start, meta.stride, meta.frames, meta.size, meta.cuts]
    shared = [VERSION, video, options.model_dump(exclude={"cutouts", "videos"})]
    return [fingerprint_of([*shared, step])[:16] + ".npz" for step in History(marked, meta).digests()]


def save_masks(path: Path, masks: Sequence[bytes]) -> None:
    """Write the packed masks of one object."""
    atomic.save_npz(path, data=np.frombuffer(b"".join(masks), np.uint8), ends=np.cumsum([len(one) for one in masks]))


def load_masks(path: Path) -> list[bytes]:
    """Read the packed masks of one object; raises :class:`ArtifactError` if the file is missing or damaged."""
    stored = atomic.load_npz(path)
    return [part.tobytes() for part in np.split(stored["data"], stored["ends"][:-1])]


def kept_masks(*paths: Path) -> list[bytes] | None:
    """The packed masks in the first of these files that can be read; None if none can."""
    for path in paths:
        with contextlib.suppress(ArtifactError):
            return load_masks(path)
    return None


def load_objects(listing: str | Path, meta: VideoMeta) -> Objects:
    """The objects that the stage has listed in ``objects.json``."""
    rows = atomic.read_json(listing)["objects"]
    masks = {row["number"]: load_masks(Path(listing).with_name("stored") / row["file"]) for row in rows}
    return Objects(meta, {row["number"]: row["name"] for row in rows}, masks)
