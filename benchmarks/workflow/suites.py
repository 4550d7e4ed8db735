"""Reads ``benchmarks/suites.yaml``, the list of all that ``make results`` measures."""

import functools
from pathlib import Path
from typing import Any, Literal

import yaml
from pydantic import BaseModel, ConfigDict

BENCHMARKS = Path(__file__).resolve().parents[1]
LIST = BENCHMARKS / "suites.yaml"


class Strict(BaseModel):
    """A section of a list, in which a misspelt key is an error."""

    model_config = ConfigDict(extra="forbid", frozen=True)


class Tracker(Strict):
    """A preset with changed options, or Lucas-Kanade."""

    preset: str
    options: dict[str, Any] = {}


class Clips(Strict):
    """Some clips of one source in ``accuracy/clips.py``, and how they are changed."""

    source: str
    names: list[str] = []
    numbers: tuple[int, int] | None = None  # the first and the last seed of a generated source, in place of names
    suffix: str = ""  # tells several versions of a clip apart
    mode: Literal["first", "strided"] = "first"
    frames: int | None = None  # keep only the first ones
    size: tuple[int, int] | None = None  # (H, W)
    points: int | None = None  # so many queries in the first frame: labelled ones first, and then random ones
    noise: float = 0.0  # standard deviation, in levels
    crf: int | None = None  # of H.264, after the noise
    mirrored: bool = False

    @property
    def members(self) -> list[str]:
        """The names by which the source knows the clips."""
        return self.names if self.numbers is None else [str(n) for n in range(self.numbers[0], self.numbers[1] + 1)]


class Measurement(Strict):
    """What suites and scripts have in common."""

    trackers: list[str] = []
    timing: bool = False  # it runs alone
    by_name: bool = False  # it runs only if SUITES names it
    revision: int = 1  # raise it if the data, the scoring or the script changes


class Suite(Measurement):
    """Clips that each of some trackers tracks, and the functions of ``accuracy/scores.py`` that score them."""

    clips: list[Clips]
    scores: list[str] = ["tapvid"]


class Script(Measurement):
    """A script of benchmarks/ with its arguments. The first table that it prints is the result."""

    command: str


class Catalogue(Strict):
    """The whole list."""

    trackers: dict[str, Tracker]
    suites: dict[str, Suite]
    scripts: dict[str, Script] = {}
    unrepeatable: list[str] = []  # files of results that no script of this repository measures
    gate: list[Suite] = []
    probes: list[Suite] = []  # one without a list of trackers is for all

    def probes_of(self, tracker: str) -> list[Suite]:
        """The suites whose clips tell whether a tracker's tracks have changed."""
        return [suite for suite in self.probes if not suite.trackers or tracker in suite.trackers]

    @property
    def measurements(self) -> dict[str, Suite | Script]:
        """Suites and scripts by name."""
        return {**self.suites, **self.scripts}


@functools.cache
def catalogue(path: Path = LIST) -> Catalogue:
    """The validated list."""
    return Catalogue.model_validate(yaml.safe_load(path.read_text("utf-8")))
