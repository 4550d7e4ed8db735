"""Tracks on disk: ``tracks.npz`` and ``tracks.csv``, in raster coordinates of the original frames."""

from __future__ import annotations

import csv
import dataclasses
import io
import json
import os
from collections.abc import Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any, BinaryIO, Self

import numpy as np

from everypoint import __version__
from everypoint.base.artifacts import atomic, recordings
from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.base.artifacts.points import Role
from everypoint.base.artifacts.times import STATED, capture_times, stated_times, time_base
from everypoint.base.numerics.bounds import VideoBounds
from everypoint.base.numerics.conversion import to_numpy
from everypoint.errors import ArtifactError, InputError, nearest, shown

if TYPE_CHECKING:
    from everypoint.base.artifacts.video import VideoMeta
    from everypoint.config.trackers import Preset

SCHEMA_VERSION = 2  # 1 has no error
DOUBTFUL = 0.7  # confidence below which pictures show that a visible point may be wrong
ROWS_AT_ONCE = 2**18  # of the table: 50 MB
_COMMA, _ZERO = (np.frombuffer(sign, np.uint8) for sign in (b",", b"0"))


@dataclass(frozen=True)
class Tracks:
    """Tracks as the library passes them around. :class:`everypoint.Tracks` extends it and explains its arrays."""

    xy: np.ndarray
    visible: np.ndarray
    confidence: np.ndarray
    queries: np.ndarray
    query_ids: np.ndarray
    frame_size: tuple[int, int]
    fps: float
    meta: dict[str, Any] = field(default_factory=dict)
    error: np.ndarray = field(default_factory=lambda: np.empty(0, np.float32), kw_only=True)
    frames: np.ndarray | None = None
    final: np.ndarray | None = None
    depth: np.ndarray | None = field(default=None, kw_only=True)
    objects: np.ndarray | None = field(default=None, kw_only=True)
    xyz: np.ndarray | None = field(default=None, kw_only=True)
    at_rest: np.ndarray | None = field(default=None, kw_only=True)

    def __post_init__(self) -> None:
        frames, points = self.visible.shape
        if self.error.shape != self.visible.shape:  # not given, or left over where the other arrays were replaced
            object.__setattr__(self, "error", np.full((frames, points), np.nan, np.float32))
        optional = {"depth": (frames, points), "xyz": (frames, points, 3), "objects": (points,), "at_rest": (points,)}
        for name, shape in optional.items():
            if np.shape(getattr(self, name)) != shape:  # also left over
                object.__setattr__(self, name, None)
        expected = {"xy": (frames, points, 2), "confidence": (frames, points), "queries": (points, 3)}
        for name, shape in expected.items():
            if getattr(self, name).shape != shape:
                raise ValueError(f"{name} has shape {getattr(self, name).shape}, expected {shape}")
        if len(self.query_ids) != points:
            raise ValueError(f"{len(self.query_ids)} query ids for {points} queries")

    def __repr__(self) -> str:
        (frames, points), (height, width) = self.visible.shape, self.frame_size
        seen = self.visible.sum() / max(1, self.visible.size)
        return f"Tracks(points={points}, frames={frames}, size={width}x{height}, fps={self.fps:g}, visible={seen:.0%})"

    @property
    def source_frames(self) -> np.ndarray:
        """The numbers of the T frames in the source video, int64 [T], from 0."""
        return source_frames(self.meta, len(self.xy))

    @property
    def times(self) -> list[float]:
        """Seconds from the capture of the first tracked frame to that of each; NaN if the source contradicts itself."""
        return list(map(float, capture_times(self.meta, self.fps, len(self.xy))))

    @property
    def time_base(self) -> str:
        """Where ``times`` come from: ``video``, ``assumed 25 frames per second``, or ``withheld``."""
        return time_base(self.meta, self.fps)

    @property
    def start_time(self) -> float:
        """Seconds of the first tracked frame in the source video."""
        start, stride = int(self.meta.get("start", 0)), int(self.meta.get("stride", 1))
        return float(self.meta.get("start_time", start / (self.fps * stride)))

    @property
    def seen(self) -> np.ndarray:
        """Where a track is visible and its position is finite, bool [T, N]."""
        return self.visible & np.isfinite(self.xy).all(axis=-1)

    def select(self, columns: np.ndarray) -> Self:
        """The tracks of some queries, int [M], in this order."""
        columns = to_numpy(columns) if hasattr(columns, "detach") else columns  # numpy takes tensor([3]) for 3
        return dataclasses.replace(
            self,
            xy=self.xy[:, columns],
            visible=self.visible[:, columns],
            confidence=self.confidence[:, columns],
            error=self.error[:, columns],
            depth=None if self.depth is None else self.depth[:, columns],
            objects=None if self.objects is None else self.objects[columns],
            xyz=None if self.xyz is None else self.xyz[:, columns],
            at_rest=None if self.at_rest is None else self.at_rest[columns],
            queries=self.queries[columns],
            query_ids=np.asarray(self.query_ids)[columns],
        )

    def between(self, first: int, last: int) -> Self:
        """The same tracks in the frames ``first`` to ``last``, which are then counted from 0.

        ``source_frames`` and the times in the source stay. A query in another frame is replaced by the track's nearest
        visible position. Raises :class:`InputError` for frames that the tracks do not have.

        >>> everypoint.track("clip.mp4", [(0, 30, 20)]).between(2, 4).source_frames.tolist()
        [2, 3, 4]
        """
        if "horizon" in self.meta:
            raise InputError("tracks with a horizon have no common frames", cure="call unrolled() first")
        first, last = map(bounds_of(self).frame, (first, last))
        if first > last:
            raise InputError(f"there are no frames from {first} to {last}", cure="pass the earlier frame first")
        names = ("xy", "visible", "confidence", "error", "frames", "final", "depth", "xyz")
        arrays = {name: of[first : last + 1] for name in names if (of := getattr(self, name)) is not None}

        distance = np.abs(np.arange(first, last + 1)[:, None] - self.queries[:, 0])
        t = (distance + len(self.xy) * ~arrays["visible"]).argmin(0)
        queries = np.column_stack([t, arrays["xy"][t, np.arange(len(t))]]).astype(np.float32)

        # The hash of a folder of images or of a listed range covers only the frames in use, so it no longer fits.
        meta = self.meta | {"start": int(self.source_frames[first]), "source_hash": ""}
        meta["cuts"] = [cut - first for cut in meta.get("cuts", ()) if first < cut <= last]
        if times := meta.get("times"):
            meta["times"] = [time - times[first] for time in times[first : last + 1]]
        if times or "start_time" in meta:
            meta["start_time"] = self.start_time + (times[first] if times else first / self.fps)
        return dataclasses.replace(self, **arrays, queries=queries, meta=meta)

    @property
    def roles(self) -> dict[str, Role]:
        """The group, lines and colour of the tracks that have any, by id."""
        known = self.meta.get("roles", {})
        found = ((name, known[name]) for name in map(str, self.query_ids) if name in known)
        return {name: Role(group, tuple(lines), colour) for name, (group, lines, colour) in found}

    @property
    def lines(self) -> np.ndarray:
        """The two tracks that each line joins, int [L, 2]."""
        column = {str(name): n for n, name in enumerate(self.query_ids)}
        ends = [(column[name], column[end]) for name, role in self.roles.items() for end in role.lines if end in column]
        return np.array(ends, int).reshape(-1, 2)

    @property
    def body_parts(self) -> list[tuple[str, str]]:
        """The group of each track and its name there: ``mouse/nose`` of the group ``mouse`` is its ``nose``."""
        roles = self.roles
        groups = [(roles.get(name, Role()).group, name) for name in map(str, self.query_ids)]
        return [(group, name.removeprefix(f"{group}/") if group else name) for group, name in groups]

    def with_roles(self, roles: Mapping[str, Role]) -> Self:
        """The same tracks, of which those with these ids have other roles."""
        plain = {name: [of.group, list(of.lines), of.colour] for name, of in {**self.roles, **roles}.items() if any(of)}
        rest = {key: value for key, value in self.meta.items() if key != "roles"}
        return dataclasses.replace(self, meta=rest | ({"roles": plain} if plain else {}))

    def group(self, name: str) -> Self:
        """The tracks of one group; raises :class:`InputError` if there is none of this name."""
        groups = [group for group, _ in self.body_parts]
        if name not in groups:
            raise InputError(f"there is no group {name!r}", cure=nearest(name, sorted(set(groups) - {""})))
        return self.select(np.flatnonzero(np.array(groups) == name))

    def save(self, path: str | os.PathLike[str]) -> None:
        """Write ``tracks.npz``."""
        save_tracks(path, self)


