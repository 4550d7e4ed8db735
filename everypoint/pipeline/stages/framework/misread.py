"""Recognise, by headers and names alone, the sources from which release 0.8 took other pixels than we do now.

Their frames get new keys, so that their models are fitted again. Those of all other videos are kept.
"""

import contextlib
import re
import struct
from pathlib import Path

from everypoint.data.video.cache import cached_per_file
from everypoint.data.video.decoding import tiff
from everypoint.data.video.decoding.containers import container_of
from everypoint.data.video.paths import TIFF_SUFFIXES, bytes_of, image_files
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.timing.name_clocks import clock_in
from everypoint.errors import InputError

MAX_BOXES = 100  # at the top level of an MP4 file, before its index
HEADER_BYTES = 1 << 16  # in which a track is described
_MATROSKA_CROP, _MATROSKA_CLUSTER = re.compile(rb"\x54[\xaa\xbb\xcc\xdd]"), b"\x1f\x43\xb6\x75"


def was_misread(entry: Entry) -> bool:
    """Whether a video is cropped, a stack has channels, a join may have lost a frame, or photos may be reordered."""
    with contextlib.suppress(InputError, OSError):  # its job explains the error
        if entry.kind == "images" and (files := image_files(entry.path)):
            is_tiff = files[0].suffix.lower() in TIFF_SUFFIXES
            return _may_be_reordered([file.stem for file in files]) or (is_tiff and _has_channels(files[0]))
        if entry.further and _may_have_lost_frames(entry):
            return True
        if entry.kind == "video":
            return any(map(_has_channels if entry.path.suffix.lower() in TIFF_SUFFIXES else _is_cropped, entry.files))
    return False


def _may_have_lost_frames(entry: Entry) -> bool:
    """Whether a clock of whole seconds suggests an overlap that may be none. Release 0.8 then dropped a frame."""
    from everypoint.data.video.decoding.joined import gaps_by_headers

    in_whole_seconds = [(gap, fps) for gap, fps in gaps_by_headers(entry) if gap.slack > 1]
    return any(-gap.slack - 1 / fps <= gap.seconds < -0.5 / fps for gap, fps in in_whole_seconds)


def _may_be_reordered(stems: list[str]) -> bool:
    """Whether names that state no time have another order if they are read as one."""
    readings = (clock for option in ("names", "day-month") if (clock := clock_in(stems, option)))
    return any(clock.seconds != sorted(clock.seconds) for clock in readings) and not clock_in(stems)


@cached_per_file(4096)
def _has_channels(path: Path) -> bool:
    """Whether channels counted as frames, or a fourth one as transparency. ImageJ's and OME's pages were right."""
    import tifffile

    frames = tiff.pages_of(path)  # which refuses a damaged file
    with tifffile.TiffFile(path, is_lsm=False, is_ndpi=False, is_scanimage=False) as file:
        first = file.pages.first
        if first.samplesperpixel == 4 and (frames[0].samples or first.shaped[0] > 1):
            return True
        is_fourth_unused = first.samplesperpixel > 3 and not any(first.extrasamples[:1])
        if is_fourth_unused and first.photometric == tifffile.PHOTOMETRIC.RGB:
            return True
        has_axes = first.is_shaped or first.is_scanimage or first.is_fluoview
        return bool(has_axes and len(frames) != len(file.pages))


@cached_per_file(4096)
def _is_cropped(path: Path) -> bool:
    """Whether the container crops the frames. A worker reads its header only if that may mention a crop."""
    from everypoint.data.video.decoding.ffmpeg import header_of

    container, head = container_of(path), bytes_of(path, HEADER_BYTES)
    if container == "matroska/webm":
        return bool(_MATROSKA_CROP.search(head.partition(_MATROSKA_CLUSTER)[0])) and header_of(path).is_cropped
    return container == "mp4/mov" and b"clap" in _index_of(path) and header_of(path).is_cropped


def _index_of(path: Path) -> bytes:
    """The box ``moov`` of an MP4 or QuickTime file, which describes its tracks."""
    start, end = 0, path.stat().st_size
    for _ in range(MAX_BOXES):
        size, name, long_size = struct.unpack(">I4sQ", bytes_of(path, 16, min(start, end)).ljust(16, b"\0"))
        size = min(long_size if size == 1 else size or end, end - start)
        if name == b"moov":
            return bytes_of(path, size, start)
        if size <= 0:
            break
        start += size
    return b""
