"""The track, which is a corrected copy of the chains, and the candidates beside it: templates and neighbours."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np

from everypoint.base.track_arrays import TrackArrays
from everypoint.trackers.alignment import templates
from everypoint.trackers.alignment.patches import warps
from everypoint.trackers.alignment.texture import surfaces_of
from everypoint.trackers.quick.past import TEMPLATE, KeyPast
from everypoint.trackers.quick.refinement.coherent_neighbours import affine_tracks
from everypoint.trackers.quick.sources.base import KeySource
from everypoint.trackers.quick.sources.flows import appearance_of
from everypoint.trackers.quick.video import KeyVideo
from everypoint.trackers.selection.candidates import Candidate, by_neighbours, by_templates, tracked

NEIGHBOURS, NEIGHBOURS_RADIUS = 24, 0.15  # support points that make a candidate, within this share of the longer side


def open_source(video: KeyVideo) -> KeySource:
    """Needs the chains as the only candidate so far.

    The track's cue "exact" tells where the query's template has measured it, and "held" where a renewed one agrees.
    """
    images, support = video.inputs.frames, video.chains.support

    def propose(queries: np.ndarray, others: Sequence[Candidate], past: KeyPast | None = None) -> list[Candidate]:
        (chained,), anchors = others, queries if past is None else past.key_anchors
        unrated = np.zeros(chained.visible.shape, np.float32)  # the selection gives the confidence
        found = refined(video, TrackArrays(chained.xy, chained.visible, unrated), queries, past)
        fits, appearance = _template_fits(video, queries, found.tracks, past), appearance_of(video, queries, past)
        found, is_exact = templates.placed(fits, found, images, appearance, surfaces_of(images, anchors))
        cues = {"exact": is_exact, "held": found.visible & fits.holds(found.tracks)}
        candidates = [tracked("track", found.tracks, found.visible).with_cues(cues), by_templates(fits)]
        if past is not None:
            past.save_candidate(candidates[1])
        if support is not None:
            motion = affine_tracks(found, anchors, support, NEIGHBOURS_RADIUS * max(images.shape[1:3]), NEIGHBOURS)
            neighbours = by_neighbours(*motion, found.tracks)
            candidates.append(neighbours if past is None else neighbours.deformed(past.starts.shapes))
        return candidates

    return propose


def refined(video: KeyVideo, chains: TrackArrays, queries: np.ndarray, past: KeyPast | None) -> TrackArrays:
    """The chains after the steps of ``refinement``. A lost point keeps its chain: the search would find look-alikes."""
    if past is None:
        return video.chains.refine(chains, queries)
    found = video.chains.refine(chains, past.key_anchors, appearance=appearance_of(video, queries, past))
    for new, old in zip(found, chains, strict=True):
        new[:, ~past.starts.is_anchored] = old[:, ~past.starts.is_anchored]
    return found


def _template_fits(
    video: KeyVideo, queries: np.ndarray, tracks: np.ndarray, past: KeyPast | None
) -> templates.TemplateFits:
    """Align the templates beside the tracks [T, N, 2]. In a long video, they continue from their saved state."""
    images, threads = video.inputs.frames, video.inputs.threads
    if past is None:
        return templates.align_templates(images, queries, tracks, threads)
    to_frames, handover = past.to_keys.inverse, past.step.handover
    state = templates.TemplateState.start(
        past.looks("template"), warps(to_frames.of(queries[:, 1:]), past.starts.shapes)
    )
    continues = past.start_warps(TEMPLATE, queries)[1] & past.is_current(TEMPLATE)
    past.load(TEMPLATE, state[1:], continues)  # the first field is the query's own patch
    fits, state = templates.continue_templates(
        state.scaled(past.to_keys), images, queries[:, 0], tracks, handover, threads
    )
    past.save(TEMPLATE, state.scaled(to_frames)[1:])
    return fits
