"""Optical flow: which pairs of frames, and the methods that compute it."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Annotated, Any, ClassVar, Literal

from pydantic import BeforeValidator, Field, PositiveFloat, PositiveInt

from everypoint.config.base import Method, Runtime, Weights, choice
from everypoint.config.cost import NOTES, PLAIN_MB, START, TORCH_MB, Cost, Size
from everypoint.config.precision import HALF_PRECISION, HalfPrecision

CPU_BATCH, CPU_VOLUME_GIB = 4, 4.0  # of RAFT, unless its options are set
POWERS = (1, 2, 4, 8, 16, 32)
BLOCK_MB = 128  # of finished flows that wait to be written into one file: 78 flows at 854x480


def _checked_gaps(value: Any) -> Any:
    """``value`` as it is if it is a plan of pairs; one clear sentence instead of one per alternative."""
    listed = value if isinstance(value, Sequence) and not isinstance(value, str) else [value]
    if value != "all" and not (listed and all(type(gap) is int and gap > 0 for gap in listed)):
        raise ValueError("gaps is `all`, the largest gap, or a list of gaps such as [1, 2, 4]")
    return value


Gaps = Annotated[Literal["all"] | int | tuple[int, ...], BeforeValidator(_checked_gaps)]


def gaps_within(frames: int, gaps: Gaps) -> list[int]:
    """The gaps between two frames of a video that get a flow.

    >>> gaps_within(10, "all")[-1], gaps_within(10, 3), gaps_within(10, (4, 1, 4, 16))
    (9, [1, 2, 3], [1, 4])
    """
    largest = frames if gaps == "all" else gaps
    chosen = range(1, largest + 1) if isinstance(largest, int) else gaps
    return sorted({gap for gap in chosen if gap < frames})


def count_pairs(frames: int, gaps: Gaps = "all") -> int:
    """How many ordered pairs (i, j) get a flow."""
    return sum(2 * (frames - gap) for gap in gaps_within(frames, gaps))


class FlowMethod(Method):
    """Optical flow between pairs of frames, always in both directions."""

    # A cheap flow is computed on the CPU when a tracker reads it, and never stored. So it can be computed for key
    # frames, regions, temporal windows and enlarged frames. Any other flow has a job of its own, for the whole video.
    is_cheap: ClassVar[bool] = False

    gaps: Gaps = Field(
        POWERS,
        description="Frames between the two of a pair: `all`, the largest gap, or a list of gaps.",
    )

    def disk(self, size: Size) -> float:
        """Bytes of all flows of a video: two int16 per pixel and pair."""
        return count_pairs(size.frames, self.gaps) * (4 * size.pixels + 22) + NOTES

    def cost_in_memory(self, size: Size) -> tuple[float, float]:
        """The core seconds and megabytes of all flows of a cheap method."""
        return self.cost(size).seconds, self.disk(size) / 1e6


class Raft(FlowMethod):
    """RAFT, large or small depending on the weights. OmniMotion: all gaps, warm start, 20 updates."""

    kind: Literal["raft"] = "raft"
    implementation: ClassVar[str] = "everypoint.correspondences.flow.raft.backend"

    weights: Weights = Field("raft-things", description="An asset's name or the path of a weight file.")
    iterations: PositiveInt = Field(12, description="Updates of the network.")
    converged_px: PositiveFloat | None = Field(
        None,
        description="On a CPU, a pair gets no further update after one that moves no vector by this many pixels. "
        "Null, and on a GPU: all pairs get all updates.",
    )
    warm_start: bool = Field(
        False, description="Start each flow from the one to the previous target, outwards from the source frame."
    )
    refine: bool = Field(
        False,
        description="Refine each flow by a patch search at full resolution on the CPU. Tracks then drift less.",
    )
    precision: HalfPrecision = Field(
        "half-on-gpu",
        description=f"Arithmetic of the convolutions. {HALF_PRECISION} Correlation and positions stay in float32.",
    )
    batch: Runtime[PositiveInt | None] = Field(
        None,
        description="Frame pairs per network call. More need more memory. Null: 4 on a CPU, which computes them side "
        "by side, and on a GPU as many as suit its free memory.",
    )
    lookup: Runtime[Literal["auto", "volume", "sampled"]] = Field(
        "auto",
        description="Hold all correlations of a pair, or compute those looked up. `auto` chooses by volume_gib.",
    )
    volume_gib: Runtime[PositiveFloat | None] = Field(
        None,
        description="With lookup `auto`, the largest size of all correlations of a call, in GiB. Null: 4 on a CPU, and "
        "half of the free memory on a GPU.",
    )

    def cost(self, size: Size) -> Cost:
        pairs, pixels = count_pairs(size.frames, self.gaps), size.megapixels
        seconds = pairs * pixels * (1.2 + 0.36 * self.iterations) + 2.5 * size.frames * pixels
        batch = self.batch or CPU_BATCH
        volume = min(5.4 * (pixels * 1e6 / 64) ** 2 * batch / 2**20, (self.volume_gib or CPU_VOLUME_GIB) * 1024)
        kept = min(4 * pairs * pixels, 2 * BLOCK_MB)  # one file that is being written, and the queue behind it
        memory = TORCH_MB + volume + 800 * pixels * batch + kept
        on_host = (0.2 if self.refine else 0.03) * pairs * pixels
        return Cost(seconds, memory, single=on_host, disk=self.disk(size))


class Dis(FlowMethod):
    """OpenCV's dense inverse search. It needs no weights and is a hundred times faster than RAFT."""

    kind: Literal["dis"] = "dis"
    implementation: ClassVar[str] = "everypoint.correspondences.flow.dis"
    needs_device: ClassVar[bool] = False
    is_cheap: ClassVar[bool] = True

    quality: Literal["ultrafast", "fast", "lean", "medium"] = Field(
        "medium", description="OpenCV's preset, or `lean`: our faster search, with fewer patches than `medium`."
    )
    composed: Annotated[int, Field(ge=0)] = Field(
        0,
        description="Flows over 2, 4, 8, ... up to this many frames start from the sum of two flows of half the "
        "length, which follows fast motion better. Longer flows start from zero, which bridges occlusions.",
    )

    def is_composed(self, gap: int) -> bool:
        """Whether flows over ``gap`` frames start from the sum of two shorter ones."""
        return gap <= self.composed and gap % 2 == 0

    @property
    def is_fine(self) -> bool:
        """Whether flows between neighbouring frames have a vector per pixel, and others one per 2 x 2 pixels."""
        return self.quality in ("lean", "medium")

    @property
    def seconds_per_megapixel(self) -> float:
        """Core seconds of one flow that is searched at half resolution."""
        return {"medium": 0.22, "lean": 0.045}.get(self.quality, 0.05)

    def cost(self, size: Size) -> Cost:
        pixels = size.megapixels
        seconds = self.seconds_per_megapixel * count_pairs(size.frames, self.gaps) * pixels
        return Cost(seconds, PLAIN_MB + 100 * pixels, START, disk=self.disk(size))

    def cost_in_memory(self, size: Size) -> tuple[float, float]:
        searches = count_pairs(size.frames, self.gaps)
        if self.is_fine:
            searches += 3 * 2 * (size.frames - 1)  # neighbours at full size cost four
        megapixels = searches * size.megapixels
        bytes_per_vector, pixels_per_vector = 4, 4 if self.is_fine else 16
        return self.seconds_per_megapixel * megapixels, megapixels * bytes_per_vector / pixels_per_vector


Flow = choice(FlowMethod)
