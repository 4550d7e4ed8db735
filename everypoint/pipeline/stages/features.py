"""Stage features: one feature map a frame, for the appearance check; of long videos in parts that are joined."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path

from everypoint.base.artifacts.video import load_frames
from everypoint.config.features import FeatureMethod, ResNet
from everypoint.pipeline.jobs.device import prepare
from everypoint.pipeline.jobs.parts import part_of, part_range
from everypoint.pipeline.stages.framework.declaration import GpuChoice, Role, Stage

VERSION = 1


def run(
    *,
    frames: Path,
    options: FeatureMethod,
    output: Path,
    device: str,
    threads: int,
    part: str = "",
    parts: Sequence[Path] = (),
) -> None:
    """Write ``features.npy``, float16 [T, h, w, C], covering the frame.

    ``part`` chooses some of the frames. With ``parts``, the files of all parts, these are only joined.
    """
    from everypoint.correspondences.features.stored import compute_features, join_features

    if parts:
        join_features(parts, output)
        return
    images = load_frames(frames.parent)
    chosen = part_range(len(images), *part_of(part or "1of1"))
    compute_features(images[chosen.start : chosen.stop], options, output, prepare(device, threads))


STAGE = Stage(
    __name__,
    per="method",
    role=Role.EXPENSIVE,
    outputs=("features.npy", "features.json"),
    is_large=True,
    unkeyed=("parts",),
    weights=lambda step: [step.options],
    gpu_speed=60.0,
    needs_device=lambda step: step.options.needs_device and not step.parts,
    gpu_choice=lambda step: GpuChoice.IF_LONG if isinstance(step.options, ResNet) else GpuChoice.ALWAYS,
    cost=lambda step: step.options.cost(step.video.size),
    imports=("torch",),
)
