"""Place the tracks of another program's file in a video, and refuse them if they do not fit it.

The file covers either the frames in use or all frames of the source. The length of the source is not known here, so
the flow of the video decides whenever the shape of the tracks does not.
"""

import logging
from collections.abc import Iterator
from dataclasses import dataclass, replace
from typing import NamedTuple

import numpy as np

from everypoint.base.artifacts.external.tracks import ExternalTracks
from everypoint.base.artifacts.external.visibility import THRESHOLD
from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.matches import TrackFiles
from everypoint.correspondences.flow.agreement import Agreement, FlowReference
from everypoint.data.video.sidecars import used_frames
from everypoint.errors import InputError
from everypoint.evaluate.video_check import Alternative, at_video_rate, is_suspicious, likely_cause
from everypoint.geometry import index_to_raster, inside_index, raster_to_index, scale_raster

NORMALISED = (1, 1)  # the size of coordinates from 0 to 1
MAX_NORMALISED = 2.0  # the largest visible coordinate that is taken for a share of the frame
MAX_STRAY_SHARE = 0.1  # of the tracks; each one should be visible inside the frame at least at its query
MAX_MISSING_FRAMES = 2  # by which decoders disagree about the length of a video
TRACKER_SIZES = ((256, 256), (512, 512), (384, 512), (476, 854))  # of TAPIR, BootsTAPIR, CoTracker, DINO-Tracker
USUAL_SCALES = (1 / 2, 1 / 4, 2)
INVERT = "call the array occluded instead of visibility or the reverse"
ESCAPE = "sparse.tracks.check: false uses the file as it is"

logger = logging.getLogger(__name__)


class FileTracks(NamedTuple):
    """Tracks from a file, at the T frames in use."""

    xy: np.ndarray  # float32 [T, N, 2], index coordinates of the working frames
    visible: np.ndarray  # bool [T, N]
    score: np.ndarray  # float32 [T, N], 0..1


def placed(
    raster: np.ndarray, size: tuple[int, int], meta: VideoMeta, visible: np.ndarray, score: np.ndarray
) -> FileTracks:
    """Convert raster points [T, N, 2] of frames of ``size`` (H, W) to working frames. Points outside are occluded."""
    xy = raster_to_index(scale_raster(raster.astype(np.float64), size, meta.size))
    seen = visible & np.isfinite(xy).all(-1)
    xy = np.where(seen[..., None], xy, 0).astype(np.float32)
    return FileTracks(xy, seen & inside_index(xy, *meta.size), np.clip(score, 0, 1).astype(np.float32))


@dataclass(frozen=True)
class _Reading:
    """One interpretation of a file: its tracks as [T, N, 2] with x first, and the size that they refer to."""

    found: ExternalTracks
    size: tuple[int, int]
    meta: VideoMeta
    options: TrackFiles

    def tracks(self, rows: np.ndarray | slice | None = None) -> FileTracks:
        """The tracks in these ``rows`` of the file; by default in the frames in use."""
        if rows is None:
            rows = slice(None) if len(self.found.xy) == self.meta.frames else used_frames(self.meta)
        xy, score = self.found.xy[rows].astype(np.float64), self.found.probability[rows]
        index = self.options.coordinates == "index" and self.size != NORMALISED
        visible = score >= self.options.visibility
        return placed(index_to_raster(xy) if index else xy, self.size, self.meta, visible, score)

    @property
    def probably_visible(self) -> np.ndarray:
        """Where a position is finite and more likely visible than not, or passes a lower threshold, bool [T, N]."""
        return self.found.visible(min(THRESHOLD, self.options.visibility)) & np.isfinite(self.found.xy).all(-1)

    def agreement(self, flow: FlowReference | None) -> Agreement:
        """How well the tracks agree with the flow; an empty result without a flow."""
        return flow.compare(*self.tracks()[:2]) if flow else Agreement()

    def swapped(self) -> _Reading:
        """The reading with x and y exchanged."""
        return replace(self, found=replace(self.found, xy=self.found.xy[..., ::-1]))

    def stray_share(self) -> float:
        """Of the tracks that are ever visible, the share that is never visible inside the frame."""
        xy, visible = self.found.xy, self.probably_visible
        inside = ((xy >= -0.5) & (xy <= self.size[::-1])).all(-1)
        return 1 - (visible & inside).any(0).sum() / visible.any(0).sum() if visible.any() else 0.0


