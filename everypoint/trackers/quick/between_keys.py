"""Extends candidates from the key frames to all frames, and tells the selection what it has seen there.

A position between two key frames is measured from each of them: the flow predicts it, and the point's template in that
key frame refines it. So a vibration or a bounce survives, and a template that does not fit reveals an occlusion.
"""

import itertools
from collections.abc import Container
from typing import Any, NamedTuple

import numpy as np

from everypoint.base.host.threads import for_each
from everypoint.base.track_arrays import batches
from everypoint.correspondences.flow.key_motion import Interval, KeyMotion
from everypoint.geometry import inside_index, length
from everypoint.trackers.alignment.patch_loops import align, sample
from everypoint.trackers.alignment.patches import cut, warps
from everypoint.trackers.alignment.templates import align_templates

RADIUS_SAMPLES = 8  # of a template
SPACING_PX = 1.5  # between its samples
STIFFNESS = 20.0  # resists changes of its shape, which are small over so few frames
PREDICTION_PX = 0.5  # deviation of an alignment at which it counts as much as the prediction
MAX_STEP_PX = 4.0  # of an alignment
MISFIT_FLOOR = 0.2  # added where a misfit becomes a weight
MAX_MISFIT = 0.65  # of a template that confirms a position
OCCLUDED_MISFIT = 1.0  # by which templates must fit worse than in each other's key frames to reveal an occlusion
SAME_PX = 8.0  # up to which the measurements from both key frames mean the same point
REST_PX = 1.0  # between its positions in two key frames, below which a point rests
MOTION_MISFIT = 0.05  # by which a template must fit better elsewhere to show that a resting point has moved
TEXTURE_CORRELATION = 0.8  # of an aligned template, which noise on a plain surface does not reach
UNCONFIRMED_CONFIDENCE = 0.5  # at most, of a track from a query that neither of its key frames shows
SHARED_PX = 3.0  # between two candidates in both key frames, up to which one measurement serves both
POINTS_AT_ONCE = 512


class Measurement(NamedTuple):
    """Of N points in one frame."""

    xy: np.ndarray  # [N, 2]
    misfit: np.ndarray  # [N], see Patches.misfit


class Templates:
    """The templates of index points [N, 2] of an image."""

    def __init__(self, image: np.ndarray, xy: np.ndarray) -> None:
        self._patches = cut(image, _warps(xy), RADIUS_SAMPLES)

    def misfit(self, image: np.ndarray, xy: np.ndarray) -> np.ndarray:
        """Their misfits [N] at points [N, 2] of another image."""
        return self._patches.misfit(sample(image, _warps(xy), RADIUS_SAMPLES))

    def measure(self, image: np.ndarray, *predictions: np.ndarray, margin: np.ndarray | float = -np.inf) -> Measurement:
        """Align each template in another image, starting from that of the ``predictions`` [N, 2] where it fits best.

        A point falls back to the first prediction unless the alignment lowers its misfit by more than ``margin`` [N].
        """
        misfits = np.array([self.misfit(image, xy) for xy in predictions])
        start = np.array(predictions)[misfits.argmin(0), np.arange(misfits.shape[1])]
        (xy, misfit), colours = self._aligned(image, Measurement(start, misfits.min(0)))
        falls_back = misfits[0] - misfit <= margin
        # A vibration is too small to lower the misfit by the margin, so it counts if the texture confirms it.
        near = np.flatnonzero(falls_back & (length(xy - predictions[0]) < REST_PX))
        vibrates = self._patches.of(near).correlation(colours[near]) > TEXTURE_CORRELATION
        falls_back[near[vibrates]] = False
        return Measurement(np.where(falls_back[:, None], predictions[0], xy), np.where(falls_back, misfits[0], misfit))

    def _aligned(self, image: np.ndarray, start: Measurement) -> tuple[Measurement, np.ndarray]:
        """Refine positions by template alignment, and return the colours under the templates too.

        The less texture a template has, the less its point moves. Where the alignment fails, it stays at its start.
        """
        found = align(self._patches, image, _warps(start.xy), STIFFNESS)
        step = found.xy - start.xy
        holds = (found.relit < MAX_MISFIT) & (length(step) < MAX_STEP_PX)
        trust = 1 / (1 + (found.deviation / PREDICTION_PX) ** 4)
        xy = np.where(holds[:, None], start.xy + trust[:, None] * step, start.xy)
        return Measurement(xy, np.where(holds, np.minimum(found.misfit, start.misfit), start.misfit)), found.colours


