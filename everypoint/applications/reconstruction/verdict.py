"""Decides what the camera of one shot does: the simplest model that explains the tracks nearly as well as any."""

from typing import Literal, NamedTuple

import numpy as np

from everypoint.applications.reconstruction.bundle import Bundle, Freedom, weighted_quantile
from everypoint.applications.reconstruction.bundle_loops import FOCAL, RADIAL
from everypoint.applications.reconstruction.calibration import disagreement, focal_deviation, with_fitted_lens, zooms
from everypoint.applications.reconstruction.corners import CornerTracks
from everypoint.applications.reconstruction.incremental import ROUGH, grown, polished, refined
from everypoint.applications.reconstruction.starts import mirrored, moving_cameras
from everypoint.geometry import length

Verdict = Literal["still", "turns", "moves", "unsolved"]

FEW_POINTS = "too few points at rest can be followed"
NEEDS_FOCAL = "its rotation depends on a focal length that the video does not show; unless it zooms, set geometry.focal"
MIN_TRUSTED_TRACKS = 6.0  # the sum of the trust in the tracks of a frame
MIN_TRUSTED_SHARE = 0.15  # the same, relative to the shot's median
MAX_NOISE_PX = 1.0
STILL_PX = 0.1  # a median misfit below which no other model is tried
CLEARLY_WORSE = 1.65  # ratio of misfits. Lens distortion and rolling shutters give a turning camera up to 1.5
MAX_PARALLAX_PX = 0.3  # per frame, of a camera that only turns; blurred frames hide parallax from the ratio
FOCAL_GUESSES = 0.7, 1.3  # of the starts, relative to the assumed focal length
SAME_COST = 0.03  # a difference of Bundle.cost within which two solutions are equally good
TIED_COST = 0.015  # the same for paths with equal rotations; with little parallax, a mirror image is always close
MAX_PATH_DIFFERENCE = 0.25  # between rival solutions, relative to the size of the path
MAX_TURN_DIFFERENCE = np.radians(3)  # between rival solutions, or between possible focal lengths
MAX_FOCAL_DEVIATION = 0.01  # of a focal length that is stated; see calibration.focal_deviation
ERROR_PER_DEVIATION = 7.0  # at worst, because the errors of neighbouring tracks and frames are not independent
RUNAWAY_FOCAL = 2.5  # relative to the assumed one. An adjustment that fails tends towards an infinite focal length
FIXED_PX, MIN_FIXED_SHARE = 0.5, 0.15  # a still camera has this share of corners that move less between frames
MAX_SHAKEN_FRAMES = 2  # in which it has not
PERIOD_FRAMES = 24  # a camera that only turns shows no parallax in any such period
MAX_FOCAL_DIFFERENCE = 0.04  # of the logarithms of two estimates


class Solution(NamedTuple):
    """The verdict on a shot, with its cameras if it has any."""

    verdict: Verdict
    bundle: Bundle | None = None
    focal_known: bool = False
    reason: str = ""  # why there are no cameras, or why the focal length is withheld
    weak_frames: tuple[int, ...] = ()  # to blame; the frames between them may still be solved by themselves
    rigid_share: float = 1.0  # of the observations, which the best moving camera explains


def solve_shot(tracks: CornerTracks, focal_px: float, *, calibrated: bool, undistorted: bool = False) -> Solution:
    """Solve tracks that connect all their frames.

    ``focal_px`` is a guess, unless the camera is ``calibrated``. Tracks that are ``undistorted`` get no radial
    term.
    """
    intrinsics = [parameter for parameter, known in ((FOCAL, calibrated), (RADIAL, undistorted)) if not known]
    still = still_camera(tracks, focal_px)
    if still and np.median(still.all_misfits()) < STILL_PX:
        return Solution("still", still, calibrated)
    turning = grown(tracks, Freedom.TURN, focal_px)
    starts = _best_starts(
        turning, [focal_px * guess for guess in ((1.0,) if calibrated else FOCAL_GUESSES)], intrinsics
    )
    refined(turning, intrinsics, converged=ROUGH)
    zooming = turning.copy()
    zooming.freedom = Freedom.TURN_AND_ZOOM
    solution = _simplest(still, turning, refined(zooming, intrinsics, converged=ROUGH), starts[0])
    if solution.verdict == "turns":
        solution = _tested_turn(turning, starts, focal_px, intrinsics)
    elif solution.verdict == "moves":
        solution = _tested_path(starts, focal_px, intrinsics)
    rigid_share = float(np.average(starts[0].all_misfits() < MAX_NOISE_PX, weights=tracks.lengths))
    return solution._replace(focal_known=solution.focal_known or calibrated, rigid_share=rigid_share)


