"""Converts points between the frames of the source, which documents count, and the frames in use, which trackers count.

``page/range.js`` does the same in the page.
"""

import itertools
from collections.abc import Sequence

import numpy as np

from everypoint.base.artifacts.points import NO_RANGE
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.points.frames_in_use import rows_in_use
from everypoint.data.points.query_rows import Place, Rows
from everypoint.interfaces.viewer.document.items import Marked, query_first


def in_use(points: Sequence[Marked], meta: VideoMeta) -> list[Marked]:
    """The points as a run of the frames in use tracks them. One without a visible label there has no places."""
    labels = [(n, place) for n, point in enumerate(points) for place in point.places]
    numbers = [(n, place.t, NO_RANGE if place.until is None else place.until) for n, place in labels]
    track, t, until = np.array(numbers, np.int64).reshape(-1, 3).T
    x, y, visible = np.array([place[1:4] for _, place in labels], np.float64).reshape(-1, 3).T
    rows, used = rows_in_use(Rows([], track, np.zeros_like(t), t, x, y, visible > 0, until), meta)
    places: list[list[Place]] = [[] for _ in points]
    for n, place in itertools.compress(zip(track, rows.places(), strict=True), used):
        places[n].append(place)
    return [point._replace(places=query_first(own)) for point, own in zip(points, places, strict=True)]


def in_source(point: Marked, start: int, stride: int) -> Marked:
    """A point whose places count the frames in use, with the frame numbers of the source."""
    places = [
        place._replace(t=start + stride * place.t, until=None if place.until is None else start + stride * place.until)
        for place in point.places
    ]
    return point._replace(places=places)
