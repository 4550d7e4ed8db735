"""LeRobot's data sets, with one clip per episode and camera.

Version 2 has one video per clip. Version 3 appends episodes to shared videos, and each camera starts a new file at
another episode. In both, a camera of the dtype ``image`` has its pictures in the Parquet files of the actions.
"""

from __future__ import annotations

import contextlib
import functools
import json
import os
import re
from collections.abc import Callable, Iterator, Mapping
from pathlib import Path, PureWindowsPath
from typing import Any
from urllib.parse import parse_qsl, urlencode

import numpy as np

from everypoint.data.video.cache import cached_per_file
from everypoint.data.video.sources.archives.base import Member, Pictures, check_block, check_count, unreadable
from everypoint.data.video.sources.listing import Listing, fill_template
from everypoint.errors import InputError, shown

INFO = "meta/info.json"
_CAMERA_PREFIX = re.compile(r"^observations?\.(images?\.)?")
Record = Mapping[str, Any]


@contextlib.contextmanager
def _reading(path: Path) -> Iterator[None]:
    """Turn the errors that missing or malformed metadata cause into one that names the file."""
    try:
        yield
    except (OSError, ValueError, KeyError, TypeError, AttributeError, ArithmeticError) as error:
        raise unreadable(path, error) from error


def members(root: Path) -> Iterator[Member]:
    """The clips of a data set. Only its metadata are read."""
    with _reading(root / INFO):
        info = json.loads(_text_of(root / INFO))
        version = info["codebase_version"]
        if not version.startswith(("v2.", "v3.")):
            why = f"it has LeRobot's format {shown(version)}, and only v2 and v3 are read"
            raise InputError(f"{shown(root)} cannot be read", why, "convert it with LeRobot's scripts")
        cameras = [name for name, feature in info["features"].items() if feature["dtype"] in ("video", "image")]
    is_own = _own_files(root)
    with _reading(root / "meta"):
        for episode in _episodes_v3(root) if version.startswith("v3.") else _episodes_v2(root):
            for camera in cameras:
                member = _member(root, info, episode, camera)
                yield member if is_own(member.path) else _refused(member, root)


def _own_files(root: Path) -> Callable[[Path], bool]:
    """The function that tells whether a file still belongs to a data set when its links are resolved.

    In Hugging Face's cache, each file of a snapshot links to a blob of its repository, or to one that all share.
    """
    real = Path(os.path.realpath(root))
    folders = [real]
    for above in real.parents:
        if above.name == "snapshots" and above.parent.name.startswith("datasets--"):
            folders += [above.parent / "blobs", above.parent.parent / "blobs"]
    return functools.cache(lambda path: any(map(Path(os.path.realpath(path)).is_relative_to, folders)))


def _refused(member: Member, root: Path) -> Member:
    """A clip that fails, and no longer names the file outside its data set."""
    problem = f"{shown(member.path)} is linked to a file outside its data set; move or copy that file into it"
    listing = Listing(episode_start=0, problem=problem, columns=member.listing.columns)
    return member._replace(kind="video", path=root / INFO, key="", listing=listing)


def _text_of(path: Path) -> str:
    check_block(path, "its text", path.stat().st_size)
    return path.read_text("utf-8-sig")


def _episodes_v2(root: Path) -> Iterator[Record]:
    return (json.loads(line) for line in _text_of(root / "meta/episodes.jsonl").split("\n") if line.strip())


def _episodes_v3(root: Path) -> Iterator[Record]:
    import pyarrow.parquet as pq

    for path in sorted(root.glob("meta/episodes/*/[!.]*.parquet")):
        with _reading(path), pq.ParquetFile(path) as file:
            check_count(path, file.metadata.num_rows)
            columns = [name for name in file.schema_arrow.names if not name.startswith("stats/")]
            yield from file.read(columns, use_threads=False).to_pylist()


