"""The videos that the page can open: those of a folder of results, or video files that nothing was computed for."""

from __future__ import annotations

import logging
import os
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field, replace
from pathlib import Path
from typing import Any

from everypoint.config.sections import FramesOptions
from everypoint.data.video.paths import natural_key, shown
from everypoint.data.video.sources.beside import SLEAP, is_labels
from everypoint.data.video.sources.discover import Entry, discover, only_entry
from everypoint.data.video.sources.recorded import JOINED, SOURCES, RecordedSource, read_sources
from everypoint.data.video.sources.recording import joined_entry
from everypoint.errors import ConfigError, InputError
from everypoint.interfaces.viewer.stored_meta import has_results
from everypoint.pipeline.clip.runs import recorded_source, tracked_source

DEFAULT_PRESET = "quick"

log = logging.getLogger(__name__)


@dataclass(frozen=True)
class Video:
    """A video with its results, its source, or both."""

    name: str
    results: Path | None = None  # the folder with its frames and tracks
    entry: Entry | None = None  # None if the source has been moved or is part of a data set
    frames: FramesOptions = field(default_factory=FramesOptions)  # which are shown, if there are no results
    cache: tuple[Path, float] | None = None  # the folder in which flows are kept, and their bytes at most
    preset: str = DEFAULT_PRESET  # gives the final tracks of clicks, outside of a motion model's panel
    problem: str = ""  # why results have no source of their own. ``entry`` may then be another project's

    @property
    def own_entry(self) -> Entry | None:
        """The source beside which people's work is read and saved; None if there is no such place."""
        return None if self.problem else self.entry

    def to_json(self) -> dict[str, Any]:
        """The video as plain JSON values."""
        return vars(self) | {
            "results": self.results and str(self.results),
            "entry": self.entry and self.entry.to_json(),
            "frames": self.frames.model_dump(mode="json", exclude_unset=True),
            "cache": self.cache and (str(self.cache[0]), self.cache[1]),
        }

    @classmethod
    def from_json(cls, values: dict[str, Any]) -> Video:
        """The reverse of :meth:`to_json`."""
        results, entry, cache = values["results"], values["entry"], values["cache"]
        return cls(
            values["name"],
            results and Path(results),
            entry and Entry.from_json(entry),
            FramesOptions.model_validate(values["frames"]),
            cache and (Path(cache[0]), cache[1]),
            values["preset"],
            values["problem"],
        )


def find_videos(path: Path, frames: FramesOptions | None = None) -> list[Video]:
    """The videos of a folder of results, of one video's results, of a folder of videos, or a single video.

    ``frames`` says which frames of videos without results are shown.

    Raises :class:`InputError` if there are none, or if ``frames`` are chosen for results.
    """
    if not path.exists():
        raise InputError(f"{shown(path)} does not exist", cure="name a folder of results or a video")
    if is_labels(path):
        return [_labelled(path, frames or FramesOptions())]
    found = [Path(os.path.abspath(path))] if has_results(path) else results_in(path)
    if not found and (path / SOURCES).is_file():
        raise InputError(f"{shown(path)} has no finished video", cure="wait for the run, or start it again")
    if not found:
        return [_without_results(entry, frames) for entry in discover(path)]
    sources = read_sources(found[0].parent)
    videos = [_of_results(folder, sources) for folder in found]
    if frames:
        example = f", such as {shown(videos[0].entry.path)}" if videos[0].entry else ""
        cure = f"press I and O in the page to choose a range, or view the video itself{example}"
        what = "--start, --max-frames, --clock, --channel and --plane do not apply to results"
        raise InputError(what, "they have their run's frames", cure)
    return videos


def results_in(run: Path) -> list[Path]:
    """The folders of the videos in a folder of results, in the order of their names."""
    return sorted(filter(has_results, run.glob("*/")), key=lambda folder: natural_key(folder.name))


def with_new_results(videos: Sequence[Video], run: Path) -> list[Video]:
    """The videos, and then those that a run has finished since. One that had no results gets them in its place."""
    known, sources = {video.results for video in videos}, read_sources(run)
    folders = [folder for folder in results_in(run) if folder not in known]
    new = {folder.name: replace(_of_results(folder, sources), preset=videos[0].preset) for folder in folders}
    updated = [video if video.results else new.pop(video.name, video) for video in videos]
    return [*updated, *new.values()]


def found_again(video: Video) -> Video:
    """A video with the source that its results name now, and the files that lie beside that now."""
    if video.results is None:
        return video
    return replace(_of_results(video.results, read_sources(video.results.parent)), preset=video.preset)


def with_untracked(videos: Sequence[Video], folder: Path) -> list[Video]:
    """The videos of some results, and then those in a folder that these lack."""
    tracked = {os.path.realpath(file) for video in videos if video.entry for file in video.entry.files}
    others = (entry for entry in discover(folder, hints=False) if os.path.realpath(entry.path) not in tracked)
    return [*videos, *(_without_results(entry, None) for entry in others)]


def _of_results(folder: Path, sources: Mapping[str, RecordedSource]) -> Video:
    source, entry = recorded_source(folder.name, sources), tracked_source(folder, sources)
    if source and entry and source.original:
        problem = f"This copy of the project has no video. It is read from {shown(source.original)}."
        reading: dict[str, Any] = {"further": entry.further, "clock": entry.clock, "selection": entry.selection}
        frames_only = Entry(entry.name, entry.kind, entry.path, entry.key, **reading)
        return Video(folder.name, folder, frames_only, problem=problem)
    if entry:
        return Video(folder.name, folder, entry)
    if source is None:
        return Video(folder.name, folder, problem="These results do not name their video.")
    if os.path.isfile(source.readable) and JOINED not in source.path:
        return Video(folder.name, folder, problem=f"This clip is a part of {shown(source.readable)}.")
    return Video(folder.name, folder, problem=f"The video {shown(source.path.replace(JOINED, ' + '))} is missing.")


def joined_video(items: Sequence[str], frames: FramesOptions | None = None) -> Video:
    """The recording that consists of these files, folders or patterns."""
    return _without_results(joined_entry(items), frames)


def _without_results(entry: Entry, frames: FramesOptions | None) -> Video:
    frames = frames or FramesOptions()
    return Video(entry.name, entry=entry.with_options(frames), frames=frames)


def with_preset(videos: Sequence[Video], name: str) -> list[Video]:
    """The videos of :func:`find_videos`, with their clicks tracked by a preset or by a variant of their run.

    Raises :class:`ConfigError` if it is unknown, lacks its weights, or needs a motion model.
    """
    from everypoint.config.variants import preset_of
    from everypoint.pipeline.clip.opening import (
        options_in_force,  # the default preset starts without these slow imports
    )

    preset = preset_of(options_in_force(videos[0].results), name, "--preset")
    if preset.fits_model or preset.reads_checkpoint:
        cure = f"run it with `everypoint run --methods {name}`, view the results, and click in its panel"
        raise ConfigError(f"--preset cannot be {name}", "it needs a motion model", cure)
    preset.check_weights()
    return [replace(video, preset=name) for video in videos]


def _labelled(labels: Path, frames: FramesOptions) -> Video:
    """The video that a file of labels names, with these labels unless it has saved points."""
    from everypoint.data.points.importing import video_of

    entry = only_entry(video_of(labels))
    if entry.queries is None or entry.queries.suffix.lower() == SLEAP:
        entry = replace(entry, queries=labels)
    else:
        log.warning("the points saved in %s are shown; Open adds those of %s", shown(entry.queries), shown(labels))
    return Video(entry.name, entry=entry, frames=frames)
