"""A source for tests that stands in for those of the key frames, so that the others alone must find what moves."""

from types import SimpleNamespace

import numpy as np

from everypoint.trackers.alignment.templates import align_templates
from everypoint.trackers.quick import step_tracker
from everypoint.trackers.selection.candidates import Candidate, at_rest, by_templates, tracked


def leave_points_at_rest(monkeypatch):
    """Replace the sources of the key frames by one whose tracks stay at their queries, and are called visible."""

    def open_source(video):
        def propose(past, _):
            queries = past.key_queries
            xy = np.array(at_rest(queries, len(video.inputs.frames)).xy)
            visible = np.ones(xy.shape[:2], bool)
            track = tracked("track", xy, visible).with_cues({"exact": ~visible, "held": ~visible})
            resting = [Candidate(kind, xy) for kind in ("rest", "camera")]
            return [track, by_templates(align_templates(video.inputs.frames, queries, xy))._replace(xy=xy), *resting]

        return propose

    monkeypatch.setattr(step_tracker, "CHEAP_SOURCES", (SimpleNamespace(open_source=open_source),))
    monkeypatch.setattr(step_tracker, "EXPENSIVE_SOURCES", ())
