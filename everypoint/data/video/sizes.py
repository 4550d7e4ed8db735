"""Read the sizes of videos from their headers, to plan jobs before any frame is decoded.

The number of frames in a video file is an estimate (duration times rate). It affects only how the work is split into
jobs, never the results.
"""

from __future__ import annotations

from collections.abc import Iterable
from pathlib import Path

from everypoint.config.cost import Size
from everypoint.config.sections import FramesOptions
from everypoint.data.video.cache import of_files
from everypoint.data.video.decoding.image_header import image_size
from everypoint.data.video.decoding.stack_axes import UNSELECTED, Selection
from everypoint.data.video.paths import TIFF_SUFFIXES, bytes_of, image_files
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.tapvid import sizes_of
from everypoint.errors import EverypointError

HEADER = 1 << 18  # bytes of an image file that include its size, even after an EXIF thumbnail
CACHE = "sizes.json"
MAX_FRAMES = 100_000  # in use, per video


def chosen_frames(count: int, options: FramesOptions) -> range:
    """Indices of the frames in use among ``count`` frames."""
    chosen = range(min(options.start, count), count, options.stride)
    return chosen if options.max_frames is None else chosen[: options.max_frames]


def working_size(height: int, width: int, options: FramesOptions) -> tuple[int, int]:
    """Working size (H, W): exactly ``resize`` if set, else reduced to ``max_side`` if larger."""
    if options.resize is not None:
        return options.resize
    longer = max(height, width)
    if options.max_side is None or longer <= options.max_side:
        return height, width
    scale = options.max_side / longer
    return max(1, round(height * scale)), max(1, round(width * scale))


def working(size: Size, options: FramesOptions) -> Size:
    """The number and size of the frames in use, for a source of ``size``."""
    count = min(len(chosen_frames(size.frames, options)), MAX_FRAMES)
    return Size(count, *working_size(size.height, size.width, options))


def is_streamed(entry: Entry, size: Size, megabytes: float) -> bool:
    """Whether the frames in use, which have this ``size``, are read from the source whenever they are needed."""
    return entry.kind != "tapvid" and 3 * size.frames * size.pixels > 1e6 * megabytes


def source_sizes(entries: Iterable[Entry], cache_folder: Path | None = None) -> dict[str, Size | None]:
    """The original size of every entry by name; None if its header is unreadable or incomplete.

    The job that decodes the video will explain what is wrong. Sizes of video files are remembered in ``cache_folder``
    until the file or its permissions change.
    """
    entries = list(entries)
    files = [file for entry in entries if entry.kind == "video" for file in entry.files]
    videos = of_files(files, _probed, Size | None, cache_folder and cache_folder / CACHE)
    pickles = {entry.path for entry in entries if entry.kind == "tapvid"}
    items = {path: sizes_of(path, cache_folder) for path in pickles}

    def size(entry: Entry) -> Size | None:
        if entry.kind == "tapvid":
            sides = items[entry.path].get(entry.key)
            return Size(*sides) if sides else None
        if entry.kind != "video":
            return _of_images(entry.path)
        sizes = [_probed(file, entry.selection) if entry.selection.indices else videos[file] for file in entry.files]
        first, frames = sizes[0], sum(of.frames for of in sizes if of)
        return Size(frames, first.height, first.width) if first else None

    return {entry.name: size(entry) for entry in entries}


def _of_images(folder: Path) -> Size | None:
    try:
        files = image_files(folder)
        size = image_size(bytes_of(files[0], -1 if files[0].suffix.lower() == ".webp" else HEADER))
    except EverypointError, OSError, IndexError:
        return None
    return Size(len(files), *size) if size else None


def _probed(path: Path, selection: Selection = UNSELECTED) -> Size | None:
    from everypoint.data.video.decoding import tiff  # only needed for video files
    from everypoint.data.video.decoding.ffmpeg import header_of

    try:
        if path.suffix.lower() in TIFF_SUFFIXES:
            pages = tiff.pages_of(path, selection)
            return Size(len(pages), *pages[0].size) if pages else None
        stream = header_of(path)
    except EverypointError, OSError:
        return None
    frames = stream.expected_frames
    return Size(frames, *stream.size) if frames else None
