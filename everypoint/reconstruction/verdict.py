"""Decides what the camera of one shot does: the simplest model that explains the tracks nearly as well as any."""

from __future__ import annotations

from typing import Literal, NamedTuple

import numpy as np

from everypoint.reconstruction.bundle import Bundle, Freedom
from everypoint.reconstruction.bundle_loops import CENTRE_X, CENTRE_Y, FOCAL
from everypoint.reconstruction.corners import CornerTracks
from everypoint.reconstruction.incremental import grown, refined
from everypoint.reconstruction.starts import moving_cameras

Verdict = Literal["still", "turns", "moves", "unsolved"]

FEW_POINTS = "too few points at rest can be followed"
MIN_TRUSTED_TRACKS = 6.0  # the sum of the trust in the tracks of a frame
MIN_TRUSTED_SHARE = 0.15  # the same, relative to the shot's median
MAX_NOISE_PX = 1.0
STILL_PX = 0.1  # a median misfit below which no other model is tried
CLEARLY_WORSE = 1.65  # ratio of misfits. Lens distortion and rolling shutters give a turning camera up to 1.5
MAX_PARALLAX_PX = 0.3  # per frame, of a camera that only turns; blurred frames hide parallax from the ratio
FOCAL_GUESSES = 0.7, 1.3  # of the starts, relative to the assumed focal length
SAME_COST = 0.03  # a difference of Bundle.cost within which two solutions are equally good
MAX_PATH_DIFFERENCE = 0.25  # between rival solutions, relative to the size of the path
MAX_FOCAL_DEVIATION = 0.006  # see Bundle.focal_deviation; true errors are several times as large
MAX_FOCAL_DIFFERENCE = 0.04  # of the logarithms of two estimates


class Solution(NamedTuple):
    """The verdict on a shot, with its cameras or else the reason why there are none."""

    verdict: Verdict
    bundle: Bundle | None = None
    focal_known: bool = False
    reason: str = ""
    weak_frames: tuple[int, ...] = ()  # to blame; the frames between them may still be solved by themselves


def solve_shot(tracks: CornerTracks, focal_px: float, *, calibrated: bool) -> Solution:
    """Solve tracks that connect all their frames. ``focal_px`` is a guess, unless the camera is ``calibrated``."""
    intrinsics = [] if calibrated else [FOCAL]
    still = Bundle(tracks, Freedom.NONE, focal_px)
    still.place(np.arange(len(tracks)), 1.0)
    if np.median(refined(still).all_misfits()) < STILL_PX:
        return Solution("still", still, calibrated)
    turning = grown(tracks, Freedom.TURN, focal_px)
    starts = _best_starts(
        turning, [focal_px * guess for guess in ((1.0,) if calibrated else FOCAL_GUESSES)], intrinsics
    )
    zooming = refined(turning, intrinsics).copy()
    zooming.freedom = Freedom.TURN_AND_ZOOM
    solution = _simplest(still, turning, refined(zooming, intrinsics), starts)
    if solution.bundle and solution.focal_known and not calibrated:
        refined(solution.bundle, [FOCAL, CENTRE_X, CENTRE_Y])
    return solution._replace(focal_known=solution.focal_known or calibrated)


def _best_starts(turning: Bundle, focals_px: list[float], intrinsics: list[int]) -> list[Bundle]:
    """Solutions with a moving camera, the best first. The search ends when a second start confirms the best."""
    found: list[Bundle] = []
    for bundle in moving_cameras(turning, focals_px, intrinsics):
        found = sorted([*found, bundle], key=Bundle.cost)
        if len(found) > 1 and found[1].cost() - found[0].cost() < SAME_COST:
            break
    return found


def _simplest(still: Bundle, turning: Bundle, zooming: Bundle, starts: list[Bundle]) -> Solution:
    moving = starts[0]
    if _misfit_ratio(still, moving) < CLEARLY_WORSE and _misfit_ratio(still, zooming) < CLEARLY_WORSE:
        return Solution("still", still)
    if min(moving.noise_px, zooming.noise_px) > MAX_NOISE_PX:
        return Solution("unsolved", reason="too little of the picture is a rigid scene")
    if _misfit_ratio(turning, zooming) > CLEARLY_WORSE > _misfit_ratio(zooming, moving):
        return Solution("unsolved", reason="the camera zooms, or moves straight towards a flat scene")
    parallax_px = np.sqrt(max(turning.noise_px**2 - moving.noise_px**2, 0))
    only_turns = _misfit_ratio(turning, moving) < CLEARLY_WORSE and parallax_px < MAX_PARALLAX_PX
    if weak := _weak_frames(turning if only_turns else moving):
        return Solution("unsolved", reason=FEW_POINTS, weak_frames=weak)
    if only_turns:
        return Solution("turns", turning, _is_focal_known(turning, [moving]))
    rivals = [other for other in starts[1:] if other.cost() - moving.cost() < SAME_COST]
    if any(_path_difference(moving, other) > MAX_PATH_DIFFERENCE for other in rivals):
        return Solution("unsolved", reason="different paths of the camera explain the video equally well")
    return Solution("moves", moving, _is_focal_known(moving, starts[1:2]))


def _weak_frames(bundle: Bundle) -> tuple[int, ...]:
    """The frames with too few trusted tracks to carry the path and its scale."""
    trusted = np.bincount(bundle.tracks.times, bundle.trust[bundle.tracks.ids], bundle.tracks.frames)
    return tuple(np.flatnonzero(trusted < max(MIN_TRUSTED_TRACKS, MIN_TRUSTED_SHARE * np.median(trusted))).tolist())


def _is_focal_known(bundle: Bundle, others: list[Bundle]) -> bool:
    """Whether the tracks determine the focal length, and other solutions have found the same."""
    agree = all(abs(np.log(other.focals[0] / bundle.focals[0])) < MAX_FOCAL_DIFFERENCE for other in others)
    return agree and bundle.focal_deviation() < MAX_FOCAL_DEVIATION


def _misfit_ratio(simple: Bundle, general: Bundle) -> float:
    """How many times larger the misfits of the simple model are, as a median over the tracks that the other trusts.

    A moving object that the general model can explain, such as a car, thus counts only if it has most of the tracks.
    """
    weights = general.trust * general.tracks.lengths
    return float(np.quantile(simple.all_misfits() / general.all_misfits(), 0.5, weights=weights, method="inverted_cdf"))


def _path_difference(one: Bundle, other: Bundle) -> float:
    """The RMS distance of two paths from the same first camera, after each is centred and scaled to an RMS of 1."""
    paths = [bundle.positions - bundle.positions.mean(0) for bundle in (one, other)]
    a, b = (path / max(np.linalg.norm(path), 1e-12) for path in paths)
    return float(np.linalg.norm(a - b))
