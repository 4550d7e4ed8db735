"""LeRobot's data sets, with one clip per episode and camera.

Version 2 has one video per clip. Version 3 appends episodes to shared videos, and each camera starts a new file at
another episode. In both, a camera of the dtype ``image`` has its pictures in the Parquet files of the actions.
"""

import functools
import json
import os
import re
from collections.abc import Callable, Iterator
from pathlib import Path, PureWindowsPath
from urllib.parse import urlencode

from everypoint.data.video.sources.archives import lerobot_tables as tables
from everypoint.data.video.sources.archives.base import Member, unreadable
from everypoint.data.video.sources.archives.lerobot_tables import MALFORMED, Record, StoredEpisode, reading
from everypoint.data.video.sources.listing import Listing, fill_template
from everypoint.data.video.sources.notices import Notice
from everypoint.errors import InputError, shown

INFO = "meta/info.json"
_CAMERA_PREFIX = re.compile(r"^observations?\.(images?\.)?")
_UNLISTED = "Left out, because the metadata of their data set do not list them"


def members(root: Path) -> Iterator[Member | Notice]:
    """The clips of a data set, and notices of where its files and its metadata disagree. No video is opened."""
    with reading(root / INFO):
        reader = _Reader(root)
    with reading(root / "meta"):
        yield from reader.members()