def bounds_of(tracks: Tracks) -> VideoBounds:
    """The bounds of the clip that tracks belong to. Those with a horizon have fewer rows than it has frames."""
    return VideoBounds.of_result(tracks.meta, tracks.meta.get("clip_frames", len(tracks.xy)), tracks.frame_size)


def source_frames(meta: dict[str, Any], frames: int) -> np.ndarray:
    """The numbers of tracked frames in the source video, int64 [frames], from 0.

    Without ``start`` and ``stride`` in ``meta``, the tracks are assumed to cover every frame.
    """
    return int(meta.get("start", 0)) + int(meta.get("stride", 1)) * np.arange(frames)


def describe(meta: VideoMeta, name: str, preset: Preset, seed: int) -> dict[str, Any]:
    """What a file of tracks records about its origin. No time and no path, so that equal runs give equal bytes."""
    return {
        "everypoint": __version__,
        "preset": name,
        "options": fingerprint_of([preset.depends(), seed])[:16],
        "seed": seed,
        "coordinate_system": "raster pixels of the original frame: x in [0, W], the first pixel's centre at 0.5",
        **meta.for_tracks,
        **({"visibility": preset.visibility_note} if preset.visibility_note else {}),
    }


def save_tracks(path: str | os.PathLike[str], tracks: Tracks) -> None:
    """Write ``tracks.npz``. Equal tracks give equal bytes."""
    atomic.save_npz(path, **stored_arrays(tracks))


