"""Depth priors: how far away every pixel is, and which pixels can be relied on."""

from __future__ import annotations

from typing import ClassVar, Literal

from pydantic import Field, PositiveFloat

from everypoint.config.base import Method, Weights, choice
from everypoint.config.cost import NOTES, TORCH_MB, Cost, Size

PARALLAX_SIDE = 256  # cells along the longer side of a depth map from parallax


class DepthMethod(Method):
    """A depth map of every frame."""

    has_outliers: ClassVar[bool] = True  # whether single points of its maps may be far off
    network_cost: ClassVar[Cost] = Cost(0.0, 0.0)  # of one frame

    def cells(self, size: Size) -> float:
        """Cells of one map."""
        return size.pixels

    def disk(self, size: Size) -> float:
        """Bytes of all maps: float16, and one byte of the mask."""
        return 3 * size.frames * self.cells(size) + NOTES

    def cost(self, size: Size) -> Cost:
        """What the network takes, and reading, masking and writing."""
        masking = 2.0 if self.has_outliers else 0.05
        seconds = size.frames * (self.network_cost.seconds + masking * size.megapixels)
        return Cost(seconds, TORCH_MB + self.network_cost.megabytes + 400 * size.megapixels, disk=self.disk(size))


class ConstantDepth(DepthMethod):
    """One depth everywhere, for scenes of which nothing is known."""

    kind: Literal["constant"] = "constant"
    implementation: ClassVar[str] = "everypoint.supervision.depth.constant"
    needs_device: ClassVar[bool] = False
    has_outliers: ClassVar[bool] = False

    value: PositiveFloat = Field(1.0, description="The depth in metres.")

    def cells(self, size: Size) -> float:
        return 1.0


class DepthFiles(DepthMethod):
    """Depth that you have: a folder with one file per frame, or one file for the whole video."""

    kind: Literal["file"] = "file"
    implementation: ClassVar[str] = "everypoint.supervision.depth.file"
    needs_device: ClassVar[bool] = False

    folder: str | None = Field(
        None,
        description="The folder or file; `{video}` stands for the name. Null: raw_depth/depth in the video's own "
        "folder, or the depth images among its frames.",
    )
    unit: PositiveFloat = Field(
        0.001, description="Unit of integers with more than 8 bits, in metres. Floats are metres."
    )
    inverse: bool = Field(False, description="The values are inverse depth (disparity).")
    bright: Literal["near", "far"] = Field(
        "near",
        description="What bright means in 8-bit maps, whose depth is relative. `inverse` does not apply to them.",
    )


class DepthAnything(DepthMethod):
    """Depth Anything V2 small: relative depth, one scale per video. Needs the package transformers."""

    kind: Literal["depth-anything"] = "depth-anything"
    implementation: ClassVar[str] = "everypoint.supervision.depth.depth_anything"
    network_cost: ClassVar[Cost] = Cost(seconds=4.0, megabytes=800.0)

    weights: Weights = Field(
        "depth-anything-v2-small", description="An asset's name, a weight file or a model's folder."
    )

    def cells(self, size: Size) -> float:
        """Cells of one map, whose shorter side has 518."""
        return 518**2 * max(size.height, size.width) / min(size.height, size.width)


class ZoeDepth(DepthMethod):
    """ZoeDepth K: metric depth, as OmniTrackFast uses it. Needs the package transformers."""

    kind: Literal["zoedepth"] = "zoedepth"
    implementation: ClassVar[str] = "everypoint.supervision.depth.zoedepth"
    network_cost: ClassVar[Cost] = Cost(seconds=30.0, megabytes=3000.0)

    weights: Weights = Field("zoedepth-kitti", description="An asset's name, a weight file or a model's folder.")

    def cells(self, size: Size) -> float:
        return 384 * 512


class ParallaxDepth(DepthMethod):
    """Depth from the camera's own motion, as in the stage geometry. It needs no network, but a camera that moves."""

    kind: Literal["parallax"] = "parallax"
    implementation: ClassVar[str] = "everypoint.applications.reconstruction.depth_prior"
    needs_device: ClassVar[bool] = False
    has_outliers: ClassVar[bool] = False

    def cells(self, size: Size) -> float:
        return size.pixels * min(1.0, PARALLAX_SIDE / max(size.height, size.width)) ** 2

    def cost(self, size: Size) -> Cost:
        own = parallax_cost(size)
        return own._replace(megabytes=own.megabytes + TORCH_MB)


def parallax_cost(size: Size) -> Cost:
    """What cameras and depth from parallax take, without the process itself. The first run compiles their loops."""
    disk = ParallaxDepth().disk(size) + 10e3 * size.frames
    return Cost(0.0, 450 + 0.1 * size.frames + 2 * disk / 1e6, single=30 + 0.3 * size.frames, disk=disk)


Depth = choice(DepthMethod)
