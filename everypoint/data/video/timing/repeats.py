"""Find the frames that show the picture before them again, as after a conversion to a higher rate or a lost frame.

Compression makes a repeat differ a little, and a scene at rest differs as little. So a short standstill counts as a
real pause, unless it belongs to the cadence of a conversion, or the motion catches up right after it. Even then it must
lack the noise that the camera gives each new picture.
"""

import itertools

import cv2
import numpy as np

MAX_SIDE = 256  # pixels of the blurred frames that are compared
COARSE_SIDE = 24  # pixels of those whose difference grows with the speed, even of fast motion
MAX_HELD_FRAMES = 5  # repeats of one picture; a longer standstill is taken for real
MAX_NOISE = 12  # grey levels by which a repeat differs at most from its picture
MIN_CHANGE = 8  # grey levels by which the pictures before and after it differ at least
MAX_SHARE = 0.3  # of that change, by which the repeat differs
MAX_MATCH_SHARE = 0.6  # of the usual difference, where the pictures of two files are the same
SLOWING = 0.7  # changes that shrink to this share on both sides of a standstill are a turning point of real motion
CATCH_UP_RATIO = 1.3  # of the change after a lost picture to the usual one, which varies less
QUIET_LEVELS = 3  # larger differences count as this much noise, since they are motion
MIN_FRESH_NOISE = 0.3, 0.7  # of a new picture: in grey levels, and as a share of the noise between moving pictures
MIN_CADENCE_SHARE = 0.75  # of the moving pictures, over which a conversion repeats at regular distances
CADENCES = 1, 2, 3, 4, 5, 24  # pictures per repeat in usual conversions, such as 4 from 24 to 30 per second


class RepeatDetector:
    """Compares frames that arrive one at a time."""

    def __init__(self) -> None:
        self._last: tuple[np.ndarray, ...] = ()  # a thumbnail, a coarser one, and some unblurred pixels
        self._peaks: list[float] = []  # the largest difference of each frame from the one before
        self._motion: list[float] = []
        self._noise: list[float] = []

    def add(self, frame: np.ndarray) -> None:
        """Add the next frame, uint8 [H, W, 3] RGB."""
        step = 1 + max(frame.shape) // MAX_SIDE
        small = thumbnail(frame)
        coarse: np.ndarray = small.astype(np.float32)
        while max(coarse.shape) > COARSE_SIDE:
            coarse = cv2.pyrDown(coarse)
        now = small, coarse, np.ascontiguousarray(frame[::step, ::step, 1])
        blurred, coarse, sharp = map(cv2.absdiff, now, self._last or now)
        self._last = now
        self._peaks.append(float(blurred.max()))
        self._motion.append(cv2.norm(coarse))
        self._noise.append(float(sharp.clip(max=QUIET_LEVELS).mean()))

    def repeats(self) -> tuple[list[int], bool]:
        """The indices of the repeats, and whether they raise the rate instead of replacing lost pictures."""
        holds = self._standstills()
        is_moving = np.array(self._peaks) >= MIN_CHANGE
        is_moving[still := [t for hold in holds for t in hold]] = False
        if not holds or not is_moving.any():
            return [], False
        noise, usual = (np.median(np.array(self._noise)[frames]) for frames in (still, is_moving))
        if noise >= max(MIN_FRESH_NOISE[0], MIN_FRESH_NOISE[1] * usual):
            return [], False
        regular = _cadence(holds, is_moving.cumsum())
        is_moving[[hold.stop for hold in holds if hold.stop < len(is_moving)]] = False
        steady = np.flatnonzero(is_moving)
        lost = [hold for hold in holds if self._catches_up(hold, steady)]
        frames = sorted({t for hold in (*regular, *lost) for t in hold})
        return frames, bool(regular) and self._has_even_steps(frames)

    def _standstills(self) -> list[range]:
        """The short runs of frames that hardly differ, between two changes at full speed."""
        peaks, found = self._peaks, list[range]()
        for first in range(1, len(peaks)):
            if peaks[first] <= MAX_NOISE and not (found and found[-1].stop > first):
                ends = range(first + 1, min(first + MAX_HELD_FRAMES, len(peaks)) + 1)
                found += [range(first, end) for end in ends if self._is_held(first, end)][:1]
        return found

    def _is_held(self, first: int, end: int) -> bool:
        """Whether the frames from ``first`` to before ``end`` are such a run."""
        before, after = self._peaks[max(1, first - 2) : first][::-1], self._peaks[end : end + 2]
        sides = [side for side in (before, after) if side]
        change, noise = min((side[0] for side in sides), default=0), max(self._peaks[first:end])
        is_turning = len(before) == len(after) == 2 and all(near < SLOWING * far for near, far in sides)
        return change >= MIN_CHANGE and noise <= min(MAX_NOISE, MAX_SHARE * change) and not is_turning

    def _catches_up(self, hold: range, steady: np.ndarray) -> bool:
        """Whether a steady motion leaps after a standstill. ``steady`` are the moving frames that follow none."""
        place = steady.searchsorted(hold.start)
        sides = steady[max(0, place - 2) : place], steady[place : place + 2]
        if hold.stop == len(self._motion) or not (len(sides[0]) and len(sides[1])):
            return False
        slower, faster = sorted(max(self._motion[t] for t in side) for side in sides)
        return self._motion[hold.stop] > CATCH_UP_RATIO * faster and faster < 2 * slower

    def _has_even_steps(self, repeats: list[int]) -> bool:
        """Whether pictures were taken at even steps but are held for uneven times, as from 24 to 30 per second."""
        pictures = np.setdiff1d(np.arange(len(self._motion)), repeats)
        holds, changes = np.diff(pictures), np.take(self._motion, pictures[1:])
        is_long = holds > holds.min()  # with equal holds, their times are right as they are
        return bool(is_long.any() and np.median(changes[is_long]) < CATCH_UP_RATIO * np.median(changes[~is_long]))


