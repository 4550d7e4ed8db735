"""Refines RAFT's flows at the frames' full resolution.

RAFT matches cells of 8 x 8 pixels and upsamples the result. It finds large motion, but errs by fractions of a pixel,
which add up along a track. One level of DIS's patch search, started from RAFT's flow, removes much of that error.
"""

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

import cv2
import numpy as np

from everypoint.base.artifacts.flows import decode_flow, encode_flow
from everypoint.base.host.threads import per_thread
from everypoint.base.numerics.overlap import beside_device
from everypoint.correspondences.flow.compiled_dis import CompiledDis
from everypoint.correspondences.flow.dis import LEAN, SMALLEST_SIDE, SMOOTHNESS_NEAR


class RefinedSession:
    """The flows of a RAFT ``session`` over ``frames`` uint8 [T, H, W, 3], refined on the host."""

    def __init__(self, session: Any, frames: np.ndarray) -> None:
        self._session, self._frames, self.group_size = session, frames, session.group_size
        self._search = per_thread(lambda: CompiledDis(*LEAN, SMOOTHNESS_NEAR))  # it has buffers

    def flows(self, source: int, targets: Sequence[int]) -> np.ndarray:
        """See :class:`everypoint.correspondences.flow.base.FlowSession`."""
        flows = self._session.flows(source, targets)
        for flow, target in zip(flows, targets, strict=True):
            flow[:] = self._refined(source, target, flow)
        return flows

    def group_flows(
        self, plan: Mapping[int, Sequence[int]], advance: Callable[[int], None]
    ) -> Iterator[tuple[int, np.ndarray]]:
        """See :class:`everypoint.correspondences.flow.base.GroupedFlows`.

        The sources of a group are complete at about the same time. Other threads search all their flows while the
        network computes the next group.
        """

        def refine(job: tuple[int, np.ndarray, int]) -> tuple[int, np.ndarray, int]:
            source, encoded, row = job
            encoded[row] = encode_flow(self._refined(source, plan[source][row], decode_flow(encoded[row])))
            return job

        rough = self._session.group_flows(plan, advance)
        jobs = ((source, encoded, row) for source, encoded in rough for row in range(len(encoded)))
        pairs_per_group = self.group_size * max(map(len, plan.values()), default=0)
        for source, encoded, row in beside_device(refine, jobs, ahead=pairs_per_group + 1):
            if row == len(encoded) - 1:
                yield source, encoded

    def _refined(self, source: int, target: int, flow: np.ndarray) -> np.ndarray:
        """One flow [H, W, 2]. Unknown vectors stay unknown, and frames that are too small to search keep their flow."""
        if min(flow.shape[:2]) < SMALLEST_SIDE:
            return flow
        first, second = (cv2.cvtColor(np.array(self._frames[t]), cv2.COLOR_RGB2GRAY) for t in (source, target))
        is_known = np.isfinite(flow)
        return np.where(is_known, self._search().calc(first, second, np.where(is_known, flow, 0)), flow)
