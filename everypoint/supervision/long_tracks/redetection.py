"""The loop of a global search: find the gaps of tracks, propose places, track from these, verify, and splice."""

from collections.abc import Callable
from typing import Protocol

import numpy as np

from everypoint.base.track_arrays import TrackArrays, TracksWithError


class Search[Found: (TrackArrays, TracksWithError)](Protocol):
    """A search in K gaps of the tracks ``found`` [T, N]. It finds the gaps when it is created."""

    found: Found
    rows: np.ndarray  # int [K], the track of each gap

    def propose(self) -> np.ndarray:
        """One place [K, 3] (t, x, y index) per gap at which its point may be; NaN if there is none."""

    def verify(self, gaps: np.ndarray, again: Found) -> tuple[Found, np.ndarray]:
        """The tracks ``again`` [T, k] from the places of some gaps [k], rated, and where they replace the old ones."""


def redetect[Found: (TrackArrays, TracksWithError)](
    search: Search[Found], follow: Callable[[np.ndarray], Found]
) -> Found:
    """The tracks of a search, spliced with those that ``follow`` gives from the places that it proposes."""
    places = search.propose()
    if not len(gaps := np.flatnonzero(np.isfinite(places).all(1))):
        return search.found
    again, accepted = search.verify(gaps, follow(places[gaps]))
    out, (t, k) = type(search.found)(*(of.copy() for of in search.found)), np.nonzero(accepted)
    for whole, piece in zip(out, again, strict=True):
        whole[t, search.rows[gaps[k]]] = piece[t, k]
    return out
