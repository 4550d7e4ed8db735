"""The jobs that a preset chooses, for any video. ``pipeline/plan/preset_jobs.py`` derives them from its options."""

from __future__ import annotations

import pkgutil
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any

from everypoint.config.base import Options
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.user_files import array_file, user_file, user_paths


@dataclass(frozen=True)
class Job:
    """One stage of one preset, for any video. Besides its inputs, every job reads the frames."""

    stage: str
    key: str  # from the model on, the preset's name
    # The method of flow, features or depth; else the preset, which long_tracks and optimize read whole.
    of: Any = field(repr=False)
    options: dict[str, Any]  # the argument of its stage
    runtime: dict[str, Any]  # options that never affect it, for the stages that read ``options``
    inputs: Mapping[str, Job | list[Job]]  # by the stage's argument
    file: str | None = None  # the name of a user's file or folder that it reads; empty: the one beside the video
    arrays: tuple[str, ...] = ()  # the names of the user's arrays that the plug-ins of a fit read
    settings: Mapping[str, Any] = field(default_factory=dict)  # its options with an effect and without their default
    values: Mapping[str, Any] = field(default_factory=dict, repr=False)  # all its options, by their paths in the preset

    def __getstate__(self) -> dict[str, Any]:
        """Pickle ``of`` as plain values, which are parsed at its first use.

        Snakemake unpickles a script's parameters before the job has claimed its GPU. That must not import a plug-in.
        """
        kind = type(self.of)
        state = {name: value for name, value in vars(self).items() if name != "of"}
        return state | {"_unparsed": (f"{kind.__module__}:{kind.__qualname__}", self.of.model_dump())}

    if not TYPE_CHECKING:  # which would accept every attribute

        def __getattr__(self, name: str) -> Any:
            if name != "of":
                raise AttributeError(name)
            kind, values = self._unparsed
            return vars(self).setdefault("of", pkgutil.resolve_name(kind).model_validate(values))

    @property
    def source(self) -> str:
        """The name of the source of a job of the stage sparse or source_tracks."""
        return next(iter(self.options["source"]))

    @property
    def methods(self) -> list[Options]:
        """The options whose code it runs itself."""
        if self.stage == "optimize":
            return [self.of.model, self.of.optimize]
        if self.stage == "long_tracks":
            return [method for method in (self.of.flow, self.of.track_features) if method]
        if self.stage in ("sparse", "source_tracks"):
            return [self.of.sparse.sources[self.source]]
        return [] if self.stage in ("matches", "filter") else [self.of]

    def with_inputs(self) -> Iterator[Job]:
        """All jobs that this one needs, each after its own inputs, and then itself. Shared ones come repeatedly."""
        for given in self.inputs.values():
            for job in given if isinstance(given, list) else [given]:
                yield from job.with_inputs()
        yield self

    def user_file(self, video: str, entry: Entry | None) -> Path | None:
        """Where the user's file is for a video. ``{video}`` in its name stands for the video's."""
        return None if self.file is None else user_file(self.file, video, entry, depth=self.stage == "depth")

    def array_files(self, video: str, entry: Entry | None) -> dict[str, Path | None]:
        """The file of each of its ``arrays``; None for a video that has no place for them."""
        return {name: array_file(name, self.of.optimize.array_folder, video, entry) for name in self.arrays}

    def user_paths(self, video: str, entry: Entry | None) -> list[Path]:
        """The user's files and folders on whose content the result depends."""
        if self.file is None:
            return list(filter(None, self.array_files(video, entry).values()))
        return user_paths(self.file, video, entry, depth=self.stage == "depth")


@dataclass(frozen=True, eq=False)
class Recipe:
    """A preset or variant with one seed."""

    jobs: Sequence[Job]  # each after its inputs
    method: str = ""
    seed: int | None = None  # None: that of the video
    start: Recipe | None = None  # whose model it trains further

    @property
    def name(self) -> str:
        """That of its folders."""
        return self.jobs[-1].key

    @property
    def preset(self) -> Any:
        """Its options."""
        return self.jobs[-1].of

    @property
    def filter_job(self) -> Job | None:
        """Its job that checks correspondences and writes ``filter.json``, if it has one."""
        return next((job for job in self.jobs if job.stage in ("matches", "filter")), None)

    def job(self, stage: str) -> Job:
        """Its job of a stage per preset; the last one if it has none of that stage."""
        return next((job for job in self.jobs if job.stage == stage), self.jobs[-1])
