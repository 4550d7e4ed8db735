"""Lets a fit continue from checkpoints that lie in the folder of another video's name, or of another length."""

import contextlib
import functools
import logging
import os
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.checkpoint import Checkpoints
from everypoint.base.artifacts.runs.fit_log import SNAPSHOTS
from everypoint.base.artifacts.runs.key import KEY_FILE, UNFINISHED, Key, files_in
from everypoint.base.artifacts.runs.stopped_fits import CHECKPOINTS, StoppedFit, stopped_fits
from everypoint.base.artifacts.runs.store import Store
from everypoint.base.host import system

STEPS = "optimize.steps"
OBSERVATIONS = ("events", SNAPSHOTS)  # the folders beside a fit's work. Its curve is part of each checkpoint

logger = logging.getLogger(__name__)


def why_total_steps_matter(key: Key) -> str:
    """Why this fit cannot resume from a checkpoint made with another ``optimize.steps``; empty if it can."""
    options: Mapping[str, Any] = key.options
    if "window_frames" in options:
        return "a finished temporal window cannot be trained further"
    is_on_long_tracks = "matches" not in key.parts["inputs"]
    if is_on_long_tracks or options["model.kind"] not in ("field", "pixels", "cadex"):
        return "the schedules of its method stretch with its length"
    mines = options.get("model.sampler.hard_share") and options["model.sampler.mining"] != "error-maps"
    has_plugins = any(options["optimize.extra_losses"].values()) or options["optimize.match_weights"]
    causes = {
        "model.losses.ramp_steps is not set": options["model.losses.ramp_steps"] is None,
        "optimize.decay is cosine": options["optimize.decay"] == "cosine",
        "model.sampler.mining is not error-maps": mines,
        "model.nvp.freeze_code is a share of the steps": options.get("model.nvp.freeze_code") is not None,
        "its plug-ins can read the number of steps": has_plugins,
    }
    found = " and ".join(cause for cause, holds in causes.items() if holds)
    return found and f"its schedules stretch with its length ({found})"


def differs_only_in_length(stopped: Key, wanted: Key) -> bool:
    """Whether two fits have the same inputs, code and options, apart from their number of steps."""

    def digest(key: Key) -> str:
        options = {path: value for path, value in key.parts.get("options", {}).items() if path != STEPS}
        return Key.of({**key.parts, "options": options, "inner": None}, {}).digest  # `inner` repeats the options

    return stopped.parts.get("inputs") == wanted.parts["inputs"] and digest(stopped) == digest(wanted)


def why_not_resumable(fit: StoppedFit, wanted: Key) -> str:
    """Why a fit that differs from the wanted one only in its length cannot become that one; empty if it can."""
    if cause := why_total_steps_matter(wanted):
        return cause
    last = min(fit.key.options[STEPS], wanted.options[STEPS])  # a last step logs a row that the other fit lacks
    return "" if fit.step < last else f"it is not before step {last:,}, the last of the shorter fit"


def work_folder(result: Path, key: Key) -> Path:
    """The folder with the checkpoints of the job that writes the folder ``result``."""
    return result.with_name(f"{UNFINISHED}{key.digest}") if "window_frames" in key.options else result / CHECKPOINTS


class Predecessors:
    """Finds the stopped fits that jobs continue. It lists each folder of results once, however many fits it has."""

    def __init__(self) -> None:
        self._matching = functools.cache(lambda root, pattern: stopped_fits(root.glob(pattern)))

    def of(self, result: Path, key: Key) -> StoppedFit | None:
        """The fit that the job of a result continues: that in its own folder, or else the furthest suitable one."""
        if own := StoppedFit.load(work := work_folder(result, key)):
            return own
        keyed, name = work.parent, CHECKPOINTS if work.name == CHECKPOINTS else f"{UNFINISHED}*"
        if keyed.match("*/*/*/.*"):  # RESULTS/VIDEO/STAGE/PRESET/.KEY
            others = self._matching(keyed.parents[3], f"[!.]*/{keyed.parents[1].name}/*/.*/{name}")
        else:  # FOLDER/STAGE/KEY, of a fit in Python
            others = self._matching(keyed.parent, f"*/{name}")
        suitable = (fit for fit in others if _can_become(fit, key, keyed.parent.name))
        return max(suitable, key=lambda fit: fit.step, default=None)


def _can_become(fit: StoppedFit, key: Key, preset: str) -> bool:
    """Whether a stopped fit is the beginning of the one with this key. A shorter variant keeps its checkpoints."""
    if fit.key.digest == key.digest:
        return True
    return fit.folder.parent.name == preset and differs_only_in_length(fit.key, key) and not why_not_resumable(fit, key)


def take_over(result: Path, key: Key, store: Store) -> None:
    """Prepare a job's folder of checkpoints: move a resumable fit into it, if there is one, and label it with ``key``.

    The caller holds the store's lock of ``key``.
    """
    work = work_folder(result, key)
    if (fit := Predecessors().of(result, key)) and fit.work != work and _remove_if_unused(work):
        with store.locked(key.parts["stage"], fit.key.digest, wait=False) as is_free:
            if is_free or fit.key.digest == key.digest:  # we hold that lock ourselves
                logger.info("continuing the stopped fit in %s", fit.folder)
                _move(fit, work)
    if fit := StoppedFit.load(work):
        Checkpoints(work, key.digest).adopt(fit.key.digest)
    key.save(work / KEY_FILE)  # last, so that the next try repeats what a kill has cut short


def _remove_if_unused(work: Path) -> bool:
    """Remove a job's folder of checkpoints unless it has one. Returns whether the folder is gone."""
    if not any(work.rglob("checkpoint-*.pt")):
        Checkpoints(work, fingerprint="").clear()
    return not work.exists()


def _move(fit: StoppedFit, work: Path) -> None:
    """Move a fit's snapshots and events, and then in one step its checkpoints."""
    for file in files_in(fit.folder, OBSERVATIONS):
        (work.parent / file).parent.mkdir(parents=True, exist_ok=True)
        with contextlib.suppress(FileNotFoundError):  # the jobs of a video's temporal windows share their events
            system.patiently(os.replace, fit.folder / file, work.parent / file)
    work.parent.mkdir(parents=True, exist_ok=True)
    system.patiently(os.rename, fit.work, work)
