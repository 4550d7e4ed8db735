"""The videos of a run: their names, shots, sizes, and the options that apply to each."""

from __future__ import annotations

import contextlib
import functools
import os
from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from pathlib import Path
from typing import TYPE_CHECKING, Any

from everypoint.base.artifacts import atomic
from everypoint.config.applications.measure import MeasureOptions
from everypoint.config.cost import Size
from everypoint.config.load import part
from everypoint.config.sections import FramesOptions, QueryOptions
from everypoint.config.user import Config, VideoOptions
from everypoint.data.video.datasets.registry import with_protocol_size
from everypoint.data.video.sizes import is_streamed, source_sizes, working
from everypoint.data.video.sources.content import content_of
from everypoint.data.video.sources.discover import Entry
from everypoint.data.video.sources.growth import snapshot_of
from everypoint.data.video.sources.names import SHOT
from everypoint.data.video.sources.source_files import whole_content
from everypoint.data.video.sources.tapvid import frames_content
from everypoint.errors import ArtifactError, InputError, nearest

if TYPE_CHECKING:
    from everypoint.data.video.sources.identity import Part

NO_OPTIONS = VideoOptions()
UNKNOWN = Size(100, 480, 854)  # of a video whose header tells nothing; its jobs report what is wrong with it


@dataclass(eq=False)
class Videos:
    """The entries that were found, and what the configuration changes for each.

    ``cache`` is a folder that remembers what headers and folders of images contained. ``digests`` are those that the
    user's files had when the driver first read them. ``listing_of`` finds the file with the shots of a video.
    """

    config: Config
    entries: Mapping[str, Entry]
    cache: Path | None = None
    digests: dict[str, str] = field(default_factory=dict, init=False)
    listing_of: Callable[[str], str | None] = field(default=lambda _: None, init=False)

    @functools.cached_property
    def results(self) -> str:
        """The folder of results, as Snakemake writes paths: it warns of ``./`` at their start."""
        folder = os.path.normpath(os.path.expanduser(self.config.results))
        return (os.path.abspath(folder) if folder == "." or folder.startswith("-") else folder).replace(os.sep, "/")

    # ------------------------------------------------------------------------------------------------- shots

    def is_split(self, video: str) -> bool:
        """Whether the shots of ``video`` become entries of their own."""
        return self.frames_of(video).on_cut == "split"

    def parent(self, name: str) -> tuple[str, int]:
        """The video that ``name`` comes from and its shot, counted from 1; 0 for a whole video."""
        if name in self.entries:
            return name, 0
        match = SHOT.match(name)
        if match is None or match["parent"] not in self.entries:
            raise InputError(f"there is no video {name!r}", cure=nearest(name, self.entries))
        return match["parent"], int(match["number"])

    def parts(self, video: str) -> list[str]:
        """The video, or its shots if it is split and they are known."""
        if not (self.is_split(video) and (listing := self.listing_of(video))):
            return [video]
        count = len(atomic.read_json(listing)["shots"])
        return [f"{video}-shot{number:02d}" for number in range(1, count + 1)]

    def all_parts(self) -> list[str]:
        """The :meth:`parts` of all videos."""
        return [part for video in self.entries for part in self.parts(video)]

    # ----------------------------------------------------------------------------------------------- options

    def frames_of(self, name: str) -> FramesOptions:
        """Frame options of a video or shot. A shot's own keys override those of its video."""
        return with_protocol_size(self._section("frames", name), self.entry(name))

    def queries_of(self, name: str) -> QueryOptions:
        """Query options of a video or shot."""
        return self._section("queries", name)

    def measure_of(self, name: str) -> MeasureOptions:
        """What is measured in a video or shot, by the configuration."""
        return self._section("measure", name)

    def methods_of(self, name: str) -> tuple[str, ...] | None:
        """The methods that track a video or shot; None: all."""
        own = (self.config.per_video.get(key, NO_OPTIONS).methods for key in (name, self.parent(name)[0]))
        return next(filter(None, own), None)

    def _section(self, section: str, name: str) -> Any:
        changes = self.config.changes_of(section, name, self.parent(name)[0])
        return part(self.config, section, changes, f"per_video.{name}")

    # ------------------------------------------------------------------------------------------------- files

    def entry(self, name: str) -> Entry:
        """The source of a video or shot."""
        return self.entries[self.parent(name)[0]]

    def content(self, *paths: Path) -> str:
        """A digest of files and folders, see :mod:`.sources.content`. Within one run it stays the same."""
        if (name := "\0".join(map(str, paths))) not in self.digests:
            self.digests[name] = content_of(paths, self.cache)
        return self.digests[name]

    def snapshot(self, *paths: Path) -> str:
        """The state of a recording that may still grow. Within one run it stays the same."""
        if (name := "\0".join(["", *map(str, paths)])) not in self.digests:
            self.digests[name] = snapshot_of(paths)
        return self.digests[name]

    def source_content(self, name: str) -> str:
        """A digest of a video's source. That of a range or of a container's member ignores the rest of its file."""
        entry = self.entry(name)
        if (own := f"\0source\0{entry.name}") not in self.digests:
            self.digests[own] = self._parts[entry.name].content if entry.is_part else whole_content(entry, self.cache)
        return self.digests[own]

    def pixel_content(self, name: str) -> str:
        """A digest of a video's frames alone, if its source also contains labels; else empty."""
        if (entry := self.entry(name)).kind != "tapvid":
            return ""
        if (own := f"\0\0{entry.name}") not in self.digests:
            self.digests[own] = frames_content(entry.path, entry.key, self.cache)
        return self.digests[own]

    @functools.cached_property
    def _parts(self) -> dict[str, Part]:
        from everypoint.data.video.sources.identity import describe_parts

        parts = [(entry, self.frames_of(name)) for name, entry in self.entries.items() if entry.is_part]
        return describe_parts(parts, self.cache)

    # ------------------------------------------------------------------------------------------------- sizes

    @functools.cached_property
    def _sizes(self) -> dict[str, Size | None]:
        contained = {name for name, entry in self.entries.items() if entry.is_member and entry.key}
        sizes = source_sizes((entry for name, entry in self.entries.items() if name not in contained), self.cache)
        return sizes | {name: self._parts[name].size for name in contained}

    def source_size(self, name: str) -> Size:
        """The size of a video's source as stored."""
        return self._sizes[self.parent(name)[0]] or UNKNOWN

    @functools.cached_property
    def streamed(self) -> frozenset[str]:
        """The videos that are so long that they are read in windows."""
        most = self.config.jobs.frames_mb
        files = (entry for entry in self.entries.values() if not entry.key)  # the viewer opens no container
        return frozenset(entry.name for entry in files if is_streamed(entry, self.size(entry.name), most))

    def is_streamed(self, name: str) -> bool:
        """Whether a video is among them, or a shot is part of one."""
        return self.parent(name)[0] in self.streamed

    @functools.cached_property
    def _working_sizes(self) -> dict[str, Size]:
        return {video: working(self.source_size(video), self._in_frames(video)) for video in self.entries}

    def _in_frames(self, video: str) -> FramesOptions:
        """The frame options of a video, with its times converted at the rate in its header."""
        options, entry = self.frames_of(video), self.entries[video]
        if options.start_time is not None or options.end_time is not None:
            from everypoint.data.video.decoding.ranges import cached_stream, in_frames

            with contextlib.suppress(InputError):  # its job reports that
                fps = cached_stream(entry.path, entry.key).fps if entry.kind in ("video", "tar") else None
                return in_frames(entry, options, fps)
        return options

    def size(self, name: str) -> Size:
        """The size of the used frames of a video or shot. It comes from the header, so it may err by some frames."""
        video, shot = self.parent(name)
        whole = self._working_sizes[video]
        if not shot:
            return Size(max(2, whole.frames), whole.height, whole.width)
        try:
            first, end = atomic.read_json(self.listing_of(video) or "")["shots"][shot - 1]
        except ArtifactError, OSError, KeyError, IndexError:  # not there yet, or damaged: then its own job reports it
            return whole
        return Size(max(2, end - first), whole.height, whole.width)
