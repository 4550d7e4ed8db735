"""Stage shots: where a video is cut, for ``on_cut: split``, which makes one entry of every shot."""

from __future__ import annotations

import dataclasses
import itertools
import logging
from pathlib import Path

from everypoint.base.artifacts import atomic
from everypoint.config.sections import FramesOptions
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError
from everypoint.pipeline.stages import frames

VERSION = 5

logger = logging.getLogger(__name__)


def run(*, entry: Entry, options: FramesOptions, output: Path) -> None:
    """Write ``shots.json``: [first, end) of every shot of at least two frames, as indices of the used frames.

    The video is decoded for this once more than without splitting.
    """
    from everypoint.data.video.decoding.decode import stream_frames

    meta = stream_frames(entry, options.model_copy(update={"on_cut": "warn"}), lambda frame: None)
    ranges = [(a, b) for a, b in itertools.pairwise([0, *meta.cuts, meta.frames]) if b - a >= 2]
    if not ranges:
        raise InputError(f"{entry.name} has no shot of two frames or more", cure="set on_cut to warn")
    logger.info("%d shots: %s", len(ranges), ranges)
    atomic.write_json(output, {"shots": ranges, "frames": meta.frames, "cuts": meta.cuts})


STAGE = dataclasses.replace(
    frames.STAGE, module=__name__, outputs=("shots.json",), shown=(), cost=frames.cost_of_reading
)
