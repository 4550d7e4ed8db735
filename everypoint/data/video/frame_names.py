"""Which frame the name of a mask means, and what the result of a frame is called.

A frame of a folder has the name and the number of its image. Any other frame has its place in the source, from 0.
"""

import contextlib
import functools
import re
from collections.abc import Sequence
from pathlib import Path

from everypoint.data.video.decoding.ffmpeg import probe
from everypoint.data.video.decoding.joined import JoinedVideo
from everypoint.data.video.decoding.packets import frame_index
from everypoint.data.video.decoding.stills import is_stills
from everypoint.data.video.paths import places_of, shown
from everypoint.data.video.sizes import source_sizes
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.timing.photos import photos_in
from everypoint.errors import InputError

_NUMBER = re.compile(r"[0-9]{1,20}")
_CLEARLY_A_FRAME = re.compile(r"[0-9]+|(.*[^0-9])?0[0-9]{2,}([_.-]\D*)?|.*frame[ _-]?[0-9]+\D*", re.IGNORECASE)


class FrameNames:
    """The names of all frames of a source, also of those that are not in use. Frames count from 0.

    Args:
        entry: the source; None for an array.
        count: its frames, if it is an array.
    """

    def __init__(self, entry: Entry | None, count: int = 0) -> None:
        self._entry, self._count = entry, count
        self.has_source = entry is not None  # otherwise ``count`` may be only the last frame in use
        files = photos_in(entry.path, entry.clock).files if entry and entry.kind == "images" else []
        self._stems = [file.stem for file in files]
        self._by_stem = {stem: frame for frame, stem in enumerate(self._stems)}
        numbers = counters(self._stems)
        self._by_number = dict(zip(numbers, range(len(numbers)), strict=True)) if self._stems else None
        if self._by_number and len(self._by_number) < len(numbers):
            self._by_number = {}

    def __getitem__(self, frame: int) -> str:
        """The name of a frame, without a suffix."""
        return self._stems[frame] if self._stems else f"{frame:05d}"

    def of_files(
        self, files: Sequence[Path], ignored: re.Pattern[str] | None = None
    ) -> tuple[dict[int, Path], list[Path]]:
        """Files by the frame that each names, and those that name none. Raises :class:`InputError` for two of a frame.

        Files with other names than the frames' count in order if there is exactly one per frame, and their numbers have
        no gap. What ``ignored`` matches in a name, such as the number of an object, names no frame.
        """
        stems = [ignored.sub("", file.stem) if ignored else file.stem for file in files]
        frames = [self._frame(stem, number) for stem, number in zip(stems, counters(stems), strict=True)]
        steady = frames[1:] and all(frame is not None and frame - t == frames[0] for t, frame in enumerate(frames))
        other = None in frames or len(set(frames)) < len(frames) or (steady and frames[0])
        if other and len(files) == self.count and not self._has_gap(stems, frames):
            return dict(enumerate(files)), []
        found: dict[int, Path] = {}
        for frame, file in zip(frames, files, strict=True):
            if frame is not None and found.setdefault(frame, file) != file:
                both = f"{shown(found[frame].name)} and {shown(file.name)}"
                raise InputError(f"{both} name the same frame", cure="put all its objects into one image")
        return found, [file for frame, file in zip(frames, files, strict=True) if frame is None]

    def _has_gap(self, stems: list[str], frames: Sequence[int | None]) -> bool:
        """Whether the files are mostly named after frames but skip a number, so that pairing by order would shift."""
        skipping = places_of(stems)[0] not in (list(range(len(stems))), places_of(self._stems)[0])
        return skipping and 2 * frames.count(None) < len(frames)

    def names_one(self, file: Path) -> bool:
        """Whether a single file is named after a frame, like ``00004.png`` and unlike ``mask2.png``."""
        return self._frame(file.stem, None) is not None or bool(_CLEARLY_A_FRAME.fullmatch(file.stem))

    def stem_in(self, stem: str) -> str:
        """The name of an image of the video in a file's name, to which programs add words such as ``_cp_masks``.

        It is empty if there is none.
        """
        ends = [len(stem), *reversed([match.start() for match in re.finditer(r"[ _.-](?![0-9])", stem)])]
        return next((stem[:end] for end in ends if stem[:end] in self._by_stem), "")

    def _frame(self, stem: str, number: int | None) -> int | None:
        """The frame that a file's stem names, or else the one with its number; None if there is none."""
        if own := self.stem_in(stem):
            return self._by_stem[own]
        return number if self._by_number is None or number is None else self._by_number.get(number)

    @functools.cached_property
    def count(self) -> int:
        """The number of frames; 0 if it is unknown."""
        if self._stems or self._entry is None:
            return len(self._stems) or self._count
        with contextlib.suppress(InputError):
            if self._entry.further and not is_stills(self._entry):
                return len(JoinedVideo(self._entry).times)
            if not is_stills(self._entry) and (index := frame_index(probe(self._entry.path, self._entry.key))):
                return len(index.stamps)
        size = source_sizes([self._entry], None)[self._entry.name]
        return size.frames if size else 0


def counters(stems: Sequence[str]) -> list[int | None]:
    """Per name, the number that counts frames: the last, unless only an earlier one differs between the names."""
    numbers = [[int(number) for number in _NUMBER.findall(stem)] for stem in stems]
    columns = list(zip(*numbers, strict=True)) if len(set(map(len, numbers))) == 1 else []
    place = max((place for place, column in enumerate(columns) if len(set(column)) > 1), default=-1)
    return [own[place] if own else None for own in numbers]
