"""Stage extract: the frames of a long video, for stages that cannot read it in windows."""

from __future__ import annotations

import dataclasses
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.video import EXTRACTED, write_video
from everypoint.data.video.sources.discover import Entry
from everypoint.pipeline.stages import frames

VERSION = frames.VERSION


def run(*, entry: Entry, options: Mapping[str, Any], output: str, shots: str | None = None, shot: int = 0) -> None:
    """Decode one entry, or one shot of it, into ``frames.npy`` (``output``). ``video.json`` stays as it is."""
    write_video(Path(output).parent, frames.reading(entry, options, shots, shot), EXTRACTED)


STAGE = dataclasses.replace(frames.STAGE, module=__name__, part_of="frames", outputs={"frames": "frames.npy"})
