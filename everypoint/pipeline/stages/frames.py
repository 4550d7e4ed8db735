"""Stage frames: a video file, an image folder or an entry of a data set as frames of the working size."""

from __future__ import annotations

import logging
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.video import Read, VideoMeta, write_video
from everypoint.config.sections import FramesOptions
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.stages.framework.declaration import ENTRY, SHOT, Frames, Role, Stage, Step
from everypoint.pipeline.stages.framework.video import source_files

VERSION = 4
PIXELS_VERSION = 1  # counts for expensive stages in place of VERSION: raising it fits all models again

logger = logging.getLogger(__name__)


def shot_options(options: FramesOptions, shots: str | Path, number: int) -> FramesOptions:
    """The options that read only shot ``number`` (from 1) of those listed in ``shots.json``."""
    ranges = atomic.read_json(shots)["shots"]
    if not 1 <= number <= len(ranges):
        raise InputError(f"there is no shot {number}", f"{shots} lists {len(ranges)}", "run the workflow again")
    first, end = ranges[number - 1]
    part = {"start": options.start + first * options.stride, "max_frames": end - first, "on_cut": "ignore"}
    return options.model_copy(update=part)


def reading(entry: Entry, options: Mapping[str, Any], shots: str | None, shot: int) -> Read:
    """The function that decodes one entry, or one shot of it, and logs what it has found."""
    from everypoint.data.video.decoding.decode import stream_frames

    chosen = FramesOptions.model_validate(dict(options))
    if shots:
        chosen = shot_options(chosen, shots, shot)

    def read(keep: Callable[[np.ndarray], None]) -> VideoMeta:
        meta = stream_frames(entry, chosen, keep)
        for warning in meta.warnings:
            logger.warning("%s", warning)
        logger.info("%d frames of %d x %d", meta.frames, meta.width, meta.height)
        return meta

    return read


def run(*, entry: Entry, options: Mapping[str, Any], output: str, shots: str | None = None, shot: int = 0) -> None:
    """Decode one entry, or one shot of it, into the folder of ``output`` (``frames.npy`` and ``video.json``)."""
    write_video(Path(output).parent, reading(entry, options, shots, shot))


def _options(step: Step) -> dict[str, Any]:
    """The section frames, without keys that others override."""
    options = step.config.frames
    unread = {"max_side"} if options.resize is not None else set()
    unread |= {"cut_threshold"} if options.on_cut == "ignore" else set()
    return {name: value for name, value in options.depends().items() if name not in unread}


def _corrections(step: Step) -> int:
    """1 for joined files that may overlap, whose repeated frames release 0.7 has kept; else 0."""
    if (entry := step.video.entry) is None or not entry.further:
        return 0
    from everypoint.data.video.decoding.joined import may_overlap

    return int(may_overlap(entry))


STAGE = Stage(
    __name__,
    role=Role.DECODING,
    corrections=_corrections,
    frames=Frames.NONE,
    inputs={"shots": "shots"},
    outputs={"frames": "frames.npy", "meta": "video.json"},
    targets=lambda _: ["video.json"],
    options={"options": _options},
    files=lambda step: source_files(step.entry),
    arguments=ENTRY | SHOT,
    cost=lambda step: costs.frames(step.video.size, step.video.source_size),
)