def _cadence(holds: list[range], moved: np.ndarray) -> list[range]:
    """The standstills of a conversion to a higher rate. ``moved`` counts the moving pictures up to each frame.

    It shows every picture two or three times, or else every n-th picture twice.
    """
    for longest in (2, 1):
        short = [hold for hold in holds if len(hold) <= longest]
        distances = np.diff([moved[hold.start] for hold in short])
        usual = 1 if longest == 2 or not len(distances) else np.median(distances)
        regular = distances[abs(distances - usual) <= (0 if longest == 2 else 1)]
        is_usual = len(regular) >= 2 and round(regular.mean()) in CADENCES
        if is_usual and regular.sum() + 2 * usual >= MIN_CADENCE_SHARE * moved[-1]:
            return short
    return []


def place_of(head: list[np.ndarray], tail: list[np.ndarray]) -> int | None:
    """The index from which the thumbnails of ``tail`` are those of ``head``; None unless one place is clearly best."""
    differences = [np.mean([cv2.norm(*pair) for pair in zip(head, tail[t:], strict=False)]) for t in range(len(tail))]
    best = int(np.argmin(differences)) if differences else 0
    if len(tail) < 2 or differences[best] >= MAX_MATCH_SHARE * np.median(differences):
        return None
    # Without any overlap, the last frames are still the most similar. But they differ by a whole step of the motion.
    steps = [cv2.norm(*pair) for pair in itertools.pairwise(head)]
    is_near_end = len(tail) - best < len(head)
    return None if is_near_end and differences[best] >= MAX_MATCH_SHARE * np.median(steps) else best


def thumbnail(frame: np.ndarray) -> np.ndarray:
    """A small and blurred grey copy of a frame uint8 [H, W, 3] RGB, in which compression hardly shows."""
    small = cv2.pyrDown(cv2.cvtColor(np.ascontiguousarray(frame), cv2.COLOR_RGB2GRAY))
    while max(small.shape) > MAX_SIDE:
        small = cv2.pyrDown(small)
    return small
