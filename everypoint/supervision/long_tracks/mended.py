"""Long tracks that go on where DINOv2 finds them, so that a model learns the legs and tails that the flows lose."""

from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from everypoint.base.artifacts.long_tracks import LongTracks
from everypoint.base.track_arrays import TrackArrays
from everypoint.correspondences.features.key_frames import KeyFrames
from everypoint.trackers.redetection.semantic.search import MIN_MOTION, SemanticSearch

CONFIDENCE = 0.55  # of a visible long track, which has none of its own: an example of its point, but not a sure one
BRIDGED_FRAMES = 8  # a model bridges so short a loss more exactly than a match does
LEARNED_ABOVE = (8, 40), (0.75, 0.4)  # higher than `VISIBLE_ABOVE` of the search: a model learns wrong matches too
SEARCHED_SHARE = 0.25  # of the tracks, at most


def mended(tracks: LongTracks, count: int, images: np.ndarray, keys: KeyFrames, cuts: Sequence[int]) -> LongTracks:
    """The tracks with their key frames, in which those of the first ``count`` that move and get lost were searched.

    The key frames are stored even if no track is lost. A query may be, and their absence means missing weights.
    """
    if not keys.provide(range(len(keys.times))):
        return tracks
    lost_frames = (~tracks.visible[:count]).sum(1)
    out = replace(tracks, xy=tracks.xy.copy(), visible=tracks.visible.copy(), **keys.arrays())
    home, motion = _on_key_frames(tracks, keys)
    lost = np.flatnonzero((lost_frames > BRIDGED_FRAMES) & (motion[:count] >= MIN_MOTION))
    lost = lost[np.argsort(-lost_frames[lost], kind="stable")[: round(SEARCHED_SHARE * count)]]
    for first in np.unique(tracks.first[lost]).tolist():
        rows = lost[tracks.first[lost] == first]
        frames = range(first, first + tracks.span)
        own_cuts = [cut - first for cut in cuts]
        search = SemanticSearch(images[first : frames.stop], keys.within(frames), own_cuts, None, LEARNED_ABOVE)
        queries = np.column_stack([home[rows] - first, tracks.xy[rows, home[rows] - first]])
        visible = tracks.visible[rows].T
        found = search.redetect(TrackArrays(tracks.xy[rows].swapaxes(0, 1), visible, CONFIDENCE * visible), queries)
        out.xy[rows] = found.tracks.swapaxes(0, 1)
        out.visible[rows] = found.visible.T
    return out


def _on_key_frames(tracks: LongTracks, keys: KeyFrames) -> tuple[np.ndarray, np.ndarray]:
    """Of the key frames that show each track: the frame [N] in which it moves most against the camera, and how much."""
    home = np.zeros(len(tracks.xy), int)
    most = np.zeros(len(tracks.xy))
    for k, t in enumerate(keys.times.tolist()):
        rows, xy = tracks.shown(t)
        frame = keys.known[k]
        motion = frame.motion().ravel()[frame.grid.numbers(frame.grid.to_cells(xy))]
        home[rows[motion > most[rows]]] = t
        most[rows] = np.maximum(most[rows], motion)
    return home, most
