"""Gives finished results their documented paths, and retires those that they replace. No expensive result is lost."""

from __future__ import annotations

import contextlib
import os
import shutil
from pathlib import Path

from everypoint.base.artifacts import atomic, locks
from everypoint.base.artifacts.runs.key import EARLIER, KEY_FILE, Key, files_in, load_key
from everypoint.base.artifacts.runs.result import documented_path, with_other_keys
from everypoint.base.artifacts.runs.store import Store, is_intact
from everypoint.data.assets.hub import link_or_copy
from everypoint.errors import InputError
from everypoint.pipeline.stages.framework.declaration import Stage, stage_named
from everypoint.pipeline.stages.framework.keyed import add_to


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
    if former != key:
        keep(stage, target, store)
        Key(key.digest).save(target / KEY_FILE)  # unfinished, for a process that is killed now
        subfolders = {name.partition("/")[0] for name in key.files if "/" in name}
        for name in {*(former.files if former else ()), *files_in(target, [*stage.stored, *subfolders])}:
            if name not in key.files:
                (path := target / name).unlink(missing_ok=True)
                with contextlib.suppress(OSError):  # it stops at the target, which has the key's file
                    os.removedirs(path.parent)
    for name in names:
        with atomic.atomic_path(target / name) as temporary:
            link_or_copy(folder / name, temporary)
    key.save(target / KEY_FILE)


def _is_same(one: Path, other: Path) -> bool:
    return other.exists() and os.path.samefile(one, other)


def retire_others(stage: Stage, folder: Path, store: Store) -> None:
    """Delete the finished results that have the name of this one, but other keys. Checkpoints stay until ``clean``."""
    for other in with_other_keys(folder):
        results = [other] if stage.outputs else [other / folder.name] if stage.is_published else other.glob("[!.]*/")
        finished = [path for path in results if (key := load_key(path / KEY_FILE)) and key.files]
        for path in finished:
            keep(stage, path, store)
            (path / KEY_FILE).unlink(missing_ok=True)  # first, so that no run takes the rest for a result
            shutil.rmtree(path, ignore_errors=True)
        if finished:
            with contextlib.suppress(OSError):  # it is gone, or has unfinished work
                other.rmdir()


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
