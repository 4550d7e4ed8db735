"""Direct flows: RAFT from a few anchor frames to all other frames."""

from __future__ import annotations

import math

from pydantic import Field, PositiveInt

from everypoint.config.base import Options, Weights

MIN_ANCHOR_GAP_FRAMES = 16
ENCODING_SECONDS, UPDATE_SECONDS = 1.8e-4, 0.9e-4  # of one core, per cell
FEATURE_BYTES, FLOW_BYTES = 516, 140  # per cell


class DirectOptions(Options):
    """RAFT from a few anchor frames to all others. Its matches do not drift, and are candidates of the selection."""

    weights: Weights = Field("raft-sintel", description="An asset's name or the path of a weight file.")
    cells: int = Field(
        2304, ge=256, le=20_000, description="Frames are shrunk to about this many cells of 8 x 8 pixels."
    )
    iterations: PositiveInt = Field(4, description="Updates of the network per flow.")
    anchors: int = Field(
        3, ge=1, le=16, description="Anchor frames per temporal window, at most. They are at least 16 key frames apart."
    )

    def anchor_frames(self, frames: int) -> range:
        """The anchors among so many frames.

        >>> [list(DirectOptions().anchor_frames(frames)) for frames in (10, 32, 96)]
        [[0], [0, 16], [0, 32, 64]]
        """
        return range(0, frames, max(MIN_ANCHOR_GAP_FRAMES, math.ceil(frames / self.anchors)))

    def seconds(self, frames: int) -> float:
        """The time of one core for a temporal window in which all anchors are needed."""
        updates = self.iterations * len(self.anchor_frames(frames))
        return frames * self.cells * (ENCODING_SECONDS + UPDATE_SECONDS * updates)

    def disk(self, frames: int) -> float:
        """Bytes of the flows of such a window."""
        return FLOW_BYTES * frames * self.cells * len(self.anchor_frames(frames))

    def megabytes(self, frames: int) -> float:
        """Memory of the network, the encoded frames and the flows."""
        return 300 + (FEATURE_BYTES * frames * self.cells + self.disk(frames)) / 1e6
