"""The user's file: what is tracked, with which presets, and where results are written."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Literal

from pydantic import Field, model_validator

from everypoint.config.applications.exports import FormatName
from everypoint.config.applications.measure import MeasureOptions
from everypoint.config.applications.reconstruction import GeometryOptions
from everypoint.config.applications.segmentation import Segmentation
from everypoint.config.base import Distinct, Options
from everypoint.config.experiment import FigureOptions, Seed, TableOptions, Variant
from everypoint.config.paths import UserPath
from everypoint.config.sections import (
    DenseOptions,
    EvaluateOptions,
    FramesOptions,
    JobsOptions,
    OverlayOptions,
    PaintOptions,
    QueryOptions,
    ReportOptions,
)
from everypoint.config.shards import ShardOptions, VideoChoice
from everypoint.config.sources import ContainerOptions, ListOptions


class VideoOptions(Options):
    """Options that differ for one video."""

    methods: Distinct[str] | None = Field(None, description="Those of `methods` that track this video. Null: all.")
    seed: Seed | None = Field(None, description="Replaces `seed`, for example after a failed fit.")
    frames: dict[str, Any] = Field({}, description="Changed options of frames.")
    queries: dict[str, Any] = Field({}, description="Changed options of queries.")
    measure: dict[str, Any] = Field({}, description="Changed options of measure.")


class Config(Options):
    """One run of the workflow. Paths are relative to the working directory, and may contain ``$VARIABLES``."""

    videos: VideoChoice = Field(
        "videos",
        description="Folder of videos: video files, and one folder of images per video. Or a list of clips, here or in "
        "a file, or a container such as a LeRobot folder (docs/clips.md). null: none.",
    )
    dataset: UserPath | None = Field(
        None,
        description="A data set to score: a name such as tapvid-davis, a TAP-Vid pickle, or the folder of BADJA, "
        "PointOdyssey, CroHD, Kubric, Dynamic Replica or EgoPoints (docs/evaluation.md).",
    )
    results: UserPath = Field("results", description="Folder in which results are written.")
    store: UserPath | None = Field(
        None,
        description="Folder that keeps expensive results under their keys. Results folders, projects and colleagues "
        "can share it (docs/reruns.md). null: .store in the results.",
    )
    methods: Distinct[str] = Field(
        ("quick",), description="Presets and variants to run on every video. docs/methods.md compares them."
    )
    device: Literal["auto", "cpu", "cuda"] = Field(
        "auto",
        description="Device of networks and optimisers. auto: a GPU if there is one, but on a cluster only for the "
        "jobs that would keep it busy.",
    )
    seed: Seed = Field(0, description="Seed of every random draw.")
    seeds: Distinct[Seed] | None = Field(
        None, description="Fit every motion model with each of these seeds. null: once, with seed."
    )
    assets: UserPath | None = Field(
        None, description="Folder of downloaded weights and clips. null: $EVERYPOINT_ASSETS or your cache folder."
    )
    apptainer_image: UserPath | None = Field(
        None, description="The image in which `snakemake --sdm apptainer` runs the jobs (docs/snakemake.md)."
    )
    plugin_code: dict[str, str] = Field(
        {},
        description="The versions of plug-ins, which a run derives from their code. To keep results after a harmless "
        "edit, copy this key from their run-options.json.",
    )
    lists: ListOptions = Field(ListOptions(), description="How lists of clips are read (docs/clips.md).")
    containers: ContainerOptions = Field(ContainerOptions(), description="How containers are read (docs/clips.md).")
    frames: FramesOptions = Field(FramesOptions(), description="Which frames are used, and at which size.")
    queries: QueryOptions = Field(QueryOptions(), description="Which points are tracked.")
    dense: DenseOptions = Field(DenseOptions(), description="Tracks of every pixel (docs/conventions.md).")
    objects: Segmentation = Field(Segmentation(), description="How marked objects are segmented (docs/objects.md).")
    geometry: GeometryOptions = Field(GeometryOptions(), description="Cameras and depth (docs/geometry.md).")
    paint: PaintOptions = Field(PaintOptions(), description="How paint follows its surface (docs/propagate.md).")
    evaluate: EvaluateOptions = Field(EvaluateOptions(), description="How tracks are compared with ground truth.")
    overlay: OverlayOptions = Field(OverlayOptions(), description="How overlays are drawn.")
    measure: MeasureOptions = Field(MeasureOptions(), description="Speeds, distances and angles (docs/measure.md).")
    exports: tuple[FormatName, ...] = Field((), description="Also write tracks for other programs, see docs/export.md.")
    report: ReportOptions = Field(ReportOptions(), description="Contents of the report.")
    table: TableOptions = Field(TableOptions(), description="The table of an experiment (docs/experiments.md).")
    figures: FigureOptions = Field(FigureOptions(), description="The figures of an experiment (docs/experiments.md).")
    jobs: JobsOptions = Field(
        JobsOptions(), description="How work is split into jobs, and the resources each job requests (docs/slurm.md)."
    )
    shards: ShardOptions = Field(ShardOptions(), description="Many clips per job, for data sets (docs/datasets.md).")
    overrides: dict[str, dict[str, Any]] = Field(
        {}, description="Changed options of presets, by preset or for all: {omnimotion: {optimize: {steps: 500}}}."
    )
    variants: dict[str, Variant] = Field(
        {},
        description="Changed presets under names of your own: {short: {preset: cadex-fast, optimize: {steps: 300}}}. "
        "Without the key methods, all of them run.",
    )
    per_video: dict[str, VideoOptions] = Field(
        {},
        description="Changed methods, seed, frames, queries and measure per video: {clip: {frames: {start: 10}}}.",
    )

    @model_validator(mode="before")
    @classmethod
    def _runs_all_variants(cls, keys: Any) -> Any:
        variants = keys.get("variants") if isinstance(keys, Mapping) else None
        return {"methods": list(map(str, variants)), **keys} if variants and isinstance(variants, Mapping) else keys

    def seed_of(self, name: str, parent: str) -> int:
        """The seed of a video, or of a shot of the video ``parent``."""
        own = (self.per_video[key].seed for key in (name, parent) if key in self.per_video)
        return next((seed for seed in own if seed is not None), self.seed)

    def changes_of(self, section: str, name: str, parent: str) -> dict[str, Any]:
        """The keys of a section that ``per_video`` changes for a video. A shot's keys override its ``parent``'s."""
        own = (getattr(self.per_video[key], section) for key in (parent, name) if key in self.per_video)
        return {key: value for changes in own for key, value in changes.items()}

    @property
    def is_experiment(self) -> bool:
        """Whether the report compares the methods in a table with spreads and paired differences."""
        return bool(self.variants or self.seeds or self.table != TableOptions() or self.figures != FigureOptions())
