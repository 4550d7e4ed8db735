"""Fits the lens of a solved shot, and tests whether one lens explains all parts of the shot and of the frame.

Deviations are those of :meth:`Bundle.intrinsic_estimate`. True errors are several times as large.
"""

from collections.abc import Sequence

import numpy as np

from everypoint.applications.reconstruction.bundle import Bundle, Freedom, weighted_quantile
from everypoint.applications.reconstruction.bundle_loops import CENTRE_X, CENTRE_Y, FOCAL, RADIAL, SHAPE
from everypoint.applications.reconstruction.incremental import REFINING, refined
from everypoint.geometry import length

MIN_BEND, MIN_RADIAL_DEVIATIONS = 0.015, 10.0  # from which the video shows a distortion
HARMLESS_TURN = np.radians(1)  # a doubtful distortion is kept if it changes the rotations by more
STRONG_BEND = 0.05  # from which the video also shows the distortion's shape
CROPPED = REFINING._replace(centre=0.1)
MIN_CROP_GAIN = 0.03  # of Bundle.cost, from which the principal point may lie far from the middle
MIN_ZOOM, MIN_ZOOM_GAIN = 0.06, 0.03  # the range of the log focal lengths, and the fall of Bundle.cost
FINE = 2e-4  # of convergence. Forward motion imitates a zoom or a distortion, so their steps gain little
MAX_HALVES_DIFFERENCE = 0.06  # of their log focal lengths
OTHER_HALF_TRUST = 0.02  # keeps the poses determined


def with_fitted_lens(bundle: Bundle, intrinsics: Sequence[int]) -> Bundle:
    """A copy with a fitted principal point, which keeps its distortion only if the tracks show one."""
    free = [*intrinsics, CENTRE_X, CENTRE_Y] if FOCAL in intrinsics else list(intrinsics)
    bundle = refined(bundle.copy(), free)
    if FOCAL in free and (cropped := refined(bundle.copy(), free, CROPPED)).cost() < bundle.cost() - MIN_CROP_GAIN:
        bundle = cropped
    if RADIAL not in free:
        return bundle
    deviation = bundle.intrinsic_estimate(free)[1][free.index(RADIAL)]
    if abs(bundle.bend) < MIN_BEND or abs(bundle.radial[0]) < MIN_RADIAL_DEVIATIONS * deviation:
        pinhole = bundle.copy()
        pinhole.radial[0] = 0
        refined(pinhole, [parameter for parameter in free if parameter != RADIAL], bundle.weighting)
        if abs(bundle.bend) < MIN_BEND or pinhole.turn_difference(bundle) < HARMLESS_TURN:
            return pinhole
    return refined(bundle, [*free, SHAPE], bundle.weighting, FINE) if abs(bundle.bend) > STRONG_BEND else bundle


def focal_deviation(bundle: Bundle) -> float:
    """The deviation of the log focal length, allowing for that of a fitted distortion."""
    return float(bundle.intrinsic_estimate([FOCAL, RADIAL] if bundle.radial[0] else [FOCAL])[1][0])


def zooms(moving: Bundle, intrinsics: Sequence[int]) -> bool:
    """Whether a focal length per frame explains the tracks of a moving camera clearly better."""
    zooming = moving.copy()
    zooming.freedom = Freedom.MOVE_AND_ZOOM
    refined(zooming, [FOCAL, CENTRE_X, CENTRE_Y] if FOCAL in intrinsics else [], moving.weighting, FINE)
    return bool(np.ptp(np.log(zooming.focals)) > MIN_ZOOM and moving.cost() - zooming.cost() > MIN_ZOOM_GAIN)


def disagreement(bundle: Bundle) -> str:
    """Which halves of the tracks disagree most about the focal length, with the likely cause; empty if all agree."""
    tracks = bundle.tracks
    xy, times = tracks.xy[tracks.offsets[:-1] + tracks.lengths // 2], tracks.first + tracks.lengths / 2
    splits = {
        "early and late frames disagree about it, as with a zoom or digital stabilisation": times,
        "the middle and the edges of the frame disagree about it, as with a distorting lens": length(xy),
        "the left and the right of the frame disagree about it, as with a crop or a large moving thing": xy[:, 0],
        "the top and the bottom of the frame disagree about it, as with a crop or a rolling shutter": xy[:, 1],
    }
    difference, cause = max((_halves_difference(bundle, values), cause) for cause, values in splits.items())
    return cause if difference > MAX_HALVES_DIFFERENCE else ""


def _halves_difference(bundle: Bundle, values: np.ndarray) -> float:
    """The difference of the log focal lengths that the tracks below and above the median of ``values`` [N] prefer."""
    upper = values > weighted_quantile(values, 0.5, bundle.trust * bundle.tracks.lengths)
    half, steps = bundle.copy(), []
    for chosen in upper, ~upper:
        half.trust = bundle.trust * np.where(chosen, 1, OTHER_HALF_TRUST)
        steps.append(half.intrinsic_estimate([FOCAL])[0][0])
    return float(np.ptp(steps))
