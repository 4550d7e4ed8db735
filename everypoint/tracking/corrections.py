"""Tracks that a person has corrected: exactly through every place that was given, repaired around it.

Each given place is tracked by itself, both ways in time, by the preset's own tracker. So every frame has several places
where the point may be, one from each given place, its query included. Those are chosen that were tracked from near in
time, with confidence, look like the given places, and do not jump. Where others agree with them, they are averaged.
"""

from __future__ import annotations

import itertools
from collections.abc import Callable

import numpy as np

from everypoint.artifacts.points import NO_CORRECTIONS, Corrections
from everypoint.tracking.base import Rated, TrackArrays
from everypoint.tracking.step1_walk.boundary import difference, patches

__all__ = ["NO_CORRECTIONS", "Corrections", "correct"]

AGREE = 4.0  # px between places that mean the same point
AWAY = 1.0  # price of each frame between a place and the one that it was tracked from
DOUBT = 30.0  # price of a place without any confidence; with more, a track that is sure but wrong defies corrections
UNLIKE = 0.1  # price of each level (0..255, summed over channels) by which it differs from the given places
JUMP = 0.2  # price of each px from one place to the next ...
FAR = 20.0  # ... up to so many px
WRONG = 1e4  # price of passing a given place by ...
ASTRAY = 20.0  # ... and of each frame after that, if it was far


def correct(
    found: TrackArrays | Rated,
    queries: np.ndarray,
    corrections: Corrections,
    follow: Callable[[np.ndarray], TrackArrays | Rated],
    images: np.ndarray,
) -> Rated:
    """Put the tracks of queries [N, 3] right.

    Args:
        found: the tracks [T, N] of the queries alone.
        queries: (t, x, y) in index coordinates of the working frame.
        corrections: of these queries, in the same coordinates.
        follow: tracks further queries.
        images: uint8 [T, H, W, 3].
    """
    found = Rated.of(found)
    out = Rated(*(np.array(of) for of in found))
    shown = corrections.visible
    again = Rated.of(follow(corrections.places[shown])) if shown.any() else Rated(*(of[:, :0] for of in found))
    for n in np.unique(corrections.column):
        own = corrections.column == n
        places = np.concatenate([queries[n : n + 1], corrections.places[own & shown]])
        parts = zip(found, again, strict=True)
        paths = Rated(*(np.concatenate([a[:, [n]], b[:, own[shown]]], axis=1) for a, b in parts))
        hidden = hidden_from(paths.visible, places, corrections.places[own & ~shown])
        paths = paths._replace(visible=paths.visible & ~hidden)
        for one, joined in zip(out, join(paths, places, images, hidden), strict=True):
            one[:, n] = joined
        out.confidence[hidden.any(1) & ~out.visible[:, n], n] = 0  # the tracker was sure of another surface
    return out


def hidden_from(visible: np.ndarray, places: np.ndarray, marks: np.ndarray) -> np.ndarray:
    """Frames [T, K] of paths that are hidden because a person said so of the frames ``marks`` [M, 3].

    A mark without a place holds until the next place [K, 3], or until the tracker has lost the path and found it again:
    what the path shows there is another surface. Before the first place it holds backwards. A mark with a place hides
    the point in its own frame alone.
    """
    hidden = np.zeros_like(visible)
    own = places[:, 0].astype(int)
    for t, x in zip(marks[:, 0].astype(int), marks[:, 1], strict=True):
        if np.isfinite(x):
            hidden[t] = True
            continue
        for k, start in enumerate(own):
            later = range(t, start if start > t else len(visible)) if t > own.min() else range(0)
            earlier = range(t, -1, -1) if t < start else range(0)
            for way in (later, earlier):
                hidden[list(itertools.takewhile(visible[:, k].__getitem__, way)), k] = True
    return hidden


def join(paths: Rated, places: np.ndarray, images: np.ndarray, lost: np.ndarray) -> tuple[np.ndarray, ...]:
    """One track of the K paths of one point: positions [T, 2], visible [T], confidence [T], error [T].

    Args:
        paths: [T, K], from each given place.
        places: [K, 3] (t, x, y).
        images: uint8 [T, H, W, 3].
        lost: [T, K], where a path is on another surface, so that it is taken only if all are.
    """
    frames, own = np.arange(len(images)), places[:, 0].astype(int)
    away = np.abs(frames[:, None] - own)  # [T, K]
    price, at = (_prices(paths, places, images) + AWAY * away + WRONG * lost)[:, None], paths.tracks
    chosen = cheapest_path(price, lambda t: JUMP * np.linalg.norm(at[t, :, None] - at[t], axis=-1).clip(max=FAR))[:, 0]
    apart = np.linalg.norm(paths.tracks - paths.tracks[frames, chosen][:, None], axis=-1)  # [T, K]
    agree = (apart < AGREE) & (paths.visible == paths.visible[frames, chosen][:, None])
    weight = agree / np.maximum(away, 1e-6)
    weight /= weight.sum(1, keepdims=True)
    xy = (weight[..., None] * paths.tracks).sum(1)
    return (
        xy,
        paths.visible[frames, chosen],
        (weight * paths.confidence).sum(1),
        np.where(agree, weight * paths.error, 0).sum(1),
    )


def _prices(paths: Rated, places: np.ndarray, images: np.ndarray) -> np.ndarray:
    """The price of each path in every frame, float64 [T, K], but for its distance in time."""
    own = places[:, 0].astype(int)
    looks = patches(images, own, places[:, 1:])
    price = DOUBT * (1 - paths.confidence.astype(np.float64))
    for t, xy in enumerate(paths.tracks):
        here = patches(images, t, xy)
        price[t] += UNLIKE * np.min([difference(here, np.broadcast_to(look, here.shape)) for look in looks], axis=0)
    for t, place in zip(own, places, strict=True):
        off = np.linalg.norm(paths.tracks[t] - place[1:], axis=-1)
        price[t] += WRONG * (off > AGREE)
        price += ASTRAY * ((off > FAR) & ((np.arange(len(price))[:, None] - t) * (t - own) > 0))
    return price


def cheapest_path(price: np.ndarray, jumps: Callable[[int], np.ndarray]) -> np.ndarray:
    """Which of K places each of N points takes in every frame, int [T, N] (Viterbi's search).

    That is the least sum of prices [T, N, K] and of ``jumps(t)`` [N, K, K], from the frame before to frame t.
    """
    total, before = price[0], np.zeros(price.shape, int)
    for t in range(1, len(price)):
        ways = total[..., None] + jumps(t)
        total, before[t] = ways.min(1) + price[t], ways.argmin(1)
    chosen = [total.argmin(1)]
    for step in before[:0:-1]:
        chosen.append(step[np.arange(len(step)), chosen[-1]])
    return np.array(chosen[::-1])
