"""What the network knows of each candidate. Most cues are logarithms, so that all have a similar range."""

from typing import NamedTuple

import numpy as np

from everypoint.geometry import length
from everypoint.trackers.live import templates
from everypoint.trackers.live.candidates import Candidates
from everypoint.trackers.live.descriptors import FEATURES, FINE, unit
from everypoint.trackers.live.points import PAST_FRAMES, USUAL, Points
from everypoint.trackers.live.scene import Observation

MAX_FRAMES = 40  # longer times count as this, since few training videos have them
RESTING_PX = 1.0

Named = dict[str, np.ndarray]


class Cues(NamedTuple):
    """The cues of N points with K candidates each."""

    of_candidates: Named  # each [N, K]
    of_points: Named  # each [N]

    def stacked(self) -> list[np.ndarray]:
        """Both as float32, [N, K, F] and [N, G]."""
        return [np.moveaxis(np.array(list(named.values()), np.float32), 0, -1) for named in self]


def cues_of(points: Points, seen: Observation, candidates: Candidates) -> Cues:
    """All cues of some points in a new frame."""
    own = _of_motion(points, seen, candidates) | _of_appearance(points, seen, candidates)
    return Cues(own, _of_points(points, seen, candidates))


def margin_of(xy: np.ndarray, size: tuple[int, int]) -> np.ndarray:
    """How far index points [..., 2] are inside a frame; negative outside."""
    x, y = xy[..., 0] + 0.5, xy[..., 1] + 0.5
    return np.minimum(np.minimum(x, size[1] - x), np.minimum(y, size[0] - y))


def _of_motion(points: Points, seen: Observation, candidates: Candidates) -> Named:
    xy, earlier = candidates.xy, points.past_xy[:, seen.far_t % PAST_FRAMES, None]
    references = candidates.proposals | {"expected": points.xy + points.velocity}
    distances = {f"from {name}": length(xy - of[:, None]) for name, of in references.items()}
    origin, existed = seen.near.origin(xy), points.first[:, None] <= seen.far_t
    distances |= {
        "origin": length(origin - points.xy[:, None]),
        "far origin": np.where(existed, length(seen.far.origin(xy) - earlier), 100),
        "acceleration there": length(xy - origin - points.velocity[:, None]),
        "own motion there": length(xy - origin - seen.camera),
        "alignment's move": length(candidates.alignments.xy - xy[:, candidates.source]),
    }
    return {name: _log_px(of) for name, of in distances.items()} | {
        "inside": np.tanh(margin_of(xy, seen.size) / 4),
        "at rest": distances["from rest"] < RESTING_PX,
    }


def _of_appearance(points: Points, seen: Observation, candidates: Candidates) -> Named:
    fits = candidates.alignments
    cues = {"relit": np.log(0.05 + fits.relit.clip(max=10)), "deviation": np.log(0.02 + fits.deviation.clip(max=2))}
    compared = templates.compare([points.template, points.recent_template], seen, candidates.xy, candidates.shapes)
    for name, values in zip(("query", "recent"), compared, strict=True):
        correlation, misfit, centre = values.transpose(2, 0, 1)
        cues[f"{name} correlation"] = correlation
        cues[f"{name} log correlation"] = _log_cosine(correlation)
        cues[f"{name} misfit"] = np.log(0.05 + misfit)
        cues[f"{name} centre"] = np.log(0.2 + centre / 16)
    there = seen.descriptors.at(candidates.xy)
    for part, channels in {"cosine": slice(None), "fine cosine": FINE, "feature cosine": FEATURES}.items():
        found = unit(there[..., channels])
        for name, own in {"query": points.descriptors, "recent": points.recent_descriptors}.items():
            cues[f"{name} {part}"] = _log_cosine(np.vecdot(found, unit(own[:, None, channels])))
    return cues


def _of_points(points: Points, seen: Observation, candidates: Candidates) -> Named:
    count = len(points.xy)
    return {
        **{f"{name} error": _log_px(error) for name, error in candidates.flow_errors.items()},
        **{f"{name} rival": _log_cosine(rival) for name, rival in candidates.rivals.items()},
        **{f"usual {name}": usual for name, usual in zip(USUAL, points.usual.T, strict=True)},
        "support residual": _log_px(candidates.support.residual),
        "support misfit": _log_px(candidates.support.misfit),
        "support surviving": np.sqrt(candidates.support.surviving),
        "score": points.score,
        "far score": points.past_score[:, seen.far_t % PAST_FRAMES],
        "unsure": _log_frames(points.unsure_frames),
        "age": _log_frames(seen.t - points.first),
        "template's age": _log_frames(seen.t - points.renewed),
        "absent": points.is_absent | seen.is_cut,
        "was absent": points.was_absent,
        "in sight": points.in_sight,
        "jump": np.log1p(points.jump / 4),
        "support inside": np.tanh(margin_of(candidates.support.xy, seen.size) / 16),
        "query inside": np.tanh(margin_of(points.query, seen.size) / 16),
        "has features": points.descriptors[:, FEATURES].any(1),
        "speed": _log_px(length(points.velocity)),
        "rest from query": _log_px(length(points.rest - points.query)),
        "contrast": np.log1p(points.template.contrast),
        "change": _log_cosine(np.vecdot(points.descriptors, points.recent_descriptors)),
        "camera": np.full(count, np.log(0.05 + length(seen.camera))),
        "consistent": np.full(count, seen.consistent),
    }


def _log_px(distance: np.ndarray) -> np.ndarray:
    return np.log(0.2 + np.minimum(distance, 100))


def _log_frames(frames: np.ndarray) -> np.ndarray:
    return np.log1p(np.minimum(frames, MAX_FRAMES))


def _log_cosine(cosine: np.ndarray) -> np.ndarray:
    return np.log(1.02 - np.minimum(cosine, 1))
