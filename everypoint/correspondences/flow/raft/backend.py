"""RAFT as a flow back-end. Each frame is encoded once, and memory is bounded.

With ``warm_start``, RAFT computes the flows of a source i outwards, in both directions of time, and starts each one
from the low-resolution flow to the previous target. OmniMotion does the same, with 20 iterations. If the next target is
the next frame, the flow is used unchanged. For longer steps it is scaled by the ratio of the distances to i, as if
points kept their velocity.

We measured this on development videos, with gaps 1, 2, 4, 8 and 16, 12 iterations and a shorter side of 320 pixels.
Share of pixels with a forward-backward error below 1 px at gap 16, without warm start, unchanged, and scaled:
car-roundabout 25.9, 39.5 and 42.0 %; horsejump-high 49.0, 47.3 and 47.9 %.

Source: Teed and Deng, RAFT, ECCV 2020. :mod:`everypoint.correspondences.flow.raft.network` runs the network.
"""

from __future__ import annotations

import functools
import logging
import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import Any

import numpy as np
import torch
import torch.nn.functional as F
from cachetools import LRUCache
from torch import Tensor

from everypoint.base.networks.raft_encoder import to_network_range
from everypoint.base.networks.reuse import reused
from everypoint.base.numerics.overlap import one_ahead, to_host
from everypoint.base.numerics.precision import dtype_for
from everypoint.base.numerics.reproducible import full_precision, side_by_side
from everypoint.config.flow import Raft
from everypoint.correspondences.flow.on_device import encoded
from everypoint.correspondences.flow.raft.batching import batching, volume_bytes
from everypoint.correspondences.flow.raft.network import Context, FrameCode, LookupPlan, RaftNetwork
from everypoint.correspondences.flow.raft.refined import RefinedSession
from everypoint.correspondences.flow.raft.weights import load_weights
from everypoint.correspondences.flow.sweeps import Pair, calls, source_groups
from everypoint.data.assets.pretrained import Pretrained
from everypoint.errors import ResourceError

logger = logging.getLogger(__name__)

SMALLEST_SIDE = 128  # four levels of correlation need 16 cells of 8 pixels
CACHE_BYTES = 2**30  # memory for encoded frames in a session
HALVINGS = 3  # how often a call that does not fit in memory is divided by two


