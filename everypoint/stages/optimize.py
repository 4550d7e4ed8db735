"""Stage optimize: one globally consistent motion model of one video, from its long tracks or matches."""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import Any

from everypoint.config.trackers import parse_preset
from everypoint.jobs.device import prepare

VERSION = 3


def run(
    *,
    matches: str,
    frames: str,
    options: Mapping[str, Any],
    seed: int,
    output: str,
    device: str,
    depth: str | None = None,
    preset: str = "",
) -> None:
    """Write ``model.pt``, ``train.jsonl`` and TensorBoard events into the folder of ``output``.

    A try that was killed goes on from its last checkpoint. ``matches`` may be a file of long tracks, and ``depth`` is
    the prior that a model starts from.
    """
    from everypoint.motion.fit import optimize

    place = prepare(device, threads=1)  # torch adds up gradients in an order that depends on the number of threads
    prior = Path(depth) if depth else None
    chosen = parse_preset(options)
    optimize(Path(matches), Path(frames).parent, chosen, Path(output).parent, place, seed, prior, preset)
