"""Export of training clips: every window of every sequence, drawn with its own seed, written as mp4 and npz.

Clips do not depend on each other, so jobs share an export by ranges of clips. A window that gives no clip leaves its
reason in ``.failed`` and is not tried again.
"""

from __future__ import annotations

import logging
import os
import time
from collections import Counter
from pathlib import Path
from typing import Any

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.base.host.progress import Progress
from everypoint.config.pips_training import ExportOptions
from everypoint.errors import ArtifactError, InputError
from everypoint.pipeline.pips_training.data import clip_files
from everypoint.pipeline.pips_training.data.odyssey import OdysseyDataset
from everypoint.pipeline.pips_training.data.pipeline import REASONS, Drawn
from everypoint.pipeline.pips_training.data.spatial import MARGIN

VERSION = 1  # of what a clip holds: raise it when the same options would give other clips
INDEX, MADE_WITH = "index.json", ".made_with.json"

log = logging.getLogger(__name__)


# ------------------------------------------------------------------------------------------------------- index


def write_index(folder: str | Path, options: ExportOptions, seed: int) -> dict[str, Any]:
    """Write ``index.json``, which lists the sequences and everything that the clips depend on. Returns its content.

    Raises :class:`InputError` if there is no root, if it gives no clip, or if the folder contains clips made with other
    options, another seed or other sequences.
    """
    if options.root is None:
        raise InputError("no clips can be exported", "export.root is not set", "set it to the folder of PointOdyssey")
    source = OdysseyDataset(options, seed)
    places = {"root", "folder", "name", "shards"}
    depends = {
        "version": VERSION,
        "seed": seed,
        "options": options.model_dump(mode="json", exclude=places),
        "sequences": [{"name": one.name, "frames": one.count} for one in source.sequences],
    }
    index = {**depends, "clips": len(source), "root": str(Path(options.root).absolute()), "name": options.name}
    index["fingerprint"] = fingerprint_of(depends)
    # Snakemake deletes index.json before it runs the job again, so a second file records what the clips were made with.
    there = Path(folder) / MADE_WITH
    if there.exists() and atomic.read_json(there) != {"fingerprint": index["fingerprint"]}:
        raise InputError(
            f"{folder} contains clips made with other options or from other sequences",
            cure="change export.name, or delete that folder",
        )
    atomic.write_json(there, {"fingerprint": index["fingerprint"]})
    atomic.write_json(Path(folder) / INDEX, index)
    return index


class Export(OdysseyDataset):
    """The export that a folder's ``index.json`` describes; raises :class:`InputError` if its source has changed."""

    def __init__(self, folder: str | Path) -> None:
        self.folder = Path(folder)
        index = atomic.read_json(self.folder / INDEX)
        options = ExportOptions.model_validate({**index["options"], "root": index["root"], "name": index["name"]})
        resize = tuple(max(part, side + MARGIN) for part, side in zip(options.resize, options.size, strict=True))
        super().__init__(options.model_copy(update={"resize": resize}), index["seed"])
        if [{"name": one.name, "frames": one.count} for one in self.sequences] != index["sequences"]:
            what = f"{options.root} has changed since {self.folder / INDEX} was made"
            raise InputError(what, cure="add --forcerun index")


# ------------------------------------------------------------------------------------------------------ writer


def export_clips(export: Export, chosen: range) -> dict[str, Any]:
    """Make all missing clips of a range. Returns ``{"total", "clips", "failed": {reason: count}}`` of its files.

    Errors of unreadable files are listed under ``unreadable``; the next run tries their clips again. Raises
    :class:`everypoint.errors.ResourceError` if the disk is full and :class:`MissingPackageError` without
    albumentations.
    """
    options = export.options
    label = f"{options.frames}{'_A' * options.augment}_em00_{options.name}_{time.strftime('%H%M%S')}"
    unreadable: list[str] = []
    rest = [index for index in chosen if not _is_settled(export, index)]
    settled = len(chosen) - len(rest)
    if settled:
        log.info("%d of %d clips are already done", settled, len(chosen))
    with Progress(len(chosen), label, unit="clips", skipped=settled) as progress:
        for step, index in enumerate(rest, 1):
            start = time.monotonic()
            try:
                drawn = export.drawn(index)
            except (InputError, ArtifactError) as error:
                log.warning("clip %06d: %s", index, error)
                unreadable.append(str(error))
            else:
                read = time.monotonic() - start
                _write(export, index, drawn)
                times = f"rtime {read:.2f}; itime {time.monotonic() - start:.2f}"
                log.info("%s; step %06d/%d; this_step %06d; %s", label, step, len(chosen), index, times)
            progress.advance()
    reasons = Counter(_reason(export, index) for index in chosen)
    failed = {name: reasons[name] for name in REASONS}
    there = sum(os.path.exists(clip_files.clip_folder(export.folder, i) / clip_files.TRACKS) for i in chosen)
    return {"total": len(chosen), "clips": there, "failed": failed, "unreadable": unreadable}


def _write(export: Export, index: int, drawn: Drawn) -> None:
    """Write a clip, or the reason why the window gives none."""
    if drawn.frames is None:
        log.info("%s%s", drawn.text, " x" * (drawn.reason == "valid"))
        atomic.write_json(_failed(export, index), {"reason": drawn.reason, "text": drawn.text})
        return
    if drawn.text:
        log.info("%s", drawn.text)
    number, stride, start = export.windows[index]
    source = {"sequence": export.sequences[number].name, "stride": stride, "start": start, "seed": export.seed}
    clip_files.write_clip(clip_files.clip_folder(export.folder, index), drawn.frames, drawn.table, source)


def _failed(export: Export, index: int) -> Path:
    return export.folder / ".failed" / f"{index // 1000:03d}" / f"{index:06d}.json"


def _is_settled(export: Export, index: int) -> bool:
    """Whether the clip is complete, or the reason why the window gives none is recorded."""
    shape = export.options.frames, export.options.points
    return clip_files.is_whole(clip_files.clip_folder(export.folder, index), shape) or bool(_reason(export, index))


def _reason(export: Export, index: int) -> str | None:
    path = _failed(export, index)
    try:
        reason = atomic.read_json(path)["reason"] if path.exists() else None
    except (ArtifactError, KeyError, TypeError):
        return None
    return reason if reason in REASONS else None
