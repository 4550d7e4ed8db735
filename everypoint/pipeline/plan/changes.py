"""Tells why jobs run, from the difference between the key of a result and the one that is wanted."""

import collections
import json
import logging
from collections.abc import Iterable
from typing import Any, NamedTuple

from everypoint.base.artifacts.runs.key import Key
from everypoint.errors import shown, some
from everypoint.pipeline.plan.display.view import count

OPTIONS_SHOWN, SENTENCES_SHOWN = 3, 8
OPTIONS, FILES, INPUTS = "options have changed", "their files have changed", "their inputs have changed"
FORCED, MISSING, DAMAGED = "that was requested", "its result is missing", "their files are missing or damaged"
NAMES = "their names have changed"
UNKNOWN = "they are unfinished, or an earlier release has made them in another way"
NO_CODE = "an earlier release has not recorded the code that made them"
KEPT = "The store keeps the former results until `everypoint clean`."

logger = logging.getLogger(__name__)


class Change(NamedTuple):
    """What a job of a run does to one result."""

    video: str
    stage: str
    cause: str  # for which it replaces a finished result; empty if there is none
    is_restored: bool = False
    is_kept: bool = False


def difference(found: Key | None, wanted: Key) -> str:
    """Why a result with the key ``found`` is outdated: ``options have changed (frames.start: 0 -> 100)``."""
    if found is None or not found.parts:
        return UNKNOWN
    if found.digest == wanted.digest:
        return NAMES
    then, now, causes = found.parts, wanted.parts, []
    if options := _changed_options(found, wanted):
        causes.append(f"{OPTIONS} ({shown(some([_values(path, found, wanted) for path in options], OPTIONS_SHOWN))})")
    if plugins := _differing(then.get("plugins"), now.get("plugins")):
        causes += [] if options else [f"the code of the plug-in {shown(some(plugins, OPTIONS_SHOWN))} has changed"]
    if (files := _differing(then.get("code"), now.get("code"))) and not options:  # other options may use other code
        causes.append(f"the code in {shown(some(files, OPTIONS_SHOWN))} has changed" if "code" in then else NO_CODE)
    phrases = {
        "version": f"an update of everypoint has corrected the stage {now.get('stage')}",
        "files": FILES,
        "weights": "" if options else "their weights have changed",
        "missing weights": "DINOv2's weights "
        + ("are missing now" if "missing weights" in now else "were missing then"),
    }
    causes += [phrase for part, phrase in phrases.items() if phrase and then.get(part) != now.get(part)]
    return " and ".join(causes) or INPUTS


def _changed_options(found: Key, wanted: Key) -> list[str]:
    """The paths of the options that the user has changed, and not those that only begin or cease to count."""
    then, now = (key.parts.get("options", {}) for key in (found, wanted))
    changed = {*_differing(found.options, wanted.options), *(then.keys() & now.keys())}
    return [path for path in _differing(then, now) if path in changed]


def _differing(then: Any, now: Any) -> list[str]:
    then, now = then or {}, json.loads(json.dumps(now or {}))  # as a key file has them
    return [name for name in then | now if then.get(name, ...) != now.get(name, ...)]


def _values(path: str, found: Key, wanted: Key) -> str:
    values = [json.dumps(key.options[path]) if path in key.options else "unset" for key in (found, wanted)]
    return f"{path}: {' -> '.join(values)}" if values[0] != values[1] else f"the content of {path}"


def sentences(changes: Iterable[Change]) -> list[str]:
    """One sentence per cause for which a run replaces results, and one about those that it restores."""
    changes, by_cause = list(changes), collections.defaultdict(list)
    causes = {change.video: change.cause for change in reversed(changes) if change.cause not in ("", INPUTS)}
    for change in changes:
        if change.cause:
            by_cause[causes.get(change.video, INPUTS) if change.cause == INPUTS else change.cause].append(change)
    lines = [f"This run replaces {_described(group)}, because {cause}." for cause, group in by_cause.items()]
    if len(lines) > SENTENCES_SHOWN:
        lines[SENTENCES_SHOWN:] = [f"The logs of the jobs have {count(len(lines) - SENTENCES_SHOWN, 'more cause')}."]
    lines += [KEPT] * any(change.cause and change.is_kept for change in changes)
    if restored := [change for change in changes if change.is_restored]:
        lines.append(f"This run restores {_described(restored)} from the store.")
    return lines


def _described(changes: list[Change]) -> str:
    """``3 finished results of a and b (optimize: 1, tracks: 2)``."""
    stages = sorted(collections.Counter(change.stage for change in changes).items())
    videos, stages_text = some(sorted({change.video for change in changes}), 2), (f"{of}: {n}" for of, n in stages)
    return f"{count(len(changes), 'finished result')} of {videos} ({', '.join(stages_text)})"


def tell(lines: Iterable[str]) -> None:
    """Show these sentences at the start of a run."""
    for sentence in lines:
        logger.warning("%s", sentence, extra={"in_summary": False})
