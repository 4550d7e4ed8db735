"""TAP-Vid-Kinetics from the official table and a folder of the user's clips.

The table has one row per point: youtube_id, start, end (seconds), then x, y, occluded for each frame (250 at 25 frames
per second). The clips cannot be redistributed, so users provide them as ``{id}_{start:06}_{end:06}.mp4``. The output is
a folder of videos with annotations beside them, for ``videos: OUTPUT``. Source of the format: the published table of
TAP-Vid (Doersch et al. 2022).
"""

from __future__ import annotations

import itertools
import logging
import os
import re
from dataclasses import dataclass, field
from pathlib import Path

import numpy as np

from everypoint.base.artifacts.atomic import save_npz
from everypoint.data.video.decoding.ffmpeg import probe
from everypoint.data.video.decoding.frame_stream import FrameStream
from everypoint.data.video.writing.encode import write_mp4
from everypoint.errors import EverypointError, InputError

log = logging.getLogger(__name__)

FPS = 25
MAX_FRAMES = 250
ID = re.compile(r"^[A-Za-z0-9_-]{1,32}$")


@dataclass
class KineticsClip:
    """One clip of the table: points float32 [N, T, 2], x and y as fractions of the frame; occluded bool [N, T]."""

    youtube_id: str
    start: int
    end: int
    points: np.ndarray
    occluded: np.ndarray

    @property
    def file(self) -> str:
        """The required name of the clip's file."""
        return f"{self.youtube_id}_{self.start:06}_{self.end:06}.mp4"

    @property
    def name(self) -> str:
        """Name of the video. An id may begin with a dash, but a video's name may not."""
        stem = self.file.removesuffix(".mp4")
        return stem if stem[0] != "-" else f"id{stem}"


@dataclass
class KineticsIndex:
    """The result for every clip of the table: videos written, missing clips, and clips that failed."""

    videos: list[Path] = field(default_factory=list)
    missing: list[str] = field(default_factory=list)
    failed: dict[str, str] = field(default_factory=dict)

    def summary(self) -> str:
        """One sentence with the counts. Report it with every result measured on these clips."""
        found, missing, failed = len(self.videos), len(self.missing), len(self.failed)
        total = found + missing + failed
        return f"Kinetics: {found} of {total} clips found, {missing} missing, {failed} unusable"


def build_kinetics(
    table: str | os.PathLike[str], clips: str | os.PathLike[str], output: str | os.PathLike[str]
) -> KineticsIndex:
    """Fill ``output`` with annotated videos: NAME.mp4 and NAME.annotations.npz for each available clip.

    Each clip is resampled to 25 frames per second and at most 250 frames. The annotations (points float32 [N, T, 2]
    normalised raster xy, occluded bool [N, T], with T frames) are those of the table minus half a pixel of the clip, as
    in the official files, so that results stay comparable. Finished clips are skipped when the command runs again. If a
    clip cannot be decoded, the others are still built.

    Args:
        table: the official csv (see :func:`everypoint.data.assets.datasets.kinetics_csv`).
        clips: folder of the user's files.
        output: folder to fill; the clips are not changed.

    Raises:
        InputError: the table or the folder cannot be read, or no clip can be used.
    """
    clips, output = Path(clips), Path(output)
    if not clips.is_dir():
        raise InputError(f"the folder of clips {clips} does not exist")
    if clips.resolve() == output.resolve():
        raise InputError("the output folder must not be the folder of clips", cure="name another folder")
    index = KineticsIndex()
    found = {path.name: path for depth in ("*/*/*", "*/*", "*") for path in sorted(clips.glob(f"{depth}.mp4"))}
    for clip in read_csv(table):
        source = found.get(clip.file, clips / clip.file)  # downloaders sort clips into [split/]label/
        if not source.is_file():
            index.missing.append(clip.file)
            continue
        try:
            index.videos.append(_build_clip(clip, source, output))
        except EverypointError as error:
            log.warning("%s", error)
            index.failed[clip.file] = str(error)
    if not index.videos:
        example = (index.missing or list(index.failed))[0]
        raise InputError(
            f"no clip of the table can be used from {clips}",
            f"{len(index.missing)} missing, {len(index.failed)} unusable",
            f"name the files like {example}",
        )
    return index


def read_csv(table: str | os.PathLike[str]) -> list[KineticsClip]:
    """The clips of the official table, in its order; raises :class:`InputError`, which names the invalid line."""
    rows: dict[tuple[str, int, int], list[np.ndarray]] = {}
    try:
        with open(table, encoding="utf-8", errors="replace") as file:
            for number, line in enumerate(file, 1):  # noqa: B007 - the message below has the number
                key, triples = _parse(line.strip().split(","))
                points = rows.setdefault(key, [])
                if points and len(triples) != len(points[0]):
                    raise ValueError(f"it has {len(triples)} frames, but its clip's first row has {len(points[0])}")
                points.append(triples)
    except OSError as error:
        raise InputError(f"the table {table} cannot be read", str(error)) from error
    except ValueError as error:
        raise InputError(f"{table}, line {number} is not a row of TAP-Vid-Kinetics", str(error)) from error
    if not rows:
        raise InputError(f"{table} has no rows")
    clips = {key: np.stack(points) for key, points in rows.items()}
    return [KineticsClip(*key, triples[..., :2], triples[..., 2] > 0.5) for key, triples in clips.items()]


def _parse(row: list[str]) -> tuple[tuple[str, int, int], np.ndarray]:
    """The (id, start, end) of a row and its triples float32 [T, 3]; raises ValueError for any other row."""
    if len(row) < 6 or len(row) % 3 or not ID.match(row[0]) or not (row[1] + row[2]).isdecimal():
        raise ValueError("expected id, start, end, then x, y, occluded for each frame")
    return (row[0], int(row[1]), int(row[2])), np.array(row[3:], np.float32).reshape(-1, 3)


def _build_clip(clip: KineticsClip, source: Path, output: Path) -> Path:
    """Write the video, then its annotations. If these exist, both files are complete."""
    video = output / f"{clip.name}.mp4"
    annotations = output / f"{clip.name}.annotations.npz"
    if video.is_file() and annotations.is_file():
        return video
    frames, height, width = _resample(source, video)
    if frames > clip.points.shape[1]:
        raise InputError(f"{source} has {frames} frames at {FPS} fps", f"the table has {clip.points.shape[1]}")
    points = clip.points[:, :frames] - np.array([0.5 / width, 0.5 / height], np.float32)
    save_npz(annotations, compressed=True, points=points.astype(np.float32), occluded=clip.occluded[:, :frames])
    return video


def _resample(source: Path, video: Path) -> tuple[int, int, int]:
    """Convert to 25 frames per second and at most 250 frames, with even sides; returns frames, height and width."""
    stream = probe(source)
    height, width = (max(2, side - side % 2) for side in stream.size)
    reader = FrameStream(stream, count=MAX_FRAMES, size=(height, width), fps=FPS)
    frames = iter(reader)
    if (first := next(frames, None)) is None:
        raise InputError(f"{source} cannot be decoded", reader.log.reason("it has no frames"))
    write_mp4(video, itertools.chain([first], frames), FPS, crf=12, effort="veryfast")
    return len(reader.stamps), height, width