def fit_to_video(found: ExternalTracks, meta: VideoMeta, options: TrackFiles, flow: FlowReference | None) -> FileTracks:
    """The tracks of a file in the frames in use. Raises :class:`InputError` with the likely cause if they do not fit.

    Without the ``flow``, only shapes, positions and visibility are tested.
    """
    if not found.xy.size:
        raise InputError(f"{found.source} contains no visible position", f"its tracks are {list(found.xy.shape)}")
    size = options.size or found.frame_size or meta.original_size
    reading = _Reading(found, (size[0], size[1]), meta, options)
    reading = _frames_first(reading.swapped() if options.columns == "yx" else reading, flow)
    _check_threshold(reading.found, options.visibility)
    if options.check:
        _check_polarity(reading)
        _check_positions(reading, flow)
    if found.visibility is None:
        logger.warning("%s has no visibility, so every position inside the frame counts as visible", found.source)
    return reading.tracks()


# ----------------------------------------------------------------------------------------------------------- frames


def _length_fit(length: int, meta: VideoMeta) -> int:
    """How well a number of frames fits: 2 for the frames in use or the whole source, 1 for a longer source, else 0.

    Without ``max_frames``, the source ends less than a stride after the last frame in use.
    """
    last = used_frames(meta)[-1]
    if length == meta.frames or last < length <= last + meta.stride:
        return 2
    return int(length > last)


def _frames_first(reading: _Reading, flow: FlowReference | None) -> _Reading:
    """The reading as [T, N, 2], transposed if necessary. Raises :class:`InputError` if no order or both orders fit.

    The option ``order`` decides first, then the number of queries, then the length of the video, and then the flow.
    """
    found, meta = reading.found, reading.meta
    orders = {"tn": reading, "nt": replace(reading, found=found.transposed())}
    candidates = list(orders.values()) if reading.options.order == "auto" else [orders[reading.options.order]]
    if found.queries is not None:
        candidates = [one for one in candidates if one.found.xy.shape[1] == len(found.queries)] or candidates
    fits = [_length_fit(len(one.found.xy), meta) for one in candidates]
    if fits.count(2) == 1 or fits == [1]:  # exactly one order has the right length, or the only one is long enough
        return candidates[fits.index(max(fits))]

    long_enough = [one for one, fit in zip(candidates, fits, strict=True) if fit]
    agreements = [one.agreement(flow) for one in long_enough]
    confirmed = [one for one, agreement in zip(long_enough, agreements, strict=True) if agreement.confirmed]
    if len(confirmed) == 1:
        return confirmed[0]
    (rows, columns), last = found.xy.shape[:2], used_frames(meta)[-1]
    why = f"its tracks are {rows} x {columns}; {meta.frames} frames are in use, up to the source's frame {last}"
    nearly_fits = any(0 < needed - min(rows, columns) <= MAX_MISSING_FRAMES for needed in (meta.frames, last + 1))
    if not long_enough or (len(long_enough) == 1 and nearly_fits):
        cure = "track every frame of the source, or use fewer with max_frames, or state sparse.tracks.order"
        raise InputError(f"{found.source} does not fit the video", why, cure)
    if len(long_enough) == 1 or all(map(is_suspicious, agreements)):  # the positions are checked next
        return min(long_enough, key=lambda one: len(one.found.xy))
    cure = "set sparse.tracks.order to tn for [T, N, 2] or to nt for [N, T, 2]"
    raise InputError(f"cannot tell frames and points apart in {found.source}", why, cure)


# ------------------------------------------------------------------------------------------------------- visibility


def _check_threshold(found: ExternalTracks, threshold: float) -> None:
    """Refuse a threshold that leaves no match, and warn of one that removes most of the probably visible positions."""
    if found.visibility is None or found.visibility.threshold is None:
        return
    probability, probable = found.probability, found.visible()
    passing, median = probability >= threshold, np.median(probability[probable] if probable.any() else probability)
    what = f"the visibility in {found.source} is typically {median:.2f}, below the threshold of {threshold:g}"
    if passing.sum(0).max() < 2:
        cure = "lower sparse.tracks.visibility" + ("" if probable.any() else f", or {INVERT}")
        raise InputError(what, "no track reaches it in two frames", cure)
    if 2 * passing.sum() < probable.sum():
        logger.warning("%s, so most positions are not used; lower sparse.tracks.visibility", what)


def _check_polarity(reading: _Reading) -> None:
    """Refuse a visibility that looks inverted: many tracks are never visible, and none is always visible."""
    visible = reading.probably_visible
    never = ~visible.any(0)
    if never.sum() > MAX_STRAY_SHARE * visible.shape[1] and not visible.all(0).any():
        what = f"{never.mean():.0%} of the tracks in {reading.found.source} are never visible"
        raise InputError(what, "its visibility seems to be inverted", f"{INVERT} ({ESCAPE})")


