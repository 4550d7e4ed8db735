"""The frames of one video: ``frames.npy`` (memory-mapped) and ``video.json``.

Of a long video only ``video.json`` is written. Release 0.8 could add a ``frames.npy`` to it, with ``frames.json``.
"""

from __future__ import annotations

import dataclasses
import os
from collections.abc import Callable
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

import numpy as np

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import sha256_of
from everypoint.base.artifacts.read_errors import is_transient
from everypoint.base.numerics.bounds import VideoBounds
from everypoint.errors import ArtifactError, some

SAME_TIME = 0.002  # s; some containers count in milliseconds

EXTRACTED = "frames.json"  # describes a frames.npy that was written apart from video.json
_HASH = "frames_sha256"
_OPTIONAL = {
    "clock": "auto",
    "timed_by": "",
    "files": [],
    "file_starts": [],
    "title": "",
    "interruptions": [],
    "crop": [],
    "signature": [],
}
_SELECTION = {"channel": None, "plane": None}
_OF_CAPTURE = {"slowdown": 1.0, "repeats": [], "converted_rate": False, "time_conflict": ""}  # see .times


@dataclass(frozen=True)
class VideoMeta:
    """What we know about a video and its extracted frames.

    Frame t of ``frames.npy`` is frame ``start + t * stride`` of the source. ``height`` and ``width`` are the working
    size, ``original_height`` and ``original_width`` the size after rotation and before any resize. ``cuts`` are the
    first frames of new shots, as indices into ``frames.npy``.

    The six fields after ``warnings`` are the calibration, in pixels of the original size. Descriptions of earlier
    releases lack it, see :func:`everypoint.data.video.calibration.completed`.
    """

    name: str
    source: str
    source_hash: str
    fps: float
    frames: int
    height: int
    width: int
    original_height: int
    original_width: int
    start: int = 0
    stride: int = 1
    timestamps: list[float] = field(default_factory=list)  # seconds, one per frame; those of a video file as it plays
    cuts: list[int] = field(default_factory=list)
    warnings: list[str] = field(default_factory=list)
    assumed_rate: bool | None = None  # the source has no times, so ``fps`` is a guess; None: no calibration was read
    playback_fps: float | None = None  # of a stack of images whose ``fps`` is the rate at which it was recorded
    pixel_aspect: float = 1.0  # width of a pixel over its height, as shown
    pixel_size: list[float] | None = None  # its width and height in ``unit``, if the source has a scale
    unit: str = ""  # um, mm, cm, m, km, in or ft
    picture: list[float] | None = None  # left, top, right and bottom of what lies between black bars, if there are any
    clock: str = "auto"  # the option frames.clock
    timed_by: str = ""  # the clock that gave photos their times, or files their gaps; players ignore those times
    files: list[str] = field(default_factory=list)  # of a joined recording, relative to the folder of the first
    file_starts: list[int] = field(default_factory=list)  # the first frame of each, as far as the frames in use reach
    title: str = ""  # what people call the video, if its name cannot show that
    slowdown: float = 1.0  # seconds for which one second of slow motion or of a time-lapse plays
    repeats: list[int] = field(default_factory=list)  # frames of the source that show the picture before them again
    converted_rate: bool = False  # these were inserted to raise the rate, and replace no lost pictures
    time_conflict: str = ""  # why the times of capture are unknown, and which option decides
    interruptions: list[list[int]] = field(default_factory=list)  # first frame and end of each flash, darkness or cover
    crop: list[int] = field(default_factory=list)  # pixels that the container removes: top, bottom, left and right
    channel: int | None = None  # the option frames.channel
    plane: int | None = None  # the option frames.plane
    signature: list[str] = field(default_factory=list, repr=False, compare=False)  # see data.video.signature

    def as_json(self) -> dict[str, Any]:
        """Its fields, without the optional ones that are unset, so that the keys of stored results stay the same."""
        fields, unset = dataclasses.asdict(self), _OPTIONAL | _SELECTION | _OF_CAPTURE
        return {name: value for name, value in fields.items() if name not in unset or value != unset[name]}

    @property
    def as_key(self) -> dict[str, Any]:
        """The fields that a result may depend on."""
        ignored = "title", "signature", *_OF_CAPTURE
        return {name: value for name, value in self.as_json().items() if name not in ignored}

    @property
    def for_models(self) -> dict[str, Any]:
        """What a model's file records of its video."""
        return self.as_key | {"source": "", "warnings": []} | ({"signature": self.signature} if self.signature else {})

    @property
    def readable_name(self) -> str:
        """Its name, after the title or the file's name if that is in another script."""
        title = self.title or ("" if self.source.isascii() else self.source)
        return f"{title} ({self.name})" if title else self.name

    @property
    def size(self) -> tuple[int, int]:
        """Working size (H, W)."""
        return self.height, self.width

    @property
    def original_size(self) -> tuple[int, int]:
        """Size (H, W) of the source."""
        return self.original_height, self.original_width

    @property
    def bounds(self) -> VideoBounds:
        """Validates frame numbers and points of this video."""
        return VideoBounds(self.name, self.frames, self.original_size)

    @property
    def used_range(self) -> range:
        """The source's frame numbers of the frames in use."""
        return range(self.start, self.start + self.stride * self.frames, self.stride)

    @property
    def shrunk(self) -> bool:
        """Whether the source has details that the working size has lost; a few pixels more are none."""
        return max(self.original_height / self.height, self.original_width / self.width) > 1.1

    @property
    def uneven_times(self) -> list[float] | None:
        """Seconds from the first frame to each where they do not follow each other evenly; else None."""
        times = np.subtract(self.timestamps, self.timestamps[:1] or 0.0)
        even = np.arange(len(times)) * self.stride / self.fps
        uneven_before = self.start and self.timestamps and abs(self.timestamps[0] * self.fps - self.start) > 0.5
        return times.round(6).tolist() if uneven_before or np.abs(times - even).max(initial=0) > SAME_TIME else None

    @property
    def for_tracks(self) -> dict[str, Any]:
        """What a file of tracks records of its video."""
        times = self.uneven_times
        calibration = ("assumed_rate", "playback_fps", "pixel_size", "unit", "picture", "timed_by", "crop")
        return {
            "video": self.name,
            "source_hash": self.source_hash,
            "start": self.start,
            "stride": self.stride,
            "working_size": list(self.size),
            "cuts": list(self.cuts),
            **({"times": times, "start_time": self.timestamps[0]} if times else {}),
            **{name: value for name in calibration if (value := getattr(self, name))},
            **{name: value for name, unset in _OF_CAPTURE.items() if (value := getattr(self, name)) != unset},
            **({"clock": self.clock} if self.clock != "auto" else {}),
            **{name: value for name in _SELECTION if (value := getattr(self, name)) is not None},
            **({"files": self.files, "file_starts": self.file_starts} if self.files else {}),
            **({"pixel_aspect": self.pixel_aspect} if self.pixel_aspect != 1 else {}),
        }


