"""Extends a tracker of key frames to all frames.

A position between two key frames is measured from each of them: the flow predicts it, and the point's template in that
key frame refines it. So a vibration or a bounce survives, and a template that does not fit reveals an occlusion.
"""

from __future__ import annotations

import itertools
from collections.abc import Iterator, Sequence
from typing import NamedTuple

import numpy as np

from everypoint.base.track_arrays import Follow, TracksWithError, batches
from everypoint.correspondences.flow.key_motion import Interval, KeyMotion
from everypoint.geometry import inside_index, length, scale_index
from everypoint.trackers.alignment.full_resolution import unless_moved
from everypoint.trackers.alignment.patch_loops import align, sample
from everypoint.trackers.alignment.patches import cut, warps
from everypoint.trackers.alignment.templates import align_templates
from everypoint.trackers.track_inputs import TrackInputs

RADIUS_SAMPLES = 8  # of a template
SPACING_PX, WORKING_SPACING_PX = 1.5, 0.6  # between its samples, at least: in the image, and in the working frame
STIFFNESS = 20.0  # resists changes of its shape, which are small over so few frames
PREDICTION_PX = 0.5  # deviation of an alignment at which it counts as much as the prediction
MAX_STEP_PX = 4.0  # of an alignment, in the working frame
MISFIT_FLOOR = 0.2  # added where a misfit becomes a weight
MAX_MISFIT = 0.65  # of a template that confirms a position
OCCLUDED_MISFIT = 1.0  # by which templates must fit worse than in each other's key frames to reveal an occlusion
SAME_PX = 8.0  # up to which the measurements from both key frames mean the same point
REST_PX = 1.0  # between its positions in two key frames, below which a point rests
MOTION_MISFIT = 0.05  # by which a template must fit better elsewhere to show that a resting point has moved
TEXTURE_CORRELATION = 0.8  # of an aligned template, which noise on a plain surface does not reach
UNCONFIRMED_CONFIDENCE = 0.5  # at most, of a point that one of its key frames does not show
POINTS_AT_ONCE = 512


class Measurement(NamedTuple):
    """Of N points in one frame."""

    xy: np.ndarray  # [N, 2]
    misfit: np.ndarray  # [N], see Patches.misfit


class Templates:
    """The templates of index points [N, 2] of a frame of ``size`` (H, W). The ``image`` may be its larger original."""

    def __init__(self, image: np.ndarray, xy: np.ndarray, size: tuple[int, int]) -> None:
        self._size, self._image_size = size, (image.shape[0], image.shape[1])
        self._spacing = max(SPACING_PX, WORKING_SPACING_PX * image.shape[1] / size[1])
        self._patches = cut(image, self._warps(xy), RADIUS_SAMPLES)

    def misfit(self, image: np.ndarray, xy: np.ndarray) -> np.ndarray:
        """Their misfits [N] at points [N, 2] of another image."""
        return self._patches.misfit(sample(image, self._warps(xy), RADIUS_SAMPLES))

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
        found = align(self._patches, image, self._warps(start.xy), STIFFNESS)
        step = scale_index(found.xy, self._image_size, self._size) - start.xy
        holds = (found.relit < MAX_MISFIT) & (length(step) < MAX_STEP_PX)
        trust = 1 / (1 + (found.deviation / PREDICTION_PX) ** 4)
        xy = np.where(holds[:, None], start.xy + trust[:, None] * step, start.xy)
        return Measurement(xy, np.where(holds, np.minimum(found.misfit, start.misfit), start.misfit)), found.colours

    def _warps(self, xy: np.ndarray) -> np.ndarray:
        return warps(scale_index(xy, self._size, self._image_size), self._spacing * np.eye(2))


class WindowKeys(NamedTuple):
    """The key frames of a temporal window, whose frames are counted from 0."""

    times: np.ndarray  # int [K]
    intervals: list[Interval]  # with frames between their key frames; the first and the last may leave the window

    @classmethod
    def of(cls, motion: KeyMotion, window: range) -> WindowKeys:
        """Those among some frames of a video."""
        intervals = [of._replace(first=of.first - window.start) for of in motion.intervals(window)]
        return cls(motion.times(window) - window.start, intervals)

    def extend(self, follow: Follow, inputs: TrackInputs) -> Follow:
        """The tracker of all frames of ``inputs``, given that of the key frames."""
        return BetweenKeys(follow, self, inputs) if self.intervals else follow


