"""What trackers call their arrays.

============ ===================================================================================================
CoTracker    pred_tracks [1, T, N, 2], pred_visibility [1, T, N], queries [1, N, 3] (t, x, y)
TAPIR        tracks [N, T, 2], visibles, or the logits occlusion and expected_dist; query_points (t, y, x)
PIPs++       trajs_e [1, T, N, 2], without visibility
AllTracker   trajs_e, visconfs_e [1, T, N, 2]; or the maps traj_maps_e or flows_e, visconf_maps_e [1, T, 2, H, W]
DINO-Tracker trajectories [N, T, 2], occlusions or occlusion_preds [N, T]
============ ===================================================================================================
"""

import re
from collections.abc import Iterable, Sequence

# Each list is in the order of preference.
TRACKS = ("tracks", "trajs", "trajectories", "track", "traj", "trajectory", "tracks_2d", "trajs_2d", "coords")
POINTS = ("points", "xy")  # tracks too, unless the file has one of the names above
TRACK_MAPS = ("traj_maps",)
FLOW_MAPS = ("flows",)
VISIBLE = ("visibility", "visibilities", "visibles", "visible", "visibs", "vis", "is_visible")
OCCLUDED = ("occluded", "occlusions", "occlusion", "occs", "occ", "is_occluded", "invisible")
VISIBLE_LOGITS = ("visible_logits", "visibility_logits", "vis_logits")
OCCLUDED_LOGITS = ("occlusion_logits", "occluded_logits", "occ_logits")
VISIBLE_AND_CONFIDENT = ("visconfs", "visconf", "visconf_maps")
ANY_VISIBILITY = (*VISIBLE, *OCCLUDED, *VISIBLE_LOGITS, *OCCLUDED_LOGITS, *VISIBLE_AND_CONFIDENT)
VALID = ("known", "valids", "valid", "validity", "valid_mask", "is_valid")  # false where nobody has labelled a point
VALID_VISIBILITY = ("vis_valids",)  # of EgoPoints, whose valids concern the positions alone
UNCERTAINTY_LOGITS = ("expected_dist",)
QUERIES = ("queries", "query_points")
FRAME_SIZE = ("frame_size",)

_PREDICTED = re.compile(r"^(?:pred|predicted|grid)_|_(?:e|pred|preds)$")
_TRUE = re.compile(r"^(?:gt|target)_|_(?:g|gt)$")


def find(available: Iterable[str], wanted: Sequence[str], *, truth: bool = False) -> str | None:
    """The available name that means one of ``wanted``, in any letter case; None if there is none.

    A file may contain predictions and ground truth. Names such as ``pred_tracks`` and ``trajs_e`` are preferred to
    plain ones, and ``gt_tracks`` or ``trajs_g`` never match. With ``truth`` it is the other way round.
    """
    marker = _TRUE if truth else _PREDICTED
    ranked = [
        (marker.search(name.lower()) is None, wanted.index(bare), name)
        for name in available
        if (bare := marker.sub("", name.lower())) in wanted
    ]
    return min(ranked)[2] if ranked else None


def is_one_of(name: str, wanted: Sequence[str]) -> bool:
    """Whether a name means one of ``wanted``, as a prediction or as ground truth."""
    return bool(find([name], wanted) or find([name], wanted, truth=True))