def cut_notes(cuts: list[int]) -> list[str]:
    """The warning about cuts, if there are any."""
    return [f"shot cuts at frames {cuts}: points cannot be followed across them; see on_cut"] if cuts else []


def interruption_notes(interruptions: list[list[int]]) -> list[str]:
    """The warning about frames in which the view is absent, if there are any."""
    spans = some([f"{first} to {end - 1}" for first, end in interruptions], 5)
    return [f"the view is interrupted in frames {spans}; points are occluded there, and go on"] if interruptions else []


Read = Callable[[Callable[[np.ndarray], None]], VideoMeta]


def write_video(folder: str | os.PathLike[str], read: Read) -> VideoMeta:
    """Write frames one at a time, then ``video.json``, which contains their hash.

    ``read(keep)`` calls ``keep`` with each frame, uint8 [H, W, 3] RGB, and returns the description of all.
    """
    path = Path(folder) / "frames.npy"
    with atomic.growing_npy(path) as keep:
        meta = read(keep)
    atomic.write_json(Path(folder) / "video.json", meta.as_json() | {_HASH: sha256_of(path)})
    return meta


def write_meta(folder: str | os.PathLike[str], meta: VideoMeta) -> None:
    """Write ``video.json`` of a video whose frames are not stored with it."""
    atomic.write_json(Path(folder) / "video.json", meta.as_json())


def stored_with_meta(folder: str | os.PathLike[str]) -> bool:
    """Whether ``frames.npy`` was written with ``video.json``. Otherwise there is none, or perhaps an outdated one."""
    return bool(_load(folder)[1])


def frames_sha256(folder: Path) -> str:
    """The hash that was written with ``frames.npy``; empty if it is missing or unreadable."""
    try:
        return _load(folder)[1] or _load(folder, EXTRACTED)[1]
    except ArtifactError as error:
        if is_transient(error):
            raise
        return ""


def load_meta(folder: str | os.PathLike[str]) -> VideoMeta:
    """Read ``video.json``; raises :class:`ArtifactError` if it is missing or of another version."""
    return _load(folder)[0]


def _load(folder: str | os.PathLike[str], description: str = "video.json") -> tuple[VideoMeta, str]:
    path = Path(folder) / description
    fields = atomic.read_json(path)
    try:
        digest = fields.pop(_HASH, "")
        return VideoMeta(**fields), digest
    except (AttributeError, KeyError, TypeError) as error:
        raise ArtifactError(f"{path} is of another version", str(error), "delete it and run again") from error


def load_frames(folder: str | os.PathLike[str], *, verify: bool = True) -> np.ndarray:
    """Frames uint8 [T, H, W, 3] RGB, memory-mapped read-only.

    Raises :class:`ArtifactError` if the file is missing or does not match ``video.json`` in shape and hash. To
    ``verify`` the hash reads the whole file, about a second per 1.5 GB.
    """
    meta, digest = _load(folder)
    path = Path(folder) / "frames.npy"
    frames = atomic.load_npy(path, mmap=True)
    if not digest and path.with_name(EXTRACTED).exists():
        digest = _load(folder, EXTRACTED)[1]
    fits = frames.dtype == np.uint8 and frames.shape == (meta.frames, *meta.size, 3)
    if not fits or (verify and sha256_of(path) != digest):
        raise ArtifactError(f"{path} is damaged", "it does not match video.json", f"delete {folder} and run again")
    return frames


def digest_of(source_hash: str) -> str:
    """The part of a ``source_hash`` that identifies the content."""
    return source_hash.partition(":")[0]


def hashes_conflict(one: str, other: str) -> bool:
    """Whether two values of ``source_hash`` prove different sources. That of a range and that of a file do not."""
    return bool(one and other) and (":" in one) == (":" in other) and digest_of(one) != digest_of(other)
