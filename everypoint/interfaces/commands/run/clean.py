"""``everypoint clean``: deletes what no results folder uses, and what abandoned jobs have left."""

import collections
import contextlib
import dataclasses
import os
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

from everypoint.base.artifacts.read_errors import os_error_behind
from everypoint.base.artifacts.runs import run_options
from everypoint.base.artifacts.runs.key import DIGITS, EARLIER, KEY_FILE, load_key
from everypoint.base.artifacts.runs.plan_record import PlanRecord
from everypoint.base.artifacts.runs.records import Records
from everypoint.base.artifacts.runs.removal import classify, files_below, remove
from everypoint.base.artifacts.runs.result import KEYED
from everypoint.base.artifacts.runs.scratch import remove_abandoned
from everypoint.base.artifacts.runs.store import ENTRIES, REPLACED, USERS, Store
from everypoint.base.host.progress import amount
from everypoint.data.video.cache import recall
from everypoint.dataset.assignment import Assignment
from everypoint.dataset.layout import is_dataset
from everypoint.errors import InputError, ResourceError, shown, some
from everypoint.interfaces.commands.run.unused_files import STORED, abandoned_work, decoded_frames, former_intermediates
from everypoint.pipeline.plan.results import SOURCES, check_free

DEPTH = 3  # of the deepest folder of a result's files: VIDEO/STAGE/KEY
SET_ASIDE = (".damaged", ".previous")  # by earlier releases
KEY_NAME = re.compile(rf"[0-9a-f]{{{DIGITS}}}(-|$)|.*-replaced-")
PATHS_SHOWN = 20

type Links = dict[tuple[int, int], int]  # how many hard links a file has left, by its device and inode


class Unused(NamedTuple):
    """A file or folder that may be deleted, unless a job holds the lock of ``stage`` and ``digest`` in ``store``."""

    kind: str
    path: Path
    store: Store | None = None
    stage: str = ""
    digest: str = ""


def clean(folder: Path, *, dry_run: bool = False, earlier: bool = False, frames: bool = False) -> str:
    """Delete what is unused in a folder of results and its store, or in a store alone. Returns a list of it.

    The models of ``earlier`` releases cannot be fitted again, so they are deleted only on request.
    So are the decoded ``frames``, which the report and the viewer read.
    """
    notes: list[str] = []
    if _is_results(folder):
        stores = _stores_of(folder)
        unused = list(_in_results(folder, stores, notes, frames=frames))
    elif (folder / USERS).is_dir():
        stores, unused = [Store(folder)], []
    elif (Store.of(folder).root / USERS).is_dir():  # the folder of everypoint.fit
        stores, unused = [Store.of(folder)], []
    else:
        raise InputError(f"{shown(folder)} is not a folder of results", cure="name the one that a run has written")
    doomed = {item.path.resolve() for item in unused}
    unused += [item for store in stores for item in _in_store(store, doomed, notes)]
    irreplaceable = {item for item in unused if item.stage == "optimize" and item.digest.startswith(EARLIER)}
    if irreplaceable and not earlier:
        unused = [item for item in unused if item not in irreplaceable]
        notes.append(f"Models of earlier releases stay ({len(irreplaceable)}). Add --earlier to delete them too.")
    links: Links = {}
    freed = ((item, _delete(item, folder, notes, links, dry_run=dry_run)) for item in unused)
    sizes = {item: size for item, size in freed if size is not None}
    if not dry_run:
        remove_abandoned()
        if any(item.kind == "replaced tracks" for item in sizes) and (assignment := Assignment.load(folder)).removed:
            dataclasses.replace(assignment, removed={}).save(folder)
    return "\n".join([*_listing(folder, sizes, dry_run=dry_run), *notes])


def _is_results(folder: Path) -> bool:
    return is_dataset(folder) or (folder / SOURCES).is_file()


def _is_running(results: Path) -> bool:
    try:
        check_free(results)
    except ResourceError, OSError:  # the lock of a colleague's folder may not be opened
        return True
    return False


def _stores_of(results: Path) -> list[Store]:
    """The store inside a folder of results, and the one that its last run has shared."""
    shared = (recall(results / run_options.FILE, dict[str, Any]) or {}).get("store")
    stores = [Store.of(results)] if not Store.of(results).root.is_symlink() else []
    if isinstance(shared, str):
        store = Store(Path(os.path.abspath(results / shared)))
        stores += [store] if results.resolve() in dict(store.users()) else []
    return list({store.root.resolve(): store for store in stores}.values())


def _in_results(results: Path, stores: list[Store], notes: list[str], *, frames: bool) -> Iterator[Unused]:
    """What was set aside, replaced tracks of shards, former intermediate results, frames, and abandoned work."""
    if _is_running(results):
        notes.append(f"A run is using {shown(results)}, so its checkpoints and what it has set aside stay.")
        return
    store, foreign = stores[-1] if stores else Store.of(results), set()
    record = PlanRecord.load(results)
    found = [Unused("replaced tracks", Store.of(results).root / REPLACED)]
    for pattern in ("[!.]*/" * depth + name for depth in range(DEPTH + 1) for name in SET_ASIDE):
        found += [Unused("set aside", path) for path in results.glob(pattern)]
    found += [Unused("unfinished work", path, store, of, key) for of, key, path in abandoned_work(results, record)]
    found += [Unused(f"unused results of {stage}", path) for stage, path in former_intermediates(results, record)]
    files = [Unused("decoded frames", path) for path in decoded_frames(results, every=frames)]
    for item in (*(item for item in found if item.path.is_dir()), *files):
        if boundary := _boundary(results, item.path):
            foreign.add(shown(boundary))
        else:
            yield item
    if foreign:
        notes.append(f"Links and other folders of results are left alone: {some(sorted(foreign), 3)}.")