class BetweenKeys:
    """Tracks through all frames of ``inputs``, of which ``follow`` sees only the ``keys``."""

    def __init__(self, follow: Follow, keys: WindowKeys, inputs: TrackInputs) -> None:
        self._follow, self._inputs = follow, inputs
        self._times, self._intervals = keys

    def __call__(self, queries: np.ndarray) -> TracksWithError:
        """Follow queries [N, 3] (t, x, y index), which may lie in any frame."""
        out = TracksWithError.empty(len(self._inputs.frames), queries)
        if not len(queries):
            return out
        on_keys, misfit = self._on_key_frames(queries)
        for whole, part in zip(out, self._follow(on_keys), strict=False):
            whole[self._times] = part
        for interval, images in self._with_images(self._intervals):
            for rows in batches(len(queries), POINTS_AT_ONCE):
                _fill(out.columns(rows), interval, images)
        self._shift_onto_queries(out, queries)
        np.minimum(out.confidence, np.where(misfit > MAX_MISFIT, UNCONFIRMED_CONFIDENCE, 1), out=out.confidence)
        own = queries[:, 0].astype(int), np.arange(len(queries))
        out.tracks[own], out.visible[own], out.confidence[own], out.error[own] = queries[:, 1:], True, 1, 0
        return out

    def _shift_onto_queries(self, out: TracksWithError, queries: np.ndarray) -> None:
        """Shift the tracks that rest in the key frames on both sides of their queries, so that they pass through these.

        On a plain surface, the flow of a passing thing may have dragged a query on the way to its key frame. A track
        that looks unlike its query in that frame has missed a bounce instead, and is not shifted.
        """
        frames, own = self._inputs.frames, queries[:, 0].astype(int)
        size = frames.shape[1], frames.shape[2]
        for before, after in itertools.pairwise(self._times):
            rests = length(out.tracks[after] - out.tracks[before]) < REST_PX
            for t in np.intersect1d(own[rests], range(before + 1, after)).tolist():
                rows, image = np.flatnonzero(rests & (own == t)), frames[t]
                rows = rows[Templates(image, queries[rows, 1:], size).misfit(image, out.tracks[t, rows]) < MAX_MISFIT]
                out.tracks[:, rows] += queries[rows, 1:] - out.tracks[t, rows]
                out.visible[:, rows] &= inside_index(out.tracks[:, rows], *size)

    def _on_key_frames(self, queries: np.ndarray) -> tuple[np.ndarray, np.ndarray]:
        """Each query in the adjacent key frame where its template fits better, as (k, x, y), and that misfit [N]."""
        moved, own = queries.astype(np.float32), queries[:, 0].astype(int)
        misfit = np.where(np.isin(own, self._times), 0, np.inf)
        asked = [of for of in self._intervals if ((own > of.first) & (own < of.last)).any()]
        for interval, images in self._with_images(asked):
            for t in np.intersect1d(own, range(interval.first + 1, interval.last)).tolist():
                rows = np.flatnonzero(own == t)
                xy, keys = queries[rows, 1:], _key_frames(interval, images)
                by_flows = {other: interval.carry(xy, t, other) for other in images}
                templates, followed = Templates(images[t], xy, interval.size), self._followed(by_flows, t)
                for key in keys:
                    found = templates.measure(images[key], by_flows[key], xy, followed[key])
                    cost = found.misfit + ~inside_index(found.xy, *interval.size)
                    better = cost < misfit[rows]
                    moved[rows[better], 0] = key
                    moved[rows[better], 1:] = found.xy[better].clip(-0.5, np.subtract(interval.size[::-1], 0.5))
                    misfit[rows[better]] = cost[better]
        moved[:, 0] = np.searchsorted(self._times, moved[:, 0])
        return moved, misfit

    def _followed(self, by_flows: dict[int, np.ndarray], t: int) -> dict[int, np.ndarray]:
        """Where templates take queries of frame t. ``by_flows`` has their positions [N, 2] in t and the frames around.

        The flows lose a thin thing, and its template alone reaches only a few pixels, so it needs these small steps.
        """
        first, frames = min(by_flows), self._inputs.frames[min(by_flows) : max(by_flows) + 1]
        queries = np.insert(by_flows[t], 0, t - first, axis=1)
        fits = align_templates(frames, queries, np.array(list(by_flows.values()), np.float32))
        return dict(zip(by_flows, fits.warp[..., 2], strict=True))

    def _with_images(self, intervals: Sequence[Interval]) -> Iterator[tuple[Interval, dict[int, np.ndarray]]]:
        """Yield each interval with its frames by number, at their original size if the video can still be read."""
        frames = self._inputs.frames
        spans = [range(max(of.first, 0), min(of.last + 1, len(frames))) for of in intervals]
        done, images = 0, dict[int, np.ndarray]()
        if self._inputs.originals and intervals:
            with unless_moved():
                originals = self._inputs.originals(sorted({t for span in spans for t in span}))
                for interval, span in zip(intervals, spans, strict=True):
                    images = _by_number(span, (images[t] if t in images else next(originals).copy() for t in span))
                    yield interval, images
                    done += 1
        for interval, span in zip(intervals[done:], spans[done:], strict=True):
            yield interval, _by_number(span, (frames[t] for t in span))


