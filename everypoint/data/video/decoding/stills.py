"""Videos stored picture by picture, so that any frame can be read by itself: images, pages of a TIFF, TAP-Vid."""

import functools
import hashlib
import os
import re
from abc import ABC, abstractmethod
from collections.abc import Sequence
from pathlib import Path

import numpy as np

from everypoint.base.artifacts.folder import fingerprint_of, sha256_of
from everypoint.config.sections import FramesOptions
from everypoint.data.video.cache import cached_per_file
from everypoint.data.video.decoding import tiff
from everypoint.data.video.decoding.images import SAMPLES, decode_image, decode_raw, levels_of, to_rgb8
from everypoint.data.video.decoding.pixels import size_text
from everypoint.data.video.paths import TIFF_SUFFIXES, bytes_of, depth_twins, shown, source_name
from everypoint.data.video.sizes import MAX_FRAMES, chosen_frames
from everypoint.data.video.sources.archives.reading import open_pictures
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.one_camera import is_one_camera
from everypoint.data.video.sources.series import suspected_series
from everypoint.data.video.sources.tapvid import load_item
from everypoint.data.video.timing.name_clocks import clock_in
from everypoint.data.video.timing.photos import photos_in
from everypoint.errors import InputError, some

MAX_PAUSE_STEPS = 10  # a longer pause between two photos suggests that their names are no times
STILL_FPS = 25.0  # of all videos stored like this
PICTURE_KINDS = ("hdf5", "parquet")  # of entries that a container stores like this
_file_hash = cached_per_file(256)(sha256_of)  # once for all ranges of a stack


class Stills(ABC):
    """The frames in use of such a video, which stores ``count`` pictures."""

    def __init__(self, entry: Entry, count: int, options: FramesOptions) -> None:
        self._entry, self._chosen = entry, chosen_frames(count, options)
        self.source = source_name(entry.kind, entry.path, entry.key)  # its name in results
        self.times = [number / STILL_FPS for number in self._chosen]  # seconds, one per frame
        self.notes: list[str] = []  # warnings
        self.files: dict[Path, int] = {}  # of a recording in several files, each with the number of its first frame

    def __len__(self) -> int:
        return len(self._chosen)

    @abstractmethod
    def __getitem__(self, index: int) -> np.ndarray:
        """Decode a frame, uint8 [H, W, 3] RGB."""

    @abstractmethod
    def source_hash(self) -> str:
        """Hex sha256 of all that the frames were made from."""


def is_stills(entry: Entry) -> bool:
    """Whether an entry is stored picture by picture."""
    return entry.kind not in ("video", "tar") or entry.path.suffix.lower() in TIFF_SUFFIXES


def check_selection(entry: Entry) -> None:
    """Raise :class:`InputError` if a channel or a plane is selected in a source that is no TIFF stack."""
    if entry.selection.indices and not (entry.kind == "video" and is_stills(entry)):
        why = "frames.channel and frames.plane apply only to TIFF stacks"
        raise InputError(f"{entry.name} cannot be read", why, "unset them, or set them for the stacks under per_video")


def open_stills(entry: Entry, options: FramesOptions) -> Stills:
    """The images, the pages of a TIFF, the TAP-Vid video or the container's pictures of an entry."""
    if entry.kind in PICTURE_KINDS:
        return _Contained(entry, options)
    if entry.kind == "tapvid":
        return _TapVid(entry, options)
    return _Images(entry, options) if entry.kind == "images" else _Pages(entry, options)


class _Decoded(Stills):
    """What images in files and on pages have in common: one size, and one range of 16-bit values for all."""

    _names: list[str]  # of each frame in messages
    _size: tuple[int, ...] | None = None
    _levels: tuple[float, float] | None = None

    def __getitem__(self, index: int) -> np.ndarray:
        if self._size is None:
            first = self._raw(0)
            if first.dtype != np.uint8:
                chosen = np.linspace(0, len(self) - 1, min(SAMPLES, len(self))).round().astype(int)
                samples = [first, *(self._raw(int(other)) for other in chosen[1:])]
                self._levels = levels_of([image for image in samples if image.dtype == first.dtype])
            self._size = first.shape[:2]
            if index == 0:
                return to_rgb8(first, self._levels)
        raw = self._raw(index)
        if raw.shape[:2] != self._size:
            raise InputError(
                f"the images of {self._entry.name} differ in size",
                f"{self._names[index]} has {size_text(raw.shape)} pixels, the earlier ones {size_text(self._size)}",
                "resize all images to the same size",
            )
        return to_rgb8(raw, self._levels or (levels_of([raw]) if raw.dtype == np.float32 else None))

    @abstractmethod
    def _raw(self, index: int) -> np.ndarray:
        """The image as it is stored (see :func:`everypoint.data.video.decoding.images.decode_raw`)."""


