"""Finds the fits that have begun and not finished. Nothing here needs torch.

VIDEO/optimize/PRESET/.KEY/checkpoints          beside the fit's curve and snapshots
VIDEO/window/PRESET/.KEY/unfinished-KEY-PART    the work of one job of temporal windows

Either folder has a key file with the whole key of the fit.
"""

import contextlib
from collections.abc import Iterable
from pathlib import Path
from typing import NamedTuple

from everypoint.base.artifacts.checkpoint import newest_checkpoint, step_of
from everypoint.base.artifacts.runs.key import KEY_FILE, Key, load_key

CHECKPOINTS = "checkpoints"


class StoppedFit(NamedTuple):
    """A fit with checkpoints. Its job may also be running still."""

    work: Path  # the folder with its checkpoints
    key: Key  # of the result that it was to give
    step: int  # of its newest checkpoint; 0 for temporal windows, of which each has its own
    saved: float  # the time of that checkpoint, or of a file of the windows

    @classmethod
    def load(cls, work: Path) -> StoppedFit | None:
        """The fit whose work is in a folder; None if it has saved nothing."""
        is_whole = work.name == CHECKPOINTS
        with contextlib.suppress(OSError):  # its job has just finished
            file = newest_checkpoint(work) if is_whole else next(filter(Path.is_file, work.rglob("[!.]*")), None)
            if file and (key := load_key(work / KEY_FILE)):
                return cls(work, key, step_of(file) if is_whole else 0, file.stat().st_mtime)
        return None

    @property
    def folder(self) -> Path:
        """The folder of its result, with its curve and its snapshots."""
        return self.work.parent

    @property
    def progress(self) -> str:
        """``step 1,500 of 100,000``."""
        return f"step {self.step:,} of {self.key.options['optimize.steps']:,}"


def stopped_fits(folders: Iterable[Path]) -> list[StoppedFit]:
    """The fits whose work is in these folders, the most recent one first."""
    return sorted(filter(None, map(StoppedFit.load, folders)), key=lambda fit: fit.saved, reverse=True)


def latest_stopped(preset: Path) -> StoppedFit | None:
    """The most recent fit in the folder ``VIDEO/optimize/PRESET``, if that is unfinished."""
    fits = stopped_fits(preset.glob(f".*/{CHECKPOINTS}"))
    return fits[0] if fits and not _has_newer_model(preset, fits[0].saved) else None


def _has_newer_model(preset: Path, time: float) -> bool:
    with contextlib.suppress(OSError):
        return any(model.stat().st_mtime > time for model in preset.glob(".*/model.pt"))
    return True  # a run is just replacing one


def last_checkpoint(path: Path) -> Path | None:
    """The newest checkpoint of a fit. ``path`` is its folder, or that of a preset whose latest fit is unfinished."""
    stopped = latest_stopped(path)
    return newest_checkpoint((stopped.folder if stopped else path) / CHECKPOINTS)
