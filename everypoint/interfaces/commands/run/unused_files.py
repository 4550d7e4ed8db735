"""Finds what ``everypoint clean`` may delete in the folders of videos: former results, abandoned work, and frames."""

from collections.abc import Iterator
from pathlib import Path

from everypoint.base.artifacts.runs.key import KEY_FILE, UNFINISHED, Key, load_key
from everypoint.base.artifacts.runs.plan_record import PlanRecord
from everypoint.base.artifacts.runs.records import FRAMES
from everypoint.base.artifacts.runs.result import KEYED
from everypoint.base.artifacts.runs.stopped_fits import CHECKPOINTS
from everypoint.data.video.cache import recall
from everypoint.pipeline.stages.framework.declaration import all_stages

INTERMEDIATE = {stage.folder for stage in all_stages().values() if stage.per == "method" and not stage.part_of}
PUBLISHED = {stage.folder for stage in all_stages().values() if stage.is_published}
STORED = sorted({stage.folder for stage in all_stages().values() if stage.stored})
WORK = (f"{UNFINISHED}*", "*.unfinished", CHECKPOINTS, ".*.partial")  # the folders from which jobs resume
FORMERLY_PLANNED = ".planned.json"  # the intermediate results of the last run of an earlier release


def abandoned_work(results: Path, record: PlanRecord) -> Iterator[tuple[str, str, Path]]:
    """The stage, key and folder of each stopped job whose video and preset have since been planned otherwise."""
    for video, presets in record.videos.items():
        for stage in (stage for stage in STORED if (results / video / stage).is_dir()):
            top = results / video / stage
            for path in (path for name in WORK for keyed in ("", ".*/") for path in top.glob(f"*/{keyed}{name}")):
                name, digest = path.relative_to(top).parts[0], _digest_of_work(path)
                if (name in presets or KEYED.fullmatch(name)) and not record.wants(video, digest):
                    yield stage, digest, path


def _digest_of_work(path: Path) -> str:
    if path.name.startswith(UNFINISHED):
        return path.name.removeprefix(UNFINISHED)
    if keyed := KEYED.fullmatch(path.parent.name):
        return keyed["key"]
    return key.digest if (key := load_key(path.with_name(KEY_FILE))) else ""


def former_intermediates(results: Path, record: PlanRecord) -> Iterator[tuple[str, Path]]:
    """The finished intermediate results, with their stages, that no preset has planned and no result uses."""
    formerly_planned = recall(results / FORMERLY_PLANNED, list[str]) or []
    for video in results.glob("[!.]*/"):
        found = {
            (stage, folder): keys
            for stage in INTERMEDIATE
            for folder in (video / stage).glob("[!.]*/")
            if (keys := _keys_in(folder, "", "[!.]*/"))
        }
        used = _used(video, [key for keys in found.values() for key in keys]) if found else set()
        used.update(() if video.name in record.videos else formerly_planned)
        for place, keys in found.items():
            if not any(_whole(key) in used or record.wants(video.name, key.digest) for key in keys):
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
