"""Chooses key frames by the motion of a video, and measures how the frames between them have moved.

The expensive steps of a tracker run on key frames alone. A frame becomes one when enough has moved since the last. The
choice depends on the frames alone, never on the queries.
"""

import functools
import itertools
from collections.abc import Iterator
from threading import Lock
from typing import NamedTuple

import cv2
import numpy as np

from everypoint.base.host.threads import in_threads, per_thread, thread_count
from everypoint.base.numerics import bilinear
from everypoint.correspondences.flow.coarse import CoarseFlow, pack, scaled
from everypoint.correspondences.flow.compiled_dis import CompiledDis
from everypoint.correspondences.flow.dis import LEAN, SMALLEST_SIDE, SMOOTHNESS_NEAR
from everypoint.geometry import length, scale_index

SHORT_FRAMES = 24  # of a video in which all frames are key frames, since the searches need a number of them
MAX_GAP_FRAMES = 8  # between two key frames, without those that only repeat the frame before
MAX_SPAN_FRAMES = 32  # with those
BLOCK_FRAMES = 48  # after which there is always a key frame, so that any part of a long video can be scanned alone
MAX_KEY_SHARE = 0.75  # of a block, above which skipping its other frames would lose points and save little
CACHED_BLOCKS = 22
# Frames are compared at half their sides, in cells of 2x2 px. The amount of motion is a sum, in which these count 1:
FASTEST_PX, FASTEST_CELLS = 28.0, 32  # the motion that so many cells reach,
MEAN_PX = 3.0  # the mean motion of all cells,
UNEXPLAINED_CELLS = 120  # and cells whose change the flow does not explain
PAN_SHARE = 1 / 3  # that the camera's own motion counts in a long video, whose time matters more
NOISE_LEVELS, CLEAR_LEVELS = 8, 40  # of a change in grey that counts as motion, and that the flow must explain
THING_CELLS = 8  # of the smallest thing that counts if the flow misses it
JUMP, REST = 2.0, 0.25  # an interval ends before an amount above JUMP, unless the one before it was at most REST


class Interval(NamedTuple):
    """The frames from the key frame ``first`` to the next one."""

    first: int
    flows: list[CoarseFlow]  # from ``first`` to each later frame; empty if no frame lies between the key frames
    progress: np.ndarray  # of each frame, from 0 at ``first`` to 1: mostly by its motion, and a little by time
    size: tuple[int, int]  # (H, W) of the frames

    @property
    def last(self) -> int:
        """The next key frame."""
        return self.first + len(self.progress) - 1

    def carry(self, xy: np.ndarray, source: int, target: int) -> np.ndarray:
        """Index points [N, 2] of one of its frames in another one, by the flows."""
        start = xy
        for _ in range(3):  # invert the flow to the source by fixed-point iteration
            start = xy - self._flow(start, source)
        return start + self._flow(start, target)

    def _flow(self, xy: np.ndarray, target: int) -> np.ndarray:
        if target == self.first:
            return np.zeros_like(xy)
        steps, unit = self.flows[target - self.first - 1]
        cells = scale_index(xy, self.size, steps.shape[:2])
        return bilinear.mixed(
            lambda at: steps.reshape(-1, 2)[at] * np.float32(unit), cells, np.array(steps.shape[1::-1])
        )