def stored_arrays(tracks: Tracks) -> dict[str, Any]:
    """The arrays of ``tracks.npz``, by name."""
    return dict(
        tracks=tracks.xy.astype(np.float32),
        visibility=tracks.visible.astype(bool),
        confidence=tracks.confidence.astype(np.float32),
        error=tracks.error.astype(np.float32),
        queries=tracks.queries.astype(np.float32),
        query_ids=np.asarray(tracks.query_ids, dtype=np.str_),
        frame_size=np.array(tracks.frame_size, np.int64),
        fps=np.float64(tracks.fps),
        schema_version=np.int64(SCHEMA_VERSION),
        meta=np.array(json.dumps(tracks.meta, sort_keys=True)),
        **({} if tracks.depth is None else {"depth": tracks.depth.astype(np.float32)}),
        **{name: values for name in ("objects", "xyz", "at_rest") if (values := getattr(tracks, name)) is not None},
    )


def load_tracks(path: str | os.PathLike[str]) -> Tracks:
    """Read ``tracks.npz`` or a live recording; raises :class:`ArtifactError` if missing, damaged or of another kind."""
    parts = recordings.part_files(path) if isinstance(path, (str, os.PathLike)) else []  # shards pass a buffer
    try:
        data = recordings.join_parts(list(map(_read_arrays, parts)), Path(path)) if parts else _read_arrays(path)
        if "skipped_frames" in data["meta"]:
            recordings.fill_skipped(data)
        height, width = (int(value) for value in data["frame_size"])
        return Tracks(
            xy=data["tracks"],
            visible=data["visibility"],
            **{name: data[name] for name in ("confidence", "queries", "query_ids")},
            error=data.get("error", np.empty(0)),
            **{name: data.get(name) for name in ("depth", "objects", "xyz", "at_rest")},
            frame_size=(height, width),
            fps=float(data["fps"]),
            meta=data["meta"],
        )
    except (KeyError, ValueError) as error:
        raise ArtifactError(f"{path} is not a tracks file", str(error), "run the workflow again") from error


def _read_arrays(path: str | os.PathLike[str]) -> dict[str, Any]:
    data = atomic.load_npz(path)
    return {**data, "meta": json.loads(str(data["meta"]))}


