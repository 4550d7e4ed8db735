"""The candidate that direct flows propose. All queries share a few anchor frames, so the time stays linear."""

from __future__ import annotations

from collections.abc import Callable, Sequence

import numpy as np
import torch

from everypoint.config.tracking.direct import DirectOptions
from everypoint.correspondences.flow.raft.direct import AnchorFlows, DirectRaft
from everypoint.geometry import length, sample_resized
from everypoint.trackers.chaining.cycle import Flows
from everypoint.trackers.selection.candidates import Candidate
from everypoint.trackers.selection.cues import unit_px

INVERSION_STEPS = 4
SHAPE_UNITS = 3.0  # to either side of a point, over which the flow's deformation is measured
CUES = "known", "cosine", "misfit", "correction", "from the anchor", "misses the query", "cosine at the query"


class DirectMatches:
    """Matches points in frames of ``size`` (H, W). An anchor's flows are computed when a point first needs them."""

    def __init__(
        self, anchors: Sequence[int], flows_from: Callable[[list[int]], list[AnchorFlows]], size: tuple[int, int]
    ) -> None:
        self._anchors, self._flows_from = np.array(anchors), flows_from
        self._flows: dict[int, AnchorFlows] = {}
        self._size, self._unit = size, unit_px(size)

    @classmethod
    def by_raft(
        cls, frames: np.ndarray, flows: Flows, options: DirectOptions, device: torch.device | str
    ) -> DirectMatches:
        """The matches in frames uint8 [T, H, W, 3], which have ``flows`` between neighbours."""
        raft = DirectRaft(frames, flows.sample, options, device)
        return cls(options.anchor_frames(len(frames)), raft.flows_from, flows.size)

    def candidate(self, queries: np.ndarray, track: np.ndarray, visible: np.ndarray) -> Candidate:
        """The matches of queries [N, 3], from the nearest anchor in which their ``track`` [T, N, 2] is ``visible``.

        A point that no anchor shows keeps to its track.
        """
        gaps = np.where(visible[self._anchors], np.abs(self._anchors[:, None] - queries[:, 0]), np.inf)
        nearest, known = self._anchors[gaps.argmin(0)], np.isfinite(gaps.min(0))
        xy, shape = track.astype(np.float32), np.tile(np.eye(2, dtype=np.float32), (*visible.shape, 1, 1))
        cues = {name: np.zeros(visible.shape, np.float32) for name in CUES}
        needed = np.unique(nearest[known]).tolist()
        if missing := [anchor for anchor in needed if anchor not in self._flows]:
            self._flows.update(zip(missing, self._flows_from(missing), strict=True))
        for anchor in needed:
            rows = np.flatnonzero(known & (nearest == anchor))
            found = self._from_anchor(anchor, queries[rows], track[anchor, rows])
            xy[:, rows], shape[:, rows] = found.xy, found.shape
            for name, values in (found.cues or {}).items():
                cues[name][:, rows] = values
        return Candidate("direct", xy, shape, cues)

    def _from_anchor(self, anchor: int, queries: np.ndarray, guess: np.ndarray) -> Candidate:
        """The matches of queries [N, 3] that lie near ``guess`` [N, 2] in an anchor. Its cues broadcast to [T, N]."""
        flows, asked = self._flows[anchor], (queries[:, 0].astype(int), np.arange(len(queries)))
        origin = self._origin(flows.flow, queries, guess)
        xy = origin + self._sample(flows.flow, origin)
        missed = queries[:, 1:] - xy[asked]
        reach = SHAPE_UNITS * self._unit
        changes = [
            self._sample(flows.flow, origin + step) - self._sample(flows.flow, origin - step)
            for step in reach * np.eye(2)
        ]
        jacobian = np.eye(2) + np.stack(changes, -1) / (2 * reach)
        cosine, misfit, correction = (self._sample(maps, origin)[..., 0] for maps in flows[1:])
        cues = {
            "known": np.ones(1),
            "cosine": 3 * cosine - 1.5,
            "misfit": np.log1p(misfit) - 2,
            "correction": np.log(0.3 + correction / self._unit),
            "from the anchor": np.log1p(np.abs(queries[:, 0] - anchor)) / 2,
            "misses the query": np.log1p(length(missed) / self._unit),
            "cosine at the query": 3 * cosine[asked] - 1.5,
        }
        return Candidate("direct", xy + missed, jacobian @ np.linalg.pinv(jacobian[asked]), cues)

    def _origin(self, flow: np.ndarray, queries: np.ndarray, guess: np.ndarray) -> np.ndarray:
        """The points [N, 2] of the anchor that its flows carry to the queries, by fixed-point iteration from a guess.

        That need not converge where the flow tears or turns, so the best iterate counts.
        """
        own, columns = queries[:, 0].astype(int), np.arange(len(queries))
        iterates = [guess]
        for _ in range(INVERSION_STEPS):
            iterates.append(queries[:, 1:] - self._sample(flow, iterates[-1])[own, columns])
        residuals = length(np.diff(iterates, axis=0))
        return np.array(iterates)[residuals.argmin(0), columns]

    def _sample(self, maps: np.ndarray, xy: np.ndarray) -> np.ndarray:
        """The values [T, N, C] of maps [T, C, h, w] at index points [N, 2] of the anchor."""
        found = sample_resized(torch.from_numpy(maps).flatten(0, 1), torch.tensor(xy, dtype=torch.float32), self._size)
        return found.unflatten(1, maps.shape[:2]).transpose(0, 1).numpy()
