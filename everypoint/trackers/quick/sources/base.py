"""What a source of candidates is."""

from __future__ import annotations

from collections.abc import Callable, Sequence

import numpy as np

from everypoint.trackers.quick.past import KeyPast
from everypoint.trackers.selection.candidates import Candidate

# Queries [N, 3] (t, x, y index) and the candidates so far -> further ones. The main one, "the track", comes first.
Source = Callable[[np.ndarray, Sequence[Candidate]], list[Candidate]]
# Those of the key frames also get the past of a step in a long video.
KeySource = Callable[[np.ndarray, Sequence[Candidate], KeyPast | None], list[Candidate]]


def propose(sources: Sequence[Source], queries: np.ndarray, given: Sequence[Candidate] = ()) -> list[Candidate]:
    """The ``given`` candidates, followed by those of each source in turn."""
    candidates = list(given)
    for source in sources:
        candidates += source(queries, candidates)
    return candidates
