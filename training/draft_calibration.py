"""Fits the confidence and the error of ``draft``."""

import numpy as np

from everypoint.base.track_arrays import empty_tracks
from everypoint.config.tracking.draft import DraftOptions
from everypoint.geometry import index_to_raster, inside_index, length, queries_to_index
from everypoint.trackers.confidence.regression import RIGHT_SHARE, Predictors, Weights
from everypoint.trackers.draft import Draft
from training import videos
from training.fitting import asked, gamma_regression, logistic_regression

VIDEOS = videos.names(large=6, footage=4, scene=len(videos.SCENES))


def observe(name: str) -> Predictors:
    """Track a video. Returns the predictors [M] of its positions inside the frames, with their truth."""
    case = videos.case_of(name)
    size, noted = case.frames.shape[1:3], dict[str, np.ndarray]()
    queries = queries_to_index(case.queries, size, size)
    xy, draft = empty_tracks(len(case.frames), queries).tracks, Draft(case.frames, DraftOptions(), True)
    for direction in (1, -1):
        for t, points, rows in draft.states(queries, direction):
            xy[t, rows] = points.xy[rows]
            for predictor, values in points.predictors(rows).items():
                noted.setdefault(predictor, np.zeros(xy.shape[:2], np.float32))[t, rows] = values
    off = length(index_to_raster(xy) - case.xy)
    truth = {"off": off, "in sight": case.visible, "right": case.visible & (off < RIGHT_SHARE * max(size))}
    return {predictor: values[asked(case) & inside_index(xy, *size)] for predictor, values in (noted | truth).items()}


def fit(observed: list[Predictors]) -> Weights:
    """A logistic regression for the confidence, and a gamma regression for the error."""
    columns = {name: np.concatenate([one[name] for one in observed]) for name in observed[0]}
    off, in_sight, right = (columns.pop(name) for name in ("off", "in sight", "right"))
    return {
        "right": logistic_regression(columns, right),
        "error": gamma_regression(columns, off, in_sight & (columns["seen"] > 0)),
    }
