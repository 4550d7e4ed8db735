"""The paths of small moving things, such as balls, insects and particles; see :mod:`everypoint.trackers.flight`."""

from collections.abc import Sequence

import numpy as np

from everypoint.base.track_arrays import in_query_frames, in_shots_of
from everypoint.geometry import inside_index, length
from everypoint.trackers.confidence.regression import Predictors
from everypoint.trackers.flight.following import Flights
from everypoint.trackers.flight.launch import Thing, keeps_colours
from everypoint.trackers.flight.path import Steps
from everypoint.trackers.quick.sources.paths import Source, identity_cues, needs_no_search, rival_of
from everypoint.trackers.rigid.following import SAME_PX
from everypoint.trackers.selection.candidates import Candidate
from everypoint.trackers.track_inputs import TrackInputs

# The networks underrate the blobs of real videos. After a hit, they suspect that the path has changed to another thing.
BLOB_VISIBLE_ABOVE = 0.1  # merit from which a chosen blob is shown
DISTINCT_COST = 2.0  # below which a blob is distinct, if no other one nearby is cheaper
DISTINCT_MERIT = 0.25  # the least merit of such a blob; it beats lost candidates, but none that would be shown


def open_source(inputs: TrackInputs) -> Source:
    """Proposes a path for each query on a small thing, unless another source confirms its track in all frames."""
    flights, size = Flights(inputs), inputs.frames.shape[1:3]

    def propose(queries: np.ndarray, others: Sequence[Candidate]) -> list[Candidate]:
        track, *rivals = others
        is_confirmed = np.any([of.visible & (length(of.xy - track.xy) < SAME_PX) for of in rivals], axis=0)
        is_confirmed &= keeps_colours(inputs.frames, queries, track.xy)  # a template hardly notices a tiny thing leave
        is_asked = inside_index(track.xy, *size) & ~in_query_frames(queries, len(track.xy))
        is_asked &= in_shots_of(queries, inputs.cuts, len(track.xy))
        is_skipped = needs_no_search(track, inputs.frames, queries, "easy")
        rows = np.flatnonzero((is_asked & ~is_confirmed).any(0) & ~is_skipped)
        xy, is_found, cues = np.full(track.xy.shape, np.nan), np.zeros_like(is_asked), {}
        is_distinct = np.zeros_like(is_asked)
        if things := flights.things_at(queries[rows], track.xy[:, rows]):
            rows = rows[list(things)]
            paths = flights.follow(queries[rows], list(things.values()))
            xy[:, rows], is_found[:, rows] = paths.xy, paths.missed == 0
            is_distinct[:, rows] = paths.blob_cost < np.minimum(paths.rival_cost, DISTINCT_COST)
            of_identity = identity_cues(queries[rows], paths.xy, paths.missed == 0)
            for name, values in (_cues_of(paths, list(things.values())) | of_identity).items():
                cues[name] = np.zeros(is_found.shape, np.float32)
                cues[name][:, rows] = values
        path = rival_of(track, "moving", xy, is_found, cues)
        min_merit = np.where(is_found & is_distinct, DISTINCT_MERIT, np.nan)
        return [path._replace(visible_above=np.where(is_found, BLOB_VISIBLE_ABOVE, np.nan), min_merit=min_merit)]

    return propose


def _cues_of(paths: Steps, things: list[Thing]) -> Predictors:
    strength, sigma, offset, ring_share = map(np.array, zip(*things, strict=True))
    return {
        "followed": np.isfinite(paths.missed),
        "first strength": strength / 10 - 1,
        "size": np.log(sigma) - 1,
        "offset": length(offset) / (sigma + 1),
        "ring share": 5 * ring_share,
        "strength": paths.strength / 10 - 1,
        "blob cost": paths.blob_cost / 2 - 1,
        "turn cost": np.log1p(paths.turn_cost),
        "rival cost": paths.rival_cost / 2 - 1,
    }
