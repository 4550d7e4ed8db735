"""One video as the chain sees it, and as its jobs open it."""

from collections.abc import Collection
from dataclasses import replace
from pathlib import Path
from typing import Any, cast

import numpy as np

from everypoint.config.cost import Size
from everypoint.config.trackers import Preset
from everypoint.config.user import Config
from everypoint.data.points.projects import LABELLED, TABLES, is_folder_of, table_of
from everypoint.data.video.datasets.registry import reader_of
from everypoint.data.video.sources import badja
from everypoint.data.video.sources.content import content_of
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.mask_files import object_folders
from everypoint.data.video.sources.source_files import whole_content
from everypoint.data.video.sources.tapvid import frames_content
from everypoint.pipeline.clip.footage import Footage
from everypoint.pipeline.clip.opening import of_job
from everypoint.pipeline.clip.runs import parent_of

CACHE = ".snakemake/everypoint"  # in the working directory: what plans and jobs remember
UNOPENED = Size(0, 0, 0)
BESIDE = tuple(name for name, field in Entry.__dataclass_fields__.items() if field.type == "Path | None")


class Video:
    """A video or shot whose stages run in one process. The workflow's plan has a subclass that knows more.

    Args:
        config: the configuration, with this video's own changes applied.
        name: of the video or shot.
        entry: its source with the files beside it; None for an array.
        shot: its number, from 1; 0 for a whole video.
        size: of the frames in use.
        cache: the folder that remembers the digests of files.
    """

    planned_content: str | None = None  # of its source, if a driver has read that before it grew

    def __init__(
        self,
        config: Config,
        name: str,
        entry: Entry | None,
        shot: int = 0,
        size: Size = UNOPENED,
        cache: Path | None = None,
    ) -> None:
        self.config, self.name, self.entry, self.shot, self._size, self._cache = config, name, entry, shot, size, cache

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
    def whole(self) -> Video:
        """The video that a shot is part of."""
        return Video(self.config, self.parent, self.entry)

    @property
    def size(self) -> Size:
        """The size of the frames in use."""
        return self._size

    @property
    def source_size(self) -> Size:
        """The size of the source as stored, for estimates."""
        return self._size

    @property
    def is_streamed(self) -> bool:
        """Whether it is so long that its frames are stored only for the stages that need all of them."""
        return False

    @property
    def is_pictured(self) -> bool:
        """Whether the figures of an experiment show it."""
        return False

    @property
    def points(self) -> int:
        """The number of queries, for estimates."""
        return self.config.queries.grid_side**2

    @property
    def may_have_enough_labels(self) -> bool:
        """Whether it may have a point with enough labels to learn its appearance."""
        return self.entry is not None and self.entry.queries is not None

    def query_rounds(self) -> list[np.ndarray]:
        """The frames, int [N], of each set of queries that is tracked at once; for estimates."""
        return [np.zeros(self.points, int)]

    def made(self, step: Any, file: str) -> str | None:
        """The path of a file of one of its steps, if a job has written that by now; for estimates."""
        return None

    def content(self, *paths: Path) -> str:
        """A digest of the user's files and folders."""
        return content_of(paths, self._cache)

    def source_content(self) -> str:
        """A digest of its source. That of a range or of a container's member ignores the rest of its file."""
        from everypoint.data.video.sources.identity import part_content  # which loads the decoders

        entry = cast(Entry, self.entry)
        return self.planned_content or part_content(entry, self.config.frames) or whole_content(entry, self._cache)

    def pixel_content(self) -> str:
        """A digest of the frames alone, if its source also contains labels; else empty."""
        entry = cast(Entry, self.entry)
        return frames_content(entry.path, entry.key, self._cache) if entry.kind == "tapvid" else ""

    @property
    def results(self) -> str:
        """Its folder of results, in a run without shards; else empty."""
        return ""

    @property
    def imported_model(self) -> Path | None:
        """Where ``everypoint import`` writes its model."""
        return Path(self.results, "imported", "model.pt") if self.results else None

    def count_windows(self, preset: Preset) -> int:
        """How many jobs fit the temporal windows of a preset; 0 without windows."""
        return int(preset.in_windows(self.size.frames))

    def count_parts(self, step: Any) -> int:
        """How many jobs share a step of flows or features."""
        return 1


def files_beside(entry: Entry) -> dict[str, Path]:
    """The files that an entry names besides its frames, by kind. A data set's labels count with their whole folder."""
    found = {kind: path for kind in BESIDE if (path := getattr(entry, kind))}
    if entry.annotations and reader_of(entry) and entry.annotations.is_file():
        found["annotations"] = entry.annotations.parent
    if entry.annotations and badja.is_joints(entry.annotations) and not reader_of(entry):
        found |= {f"annotations {n}": folder for n, folder in enumerate(badja.mask_folders(entry.annotations))}
    if entry.mask and entry.mask != entry.path:
        found |= {f"mask {folder.name}": folder for folder in object_folders(entry.mask)}
    if entry.queries:
        table = table_of(entry.queries, entry.named_path)
        folder = table.absolute().parent
        if folder.parent.name == LABELLED or (table.match(TABLES) and is_folder_of(folder.name, entry.named_path)):
            found["queries folder"] = table.parent  # the sizes of its images tell how the labels are cropped
        elif table != entry.queries:
            found["queries table"] = table
    return found


def only(entry: Entry, kinds: Collection[str]) -> Entry:
    """An entry that names no other files beside its frames than those of these kinds."""
    others: dict[str, Any] = {kind: None for kind in BESIDE if kind not in kinds and getattr(entry, kind)}
    return replace(entry, **others) if others else entry


def job_footage(
    opened: Footage | None,
    meta: Path,
    frames: Path | None,
    entry: Entry | None,
    *,
    resized: bool = False,
    **options: Any,
) -> Footage:
    """The video of a step with these keys of the configuration: ``opened`` already, or else from the step's inputs."""
    if opened is None:
        return of_job(str(meta), str(frames) if frames else None, entry, resized=resized, **options)
    device = options.pop("device", "auto")  # Python may choose cuda:N, which no configuration can
    source = entry if opened.entry else opened.source  # without the files that the step does not name
    return replace(opened, source=source, resized=resized, config=Config.model_validate(options)).on(device)
