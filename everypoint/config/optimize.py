"""The training of a motion model."""

from __future__ import annotations

from typing import Annotated, Any, Literal

from pydantic import AfterValidator, Field, PositiveFloat, PositiveInt

from everypoint.config.base import Options, Runtime, as_numbers

LONG_FIT_STEPS = 10_000  # compiling takes longer than it saves in a shorter fit


class OptimizeOptions(Options):
    """The training of the motion model of one video."""

    steps: PositiveInt = Field(2000, description="Number of optimiser steps, including those before a resume.")
    per_frames: PositiveInt | None = Field(
        None,
        description="With long tracks: videos of more frames than this get proportionally more steps (lattice: larger "
        "batches). Null: all get the same.",
    )
    max_seconds: PositiveFloat | None = Field(
        None, description="Stop after this time; null: never. The result then depends on the speed of the machine."
    )
    learning_rate: PositiveFloat = Field(3e-3, description="Learning rate of the bijection.")
    depth_learning_rate: PositiveFloat = Field(5e-3, description="Learning rate of the depth maps.")
    code_learning_rate: PositiveFloat = Field(1e-3, description="field, pixels: Learning rate of the frames' codes.")
    field_learning_rate: PositiveFloat = Field(3e-4, description="field: Learning rate of the canonical field.")
    decay: Literal["cosine", "steps"] = Field(
        "cosine",
        description="field, pixels, cadex without long tracks: schedule of the learning rates. cosine: a warm-up, "
        "then a cosine; steps: halved after every fifth of the steps (cadex: times 0.33 after every 5,000 of 22,000 "
        "steps).",
    )
    gradient_clip: Annotated[float, Field(ge=0)] = Field(
        0.0,
        description="field, pixels, and all with long tracks: largest norm of each group's gradient; "
        "0 (published): unlimited.",
    )
    extra_losses: dict[str, Annotated[float, Field(ge=0, allow_inf_nan=False)]] = Field(
        {}, description="Plug-ins that add a loss, with their weights: {rigid: 0.5}. 0 disables one."
    )
    subject_share: Annotated[float, Field(ge=0, lt=1)] = Field(
        0.0,
        description="Least share of each batch, and of a thinned table of matches, that lies on the subject: the mask "
        "or the objects beside the video, or else what moves against the camera. 0 (published): no preference.",
    )
    match_weights: str | None = Field(
        None, description="A plug-in in proportion to whose weights matches are drawn. Null: the model's own sampler."
    )
    plugin_options: dict[str, dict[str, Annotated[Any, AfterValidator(as_numbers)]]] = Field(
        {}, description="Keyword arguments of these losses and of that rule, by its name: {rigid: {radius: 8}}."
    )
    loss_learning_rate: PositiveFloat = Field(1e-2, description="Learning rate of the losses' own parameters.")
    array_folder: Runtime[str | None] = Field(
        None, description="The folder of the files VIDEO.NAME.npy that plug-ins declare. Null: beside each video."
    )
    compensate_camera: bool = Field(
        True, description="With long tracks: remove the motion of the camera and of each depth before training."
    )
    depth_from_tracks: bool = Field(
        True, description="With long tracks and no prior: their motion gives the first depth. False: it is constant."
    )
    early_stop: PositiveInt | None = Field(
        None, description="Stop after this many rows of the log without a lower held-out error; null: never."
    )
    roll_back: bool = Field(
        True,
        description="If the held-out error or the loss rises steeply, return to the last good state with half of the "
        "learning rates. False (published): do so only after values that are not finite.",
    )
    log_every: PositiveInt = Field(50, description="Steps between rows of train.jsonl.")
    score_every: Runtime[PositiveInt | None] = Field(
        None,
        description="Steps between snapshots: a picture of the pseudo-depth and, where the video has annotations, "
        "AJ in train.jsonl. They never change the fit, and a finished model is not fitted again for them. Null: none.",
    )
    checkpoint_seconds: Runtime[PositiveFloat] = Field(60.0, description="Seconds between checkpoints.")
    capture: Runtime[Literal["auto", "always", "never"]] = Field(
        "auto",
        description="Replay steps as CUDA graphs. auto: on CUDA, if possible and if all plug-ins allow it; "
        "always: whatever they declare, and raise an error if not possible.",
    )
    compile: Runtime[Literal["auto", "always", "never"]] = Field(
        "auto",
        description="Compile the step on CUDA. auto: in fits of 10,000 steps or more, if the node can and if the "
        "result agrees with the plain step; always: in any fit, and raise an error otherwise.",
    )
    precision: Literal["auto", "float32"] = Field(
        "auto",
        description="Arithmetic of the hidden layers. auto: 16 bits in a compiled step, else float32. Coordinates, "
        "the field's filters, compositing and losses always keep their precision.",
    )
    matmul: Literal["float32", "tf32"] = Field(
        "float32",
        description="Precision of float32 products on CUDA. tf32 rounds factors to 11 bits, including coordinates that "
        "networks get as input. It has no effect on a CPU.",
    )
    tensorboard: Runtime[bool] = Field(True, description="Write TensorBoard scalars.")
    pictures: Runtime[Annotated[float, Field(ge=0, le=1)]] = Field(
        0.02,
        description="Share of the training time for pictures in TensorBoard, besides those at snapshots and at "
        "the end; 0: none at all.",
    )

    @property
    def compiles_on_cuda(self) -> bool:
        """Whether a fit on a GPU tries the compiled step."""
        return self.compile == "always" or (self.compile == "auto" and self.steps >= LONG_FIT_STEPS)

    @property
    def losses(self) -> list[str]:
        """The names of the enabled ``extra_losses``."""
        return [name for name, weight in self.extra_losses.items() if weight]

    @property
    def losses_and_rule(self) -> list[str]:
        """The names of all plug-ins that get the batches."""
        return [self.match_weights, *self.losses] if self.match_weights else self.losses