def still_camera(tracks: CornerTracks, focal_px: float) -> Bundle | None:
    """The fit of a camera at rest; None if nearly all corners move at some time, however long they rest otherwise."""
    later = np.delete(np.arange(len(tracks.xy)), tracks.offsets[:-1])
    times, fixed = tracks.times[later], length(tracks.xy[later] - tracks.xy[later - 1]) < FIXED_PX
    if (np.bincount(times, fixed) < MIN_FIXED_SHARE * np.bincount(times)).sum() > MAX_SHAKEN_FRAMES:
        return None
    still = Bundle(tracks, Freedom.NONE, focal_px)
    still.place(np.arange(len(tracks)), 1.0)
    return refined(still)


def _best_starts(turning: Bundle, focals_px: list[float], intrinsics: list[int]) -> list[Bundle]:
    """Solutions with a moving camera, the best first.

    The search ends when a second start confirms the best. Both may be inside out, so its mirror image is tried too.
    """
    found: list[Bundle] = []
    for bundle in moving_cameras(turning, focals_px, intrinsics):
        found = sorted([*found, bundle], key=Bundle.cost)
        if len(found) > 1 and found[1].cost() - found[0].cost() < SAME_COST:
            break
    return sorted([*found, mirrored(found[0], intrinsics)], key=Bundle.cost)


