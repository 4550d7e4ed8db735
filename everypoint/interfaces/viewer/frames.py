"""The frames of a video that is open in the viewer: those of its results, or read where people look."""

import contextlib
from pathlib import Path

import numpy as np

from everypoint.base.artifacts.video import VideoMeta, load_frames, stored_with_meta
from everypoint.data.video.frame_cache import FrameCache
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import ArtifactError, EverypointError, InputError
from everypoint.interfaces.viewer.stored_meta import meta_of
from everypoint.interfaces.viewer.videos import Video
from everypoint.pipeline.clip.runs import moved_source

BLANK = 48  # the grey on which tracks are shown without frames


class MissingFrames(FrameCache):
    """The frames of a video that has neither a source nor stored frames. Reading one raises :class:`InputError`."""

    def __init__(self, meta: VideoMeta) -> None:
        super().__init__(meta, None, np.broadcast_to(np.uint8(BLANK), (meta.frames, *meta.size, 3)))

    def get(self, t: int) -> np.ndarray:
        """Explain why there is no frame."""
        raise moved_source(self.meta)


def picture_of(frames: FrameCache, t: int) -> np.ndarray:
    """Frame t for the screen, which is blank if it is missing."""
    return np.ascontiguousarray(frames.memory[t]) if isinstance(frames, MissingFrames) else frames[t]


def open_frames(video: Video) -> FrameCache:
    """The frames of a video; raises :class:`everypoint.errors.EverypointError` if it cannot be read."""
    if video.results is not None:
        meta, stored = meta_of(video.results), stored_frames(video.results / "frames")
        frames = _streamed(video, meta) if stored is None else FrameCache(meta, None, stored)
        if frames.meta.assumed_rate is None:  # of an earlier release
            from everypoint.data.video.calibration import completed

            frames.meta = completed(frames.meta, video.entry)
        return frames
    if video.entry is None:
        raise ValueError(f"{video.name} has neither results nor a source")
    from everypoint.data.video.reader import Reader

    return Reader(video.entry, video.frames)


def length_of(video: Video, meta: VideoMeta) -> int:
    """The number of frames in a video's source. Without the source, it ends with the frames in use."""
    least = meta.used_range[-1] + 1
    is_to_the_end = video.results is None and video.frames.max_frames is None and meta.stride == 1
    if video.entry is None or is_to_the_end:
        return least
    from everypoint.data.video.frame_names import FrameNames

    with contextlib.suppress(EverypointError, OSError):
        return max(least, FrameNames(video.entry).count)
    return least


def stored_frames(folder: Path) -> np.ndarray | None:
    """The frames in a run's folder; None if there are none, or if their file is damaged.

    Their hash is not checked, since that takes longer than people wait.
    """
    with contextlib.suppress(ArtifactError):
        return load_frames(folder, verify=False) if stored_with_meta(folder) else None
    return None


def _streamed(video: Video, meta: VideoMeta) -> FrameCache:
    """Reopen the source of a video whose results have its metadata but no stored frames."""
    frames = _reopened(video.entry, meta, meta.size) if video.entry else None
    if frames is None:
        return MissingFrames(meta)
    frames.meta = meta
    return frames


def open_originals(video: Video, meta: VideoMeta) -> FrameCache | None:
    """The frames of ``meta`` at the video's own size; None if its source is not there, or is another video by now."""
    return _reopened(video.entry, meta, None, 200) if video.entry else None


def _reopened(entry: Entry, meta: VideoMeta, size: tuple[int, int] | None, megabytes: int = 2000) -> FrameCache | None:
    """The frames of ``meta`` from their source; None if it cannot be read, or is another video by now."""
    from everypoint.data.video.lazy import options_of
    from everypoint.data.video.reader import Reader

    try:
        reader = Reader(entry, options_of(meta, size), megabytes, meta)
    except InputError:
        return None
    if (len(reader), reader.meta.original_size) != (meta.frames, meta.original_size):
        reader.close()
        return None
    return reader
