"""Learns from the labels of one video, unless its peaks for the same labels and options are at hand."""

from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.base.artifacts.points import Corrections
from everypoint.base.artifacts.video import VideoMeta
from everypoint.base.host import progress
from everypoint.base.numerics.modes import default_modes
from everypoint.config.features import ResNet
from everypoint.config.tracking.appearance import MAX_STEPS_FACTOR, MIN_LABELS, USUAL_LABELS, AppearanceOptions
from everypoint.geometry import queries_to_index, tracks_to_original

if TYPE_CHECKING:
    import torch

VERSION = 1
FIT_SHARE = 0.8  # of the time


def are_enough(labels: Corrections) -> bool:
    """Whether some point has enough visible labels to learn from."""
    return bool(np.bincount(labels.column[labels.visible]).max(initial=0) >= MIN_LABELS)


@dataclass
class Learner:
    """Finds labelled points in the working ``frames`` by their appearance. ``stored`` is a file of :meth:`save`."""

    frames: np.ndarray
    meta: VideoMeta
    options: AppearanceOptions
    backbone: ResNet
    seed: int
    device: torch.device | str
    stored: Path | None = None
    _latest: dict[str, np.ndarray] = field(default_factory=dict)  # by digest

    def peaks(self, labels: Corrections) -> np.ndarray:
        """The likeliest positions [T, N, P, 3] of N labelled points: (x, y) in original pixels, and the log odds."""
        if (digest := self._digest(labels)) not in self._latest:
            is_stored = self.stored and self.stored.is_file() and digest in atomic.npz_shapes(self.stored)
            self._latest = atomic.load_npz(self.stored) if self.stored and is_stored else {digest: self._learn(labels)}
        return self._latest[digest]

    def save(self, path: Path, labels: Corrections) -> None:
        """Write the peaks of these labels, or an empty file if they are too few."""
        arrays: dict[str, Any] = {self._digest(labels): self.peaks(labels)} if are_enough(labels) else {}
        atomic.save_npz(path, **arrays)

    def _digest(self, labels: Corrections) -> str:
        """Identifies the peaks among those of these frames."""
        options = [self.options.depends(), self.backbone.weights, self.backbone.precision, self.seed]
        return fingerprint_of([VERSION, options, self.frames.shape, repr([of.tolist() for of in labels[:3]])])

    @default_modes()
    def _learn(self, labels: Corrections) -> np.ndarray:
        from everypoint.base.numerics.reproducible import full_precision, threads  # torch takes long to load
        from everypoint.trackers.appearance.examples import Examples
        from everypoint.trackers.appearance.network import fit, untrained
        from everypoint.trackers.appearance.peaks import find_peaks

        size, original, points = self.meta.size, self.meta.original_size, int(labels.column.max()) + 1
        factor = min((len(labels.column) / points / USUAL_LABELS) ** 0.25, MAX_STEPS_FACTOR)
        with progress.within(0.0, 0.0):
            examples = Examples.of(self.frames, labels._replace(places=queries_to_index(labels.places, original, size)))
        with threads(1), full_precision():  # a fit amplifies the last bits, which depend on the number of threads
            network = untrained(self.backbone, points, self.seed, self.device)
            with progress.within(0.0, FIT_SHARE):
                fit(network, examples, round(factor * self.options.steps) or 1, np.random.default_rng(self.seed))
            with progress.within(FIT_SHARE, 1.0):
                peaks = find_peaks(network, self.frames, (examples.frames.shape[1], examples.frames.shape[2]))
        peaks[..., :2] = tracks_to_original(peaks[..., :2], size, original)
        return peaks
