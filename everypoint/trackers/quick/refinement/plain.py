"""Points on surfaces without texture, such as a painted wall or a cable: they move as the region around them moves.

On bare paint flows follow the camera's noise, or a thing that passes nearby. Support points around know better:
all that move like the point, or those of them on texture, which fast motion does not shake off, or those that move as
most of the frame does. The faint shading of the surface refines each of these motions, and decides between them.

On an edge or a cable the flows are right across it, but follow the jags of its pixels along it. Such a point stays on
its line, and goes as far along it as the support points on texture do that move across it as it does.
"""

from __future__ import annotations

import functools
from collections.abc import Iterable

import cv2
import numpy as np

from everypoint.base.track_arrays import TrackArrays, rows_of
from everypoint.geometry import length
from everypoint.trackers.alignment.lines import slid
from everypoint.trackers.alignment.texture import PLAIN, POINTS_AT_ONCE, grey_of, noise_of, surfaces_of, texture
from everypoint.trackers.quick.refinement.coherent_neighbours import motions
from everypoint.trackers.quick.refinement.shading import BLUR, align
from everypoint.trackers.quick.refinement.support_points import Block, seen_in, spread

SUPPORT_WINDOW_PX = 11  # side of the window in which the texture of a support point is measured
FEIGNED = 0.01  # share of the texture across an edge that its jags feign along it in such a window
SUPPORT_POINTS = 500  # of a frame, that are considered, so that the nearest reach far
VOTERS = 32  # more than for a lost point, because each is less exact on a plain surface

CLEARLY = 0.02  # share of the surface by which another motion must fit better ...
SURELY, FITS = 0.1, 0.45  # ... and that of the frame, which may leave so much of it unexplained at most
SAME_PX = 2.0  # from a track within which the motion of the frame says nothing new


def steady(found: TrackArrays, images: np.ndarray, queries: np.ndarray, support: Iterable[Block]) -> TrackArrays:
    """Correct the visible positions of points that start on plain surfaces. Other points stay as they are.

    Args:
        found: tracks of the queries.
        images: uint8 [T, H, W, 3].
        queries: [N, 3] (t, x, y index).
        support: points all over the video.
    """
    start, surfaces = queries[:, 0].astype(int), surfaces_of(images, queries)
    tracks, goals = found.tracks.copy(), np.full_like(found.tracks, np.nan)
    misfit, side = np.full(found.visible.shape, np.inf), max(images.shape[1:3])
    smooth = functools.cache(lambda t: cv2.GaussianBlur(images[t], (0, 0), BLUR))
    is_plain = surfaces.plain & found.visible[start, np.arange(len(start))]  # a lost point starts on another surface
    for r in np.unique(start[is_plain]).tolist():
        grey, seen = grey_of(images[r]), seen_in(support, r)
        noise = noise_of(grey)
        ratio = texture(grey, noise, SUPPORT_WINDOW_PX, FEIGNED)
        (every, textured), plain = _groups(seen, r, ratio), (ratio < PLAIN).astype(np.float32)
        asked = found.visible & is_plain & (start == r) & (np.arange(len(tracks)) != r)[:, None]
        lines, paint = asked & surfaces.line, asked & ~surfaces.line
        goals[lines] = motions(found.tracks, found.visible, lines, r, textured, side, VOTERS, surfaces.along)[:, 0]
        (times, points), with_frame = np.nonzero(paint), queries[:, 1:] + _of_frame(seen, r, len(tracks))
        # The frame's motion is blind to the track, so it must differ from it and fit much better.
        tried = (found.tracks, every, False), (found.tracks, textured, False), (with_frame, every, True)
        for like, group, blind in tried:
            motion = motions(like, found.visible, paint, r, group, side, VOTERS)
            new = length(motion[:, 0] - tracks[paint]) >= SAME_PX * blind  # not where the motion is unknown
            for t in np.unique(times[new]).tolist():
                rows, own = points[new & (times == t)], motion[new & (times == t)]
                there, differs = align((smooth(r), smooth(t), plain), queries[rows, 1:], (own[:, 0], own[:, 1:]), noise)
                better = differs < (np.minimum(misfit[t, rows] - SURELY, FITS) if blind else misfit[t, rows] - CLEARLY)
                tracks[t, rows[better]], misfit[t, rows[better]] = there[better], differs[better]
    for t, known in enumerate(np.isfinite(goals[..., 0])):
        for rows in rows_of(known, POINTS_AT_ONCE):
            tracks[t, rows] = slid(images[t], tracks[t, rows], goals[t, rows])
    return found._replace(tracks=tracks)


def _groups(seen: Block, r: int, ratio: np.ndarray) -> list[list[Block]]:
    """Some of all support points that frame r shows, and some on its strongest :func:`texture`, ``ratio`` [H, W].

    All know the motion of a plain surface best while the flows hold there. In fast motion only texture holds them.
    """
    x, y = np.rint(seen.tracks.tracks[r - seen.first]).astype(int).clip(0, np.array(ratio.shape[::-1]) - 1).T
    textured = np.flatnonzero(ratio[y, x] >= PLAIN)
    stronger = np.sort(textured[np.argsort(ratio[y, x][textured], kind="stable")[len(textured) // 2 :]])
    groups = spread(np.arange(len(x)), 2 * SUPPORT_POINTS), spread(stronger, SUPPORT_POINTS)
    return [[Block(seen.first, seen.tracks.columns(chosen))] for chosen in groups]


def _of_frame(seen: Block, r: int, frames: int) -> np.ndarray:
    """The median motion [T, 1, 2] of support points since frame r."""
    (xy, visible, _), moved = seen.tracks, np.zeros((frames, 1, 2), np.float32)
    for t in np.flatnonzero(visible.any(1)):
        moved[seen.first + t] = np.median((xy[t] - xy[r - seen.first])[visible[t]], axis=0)
    return moved
