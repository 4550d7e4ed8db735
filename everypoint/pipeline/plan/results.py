"""The folder of results: nothing of a user is overwritten, and only one run is at work in it."""

from __future__ import annotations

import atexit
import contextlib
import os
from collections.abc import Sequence
from pathlib import Path

from everypoint.base.artifacts.locks import take
from everypoint.base.artifacts.runs.heartbeat import RUN_LOCK as LOCK
from everypoint.base.artifacts.runs.heartbeat import beating
from everypoint.base.artifacts.runs.removal import remove
from everypoint.base.artifacts.runs.run_options import save_run_options
from everypoint.data.video.sources.recorded import SOURCES, RecordedSource, read_sources, write_sources
from everypoint.dataset import layout
from everypoint.errors import InputError, ResourceError, ends_with_a_sentence
from everypoint.pipeline.plan.plan import Plan

HEADER = "# The configuration of the last `everypoint run`; the next one replaces this file.\n"
MADE = ("report.html", "metrics.csv", "report")  # beside the videos' folders
OTHER = "name another folder for the results"


held_locks = contextlib.ExitStack()  # closing it releases them
atexit.register(held_locks.close)


@ends_with_a_sentence()
def open_results(plan: Plan) -> None:
    """Make the folder of results ready for this run, or end the process."""
    folder = Path(plan.results)
    lock_results(folder)
    claim(plan)
    save_run_options(folder, plan.config)


def lock_results(folder: Path) -> None:
    """Make the folder of results and be its only run, or end the process."""
    make_folder(folder)
    hold_lock(folder / LOCK, folder, f"wait for it, or {OTHER}")


def check_results(folder: Path, *written: str, sharded: bool) -> None:
    """Raise :class:`InputError` if a run would mix both kinds of results, or overwrite a file of the user."""
    if sharded and (folder / SOURCES).exists():
        raise InputError(f"{folder} has the results of a run without shards", cure=OTHER)
    if not layout.is_dataset(folder):
        check_ours(folder, (*written, *(layout.MADE if sharded else MADE)))
    elif not sharded:
        raise InputError(f"{folder} has the results of a run with shards", cure=f"add --shard-size N, or {OTHER}")


def config_file(folder: Path, *, sharded: bool) -> Path:
    """Where ``everypoint run`` writes its configuration. A data set hides it, since it names its author's folders."""
    if sharded:
        remove([folder / "config.yaml"], _has_header, root=folder)  # of an earlier release
    return folder / (".config.yaml" if sharded else "config.yaml")


def _has_header(path: Path) -> bool:
    return path.is_file() and path.read_bytes().startswith(HEADER.encode())


def claim(plan: Plan) -> None:
    """Note which videos the results are of; raises :class:`InputError` if they would replace those of others."""
    folder = Path(plan.results)
    check_results(folder, sharded=False)
    sources = _sources(plan)
    known = read_sources(folder)
    check_sources(folder, known, sources)
    for path in filter(os.path.exists, (folder / name for name in sources)):
        make_folder(path)  # else Snakemake would end before the first job
    write_sources(folder, known | sources)


@ends_with_a_sentence()
def hold_lock(
    path: str | os.PathLike[str],
    folder: Path | None = None,
    cure: str = "wait for it, or start this one in another folder",
) -> None:
    """Be the only run of ``folder``, by default the working directory, or end the process.

    Snakemake's own lock is a file that a killed run leaves behind, and then asks for --unlock. This one is the
    system's: it ends with its process, however that ends, so the same command can simply be given again.
    """
    path = Path(path)
    path.parent.mkdir(parents=True, exist_ok=True)
    with contextlib.ExitStack() as held:
        _lock(path, folder or Path.cwd(), cure, held)
        held_locks.push(held.pop_all())


def check_free(folder: Path) -> None:
    """Raise :class:`ResourceError` if another run is using the folder of results."""
    if (folder / LOCK).exists():
        with contextlib.ExitStack() as held:
            _lock(folder / LOCK, folder, f"wait for it, or {OTHER}", held)


def _lock(path: Path, folder: Path, cure: str, held: contextlib.ExitStack) -> None:
    file = take(path)
    if file is None:
        raise ResourceError(f"another run is using {folder}", cure=cure)
    held.callback(os.close, file)
    if rival := held.enter_context(beating(path)):
        raise ResourceError(f"another run is using {folder}", rival, cure)


def check_ours(folder: Path, names: Sequence[str]) -> None:
    """Raise :class:`InputError` if the folder holds files of these names that everypoint did not make."""
    if any((folder / sign).exists() for sign in (SOURCES, "report/summary.json")):
        return
    for name in names:
        path = folder / name
        if path.exists() and not _has_header(path):
            raise InputError(f"{path} would be overwritten", "everypoint did not make it", OTHER)


def check_sources(folder: Path, known: dict[str, RecordedSource], sources: dict[str, RecordedSource]) -> None:
    """Raise :class:`InputError` if a video would replace the results of another one that still exists.

    A video that was moved or copied is the same one. So is another content at the old path: then its results are made
    again.
    """
    for name, new in sources.items():
        old = known.get(name, new)
        if old.place != new.place and old.content != new.content and os.path.exists(old.place):
            why = f"{new.place} has the same name and would replace it"
            raise InputError(f"{folder / name} is the result of {old.place}", why, f"{OTHER}, or rename one of the two")


def _sources(plan: Plan) -> dict[str, RecordedSource]:
    entries = plan.videos.entries.items()
    return {name: RecordedSource.of(entry.files, plan.videos.source_content(name)) for name, entry in entries}


def make_folder(folder: Path, cure: str = f"check its permissions, or {OTHER}") -> None:
    """Make a folder unless it is there; raises :class:`ResourceError` if that, or writing into it, is not possible."""
    try:
        folder.mkdir(parents=True, exist_ok=True)
        if not os.access(folder, os.W_OK | os.X_OK):
            raise PermissionError(f"{folder} is not writable")
    except OSError as error:
        raise ResourceError(f"cannot write to {folder}", str(error), cure) from None
