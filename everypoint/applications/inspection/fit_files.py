"""Finds the files that a fit has read. The key of each result names those of its inputs."""

import collections
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.runs import run_options
from everypoint.base.artifacts.runs.key import load_finished_key, stays_inside
from everypoint.base.artifacts.runs.plan_record import PlanRecord
from everypoint.base.artifacts.runs.stopped_fits import last_checkpoint
from everypoint.base.artifacts.runs.store import Store
from everypoint.data.video.cache import recall
from everypoint.errors import ArtifactError

MATCHES, LONG_TRACKS = "matches", "long_tracks"  # the stages from whose results a model learns
CONTENTS = {  # of the results of each stage, for messages
    MATCHES: "the table of matches is",
    LONG_TRACKS: "the long tracks are",
    "filter": "the filter's masks are",
    "flow": "the flows are",
    "features": "the features are",
    "depth": "the depth mask is",
    "sparse": "the matches of a sparse source are",
    "source_tracks": "the tracks of a source are",
}


class MissingInputError(ArtifactError):
    """A result that a fit has read is gone, as after ``everypoint clean`` or in a partial copy."""

    def __init__(self, stage: str) -> None:
        super().__init__(f"{CONTENTS[stage]} neither in the results nor in their store")


@dataclass(frozen=True)
class StageResult:
    """The ``folder`` of one result of a ``video``, which is that video's folder in the results of a run."""

    video: Path
    folder: Path

    def reads(self, argument: str) -> bool:
        """Whether its stage had this input."""
        return bool(self._digests(argument))

    def inputs(self, argument: str, stage: str = "") -> list[StageResult]:
        """The results that were given as an argument of its stage. ``stage`` has made them, if its name differs.

        Raises :class:`MissingInputError` if one is gone.
        """
        stage, found = stage or argument, []
        for digest in self._digests(argument):
            if not (folder := next(filter(load_finished_key, self._places(stage, digest)), None)):
                raise MissingInputError(stage)
            found.append(StageResult(self.video, folder))
        return found

    def file(self, argument: str, name: str) -> Path | None:
        """A file of the only result that was given as an argument; None if its stage had no such input."""
        return next((result.folder / name for result in self.inputs(argument)), None)

    def flow_parts(self) -> list[Path]:
        """The folders of all parts of its flows; raises :class:`MissingInputError` if one is gone."""
        (digest,), by_count = self._digests("flow"), collections.defaultdict[str, dict[str, Path]](dict)
        parts = [part for folder in self._places("flow", digest) for part in folder.glob("*of*/")]
        parts += [part for store in self._stores() for part in store.folder("flow").glob(f"{digest}-*of*/")]
        for part in filter(load_finished_key, parts):
            number, _, count = part.name.removeprefix(f"{digest}-").partition("of")
            by_count[count].setdefault(number, part)
        for count, found in by_count.items():  # other runs may have divided the flows into another number of jobs
            if str(len(found)) == count:
                return list(found.values())
        raise MissingInputError("flow")

    def _digests(self, argument: str) -> list[str]:
        key = load_finished_key(self.folder)
        inputs = key.parts.get("inputs") if key else None
        digests = inputs.get(argument) if isinstance(inputs, dict) else None
        if not isinstance(digests, list):
            return []
        return [digest for digest in digests if isinstance(digest, str) and digest.isalnum()]  # they become paths

    def _places(self, stage: str, digest: str) -> list[Path]:
        own = sorted((self.video / stage).glob(f"*-{digest}/"))
        return [*own, *(store.entry(stage, digest) for store in self._stores())]

    def _stores(self) -> list[Store]:
        results = self.video.absolute().parent
        shared = (recall(results / run_options.FILE, dict[str, Any]) or {}).get("store")
        return [Store.of(results), *([Store(results / shared)] if isinstance(shared, str) else [])]


@dataclass(frozen=True)
class FitFiles:
    """Where the model of one fit is, and what it learns from.

    Attributes:
        model: its file, or the last checkpoint of an unfinished fit; None if there is neither.
        fit: the result of the finished fit.
        planned: without a finished fit, the result from which the last run has planned to learn.
    """

    model: Path | None = None
    fit: StageResult | None = None
    planned: StageResult | None = None

    @classmethod
    def of(cls, video: Path, preset: str) -> FitFiles:
        """Those of a preset or variant, in one video's folder of results."""
        folder = video / "optimize" / preset
        if (folder / "model.pt").is_file():
            return cls(folder / "model.pt", StageResult(video, folder))
        if unpublished := _finished_job(video, f"optimize.{preset}"):
            return cls(unpublished / "model.pt", StageResult(video, unpublished))
        planned = _planned_inputs(video).get(preset)
        return cls(last_checkpoint(folder), planned=StageResult(video, planned) if planned else None)

    def learned_from(self, stage: str) -> StageResult | None:
        """The result of a stage that the fit reads; None if it reads none, or if that is not recorded.

        Raises :class:`MissingInputError` if it is gone.
        """
        if self.fit:
            return next(iter(self.fit.inputs(stage)), None)
        return self.planned if self.planned and self.planned.folder.parent.name == stage else None


def fits_in(video: Path) -> list[str]:
    """The presets that have a model, a checkpoint, or something to learn from in one video's folder of results."""
    folders = video.glob("optimize/[!.]*/")
    fitted = {folder.name for folder in folders if (folder / "model.pt").is_file() or last_checkpoint(folder)}
    return sorted(fitted | _planned_inputs(video).keys())


def frames_folder(video: Path) -> Path:
    """The folder with a video's frames. Until its first preset has finished, they are not at their documented path."""
    published = video / "frames"
    return published if (published / "video.json").is_file() else _finished_job(video, "frames") or published


def _finished_job(video: Path, log_name: str) -> Path | None:
    """The folder of the result that the last run has planned under this name; None unless it is finished."""
    video = video.absolute()
    for jobs in PlanRecord.load(video.parent).videos.get(video.name, {}).values():
        if (job := jobs.get(log_name)) and stays_inside(job.folder) and job.is_finished(video):
            return video / job.folder
    return None


def _planned_inputs(video: Path) -> dict[str, Path]:
    """By preset, the folder of the finished matches or long tracks that the last run has planned for its fit."""
    video, found = video.absolute(), {}
    for preset, jobs in PlanRecord.load(video.parent).videos.get(video.name, {}).items():
        own = [job for name, job in jobs.items() if name.partition(".")[0] in (MATCHES, LONG_TRACKS)]
        # A preset that trains another's model further can have two, and the record does not tell them apart.
        if len(own) == 1 and stays_inside(own[0].folder) and own[0].is_finished(video):
            found[preset] = video / own[0].folder
    return found
