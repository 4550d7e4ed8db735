"""Training samples. Sample, augmentation and start positions depend only on the seed and the sample's number.

So sample n of a run is the same for any number of workers, processes or interruptions.
"""

from __future__ import annotations

import signal
from collections.abc import Iterator
from typing import NamedTuple, Protocol

import numpy as np
import torch
from torch import Tensor
from torch.utils.data import DataLoader, Dataset

from everypoint.errors import InputError
from everypoint.trained.pips.clip import Sample
from everypoint.trained.pips.loss import start_positions, transposed

TRIES = 16  # replacements that are tried for an unusable clip
_ORDER, _START, _TRANSPOSE, _INSTEAD = range(4)  # streams of random numbers


class Clips(Protocol):
    """A data set of training clips."""

    def __len__(self) -> int: ...

    def sample(self, index: int, epoch: int) -> Sample:
        """Sample ``index`` with the random draws of ``epoch``."""
        ...


class Batch(NamedTuple):
    """Samples of one size, on the CPU."""

    rgb: Tensor  # uint8 [B, S, 3, H, W]
    trajs: Tensor  # float32 [B, S, N, 2]
    visibs: Tensor  # float32 [B, S, N]
    valids: Tensor  # float32 [B, S, N]
    start: Tensor  # float32 [B, S, N, 2]

    def clip(self, index: int) -> Sample:
        """One of its samples."""
        parts = (self.rgb, self.trajs, self.visibs, self.valids)
        return Sample(*(part[index].numpy() for part in parts), True)


class Samples(Dataset):
    """The samples of a run, by number.

    Args:
        clips: the data set, in a new random order in each epoch. Clips that do not fill a whole batch at the end of an
            epoch are dropped.
        batch: samples per batch, over all processes.
        seed: seed of all random draws.
        transpose: whether half of the batches are transposed.
    """

    def __init__(self, clips: Clips, batch: int, seed: int, *, transpose: bool) -> None:
        if len(clips) < batch:
            raise InputError(
                f"{len(clips)} clips are too few for batches of {batch}", cure="export more clips, or lower train.batch"
            )
        self.clips, self.batch, self.seed, self.transpose = clips, batch, seed, transpose
        self._order: tuple[int, np.ndarray] = (-1, np.empty(0))

    def __getitem__(self, number: int) -> tuple[np.ndarray, ...]:
        """Sample ``number``: rgb, trajs, visibs, valids, start."""
        clip = self._clip(number)
        size = clip.rgb.shape[-2:]
        start = start_positions(clip.trajs, size, np.random.default_rng([self.seed, _START, number]))
        whole = number // self.batch
        if self.transpose and np.random.default_rng([self.seed, _TRANSPOSE, whole]).random() < 0.5:
            clip, start = transposed(clip), start[..., ::-1]
        arrays = (clip.rgb, clip.trajs, clip.visibs, clip.valids, start)
        return tuple(np.ascontiguousarray(array) for array in arrays)

    def _clip(self, number: int) -> Sample:
        epoch, place = divmod(number, len(self.clips) // self.batch * self.batch)
        if self._order[0] != epoch:
            self._order = epoch, np.random.default_rng([self.seed, _ORDER, epoch]).permutation(len(self.clips))
        clip = self.clips.sample(int(self._order[1][place]), epoch)
        instead = np.random.default_rng([self.seed, _INSTEAD, number])
        for _ in range(TRIES):
            if clip.ok:
                return clip
            clip = self.clips.sample(int(instead.integers(len(self.clips))), epoch)
        raise InputError(f"none of {TRIES} clips can be used", cure="see the warnings in the log, then export again")


def batches(
    samples: Samples, first: int, last: int, *, rank: int = 0, world: int = 1, workers: int = 0
) -> Iterator[Batch]:
    """Batches ``first`` to ``last - 1`` of a run; of each, the part of process ``rank`` of ``world``."""
    size = samples.batch // world
    starts = ((whole * world + rank) * size for whole in range(first, last))
    numbers = (range(start, start + size) for start in starts)
    loader = DataLoader(samples, batch_sampler=numbers, num_workers=workers, worker_init_fn=_start_worker)
    yield from map(Batch._make, loader)


def _start_worker(_: int) -> None:
    """Use one thread per worker, and leave signals to the process that saves checkpoints."""
    import cv2

    torch.set_num_threads(1)
    cv2.setNumThreads(0)
    for number in (signal.SIGTERM, signal.SIGUSR1, signal.SIGINT):
        signal.signal(number, signal.SIG_IGN)
