"""Stage scan: the times, cuts and size of a long video, whose frames stay in its file."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.video import write_meta
from everypoint.data.video.sources.discover import Entry
from everypoint.pipeline.stages import frames

VERSION = frames.VERSION


def run(*, entry: Entry, options: Mapping[str, Any], output: str, shots: str | None = None, shot: int = 0) -> None:
    """Decode one entry, or one shot of it, and write only ``video.json`` (``output``)."""
    write_meta(Path(output).parent, frames.reading(entry, options, shots, shot)(lambda frame: None))


STAGE = dataclasses.replace(frames.STAGE, module=__name__, part_of="frames", outputs={"meta": "video.json"})
