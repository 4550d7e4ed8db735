"""Follows all templates of each point, and keeps the matches of the best ones."""

import numpy as np

from everypoint.data.video.views import filtered
from everypoint.geometry import length
from everypoint.trackers.rigid.following import MAX_COST, SAME_PX, Matches, follow_templates
from everypoint.trackers.rigid.templates import cut_templates, high_pass, spots, surfaces
from everypoint.trackers.track_inputs import TrackInputs

REACH_PX, SPOT_REACH_PX = 20, 4  # of a search; spots look alike, so only the nearest can be the same
MARGIN_WEIGHT = 0.2  # beside the cost, in the choice of a point's best template
AGREEING_SHARE = 0.8  # of their common frames, in which a template must agree with the best one to fill its gaps
SURE_MARGIN = 0.22  # of a match without a rival; a match that has only confirmed its track counts as such


def rigid_matches(
    frames: np.ndarray,
    queries: np.ndarray,
    tracks: np.ndarray,
    visible: np.ndarray,
    skips_surfaces: np.ndarray | None = None,
) -> tuple[Matches, np.ndarray]:
    """The matches [T, N] of queries [N, 3] beside their tracks, and which points [N] are spots.

    Each point gets templates of its surface, unless ``skips_surfaces`` [N] marks it. A spot, which is darker or
    brighter than all around it, also gets a template of that spot.
    """
    every, parts, owners = np.arange(len(queries)), [], []
    for kind, images, reach, points in (
        (surfaces, frames, REACH_PX, every if skips_surfaces is None else every[~skips_surfaces]),
        (spots, filtered(frames, high_pass), SPOT_REACH_PX, every),
    ):
        if len(points):
            templates, numbers = cut_templates(kind, images, queries[points])
            rows = points[numbers]
            parts.append(follow_templates(templates, images, queries[rows], tracks[:, rows], visible[:, rows], reach))
            owners.append(rows)
    matches = Matches(*map(np.hstack, zip(*parts, strict=True)))
    spot_rows = owners[-1]
    return _best_matches(matches, np.concatenate(owners), len(queries)), np.isin(every, spot_rows)


def same_within_px(inputs: TrackInputs) -> float:
    """Up to which two positions mean the same. That is less for a larger original, down to a match's precision."""
    size = inputs.frames.shape[1:3]
    return float(SAME_PX / np.clip(max(inputs.original_size or size) / max(size), 1, 2))


def _best_matches(matches: Matches, owners: np.ndarray, count: int) -> Matches:
    """The matches [T, count] of each point's best template. Its others fill the gaps, unless they disagree with it."""
    best = Matches(*(np.full((len(of), count, *of.shape[2:]), np.nan, np.float32) for of in matches))
    merit = 2 * MAX_COST - matches.cost + MARGIN_WEIGHT * np.nan_to_num(matches.margin, nan=SURE_MARGIN)
    for column in np.argsort(-np.nansum(merit, 0), kind="stable"):
        point = owners[column]
        apart = length(matches.xy[:, column] - best.xy[:, point])
        common_frames = np.isfinite(apart).sum()  # none for the best template, which comes first
        if (apart < 2 * SAME_PX).sum() >= AGREEING_SHARE * common_frames:
            gaps = np.isnan(best.cost[:, point])
            for chosen, values in zip(best, matches, strict=True):
                chosen[gaps, point] = values[gaps, column]
    return best
