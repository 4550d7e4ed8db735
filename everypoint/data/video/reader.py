"""Read the frames of a video where they are asked for, so that long videos open as quickly as short ones."""

import functools
from collections.abc import Callable
from dataclasses import replace

import numpy as np

from everypoint.base.artifacts.memory import free_memory
from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.sections import FramesOptions
from everypoint.data.video.decoding import decode
from everypoint.data.video.decoding.joined import JoinedVideo, SeekableJoined
from everypoint.data.video.decoding.packets import frame_index, index_of
from everypoint.data.video.decoding.process import Log
from everypoint.data.video.decoding.ranges import cached_stream, in_frames
from everypoint.data.video.decoding.seek import Seekable, SeekableStills, SeekableVideo, agrees
from everypoint.data.video.decoding.stills import check_selection, is_stills, open_stills
from everypoint.data.video.frame_cache import FrameCache
from everypoint.data.video.memory import SHARE
from everypoint.data.video.sizes import chosen_frames, working_size
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.identity import video_hash

LEAST = 16  # frames in memory, however large they are
WINDOW = 600e6  # bytes of frames of a video that does not fit as a whole; more would only be decoded in vain


class Reader(FrameCache):
    """The frames of a video, read where they are asked for.

    A thread decodes them: all of them if they fit into memory, else those around the frame that people look at.
    Frames have the pixels and the numbers that :func:`everypoint.data.video.decoding.decode.read_frames` gives them.

    Args:
        entry: the video.
        options: which frames are in use, and their size.
        megabytes: memory for frames.
        known: a description of these frames. It saves counting them in files whose packets have no times.

    Raises:
        InputError: the video cannot be read, or has fewer than two frames.
        ResourceError: it has too many frames.
    """

    def __init__(
        self, entry: Entry, options: FramesOptions, megabytes: float = 2000, known: VideoMeta | None = None
    ) -> None:
        check_selection(entry)
        meta, source = _opened(entry, in_frames(entry, options), known)
        frame_bytes = 3 * meta.height * meta.width
        fitting = int(min(megabytes * 1e6, free_memory() * SHARE) // frame_bytes)
        if fitting < meta.frames:
            fitting = min(fitting, int(WINDOW // frame_bytes))
        # The system provides this memory as it is filled.
        super().__init__(meta, source, np.empty((min(meta.frames, max(LEAST, fitting)), *meta.size, 3), np.uint8))


def _opened(entry: Entry, options: FramesOptions, known: VideoMeta | None) -> tuple[VideoMeta, Seekable]:
    """The description and the source of the frames. Only a video whose packets do not name them all is decoded."""
    if is_stills(entry):
        stills = open_stills(entry, options)
        meta = decode.described_stills(entry, options, stills, stills[0].shape[:2] if len(stills) else (0, 0))
        return _Unhashed.of(meta, stills.source_hash), SeekableStills(stills, meta.size)
    if entry.further:
        meta = decode.described_joined(entry, options, video := JoinedVideo(entry, options))
        return _Unhashed.of(meta, video.source_hash), SeekableJoined(video, meta.size)
    stream = cached_stream(entry.path, entry.key)
    if (index := frame_index(stream)) and agrees(stream, index):
        stamps = [index.stamps[number] for number in chosen_frames(len(index.stamps), options)]
        meta = decode.described_video(entry, options, stream, stamps, Log())
        meta = _Unhashed.of(meta, lambda: video_hash(entry, options))
    else:
        if known is None or known.original_size != stream.size:
            known = decode.stream_frames(entry, options.model_copy(update={"on_cut": "ignore"}), lambda frame: None)
        height, width = working_size(*stream.size, options)
        meta, index = replace(known, height=height, width=width), index_of(stream, known)
    return meta, SeekableVideo(stream, options, meta.frames, meta.size, index)


class _Unhashed(VideoMeta):
    """A description whose ``source_hash`` is computed when it is first asked for, because that reads the whole file."""

    @classmethod
    def of(cls, meta: VideoMeta, hash_source: Callable[[], str]) -> _Unhashed:
        """The same description without its hash."""
        unhashed = object.__new__(cls)
        unhashed.__dict__.update(vars(meta), _hash_source=hash_source)
        del unhashed.__dict__["source_hash"]
        return unhashed

    @functools.cached_property
    def source_hash(self) -> str:  # type: ignore[override]
        return str(self.__dict__["_hash_source"]())
