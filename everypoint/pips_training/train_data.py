"""Training samples. Sample, augmentation and start positions depend only on the seed and the sample's number.

So sample n of a run is the same for any number of workers, processes or interruptions.
"""

from __future__ import annotations

import functools
import logging
import multiprocessing
import signal
from collections.abc import Generator, Sequence
from typing import NamedTuple, Protocol

import numpy as np
import torch
from torch import Tensor
from torch.utils.data import DataLoader, Dataset, default_collate

from everypoint.base.host import system
from everypoint.errors import EverypointError, InputError
from everypoint.pips_training.clip import Sample
from everypoint.pips_training.loss import start_positions, transposed

TRIES = 16  # replacements that are tried for an unusable clip
_ORDER, _START, _TRANSPOSE, _INSTEAD = range(4)  # streams of random numbers


class Clips(Protocol):
    """A data set of training clips."""

    def __len__(self) -> int: ...

    def sample(self, index: int, epoch: int) -> Sample | None:
        """Sample ``index`` with the random draws of ``epoch``; None if it is unusable."""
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
        return Sample(*(part[index].numpy() for part in parts))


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
            if clip is not None:
                return clip
            clip = self.clips.sample(int(instead.integers(len(self.clips))), epoch)
        raise InputError(f"none of {TRIES} clips can be used", cure="see the warnings in the log, then export again")


class _Batches(Dataset):
    """Batches by the numbers of their samples. An expected error is a value: DataLoader would add its traceback."""

    def __init__(self, samples: Samples) -> None:
        self.samples = samples

    def __getitem__(self, numbers: range) -> Batch | EverypointError:
        try:
            return Batch._make(default_collate([self.samples[number] for number in numbers]))
        except EverypointError as error:
            return error


def batches(
    samples: Samples, first: int, last: int, *, rank: int = 0, world: int = 1, workers: int = 0
) -> Generator[Batch]:
    """Batches ``first`` to ``last - 1`` of a run; of each, the part of process ``rank`` of ``world``.

    The workers end after the last batch, after an error, and when the generator is closed.
    """
    size = samples.batch // world
    starts = ((whole * world + rank) * size for whole in range(first, last))
    numbers = (range(start, start + size) for start in starts)
    logs = [handler.baseFilename for handler in logging.root.handlers if isinstance(handler, logging.FileHandler)]
    start = functools.partial(_start_worker, logs)
    # Python's fork server would end at SLURM's warning signal, and torch would then take the workers for dead.
    context = "fork" if workers and multiprocessing.get_start_method() == "forkserver" else None
    loader = iter(
        DataLoader(
            _Batches(samples),
            batch_size=None,
            sampler=numbers,
            num_workers=workers,
            worker_init_fn=start,
            multiprocessing_context=context,
        )
    )
    try:
        for batch in loader:
            if isinstance(batch, EverypointError):
                raise batch
            yield batch
    finally:
        # A traceback keeps the loader alive. At exit Python would send its workers SIGTERM, and wait for them for ever.
        if workers:
            loader._shutdown_workers()  # type: ignore[attr-defined]


def _start_worker(logs: Sequence[str], _: int) -> None:
    """Use one thread per worker and the job's log, and leave signals to the process that saves checkpoints."""
    import cv2

    torch.set_num_threads(1)
    cv2.setNumThreads(0)
    if logs and not logging.root.handlers:  # only a forked worker inherits them
        logging.basicConfig(filename=logs[0], encoding="utf-8")
    for number in system.SAVES:
        signal.signal(number, signal.SIG_IGN)