def _by_number(span: range, frames: Iterator[np.ndarray]) -> dict[int, np.ndarray]:
    """Some successive frames. One that repeats the frame before is the same object, and takes no memory."""
    images: dict[int, np.ndarray] = {}
    for t, frame in zip(span, frames, strict=True):
        images[t] = images[t - 1] if images and np.array_equal(frame, images[t - 1]) else frame
    return images


def _key_frames(interval: Interval, images: dict[int, np.ndarray]) -> tuple[int, int]:
    """The two key frames of an interval. One that lies beyond the temporal window is replaced by the other."""
    keys = [t for t in (interval.first, interval.last) if t in images]
    return keys[0], keys[-1]


def _fill(out: TracksWithError, interval: Interval, images: dict[int, np.ndarray]) -> None:
    """Write the frames between two key frames into tracks [T, N] that have these key frames."""
    keys = list(_key_frames(interval, images))
    ends = TracksWithError(*(of[keys] for of in out))  # [2, N]
    templates = [Templates(images[key], xy, interval.size) for key, xy in zip(keys, ends.tracks, strict=True)]
    # How well each key frame's template fits in the other one: the misfit that is usual for the point.
    across = np.array([of.misfit(images[key], out.tracks[key]) for of, key in zip(templates, keys[::-1], strict=True)])
    starts = [interval.carry(out.tracks[key], key, interval.first) for key in keys]  # where the flows begin
    # Where the flows move a point that rests in both key frames, something passes it, and may also drag its templates.
    # That alone changes their misfits by about as much as between the key frames, so a motion must explain more.
    is_passed = (length(ends.tracks[0] - ends.tracks[1]) < REST_PX) & (length(starts[0] - starts[1]) > REST_PX)
    margins = np.where(is_passed, across + MOTION_MISFIT, -np.inf)
    # An occluded position gets the confidence of a key frame that also hides the point, and otherwise none.
    occluded_confidence = np.where(ends.visible, 0, ends.confidence).max(0)
    for t in sorted(images.keys() - keys):
        if images[t] is images.get(t - 1):
            for values in out:
                values[t] = values[t - 1]
            continue
        progress = interval.progress[t - interval.first]
        nearness = np.array([[1 - progress], [progress]])
        straight = (nearness[..., None] * ends.tracks).sum(0)
        # The progress comes from the flows, so only this prediction holds where they have failed.
        uniform = ends.tracks[0] + (t - interval.first) / len(interval.flows) * (ends.tracks[1] - ends.tracks[0])
        found = [
            of.measure(images[t], straight, uniform, interval.carry(start, interval.first, t), margin=margin)
            for of, start, margin in zip(templates, starts, margins, strict=True)
        ]
        xy, misfit = map(np.array, zip(*found, strict=True))
        confirmed = ends.visible & (misfit < MAX_MISFIT)
        usable = np.where(confirmed.any(0), confirmed, ends.visible)
        shares = _shares(xy, nearness * usable / (misfit + MISFIT_FLOOR))
        measured = (shares[..., None] * xy).sum(0)
        visible = _is_visible(ends.visible, nearness, misfit, across) & inside_index(measured, *interval.size)
        confidence = (nearness * ends.confidence).sum(0)
        out.tracks[t] = np.where(visible[:, None], measured, straight)
        out.visible[t] = visible
        out.confidence[t] = np.where(visible, confidence, occluded_confidence)
        out.error[t] = np.fmax(*np.where(ends.visible, ends.error, np.nan))


def _shares(xy: np.ndarray, weights: np.ndarray) -> np.ndarray:
    """Normalised weights [2, N] of two measurements [2, N, 2]. Where these disagree, the heavier one counts alone."""
    weights = weights + 1e-9
    heavier = np.arange(2)[:, None] == weights.argmax(0)
    return np.where(length(xy[0] - xy[1]) > SAME_PX, heavier, weights / weights.sum(0))


def _is_visible(shown: np.ndarray, nearness: np.ndarray, misfit: np.ndarray, across: np.ndarray) -> np.ndarray:
    """Whether N points are visible between two key frames. Each argument has one row per key frame.

    A point that both have ``shown`` is visible unless its templates fit far worse than ``across``, in each other's key
    frame. Any other point is as in the key frame that it resembles more, or else in the nearer one.
    """
    covered = (misfit > across + OCCLUDED_MISFIT).all(0)
    resembled = (nearness / (misfit + MISFIT_FLOOR) ** 2).argmax(0)
    return shown[resembled, np.arange(shown.shape[1])] & ~covered
