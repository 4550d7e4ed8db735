"""What a rule of the Snakefile beside this file tells its training."""

import functools
import math
import shutil
from collections.abc import Callable, Iterable, Sequence
from concurrent.futures import ProcessPoolExecutor
from dataclasses import dataclass
from multiprocessing import get_context
from pathlib import Path

from everypoint.pipeline.stages import tracks
from everypoint.trackers import bundled
from training import records, sources


def spread(names: Sequence[str], share: float) -> list[str]:
    """A share of some names, but at least one, at even distances in their list."""
    count = math.ceil(share * len(names))
    return [names[(2 * number + 1) * len(names) // (2 * count)] for number in range(count)]


@dataclass(frozen=True)
class Job:
    """The training of the file ``target`` by the code of a ``module``, with a ``share`` of its videos and steps.

    ``inputs`` are the files of earlier rules.
    """

    target: Path
    module: str
    share: float = 1.0
    inputs: Sequence[Path] = ()
    cores: int = 1
    seed: int = 0

    def run(self, train: Callable[[Job], None]) -> None:
        """Call the training unless the target is current. It can load no weights but those of the ``inputs``."""
        if not 0 < self.share <= 1:
            raise ValueError(f"share must be above 0 and at most 1, not {self.share}")
        if self.target.exists() and records.read(self.target).items() >= self.recipe.items():
            print(f"{self.target} is current.", flush=True)
            return
        terms = {name: f"{one.licence}; {one.credit}" for name, one in sources.collections().items()}
        record = {"commit": records.commit(), **self.recipe, "sources": terms}
        sources.provide()
        self.work.mkdir(parents=True, exist_ok=True)
        for path in self.inputs:
            shutil.copyfile(path, self.work / path.name)
        with bundled.only_from(self.work):
            train(self)
        records.write(self.output, record, self.target)

    @functools.cached_property
    def recipe(self) -> records.Record:
        """The key of the cache. The library counts only by the version of its tracks."""
        return {
            "seed": self.seed,
            "share": self.share,
            "tracks": tracks.VERSION,
            "code": records.code_digest(self.module),
            "data": records.data_digest(),
            "inputs": {path.name: records.file_digest(path) for path in self.inputs},
        }

    @property
    def work(self) -> Path:
        """The folder of its examples, and of copies of its inputs. Every change of the recipe gives a new one."""
        return self.target.parent / "work" / f"{self.target.name}.{records.digest(self.recipe)[:8]}"

    @property
    def output(self) -> Path:
        """The file that the training writes. It becomes the target, with a record of the recipe."""
        return self.work / self.target.name

    def scaled(self, count: int) -> int:
        """Its share of a number, at least 1."""
        return math.ceil(self.share * count)

    def some(self, names: Sequence[str]) -> list[str]:
        """Its share of some videos."""
        return spread(names, self.share)

    def map[Given, Result](self, function: Callable[[Given], Result], values: Iterable[Given]) -> list[Result]:
        """The results of a function, from one process per core."""
        import torch  # planning the workflow does not need it

        with ProcessPoolExecutor(self.cores, get_context("spawn"), torch.set_num_threads, (1,)) as pool:
            return list(pool.map(function, values))
