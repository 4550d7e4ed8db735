"""Checkpoints of a run: the newest two are kept, and the newest undamaged one is loaded.

If the fingerprint differs, such as the key of a fit, the run starts from scratch.
"""

from __future__ import annotations

import contextlib
import logging
import os
from pathlib import Path
from typing import Any

from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.folder import sha256_of
from everypoint.base.artifacts.read_errors import is_damage, retried
from everypoint.base.artifacts.runs.removal import classify, remove, unrecorded
from everypoint.errors import ArtifactError

logger = logging.getLogger(__name__)
KEEP = 2


class Checkpoints:
    """The checkpoints of one run, in one folder."""

    def __init__(self, folder: str | os.PathLike[str], fingerprint: str) -> None:
        self.folder, self.fingerprint = Path(folder), fingerprint
        self._useless: list[Path] = []  # checkpoints that are damaged or of other runs; the next save removes them

    def save(self, step: int, state: dict[str, Any]) -> Path:
        """Write the state after ``step`` steps, and keep only the checkpoint before it. Later ones are abandoned."""
        import torch  # `status` and the plan look for checkpoints without it

        path = self.folder / f"checkpoint-{step:08d}.pt"
        atomic.write_with(path, lambda file: torch.save({"step": step, **state}, file))
        note = path.with_suffix(".json")
        atomic.write_json(note, {"fingerprint": self.fingerprint, "sha256": sha256_of(path), "step": step})
        old = [other for other in self._useless if other != note]
        old += [other for other in _notes(self.folder) if other.name > note.name]
        for other in old + [other for other in _notes(self.folder) if other not in old][KEEP:]:
            other.with_suffix(".pt").unlink(missing_ok=True)
            other.unlink(missing_ok=True)
        self._useless = []
        return path

    def load(self) -> dict[str, Any] | None:
        """The state in the newest undamaged checkpoint of this run, or None."""
        self._useless, problems = [], ""
        for note in _notes(self.folder):
            path = note.with_suffix(".pt")
            try:
                state = self._read(path, atomic.read_json(note))
            except (ArtifactError, OSError, KeyError, TypeError) as error:
                if not is_damage(error):  # the next save would delete it
                    raise ArtifactError(f"{path} cannot be read", cure="check its permissions") from error
                problems += f"cannot use {path}: {error} "
                self._useless.append(note)
                continue
            if state is not None:
                if problems:
                    logger.warning("%sContinuing from the previous one, %s", problems, path)
                return state
            logger.info("%s belongs to other options or matches", path)
            self._useless.append(note)
        if problems:
            logger.warning("%sNo other checkpoint is left: starting from scratch", problems)
        return None

    @retried
    def _read(self, path: Path, note: dict[str, Any]) -> dict[str, Any] | None:
        """The state in a checkpoint, or None if it belongs to another run."""
        import torch

        if note["fingerprint"] != self.fingerprint:
            return None
        if sha256_of(path) != note["sha256"]:
            raise ArtifactError(f"{path.name} is damaged", "its hash differs")
        return torch.load(path, map_location="cpu", weights_only=True)

    def adopt(self, fingerprint: str) -> None:
        """Make the checkpoints of the run with another fingerprint those of this one."""
        for note in _notes(self.folder) if fingerprint != self.fingerprint else ():
            with contextlib.suppress(ArtifactError, KeyError, TypeError):  # `load` reports that it is damaged
                if (content := atomic.read_json(note))["fingerprint"] == fingerprint:
                    atomic.write_json(note, content | {"fingerprint": self.fingerprint})

    def clear(self) -> None:
        """Remove all checkpoints and their key file, after the run has finished."""
        if self.folder.exists():
            ours, _ = classify([self.folder], unrecorded, root=self.folder)  # a user's own copies stay
            remove(ours, root=self.folder)
            if not any(self.folder.iterdir()):
                self.folder.rmdir()


def newest_checkpoint(folder: Path) -> Path | None:
    """The file of the newest complete checkpoint in a folder."""
    return next(filter(Path.is_file, (note.with_suffix(".pt") for note in _notes(folder))), None)


def step_of(checkpoint: Path) -> int:
    """The number of steps before a checkpoint."""
    return int(checkpoint.stem.removeprefix("checkpoint-"))


def _notes(folder: Path) -> list[Path]:
    """The files that describe the checkpoints in a folder, the newest first."""
    return sorted(folder.glob(f"checkpoint-{'[0-9]' * 8}.json"), reverse=True)