class KeyMotion:
    """The key frames of ``images`` uint8 [T, H, W, 3], which are scanned on demand. Unless ``enabled``, all are.

    ``chosen`` are the :meth:`times` of an earlier scan, which then stay as they are. With ``sparse``, a motion of the
    whole image needs fewer key frames.
    """

    def __init__(
        self, images: np.ndarray, enabled: bool = True, chosen: np.ndarray | None = None, *, sparse: bool = False
    ) -> None:
        self._frames = len(images)
        self.enabled = enabled and len(images) > SHORT_FRAMES
        self._block = functools.lru_cache(CACHED_BLOCKS)(functools.partial(_scan_block, images, chosen, sparse, Lock()))

    def times(self, frames: range) -> np.ndarray:
        """The numbers int [K] of the key frames among some successive frames."""
        if not self.enabled:
            return np.array(frames)
        ends = {t for interval in self._touching(frames) for t in (interval.first, interval.last)}
        return np.array(sorted(ends.intersection(frames)), int)

    def scan(self) -> Iterator[np.ndarray]:
        """Yield the :meth:`times` of the whole video, ``BLOCK_FRAMES`` at a time."""
        frames = range(self._frames)
        blocks = [frames[first : first + BLOCK_FRAMES] for first in frames[::BLOCK_FRAMES]]
        return in_threads(self.times, blocks)

    def intervals(self, frames: range) -> list[Interval]:
        """The intervals that have some of these frames between their key frames."""
        touching = self._touching(frames) if self.enabled else ()
        return [of for of in touching if of.flows and of.last > frames.start and of.first < frames[-1]]

    def _touching(self, frames: range) -> Iterator[Interval]:
        first, last = (min(t, self._frames - 2) // BLOCK_FRAMES for t in (frames.start, frames[-1]))
        for number in range(first, last + 1):
            yield from self._block(number)


def half_size_luma(image: np.ndarray) -> np.ndarray:
    """The luma uint8 [h, w] of a frame uint8 [H, W, 3] at half its sides, but large enough for a flow."""
    sides = [max(side // 2, SMALLEST_SIDE) for side in image.shape[1::-1]]
    grey = cv2.cvtColor(np.ascontiguousarray(image), cv2.COLOR_RGB2GRAY)
    return cv2.resize(grey, sides, interpolation=cv2.INTER_AREA)


def _scan_block(
    images: np.ndarray, chosen: np.ndarray | None, sparse: bool, reading: Lock, number: int
) -> list[Interval]:
    """The intervals of one block, up to the first frame of the next."""
    size, start = (images.shape[1], images.shape[2]), number * BLOCK_FRAMES
    with reading:  # so that threads do not make a decoder jump between their blocks
        greys = [half_size_luma(images[t]) for t in range(start, min(start + BLOCK_FRAMES + 1, len(images)))]
    search, end = per_thread(lambda: CompiledDis(*LEAN, SMOOTHNESS_NEAR)), len(greys) - 1
    span = min(MAX_SPAN_FRAMES, max(MAX_GAP_FRAMES, len(images) // 4))  # a frozen clip needs several key frames too

    def interval_from(key: int) -> Interval:
        last = key + span if chosen is None else chosen[chosen > start + key][0] - start
        return _next_interval(search(), greys[key : last + 1], start + key, size, chosen is None, sparse)

    intervals, computed_ahead = list[Interval](), dict[int, Interval]()
    key = adjacent_keys = 0
    while key < end:
        if key not in computed_ahead:  # after some adjacent key frames, idle threads assume that more follow
            keys = range(key, end)[: max(1, min(adjacent_keys, thread_count()))]
            computed_ahead = dict(zip(keys, in_threads(interval_from, keys), strict=True))
        intervals.append(interval := computed_ahead[key])
        key, adjacent_keys = interval.last - start, 0 if interval.flows else adjacent_keys + 1
        if chosen is None and len(intervals) > MAX_KEY_SHARE * end:  # too many to save time, so every frame becomes one
            return [Interval(start + t, [], np.array([0, 1], np.float32), size) for t in range(end)]
    return intervals


def _next_interval(
    search: CompiledDis, greys: list[np.ndarray], first: int, size: tuple[int, int], may_end: bool, sparse: bool
) -> Interval:
    """The interval that begins with ``greys[0]``, which is the key frame ``first``. It ``may_end`` before the last."""
    flows: list[CoarseFlow] = []
    amounts, new_frames = [0.0], 0
    for before, grey in itertools.pairwise(greys):
        is_repeat = np.array_equal(before, grey)
        new_frames += not is_repeat
        if is_repeat and flows:
            flows.append(flows[-1])
            amounts.append(amounts[-1])
            continue
        flow = search.calc(greys[0], grey, None)
        amount = amount_of_motion(greys[0], grey, flow, sparse)
        if may_end and amount > JUMP and amounts[-1] > REST:  # the frame before makes this step shorter
            break
        flows.append(pack(cv2.resize(scaled(flow, size), None, fx=0.5, fy=0.5, interpolation=cv2.INTER_AREA)))
        amounts.append(amount)
        if may_end and (amount >= 1 or new_frames == MAX_GAP_FRAMES):
            break
    progress = np.maximum.accumulate(amounts) + 0.01 * np.arange(len(amounts))
    return Interval(first, flows if len(flows) > 1 else [], (progress / progress[-1]).astype(np.float32), size)


def amount_of_motion(key: np.ndarray, grey: np.ndarray, flow: np.ndarray, sparse: bool = False) -> float:
    """How much has moved between two grey images, given their ``flow`` in cells. From 1 on, a key frame is due.

    With ``sparse``, the median motion of the image counts only by ``PAN_SHARE``.
    """
    change = cv2.absdiff(key, grey)
    moved = flow[change > NOISE_LEVELS]  # elsewhere the flow is a guess
    speed = _amount_of_speed(moved, key.size)
    if sparse:
        against_camera = _amount_of_speed(moved - np.median(flow[::4, ::4], (0, 1)), key.size)
        speed = np.clip(against_camera, PAN_SHARE * speed, speed)
    places = flow + np.indices(key.shape, np.float32)[::-1].transpose(1, 2, 0)
    residual = cv2.absdiff(key, bilinear.read(grey, places))
    unexplained = (cv2.erode(residual, np.ones((3, 3), np.uint8)) > CLEAR_LEVELS).sum()  # without mere outlines
    return float(speed + unexplained / UNEXPLAINED_CELLS + _misses_a_thing(change, residual))


def _amount_of_speed(flow: np.ndarray, cells: int) -> float:
    """The part of :func:`amount_of_motion` that the flows [n, 2] of some among so many cells make."""
    speeds = 2 * length(flow)
    fastest = np.partition(speeds, -FASTEST_CELLS)[-FASTEST_CELLS] if len(speeds) >= FASTEST_CELLS else 0.0
    return fastest / FASTEST_PX + speeds.sum() / cells / MEAN_PX


def _misses_a_thing(change: np.ndarray, residual: np.ndarray) -> bool:
    """Whether the flow explains less than half of some connected component of change, as of a small and fast thing."""
    changed = cv2.dilate((change > NOISE_LEVELS).astype(np.uint8), np.ones((5, 5), np.uint8))
    count, components = cv2.connectedComponents(changed)
    clear = change > CLEAR_LEVELS
    cells = np.bincount(components[clear].astype(int), minlength=count)
    missed = np.bincount(components[clear & (residual > CLEAR_LEVELS)].astype(int), minlength=count)
    return bool(((missed >= THING_CELLS) & (2 * missed > cells)).any())
