"""Gives finished results their documented paths, and retires those that they replace. No expensive result is lost."""

import contextlib
import logging
import os
import shutil
from collections.abc import Iterable
from pathlib import Path

from everypoint.base.artifacts import atomic, locks
from everypoint.base.artifacts.runs.edits import WRITTEN, move_aside, move_edits_aside, recorded_hashes
from everypoint.base.artifacts.runs.key import EARLIER, KEY_FILE, UNFINISHED, Key, files_in, load_key
from everypoint.base.artifacts.runs.result import KEYED, documented_path, with_other_keys
from everypoint.base.artifacts.runs.store import Store, is_intact
from everypoint.data.assets.hub import link_or_copy
from everypoint.errors import InputError, ResourceError
from everypoint.pipeline.stages.framework.declaration import Stage, stage_named
from everypoint.pipeline.stages.framework.keyed import CHECKED_WHEN_READ, add_to

TIMESTAMP = ".snakemake_timestamp"  # if a folder has this file, Snakemake takes its time for that of the folder

logger = logging.getLogger(__name__)


def finished_key(folder: Path) -> Key:
    """The key of the result in a folder; raises :class:`InputError` unless that is finished."""
    if (key := load_key(folder / KEY_FILE)) is None or not key.files:
        why = "a flag such as --allowed-rules has left out its job, or something has changed since the start"
        raise InputError(f"{folder} has no finished result", why, "run again without such flags")
    return key


def publish(folder: Path, store: Store) -> None:
    """Link the files of the result in a folder to their documented paths, or copy them where there are no links."""
    key, target = finished_key(folder), documented_path(folder)
    stage, lock = stage_named(key.parts["stage"]), target / ".publish.lock"
    target.mkdir(parents=True, exist_ok=True)
    file = locks.wait_for(lock)  # the presets of a video share some results
    try:
        _replace(stage, key, folder, target, store)
        retire_others(stage, folder, store)
    finally:
        locks.remove(lock, file)


def _replace(stage: Stage, key: Key, folder: Path, target: Path, store: Store) -> None:
    former = load_key(target / KEY_FILE)
    names = [name for name in key.files if (folder / name).exists() and not _is_same(folder / name, target / name)]
    if former == key and not names:
        return
    if former == key:
        move_edits_aside(target, names, key, root=_video_folder(stage, target))
    else:
        _clear(stage, target, store, key)
    for name in names:
        with atomic.atomic_path(target / name) as temporary:
            link_or_copy(folder / name, temporary)
    (target / TIMESTAMP).unlink(missing_ok=True)
    key.save(target / KEY_FILE)


def withdraw(stage: Stage, target: Path, store: Store) -> None:
    """Remove a result from its documented folder. Edited files are moved aside, and the user's other files stay."""
    _clear(stage, target, store)
    for name in (TIMESTAMP, KEY_FILE):
        (target / name).unlink(missing_ok=True)
    with contextlib.suppress(OSError):  # it has keyed folders, or files of the user
        target.rmdir()


def _clear(stage: Stage, target: Path, store: Store, new: Key | None = None) -> None:
    """Delete the published files that ``new`` does not replace.

    Expensive results are first copied to the store, and edited files are moved aside.
    """
    former, coming = load_key(target / KEY_FILE), new.files if new else {}
    listed = {*(former.files if former else ()), *recorded_hashes(former).values(), *coming, *stage.outputs}
    subfolders = {name.partition("/")[0] for name in listed if "/" in name}
    stored = files_in(target, stage.stored)
    names = {*listed, *stored, *files_in(target, subfolders)}
    try:
        keep(stage, target, store)
    except ResourceError:  # the store is read-only or full, so only a keyed folder can have another link
        only_here = [target / name for name in stored if (target / name).stat().st_nlink == 1]
        move_aside(only_here, _video_folder(stage, target))
    move_edits_aside(target, names - {CHECKED_WHEN_READ}, former, new, root=_video_folder(stage, target))
    # Mark the folder as unfinished but keep the hashes, so that a run after a crash recognises our files.
    unfinished = Key((new or former or Key(UNFINISHED)).digest, options={WRITTEN: recorded_hashes(former, new)})
    unfinished.save(target / KEY_FILE)
    for name in names - coming.keys():
        (path := target / name).unlink(missing_ok=True)
        with contextlib.suppress(OSError):  # it stops at the target, which has the key's file
            os.removedirs(path.parent)


def _video_folder(stage: Stage, folder: Path) -> Path:
    """The folder of the video that a keyed or documented folder belongs to."""
    above = [folder, *folder.parents][stage.per != "video" :]
    return next((path.parent for path in above if path.name == stage.folder), folder.parent)


def _is_same(one: Path, other: Path) -> bool:
    return other.exists() and os.path.samefile(one, other)


def retire_others(stage: Stage, folder: Path, store: Store) -> None:
    """Delete the finished results that have the name of this one, but other keys. Checkpoints stay until ``clean``."""
    for other in with_other_keys(folder):
        results = [other] if stage.outputs else [other / folder.name] if stage.is_published else other.glob("[!.]*/")
        _retire(stage, other, results, store)


def retire_all(stage: Stage, target: Path, store: Store) -> None:
    """Delete the finished results with any key that have this documented folder."""
    for keyed in (target if stage.outputs else target.parent).glob(".*/"):
        if KEYED.fullmatch(keyed.name):
            _retire(stage, keyed, [keyed if stage.outputs else keyed / target.name], store)


def _retire(stage: Stage, keyed: Path, results: Iterable[Path], store: Store) -> None:
    """Delete these results in a keyed folder. One stays if its stage is stored, but the store cannot take it."""
    finished = {path: key for path in results if (key := load_key(path / KEY_FILE)) and key.files}
    for path, key in finished.items():
        try:
            keep(stage, path, store)
        except ResourceError as error:
            logger.info("the former result stays in %s: %s", path, error)
            continue
        if not stage.is_published:  # else it shares its files with a documented folder, which was checked
            move_edits_aside(path, key.files, key, root=_video_folder(stage, path))
        (path / KEY_FILE).unlink(missing_ok=True)  # first, so that no run takes the rest for a result
        shutil.rmtree(path, ignore_errors=True)
    if finished:
        with contextlib.suppress(OSError):  # it is gone, or has unfinished work
            keyed.rmdir()


def keep(stage: Stage, folder: Path, store: Store) -> None:
    """Make sure that the store has an intact copy of the result in a folder, if its stage is stored.

    A model without a key, such as that of an earlier release, is stored under a name that no run looks for.
    """
    if not (stage.stored and (folder / stage.result).exists()):
        return
    if (key := load_key(folder / KEY_FILE)) and key.files:
        if store.verified(stage.folder, key.digest):
            return
        key = key._replace(files={name: key.files.get(name, "") for name in files_in(folder, stage.stored)})
        if is_intact(folder, key):
            add_to(store, stage, key, folder)
            return
    elif key:  # it was being replaced, and so has been kept
        return
    if stage.is_published:
        unknown = Key("").with_files(folder, files_in(folder, stage.stored))
        add_to(store, stage, unknown._replace(digest=EARLIER + Key.of(unknown.files, {}).digest), folder)
