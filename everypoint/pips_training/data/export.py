"""Export of training clips: every window of every sequence, drawn with its own seed, written as mp4 and npz.

Clips do not depend on each other, so jobs share an export by ranges of clips.
"""

from __future__ import annotations

import logging
from collections import Counter
from pathlib import Path
from typing import Any

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.base.host.progress import counted
from everypoint.config.pips_training import ExportOptions
from everypoint.errors import ArtifactError, InputError
from everypoint.pips_training.data import clip_files
from everypoint.pips_training.data.odyssey import OdysseyDataset
from everypoint.pips_training.data.pipeline import UnusableWindowError
from everypoint.pips_training.data.spatial import MARGIN

VERSION = 1  # of what a clip holds: raise it when the same options would give other clips
INDEX, MADE_WITH = "index.json", ".made_with.json"

log = logging.getLogger(__name__)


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


def export_clips(export: Export, chosen: range) -> dict[str, Any]:
    """Make the missing clips of a range. Returns the counts ``total``, ``clips``, and ``failed`` by reason.

    Errors of unreadable files are listed under ``unreadable``; the next run tries their clips again.
    """
    shape = export.options.frames, export.options.points
    failed, unreadable = Counter[str](), []
    for index in counted(chosen, "export", "clips", log):
        folder = clip_files.clip_folder(export.folder, index)
        if clip_files.is_whole(folder, shape):
            continue
        try:
            frames, table = export.drawn(index)
        except UnusableWindowError as reason:
            failed[str(reason)] += 1
        except (InputError, ArtifactError) as error:
            log.warning("clip %06d: %s", index, error)
            unreadable.append(str(error))
        else:
            number, stride, start = export.windows[index]
            source = {"sequence": export.sequences[number].name, "stride": stride, "start": start, "seed": export.seed}
            clip_files.write_clip(folder, frames, table, source)
    made = len(chosen) - failed.total() - len(unreadable)
    return {"total": len(chosen), "clips": made, "failed": dict(failed), "unreadable": unreadable}
