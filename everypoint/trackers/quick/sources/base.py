"""What a source of candidates is, and what it may read."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from typing import TYPE_CHECKING, NamedTuple

import numpy as np

from everypoint.config.trackers import WalkPreset
from everypoint.trackers.quick.flow_chains import FlowChains
from everypoint.trackers.redetection.by_surroundings import Redetector
from everypoint.trackers.selection.candidates import Candidate
from everypoint.trackers.track_inputs import TrackInputs

if TYPE_CHECKING:
    import torch

# Queries [N, 3] (t, x, y index) and the candidates so far -> further ones. The first of all is called "the track".
Source = Callable[[np.ndarray, Sequence[Candidate]], list[Candidate]]


class KeyVideo(NamedTuple):
    """The key frames of a video, with all that is prepared of them."""

    preset: WalkPreset
    inputs: TrackInputs
    device: torch.device | str
    chains: FlowChains
    redetector: Redetector | None


def propose(sources: Sequence[Source], queries: np.ndarray, given: Sequence[Candidate] = ()) -> list[Candidate]:
    """The ``given`` candidates, followed by those of each source in turn."""
    candidates = list(given)
    for source in sources:
        candidates += source(queries, candidates)
    return candidates
