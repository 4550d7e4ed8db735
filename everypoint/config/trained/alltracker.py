"""Options of AllTracker, as a tracker and as a source of matches."""

from __future__ import annotations

from typing import Annotated

from pydantic import Field, PositiveFloat, PositiveInt

from everypoint.config.base import Options, Runtime, Weights


class AllTrackerOptions(Options):
    """AllTracker, a network that follows every pixel of a frame at once."""

    weights: Weights = Field(
        "alltracker",
        description="`alltracker`, `alltracker-tiny` (smaller and faster), `robotracker` (the same network, tuned for "
        "robots), or the path of a weight file.",
    )
    resolution: PositiveInt | None = Field(
        None, description="Shrink frames for the network so that the shorter side has at most this many pixels."
    )
    iterations: PositiveInt = Field(4, description="Updates per window of 16 frames. 1 costs a quarter and is cruder.")
    visibility: Annotated[float, Field(ge=0, le=1)] = Field(
        0.6, description="Least visibility times confidence that counts as visible."
    )
    memory_gib: Runtime[PositiveFloat] = Field(
        1.0,
        description="Memory for features of frames and for correlations, half each. With less, both are computed again "
        "where they are needed. A window takes 16 MB per frame of 480x854 besides.",
    )
