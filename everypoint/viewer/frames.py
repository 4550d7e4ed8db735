"""The frames of a video that is open in the viewer: those of its results, or read where people look."""

from __future__ import annotations

from collections.abc import Sequence
from pathlib import Path
from typing import Protocol, cast

import numpy as np

from everypoint.artifacts import atomic
from everypoint.artifacts.video import VideoMeta, load_meta
from everypoint.errors import ArtifactError, InputError
from everypoint.viewer.videos import Video


class Frames(Protocol):
    """Frames uint8 [H, W, 3] RGB by their numbers, see :class:`everypoint.video.reader.Reader`."""

    meta: VideoMeta

    def __len__(self) -> int: ...

    def __getitem__(self, t: int | slice) -> np.ndarray: ...

    def look(self, t: int) -> None:
        """The person looks at frame t."""

    def has(self, t: int) -> bool:
        """Whether frame t comes without waiting."""

    def pause(self, seconds: float) -> None:
        """Leave the processor to others for so long."""

    def close(self) -> None:
        """End what is at work."""


class Stored:
    """The frames in the results of a video. Its whole file is not checked, since that takes longer than people wait."""

    def __init__(self, folder: Path) -> None:
        self.meta = load_meta(folder)
        self._frames = atomic.load_npy(folder / "frames.npy", mmap=True)
        if self._frames.dtype != np.uint8 or self._frames.shape != (self.meta.frames, *self.meta.size, 3):
            why = "it does not match video.json"
            raise ArtifactError(f"{folder / 'frames.npy'} is damaged", why, f"delete {folder} and run again")

    def __len__(self) -> int:
        return len(self._frames)

    def __getitem__(self, t: int | slice) -> np.ndarray:
        return self._frames[t]

    def look(self, t: int) -> None:
        """Nothing to prepare."""

    def has(self, t: int) -> bool:
        """All are there."""
        return True

    def pause(self, seconds: float) -> None:
        """Nothing is at work."""

    def close(self) -> None:
        """Nothing is at work."""


def open_frames(video: Video) -> Frames:
    """The frames of a video; raises :class:`everypoint.errors.EverypointError` if it cannot be read."""
    if video.results is not None:
        return Stored(video.results / "frames")
    if video.entry is None:
        raise ValueError(f"{video.name} has neither results nor a source")
    from everypoint.video.reader import Reader

    return Reader(video.entry, video.frames)


def open_originals(video: Video, meta: VideoMeta) -> Frames | None:
    """The frames of ``meta`` at the video's own size; None if its source is not there, or is another video by now."""
    from everypoint.video.originals import unshrunk
    from everypoint.video.reader import Reader

    if video.entry is None:
        return None
    try:
        reader = Reader(video.entry, unshrunk(meta), megabytes=200)
    except InputError:
        return None
    if (len(reader), reader.meta.size) != (meta.frames, meta.original_size):
        reader.close()
        return None
    return reader


class _AsArray:
    """Frames with what trackers use of an array uint8 [T, H, W, 3]."""

    def __init__(self, frames: Frames) -> None:
        self._frames, self.shape = frames, (len(frames), *frames.meta.size, 3)

    def __len__(self) -> int:
        return len(self._frames)

    def __getitem__(self, t: int | slice | Sequence[int]) -> np.ndarray:
        if isinstance(t, (int, np.integer, slice)):
            return self._frames[t]
        return np.stack([self._frames[int(number)] for number in t])


def as_array(frames: Frames) -> np.ndarray:
    """Frames as trackers take them. They are read when they are needed."""
    return cast(np.ndarray, _AsArray(frames))
