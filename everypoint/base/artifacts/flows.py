"""Flows on disk: int16 (1/32 px), the flows of neighbouring source frames in one file, in folders with a manifest.

A file has up to 128 MB, because clusters limit the number of files. Values beyond the range are read as NaN, never
clipped.
"""

from __future__ import annotations

import itertools
import os
from collections.abc import Sequence
from pathlib import Path
from typing import Any

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import FolderWriter, check_folder, damaged, sha256_of
from everypoint.base.host.threads import for_each
from everypoint.base.numerics import bilinear
from everypoint.config.flow import BLOCK_MB
from everypoint.errors import ArtifactError

SCALE = 32  # steps per pixel: rounding errors stay below 1/64 px, and the range is +-1023 px
NOT_REPRESENTABLE = np.int16(-32768)


def encode_flow(flow: np.ndarray) -> np.ndarray:
    """Encode a flow [..., 2] in pixels as int16. Values that are not finite or beyond +-1023 px are marked.

    >>> decode_flow(encode_flow(np.array([1.5, 2000.0]))).tolist()
    [1.5, nan]
    """
    with np.errstate(over="ignore"):  # the largest floats overflow to infinity, which is not representable either
        steps = np.round(np.asarray(flow, np.float32) * SCALE)
    if steps.size and steps.min() >= -32767 and steps.max() <= 32767:
        return steps.astype(np.int16)
    bad = ~(np.abs(steps) <= 32767)
    return np.where(bad, NOT_REPRESENTABLE, np.where(bad, 0, steps).astype(np.int16))


def decode_flow(stored: np.ndarray) -> np.ndarray:
    """Inverse of :func:`encode_flow`: float32 [..., 2] in pixels, NaN for marked values."""
    flow = stored.astype(np.float32) / SCALE
    flow[stored == NOT_REPRESENTABLE] = np.nan
    return flow


class FlowPartWriter:
    """Write the flows of some source frames of one video. Finished files survive a kill (see FolderWriter).

    Args:
        folder: the folder to publish.
        fingerprint: everything that the flows depend on.
        size: (H, W) of the frames.
    """

    def __init__(self, folder: str | os.PathLike[str], fingerprint: Any, size: tuple[int, int]) -> None:
        self._folder = FolderWriter(folder, {"flow": fingerprint, "size": size, "scale": SCALE})
        self._size = tuple(size)
        self._blocks = {  # file name -> its sources with their targets, in the order of storage
            name: dict(item["note"]) for name, item in self._folder.items.items() if "note" in item
        }
        self._open: dict[int, list[int]] = {}  # sources with their targets, whose flows are not written yet
        self._flows: list[np.ndarray] = []  # of these sources, int16 [n, H, W, 2]

    def has(self, source: int, targets: Sequence[int]) -> bool:
        """Whether the flows of ``source`` are already written."""
        return any(block.get(source) == list(targets) for block in self._blocks.values())

    def write(self, source: int, targets: Sequence[int], flows: np.ndarray) -> None:
        """Store flows [n, H, W, 2] from ``source`` to ``targets`` (n of them), int16 if encoded already."""
        if flows.shape != (len(targets), *self._size, 2):
            raise ValueError(f"flows {flows.shape} do not fit {len(targets)} targets of size {self._size}")
        stored = np.empty(flows.shape, np.int16)
        for row, flow in enumerate(flows):  # one at a time, to keep the temporary floats small
            stored[row] = flow if flows.dtype == np.int16 else encode_flow(flow)
        self._open[source] = list(targets)
        self._flows.append(stored)
        if sum(of.nbytes for of in self._flows) >= 1e6 * BLOCK_MB:
            self._close()

    def _close(self) -> None:
        """Write the flows collected in memory to one file."""
        if not self._open:
            return
        name = f"{next(iter(self._open)):05d}.npy"
        self._folder.add(name, self._save, list(self._open.items()))
        self._blocks[name] = self._open
        self._open, self._flows = {}, []

    def _save(self, path: Path) -> None:
        """Write the flows as one array, without another copy in memory."""
        with atomic.growing_npy(path) as add:
            for flow in itertools.chain.from_iterable(self._flows):
                add(flow)

    def publish(self) -> None:
        """Write the remaining flows and publish the folder."""
        self._close()
        targets = {source: targets for block in self._blocks.values() for source, targets in block.items()}
        files = {name: list(block) for name, block in self._blocks.items()}
        pairs = {"scale": SCALE, "size": self._size, "targets": targets, "files": files}
        self._folder.add("pairs.json", lambda path: atomic.write_json(path, pairs))
        self._folder.publish()


