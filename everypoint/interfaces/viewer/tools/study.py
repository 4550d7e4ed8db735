"""Curves and surfaces of the tracks that the page shows."""

import base64
import dataclasses
from collections.abc import Sequence
from typing import Any

import numpy as np

from everypoint.base.artifacts.horizons import padded
from everypoint.base.artifacts.stored_tracks import Tracks
from everypoint.errors import InputError
from everypoint.interfaces.viewer.document.items import SentPoint
from everypoint.interfaces.viewer.opened import Opened
from everypoint.interfaces.viewer.sent import SentStudy
from everypoint.trackers.next_label import frames_to_label, uncertainty

PROPOSALS = 10  # through which the page cycles


def shown_tracks(video: Opened, points: Sequence[SentPoint], final_in: range | None = None) -> Tracks:
    """The tracks of clicked points and of those of presets: as they are now, or once they are final in some frames."""
    from everypoint.applications.exports.formats import (
        chosen,  # loaded when it is needed, since a page waits for this module
    )

    own = [point.marked() for point in points if point.source is None]
    if not points or not all(point.places for point in own):
        raise InputError("there is no track yet", cure="click a point in the video first")
    parts = [video.tracks.track(own, final_in)] if own else []
    for preset in {point.source[0] for point in points if point.source}:
        names = {point.id: point.source[1] for point in points if point.source and point.source[0] == preset}
        stored = chosen(video.run.tracks(preset), names.values())
        parts.insert(0, dataclasses.replace(stored, query_ids=np.array(list(names))))
    axes = {"xy": 1, "visible": 1, "confidence": 1, "error": 1, "queries": 0, "query_ids": 0}
    optional = {"depth": 1, "objects": 0}
    axes |= {name: axis for name, axis in optional.items() if all(getattr(of, name) is not None for of in parts)}
    joined: dict[str, Any] = {
        name: np.concatenate([getattr(of, name) for of in parts], axis) for name, axis in axes.items()
    }
    joined = dict.fromkeys(optional) | joined
    tracks = chosen(dataclasses.replace(parts[0], **joined), [point.id for point in points])
    occluded = np.zeros_like(tracks.visible)
    for n, point in enumerate(points):
        occluded[point.covered_frames, n] = True
    tracks = padded(tracks, ~occluded)
    return tracks.with_roles({point.id: point.marked().role for point in points if point.places})


def uncertain_data(video: Opened, sent: SentStudy) -> list[dict[str, Any]]:
    """The frames ``t`` between the in and out points that need a label most, each with its least certain point."""
    frames = sent.frames(video.meta.frames)
    tracks = shown_tracks(video, sent.points).between(frames[0], frames[-1])
    worst = tracks.query_ids[uncertainty(tracks).argmax(1)]
    return [{"t": frames[t], "name": str(worst[t])} for t in frames_to_label(tracks, PROPOSALS)]


def study_data(video: Opened, sent: SentStudy) -> dict[str, Any]:
    """The curves and the surface that the page asks for. Without any it only checks the options."""
    from everypoint.applications.measure.curves import measures_of
    from everypoint.applications.measure.plane import plane_of

    options, found = sent.checked(), dict[str, Any](curves=[], plane=None)
    if sent.curves:
        ids, frames = {name for one in sent.curves for name in one.ids}, sent.frames(video.meta.frames)
        tracks = shown_tracks(video, [point for point in sent.points if point.id in ids])
        measures = measures_of(tracks.between(frames[0], frames[-1]), options)  # as in an export
        found |= {"smoothing": measures.smoothing, "assumed": bool(measures.warning)}
        for asked in sent.curves:
            curves = measures.of(*asked.ids)
            value, sd, unit = curves.get(asked.what) or next(iter(curves.values()))
            value, sd = np.pad(
                [value, sd], [(0, 0), (frames.start, len(tracks.xy) - frames.stop)], constant_values=np.nan
            )
            found["curves"].append({"value": _floats(value), "sd": _floats(sd), "unit": unit})
    if sent.plane:
        tracks = shown_tracks(video, [point for point in sent.points if point.id in sent.plane.ids])
        plane = plane_of(tracks, sent.plane.corners, sent.plane.frame)
        parts = {"pin": plane.corners, "rigid": plane.rigid_corners, "motion": plane.similarities[:, :2].mT}
        found["plane"] = {name: _floats(values) for name, values in (parts | {"support": plane.support}).items()}
    return found


def _floats(values: np.ndarray) -> str:
    """Encode an array as base64 of little-endian float32."""
    return base64.b64encode(values.astype("<f4").tobytes()).decode()
