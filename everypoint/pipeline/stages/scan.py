"""Stage scan: the times, cuts and size of a long video, whose frames stay in its file."""

import dataclasses
from pathlib import Path

from everypoint.base.artifacts.video import write_meta
from everypoint.config.sections import FramesOptions
from everypoint.data.video.sources.discover import Entry
from everypoint.pipeline.stages import frames

VERSION = frames.VERSION


def run(*, entry: Entry, options: FramesOptions, output: Path, shots: Path | None = None, shot: int = 0) -> None:
    """Decode one entry, or one shot of it, and write only ``video.json`` (``output``)."""
    write_meta(output.parent, frames.reading(entry, options, shots, shot)(lambda frame: None))


STAGE = dataclasses.replace(
    frames.STAGE, module=__name__, instead_of="frames", outputs=("video.json",), cost=frames.cost_of_reading
)
