"""Finished models of a preset whose recipe has changed since. They keep their recipe, so they are not fitted again."""

from __future__ import annotations

from pathlib import Path

from everypoint.artifacts import atomic
from everypoint.artifacts.weights import torch_index

MARK = "former-recipe.txt"  # it outlasts the model, which Snakemake deletes before a new fit
NOTE = "This model keeps the recipe that it was fitted with. Delete this folder to fit the current one.\n"


def has_former_model(folder: Path) -> bool:
    """Whether a folder of the stage optimize belongs to a model that has not learned from long tracks."""
    if (folder / MARK).exists():
        return True
    index = torch_index(folder / "model.pt")
    return bool(index) and b"long_tracks" not in index


def mark(folder: Path) -> None:
    """Note that this folder keeps its recipe."""
    if not (folder / MARK).exists():
        atomic.write_text(folder / MARK, NOTE)