def save_tracks_csv(path: str | os.PathLike[str], tracks: Tracks) -> None:
    """Write one row per query and frame, with raster coordinates in pixels of the original frames."""
    frames, points = tracks.visible.shape
    seconds = stated_times(tracks.meta, tracks.fps, frames)
    times = _texts([f"{t},{time:.4f},".replace("nan", "") for t, time in enumerate(seconds)])
    source_header, sources = _source_columns(tracks)
    at_once = max(1, ROWS_AT_ONCE // max(1, frames))

    def write(file: BinaryIO) -> None:
        file.write(b"id,t,time_s,x,y,visible,confidence" + b",object" * (tracks.objects is not None) + source_header)
        for part in (slice(start, start + at_once) for start in range(0, points, at_once)):
            labels = _texts([csv_cell(name) + "," for name in tracks.query_ids[part]])
            values = [tracks.xy[:, part, 0], tracks.xy[:, part, 1], tracks.visible[:, part], tracks.confidence[:, part]]
            x, y, seen, sure = (np.ascontiguousarray(value.T) for value in values)  # [n, T], query after query
            columns = [labels[:, None], times, _decimals(x), _COMMA, _decimals(y), _COMMA, seen[..., None] + _ZERO]
            named = [] if tracks.objects is None else [_texts(["," + csv_cell(of) for of in tracks.objects[part]])]
            columns += [_COMMA, _decimals(sure), *(names[:, None] for names in named), sources]
            rows = np.concatenate([np.broadcast_to(column, (*x.shape, column.shape[-1])) for column in columns], -1)
            file.write(rows[rows != 0].data)

    atomic.write_with(path, write)


def _source_columns(tracks: Tracks) -> tuple[bytes, np.ndarray]:
    """The end of the header and of each frame's rows, as in :func:`_texts`: where the frame is in the source."""
    header, numbers = b",source_frame,source_time_s", tracks.source_frames
    played = tracks.meta.get("times") or np.arange(len(numbers)) / tracks.fps
    ends = [f",{frame},{tracks.start_time + time:.4f}" for frame, time in zip(numbers, played, strict=True)]
    if tracks.meta.get("assumed_rate"):
        ends = [f",{frame}," for frame in numbers]
    if starts := tracks.meta.get("file_starts"):
        header, names = header + b",source_file,file_frame", [csv_cell(shown(name)) for name in tracks.meta["files"]]
        places = zip(ends, numbers, np.searchsorted(starts, numbers, side="right") - 1, strict=True)
        ends = [f"{end},{names[file]},{frame - starts[file]}" for end, frame, file in places]
    if (base := tracks.time_base) != STATED:
        header, ends = header + b",time_base", [f"{end},{base}" for end in ends]
    return header + b"\n", _texts([f"{end}\n" for end in ends])


def _texts(texts: list[str]) -> np.ndarray:
    """Texts as UTF-8 bytes uint8 [N, longest], filled up with zeros, which are not written."""
    encoded = np.array([text.encode() for text in texts])
    return encoded.view(np.uint8).reshape(len(texts), encoded.itemsize)


def _decimals(values: np.ndarray) -> np.ndarray:
    """Numbers float32 [...] with three decimals, rounded exactly as Python does, as in :func:`_texts`."""
    known = np.isfinite(values)
    thousandths = np.rint(np.abs(np.where(known, values, 0), dtype=np.float64) * 1000)  # exact: 24 + 10 bits
    rest, signs = thousandths.astype(np.int32 if thousandths.max(initial=0) < 2**31 else np.int64), []
    while len(signs) < 4 or rest.any():  # from the last digit on; "0.000" has four
        shown = (rest > 0) | (len(signs) < 4)
        rest, digit = np.divmod(rest, 10)
        signs.append((digit.astype(np.uint8) + _ZERO) * shown)
    signs.insert(3, np.full(values.shape, ord("."), np.uint8))
    signs.append(np.signbit(values) * np.uint8(ord("-")))
    text = np.stack(signs[::-1], axis=-1)
    text[~known] = np.frombuffer(b"nan".ljust(len(signs), b"\0"), np.uint8)
    return text


def csv_cell(text: object) -> str:
    """A text as one cell of a CSV file, quoted where needed. Spreadsheets do not run it as a formula."""
    line = io.StringIO()
    csv.writer(line, lineterminator="").writerow([spreadsheet_safe(str(text)), ""])
    return line.getvalue()[:-1]


def spreadsheet_safe(text: str) -> str:
    """Text for a cell, with an apostrophe in front if a spreadsheet would run it as a formula.

    Carriage returns and NUL become spaces, because the csv module does not quote them and they would end the row.
    """
    formula = text.lstrip(" ")[:1] in ("=", "+", "-", "@", "\t", "\r", "\n")
    return ("'" if formula else "") + text.replace("\r", " ").replace("\0", " ")
