"""The flows from which long tracks are chained, one temporal window after another."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from pathlib import Path

import numpy as np
import torch

from everypoint.base.artifacts import atomic
from everypoint.config.flow import FlowMethod, Gaps, gaps_within
from everypoint.config.tracking.long_tracks import LongTrackOptions
from everypoint.correspondences.flow.live import LiveFlows
from everypoint.correspondences.flow.pairs import plan_pairs
from everypoint.correspondences.flow.raft.composed import ComposedRaft
from everypoint.correspondences.flow.raft.direct import AnchorFlows, DirectRaft
from everypoint.correspondences.flow.raft.frames import EncodedFrames
from everypoint.trackers.selection.direct import DirectMatches


@dataclass
class WindowFlows:
    """The cheap flows and those of RAFT, which runs on ``device``. ``frames`` are uint8 [T, H, W, 3]."""

    frames: np.ndarray
    flow: FlowMethod
    options: LongTrackOptions
    threads: int
    device: torch.device | str

    def complete(
        self, windows: Sequence[range], stored: Path | None = None
    ) -> Iterator[tuple[LiveFlows, np.ndarray, DirectMatches | None]]:
        """The flows, frames and direct matches of each window. ``stored`` is a folder of :meth:`write_short`."""
        for window, flows, images in self._in_turn(windows, self.flow.gaps):
            if stored and self.options.raft:
                flows.adopt(self._read_short(images, _file(stored, window)), 0)
            flows.prepare(self.threads, with_network=True)
            yield flows, images, self._direct_matches(window, flows, images, stored)

    def write_short(self, windows: Sequence[range], folder: Path) -> None:
        """Write RAFT's flows, and those between neighbouring frames from which it starts."""
        for window, flows, images in self._in_turn(windows, self._short_gaps):
            flows.prepare(self.threads, with_network=True)
            atomic.save_npz(_file(folder, window), compressed=False, **flows.held.arrays())
            if direct := self.options.direct:
                raft = DirectRaft(images, flows.sample, direct, self.device)
                anchors = direct.anchor_frames(len(window))
                for anchor, found in zip(anchors, raft.flows_from(anchors), strict=True):
                    atomic.save_npz(_direct_file(folder, window, anchor), compressed=False, **found._asdict())

    def _direct_matches(
        self, window: range, flows: LiveFlows, images: np.ndarray, stored: Path | None
    ) -> DirectMatches | None:
        if (options := self.options.direct) is None:
            return None
        if stored is None:
            return DirectMatches.by_raft(images, flows, options, self.device)
        files = {anchor: _direct_file(stored, window, anchor) for anchor in options.anchor_frames(len(window))}
        return DirectMatches(
            list(files), lambda anchors: [AnchorFlows(**atomic.load_npz(files[t])) for t in anchors], flows.size
        )

    def _read_short(self, images: np.ndarray, path: Path) -> LiveFlows:
        flows = self._open(images, self._short_gaps)
        flows.held.restore(atomic.load_npz(path))
        return flows

    @property
    def _short_gaps(self) -> tuple[int, ...]:
        return 1, *filter(self.flow.is_composed, gaps_within(len(self.frames), self.flow.gaps))

    def _in_turn(self, windows: Sequence[range], gaps: Gaps) -> Iterator[tuple[range, LiveFlows, np.ndarray]]:
        """Each window starts with the flows that it shares with the one before."""
        before = None
        for k, window in enumerate(windows):
            images = self.frames[window.start : window.stop]
            flows = self._open(images, gaps)
            if before is not None:
                flows.adopt(before, window.start - windows[k - 1].start)
            before = flows
            yield window, flows, images

    def _open(self, images: np.ndarray, gaps: Gaps) -> LiveFlows:
        raft = self.options.raft
        network = ComposedRaft(EncodedFrames(images, raft.weights, self.device), raft.iterations) if raft else None
        return LiveFlows(images, self.flow, plan_pairs(len(images), gaps), network=network)


def _direct_file(folder: Path, window: range, anchor: int) -> Path:
    return folder / f"direct-{window.start}-{anchor}.npz"


def _file(folder: Path, window: range) -> Path:
    return folder / f"flows-{window.start}.npz"