# -------------------------------------------------------------------------------------------------------- positions


def _check_positions(reading: _Reading, flow: FlowReference | None) -> None:
    """Refuse tracks that are normalised, lie outside the frame, or contradict the flow."""
    found, meta = reading.found, reading.meta
    what, points = f"the tracks in {found.source} do not fit the video", found.xy[reading.probably_visible]
    if not len(points):
        raise InputError(f"{found.source} contains no visible position")
    if reading.size != NORMALISED and np.abs(points).max() <= MAX_NORMALISED:
        raise InputError(what, "they seem to be normalised", "set sparse.tracks.size to [1, 1] if they go from 0 to 1")
    stray, agreement = reading.stray_share() > MAX_STRAY_SHARE, reading.agreement(flow)
    if (
        flow
        and (stray or is_suspicious(agreement))
        and (cause := likely_cause(flow, _alternatives(reading, agreement)))
    ):
        raise InputError(what, *cause)

    cure = f"check sparse.tracks.size and columns, and that the file has this video's frames ({ESCAPE})"
    if stray:
        (height, width), (right, bottom) = reading.size, points.max(axis=0)
        outside = f"{reading.stray_share():.0%} of them lie outside frames of height {height} and width {width}"
        raise InputError(what, f"{outside}, with y up to {bottom:.0f} and x up to {right:.0f}", cure)
    shape = f"read as {len(found.xy)} frames of {found.xy.shape[1]} points for {meta.frames} frames in use"
    longer = _length_fit(len(found.xy), meta) == 1
    if agreement.contradicted or (longer and is_suspicious(agreement)):
        raise InputError(what, (f"{shape}, " if longer else "") + f"only {agreement.describe()}", cure)
    if is_suspicious(agreement):
        logger.warning("the tracks in %s may not fit the video: only %s", found.source, agreement.describe())
    elif longer and not agreement.confirmed:
        logger.warning("%s is %s; the video has too little motion to confirm that", found.source, shape)


def _alternatives(reading: _Reading, agreement: Agreement) -> Iterator[Alternative]:
    """The common mistakes, the most likely first."""
    found, meta = reading.found, reading.meta
    length, source_frames = len(found.xy), int(used_frames(meta)[-1]) + 1
    if _length_fit(length, meta) == 1:
        rate = reading.tracks(at_video_rate(length, meta, source_frames))
        cause = f"they have {length} frames where the video has {source_frames}, so their rate seems to differ"
        yield Alternative(*rate[:2], cause, "track the frames of this video")
        cause = f"they seem to start {length - source_frames} frames before the video"
        yield Alternative(*reading.tracks(used_frames(meta) + length - source_frames)[:2], cause, "remove those frames")
    for other, cause, cure in _other_readings(reading, agreement):
        if other.stray_share() <= MAX_STRAY_SHARE:
            yield Alternative(*other.tracks()[:2], cause, cure)
    backwards = reading.tracks()
    yield Alternative(backwards.xy[::-1], backwards.visible[::-1], "their frames seem to run backwards", "reverse them")


def _other_readings(reading: _Reading, agreement: Agreement) -> Iterator[tuple[_Reading, str, str]]:
    """Readings with another order of columns or axes, or another size, each with its cause and cure."""
    columns = "xy" if reading.options.columns == "yx" else "yx"
    swap_cause, swap_cure = "x and y seem to be swapped", f"set sparse.tracks.columns to {columns}"
    yield reading.swapped(), swap_cause, swap_cure
    if _length_fit(reading.found.xy.shape[1], reading.meta):
        cause, cure = "frames and points seem to be swapped", "set sparse.tracks.order to tn or nt"
        yield replace(reading, found=reading.found.transposed()), cause, cure

    meta, speed = reading.meta, agreement.track_motion / agreement.flow_motion if agreement.flow_motion else 1.0
    scaled = [(round(reading.size[0] * scale), round(reading.size[1] * scale)) for scale in (*USUAL_SCALES, speed)]
    usual = [meta.original_size, meta.size, *TRACKER_SIZES, reading.size[::-1], *filter(all, scaled)]
    for one in (reading, reading.swapped()):
        right, bottom = np.ceil(one.found.xy[one.probably_visible].max(axis=0)).clip(1, 2**31).astype(int).tolist()
        for height, width in dict.fromkeys([*usual, (bottom, right)]):
            cause = f"they seem to refer to frames of about height {height} and width {width}"
            cure = "set sparse.tracks.size to the [height, width] at which they were tracked"
            if one is not reading:
                cause, cure = f"{swap_cause}, and {cause}", f"{swap_cure}, and {cure}"
            yield replace(one, size=(height, width)), cause, cure
