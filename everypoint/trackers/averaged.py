"""Joins the tracks of a motion model with those of its second tracker, which makes other mistakes."""

from __future__ import annotations

import numpy as np

from everypoint.base.track_arrays import TracksWithError
from everypoint.geometry import length
from everypoint.trackers.selection.cues import unit_px
from everypoint.trackers.selection.decision import BLEND_UNITS, steady_path

SWITCH_COST = 0.04  # in confidence; see steady_path


def averaged(model: TracksWithError, second: TracksWithError, size: tuple[int, int]) -> TracksWithError:
    """The joint tracks of the same queries in frames of ``size`` (H, W). A point is visible where both see it.

    Where the two agree, their positions, confidences and errors are averaged. Elsewhere one steady path follows the
    more confident of them, or the model if the second tracker calls the point occluded. At most one of them can be
    right there, so the confidence is halved.
    """
    unit = unit_px(size)
    agree = length(model.tracks - second.tracks) <= BLEND_UNITS * unit
    confidences = np.array([model.confidence, second.confidence])
    path = steady_path(confidences, np.array([model.tracks, second.tracks]) / unit, SWITCH_COST)
    by_second = (path == 1) & second.visible
    chosen = TracksWithError(
        tracks=np.where(by_second[..., None], second.tracks, model.tracks),
        visible=model.visible & second.visible,
        confidence=np.where(by_second, second.confidence, model.confidence) / 2,
        error=np.where(by_second, second.error, model.error),
    )
    return chosen.with_mean_of(model, second, where=agree)
