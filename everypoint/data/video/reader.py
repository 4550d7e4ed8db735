"""Read the frames of a video where they are asked for, so that long videos open as quickly as short ones."""

from __future__ import annotations

import functools
from collections.abc import Callable
from dataclasses import replace

import numpy as np

from everypoint.base.artifacts.memory import free_memory
from everypoint.base.artifacts.video import VideoMeta
from everypoint.config.sections import FramesOptions
from everypoint.data.video.calibration import calibrated, of_stills, of_stream
from everypoint.data.video.decoding import decode
from everypoint.data.video.decoding.ffmpeg import Stream, probe
from everypoint.data.video.decoding.frame_stream import FrameStream
from everypoint.data.video.decoding.joined import JoinedVideo, SeekableJoined
from everypoint.data.video.decoding.notes import colour_notes, damage, gap_notes, shape_notes
from everypoint.data.video.decoding.packets import FrameIndex, frame_index, index_of
from everypoint.data.video.decoding.process import Log
from everypoint.data.video.decoding.ranges import in_frames
from everypoint.data.video.decoding.seek import Seekable, SeekableStills, SeekableVideo, agrees
from everypoint.data.video.decoding.stills import STILL_FPS, is_stills, open_stills
from everypoint.data.video.frame_cache import FrameCache
from everypoint.data.video.memory import SHARE
from everypoint.data.video.sizes import MAX_FRAMES, chosen_frames, working_size
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.identity import video_hash

LEAST = 16  # frames in memory, however large they are
WINDOW = 600e6  # bytes of frames of a video that does not fit as a whole; more would only be decoded in vain
SOON = 50  # a first frame before this one is decoded while we read the packets,
SMALL = 100e6  # in files of up to so many bytes: in larger ones that takes longer, and both would compete

Opened = tuple[VideoMeta, Seekable, np.ndarray | None]  # with the first frames, if opening has decoded them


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
        self._entry, self._options, self._megabytes, self._known = entry, in_frames(entry, options), megabytes, known
        opener = self._open_stills if is_stills(entry) else self._open_joined if entry.further else self._open_video
        meta, source, kept = opener()
        memory = self._memory(meta.frames, meta.size) if kept is None else kept
        super().__init__(meta, source, memory, filled=0 if kept is None else len(kept))

    # ------------------------------------------------------------------------------------------------ opening

    def _open_stills(self) -> Opened:
        stills = open_stills(self._entry, self._options)
        original = stills[0].shape[:2] if len(stills) else (0, 0)
        meta = decode.described(self._entry, self._options, original, STILL_FPS, stills.times, stills.notes)
        meta = calibrated(decode.with_files(meta, self._entry, stills.files), of_stills(self._entry))
        return _Unhashed.of(meta, stills.source_hash), SeekableStills(stills, meta.size), None

    def _open_joined(self) -> Opened:
        video = JoinedVideo(self._entry, self._options)
        meta = decode.described_joined(self._entry, self._options, video)
        return _Unhashed.of(meta, video.source_hash), SeekableJoined(video, meta.size), None

    def _open_video(self) -> Opened:
        stream, options = probe(self._entry.path, self._entry.key), self._options
        size = working_size(*stream.size, options)
        begun = FrameStream(stream, options.start, options.stride, options.max_frames, size)
        early = options.start < SOON and stream.path.stat().st_size < SMALL
        try:
            if early:
                begun.start()
            index = frame_index(stream)
            if index is not None and agrees(stream, index):
                return self._indexed(stream, index, begun if early else None)
        except BaseException:
            begun.close()
            raise
        begun.close()
        if self._known is None or self._known.original_size != stream.size:
            return self._counted(stream)
        meta = replace(self._known, height=size[0], width=size[1])
        return meta, SeekableVideo(stream, options, meta.frames, size, index_of(stream, meta)), None

    def _indexed(self, stream: Stream, index: FrameIndex, begun: FrameStream | None) -> Opened:
        """Open a video whose packets name all frames."""
        options = self._options
        times = [index.stamps[number] / 1e6 for number in chosen_frames(len(index.stamps), options)]
        notes = shape_notes(stream) + colour_notes(stream)
        notes += damage(Log(), stream, times, options) + gap_notes(stream, times, options)
        fps = decode.rate_of(times, stream.fps or STILL_FPS, options.stride)
        meta = decode.described(self._entry, options, stream.size, fps, times, notes)
        meta = calibrated(meta, of_stream(self._entry, stream, times, options.stride))
        source = SeekableVideo(stream, options, len(times), meta.size, index, begun)
        return _Unhashed.of(meta, lambda: video_hash(self._entry, options)), source, None

    def _counted(self, stream: Stream) -> Opened:
        """Open a video whose packets do not tell how many frames it has: decode it once, and keep what fits."""
        kept, count = np.empty((0, 1, 1, 3), np.uint8), 0

        def keep(frame: np.ndarray) -> None:
            nonlocal kept, count
            if count == 0:
                kept = self._memory(MAX_FRAMES, frame.shape[:2])
            if count < len(kept):
                kept[count] = frame
            count += 1

        meta = decode.stream_frames(self._entry, self._options.model_copy(update={"on_cut": "ignore"}), keep)
        return meta, SeekableVideo(stream, self._options, count, meta.size, None), kept[:count]

    def _memory(self, count: int, size: tuple[int, int]) -> np.ndarray:
        """Memory for frames, which the system provides as it is filled."""
        fitting = int(min(self._megabytes * 1e6, free_memory() * SHARE) // (size[0] * size[1] * 3))
        if fitting < count < MAX_FRAMES:
            fitting = min(fitting, int(WINDOW // (size[0] * size[1] * 3)))
        return np.empty((min(count, max(LEAST, fitting)), *size, 3), np.uint8)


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
