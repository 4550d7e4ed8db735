"""The candidate of a point without texture, which moves as the outline of its surface does."""

from collections.abc import Sequence

from everypoint.trackers.quick.past import KeyPast, KeySource
from everypoint.trackers.quick.video import KeyVideo
from everypoint.trackers.selection.candidates import Candidate
from everypoint.trackers.selection.outline import follow_outlines


def open_source(video: KeyVideo) -> KeySource:
    """Proposes the candidate "outline"."""

    def propose(past: KeyPast, _: Sequence[Candidate]) -> list[Candidate]:
        outlines = past.appearance("surroundings").outlines.zoomed(past.to_keys.zoom)
        times, start = past.key_queries[:, 0], past.start_warps("outline")[0]
        past.save_candidate(found := follow_outlines(outlines, video.inputs.frames, video.evidence.store, times, start))
        return [found]

    return propose
