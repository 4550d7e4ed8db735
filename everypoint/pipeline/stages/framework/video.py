"""One video as the declarations of stages see it, and as their jobs open it."""

from __future__ import annotations

from dataclasses import replace
from pathlib import Path
from typing import Any, cast

import numpy as np

from everypoint.config.cost import Size
from everypoint.config.user import Config
from everypoint.data.video.sources.content import content_of
from everypoint.data.video.sources.discover import Entry
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.clip.opening import of_job
from everypoint.pipeline.clip.runs import parent_of
from everypoint.pipeline.stages.framework.job import Recipe

UNOPENED = Size(0, 0, 0)


class Video:
    """A video or shot whose stages run in one process. The workflow's plan has a subclass that knows more.

    Args:
        config: the configuration, with this video's own changes applied.
        name: of the video or shot.
        entry: its source with the files beside it; None for an array.
        shot: its number, from 1; 0 for a whole video.
        size: of the frames in use.
    """

    def __init__(self, config: Config, name: str, entry: Entry | None, shot: int = 0, size: Size = UNOPENED) -> None:
        self.config, self.name, self.entry, self.shot, self._size = config, name, entry, shot, size

    @classmethod
    def of(cls, footage: Footage, shot: int = 0) -> Video:
        """That of an opened video."""
        meta = footage.meta
        return cls(footage.config, meta.name, footage.entry, shot, Size(meta.frames, *meta.size))

    @property
    def parent(self) -> str:
        """The name of the whole video, after which the user's files are named."""
        return parent_of(self.name) if self.shot else self.name

    @property
    def is_annotated(self) -> bool:
        """Whether there is ground truth to measure against."""
        return self.entry is not None and self.entry.is_annotated

    @property
    def size(self) -> Size:
        """The size of the frames in use."""
        return self._size

    @property
    def source_size(self) -> Size:
        """The size of the source as stored, for estimates."""
        return self._size

    @property
    def points(self) -> int:
        """The number of queries, for estimates."""
        return self.config.queries.grid**2

    @property
    def may_have_enough_labels(self) -> bool:
        """Whether it may have a point with enough labels to learn its appearance."""
        return self.entry is not None and self.entry.queries is not None

    def query_rounds(self) -> list[np.ndarray]:
        """The frames, int [N], of each set of queries that is tracked at once; for estimates."""
        return [np.zeros(self.points, int)]

    def content(self, *paths: Path) -> str:
        """A digest of the user's files and folders."""
        return content_of(paths)

    def source_content(self) -> str:
        """A digest of its source. That of a range or of a container's member ignores the rest of its file."""
        from everypoint.data.video.sources.identity import part_content  # which loads the decoders

        entry = cast(Entry, self.entry)
        return part_content(entry, self.config.frames) or self.content(*source_files(entry))

    @property
    def imported_model(self) -> Path | None:
        """Where ``everypoint import`` writes its model, in a run without shards."""
        return None

    def window_jobs(self, recipe: Recipe) -> int:
        """How many jobs fit the temporal windows of a preset; 0 without windows."""
        return int(recipe.preset.in_windows(self.size.frames))


def source_files(entry: Entry) -> list[Path]:
    """The files or the folder with the frames. The entry of a series of images names its first one."""
    return [entry.path.parent if entry.kind == "images" and entry.path.is_file() else entry.path, *entry.further]


def job_footage(
    opened: Footage | None, meta: str, frames: str | None, entry: Entry | None, *, resized: bool = False, **options: Any
) -> Footage:
    """The video of a job with these keys of the configuration: ``opened`` already, or else from the job's inputs."""
    if opened is None:
        return of_job(meta, frames, entry, resized=resized, **options)
    device = options.pop("device", "auto")  # Python may choose cuda:N, which no configuration can
    return replace(opened, resized=resized, config=Config.model_validate(options)).on(device)