def padding(size: tuple[int, int], multiple: int = 8) -> tuple[int, int, int, int]:
    """Pixels (left, right, top, bottom) to add to (h, w): both become multiples of ``multiple``, at least 128."""
    extra = [max(SMALLEST_SIDE, -(-side // multiple) * multiple) - side for side in size]
    top, left = (pixels // 2 for pixels in extra)
    return left, extra[1] - left, top, extra[0] - top


class RaftSession:
    """Compute the flows of one video.

    Besides the weights, memory holds the features of frames (at most ``CACHE_BYTES``), one network call
    (``call_bytes``), and the results of one group of sources as int16: for all pairs of 100 frames at 480p, 0.16 GB
    per source.
    """

    def __init__(self, network: RaftNetwork, frames: np.ndarray, options: Raft, device: torch.device) -> None:
        self._network, self._frames, self._options, self._device = network, frames, options, device
        height, width = self._size = tuple(frames.shape[1:3])
        self._padding = left, right, top, bottom = padding(self._size)
        self._inner = ..., slice(top, top + height), slice(left, left + width)  # the frame in a padded map
        self._cells = (height + top + bottom) // 8, (width + left + right) // 8
        self._cache = LRUCache[int, Tensor](max(1, CACHE_BYTES // (4 * network.feature_size * math.prod(self._cells))))
        self._contexts: dict[int, Context] = {}
        self._last: dict[tuple[int, int], Tensor] = {}  # (source, target) -> low-resolution flow, of open chains
        self._batch, self.group_size = batching(options, device, frames.shape[:3], self.call_bytes)
        self._at_once = self._batch  # pairs that go through the network together: less where they did not fit
        estimate = self.call_bytes(self._batch) / 2**30
        logger.info("RAFT at %d x %d, %d pairs per call: about %.2f GiB", width, height, self._batch, estimate)

    def call_bytes(self, pairs: int) -> int:
        """Estimated memory of a network call with its results, or of encoding a frame, whichever is larger."""
        h, w = self._cells
        results = pairs * math.prod(self._size) * 2 * 10  # float32, a scaled copy, int16
        return max(self._network.call_bytes(pairs, h, w) + results, self._network.encode_bytes(8 * h, 8 * w))

    def flows(self, source: int, targets: Sequence[int]) -> np.ndarray:
        """Flows float32 [n, H, W, 2] in pixels; see :class:`everypoint.correspondences.flow.base.FlowSession`."""
        result = np.empty((len(targets), *self._size, 2), np.float32)
        for call, flows in self._computed({source: targets}):
            result[[pair.row for pair in call]] = flows.cpu().numpy()
        self._close(source)
        return result

    def group_flows(
        self, plan: Mapping[int, Sequence[int]], advance: Callable[[int], None] = lambda pairs: None
    ) -> Iterator[tuple[int, np.ndarray]]:
        """See :class:`everypoint.correspondences.flow.base.GroupedFlows`. Flows are encoded on the device."""
        left = {source: len(targets) for source, targets in plan.items()}
        results: dict[int, np.ndarray] = {}
        copies = ((call, to_host(encoded(flows))) for call, flows in self._computed(plan))
        for call, copied in one_ahead(copies):
            for pair, flow in zip(call, copied(), strict=True):
                if pair.source not in results:
                    results[pair.source] = np.empty((len(plan[pair.source]), *self._size, 2), np.int16)
                results[pair.source][pair.row] = flow
                left[pair.source] -= 1
            advance(len(call))
            for source in sorted({pair.source for pair in call if not left[pair.source]}):
                self._close(source)
                yield source, results.pop(source)

    def _computed(self, plan: Mapping[int, Sequence[int]]) -> Iterator[tuple[list[Pair], Tensor]]:
        """Yield each call with its flows float32 [B, H, W, 2] on the device, one group of sources after another."""
        for group in source_groups(plan, self.group_size):
            for call in calls(group, self._batch, warm=self._options.warm_start):
                yield call, self._call(call)

    @torch.inference_mode()
    @full_precision()
    def _call(self, call: list[Pair]) -> Tensor:
        """Run one network call, and keep the low-resolution flows for warm starts."""
        features = self._encode(call)
        low, flow = self._with_less_memory(
            [FrameCode(features[pair.source], self._contexts[pair.source]) for pair in call],
            [FrameCode(features[pair.target], None) for pair in call],
            torch.cat([self._start(pair) for pair in call]),
        )
        if self._options.warm_start:
            for pair, last in zip(call, low[:, None], strict=True):
                self._last.pop((pair.source, pair.before), None)
                self._last[pair.source, pair.target] = last
        return flow[self._inner].permute(0, 2, 3, 1)

    def _with_less_memory(
        self, sources: Sequence[FrameCode], targets: Sequence[FrameCode], start: Tensor
    ) -> tuple[Tensor, Tensor]:
        """Run ``pair_flows`` for all pairs. If memory runs out, halve the pairs per call, at most ``HALVINGS`` times.

        Later calls keep the reduced number. Raises :class:`ResourceError` if nothing fits.
        """
        for last in (False,) * HALVINGS + (True,):
            size = min(self._at_once, len(sources))
            try:
                return self._in_parts(sources, targets, start, size)
            except torch.OutOfMemoryError as error:
                why = str(error).partition(". ")[0]
                logger.debug("a call of %d pairs", size, exc_info=error)
            # The traceback, and with it the tensors of the failed call, are released here.
            if self._device.type == "cuda":
                torch.cuda.empty_cache()
            if last or size == 1:
                break
            self._at_once = (size + 1) // 2
            logger.warning(
                "%d pairs per call do not fit in memory (%s); using %d from now on", size, why, self._at_once
            )
        what = f"{size} pairs" if size > 1 else "one pair"
        raise ResourceError(
            f"RAFT does not fit into the memory of {self._device} with {what} per call",
            f"that takes about {self.call_bytes(size) / 2**30:.2f} GiB besides weights and encoded frames ({why})",
            "lower flow.batch, flow.volume_gib or frames.max_side, or free memory on the device",
        )

    def _in_parts(
        self, sources: Sequence[FrameCode], targets: Sequence[FrameCode], start: Tensor, size: int
    ) -> tuple[Tensor, Tensor]:
        """Run ``pair_flows`` for all pairs, with at most ``size`` per network call."""
        parts = [slice(first, first + size) for first in range(0, len(sources), size)]
        results = [
            self._network.pair_flows(sources[part], targets[part], self._options.iterations, start[part])
            for part in parts
        ]
        low, flow = zip(*results, strict=True)
        return torch.cat(low), torch.cat(flow)

    def _start(self, pair: Pair) -> Tensor:
        """The flow [1, 2, h, w] from which a pair starts."""
        if pair.before is None:
            return torch.zeros(1, 2, *self._cells, device=self._device)
        last = self._last[pair.source, pair.before]
        if abs(pair.target - pair.before) == 1:
            return last
        return last * ((pair.target - pair.source) / (pair.before - pair.source))

    def _encode(self, call: list[Pair]) -> dict[int, Tensor]:
        """The features of all frames of a call. The contexts of its sources are then in ``_contexts``."""
        frames = sorted({frame for pair in call for frame in (pair.source, pair.target)})
        features = {frame: self._cache[frame] for frame in frames if frame in self._cache}
        sources = sorted({pair.source for pair in call} - self._contexts.keys())
        missing: list[tuple[dict[int, Any], Callable[[Tensor], Any], int]] = [
            *((features, self._network.encode_features, frame) for frame in frames if frame not in features),
            *((self._contexts, self._network.encode_context, frame) for frame in sources),
        ]
        codes = side_by_side(lambda job: job[1](self._image(job[2])), missing, self._device)
        for (known, _, frame), code in zip(missing, codes, strict=True):
            known[frame] = code
        self._cache.update(features)
        return features

    def _close(self, source: int) -> None:
        """Release the data of a source after its last pair."""
        self._contexts.pop(source, None)
        self._last = {key: flow for key, flow in self._last.items() if key[0] != source}

    def _image(self, index: int) -> Tensor:
        image = to_network_range(self._frames[index], self._device)
        return F.pad(image[None], self._padding, mode="replicate")[0]


class RaftBackend(Pretrained):
    """RAFT, large or small depending on the weight file."""

    @property
    def _precision(self) -> str:
        """The option of that name, resolved for the device."""
        return str(dtype_for(self._options.precision, self._device, tolerates_half=True)).removeprefix("torch.")

    @functools.cached_property
    def network(self) -> RaftNetwork:
        """The network on its device, created on first use."""
        return reused((RaftBackend, self._options.model_dump_json(), self._device), self._loaded)

    def _loaded(self) -> RaftNetwork:
        state, small = load_weights(self.weights)
        options = self._options
        if options.precision == "float16" and self._device.type == "cpu":
            logger.warning("float16 is much slower than float32 on most CPUs; use bfloat16 instead")
        lookup = LookupPlan(options.lookup, volume_bytes(options, self._device))
        return RaftNetwork(
            state, small=small, precision=self._precision, lookup=lookup, converged_px=options.converged_px
        ).to(self._device)

    def open(self, frames: np.ndarray) -> RaftSession | RefinedSession:
        session = RaftSession(self.network, frames, self._options, self._device)
        return RefinedSession(session, frames) if self._options.refine else session


BACKEND = RaftBackend
