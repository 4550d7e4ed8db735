"""Finds what ``everypoint clean`` may delete in the folders of videos: former intermediate results, and frames."""

from collections.abc import Iterator
from pathlib import Path

from everypoint.base.artifacts.runs.key import KEY_FILE, Key, load_key
from everypoint.base.artifacts.runs.result import KEYED
from everypoint.data.video.cache import recall
from everypoint.pipeline.plan.results import PLANNED
from everypoint.pipeline.stages.framework.declaration import all_stages
from everypoint.pipeline.stages.framework.keyed import CHECKED_WHEN_READ as FRAMES

INTERMEDIATE = {stage.folder for stage in all_stages().values() if stage.per == "method" and not stage.part_of}
PUBLISHED = {stage.folder for stage in all_stages().values() if stage.is_published}


def former_intermediates(results: Path) -> Iterator[tuple[str, Path]]:
    """The finished intermediate results, with their stages, that the last run has not planned and no result uses."""
    planned = set(recall(results / PLANNED, list[str]) or ())
    for video in results.glob("[!.]*/"):
        found = {
            (stage, folder): keys
            for stage in INTERMEDIATE
            for folder in (video / stage).glob("[!.]*/")
            if (keys := _keys_in(folder, "", "[!.]*/"))
        }
        used = _used(video, [key for keys in found.values() for key in keys]) if found else set()
        for place, keys in found.items():
            if not any(_whole(key) in used or _whole(key) in planned for key in keys):
                yield place


def _keys_in(folder: Path, *patterns: str) -> list[Key]:
    """The key files of the finished results in the subfolders with these patterns."""
    keys = (load_key(path) for pattern in patterns for path in folder.glob(f"{pattern}{KEY_FILE}"))
    return [key for key in keys if key and key.files]


def _whole(key: Key) -> str:
    """The digest of a result, or of the whole of which it is a part."""
    return key.digest.partition("-")[0]


def _used(video: Path, intermediates: list[Key]) -> set[str]:
    """The digests of all that the video's other results were made from, also indirectly."""
    pending = [key for stage in PUBLISHED for key in _keys_in(video / stage, "", "*/", "*/*/")]
    by_digest, used = {_whole(key): key for key in intermediates}, set[str]()
    while pending:
        inputs = pending.pop().parts.get("inputs") or {}
        for digest in (digest for digests in inputs.values() for digest in digests):
            used.add(digest)
            pending += [by_digest.pop(digest)] if digest in by_digest else []
    return used


def decoded_frames(results: Path, *, every: bool) -> Iterator[Path]:
    """Files of decoded frames: ``every`` one, or only the hidden links whose documented path the user has deleted."""
    for folder in results.glob("[!.]*/frames/"):
        hidden = [path for path in folder.glob(f".*/{FRAMES}") if KEYED.fullmatch(path.parent.name)]
        if every:
            yield from (*folder.glob(FRAMES), *hidden)
        elif (key := load_key(folder / KEY_FILE)) and FRAMES in key.files and not (folder / FRAMES).exists():
            yield from (path for path in hidden if path.parent.name == f".{key.digest}")
