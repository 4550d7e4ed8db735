"""Options of ``pips_training/config.yaml``: export of clips, training, fine-tuning and tests of PIPs++."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Annotated, Any, Literal

from pydantic import Field, PositiveFloat, PositiveInt, field_validator, model_validator

from everypoint.config.base import Distinct, Options, Runtime
from everypoint.config.load import checked
from everypoint.config.paths import UserPath
from everypoint.config.sections import ResourceOptions
from everypoint.config.trained.pips import Size

ClipSide = Annotated[int, Field(ge=32, multiple_of=8)]
TrainedSide = Annotated[int, Field(ge=128, multiple_of=8)]


class ExportOptions(Options):
    """Clips of PointOdyssey for the training of PIPs++."""

    root: UserPath | None = Field(
        None, description="Folder of PointOdyssey, with its subfolders train, val and test. Null: nothing is exported."
    )
    folder: UserPath = Field("pod_export", description="Output folder. Each export gets a subfolder NAME_S_N_HxW.")
    name: Annotated[str, Field(pattern=r"^[A-Za-z0-9-]+$")] = Field("aa", description="Name of the export.")
    split: Literal["train", "val", "test"] = Field("train", description="Split that is exported.")
    frames: Annotated[int, Field(ge=4)] = Field(36, description="Frames per clip (S).")
    points: PositiveInt = Field(128, description="Tracks per clip (N).")
    size: tuple[ClipSide, ClipSide] = Field((256, 384), description="[height, width] of a clip.")
    resize: tuple[PositiveInt, PositiveInt] = Field(
        (432, 560),
        description="[height, width] of the frames before random scaling and cropping; at least 16 more than size.",
    )
    strides: Distinct[PositiveInt] = Field(
        (1, 2, 4), description="Strides between the source frames of a clip. Each gives its own clips."
    )
    step: PositiveInt = Field(2, description="Source frames between the starts of two clips.")
    augment: bool = Field(True, description="Augment colours, direction of time, scale and position; erase patches.")
    require_full: bool = Field(
        True, description="Require N good tracks per clip. False: require half of them and pad with zeros."
    )
    compat: bool = Field(
        False,
        description="Reproduce defects of the published export that change its figures (positions, validity, repeated "
        "tracks).",
    )
    shards: PositiveInt | None = Field(
        None, description="Number of jobs that share the export. Null: derived from jobs.minutes."
    )


class PipsTrainOptions(Options):
    """One training. The defaults are those of the published training, part one: 200,000 steps on exported clips."""

    name: Annotated[str, Field(pattern=r"^[A-Za-z0-9-]+$")] = Field("aa03", description="Part of the run's name.")
    data: Literal["clips", "odyssey"] = Field(
        "clips", description="clips: exported clips; odyssey: PointOdyssey itself."
    )
    source: str | None = Field(
        None, description="Folder of the clips or of PointOdyssey. Null: the export's folder, or export.root."
    )
    validation: str | None = Field(
        None,
        description="Folder with clips of the split val. Null: no validation on clips; with data odyssey, the split "
        "val of source.",
    )
    validation_clips: PositiveInt = Field(16, description="Number of validation clips, always the same ones.")
    weights: str | None = Field(
        None,
        description="Initial weights: an asset's name, a path, or train for the model of the target train. Null: "
        "random.",
    )
    steps: PositiveInt = Field(200_000, description="Optimiser steps.")
    batch: PositiveInt = Field(4, description="Clips per step, over all processes.")
    frames: Annotated[int, Field(ge=4)] = Field(36, description="Frames per clip (S).")
    points: PositiveInt = Field(128, description="Tracks per clip (N).")
    size: tuple[TrainedSide, TrainedSide] = Field((256, 384), description="[height, width] of a clip.")
    strides: Annotated[tuple[PositiveInt, ...], Field(min_length=1)] = Field(
        (1, 2), description="odyssey: strides between the source frames of a clip."
    )
    iterations: PositiveInt = Field(6, description="Refinement iterations in training; validation uses twice as many.")
    learning_rate: PositiveFloat = Field(5e-4, description="Peak learning rate of AdamW.")
    weight_decay: Annotated[float, Field(ge=0)] = Field(1e-6, description="Weight decay of AdamW.")
    schedule: bool = Field(True, description="One linear cycle of the learning rate over all steps. False: constant.")
    clip: Annotated[float, Field(ge=0)] = Field(5.0, description="Largest gradient norm. 0: no limit.")
    accumulate: PositiveInt = Field(1, description="Batches whose gradients are summed for one step.")
    augment: bool = Field(True, description="Augment colours, and transpose half of the batches.")
    precision: Literal["float32", "bfloat16"] = Field("float32", description="Data type of the convolutions.")
    validate_every: PositiveInt = Field(100, description="Steps between validations.")
    log_every: Runtime[PositiveInt] = Field(1000, description="Steps between pictures in TensorBoard.")
    checkpoint_seconds: Runtime[PositiveFloat] = Field(600.0, description="Seconds between checkpoints.")
    workers: Runtime[Annotated[int, Field(ge=0)]] = Field(
        6, description="Processes that read clips, per training process."
    )
    # more processes only sum gradients in another order
    processes: Runtime[PositiveInt] = Field(
        1, description="Training processes per machine. Each uses one GPU, if there is one."
    )
    nodes: Runtime[PositiveInt] = Field(1, description="Machines, within one SLURM job of as many nodes.")

    @model_validator(mode="after")
    def _divides(self) -> PipsTrainOptions:
        if self.batch % (self.processes * self.nodes):
            raise ValueError(f"batch {self.batch} does not divide among {self.processes * self.nodes} processes")
        return self


# The published training, part two: 10,000 steps on longer and larger clips, read from PointOdyssey itself.
FINETUNE = {
    "name": "ft",
    "data": "odyssey",
    "weights": "train",
    "steps": 10_000,
    "batch": 1,
    "frames": 64,
    "size": (512, 896),
    "iterations": 4,
    "clip": 1.0,
}


class PipsTestOptions(Options):
    """A test of PIPs++ on annotated videos."""

    weights: str = Field(
        "pips2",
        description="An asset's name, the path of a checkpoint (model-*.pth), or train or finetune for the model of "
        "that target.",
    )
    tapvid: str | None = Field(
        None, description="TAP-Vid-DAVIS: path of a pickle, or tapvid-davis. Null: no such test."
    )
    crohd: str | None = Field(None, description="Folder of HT21 (CroHD). Null: no such test.")
    odyssey: str | None = Field(None, description="Folder of PointOdyssey with the split test. Null: no such test.")
    size: Size = Field((512, 896), description="[height, width] of the network's input.")
    window: Annotated[int, Field(ge=2)] = Field(128, description="Frames that the network sees at once.")
    iterations: PositiveInt = Field(16, description="Refinement iterations.")
    points: PositiveInt = Field(256, description="odyssey: tracks per video.")
    precision: Literal["float32", "float16", "bfloat16"] = Field(
        "float32", description="Data type of the convolutions."
    )
    memory_gib: Runtime[PositiveFloat] = Field(
        1.0, description="Memory for a chunk of points or frames, as in the tracker."
    )
    compat: bool = Field(
        False,
        description="Scale coordinates as the published scripts do: by W - 1 and H - 1 for TAP-Vid, without the half "
        "pixel in every resize, and with CroHD's frames in which a head is occluded.",
    )


class TrainingJobsOptions(ResourceOptions):
    """The resources that jobs request."""

    minutes: PositiveFloat = Field(
        10.0, description="The export of clips is split into jobs of about this many minutes on one core."
    )


class PipsTrainingConfig(Options):
    """One run of the training workflow. Paths are relative to the working directory."""

    folder: UserPath = Field("pips", description="Output folder of trainings and tests.")
    device: Literal["auto", "cpu", "cuda"] = Field("auto", description="Device of trainings and tests.")
    seed: Annotated[int, Field(ge=0, le=2**63 - 1)] = Field(0, description="Seed of every random draw.")
    assets: str | None = Field(
        None, description="Folder of downloaded weights and data sets. Null: $EVERYPOINT_ASSETS or the user's cache."
    )
    export: ExportOptions = Field(ExportOptions(), description="Target export: write training clips of PointOdyssey.")
    train: PipsTrainOptions = Field(
        PipsTrainOptions(), description="Target train: the published training, part one, on exported clips."
    )
    finetune: PipsTrainOptions = Field(
        PipsTrainOptions(**FINETUNE),
        description="Target finetune: the published training, part two, on longer and larger clips of PointOdyssey. "
        "The keys are those of train.",
    )
    test: PipsTestOptions = Field(PipsTestOptions(), description="Target test: measure a model on annotated videos.")
    jobs: TrainingJobsOptions = Field(
        TrainingJobsOptions(), description="How work is split into jobs, and the resources each job requests."
    )

    @field_validator("finetune", mode="before")
    @classmethod
    def _published(cls, value: Any) -> Any:
        """Keys that the user leaves out have the published values of part two, not those of part one."""
        return FINETUNE | value if isinstance(value, dict) else value


def parse_training(value: Mapping[str, Any], source: str = "the configuration") -> PipsTrainingConfig:
    """The user's keys, checked; raises :class:`everypoint.errors.ConfigError` with one sentence."""
    return checked(PipsTrainingConfig, dict(value), source)
