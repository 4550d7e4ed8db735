"""The positions that a point may have in a new frame."""

from typing import NamedTuple

import numpy as np

from everypoint.trackers.live import templates
from everypoint.trackers.live.points import PAST_FRAMES, Points
from everypoint.trackers.live.scene import Observation
from everypoint.trackers.live.support import MARGIN_PX, Prediction
from everypoint.trackers.live.templates import Alignments

WITH_RECENT_TEMPLATE = ("flow", "recent match")  # the proposals from which that template is aligned too
RECENT_PENALTY, QUERY_PENALTY = 0.3, 0.2  # see `DescriptorMap.search`
HOPELESS_COSINE = 0.2  # below that of the best proposal, where another one is not worth an alignment


class Candidates(NamedTuple):
    """K candidates of N points: all proposals as they are, then all aligned with the query's template, and then two
    aligned with the recent template.
    """

    proposals: dict[str, np.ndarray]  # [N, 2] by name
    source: np.ndarray  # [K], the number of each candidate's proposal
    xy: np.ndarray  # [N, K, 2]
    shapes: np.ndarray  # [N, K, 2, 2]
    alignments: Alignments  # [N, K], that led to each candidate, or that began at it
    flow_errors: dict[str, np.ndarray]  # [N], forward-backward
    rivals: dict[str, np.ndarray]  # [N], the highest cosine apart from each match
    support: Prediction


def propose(points: Points, seen: Observation) -> Candidates:
    """The candidates of points in the frame after their last one. This moves their support points."""
    support = points.support.advance(seen, points.xy)
    flow, flow_error = seen.near.follow(points.xy)
    far, far_error = seen.far.follow(points.past_xy[:, seen.far_t % PAST_FRAMES])
    existed = points.first <= seen.far_t
    far, far_error = np.where(existed[:, None], far, points.xy + points.velocity), np.where(existed, far_error, 100)
    proposals = {"flow": flow, "far flow": far, "support": support.xy, "rest": points.rest, "query": points.query}
    proposals["coasting"] = points.coasting.clip(-MARGIN_PX, max(seen.size) + MARGIN_PX)

    expected = np.where(points.unsure_frames[:, None] > 1, support.xy, (flow + points.xy + points.velocity) / 2)
    searches = {
        "recent match": seen.descriptors.search(points.recent_descriptors, expected, RECENT_PENALTY),
        "query match": seen.descriptors.search(points.descriptors, expected, QUERY_PENALTY),
    }
    proposals["aligned descriptor"] = seen.descriptors.align(points.descriptors, support.xy)
    proposals |= {name: xy for name, (xy, _) in searches.items()}

    starts = np.stack(list(proposals.values()), 1)
    cosine = np.vecdot(seen.descriptors.at(starts), points.descriptors[:, None])
    is_hopeless = cosine < cosine.max(1, keepdims=True) - HOPELESS_COSINE
    every, some = range(len(proposals)), [list(proposals).index(name) for name in WITH_RECENT_TEMPLATE]
    hopeful_starts = np.where(is_hopeless[..., None], starts[:, :1], starts)  # the flow's replaces the others
    by_query = templates.align(points.template, seen, hopeful_starts, points.shape)
    by_recent = templates.align(points.recent_template, seen, starts[:, some], points.shape)
    # An unaligned proposal is also described by the alignment that began at it.
    alignments = Alignments(*(np.concatenate(of, 1) for of in zip(by_query, by_query, by_recent, strict=True)))
    xy, shapes = alignments.xy.copy(), alignments.shape.copy()
    xy[:, every], shapes[:, every] = starts, points.shape[:, None]
    return Candidates(
        proposals=proposals,
        source=np.array([*every, *every, *some]),
        xy=xy.clip(-MARGIN_PX, max(seen.size) + MARGIN_PX),
        shapes=shapes,
        alignments=alignments,
        flow_errors={"flow": flow_error, "far flow": far_error},
        rivals={name: rival for name, (_, rival) in searches.items()},
        support=support,
    )
