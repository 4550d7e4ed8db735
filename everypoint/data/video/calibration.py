"""What a source states about time and space: when its frames were taken, and the size and shape of its pixels.

Where statements about time contradict each other, the description gets a ``time_conflict``, and tables have no times.

Microscopy stacks have them in ImageJ's description or in OME-XML. The resolution of other images, such as 72 dpi, is
that of a print; only ImageJ measures by it.
"""

import contextlib
import itertools
import math
import statistics
from collections.abc import Sequence
from dataclasses import replace
from typing import NamedTuple

from everypoint.base.artifacts.times import withheld_note
from everypoint.base.artifacts.video import VideoMeta
from everypoint.data.video.decoding import tiff
from everypoint.data.video.decoding.ffmpeg import Stream, positive_number, probe, rounded_aspect
from everypoint.data.video.decoding.pixels import NO_MARGINS, Margins
from everypoint.data.video.decoding.stills import PICTURE_KINDS, STILL_FPS, is_stills
from everypoint.data.video.paths import TIFF_SUFFIXES, image_files
from everypoint.data.video.sources.archives.reading import open_pictures
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.timing.photos import photos_in
from everypoint.data.video.units import MICROMETRES, micrometres, seconds
from everypoint.errors import InputError

_WITHOUT_TIMES = ("h264", "hevc", "mjpeg")  # streams without a container, for which FFmpeg falls back on 25
RATE_TOLERANCE = 0.01  # relative; 29.97 counts as 30
_SAME_RATE = 1.5  # factor by which a phone's real rate may miss the one that it was set to
_SLOW_MOTION_FPS, _TIME_LAPSE_FPS = 100, 20  # between them, a phone may just have lowered its rate in dim light
_DECIDE = "set measure.capture_fps to the true rate, or frames.clock to none to take the times at which it plays"
_FINE = 10  # micrometres per pixel, up to which ImageJ may convert a resolution to micrometres


class Calibration(NamedTuple):
    """See the fields of :class:`VideoMeta`. ``interval`` is the time from one image of a stack to the next."""

    assumed_rate: bool = True
    interval: float | None = None  # seconds
    pixel_aspect: float = 1.0
    pixel_size: list[float] | None = None
    unit: str = ""
    times: list[float] | None = None  # of all images in seconds, if a clock tells them
    timed_by: str = ""
    slowdown: float = 1.0
    time_conflict: str = ""
    crop: Margins = NO_MARGINS


def of_stream(entry: Entry, stream: Stream, times: Sequence[float], stride: int, restarts: int = 0) -> Calibration:
    """The calibration of a video file whose frames in use play at these ``times``, after ``restarts`` of its clock."""
    assumed = stream.container in _WITHOUT_TIMES and stream.fps in (None, STILL_FPS)
    found = Calibration(assumed, pixel_aspect=stream.pixel_aspect, crop=stream.crop)
    steps = [after - before for before, after in itertools.pairwise(times)]
    if entry.clock == "none" or not steps:
        return found
    if restarts:
        why = "its clock restarts, so the time between its recordings is unknown"
        return found._replace(time_conflict=f"{why}; if none passes, set frames.clock to none")
    if min(steps) <= 0:
        why = f"its time stamps stand still or run backwards at {times[steps.index(min(steps))]:.3f} s"
        return found._replace(time_conflict=f"{why}; set measure.capture_fps")
    rate, declared, captured = stride / statistics.median(steps), entry.listing.episode_fps, stream.capture_fps
    rate = stream.fps if stream.fps and math.isclose(stream.fps, rate, rel_tol=0.05) else rate  # stamps are rounded
    if declared and stream.fps and not math.isclose(declared, stream.fps, rel_tol=RATE_TOLERANCE):
        why = f"its video has a rate of {stream.fps:g} frames per second, but its data set declares {declared:g}"
        return found._replace(time_conflict=f"{why}; {_DECIDE}")
    if not captured or 1 / _SAME_RATE < captured / rate < _SAME_RATE:
        return found
    if captured >= max(rate, _SLOW_MOTION_FPS) or captured <= min(rate, _TIME_LAPSE_FPS):
        return found._replace(slowdown=captured / rate)
    why = f"it plays at {rate:.4g} frames per second, but its header notes {captured:g}, as for slow motion"
    return found._replace(time_conflict=f"{why} or a time-lapse; {_DECIDE}")


def _header_of(entry: Entry) -> tiff.Header:
    files = image_files(entry.path)[:1] if entry.kind == "images" else [entry.path]
    return tiff.header_of(files[0]) if files and files[0].suffix.lower() in TIFF_SUFFIXES else tiff.Header({})