def _boundary(results: Path, folder: Path) -> Path | None:
    """The first link or other folder of results on the way from ``results`` down to ``folder``."""
    path = results
    for name in folder.relative_to(results).parts:
        path /= name
        is_link = path.resolve() != path.parent.resolve() / name  # also finds the junctions of Windows
        if is_link or _is_results(path):
            return path
    return None


def _in_store(store: Store, doomed: set[Path], notes: list[str]) -> Iterator[Unused]:
    """The entries that no run wants at present, and that no results folder shows outside the ``doomed`` folders."""
    folders = [(stage, path) for stage in STORED for path in sorted(store.folder(stage).glob("*/"))]
    used: set[str] = set()  # read after the entries, so that one which appears meanwhile stays
    for results, wanted in store.users():
        try:
            used |= set(_shown_keys(results, doomed)) | (wanted if _is_running(results) else set())
        except PermissionError:
            notes.append(f"{shown(store.root)} is left alone, because its user {shown(results)} cannot be read.")
            return
    for stage, path in folders:
        is_partial = path.name.endswith(".partial")
        digest = path.name.split(".")[1] if is_partial else path.name
        is_entry = KEY_NAME.match(digest) or os.path.exists(path / KEY_FILE)
        if (is_partial or (is_entry and digest not in used)) and not (path.is_symlink() or path.parent.is_symlink()):
            yield Unused("unfinished work" if is_partial else f"unused results of {stage}", path, store, stage, digest)


def _shown_keys(folder: Path, doomed: set[Path], depth: int = DEPTH + 1) -> Iterator[str]:
    """The keys of the results below a folder, also of those that jobs are making."""
    if folder in doomed:
        return
    if key := load_key(folder / KEY_FILE):
        yield key.digest
    elif os.path.exists(folder / KEY_FILE) and not os.access(folder / KEY_FILE, os.R_OK):
        raise PermissionError(folder / KEY_FILE)
    with contextlib.suppress(FileNotFoundError, NotADirectoryError), os.scandir(folder) as items:
        inner = [Path(item) for item in items if depth and item.is_dir()]
        for path in (path for path in inner if not path.name.startswith(".") or KEYED.fullmatch(path.name)):
            yield from _shown_keys(path, doomed, depth - 1)


def _delete(item: Unused, folder: Path, notes: list[str], links: Links, *, dry_run: bool) -> int | None:
    """Remove something unless a job is using it. Returns the bytes that the disk gets back, or None if nothing goes."""
    store = None if dry_run else item.store
    with store.locked(item.stage, item.digest, wait=False) if store else contextlib.nullcontext(True) as is_free:
        if not is_free:
            return None
        root, records = _root_of(item, folder), Records.below(item.path if item.path.is_dir() else item.path.parent)
        try:
            statuses = {path: path.lstat() for path in files_below([item.path])}
            if dry_run:  # which reads no content
                deleted, _ = classify([item.path], records.has_name, root=root)
            else:
                deleted = remove([item.path], records, root=root)
        except FileNotFoundError:  # its job has just finished with it
            return None
        except (PermissionError, ResourceError) as error:
            if not isinstance(os_error_behind(error), PermissionError):
                raise
            notes.append(f"You may not delete {shown(item.path)}.")
            return None
    return sum(_freed(statuses[path], links) for path in deleted if path in statuses) if deleted else None


def _root_of(item: Unused, folder: Path) -> Path:
    """Where the folder ``edited`` of an item belongs: into that of its video, of the results, or of a shared store."""
    if item.store and not item.path.is_relative_to(folder):
        return item.store.root
    video, *inner = item.path.relative_to(folder).parts
    return folder / video if inner and not video.startswith(".") and video != ENTRIES else folder


def _freed(status: os.stat_result, links: Links) -> int:
    """The size of a file if this was its last hard link."""
    inode = status.st_dev, status.st_ino
    links[inode] = links.get(inode, status.st_nlink) - 1
    return 0 if links[inode] else status.st_size


def _listing(folder: Path, sizes: dict[Unused, int], *, dry_run: bool) -> list[str]:
    if not sizes:
        return [f"Nothing is unused in {shown(folder)}."]
    largest, kinds = sorted(sizes, key=sizes.__getitem__, reverse=True), collections.Counter[str]()
    for item, size in sizes.items():
        kinds[item.kind] += size
    lines = [f"{amount(sizes[item]):>9}  {shown(item.path)}" for item in largest[:PATHS_SHOWN]]
    lines += [f"and {len(sizes) - PATHS_SHOWN} smaller folders"] * (len(sizes) > PATHS_SHOWN)
    total, parts = amount(kinds.total()), ", ".join(f"{kind} {amount(size)}" for kind, size in kinds.most_common())
    return [*lines, f"{total} can be freed: {parts}." if dry_run else f"Freed {total}: {parts}."]
