"""Tells before a run which finished results it will replace or remove, and why."""

from __future__ import annotations

import json
import logging
from collections.abc import Iterable
from pathlib import Path

from everypoint.base.artifacts.runs import run_options
from everypoint.config.effects import flat_options
from everypoint.config.extensions.used import plugins_in
from everypoint.config.user import Config
from everypoint.config.variants import runs_of
from everypoint.errors import shown, some

OF_NO_RESULT = {
    "methods",
    "device",
    "overlay",
    "report",
    "table",
    "exports",
    "plugin_code",
    *run_options.OF_THE_MACHINE,
}
OPTIONS_SHOWN = 3
OPTIONS = "options have changed"
FILES, FORCED, UPDATED = "their files have changed", "that was requested", "everypoint has been updated"
WEIGHTS, DAMAGED = "DINOv2's weights were missing then", "their stored files are missing or damaged"
UNRECORDED = "the records of how they were made are missing"

logger = logging.getLogger(__name__)


def changed_options(results: Path, config: Config) -> str:
    """Name the options that differ from those of the last run: ``options have changed (frames.start: 0 -> 100)``."""
    last = run_options.load_run_options(results)
    then, now = (flat_options(one.model_dump(mode="json", exclude=OF_NO_RESULT)) for one in (last, config))
    changes = [
        f"{path}: " + " -> ".join(json.dumps(values[path]) if path in values else "unset" for values in (then, now))
        for path in then | now
        if then.get(path, {}) != now.get(path, {}) and (then.get(path), now.get(path)) != (None, None)
    ]
    named = f"{OPTIONS} ({shown(some(changes, OPTIONS_SHOWN))})" if changes else ""
    return " and ".join(filter(None, [named, edited_plugins(results, config)])) or OPTIONS


def edited_plugins(results: Path, config: Config) -> str:
    """Name the plug-ins whose code differs from that of the last run; empty if there are none."""
    if not config.plugin_code:
        return ""
    last = run_options.load_run_options(results)
    # Earlier releases recorded no versions, which is the same as empty ones.
    then = dict.fromkeys(plugins_in(*(run.preset for run in runs_of(last).values())), "") | last.plugin_code
    edited = [name for name, version in config.plugin_code.items() if then.get(name, version) != version]
    return f"the code of the plug-in {shown(some(edited, OPTIONS_SHOWN))} has changed" if edited else ""


def dropped_generation(what: str) -> str:
    """The warning that a run deletes results which an earlier one has set aside."""
    return (
        f"WARNING: only one generation is kept, so this run deletes for good what an earlier change has set aside: "
        f"{what}. To keep that, go back to it first, or name another folder for the results."
    )


def tell(sentences: Iterable[str]) -> None:
    """Show these sentences at the start of a run."""
    for sentence in sentences:
        logger.warning("%s", sentence, extra={"in_summary": False})
