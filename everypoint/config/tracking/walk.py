"""Options of multi-interval flow chaining."""

from __future__ import annotations

from typing import Annotated

from pydantic import Field, PositiveFloat, PositiveInt

from everypoint.config.base import Added, Options
from everypoint.config.flow import POWERS


class WalkOptions(Options):
    """Flow chaining: how a track chooses among the candidates that flows over several intervals give."""

    cycle_threshold: PositiveFloat = Field(
        3.0, description="A step whose forward-backward error exceeds this many pixels counts as occluded."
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
    boundary_radius: Annotated[float, Field(ge=0)] = Field(
        0.0,
        description="At motion boundaries, flows up to this many pixels around a point compete for it. 0 uses its own.",
    )
    boundary_gain: Annotated[float, Field(gt=0, le=1)] = Field(
        0.6, description="A neighbouring flow wins if its patches differ by less than this share of the point's own."
    )
    slip_fall: Annotated[float, Field(ge=0)] = Field(
        0.0,
        description="A step in which the similarity to the query (cosine) falls by more than this, while the pixels "
        "change too, counts as drift onto another surface. 0 disables the check.",
    )
    refuse_leaps: Added[bool] = Field(
        False, description="Reject a step over several frames if the frame-to-frame flows lead elsewhere."
    )
