"""Finished models of a preset whose recipe has changed since. They keep their recipe, so they are not fitted again."""

from __future__ import annotations

import contextlib
import itertools
import pickletools
from pathlib import Path

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.weights import torch_index

MARK = "former-recipe.txt"  # it outlasts the model, which Snakemake deletes before a new fit
NOTE = "This model keeps the recipe that it was fitted with. Delete this folder to fit the current one.\n"
WHOLE = "whole-video.txt"
WHOLE_NOTE = "This model covers the whole video at once. Delete this folder to fit it in temporal windows.\n"


def whole_frames(folder: Path) -> float:
    """The frames of the single model in a folder of the stage optimize; 0 without one, infinite if it is marked."""
    if (folder / WHOLE).exists():
        return float("inf")
    with contextlib.suppress(ValueError):  # the file's operations are listed, never carried out
        operations = itertools.islice(pickletools.genops(torch_index(folder / "model.pt")), 100)
        values = (value for operation, value, _ in operations if value is not None and "PUT" not in operation.name)
        return next((int(value) for key, value in itertools.pairwise(values) if key == "frames"), 0)
    return 0


def mark(folder: Path, name: str, *, marked: bool = True) -> None:
    """Note whether this folder keeps its recipe (``MARK``), or a single model of a long video (``WHOLE``)."""
    if not marked:
        (folder / name).unlink(missing_ok=True)
    elif not (folder / name).exists():
        atomic.write_text(folder / name, WHOLE_NOTE if name == WHOLE else NOTE)


def has_former_model(folder: Path) -> bool:
    """Whether a folder of the stage optimize belongs to a model that has not learned from long tracks."""
    if (folder / MARK).exists():
        return True
    index = torch_index(folder / "model.pt")
    return bool(index) and b"long_tracks" not in index
