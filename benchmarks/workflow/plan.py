"""Which rows are outdated, and where their jobs store clips, tracks and rows.

python -m benchmarks.workflow.plan    # lists the outdated rows
"""

import functools
from collections.abc import Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import NamedTuple

from benchmarks.workflow import digests
from benchmarks.workflow.probes import Probes
from benchmarks.workflow.records import RESULTS, Row, read_rows, write_rows
from benchmarks.workflow.suites import BENCHMARKS, Catalogue, Suite, catalogue
from everypoint.errors import ConfigError

STORE = BENCHMARKS / "out"


class Part(NamedTuple):
    """The rows that one job measures: those of one tracker in a suite, or all of a script."""

    name: str
    tracker: str = ""


@dataclass(frozen=True)
class Plan:
    """A list of measurements with its committed ``results``. Each path in ``store`` contains a digest of its inputs.

    With ``again``, all rows count as outdated. That measures new times after a change that leaves the tracks equal.
    """

    catalogue: Catalogue
    results: Path = RESULTS
    store: Path = STORE
    again: bool = False
    _versions: dict[str, str] = field(default_factory=dict, init=False)  # of the trackers

    @property
    def probes(self) -> Probes:
        """What tells whether tracks have changed."""
        return Probes(self.catalogue, self.results / "probes", self.store)

    @property
    def parts(self) -> list[Part]:
        """All parts of the list."""
        suites = [Part(name, tracker) for name, suite in self.catalogue.suites.items() for tracker in suite.trackers]
        return [*suites, *map(Part, self.catalogue.scripts)]

    def trackers_of(self, part: Part) -> list[str]:
        """The trackers on whose tracks a part's rows depend."""
        return [part.tracker] if part.tracker else self.catalogue.scripts[part.name].trackers

    def digest(self, part: Part) -> str:
        """The digest that a part's rows have if they are current. It may track the probe clips."""
        for name in set(self.trackers_of(part)) - set(self._versions):
            self._versions[name] = self.probes.current(name).version
        versions, of = [self._versions[name] for name in self.trackers_of(part)], self.catalogue.measurements[part.name]
        method = [digests.clips_digest(of), of.scores] if isinstance(of, Suite) else [of.revision, of.command]
        return digests.digest([method, versions])

    def committed_rows(self, part: Part) -> list[Row]:
        """The rows that the file in ``results`` has of a part."""
        rows = read_rows(self.results / f"{part.name}.csv")
        return [row for row in rows if not part.tracker or row["tracker"] == part.tracker]

    def is_current(self, part: Part) -> bool:
        """Whether the committed rows were measured with today's clips, and with trackers that give today's tracks."""
        recorded = {row["digest"] for row in self.committed_rows(part)}
        return not self.again and any(recorded) and recorded == {self.digest(part)}

    def outdated(self, names: Sequence[str] = (), trackers: Sequence[str] = ()) -> list[Part]:
        """The outdated parts of some measurements, by default of all but those that run only on request."""
        measurements = self.catalogue.measurements
        for given, known in ((names, measurements), (trackers, self.catalogue.trackers)):
            if unknown := sorted(set(given) - set(known)):
                raise ConfigError(f"suites.yaml has no {unknown[0]}", cure=f"choose among {', '.join(known)}")
        names = names or [name for name, measurement in measurements.items() if not measurement.by_name]
        chosen = [part for part in self.parts if part.name in names and (not trackers or part.tracker in trackers)]
        return [part for part in chosen if not self.is_current(part)]

    def clips_folder(self, suite: Suite) -> Path:
        """Where the clips of a suite are, with their labels."""
        return self.store / "clips" / digests.clips_digest(suite)

    def tracks_folder(self, part: Part) -> Path:
        """Where a tracker's tracks of a suite are."""
        return self.store / "tracks" / part.name / part.tracker / self._stored_name(part)

    def rows_file(self, part: Part) -> Path:
        """Where the new rows of a part wait for :meth:`collect`."""
        folder = Path("scores", *part) if part.tracker else Path("scripts", part.name)
        return self.store / folder / f"{self._stored_name(part)}.csv"

    def _stored_name(self, part: Part) -> str:
        """What was stored for equal tracks has the times of another package, so ``again`` cannot use it."""
        return digests.digest([self.digest(part), self._package]) if self.again else self.digest(part)

    @functools.cached_property
    def _package(self) -> str:
        return digests.package_digest()

    def collect(self, measured: Sequence[Part]) -> None:
        """Replace the rows of the ``measured`` parts whose jobs have finished, and drop those of unlisted trackers."""
        new = {part: rows for part in measured if (rows := read_rows(self.rows_file(part)))}
        for tracker in {tracker for part in new for tracker in self.trackers_of(part)}:
            self.probes.save(tracker)
        for name in self.catalogue.measurements:
            parts = [part for part in self.parts if part.name == name]
            rows = [row for part in parts for row in new.get(part) or self.committed_rows(part)]
            if rows:
                write_rows(self.results / f"{name}.csv", rows)


def main() -> None:
    """Print one line per measurement with outdated rows. Exit with 1 if one of them runs by default."""
    plan = Plan(catalogue())
    for name, measurement in plan.catalogue.measurements.items():
        if parts := plan.outdated([name]):
            trackers = ", ".join(part.tracker for part in parts) or "all rows"
            print(f"{name}: {trackers}" + (f" (make results SUITES={name})" if measurement.by_name else ""))
    raise SystemExit(bool(plan.outdated()))


if __name__ == "__main__":
    main()
