"""The previous generation of expensive results, which a run restores instead of computing it again.

Snakemake deletes the outputs of a job when it starts. Before that, they get hard links in a folder that is named after
their origin. That folder appears at once and describes itself, so a kill can pair no file with another's origin.

Outputs of unknown origin are set aside too. No run can restore them, so none deletes them either.
"""

from __future__ import annotations

import dataclasses
import filecmp
import os
import shutil
import time
from pathlib import Path

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.base.artifacts.runs.set_aside import FOLDER, remove
from everypoint.data.assets.hub import link_or_copy
from everypoint.data.video.cache import recall
from everypoint.pipeline.plan.patches.origins import Job, Made, Origins

DESCRIPTION = "made.json"


class PreviousResults:
    """Sets the outputs of jobs aside, and restores them."""

    def __init__(self, origins: Origins) -> None:
        self._origins = origins

    def has(self, job: Job) -> bool:
        """Whether what a job would make now has been set aside."""
        if not (Path(job.output[0]).parent / FOLDER).is_dir() or (folder := self._wanted(job)) is None:
            return False
        return all((folder / Path(file).name).exists() for file in job.output) and self._made_in(folder) is not None

    def would_drop(self, job: Job) -> bool:
        """Whether replacing the present outputs of a job deletes an earlier generation."""
        made = self._restorable(job)
        if made is None:
            return len(_generations(job)) > 1
        return any(folder != _folder(job, made.origin, made.edition) for folder in _generations(job))

    def _restorable(self, job: Job) -> Made | None:
        """How the outputs of a job were made, if they are complete and their origin is known."""
        made = self._origins.made(job)
        return made if made and made.origin and all(map(os.path.exists, job.output)) else None

    def keep(self, job: Job, *, is_recorded: bool = True) -> None:
        """Set the outputs of a job aside, of which the first must exist.

        ``is_recorded`` is False if a killed run may have replaced them without noting their origin.
        """
        made = self._restorable(job) if is_recorded else None
        if made is None:
            _keep_without_origin(job)
            return
        folder = _folder(job, made.origin, made.edition)
        if not folder.exists():
            with atomic.atomic_path(folder) as temporary:
                atomic.write_json(temporary / DESCRIPTION, dataclasses.asdict(made))
                for file in map(Path, job.output):
                    _link(file, temporary / file.name)
        elif os.path.isfile(job.output[0]):
            _keep_without_origin(job)  # in case another file of the same origin has taken that folder
        os.utime(folder)

    def restore(self, job: Job) -> None:
        """Replace the outputs of a job with those that :meth:`has` has found."""
        if (folder := self._wanted(job)) is None or (made := self._made_in(folder)) is None:
            return
        self._origins.note(job, dataclasses.replace(made, origin=""))
        for file in map(Path, job.output):
            remove(file)
            with atomic.atomic_path(file) as temporary:
                _link(folder / file.name, temporary)
            os.utime(file)  # so that Snakemake makes its readers again, also in a later run
        self._origins.note(job, dataclasses.replace(made, since=time.time()))
        remove(folder)
        self.prune(job)

    def prune(self, job: Job) -> None:
        """Delete all generations of a job's outputs but the one that was set aside last."""
        for folder in sorted(_generations(job), key=os.path.getmtime)[:-1]:
            shutil.rmtree(folder, ignore_errors=True)

    def _wanted(self, job: Job) -> Path | None:
        made = self._origins.made(job)
        return _folder(job, self._origins.origin(job), made.edition) if made else None

    @staticmethod
    def _made_in(folder: Path) -> Made | None:
        return recall(folder / DESCRIPTION, Made)


def _keep_without_origin(job: Job) -> None:
    """Set the existing outputs of a job aside until ``everypoint clean``, unless a generation has them already."""
    first = Path(job.output[0])
    copies = filter(Path.is_file, (folder / first.name for folder in _generations(job)))
    stamp = fingerprint_of([first.name, first.stat().st_size, first.stat().st_mtime_ns])
    folder = first.parent / FOLDER / f"unknown-{stamp[:12]}"
    if not folder.exists() and not any(filecmp.cmp(first, copy) for copy in copies):
        with atomic.atomic_path(folder) as temporary:
            temporary.mkdir()
            for file in filter(Path.exists, map(Path, job.output)):
                _link(file, temporary / file.name)


def _generations(job: Job) -> list[Path]:
    first = Path(job.output[0])
    return list((first.parent / FOLDER).glob(f"{first.stem}-*"))


def _folder(job: Job, origin: str, edition: int) -> Path:
    first = Path(job.output[0])
    return first.parent / FOLDER / f"{first.stem}-{origin[:12]}-{edition}"


def _link(source: Path, target: Path) -> None:
    if not source.is_dir():
        link_or_copy(source, target)
        return
    target.mkdir()
    for item in source.iterdir():
        _link(item, target / item.name)
