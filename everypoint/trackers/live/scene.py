"""What all points share of a frame: its flows and descriptors. None of it depends on any point."""

from collections.abc import Callable
from typing import NamedTuple, Protocol

import cv2
import numpy as np

from everypoint.base.host.threads import together
from everypoint.base.numerics import bilinear
from everypoint.correspondences.flow.compiled_dis import CompiledDis
from everypoint.data.video.decoding.cuts.detector import find_cuts
from everypoint.geometry import inside_index, length
from everypoint.trackers.live.descriptors import DescriptorMap
from everypoint.trackers.live.frames import halved, resized
from everypoint.trackers.sweep.checkpoint import State

GAPS = (4, 12, 6, 24)  # frames that the long flow bridges, one after another
CONSISTENT_PX = 1.0  # forward-backward error of a flow that is trusted
CUT_SUSPECTED = 0.25  # share of the frame with a trusted flow, below which the cut detector is asked
CUT_LEVELS, CUT_THRESHOLD = 12.0, 0.5  # the least mean difference of the frames at a cut, and the detector's score
PROBE_SPACING_PX = 16  # between the points that measure the camera's motion

Describe = Callable[[np.ndarray, np.ndarray], np.ndarray]  # the working frame and its detail -> descriptors [h, w, C]


class Motion(Protocol):
    """How an earlier frame has moved into the newest one."""

    def follow(self, xy: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """See :meth:`FlowPair.follow`."""

    def origin(self, xy: np.ndarray) -> np.ndarray:
        """See :meth:`FlowPair.origin`."""


class FlowPair(NamedTuple):
    """The flows from an earlier frame to the newest, and back. Each may have its own resolution."""

    forward: np.ndarray
    backward: np.ndarray
    width: int  # of the frames

    def follow(self, xy: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Where points [N, ..., 2] of the earlier frame are now, and their forward-backward errors."""
        there = self._moved(xy, self.forward)
        return there, length(self.origin(there) - xy)

    def origin(self, xy: np.ndarray) -> np.ndarray:
        """Where points [N, ..., 2] of the newest frame were in the earlier one."""
        return self._moved(xy, self.backward)

    def _moved(self, xy: np.ndarray, flow: np.ndarray) -> np.ndarray:
        cell = self.width / flow.shape[1]
        return xy + cell * bilinear.read(flow, (xy.reshape(len(xy), -1, 2) + 0.5) / cell - 0.5).reshape(xy.shape)


class Observation(NamedTuple):
    """One frame, ready for any number of points. Positions are index points of the working frame."""

    t: int
    size: tuple[int, int]  # (H, W) of the working frame
    detail: np.ndarray  # uint8 [h, w, 3], for the templates
    descriptors: DescriptorMap
    near: Motion  # from the frame before
    far: Motion  # from the frame ``far_t``
    far_t: int
    camera: np.ndarray  # [2], the median motion since the frame before
    consistent: float  # share of the frame in which the near flow is trusted
    is_cut: bool
    view_offset: int = 0  # tells the views of a region from those of the whole frames and of other regions

    @property
    def view(self) -> int:
        """Its number in a :class:`ViewMemory`."""
        return self.view_offset + self.t


class Scene:
    """Observes successive frames at a working ``size`` (H, W). The first one has the number ``first``.

    With ``fine_flows``, all flows have twice the pixels per side.
    """

    def __init__(self, size: tuple[int, int], describe: Describe, first: int = 0, *, fine_flows: bool = False) -> None:
        self._size, self._describe, self._t = size, describe, first
        self._fine_flows = fine_flows
        self._forward = CompiledDis(stride=4, rounds=1, smoothness=10.0).calc
        self._backward = CompiledDis(stride=6, rounds=1, smoothness=10.0).calc  # which only checks the other
        self._frames: dict[int, np.ndarray] = {}

    def observe(self, frame: np.ndarray) -> Observation:
        """Compute all that points need of the next frame. A second thread computes the flows."""
        t, (working, detail) = self._t, resized(frame, self._size)
        far_t = max(t - GAPS[t % len(GAPS)], 0)
        image = cv2.resize(detail, (2 * self._size[1], 2 * self._size[0])) if self._fine_flows else working
        # A frame that was never observed has no points, so any other can take its place.
        frames = image, self._frames.get(t - 1, image), self._frames.get(far_t, image)
        cells, flows = together(lambda: self._describe(working, detail), lambda: self._flows(*frames))
        near, far = flows
        motion = overall_motion(near, self._size, frames[1], image)
        self._frames[t], self._t = image, t + 1
        self._frames.pop(t - max(GAPS), None)
        return Observation(t, self._size, detail, DescriptorMap(cells, self._size), near, far, far_t, *motion)

    def state(self) -> State:
        """What the next observations depend on, for a checkpoint."""
        return {"t": np.int64(self._t), "frames": {str(t): frame for t, frame in self._frames.items()}}

    def restore(self, state: State) -> None:
        """The inverse of :meth:`state`."""
        self._t, self._frames = int(state["t"]), {int(t): frame for t, frame in state["frames"].items()}

    def _flows(self, *frames: np.ndarray) -> tuple[FlowPair, FlowPair]:
        """The flows of the newest frame with the last and with an earlier one. Only the first has the full size."""
        greys = [cv2.cvtColor(frame, cv2.COLOR_RGB2GRAY) for frame in frames]
        now, last, earlier = map(halved, greys)
        near = FlowPair(self._forward(greys[1], greys[0], None), self._backward(now, last, None), self._size[1])
        return near, FlowPair(self._forward(earlier, now, None), self._backward(now, earlier, None), self._size[1])


def overall_motion(
    near: Motion, size: tuple[int, int], before: np.ndarray, after: np.ndarray
) -> tuple[np.ndarray, float, bool]:
    """``camera``, ``consistent`` and ``is_cut`` of an observation, from two successive frames and their flows."""
    grid = np.mgrid[: size[1] : PROBE_SPACING_PX, : size[0] : PROBE_SPACING_PX] + PROBE_SPACING_PX / 2
    probes = grid.reshape(2, -1).T.astype(np.float32, "C")
    there, error = near.follow(probes)
    consistent = float(np.mean((error < CONSISTENT_PX) & inside_index(there, *size)))
    is_cut = consistent < CUT_SUSPECTED and _is_cut(before, after)
    return np.median(there - probes, axis=0) * (not is_cut), consistent, is_cut


def _is_cut(before: np.ndarray, after: np.ndarray) -> bool:
    differs = cv2.norm(before, after, cv2.NORM_L1) > CUT_LEVELS * after.size
    return differs and bool(find_cuts(np.array([before, after]), CUT_THRESHOLD))
