"""The thresholds and costs of multi-interval flow chaining. Its callers fix them, and no configuration has them."""

from __future__ import annotations

from typing import Annotated

from pydantic import Field, PositiveFloat, PositiveInt

from everypoint.config.base import Options
from everypoint.config.flow import POWERS


class WalkOptions(Options):
    """Flow chaining: how a track chooses among the candidates that flows over several intervals give."""

    cycle_threshold: PositiveFloat = Field(
        3.0, description="A flow whose forward-backward error exceeds this many pixels counts as occluded."
    )
    cycle_relative: Annotated[float, Field(ge=0)] = Field(
        0.05, description="The threshold grows by this many pixels per pixel of motion."
    )
    intervals: tuple[PositiveInt, ...] = Field(POWERS, description="Gaps of the flows that a track may use.")
    step_cost: PositiveFloat = Field(0.005, description="Cost of any step. Larger values prefer few long steps.")
    occlusion_cost: PositiveFloat = Field(5.0, description="Cost of a step whose check fails.")
    appearance_cost: Annotated[float, Field(ge=0)] = Field(
        2.0, description="Cost of a candidate's appearance, times 1 minus its cosine with the query."
    )
    appearance_threshold: float = Field(
        0.1, description="A candidate is rejected if its cosine with the query is below this ..."
    )
    step_appearance_threshold: float = Field(0.3, description="... and that with the previous position below this.")
