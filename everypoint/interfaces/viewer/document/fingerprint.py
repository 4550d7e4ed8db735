"""Recognise a video by samples of its content, whatever its name is. That takes no longer for a large file."""

import contextlib
import hashlib
import os
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from everypoint.data.video.paths import bytes_of, image_files
from everypoint.data.video.sources.discover import Entry
from everypoint.errors import InputError

SAMPLE_BYTES = 1 << 16
MAX_SAMPLES = 32  # per file
MAX_FILES = 8


class Sample(NamedTuple):
    """The digest of evenly spaced parts of one file."""

    number: int  # of the file among those of the video
    size: int  # in bytes; a recording may have grown since
    digest: str


def files_of(entry: Entry) -> list[Path]:
    """The files that have a video's frames; empty if they cannot be listed."""
    with contextlib.suppress(InputError, OSError):
        return image_files(entry.path) if entry.kind == "images" else list(entry.files)
    return []


def samples_of(files: Sequence[Path]) -> list[Sample]:
    """The samples of some evenly spaced files of a video; empty if one is unreadable."""
    numbers = sorted({k * (len(files) - 1) // (MAX_FILES - 1) for k in range(MAX_FILES)}) if files else []
    with contextlib.suppress(InputError, OSError):
        sizes = {number: os.path.getsize(files[number]) for number in numbers}
        return [Sample(number, size, _digest(files[number], size)) for number, size in sizes.items()]
    return []


def has_content(files: Sequence[Path], samples: Sequence[Sample]) -> bool:
    """Whether these files are those of the samples, or have only grown since."""
    with contextlib.suppress(InputError, OSError, IndexError):
        return bool(samples) and all(_digest(files[number], size) == digest for number, size, digest in samples)
    return False


def _digest(path: Path, size: int) -> str:
    """A digest of samples of a file's first ``size`` bytes, which include both ends."""
    count, digest = min(size, SAMPLE_BYTES), hashlib.sha256()
    for start in sorted({k * (size - count) // (MAX_SAMPLES - 1) for k in range(MAX_SAMPLES)}):
        digest.update(bytes_of(path, count, start))
    return digest.hexdigest()[:24]