class _Reader:
    """Lists one data set. It opens the data files only for images, and for tasks that the episodes lack."""

    def __init__(self, root: Path) -> None:
        self._root, self._info = root, json.loads(tables.text_of(root / INFO))
        version = self._info["codebase_version"]
        if not version.startswith(("v2.", "v3.")):
            why = f"it has LeRobot's format {shown(version)}, and only v2 and v3 are read"
            raise InputError(f"{shown(root)} cannot be read", why, "convert it with LeRobot's scripts")
        self._is_v3, self._is_own = version.startswith("v3."), _own_files(root)
        self._fps = float(self._info.get("fps") or 0) or None
        self._cameras = {name: of for name, of in self._info["features"].items() if of["dtype"] in ("video", "image")}
        self._paths: dict[str, Path] = {}  # of the files that episodes name, by their relative paths

    def members(self) -> Iterator[Member | Notice]:
        numbers = set()
        for episode in self._episodes():
            if (number := int(episode["episode_index"])) in numbers:
                yield Notice("These episodes are listed twice, and their first row counts", f"episode {number}")
                continue
            numbers.add(number)
            if not (task := self._task(episode, number)):
                yield Notice("These episodes have no task", f"episode {number}")
            for camera in self._cameras:
                yield (member := self._member(episode, number, camera, task))
                if member.listing.end and not _times_fit(episode, camera, self._info["fps"]):
                    yield Notice(
                        "The length of these episodes counts, but their to_timestamp contradicts it", member.stem
                    )
        if (declared := self._info.get("total_episodes", len(numbers))) != len(numbers):
            yield Notice("The number of episodes is not total_episodes", f"meta lists {len(numbers)} of {declared}")
        yield from self._unlisted(numbers)

    def _episodes(self) -> Iterator[Record]:
        meta = self._root / "meta"
        for path in sorted(meta.glob("episodes/*/[!.]*.parquet")) if self._is_v3 else [meta / "episodes.jsonl"]:
            yield from tables.records_in(path)

    @functools.cached_property
    def _stored(self) -> dict[int, StoredEpisode]:
        return tables.stored_episodes(filter(self._is_own, sorted(self._root.glob("data/*/[!.]*.parquet"))))

    @functools.cached_property
    def _task_texts(self) -> dict[int, str]:
        path = self._root / "meta" / ("tasks.parquet" if self._is_v3 else "tasks.jsonl")
        return tables.task_texts(path) if path.exists() and self._is_own(path) else {}

    def _task(self, episode: Record, number: int) -> str:
        """The tasks of an episode, one per line: those in its row, else those that its frames refer to."""
        if tasks := episode.get("tasks"):
            return tasks if isinstance(tasks, str) else "\n".join(map(str, tasks))
        indices = self._stored[number].tasks if self._task_texts and number in self._stored else []
        return "\n".join(filter(None, map(self._task_texts.get, dict.fromkeys(indices))))

    def _member(self, episode: Record, number: int, camera: str, task: str) -> Member:
        """One camera of an episode. If its row is wrong, only this clip fails."""
        stem, feature = f"episode_{number:06d}-{_CAMERA_PREFIX.sub('', camera)}", self._cameras[camera]
        columns = {"episode": number, "camera": camera, "episode_start": 0, "task": task}
        try:
            length = None if episode.get("length") is None else int(episode["length"])
            listing = Listing(columns=columns, episode_length=length, episode_fps=self._fps, label=stem)
            if feature["dtype"] == "image":
                path = self._data_file(episode, number)
                key = f"{camera}?{urlencode({'episode': number, 'fps': self._info['fps']})}"
            else:
                path, key = self._declared_file(episode, number, camera), ""
                if self._is_v3:
                    listing = _with_range(
                        listing, episode[f"videos/{camera}/from_timestamp"], length, self._info["fps"]
                    )
            if self._is_own(path):
                return Member(stem, "parquet" if key else "video", path, key, listing, _is_depth(feature))
            problem = f"{shown(path)} is linked to a file outside its data set; move or copy that file into it"
        except MALFORMED as error:
            problem = f"episode {number} in {unreadable(self._root / 'meta', error)}"
        listing = Listing(episode_start=0, problem=problem, columns=columns, label=stem)
        return Member(stem, "video", self._root / INFO, "", listing, _is_depth(feature))

    def _declared_file(self, episode: Record, number: int, camera: str = "") -> Path:
        """The video of a camera that the metadata name for an episode; without a camera, its data file."""
        if self._is_v3:
            prefix = f"videos/{camera}" if camera else "data"
            fields = {name: episode[f"{prefix}/{name}"] for name in ("chunk_index", "file_index")}
            if None in fields.values():
                raise KeyError(f"{prefix}/file_index")
        else:
            fields = {"episode_index": number, "episode_chunk": number // self._info.get("chunks_size", 1000)}
        relative = fill_template(self._info["video_path" if camera else "data_path"], fields | {"video_key": camera})
        if relative not in self._paths:
            self._paths[relative] = _inside(self._root, relative)
        return self._paths[relative]

    def _data_file(self, episode: Record, number: int) -> Path:
        """The file that has an episode's rows. The declared one is a fallback: LeRobot's converter can misnumber it."""
        files = self._stored[number].files if self._is_v3 and number in self._stored else []
        if len(set(files)) == 1:
            return files[0]
        declared = self._declared_file(episode, number)
        return declared if declared in files or not files else files[0]

    def _unlisted(self, numbers: set[int]) -> Iterator[Notice]:
        """Notices of the stored frames that belong to none of these episodes."""
        suffixes = {"videos": ".mp4"}
        if any(feature["dtype"] == "image" for feature in self._cameras.values()):
            if self._is_v3:
                yield from (Notice(_UNLISTED, f"episode {number}") for number in self._stored if number not in numbers)
            else:
                suffixes["data"] = ".parquet"
        listed = set(map(str, self._paths.values()))
        for top, suffix in suffixes.items():
            for folder, _, names in sorted(os.walk(self._root / top)):
                paths = {os.path.join(folder, name) for name in names if name.endswith(suffix) and name[0] != "."}
                yield from (Notice(_UNLISTED, os.path.relpath(path, self._root)) for path in sorted(paths - listed))


def _own_files(root: Path) -> Callable[[Path], bool]:
    """The function that tells whether a file still belongs to a data set when its links are resolved.

    In Hugging Face's cache, each file of a snapshot links to a blob of its repository, or to one that all share.
    """
    real = Path(os.path.realpath(root))
    folders = [real]
    for above in real.parents:
        if above.name == "snapshots" and above.parent.name.startswith("datasets--"):
            folders += [above.parent / "blobs", above.parent.parent / "blobs"]
    leads_inside = functools.cache(lambda path: any(map(Path(os.path.realpath(path)).is_relative_to, folders)))
    return functools.cache(lambda path: leads_inside(path if os.path.islink(path) else os.path.dirname(path)))


def _times_fit(episode: Record, camera: str, fps: float) -> bool:
    """Whether the span of an episode in a shared video has as many frames as its length."""
    start, end = episode[f"videos/{camera}/from_timestamp"], episode.get(f"videos/{camera}/to_timestamp")
    return end is None or bool(abs((end - start) * fps - int(episode["length"])) <= 0.5)


def _with_range(listing: Listing, seconds: float | None, length: int | None, fps: float) -> Listing:
    """Add the frames that an episode has in a shared video."""
    if seconds is None or length is None or not (0 <= seconds * fps < 2**30 and length >= 2):
        problem = f"meta/episodes gives it {length} frames from {seconds} s on, which cannot be tracked"
        return listing._replace(episode_start=0, problem=problem)
    first = round(seconds * fps)
    columns = {**listing.columns, "episode_start": first}
    return listing._replace(end=first + length, episode_start=first, columns=columns)


def _is_depth(feature: Record) -> bool:
    about = {**(feature.get("video_info") or {}), **(feature.get("info") or {})}
    return bool(about.get("is_depth_map") or about.get("video.is_depth_map"))


def _inside(root: Path, relative: str) -> Path:
    """A path that the metadata name. Raises :class:`InputError` if it is absolute or goes up."""
    written = PureWindowsPath(relative)  # which knows the separators and roots of all systems
    if written.anchor or os.pardir in written.parts or "\0" in relative:
        raise InputError(f"{shown(root)} is refused", f"its path {shown(relative)} leads out of the data set")
    return root.joinpath(*written.parts)
