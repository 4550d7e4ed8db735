"""Options of tracks that are walked along optical flow."""

from __future__ import annotations

import functools
import logging
from typing import Annotated, Literal

from pydantic import Field, PositiveFloat, PositiveInt, model_validator

from everypoint.config.base import Added, Options, Runtime, Weights
from everypoint.config.flow import POWERS


class WalkOptions(Options):
    """How a track chooses among the flows that could carry it."""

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
        2.0, description="Cost of looking unlike the query (times 1 - cosine) when several steps compete."
    )
    appearance_threshold: float = Field(
        0.1, description="A point is on another surface if it is less like its query than this (cosine) ..."
    )
    step_appearance_threshold: float = Field(0.3, description="... and less like itself one step before than this.")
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
        False, description="Refuse a step over several frames if the flows from frame to frame lead somewhere else."
    )


class CompanionOptions(Options):
    """Points tracked all over the video, whose motion tells where a hidden point is."""

    every: Annotated[int, Field(ge=0)] = Field(
        0, description="Frames between those in which companions start. 0: none."
    )
    points: PositiveInt = Field(800, description="At most this many companions start per frame.")
    span: PositiveInt = Field(
        64, description="A companion is followed through at least this many frames before and after its start."
    )
    neighbours: Annotated[int, Field(ge=3)] = Field(8, description="Companions that vote for a hidden position.")
    radius: PositiveFloat = Field(0.1, description="How far away they may be, as a share of the frame's longer side.")
    similarity: float = Field(
        0.3,
        description="A hidden point is visible there if it looks at least this much (cosine) like itself.",
    )
    doubt: float = Field(0.5, description="A visible point that looks less like itself (cosine) may be moved there ...")
    margin: float = Field(0.1, description="... if it looks more like itself there by this much.")


class ReadoutOptions(Options):
    """How tracks are refined by all flows between their frames."""

    agreement: PositiveFloat = Field(3.0, description="Distance in pixels within which flows agree.")
    recover_support: PositiveInt = Field(
        2, description="Agreeing flows that make a frame visible which the walk called occluded."
    )
    recover_error: PositiveFloat = Field(
        5.0, description="Largest forward-backward error in pixels of a flow that counts for this."
    )
    companions: CompanionOptions = CompanionOptions()


class PointOptions(Options):
    """RAFT at single points, which finds lost points again."""

    weights: Weights = Field("raft-sintel", description="An asset's name or the path of a weight file.")
    resolution: PositiveInt | None = Field(
        None, description="Shrink frames for the network so that the shorter side has at most this many pixels."
    )
    cells: Annotated[int, Field(ge=4, le=16)] = Field(
        6, description="The network sees a square of this many cells of 8 x 8 pixels around a point."
    )
    iterations: PositiveInt = Field(4, description="Updates of the network per match.")
    precision: Added[Literal["float32", "int8"]] = Field(
        "float32",
        description="Arithmetic in which frames are encoded. `int8` is two to three times as fast on x86 processors; "
        "other devices use float32.",
    )
    norms_every: Runtime[PositiveInt] = Field(1, description="It has no effect; `precision` saves more time.")
    flows: bool = Field(
        False, description="The network also computes the flows of flow.composed, with as many updates, for all pixels."
    )

    @model_validator(mode="after")
    def _retired(self) -> PointOptions:
        if self.norms_every != 1:
            _warn_once("points.norms_every has no effect any more; remove it")
        return self


_warn_once = functools.cache(logging.getLogger(__name__).warning)