class _Images(_Decoded):
    def __init__(self, entry: Entry, options: FramesOptions) -> None:
        photos = photos_in(entry.path, entry.clock)
        files = photos.files
        super().__init__(entry, len(files), options)
        self._files = [files[number] for number in self._chosen]
        self._names = [shown(file.name) for file in self._files]
        self._hashes: dict[int, bytes] = {}  # of the files that have been read
        self.times = [photos.places[number] / STILL_FPS for number in self._chosen]
        self.notes += photos.notes
        if depth := depth_twins(entry.path if entry.path.is_dir() else entry.path.parent):
            self.notes.append(f"grey images beside its frames are taken for depth, not tracked: {shown(some(depth))}")
        stems = [file.stem for file in files]
        count = suspected_series(stems) if entry.clock == "auto" and not photos.timed_by else 0
        if count and not _have_seconds(stems) and not is_one_camera(files):
            why = f"their names may form {count} series, such as cameras or channels"
            cure = "put each series into a folder of its own; if they are one video, set frames.clock to none"
            raise InputError(f"the images of {entry.name} are ambiguous", why, cure)

    def _raw(self, index: int) -> np.ndarray:
        data, name = self._read(index), self._names[index]
        if tiff.is_stack(self._files[index]):
            why = "it is a TIFF with several pages, which is a video of its own"
            raise InputError(
                f"{name} is not a frame of {self._entry.name}", why, "put such files directly into the folder of videos"
            )
        return decode_raw(data, name, any_type=True)

    def _read(self, index: int) -> bytes:
        data = bytes_of(self._files[index])
        self._hashes[index] = hashlib.sha256(data).digest()
        return data

    def source_hash(self) -> str:
        digest = hashlib.sha256()
        for index, file in enumerate(self._files):
            if index not in self._hashes:
                self._read(index)
            digest.update(os.fsencode(file.name) + b"\0" + self._hashes[index])
        return digest.hexdigest()


def _have_seconds(stems: list[str]) -> bool:
    """Whether names are times such as ``17-04-50``. Names like ``01_0004`` must advance evenly for that."""
    clock = clock_in(stems, "names")
    if clock is None or clock.resolution > 1:
        return False
    steps = np.diff(np.sort(clock.seconds))
    may_be_camera = re.fullmatch(r"\D*\d{1,2}[_-]\d+\D*", stems[0])
    return not may_be_camera or bool(steps.max() <= MAX_PAUSE_STEPS * np.median(steps))


class _Pages(_Decoded):
    def __init__(self, entry: Entry, options: FramesOptions) -> None:
        notes = [note for path in entry.files for note in tiff.notes_of(path, entry.selection)]
        moments = tiff.moments_of(entry.files, entry.selection)
        super().__init__(entry, len(moments), options)
        self._pages = [moments[number][1:] for number in self._chosen]
        self._names = [f"page {number + 1} of {shown(moments[number][1].name)}" for number in self._chosen]
        self.times = [moments[number][0] / STILL_FPS for number in self._chosen]
        self.notes += dict.fromkeys(notes)
        if entry.further:
            for number, (_, path, _) in enumerate(moments):
                self.files.setdefault(path, number)
        self._stack = functools.lru_cache(2)(tiff.Stack)

    def _raw(self, index: int) -> np.ndarray:
        file, page = self._pages[index]
        return self._stack(file).read(page, self._names[index])

    def source_hash(self) -> str:
        whole, indices = files_hash(list(self.files) or [self._entry.path]), self._entry.selection.indices
        return fingerprint_of([whole, indices]) if indices else whole


def files_hash(paths: Sequence[Path]) -> str:
    """Hex sha256 of a file, or of the hashes of several."""
    hashes = list(map(_file_hash, paths))
    return hashes[0] if len(hashes) == 1 else hashlib.sha256("".join(hashes).encode()).hexdigest()


class _TapVid(Stills):
    def __init__(self, entry: Entry, options: FramesOptions) -> None:
        self._item = load_item(entry.path, entry.key)
        super().__init__(entry, len(self._item.video), options)

    def __getitem__(self, index: int) -> np.ndarray:
        number = self._chosen[index]
        frame = self._item.video[number]
        return frame if isinstance(frame, np.ndarray) else decode_image(frame, f"frame {number} of {self.source}")

    def source_hash(self) -> str:
        return self._item.source_hash()


class _Contained(Stills):
    def __init__(self, entry: Entry, options: FramesOptions) -> None:
        self._pictures = open_pictures(entry.kind, entry.path, entry.key)
        if len(chosen_frames(self._pictures.length, options)) > MAX_FRAMES:
            raise InputError(f"{entry.name} is too large", f"it has more than {MAX_FRAMES} frames", "set max_frames")
        super().__init__(entry, self._pictures.length, options)

    def __getitem__(self, index: int) -> np.ndarray:
        return self._pictures.decoded(self._chosen[index])

    def source_hash(self) -> str:
        digest = hashlib.sha256(os.fsencode(self._entry.key))  # which tells whether frames are flipped
        for number in self._chosen:
            digest.update(self._pictures.stored(number))
        return digest.hexdigest()
