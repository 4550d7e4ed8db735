"""The tracker without a model, whose tracks are averaged with those of a motion model."""

from __future__ import annotations

from pydantic import Field

from everypoint.config.base import Options
from everypoint.config.direct import DirectOptions
from everypoint.config.features import Features


class SecondTrackerOptions(Options):
    """`quick` also follows each query, or `best` if there are direct matches. It shares the model's `semantic`."""

    features: Features | None = Field(None, description="Its appearance features. Null: those of the model.")
    direct: DirectOptions | None = Field(
        None, description="RAFT's direct matches. Null: by the weights of `long_tracks.raft`, if that is set."
    )