def _warps(xy: np.ndarray) -> np.ndarray:
    return warps(xy, SPACING_PX * np.eye(2))


class WindowKeys(NamedTuple):
    """The key frames of a temporal window, whose frames are counted from 0."""

    times: np.ndarray  # int [K]
    intervals: list[Interval]  # with frames between their key frames; the first and the last may leave the window

    @classmethod
    def of(cls, motion: KeyMotion, window: range) -> WindowKeys:
        """Those among some frames of a video."""
        intervals = [of._replace(first=of.first - window.start) for of in motion.intervals(window)]
        return cls(motion.times(window) - window.start, intervals)

    @classmethod
    def all(cls, frames: int) -> WindowKeys:
        """Each of so many frames is a key frame."""
        return cls(np.arange(frames), [])


def in_all_frames(values: Any, times: np.ndarray, frames: int) -> Any:
    """Values [K, ...] of the key frames ``times`` in all of so many frames, each of which takes the nearest."""
    return values[np.searchsorted((times[1:] + times[:-1]) / 2, range(frames))]


class Extension(NamedTuple):
    """C candidates of N points in all T frames."""

    times: np.ndarray  # int [K], the key frames
    xy: np.ndarray  # [C, T, N, 2]
    later_share: np.ndarray  # [C, T, N], 0 where a position looks as in the key frame before, and 1 as in the next
    is_covered: np.ndarray  # bool [C, T, N], where it looks as in neither

    def spread(self, values: np.ndarray) -> np.ndarray:
        """Values [C, K, N] of the key frames in all frames, [C, T, N]. A frame blends its two by ``later_share``."""
        frames = np.arange(self.xy.shape[1])
        before = (np.searchsorted(self.times, frames, "right") - 1).clip(0)
        after = np.searchsorted(self.times, frames).clip(max=len(self.times) - 1)
        values = np.broadcast_to(values, (len(self.xy), len(self.times), self.xy.shape[2])).astype(np.float32)
        return values[:, before] + self.later_share * (values[:, after] - values[:, before])

    def shows(self, visible: np.ndarray) -> np.ndarray:
        """Where [T, N] the first candidate is visible, given where it is ``visible`` [K, N] in the key frames."""
        first = Extension(self.times, *(of[:1] for of in self[1:]))
        return (first.spread(visible)[0] > 0.5) & ~self.is_covered[0]

    def columns(self, chosen: np.ndarray | slice) -> Extension:
        """The candidates of some points."""
        return Extension(self.times, *(of[:, :, chosen] for of in self[1:]))