class FlowStore:
    """Read the flows of one video from all its parts, one memory-mapped pair at a time.

    File sizes are checked at once, and the hash of a file when it is first read, unless ``verify`` is false.

    Raises:
        ArtifactError: if a part is missing or damaged, or belongs to a video of another size.
    """

    def __init__(self, folders: Sequence[str | os.PathLike[str]], *, verify: bool = True) -> None:
        self._where: dict[tuple[int, int], tuple[Path, int]] = {}  # pair of frames -> file and row
        self._targets: dict[int, list[int]] = {}
        self._unchecked: dict[Path, str] = {}  # file -> sha256 of the manifest
        self.size: tuple[int, int] = (0, 0)
        for folder in map(Path, folders):
            items = check_folder(folder)["items"]
            if verify:
                self._unchecked |= {folder / name: item["sha256"] for name, item in items.items()}
            self._check(folder / "pairs.json")
            pairs = atomic.read_json(folder / "pairs.json")
            if self.size not in ((0, 0), tuple(pairs["size"])):
                raise ArtifactError(
                    f"{folder} belongs to a video of another size than the other parts", cure="run again"
                )
            self.size = tuple(pairs["size"])
            self._targets |= {int(source): targets for source, targets in pairs["targets"].items()}
            for name, sources in pairs["files"].items():
                stored = [(source, target) for source in sources for target in self._targets[source]]
                self._where |= {pair: (folder / name, row) for row, pair in enumerate(stored)}

    def sources(self) -> list[int]:
        """Frames that have flows, sorted."""
        return sorted(self._targets)

    def targets(self, source: int) -> list[int]:
        """Frames j with a flow from ``source`` to j, in the order of storage."""
        return self._targets.get(source, [])

    def has(self, source: int, target: int) -> bool:
        """Whether there is a flow from ``source`` to ``target``."""
        return (source, target) in self._where

    def flow(self, source: int, target: int) -> np.ndarray:
        """Flow float32 [H, W, 2] in pixels: index point p of ``source`` moves to p + flow(p) in ``target``."""
        return decode_flow(self.encoded(source, target))

    def sample(self, source: int | np.ndarray, target: int | np.ndarray, xy: np.ndarray) -> np.ndarray:
        """Flow at index points [N, 2], bilinear, float32 [N, 2]. Only the pixels around the points are read.

        ``source`` and ``target`` are frames, one for all points or int [N]. Points outside the frame get the flow of
        the nearest border pixel. The result is NaN beside pixels whose flow is not representable.
        """
        found = np.empty((len(xy), 2), np.float32)
        for i, j, rows in runs(source, target, len(xy)):
            found[rows] = _sampled(self.encoded(i, j), xy[rows])
        return found

    def encoded(self, source: int, target: int) -> np.ndarray:
        """An encoded flow int16 [H, W, 2], memory-mapped."""
        if not self.has(source, target):
            raise ArtifactError(f"there is no flow {source} -> {target}", "it is not in the pair plan")
        path, row = self._where[source, target]
        self._check(path)
        return np.asarray(atomic.load_npy(path, mmap=True))[row]  # indexing a plain array is faster than a memmap

    def check_all(self, threads: int) -> None:
        """Compare all files with their hashes now, side by side."""
        for_each(self._check, list(self._unchecked), threads)

    def _check(self, path: Path) -> None:
        """Compare a file with the hash in its manifest, the first time it is read."""
        expected = self._unchecked.get(path)
        if expected is not None and sha256_of(path) != expected:
            raise damaged(path)
        self._unchecked.pop(path, None)


def runs(source: int | np.ndarray, target: int | np.ndarray, count: int) -> list[tuple[int, int, slice]]:
    """(source, target, rows) of successive points of ``count`` that have the same pair of frames.

    >>> runs(np.array([3, 3, 3, 5]), 4, 4)
    [(3, 4, slice(0, 3, None)), (5, 4, slice(3, 4, None))]
    """
    if np.ndim(source) == np.ndim(target) == 0:
        return [(int(source), int(target), slice(0, count))]
    source, target = (of if np.ndim(of) else np.full(count, of) for of in (source, target))
    changes = np.flatnonzero((source[1:] != source[:-1]) | (target[1:] != target[:-1])) + 1
    starts = [0, *changes.tolist()] if count else []
    frames = source[starts].tolist(), target[starts].tolist()
    return [(i, j, slice(a, b)) for i, j, a, b in zip(*frames, starts, [*starts[1:], count], strict=False)]


def _sampled(stored: np.ndarray, xy: np.ndarray) -> np.ndarray:
    """Flow at index points [N, 2] from an encoded flow int16 [H, W, 2]; see :meth:`FlowStore.sample`."""
    pixels = np.ascontiguousarray(stored).view(np.int32).reshape(-1, 1)  # read x and y at once
    return bilinear.mixed(lambda cells: decode_flow(pixels[cells].view(np.int16)), xy, np.array(stored.shape[1::-1]))
