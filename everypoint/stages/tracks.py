"""Stage tracks: every query followed through all frames, written in coordinates of the original video."""

from __future__ import annotations

import logging
import shutil
from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import Any

from everypoint.artifacts.points import load_queries, load_refill, load_roles
from everypoint.artifacts.stored_tracks import save_tracks, save_tracks_csv
from everypoint.clip.objects import objects_in
from everypoint.clip.opening import of_job
from everypoint.clip.queries import Request
from everypoint.config.trackers import parse_preset
from everypoint.jobs.device import prepare
from everypoint.video.discover import Entry

VERSION = 22

logger = logging.getLogger(__name__)


def run(
    *,
    queries: str,
    options: Mapping[str, Any],
    preset: str,
    seed: int,
    output: str,
    table: str,
    device: str,
    threads: int,
    frames: str | None = None,
    meta: str = "",
    entry: Entry | None = None,
    flow: Sequence[str] = (),
    rival: Sequence[str] = (),
    features: str | None = None,
    model: str | None = None,
    original: Entry | None = None,
    objects: str | None = None,
    geometry: str | None = None,
) -> None:
    """Write ``tracks.npz`` (``output``) and ``tracks.csv`` (``table``) of one video and preset."""
    from everypoint.clip.clip import Clip
    from everypoint.reconstruction.result import load_geometry

    chosen = parse_preset(options)
    prepare(device, threads, network=chosen.needs_device or (chosen.uses_torch and device != "cpu"))
    footage = of_job(frames or meta, frames, entry or original, resized=original is None, device=device, seed=seed)
    video = footage.meta
    unfinished = Path(output).with_name(f"unfinished-{VERSION}")
    stored: dict[str, Any] = {"model": model, "flow": flow, "rival": rival, "features": features}
    clip = Clip.of(footage, preset, chosen, **stored, reuse=False, threads=threads, unfinished=unfinished)
    if video.cuts and not clip.ends_at_cuts:
        logger.warning("%s has a cut at frame %s; tracks cross it", video.name, ", ".join(map(str, video.cuts)))
    request = Request(*load_queries(queries), load_roles(queries), load_refill(queries))
    result = clip.answer(request, objects_in(objects, video), load_geometry(geometry) if geometry else None)
    save_tracks_csv(table, result)
    save_tracks(output, result)
    shutil.rmtree(unfinished, ignore_errors=True)