def _member(root: Path, info: Record, episode: Record, camera: str) -> Member:
    number, feature = int(episode["episode_index"]), info["features"][camera]
    stem = f"episode_{number:06d}-{_CAMERA_PREFIX.sub('', camera)}"
    tasks = episode.get("tasks") or []
    task = tasks if isinstance(tasks, str) else "\n".join(map(str, tasks))
    listing = Listing(columns={"episode": number, "camera": camera, "episode_start": 0, "task": task})
    is_video, is_v3 = feature["dtype"] == "video", info["codebase_version"].startswith("v3.")
    if is_v3:
        prefix = f"videos/{camera}" if is_video else "data"
        fields = {name: episode[f"{prefix}/{name}"] for name in ("chunk_index", "file_index")}
    else:
        fields = {"episode_index": number, "episode_chunk": number // info.get("chunks_size", 1000)}
    path = _inside(root, fill_template(info["video_path" if is_video else "data_path"], fields | {"video_key": camera}))
    if not is_video:
        key = f"{camera}?{urlencode({'episode': number, 'fps': info['fps']})}"
        return Member(stem, "parquet", path, key, listing, _is_depth(feature))
    if is_v3:
        listing = _with_range(listing, episode[f"videos/{camera}/from_timestamp"], episode["length"], info["fps"])
    return Member(stem, "video", path, "", listing, _is_depth(feature))


def _with_range(listing: Listing, seconds: float | None, length: int | None, fps: float) -> Listing:
    """Add the frames that an episode has in a shared video."""
    if seconds is None or length is None or not (0 <= seconds * fps < 2**30 and length >= 2):
        problem = f"meta/episodes gives it {length} frames from {seconds} s on, which cannot be tracked"
        return listing._replace(episode_start=0, problem=problem)
    first = round(seconds * fps)
    columns = {**listing.columns, "episode_start": first}
    return Listing(end=first + int(length), episode_start=first, columns=columns)


def _is_depth(feature: Record) -> bool:
    about = {**(feature.get("video_info") or {}), **(feature.get("info") or {})}
    return bool(about.get("is_depth_map") or about.get("video.is_depth_map"))


def _inside(root: Path, relative: str) -> Path:
    """A path that the metadata name. Raises :class:`InputError` if it is absolute or goes up."""
    written = PureWindowsPath(relative)  # which knows the separators and roots of all systems
    if written.anchor or os.pardir in written.parts or "\0" in relative:
        raise InputError(f"{shown(root)} is refused", f"its path {shown(relative)} leads out of the data set")
    return root.joinpath(*written.parts)


def pictures(path: Path, key: str) -> Pictures:
    """The images of one episode and camera in a Parquet file. Only the row groups that have them are read."""
    from everypoint.data.video.decoding.images import decode_image

    camera, _, query = key.rpartition("?")
    options = dict(parse_qsl(query))
    episodes, group_starts = _rows_of(path)
    rows = np.flatnonzero(episodes == int(options["episode"]))

    def stored(frame: int) -> bytes:
        group = int(np.searchsorted(group_starts, rows[frame], "right")) - 1
        cell = _row_group(path, group, camera)[int(rows[frame] - group_starts[group])].as_py()
        if not isinstance(cell, dict) or not cell.get("bytes"):
            raise InputError(f"frame {frame} of {shown(camera)} is not embedded in {shown(path.name)}")
        return cell["bytes"]

    def decoded(frame: int) -> np.ndarray:
        return decode_image(stored(frame), f"frame {frame} of {shown(camera)} in {shown(path.name)}")

    return Pictures(len(rows), stored, decoded, float(options["fps"]))


@cached_per_file(8)
def _rows_of(path: Path) -> tuple[np.ndarray, np.ndarray]:
    """The episode of each row of a data file, and the first row of each row group."""
    import pyarrow.parquet as pq

    with _reading(path), pq.ParquetFile(path) as file:
        check_block(path, "its index", 8 * file.metadata.num_rows)
        sizes = [file.metadata.row_group(group).num_rows for group in range(file.num_row_groups)]
        return file.read(["episode_index"], use_threads=False)["episode_index"].to_numpy(), np.cumsum([0, *sizes])


@cached_per_file(4)  # the cameras of an episode take turns
def _row_group(path: Path, group: int, column: str) -> Any:
    import pyarrow.parquet as pq

    with _reading(path), pq.ParquetFile(path) as file:
        check_block(path, "a row group", file.metadata.row_group(group).total_byte_size)
        return file.read_row_group(group, [column], use_threads=False)[column]
