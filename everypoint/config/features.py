"""Feature maps, which tell whether two points look alike."""

from __future__ import annotations

import re
from typing import ClassVar, Literal

from pydantic import Field, PositiveInt

from everypoint.config.base import Method, Weights, choice
from everypoint.config.cost import NOTES, TORCH_MB, Cost, Size
from everypoint.config.precision import HALF_PRECISION, PRECISION, HalfPrecision, Precision

_PATCH = re.compile(r"vit(?P<kind>[sb])(?P<patch>\d+)")
_SECONDS = {"dino-vits16": 6.0, "dino-vits8": 50.0, "dinov2-vits14": 4.0, "dinov2-vits14-reg": 4.0}  # per megapixel
_MIN_SHRUNK_PIXELS = 640 * 360  # smaller frames take little time, and need all their cells


class FeatureMethod(Method):
    """One feature map per frame."""

    def map_size(self, size: Size) -> tuple[int, int, int]:
        """Cells and channels (h, w, C) of the map of one frame."""
        raise NotImplementedError

    def disk(self, size: Size) -> float:
        """Bytes of all maps, in float16."""
        height, width, channels = self.map_size(size)
        return 2 * size.frames * height * width * channels + NOTES


class RaftEncoder(FeatureMethod):
    """RAFT's own feature map at 1/8 of the frame, for machines without the weights of a vision transformer."""

    kind: Literal["raft-encoder"] = "raft-encoder"
    implementation: ClassVar[str] = "everypoint.correspondences.features.raft_encoder"

    weights: Weights = Field("raft-things", description="An asset's name or the path of a weight file.")

    def map_size(self, size: Size) -> tuple[int, int, int]:
        return max(8, -(-size.height // 8)), max(8, -(-size.width // 8)), 128 if "small" in self.weights else 256

    def cost(self, size: Size) -> Cost:
        return Cost(1.0 * size.frames * size.megapixels, TORCH_MB + 900 * size.megapixels, disk=self.disk(size))


class ResNet(FeatureMethod):
    """The first two stages of ResNet-18, with timm's weights: the cheapest features, at 1/8 of the frame."""

    kind: Literal["resnet"] = "resnet"
    implementation: ClassVar[str] = "everypoint.correspondences.features.resnet"

    weights: Weights = Field("resnet18", description="An asset's name or the path of a weight file.")
    scale: float = Field(
        1.0,
        ge=0.5,
        le=1,
        description="Frames are shrunk by this factor for the network, but not below the area of 640x360 pixels.",
    )
    precision: Precision = Field("auto", description=PRECISION)

    def map_size(self, size: Size) -> tuple[int, int, int]:
        scale = self._scale_for(size)
        return max(1, round(scale * size.height / 8)), max(1, round(scale * size.width / 8)), 128

    def cost(self, size: Size) -> Cost:
        megapixels = self._scale_for(size) ** 2 * size.megapixels
        return Cost(0.3 * size.frames * megapixels, TORCH_MB + 300 * megapixels, disk=self.disk(size))

    def _scale_for(self, size: Size) -> float:
        return min(1.0, max(self.scale, (_MIN_SHRUNK_PIXELS / max(size.pixels, 1)) ** 0.5))


class Vit(FeatureMethod):
    """A vision transformer trained without labels, through timm: DINO or DINOv2."""

    kind: Literal["vit"] = "vit"
    implementation: ClassVar[str] = "everypoint.correspondences.features.vit"

    model: Literal[
        "dino-vits16", "dino-vits8", "dinov2-vits14", "dinov2-vits14-reg", "dinov2-vitb14", "dinov2-vitb14-reg"
    ] = Field("dino-vits16", description="The network.")
    weights: Weights | None = Field(
        None, description="An asset's name, the path of a weight file, timm, or timm@REVISION. Null: the model's asset."
    )
    resize: Literal["omnimotion", "omnitrackfast"] = Field(
        "omnimotion",
        description="omnimotion: the shorter side becomes short_side and the other a multiple of four patches (of 64 "
        "pixels with dino-vits8). omnitrackfast: both sides are cut down to whole patches.",
    )
    short_side: PositiveInt | None = Field(
        None, description="With resize omnimotion, pixels of the shorter side. Null: 480, or 420 with patches of 14."
    )
    precision: HalfPrecision = Field("half-on-gpu", description=f"Arithmetic of the products. {HALF_PRECISION}")

    @property
    def weights_or_default(self) -> str:
        """The weights that are used: an asset's name or a path."""
        return self.weights or self.model

    def map_size(self, size: Size) -> tuple[int, int, int]:
        network = _PATCH.search(self.model)
        patch, channels = int(network["patch"]), {"s": 384, "b": 768}[network["kind"]]
        if self.resize == "omnitrackfast":
            return max(size.height // patch, 1), max(size.width // patch, 1), channels
        short = self.short_side or (420 if self.model.startswith("dinov2") else 480)
        group = 64 // patch * patch
        long = short * max(size.height, size.width) // min(size.height, size.width) // group * group
        high, wide = (long, short) if size.height > size.width else (short, long)
        return high // patch, wide // patch, channels

    def cost(self, size: Size) -> Cost:
        seconds = _SECONDS.get(self.model, 25.0) * size.frames * size.megapixels
        return Cost(seconds, TORCH_MB + 400 + 1500 * size.megapixels, single=0.04 * size.frames, disk=self.disk(size))


Features = choice(FeatureMethod)
