"""Gives finished results their documented paths, and retires those that they replace. No expensive result is lost."""

import contextlib
import logging
import os
from collections.abc import Iterable
from pathlib import Path

from everypoint.base.artifacts import atomic, locks
from everypoint.base.artifacts.runs.key import (
    EARLIER,
    KEY_FILE,
    Key,
    files_in,
    load_finished_key,
    load_key,
    stays_inside,
)
from everypoint.base.artifacts.runs.records import UNFINISHED, Records, entries_in, with_entries
from everypoint.base.artifacts.runs.removal import move_edits_aside, remove
from everypoint.base.artifacts.runs.result import KEYED, documented_path, with_other_keys
from everypoint.base.artifacts.runs.store import Store, is_intact
from everypoint.data.assets.hub import link_or_copy
from everypoint.errors import InputError, ResourceError
from everypoint.pipeline.stages.framework.declaration import Stage, stage_named
from everypoint.pipeline.stages.framework.keyed import add_to

TIMESTAMP = ".snakemake_timestamp"  # if a folder has this file, Snakemake takes its time for that of the folder

logger = logging.getLogger(__name__)


def finished_key(folder: Path) -> Key:
    """The key of the result in a folder; raises :class:`InputError` unless that is finished."""
    if (key := load_finished_key(folder)) is None:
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
    names = [name for name in key.files if (folder / name).exists()]
    if former == key:
        if not (names := [name for name in names if not _is_same(folder / name, target / name)]):
            return
        move_edits_aside((target / name for name in names), Records.of(target), root=stage.video_folder(target))
    else:
        _clear(stage, target, store, folder)
    for name in (name for name in names if not _is_same(folder / name, target / name)):
        with atomic.atomic_path(target / name) as temporary:
            link_or_copy(folder / name, temporary)
    remove([target / TIMESTAMP], root=target)
    key.save(target / KEY_FILE)


def withdraw(stage: Stage, target: Path, store: Store) -> None:
    """Remove a result from its documented folder. Edited files are moved aside, and the user's other files stay."""
    _clear(stage, target, store)
    remove([target / TIMESTAMP, target / KEY_FILE], root=target)
    with contextlib.suppress(OSError):  # it has keyed folders, or files of the user
        target.rmdir()


def _clear(stage: Stage, target: Path, store: Store, successor: Path | None = None) -> None:
    """Remove the published files that the result in the folder ``successor`` does not overwrite.

    Expensive results are first copied to the store, and edited files are moved aside.
    """
    root, coming = stage.video_folder(target), set(finished_key(successor).files if successor else ())
    try:
        keep(stage, target, store)
    except ResourceError:  # the store is read-only or full, so only a keyed folder can have another link
        stored = (target / name for name in files_in(target, stage.stored))
        remove([path for path in stored if path.stat().st_nlink == 1], root=root)
    entries = [*entries_in(target), *(entries_in(successor) if successor else ())]
    # Mark the folder as unfinished but keep the records, so that a run after a crash recognises our files.
    with_entries(Key(UNFINISHED), entries).save(target / KEY_FILE)
    listed = {*(name for name, _ in entries), *stage.outputs, *files_in(target, stage.stored)} - {KEY_FILE}
    outermost = {name.partition("/")[0] for name in listed if stays_inside(name)} - {"", "."}  # with whole subfolders
    move_edits_aside((target / name for name in sorted(outermost & coming)), Records(entries), root=root)
    remove((target / name for name in sorted(outermost - coming)), Records(entries), root=root)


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
    finished = list(filter(load_finished_key, results))
    for path in finished:
        try:
            keep(stage, path, store)
            remove([path], Records.below(path), root=stage.video_folder(path))
        except ResourceError as error:
            logger.info("the former result stays in %s: %s", path, error)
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
    if stage.is_published and (names := files_in(folder, stage.stored)):
        unknown = Key("").with_files(folder, names)
        add_to(store, stage, unknown._replace(digest=EARLIER + Key.of(unknown.files, {}).digest), folder)
