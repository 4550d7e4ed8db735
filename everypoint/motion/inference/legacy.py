"""Refines the tracks of a model without ``calibrated``, as its release did; :mod:`.fusion` does so for newer ones.

A model is smooth, and so a little off at edges and joints. Each query therefore tries the depths around it, and keeps
the one whose track shows it best. Where the long tracks around the point see it, their consensus replaces that track,
unless the track is exact. Occluded points stay where the model has them, and templates place the visible ones.
"""

import numpy as np

from everypoint.base.artifacts.long_tracks import LongTracks
from everypoint.base.track_arrays import TrackArrays, TracksWithError
from everypoint.geometry import inside_index
from everypoint.motion.inference.readout import depths_around, map_points
from everypoint.motion.model import VideoModel
from everypoint.supervision.long_tracks.consensus import consensus
from everypoint.trackers.alignment.full_resolution import at_full_resolution, in_batches
from everypoint.trackers.alignment.templates import SAME_PX, align_templates, averaged
from everypoint.trackers.chaining.boundary import NOISE_LEVELS, contrast, difference, patches
from everypoint.trackers.track_inputs import TrackInputs

NEIGHBOURS = 16  # long tracks that vote; they are corrected already, so few suffice
MIN_EVIDENCE = 0.6  # of the consensus, from which a point is visible
MODEL_WEIGHT = 0.5  # weight of the model's confidence in that evidence
AROUND_PX = np.array([(r * np.cos(a), r * np.sin(a)) for r in (8, 20, 40) for a in np.arange(8) * np.pi / 4])  # px
SIMILAR, EQUAL = 0.25, 0.1  # differences of patches, relative to their contrast, that count as such
EXACT_FRAMES = 2.0  # an exact track has more equal patches than this
EXACT_SHARE = 0.8  # ... and this share of those that the consensus has


class Refinement:
    """Refines tracks in the frames of ``inputs``."""

    def __init__(self, model: VideoModel, tracks: LongTracks, inputs: TrackInputs) -> None:
        self._model, self._tracks, self._inputs = model, tracks, inputs

    def track(self, queries: np.ndarray, proposed: TrackArrays) -> TrackArrays:
        """Better tracks of queries [N, 3] (t, x, y index) than those that the model has ``proposed``."""
        if not len(queries):
            return proposed
        return TrackArrays(*in_batches(self._placed, proposed, queries)[:3])

    def _placed(self, proposed: TrackArrays, queries: np.ndarray) -> TracksWithError:
        """Tracks that templates have placed, at the video's own resolution if its frames were shrunk."""
        found = self._joined(queries, proposed._replace(tracks=self._in_its_layer(queries)))
        fits = align_templates(self._inputs.frames, queries, found.tracks)
        near = np.linalg.norm(fits.warp[..., 2] - found.tracks, axis=-1) <= SAME_PX
        placed = near & fits.good
        xy = np.where(placed[..., None], fits.warp[..., 2], averaged(fits, found.tracks))
        visible = (found.visible | placed) & inside_index(xy, *self._tracks.size)
        confidence = np.where(visible, np.maximum(found.confidence, 0.9 * placed), np.minimum(found.confidence, 0.49))
        xy[queries[:, 0].astype(int), np.arange(len(queries))] = queries[:, 1:]
        aligned = TracksWithError(xy, visible, confidence.astype(np.float32), np.ones(visible.shape, np.float32))
        return at_full_resolution(aligned, queries, fits.warp[..., :2], self._inputs)

    def _in_its_layer(self, queries: np.ndarray) -> np.ndarray:
        """The model's tracks [T, N, 2] from the depths at which the queries look most like themselves."""
        model, own, xy, count = self._model, queries[:, 0].astype(int), queries[:, 1:], len(queries)
        depths = depths_around(model, xy, own, AROUND_PX)
        frames = np.arange(model.frames)[:, None, None]
        tried = map_points(model, xy, depths, own, frames)[0].reshape(len(frames), -1, 2)
        fits = _alike(self._differences(np.tile(queries, (len(depths), 1)), tried), SIMILAR)
        return tried[:, fits.reshape(-1, count).argmax(0) * count + np.arange(count)]

    def _differences(self, queries: np.ndarray, tracks: np.ndarray) -> np.ndarray:
        """How much [T, N] the patches along tracks differ from those of their queries, relative to their contrast."""
        frames = self._inputs.frames
        own = patches(frames, queries[:, 0].astype(int), queries[:, 1:])
        found = [difference(own, patches(frames, t, xy)) for t, xy in enumerate(tracks)]
        return np.stack(found) / (contrast(own) + NOISE_LEVELS)

    def _joined(self, queries: np.ndarray, proposed: TrackArrays) -> TrackArrays:
        """The consensus where it sees a point, and otherwise the model."""
        near = consensus(self._tracks, queries, np.zeros(len(queries), np.int64), self._tracks.frames, NEIGHBOURS)
        known = near.support.T > 0
        evidence = near.evidence.T + MODEL_WEIGHT * (proposed.confidence - 0.5) - MIN_EVIDENCE
        agreed = np.where(known[..., None], near.xy.swapaxes(0, 1), proposed.tracks)
        confidence = np.where(known, 1 / (1 + np.exp(-3 * evidence)), proposed.confidence)
        ours, theirs = (self._differences(queries, of) for of in (proposed.tracks, agreed))
        exact = _alike(ours, EQUAL) > np.maximum(EXACT_FRAMES, EXACT_SHARE * _alike(theirs, EQUAL))
        # Flows drag the points at the edge of an occluder along with it, and an exact track shows that.
        overruled = exact & (np.linalg.norm(agreed - proposed.tracks, axis=-1) > SAME_PX)
        confidence = np.where(overruled, np.where(ours < SIMILAR, 0.9, 0.1), confidence)
        visible = confidence > 0.5
        return TrackArrays(np.where((visible & ~overruled)[..., None], agreed, proposed.tracks), visible, confidence)


def _alike(differences: np.ndarray, scale: float) -> np.ndarray:
    """In about how many frames [N] the differences [T, N] are below ``scale``."""
    return np.exp(-((differences / scale) ** 2)).sum(0)
