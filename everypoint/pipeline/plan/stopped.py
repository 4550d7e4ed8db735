"""Tells before a run which stopped fits it continues, and which start again."""

import collections
from collections.abc import Iterable
from pathlib import Path

from everypoint.base.artifacts.runs.key import UNFINISHED, Key
from everypoint.base.artifacts.runs.stopped_fits import StoppedFit, latest_stopped, stopped_fits
from everypoint.errors import some
from everypoint.pipeline.jobs import resuming
from everypoint.pipeline.plan import changes
from everypoint.pipeline.plan.places import Places
from everypoint.pipeline.stages.framework.declaration import Step

FITS_SHOWN = 3


def sentences(places: Places, fits: Iterable[Step]) -> list[str]:
    """One sentence about those of a run's ``fits`` that go on, and one for each cause for which others start again."""
    continued, restarted = list[str](), collections.defaultdict[str, list[str]](list)
    search = resuming.Predecessors()
    for step in fits:
        result, key = Path(places.folder(step)), places.key(step)
        if fit := search.of(result, key):
            continued.append(_label(step, fit))
        elif fit := _abandoned(step, result):
            restarted[_cause(fit, key)].append(_label(step, fit))
    lines = [f"This run continues the stopped {_listed(continued)}."] if continued else []
    for cause, labels in list(restarted.items())[: changes.SENTENCES_SHOWN]:
        lines.append(f"This run starts the stopped {_listed(labels)} again from step 0, because {cause}.")
    return lines


def _abandoned(step: Step, result: Path) -> StoppedFit | None:
    """The latest stopped fit that has the video, the preset and the part of a step."""
    if not step.part:
        return latest_stopped(result.parent)
    return next(iter(stopped_fits(result.parents[1].glob(f".*/{UNFINISHED}*-{step.part}"))), None)


def _cause(fit: StoppedFit, wanted: Key) -> str:
    difference = changes.difference(fit.key, wanted)
    if resuming.differs_only_in_length(fit.key, wanted):
        return f"{difference} and {resuming.why_not_resumable(fit, wanted)}"
    return difference.replace("their", "its")


def _label(step: Step, fit: StoppedFit) -> str:
    place = f"part {step.part.replace('of', ' of ')}" if step.part else f"at step {fit.step:,}"
    return f"{step.video.name} ({step.name}, {place})"


def _listed(labels: list[str]) -> str:
    return f"{'fit' if len(labels) == 1 else 'fits'} of {some(sorted(labels), FITS_SHOWN)}"
