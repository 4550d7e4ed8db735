"""Options of PIPs++ as a tracker."""

from __future__ import annotations

from typing import Annotated, Literal

from pydantic import Field, PositiveFloat, PositiveInt

from everypoint.config.base import Options, Runtime, Weights

Size = tuple[Annotated[int, Field(ge=8)], Annotated[int, Field(ge=8)]]


class PipsOptions(Options):
    """PIPs++ as a tracker: no flows, no optimisation, weights of its own."""

    weights: Weights = Field("pips2", description="An asset's name or the path of a checkpoint (model-*.pth).")
    size: Size = Field((512, 896), description="[height, width] of the network's input.")
    window: Annotated[int, Field(ge=2)] = Field(
        128, description="Frames that the network sees at once. Longer videos are tracked window by window."
    )
    iterations: PositiveInt = Field(16, description="Refinement iterations per window.")
    beautify: bool = Field(False, description="Halve the updates of the last iterations, as the published demo does.")
    precision: Literal["float32", "float16", "bfloat16"] = Field(
        "float32", description="Data type of the convolutions. Positions and correlations stay in float32."
    )
    memory_gib: Runtime[PositiveFloat] = Field(
        1.0,
        description="Memory for a chunk of points or frames. Features of frames take as much again, "
        "and one window of features is added.",
    )
    visibility: PositiveFloat = Field(
        6.0,
        description="PIPs++ predicts no visibility. A point is visible if a track back from a later frame returns to "
        "within this many pixels of the network's input.",
    )
    returns: PositiveInt = Field(
        2, description="Number of frames from which points are tracked back. The cost grows with it."
    )
