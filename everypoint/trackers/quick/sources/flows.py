"""The candidates that every point gets: the track, its template, and its neighbours."""

from collections.abc import Sequence

import numpy as np

from everypoint.trackers.alignment import templates
from everypoint.trackers.alignment.patches import warps
from everypoint.trackers.alignment.texture import surfaces_of
from everypoint.trackers.chaining.intervals import chain_flows
from everypoint.trackers.quick.neighbours import affine_tracks, slid_along_lines
from everypoint.trackers.quick.past import TEMPLATE, KeyPast, KeySource
from everypoint.trackers.quick.video import KeyVideo
from everypoint.trackers.selection.candidates import Candidate, by_neighbours, by_templates, tracked

NEIGHBOURS_RADIUS = 0.15  # share of the longer side within which support points count


def open_source(video: KeyVideo) -> KeySource:
    """The first source. The track chains the flows from the anchors, and its template corrects it. A lost point drifts.

    The track's cue "exact" tells where the query's template has measured it, and "held" where a renewed one agrees.
    """
    images = video.inputs.frames

    def propose(past: KeyPast, _: Sequence[Candidate]) -> list[Candidate]:
        anchors, appearance, starts = past.key_anchors, past.feature_appearance(video), past.starts
        chained = chain_flows(video.evidence, anchors, len(images), appearance=appearance, is_shown=starts.is_anchored)
        surfaces = surfaces_of(images, anchors)
        chained = slid_along_lines(chained, images, anchors, surfaces.along, video.support)
        fits = _template_fits(video, past, chained.tracks)
        found, is_exact = templates.placed(fits, chained, images, appearance, surfaces)
        cues = {"exact": is_exact, "held": found.visible & fits.holds(found.tracks)}
        motion = affine_tracks(found, anchors, video.support, NEIGHBOURS_RADIUS * max(images.shape[1:3]))
        past.save_candidate(template := by_templates(fits))
        return [
            tracked("track", found.tracks, found.visible).with_cues(cues),
            template,
            by_neighbours(*motion, found.tracks).deformed(starts.shapes),
        ]

    return propose


def _template_fits(video: KeyVideo, past: KeyPast, tracks: np.ndarray) -> templates.TemplateFits:
    """Align each point's template, starting near its track [T, N, 2], and save its state for the next step.

    A template resumes from the previous step, unless it has gone astray there.
    """
    to_frames, (times, xy) = past.to_keys.inverse, (past.key_queries[:, 0], past.key_queries[:, 1:])
    state = templates.TemplateState.start(past.appearance("template"), warps(to_frames.of(xy), past.starts.shapes))
    _, is_on_track = past.start_warps(TEMPLATE)
    has_state = past.is_current(TEMPLATE)
    past.load(TEMPLATE, state[1:], is_on_track & has_state)  # the first field is the query's own patch
    start = state.scaled(past.to_keys)
    fits, state = templates.continue_templates(start, video.inputs.frames, times, tracks, past.step.handover)
    past.save(TEMPLATE, state.scaled(to_frames)[1:])
    return fits
