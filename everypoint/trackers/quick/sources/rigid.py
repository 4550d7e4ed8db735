"""The matches of rigid templates, which hold a sharp thing that is too small or too fast for flows and key frames."""

from collections.abc import Sequence

import numpy as np
from scipy.ndimage import binary_opening

from everypoint.trackers.alignment.texture import surfaces_of
from everypoint.trackers.quick.sources.paths import Source, identity_cues, needs_no_search, rival_of
from everypoint.trackers.rigid.matching import rigid_matches
from everypoint.trackers.selection.candidates import Candidate
from everypoint.trackers.selection.twins import on_resting_twin
from everypoint.trackers.track_inputs import TrackInputs

OWN_PX = 48.0  # around a query, where no twin is suspected, since a plain thing may be that large
TWIN_FRAMES = 4  # in a row; a part on a conveyor passes the first place of another one in fewer


def open_source(inputs: TrackInputs) -> Source:
    """A template is searched only in the frames in which it does not confirm the track."""

    def propose(queries: np.ndarray, others: Sequence[Candidate]) -> list[Candidate]:
        track = others[0]
        # A template of the flows cannot confirm a spot: it follows the bone behind an X-ray marker.
        skips_surfaces = needs_no_search(track, inputs.frames, queries, "sure")
        matches, is_spot = rigid_matches(inputs.frames, queries, track.xy, track.visible, skips_surfaces)
        is_on_twin = on_resting_twin(inputs.frames, np.nan_to_num(matches.xy), queries, OWN_PX)
        is_withdrawn = binary_opening(is_on_twin, np.ones((TWIN_FRAMES, 1)))
        is_withdrawn |= surfaces_of(inputs.frames, queries).line  # on a cable, a template follows the background
        for values in matches:
            values[is_withdrawn] = np.nan
        is_found = np.isfinite(matches.cost)
        cues = identity_cues(queries, matches.xy, is_found) | {
            "cost": np.log(0.02 + matches.cost) + 2,
            "on the track": np.log(0.02 + matches.on_track.clip(max=1)) + 2,
            "searched": np.isfinite(matches.margin),
            "margin": 5 * matches.margin,
            "spot": is_spot,
        }
        return [rival_of(track, "rigid", matches.xy, is_found, cues)]

    return propose
