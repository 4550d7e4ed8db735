"""Stage frames: a video file, an image folder or an entry of a data set as frames of the working size."""

from __future__ import annotations

import logging
from collections.abc import Callable
from pathlib import Path

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.video import Read, VideoMeta, write_video
from everypoint.config.cost import Cost
from everypoint.config.sections import FramesOptions
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError
from everypoint.pipeline.jobs import costs
from everypoint.pipeline.stages.framework.declaration import Role, Stage, Step

VERSION = 8
PIXELS_VERSION = 6  # replaces VERSION for objects and expensive stages: raising it fits all models again

logger = logging.getLogger(__name__)


def shot_options(options: FramesOptions, shots: str | Path, number: int) -> FramesOptions:
    """The options that read only shot ``number`` (from 1) of those listed in ``shots.json``."""
    ranges = atomic.read_json(shots)["shots"]
    if not 1 <= number <= len(ranges):
        raise InputError(f"there is no shot {number}", f"{shots} lists {len(ranges)}", "run the workflow again")
    first, end = ranges[number - 1]
    part = {"start": options.start + first * options.stride, "max_frames": end - first, "on_cut": "ignore"}
    return options.model_copy(update=part)


def reading(entry: Entry, options: FramesOptions, shots: Path | None, shot: int) -> Read:
    """The function that decodes one entry, or one shot of it, and logs what it has found."""
    from everypoint.data.video.decoding.decode import stream_frames

    chosen = shot_options(options, shots, shot) if shots else options

    def read(keep: Callable[[np.ndarray], None]) -> VideoMeta:
        meta = stream_frames(entry, chosen, keep)
        for warning in meta.warnings:
            logger.warning("%s", warning)
        logger.info("%d frames of %d x %d", meta.frames, meta.width, meta.height)
        return meta

    return read


def run(*, entry: Entry, options: FramesOptions, output: Path, shots: Path | None = None, shot: int = 0) -> None:
    """Decode one entry, or one shot of it, into the folder of ``output`` (``frames.npy`` and ``video.json``)."""
    write_video(output.parent, reading(entry, options, shots, shot))


def cost_of_reading(step: Step) -> Cost:
    """That of a stage which decodes the frames but does not store them."""
    size = step.video.size
    cost = costs.frames(size, step.video.source_size)
    return cost._replace(disk=cost.disk - 3 * size.frames * size.pixels)


def _ignored(step: Step) -> list[str]:
    """The options that others override."""
    options = step.options
    return ["frames.max_side"] * (options.resize is not None) + ["frames.cut_threshold"] * (options.on_cut == "ignore")


STAGE = Stage(
    __name__,
    role=Role.DECODING,
    outputs=("frames.npy", "video.json"),
    shown=("video.json",),
    ignored=_ignored,
    cost=lambda step: costs.frames(step.video.size, step.video.source_size),
)