def _simplest(still: Bundle | None, turning: Bundle, zooming: Bundle, moving: Bundle) -> Solution:
    if still and _misfit_ratio(still, moving) < CLEARLY_WORSE and _misfit_ratio(still, zooming) < CLEARLY_WORSE:
        return Solution("still", still)
    if min(moving.noise_px, zooming.noise_px) > MAX_NOISE_PX:
        return Solution("unsolved", reason="too little of the picture is a rigid scene")
    if _misfit_ratio(turning, zooming) > CLEARLY_WORSE > _misfit_ratio(zooming, moving):
        return Solution("unsolved", reason="the camera zooms, or moves straight towards a flat scene")
    parallax_px = np.sqrt(max(turning.noise_px**2 - moving.noise_px**2, 0))
    periods = max(moving.tracks.frames // PERIOD_FRAMES, 1)
    only_turns = _misfit_ratio(turning, moving, periods) < CLEARLY_WORSE and parallax_px < MAX_PARALLAX_PX
    if weak := _weak_frames(turning if only_turns else moving):
        return Solution("unsolved", reason=FEW_POINTS, weak_frames=weak)
    return Solution("turns", turning) if only_turns else Solution("moves", moving)


def _tested_turn(turning: Bundle, starts: list[Bundle], assumed_px: float, intrinsics: list[int]) -> Solution:
    """The turning camera, unless a path with other rotations passes all tests. A slow sideways move imitates a pan."""
    turning = with_fitted_lens(turning, intrinsics)
    if turning.turn_difference(starts[0]) > MAX_TURN_DIFFERENCE and not _weak_frames(starts[0]):
        path = _tested_path(starts, assumed_px, intrinsics)
        if path.verdict == "moves":
            return path
    return _with_focal_verdict("turns", turning, starts[:1], intrinsics)


def _tested_path(starts: list[Bundle], assumed_px: float, intrinsics: list[int]) -> Solution:
    """The best of the moving cameras, unless a zoom, a rival or an uncertain focal length puts its path in doubt."""
    best, moving = starts[0], with_fitted_lens(starts[0], intrinsics)
    if zooms(moving, intrinsics):
        return Solution("unsolved", reason="the camera zooms while it moves")
    rivals = [other for other in starts[1:] if other.cost() - min(best.cost(), moving.cost()) < SAME_COST]
    if FOCAL in intrinsics and _turn_error(moving, assumed_px) > MAX_TURN_DIFFERENCE:
        return Solution("unsolved", reason=NEEDS_FOCAL)
    for other in rivals:
        tied = other.cost() - best.cost() < TIED_COST
        other_path = tied and _path_difference(best, other) > MAX_PATH_DIFFERENCE
        if other_path or best.turn_difference(other) > MAX_TURN_DIFFERENCE:
            return Solution("unsolved", reason="different paths of the camera explain the video equally well")
    solution = _with_focal_verdict("moves", moving, rivals, intrinsics)
    return solution._replace(bundle=polished(moving))


def _turn_error(bundle: Bundle, assumed_px: float) -> float:
    """By how many radians the rotations may be off, since a pan through so many px depends on the focal length."""
    deviation, ratio = focal_deviation(bundle), bundle.focals[0] / assumed_px
    if deviation < MAX_FOCAL_DEVIATION:
        return 0.0
    pan = np.arccos(bundle.rotations[:, 2, 2].clip(-1, 1)).max()
    if ratio > RUNAWAY_FOCAL:  # the deviation means little then, and the assumed focal length may be the true one
        return float(pan * (ratio - 1))
    return float(pan * min(ERROR_PER_DEVIATION * deviation, 1))


def _with_focal_verdict(verdict: Verdict, bundle: Bundle, others: list[Bundle], intrinsics: list[int]) -> Solution:
    """A solution that states its focal length if the tracks determine it, and all their parts and ``others`` agree."""
    if FOCAL not in intrinsics or focal_deviation(bundle) > MAX_FOCAL_DEVIATION:
        return Solution(verdict, bundle)
    cause = disagreement(bundle)
    if not cause and any(abs(np.log(of.focals[0] / bundle.focals[0])) > MAX_FOCAL_DIFFERENCE for of in others):
        cause = "equally good solutions disagree about it, as with slight distortion or little parallax"
    return Solution(verdict, bundle, not cause, cause)


def _weak_frames(bundle: Bundle) -> tuple[int, ...]:
    """The frames with too few trusted tracks to carry the path and its scale."""
    trusted = np.bincount(bundle.tracks.times, bundle.trust[bundle.tracks.ids], bundle.tracks.frames)
    return tuple(np.flatnonzero(trusted < max(MIN_TRUSTED_TRACKS, MIN_TRUSTED_SHARE * np.median(trusted))).tolist())


def _misfit_ratio(simple: Bundle, general: Bundle, periods: int = 1) -> float:
    """How many times larger the misfits of the simple model are, as a median over the tracks that the other trusts.

    A moving object that the general model can explain, such as a car, thus counts only if it has most of the tracks.
    If the shot is divided into several ``periods``, this is the largest of their ratios.
    """
    tracks, ratios = general.tracks, simple.all_misfits() / general.all_misfits()
    weights, edges = general.trust * tracks.lengths, np.linspace(0, tracks.frames, periods + 1).astype(int)
    return max(weighted_quantile(ratios[rows], 0.5, weights[rows]) for rows in map(tracks.seen_in, edges, edges[1:]))


def _path_difference(one: Bundle, other: Bundle) -> float:
    """The RMS distance of two paths from the same first camera, after each is centred and scaled to an RMS of 1."""
    paths = [bundle.positions - bundle.positions.mean(0) for bundle in (one, other)]
    a, b = (path / max(np.linalg.norm(path), 1e-12) for path in paths)
    return float(np.linalg.norm(a - b))
