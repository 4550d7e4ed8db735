"""Long tracks, and how a motion model learns from them."""

from pydantic import Field, PositiveFloat, PositiveInt

from everypoint.config.base import Options
from everypoint.config.features import ResNet
from everypoint.config.models import Weight

MOST_FRAMES = 600  # of one model
SPAN_FRAMES = 96  # of one track, at most
JOINED_ABOVE = 32  # frames of a video above which broken tracks are joined


class TrackLosses(Options):
    """Losses on long tracks. They replace a model's own losses on matches, except those of OmniMotion's rays."""

    scale: PositiveFloat = Field(5.0, description="An error e in px costs s log(1 + e / s) with this s.")
    depth: Weight = Field(20.0, description="A visible point lies on the depth map.")
    occlusion: Weight = Field(6.0, description="An occluded point lies behind it.")
    smoothness: Weight = Field(50.0, description="lattice: its acceleration, which decides where occluded points go.")
    prior: Weight = Field(1.0, description="The depth maps stay near the depth prior, if there is one.")


class LongTrackOptions(Options):
    """Thousands of points, followed along the flows. Whole tracks of the trackers and files in `sparse` join them."""

    per_frame: PositiveInt = Field(250, description="Tracks that start per frame.")
    seed: int | None = Field(
        None, ge=0, description="A seed of their own, so that fits with any `seed` share them. Null: that of the fit."
    )
    features: ResNet | None = Field(
        None,
        description="Features that guide the tracks and rate their visibility, so that the preset's `features` serve "
        "only the filter. Null: those do both.",
    )
    every_frame: bool = Field(
        False,
        description="Chain the flows through every frame. False: if a cheap flow gives all tracks, they pass only "
        "through key frames, which are chosen by motion.",
    )
    selected: int = Field(
        0,
        ge=0,
        description=f"The selection mends at most this many tracks per {SPAN_FRAMES} frames, which seem to have left a "
        "resting point. 4000 suits robots at a plain table.",
    )
    losses: TrackLosses = TrackLosses()
