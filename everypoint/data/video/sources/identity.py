"""Identifies a range or a container's member by its own bytes, so that the rest of its file may change."""

import hashlib
from collections.abc import Sequence
from dataclasses import replace
from pathlib import Path
from typing import Any, NamedTuple

import numpy as np

from everypoint.base.artifacts.folder import fingerprint_of, sha256_of
from everypoint.base.artifacts.read_errors import is_transient, retried
from everypoint.config.cost import Size
from everypoint.config.sections import FramesOptions
from everypoint.data.video.cache import cached_per_file, recall, remember, stamp_of
from everypoint.data.video.decoding.colours import BT709
from everypoint.data.video.decoding.containers import JOINABLE
from everypoint.data.video.decoding.ffmpeg import Stream
from everypoint.data.video.decoding.packets import FrameIndex, range_index
from everypoint.data.video.decoding.ranges import cached_index, cached_stream, check_listing, in_frames, size_of
from everypoint.data.video.decoding.seek import decode_from
from everypoint.data.video.decoding.stills import is_stills, open_stills
from everypoint.data.video.memory import GrowingFrames
from everypoint.data.video.sizes import chosen_frames, working_size
from everypoint.data.video.sources.archives.webdataset import span_of
from everypoint.data.video.sources.content import content_of
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.listing import UNLISTED, Listing
from everypoint.data.video.sources.source_files import companions_of
from everypoint.errors import InputError

READ_BYTES = 1 << 20
CACHE = "parts.json"
USUAL_HEADER = {"upright": (), "colours": BT709, "pixel_aspect": 1.0, "fields": "", "capture_fps": None}


class RangeHash(NamedTuple):
    """The ``source_hash`` of a range of a video file. Its times find the range again without an index of the file."""

    digest: str  # of the packets that decoding it needs
    first: int  # the times of its first and last frame, in microseconds
    last: int

    def __str__(self) -> str:
        return f"{self.digest}:{self.first}:{self.last}"

    @classmethod
    def parse(cls, source_hash: str) -> RangeHash | None:
        """The reverse of ``str``; None for the hash of a whole source."""
        digest, *times = source_hash.split(":")
        return cls(digest, *map(int, times)) if times else None

    @classmethod
    def of(cls, stream: Stream, index: FrameIndex, frames: range) -> RangeHash:
        """The hash of some frames of an index."""
        first, last = index.stamps[frames[0]], index.stamps[frames[-1]]
        packets = index.checksums_for(frames[0], frames[-1])
        return cls(fingerprint_of([stream.size, stream.rotated, round(last - first, -3), packets]), first, last)


def video_hash(entry: Entry, options: FramesOptions) -> str:
    """The ``source_hash`` of a video file: that of its listed range if it can be indexed, else that of all bytes."""
    return str(_range_hash(entry, options) or _whole_hash(entry.path, entry.key))


def _range_hash(entry: Entry, options: FramesOptions) -> RangeHash | None:
    index = cached_index(entry.path, entry.key) if entry.listing.is_range else None
    if index is None or not (frames := chosen_frames(len(index.stamps), options)):
        return None
    return RangeHash.of(cached_stream(entry.path, entry.key), index, frames)


@cached_per_file(4096)
def _whole_hash(path: Path, member: str) -> str:
    if not member:
        return sha256_of(path)
    digest, span = hashlib.sha256(), span_of(path, member)
    with open(path, "rb") as file:
        file.seek(span.start)
        for position in span[::READ_BYTES]:
            digest.update(file.read(min(READ_BYTES, span.stop - position)))
    return digest.hexdigest()


def as_hashed(entry: Entry, source_hash: str) -> Entry:
    """The entry whose frames get the same kind of ``source_hash``: that of a range, or that of the whole file."""
    return replace(entry, listing=Listing(start=0) if RangeHash.parse(source_hash) else UNLISTED)


def read_hashed_range(entry: Entry, source_hash: str, options: FramesOptions) -> np.ndarray | None:
    """Decode a range again from its own packets, without an index of its whole file.

    Returns None if the hash is not that of a range, or if the same packets are not found at its times.
    """
    if (known := RangeHash.parse(source_hash)) is None or options.max_frames is None:
        return None
    stream = cached_stream(entry.path, entry.key)
    if stream.container in JOINABLE or stream.called_interlaced:  # which need the whole index to seek
        return None
    index = range_index(stream, (known.first / 1e6, known.last / 1e6))
    if index is None or known.first not in index.stamps:
        return None
    numbers = range(index.stamps.index(known.first), len(index.stamps), options.stride)[: options.max_frames]
    if RangeHash.of(stream, index, numbers) != known:
        return None
    if options.start > numbers.start:
        # Frame 0 of an index is reached without a seek. A dummy takes that number, so that the decoder does seek.
        index = FrameIndex([index.stamps[0] - 1000, *index.stamps], [key + 1 for key in index.keys], index.reordered)
        numbers = range(numbers.start + 1, numbers.stop + 1, numbers.step)
    held = GrowingFrames(entry.name)
    reader, frames = decode_from(stream, index, numbers, working_size(*stream.size, options))
    for frame in frames:
        held.add(frame)
    return held.frames() if reader.stamps == [index.stamps[number] for number in numbers] else None


@retried
def part_content(entry: Entry, options: FramesOptions) -> str | None:
    """16 hex digits for the content of a range or a member; None for a clip that is a whole file or folder.

    Nothing is decoded. A clip that cannot be read counts by its error, which its job reports.
    """
    if not entry.is_part:
        return None
    try:
        check_listing(entry)
        options = in_frames(entry, options)
        if is_stills(entry):
            content, described = open_stills(entry, options).source_hash(), _stack_header(entry)
        else:
            content, described = video_hash(entry, options), _video_header(entry)
        return (fingerprint_of([content, described]) if described else content)[:16]
    except InputError as error:
        if is_transient(error):
            raise
        return fingerprint_of(str(error))[:16]


def _video_header(entry: Entry) -> dict[str, Any]:
    """The fields of a range's header that decide its pixels and times, except those that have their usual values."""
    if not entry.listing.is_range:  # the hash covers all its bytes
        return {}
    stream = cached_stream(entry.path, entry.key)
    return {name: getattr(stream, name) for name, usual in USUAL_HEADER.items() if getattr(stream, name) != usual}


def _stack_header(entry: Entry) -> dict[str, Any]:
    """The digest of a stack's companion files; empty without any."""
    return {"companions": content_of(companions)} if (companions := companions_of(entry)) else {}


class Part(NamedTuple):
    """What a plan needs to know of a range or a member: its :func:`part_content`, and the size of its source."""

    content: str
    size: Size | None


def describe_parts(clips: Sequence[tuple[Entry, FramesOptions]], cache_folder: Path | None) -> dict[str, Part]:
    """Describe clips by name. Every job plans again, so the answers are remembered until their files change."""
    known = (recall(cache_folder / CACHE, dict[str, Part]) if cache_folder else None) or {}
    by_key, by_name = {}, {}
    for entry, options in clips:
        path = entry.path.absolute()
        stamps = list(map(stamp_of, (path, *companions_of(entry))))
        key = fingerprint_of([ascii(path), stamps, entry.selector, options.depends()])[:32]
        part = None if entry.kind == "images" else known.get(key)  # a folder's stamp misses an edited image
        by_key[key] = by_name[entry.name] = part or Part(part_content(entry, options) or "", size_of(entry))
    if cache_folder and by_key != known:
        remember(cache_folder / CACHE, by_key, "the contents of ranges are")
    return by_name
