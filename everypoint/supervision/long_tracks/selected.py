"""Mends long tracks by the selection, so that a model does not learn a table that an arm drags along.

The selection costs five times as much as chaining, so it sees only the tracks that seem to have left a resting point.
"""

from dataclasses import dataclass, replace

import numpy as np

from everypoint.base.artifacts.long_tracks import LongTracks
from everypoint.base.track_arrays import TrackArrays, batches
from everypoint.geometry import length
from everypoint.supervision.long_tracks.consensus import consensus
from everypoint.trackers.chaining.evidence import Evidence
from everypoint.trackers.quick.proposal import Sources
from everypoint.trackers.quick.selection import Selection
from everypoint.trackers.quick.video import AllFrames
from everypoint.trackers.selection.candidates import Candidate, at_rest, by_neighbours, tracked
from everypoint.trackers.selection.cues import Cues
from everypoint.trackers.track_inputs import TrackInputs, needed

RESTING_PX, APART_PX = 1.0, 4.0  # within which a track rests, and from which two positions contradict each other
MIN_RESTING_SHARE = 0.1  # of all positions under a still camera; most tracks start on what moves
UNCHANGED_LEVELS = 10  # up to which a pixel has kept its colour
MIN_FRAMES_SHARE = 0.2  # of a track's visible frames, in which it must be contradicted
NEIGHBOURS = 32  # whose consensus is a candidate
TRACKS_AT_ONCE = 1024


@dataclass
class WindowSelection:
    """The selection for N tracks of one window. The frames of their ``queries`` [N, 3] are counted from its start."""

    evidence: Evidence
    queries: np.ndarray
    chained: TrackArrays  # the tracks before their neighbours have corrected them

    def mend(self, tracks: LongTracks, most: int) -> LongTracks:
        """Replace the tracks that the selection puts elsewhere. It sees the ``most`` contradicted ones."""
        xy, visible = tracks.xy.swapaxes(0, 1), tracks.visible.T
        share = _share_of(visible, self._dragged_away(xy, visible))
        contested = np.argsort(-share, kind="stable")[: min(most, (share > MIN_FRAMES_SHARE).sum())]
        frames = AllFrames.of(TrackInputs(needed(self.evidence.images, "frames")))
        selection = Selection(frames, Cues(frames.inputs.frames, self.evidence.features, self.evidence.store))
        out = replace(tracks, xy=tracks.xy.copy(), visible=tracks.visible.copy())
        for batch in batches(len(contested), TRACKS_AT_ONCE):
            rows = contested[batch]
            found = selection.select(Sources(frames).propose(self.queries[rows], self._candidates(tracks, rows)))
            elsewhere = found.visible & (length(found.tracks - xy[:, rows]) > APART_PX)
            differs = _share_of(visible[:, rows], elsewhere) > MIN_FRAMES_SHARE
            out.xy[rows[differs]] = found.tracks.swapaxes(0, 1)[differs]
            out.visible[rows[differs]] = found.visible.T[differs]
        return out

    def _dragged_away(self, xy: np.ndarray, visible: np.ndarray) -> np.ndarray:
        """Where [T, N] a track has moved, although the pixel at its query has kept its colour.

        Nowhere if few tracks rest, which suggests a moving camera.
        """
        own, distance = self.queries[:, 0].astype(int), length(xy - self.queries[:, 1:])
        rests = visible & (distance < RESTING_PX) & (np.arange(len(xy))[:, None] != own)
        if rests.mean() < MIN_RESTING_SHARE:
            return np.zeros_like(visible)
        x, y = self.queries[:, 1:].astype(int).T
        colours = np.array([image[y, x] for image in needed(self.evidence.images, "frames")], np.int16)
        change = np.abs(colours - colours[own, np.arange(len(own))]).max(-1)
        return (distance > APART_PX) & (change <= UNCHANGED_LEVELS)

    def _candidates(self, tracks: LongTracks, rows: np.ndarray) -> list[Candidate]:
        """The candidates of some tracks.

        The outline is not among them. On a plain table, the flows drag it too, and it seems to confirm the track.
        """
        xy, visible, queries = tracks.xy[rows].swapaxes(0, 1), tracks.visible[rows].T, self.queries[rows]
        in_video = np.column_stack([tracks.first[rows] + queries[:, 0], queries[:, 1:]])
        votes = consensus(tracks, in_video, tracks.first[rows], tracks.span, NEIGHBOURS)
        return [
            tracked("track", xy, visible),
            tracked("chained", *self.chained.columns(rows)),
            by_neighbours(votes.xy.swapaxes(0, 1), None, xy),
            at_rest(queries, len(xy)),
        ]


def _share_of(visible: np.ndarray, holds: np.ndarray) -> np.ndarray:
    """The share [N] of each track's ``visible`` frames [T, N] in which something ``holds``."""
    return (visible & holds).sum(0) / visible.sum(0).clip(1)