class BetweenKeys:
    """The measurements in ``frames`` uint8 [T, H, W, 3] between their ``keys``. Queries are [N, 3] (t, x, y index)."""

    def __init__(self, frames: np.ndarray, keys: WindowKeys) -> None:
        self._frames, (self._times, self._intervals) = frames, keys

    def on_key_frames(self, queries: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Each query in the adjacent key frame where its template fits better, as (k, x, y), and whether it fits."""
        moved, own = queries.astype(np.float32), queries[:, 0].astype(int)
        misfit = np.where(np.isin(own, self._times), 0, np.inf)
        for interval in self._intervals:
            for t in np.intersect1d(own, range(interval.first + 1, interval.last)).tolist():
                rows, span = np.flatnonzero(own == t), self._span(interval)
                xy = queries[rows, 1:]
                by_flows = {other: interval.carry(xy, t, other) for other in span}
                templates, followed = Templates(self._frames[t], xy), self._followed(by_flows, t)
                for key in _key_frames(interval, span):
                    found = templates.measure(self._frames[key], by_flows[key], xy, followed[key])
                    cost = found.misfit + ~inside_index(found.xy, *interval.size)
                    better = cost < misfit[rows]
                    moved[rows[better], 0] = key
                    moved[rows[better], 1:] = found.xy[better].clip(-0.5, np.subtract(interval.size[::-1], 0.5))
                    misfit[rows[better]] = cost[better]
        moved[:, 0] = np.searchsorted(self._times, moved[:, 0])
        return moved, misfit <= MAX_MISFIT

    def extend(self, xy: np.ndarray, is_shown: np.ndarray, queries: np.ndarray) -> Extension:
        """Measure candidates [C, K, N, 2] of the key frames in all frames. Their sources tell where they are shown."""
        shape = len(xy), len(self._frames), len(queries)
        out = Extension(
            self._times, np.empty((*shape, 2), np.float32), np.zeros(shape, np.float32), np.zeros(shape, bool)
        )
        out.xy[:, self._times] = xy

        def fill(interval: Interval) -> None:
            images = _by_number(self._span(interval), self._frames)
            keys = np.searchsorted(self._times, _key_frames(interval, images))
            for rows in batches(len(queries), POINTS_AT_ONCE):
                _fill(out.columns(rows), is_shown[:, keys, rows], interval, images)

        for_each(fill, self._intervals)
        self._shift_onto_queries(out.xy, queries)
        return out

    def _span(self, interval: Interval) -> range:
        """The frames of an interval that lie in the temporal window."""
        return range(max(interval.first, 0), min(interval.last + 1, len(self._frames)))

    def _followed(self, by_flows: dict[int, np.ndarray], t: int) -> dict[int, np.ndarray]:
        """Where templates take queries of frame t. ``by_flows`` has their positions [N, 2] in t and the frames around.

        The flows lose a thin thing, and its template alone reaches only a few pixels, so it needs these small steps.
        """
        first, frames = min(by_flows), self._frames[min(by_flows) : max(by_flows) + 1]
        queries = np.insert(by_flows[t], 0, t - first, axis=1)
        fits = align_templates(frames, queries, np.array(list(by_flows.values()), np.float32))
        return dict(zip(by_flows, fits.warp[..., 2], strict=True))

    def _shift_onto_queries(self, xy: np.ndarray, queries: np.ndarray) -> None:
        """Shift the candidates that rest in the key frames on both sides of their queries, so that they pass these.

        On a plain surface, the flow of a passing thing may have dragged a query on the way to its key frame. A
        candidate that looks unlike its query in that frame has missed a bounce instead, and is not shifted.
        """
        own = queries[:, 0].astype(int)
        for before, after in itertools.pairwise(self._times):
            for t in np.intersect1d(own, range(before + 1, after)).tolist():
                c, n = np.nonzero((length(xy[:, after] - xy[:, before]) < REST_PX) & (own == t))
                if len(n):
                    image = self._frames[t]
                    fits = Templates(image, queries[n, 1:]).misfit(image, xy[c, t, n]) < MAX_MISFIT
                    xy[c[fits], :, n[fits]] += (queries[n, 1:] - xy[c, t, n])[fits, None]


def _by_number(span: range, frames: np.ndarray) -> dict[int, np.ndarray]:
    """Some successive frames. One that repeats the frame before is the same object, and takes no memory."""
    images: dict[int, np.ndarray] = {}
    for t in span:
        frame = frames[t]
        images[t] = images[t - 1] if images and np.array_equal(frame, images[t - 1]) else frame
    return images


def _key_frames(interval: Interval, frames: Container[int]) -> list[int]:
    """The two key frames of an interval. One that is not among the window's ``frames`` is replaced by the other."""
    keys = [t for t in (interval.first, interval.last) if t in frames]
    return [keys[0], keys[-1]]


def _fill(out: Extension, is_shown: np.ndarray, interval: Interval, images: dict[int, np.ndarray]) -> None:
    """Write the frames between two key frames, in which the candidates are known and ``is_shown`` [C, 2, N]."""
    keys = _key_frames(interval, images)
    ends = out.xy[:, keys].swapaxes(0, 1)  # [2, C, N, 2]
    is_measured, measured_as = _representatives(ends)
    gap = _Gap(interval, images, ends[:, is_measured], is_shown.swapaxes(0, 1)[:, is_measured])
    for t in sorted(images.keys() - keys):
        if images[t] is images.get(t - 1):
            for values in out[1:]:
                values[:, t] = values[:, t - 1]
            continue
        detour, out.later_share[:, t], out.is_covered[:, t] = (of[measured_as] for of in gap.measure(t))
        out.xy[:, t] = ends[0] + interval.progress[t - interval.first] * (ends[1] - ends[0]) + detour


def _representatives(ends: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
    """Group the candidates of each point whose ``ends`` [2, C, N, 2] agree, so that only the first one is measured.

    Returns which candidates are first, bool [C, N]. The second array, int [C, N], is the index of each candidate's
    group in ``ends[:, is_first]``, which lists the groups of all points.
    """
    points = np.arange(ends.shape[2])
    first = np.zeros(ends.shape[1:3], int)
    for c in range(1, len(first)):
        first[c] = c
        is_first = first[: c + 1] == np.arange(c + 1)[:, None]
        is_apart = length(ends[:, : c + 1] - ends[:, c, None]).max(0) > SHARED_PX
        first[c] = (is_first & ~is_apart).argmax(0)  # the candidate itself, if no earlier one agrees
    is_first = first == np.arange(len(first))[:, None]
    numbers = is_first.cumsum().reshape(first.shape) - 1
    return is_first, numbers[first, points]


class _Gap:
    """The templates of M positions ``ends`` [2, M, 2] in the two key frames of an interval."""

    def __init__(self, interval: Interval, images: dict[int, np.ndarray], ends: np.ndarray, shown: np.ndarray) -> None:
        self._interval, self._images, self._ends, self._is_shown = interval, images, ends, shown
        keys = _key_frames(interval, images)
        self._templates = [Templates(images[keys[k]], ends[k]) for k in range(2)]
        # How well each key frame's template fits in the other one: the misfit that is usual for the point.
        self._usual = np.array([self._templates[k].misfit(images[keys[1 - k]], ends[1 - k]) for k in range(2)])
        self._starts = [interval.carry(ends[k], keys[k], interval.first) for k in range(2)]  # where the flows begin
        # Where the flows move a point that rests in both key frames, something passes it, and may drag its templates.
        # That alone changes their misfits by about as much as between the key frames, so a motion must explain more.
        is_passed = (length(ends[0] - ends[1]) < REST_PX) & (length(self._starts[0] - self._starts[1]) > REST_PX)
        self._margins = np.where(is_passed, self._usual + MOTION_MISFIT, -np.inf)

    def measure(self, t: int) -> tuple[np.ndarray, np.ndarray, np.ndarray]:
        """Align both templates in frame t, and average their positions by how well they fit.

        Returns the offsets [M, 2] from the straight lines between the ends, and ``later_share`` and ``is_covered`` [M].
        A template counts only if its source shows the point in its key frame. An occluded point has no offset.
        """
        interval, (first, last) = self._interval, self._ends
        progress = interval.progress[t - interval.first]
        straight = first + progress * (last - first)
        # The progress comes from the flows, so only this prediction holds where they have failed.
        uniform = first + (t - interval.first) / len(interval.flows) * (last - first)
        found = [
            of.measure(self._images[t], straight, uniform, interval.carry(start, interval.first, t), margin=margin)
            for of, start, margin in zip(self._templates, self._starts, self._margins, strict=True)
        ]
        xy, misfit = map(np.array, zip(*found, strict=True))
        nearness, agree = np.array([[1 - progress], [progress]]), length(xy[0] - xy[1]) < SAME_PX
        is_shown = np.where(self._is_shown.any(0), self._is_shown, agree)  # templates of an occluder mostly disagree
        confirmed = is_shown & (misfit < MAX_MISFIT)
        weights = nearness * np.where(confirmed.any(0), confirmed, is_shown) / (misfit + MISFIT_FLOOR) + 1e-9
        shares = np.where(agree, weights / weights.sum(0), np.arange(2)[:, None] == weights.argmax(0))
        resemblance = nearness / (misfit + MISFIT_FLOOR) ** 2
        is_covered = (misfit > self._usual + OCCLUDED_MISFIT).all(0)
        is_seen = ~is_covered & (confirmed.any(0) | self._is_shown.all(0))
        detour = (shares[..., None] * xy).sum(0) - straight
        return np.where(is_seen[:, None], detour, 0), resemblance[1] / resemblance.sum(0), is_covered
