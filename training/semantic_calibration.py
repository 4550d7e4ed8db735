"""Fits how DINOv2's matches are rated, on the points that the trained selection loses."""

import zlib

import numpy as np

from everypoint.base.track_arrays import TracksWithError
from everypoint.config.tracking.semantic import SemanticOptions
from everypoint.correspondences.features.key_frames import LiveKeyFrames
from everypoint.data.video.views import enlarged
from everypoint.errors import AssetError
from everypoint.geometry import length
from everypoint.trackers.confidence.regression import RIGHT_SHARE, Predictors, Weights
from everypoint.trackers.redetection.semantic.search import SIDE_PX, SemanticSearch
from everypoint.trackers.selection import network
from training import videos
from training.example_files import FLOAT32, Listed
from training.fitting import gamma_regression, logistic_regression
from training.selection_calibration import Decided

# These have limbs and look-alikes. The eight that are held out are too few: they give a better match a lower rating.
VIDEOS = videos.names(large=8, puppets=8, crowd=8)
SAME_PART_PX = 32.0  # within which a match is worth showing
LEFT_BEHIND_SHARE = 1 / 3  # of the points


def observe(file: Listed) -> Predictors:
    """The predictors [M] of DINOv2's matches for an example's lost points, with simulated losses; may be empty.

    Two more keys hold the targets of the regressions: ``off``, the position's error, and ``in sight``.
    """
    example, queries, found, *_ = Decided.of(network.in_use(), file.load())
    found = left_behind(found, queries, np.random.default_rng(zlib.crc32(file.video.encode())))
    frames = videos.video_of(file.video).frames[example.times]
    images = enlarged(frames, tuple(example.size.tolist()))[:]
    search = SemanticSearch(
        images, LiveKeyFrames(images, SemanticOptions(**FLOAT32).for_frames(frames.shape[1:3]), "cpu")
    )
    if not len(rows := search.lost(found, queries)):
        return {}
    if not search.provide(found.columns(rows), queries[rows]):
        raise AssetError("the training needs DINOv2", cure="run `everypoint assets fetch dinov2-vits14`")
    matches = search.matches(found.columns(rows), queries[rows])
    off = length(matches.xy - example.unit * example.truth[:, rows]) * SIDE_PX / example.size.max()
    truth = {"off": off, "in sight": example.visible[:, rows]}
    return {name: values[matches.judged] for name, values in (matches.predictors | truth).items()}


def left_behind(found: TracksWithError, queries: np.ndarray, random: np.random.Generator) -> TracksWithError:
    """Simulate losses: some tracks stop a few frames from their queries, and are occluded from there on.

    Flows lose real feet like this while they are in plain sight. A rendered limb is mostly lost only when it is
    occluded, so without these the regression would learn to show no match.
    """
    count, own = len(found.tracks), queries[:, 0].astype(int)
    reach = np.where(random.random(len(own)) < LEFT_BEHIND_SHARE, random.integers(2, 3 + count // 3, len(own)), count)
    times = np.arange(count)[:, None]
    last = times.clip(own - reach, own + reach)
    is_kept = last == times
    xy = found.tracks[last, np.arange(len(own))]
    return TracksWithError(xy, found.visible & is_kept, found.confidence * is_kept, found.error)


def fit(observed: list[Predictors]) -> Weights:
    """Logistic regressions for visibility and confidence, and a gamma regression for the error."""
    observed = list(filter(None, observed))
    columns = {name: np.concatenate([one[name] for one in observed]) for name in observed[0] if name != "frames"}
    off, in_sight = (columns.pop(name) for name in ("off", "in sight"))
    return {
        "visible": logistic_regression(columns, in_sight & (off < SAME_PART_PX)),
        "right": logistic_regression(columns, in_sight & (off < RIGHT_SHARE * SIDE_PX)),
        "error": gamma_regression(columns, off, in_sight),
    }
