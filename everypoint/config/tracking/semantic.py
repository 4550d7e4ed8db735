"""Semantic re-detection: DINOv2 finds the points that the flows have lost."""

from pydantic import Field

from everypoint.config.base import Options, Weights
from everypoint.config.cost import Size
from everypoint.config.precision import PRECISION, Precision
from everypoint.errors import AssetError

DEFAULT_WEIGHTS = "dinov2-vits14"
MIN_SIDE_PX = 140  # of frames that are searched: ten of the network's patches
KEPT_WINDOWS = 24  # of a long video, whose key frames stay in memory: 9 MB each by default
ALL_CELLS_PX, MIN_CELLS_SHARE = 168_000, 0.35  # frames with fewer pixels get fewer cells, down to this share
SMALL_FRAME_PX = 84_000  # below which the search gains little
BYTES_PER_CELL = 385
SECONDS_PER_CELL = 0.8e-3  # of one core


class SemanticOptions(Options):
    """DINOv2 ViT-S/14 on key frames, in which lost points such as feet and tails are searched."""

    weights: Weights = Field(
        DEFAULT_WEIGHTS,
        description="An asset's name or the path of a weight file. If the default is not available, there is a "
        "warning and no search.",
    )
    every: int = Field(3, ge=1, le=8, description="Frames from one key frame to the next.")
    cells: int = Field(700, ge=16, le=10_000, description="Patches per key frame. They are smallest on what moves.")
    precision: Precision = Field("auto", description=PRECISION)

    def for_frames(self, size: tuple[int, int]) -> SemanticOptions:
        """The options of ``quick`` for frames of ``size`` (H, W). Small ones get fewer cells.

        Their matches are coarser, so they also get only every second key frame.
        """
        share = min(1, max(MIN_CELLS_SHARE, size[0] * size[1] / ALL_CELLS_PX))
        every = self.every * (2 if size[0] * size[1] < SMALL_FRAME_PX else 1)
        return self.model_copy(update={"cells": round(share * self.cells), "every": every})

    def seconds(self, size: Size) -> float:
        """The time of one core for a video in which points are lost throughout."""
        return SECONDS_PER_CELL * self._all_cells(size)

    def disk(self, size: Size) -> float:
        """Bytes of all key frames."""
        return BYTES_PER_CELL * self._all_cells(size)

    def megabytes(self, size: Size) -> float:
        """Memory of the network, the key frames and their flows."""
        return 250 + self.disk(size) / 1e6 if self._all_cells(size) else 0.0

    def _all_cells(self, size: Size) -> float:
        return self.cells * size.frames / self.every if min(size.height, size.width) >= MIN_SIDE_PX else 0.0


def without_weights(error: AssetError) -> str:
    """The warning for default weights that are not available."""
    return (
        f"Lost points are not searched with DINOv2, so legs and tails may stay behind: {error.what}. "
        f"Run `everypoint assets fetch {DEFAULT_WEIGHTS}` with a network, or set the preset's option semantic to null."
    )
