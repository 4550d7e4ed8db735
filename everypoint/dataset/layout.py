"""Where the files of a data set are. Cluster jobs import this module when they start, so it does without pyarrow."""

import os
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from everypoint.base.artifacts.folder import fingerprint_of
from everypoint.data.video.cache import stamp_of

SCHEMA_VERSION = 2
ASSIGNMENT = "shards.json"  # also marks a folder as a data set
MADE = ("clips", "tracks", "logs", "report.html", "failures.csv", "summary.json")
DONE, FAILED, UNFINISHED = "done", "failed", "unfinished"  # the next run tries unfinished clips again


def is_dataset(folder: str | os.PathLike[str]) -> bool:
    """Whether a folder has the results of a run with shards."""
    return os.path.isfile(os.path.join(folder, ASSIGNMENT)) or any(Path(folder).glob("clips/*/[0-9]*.parquet"))


def presets_in(results: Path) -> list[str]:
    """The presets that have a finished shard."""
    return sorted(folder.name for folder in results.glob("clips/*") if any(folder.glob("[0-9]*.parquet")))


def work_folder(results: Path) -> Path:
    """The folder of journals and of the orders of jobs. A run that ends well removes it."""
    return results / ".work"


def report_state(results: Path, options: dict[str, Any]) -> str:
    """A digest of all that the report shows."""
    layouts = [Layout(results, preset) for preset in options["totals"]]
    return fingerprint_of([options, [stamp_of(of.table(shard))[:2] for of in layouts for shard in of.shards()]])[:16]


@dataclass(frozen=True)
class Layout:
    """The files of one preset in a folder of results."""

    results: Path
    preset: str

    def table(self, shard: int) -> Path:
        """The file with one row per clip of a shard."""
        return self.results / "clips" / self.preset / f"{shard:05d}.parquet"

    def tracks(self, shard: int, part: int) -> Path:
        """One of the files with the tracks of a shard."""
        return self.results / "tracks" / self.preset / f"{shard:05d}-{part}.parquet"

    def journal(self, shard: int) -> Path:
        """The file with the finished clips of a shard that are not yet in its Parquet files."""
        return work_folder(self.results) / f"{self.preset}.{shard:05d}.journal"

    def shards(self) -> list[int]:
        """The numbers of the shards that have a table."""
        return _numbers(self.table(0).parent, "", ".parquet")

    def journals(self) -> list[int]:
        """The numbers of the shards that have a journal."""
        return _numbers(work_folder(self.results), f"{self.preset}.", ".journal")

    def parts(self, shard: int) -> list[int]:
        """The numbers of a shard's files of tracks."""
        return _numbers(self.tracks(0, 0).parent, f"{shard:05d}-", ".parquet")


def _numbers(folder: Path, prefix: str, suffix: str) -> list[int]:
    names = os.listdir(folder) if folder.is_dir() else []
    middles = (name[len(prefix) : -len(suffix)] for name in names if name.startswith(prefix) and name.endswith(suffix))
    return sorted(int(middle) for middle in middles if middle.isdecimal())
