"""Exports of what follows from tracks: measures, training labels, and the motion of a surface."""

import functools
import logging
import os
from collections.abc import Callable, Mapping
from pathlib import Path
from typing import Any

from numpy.typing import ArrayLike

from everypoint.applications.exports import after_effects, blender, nuke
from everypoint.applications.exports.crop import warn_of_crop
from everypoint.applications.exports.footage import save_stabilised
from everypoint.applications.exports.labels import save_labels
from everypoint.applications.exports.shape_of_motion import save_shape_of_motion
from everypoint.applications.measure.curves import measures_of
from everypoint.applications.measure.plane import Plane, plane_of
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.rates import advice
from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.config.applications.exports import DERIVED, LABELS, MEASURES, SHAPE_OF_MOTION
from everypoint.errors import InputError

TEXTS: dict[str, Callable[[Plane, int], str]] = {
    f"{name}-{what}": write
    for name, program in {"nuke": nuke, "after-effects": after_effects, "blender": blender}.items()
    for what, write in {
        "corner-pin": program.corner_pin,
        "transform": program.transform,
        "stabilise": functools.partial(program.transform, stabilise=True),
    }.items()
}

log = logging.getLogger(__name__)


def write_derived(
    tracks: Tracks,
    out: str | os.PathLike[str],
    kind: str,
    *,
    first: int | None = None,
    corners: ArrayLike | None = None,
    frame: int | None = None,
    perspective: bool = False,
    video: str | os.PathLike[str] = "",
    limit: int | None = None,
    measure: Mapping[str, Any] | None = None,
) -> str:
    """Write a format of :data:`DERIVED`, and say what it holds. The options are those of ``everypoint export``."""
    known, count = DERIVED[kind], len(tracks.query_ids)
    if kind == SHAPE_OF_MOTION:
        return f"{count} tracks in {save_shape_of_motion(Path(out), tracks, video)} files"
    if "video" in known.options and not video:
        raise InputError(f"{kind} needs the frames", cure="name the video from which the tracks were made")
    if kind == MEASURES:
        measures_of(tracks, measure or {}).save(out)
        return f"measures of {count} tracks"
    if kind == LABELS:
        return f"{save_labels(Path(out).expanduser(), tracks, Path(video), limit)} frames labelled"
    plane = plane_of(tracks, corners, frame)
    if weak := int((plane.support < min(4, count)).sum()):
        log.warning("too few points are visible to place the surface exactly in %d of the frames", weak)
    if known.first is None:
        save_stabilised(Path(out), plane, video, perspective)
    else:
        if (times := tracks.meta.get("times")) and not kind.startswith("blender") and "timed_by" not in tracks.meta:
            log.warning("%s: %s", tracks.meta.get("video", out), advice(times))
        if not kind.startswith("blender"):  # whose script adapts
            warn_of_crop(tracks.meta, tracks.frame_size)
        atomic.write_text(out, TEXTS[kind](plane, known.first if first is None else first))
    return f"a surface of {count} tracks, with frame {tracks.source_frames[plane.frame]} as the reference"