def printed_pixels(entry: Entry) -> list[tuple[tuple[float, float], str]]:
    """The sizes of a pixel and their units that ImageJ may take from the resolution of a TIFF. It ignores 72 dpi."""
    _, _, (width, height), unit, _ = _header_of(entry)
    if not (unit and width and height) or (unit == "in" and math.isclose(width, 1 / 72)):
        return []
    fine = width * MICROMETRES[unit], height * MICROMETRES[unit]
    return [((width, height), unit), *([(fine, "um")] if fine[0] <= _FINE else [])]


def of_stills(entry: Entry) -> Calibration:
    """The calibration of a TIFF stack, or of the images of a folder, or the rate that a container declares."""
    if entry.kind in PICTURE_KINDS:
        fps = open_pictures(entry.kind, entry.path, entry.key).fps
        return Calibration(not fps, 1 / fps if fps else None)
    header = _header_of(entry)
    told = header.fields
    if header.ome:
        interval = positive_number(told.get("TimeIncrement")) * (seconds(told.get("TimeIncrementUnit", "s")) or 0)
        sides = [(positive_number(told.get(f"PhysicalSize{n}")), told.get(f"PhysicalSize{n}Unit", "um")) for n in "XY"]
    else:
        interval = positive_number(told.get("finterval")) * (seconds(told.get("tunit", "s")) or 0)
        units = told.get("unit", ""), told.get("yunit", told.get("unit", ""))
        sides = list(zip(header.pixel_size, units, strict=True))
    found = Calibration(not interval, interval or None)
    photos = photos_in(entry.path, entry.clock) if entry.kind == "images" and (header.ome or not interval) else None
    files = photos.files if photos else entry.files
    if header.ome and entry.clock != "none" and (times := tiff.times_of(files, entry.selection)):
        found = _timed(times, "OME-XML")
    elif photos and not interval:
        found = _timed(photos.times, photos.timed_by) if photos.times else found
        found = found._replace(time_conflict=photos.conflict)
    width, height = (side * (micrometres(unit) or 0) for side, unit in sides)
    if not width or not height:
        return found
    unit = next((name for name, size in MICROMETRES.items() if size == micrometres(sides[0][1])), "um")
    size = [width / MICROMETRES[unit], height / MICROMETRES[unit]]
    return found._replace(pixel_aspect=rounded_aspect(width / height), pixel_size=size, unit=unit)


def _timed(times: list[float], timed_by: str) -> Calibration:
    """The calibration of images with these seconds, from 0."""
    steps = [after - before for before, after in itertools.pairwise(times)]
    if min(steps) <= 0:
        why = f"the times of its images in {timed_by} do not rise"
        return Calibration(time_conflict=f"{why}; set measure.capture_fps, or frames.clock to none to ignore them")
    usual, mean = statistics.median_low(steps), times[-1] / len(steps)  # the mean is more exact, if they are even
    return Calibration(
        False, mean if math.isclose(mean, usual, rel_tol=0.01) else usual, times=times, timed_by=timed_by
    )


def calibrated(meta: VideoMeta, calibration: Calibration) -> VideoMeta:
    """A description with a calibration. The times of images, which were counted at ``STILL_FPS``, become real ones."""
    fields = calibration._asdict()
    fields["crop"] = list(calibration.crop) if any(calibration.crop) else []
    times = (fields.pop("times") or [])[meta.start :: meta.stride][: meta.frames]
    if interval := fields.pop("interval"):
        if len(times) != meta.frames:
            times = [round(time * STILL_FPS) * interval for time in meta.timestamps]
        fields |= {"fps": 1 / interval, "timestamps": times, "playback_fps": STILL_FPS}
    if calibration.time_conflict:
        fields["warnings"] = [*meta.warnings, withheld_note(calibration.time_conflict)]
    if calibration.times:  # each image was taken at its own time
        fields |= {"repeats": [], "converted_rate": False}
    elif meta.repeats and not calibration.time_conflict:
        note = f"{len(meta.repeats)} frames repeat the picture before them, and keep its time"
        fields["warnings"] = [*meta.warnings, f"{note}; if they are real pauses, set frames.clock to none"]
    return replace(meta, **fields)


def completed(meta: VideoMeta, entry: Entry | None) -> VideoMeta:
    """Add the source's calibration to metadata that an earlier release wrote without one."""
    if meta.assumed_rate is None and entry is not None:
        with contextlib.suppress(InputError):  # results are usable without their source
            if is_stills(entry):
                return calibrated(meta, of_stills(entry))
            return calibrated(meta, of_stream(entry, probe(entry.path, entry.key), meta.timestamps, meta.stride))
    return meta
