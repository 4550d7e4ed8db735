"""The flows' track, and the candidates that arise with it: the plain chain, the templates and the neighbours."""

from __future__ import annotations

from collections.abc import Sequence

import numpy as np

from everypoint.trackers.alignment.templates import align_templates, placed
from everypoint.trackers.alignment.texture import surfaces_of
from everypoint.trackers.quick.refinement.coherent_neighbours import affine_tracks
from everypoint.trackers.quick.sources.base import Source
from everypoint.trackers.quick.video import KeyVideo
from everypoint.trackers.selection.candidates import Candidate, by_neighbours, by_templates, tracked

NEIGHBOURS, NEIGHBOURS_RADIUS = 24, 0.15  # support points that make a candidate, within this share of the longer side


def open_source(video: KeyVideo) -> Source:
    """The first source.

    The track's cue "exact" tells where the query's template has measured it, and "held" where a renewed one agrees.
    """
    images, evidence, support = video.inputs.frames, video.chains.evidence, video.chains.support

    def propose(queries: np.ndarray, _: Sequence[Candidate]) -> list[Candidate]:
        chained = video.chains.chain(queries)
        found = video.chains.refine(chained, queries)
        fits = align_templates(images, queries, found.tracks, video.inputs.threads)
        found, is_exact = placed(fits, found, images, evidence.appearance(queries), surfaces_of(images, queries))
        cues = {"exact": is_exact, "held": found.visible & fits.holds(found.tracks)}
        track = tracked("track", found.tracks, found.visible).with_cues(cues)
        candidates = [track, tracked("chained", *chained), by_templates(fits)]
        if support is not None:
            motion = affine_tracks(found, queries, support, NEIGHBOURS_RADIUS * max(evidence.size), NEIGHBOURS)
            candidates.append(by_neighbours(*motion, found.tracks))
        return candidates

    return propose
