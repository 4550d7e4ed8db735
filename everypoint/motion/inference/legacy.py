"""Refines the tracks of a model without ``calibrated``, as its release did; :mod:`.fusion` does so for newer ones.

A model is smooth, and so a little off at edges and joints. Each query therefore tries the depths around it, and keeps
the one whose track shows it best. Where the long tracks around the point see it, their consensus replaces that track,
unless the track is exact. Occluded points stay where the model has them, and templates place the visible ones.
"""

from __future__ import annotations

import numpy as np
import torch

from everypoint.alignment.full_resolution import at_full_resolution, in_batches
from everypoint.alignment.templates import GOOD_MISFIT, PLACED_PX, SAME_PX, align_templates, averaged
from everypoint.artifacts.long_tracks import LongTracks
from everypoint.chaining.boundary import contrast, difference, patches
from everypoint.chaining.drift import NOISE_LEVELS
from everypoint.geometry import inside_index
from everypoint.motion.inputs.long_tracks.consensus import consensus
from everypoint.motion.model import VideoModel
from everypoint.track_arrays import TrackArrays, TracksWithError
from everypoint.tracking.base import TrackInputs

NEIGHBOURS = 16  # long tracks that vote; they are corrected already, so few suffice
MIN_EVIDENCE = 0.6  # evidence of the consensus from which a point is visible
MODEL_WEIGHT = 0.5  # weight of the model's confidence in that evidence
AROUND_PX = np.array([(r * np.cos(a), r * np.sin(a)) for r in (8, 20, 40) for a in np.arange(8) * np.pi / 4])  # px
QUANTILES = (0.0, 0.25, 0.75, 1.0)  # of the depths around a query, which are tried besides its own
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
        fits = align_templates(self._inputs.frames, queries, found.tracks, self._inputs.threads)
        near = np.linalg.norm(fits.warp[..., 2] - found.tracks, axis=-1) <= SAME_PX
        placed = near & (fits.misfit < GOOD_MISFIT) & (fits.deviation < PLACED_PX)
        xy = np.where(placed[..., None], fits.warp[..., 2], averaged(fits, found.tracks))
        visible = (found.visible | placed) & inside_index(xy, *self._tracks.size)
        confidence = np.where(visible, np.maximum(found.confidence, 0.9 * placed), np.minimum(found.confidence, 0.49))
        xy[queries[:, 0].astype(int), np.arange(len(queries))] = queries[:, 1:]
        aligned = TracksWithError(xy, visible, confidence.astype(np.float32), np.ones(visible.shape, np.float32))
        return at_full_resolution(aligned, queries, fits.warp[..., :2], self._inputs)

    @torch.no_grad()
    def _in_its_layer(self, queries: np.ndarray) -> np.ndarray:
        """The model's tracks [T, N, 2] from the depths at which the queries look most like themselves."""
        model, count = self._model, len(queries)
        asked = torch.from_numpy(queries.astype(np.float32)).to(next(model.parameters()).device)
        xy, frame, parts = asked[:, 1:], asked[:, 0].long(), model.frame_parameters()
        places = (xy[:, None] + xy.new_tensor(AROUND_PX)).flatten(0, 1)
        around = model.depth(places, frame.repeat_interleave(len(AROUND_PX))).view(count, -1)
        depths = torch.cat([model.depth(xy, frame)[None], around.quantile(xy.new_tensor(QUANTILES), dim=1)])
        xy, frame = xy.repeat(len(depths), 1), frame.repeat(len(depths))
        carried = [model.carry(xy, depths.ravel(), frame, frame * 0 + t, parts).xy for t in range(model.frames)]
        tried = torch.stack(carried).cpu().numpy()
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
        known, evidence = (
            near.support.T > 0,
            near.evidence.T + MODEL_WEIGHT * (proposed.confidence - 0.5) - MIN_EVIDENCE,
        )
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
