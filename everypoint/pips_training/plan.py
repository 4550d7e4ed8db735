"""The plan of ``pips_training/Snakefile``: files, options and resources of each job. It imports no torch."""

from __future__ import annotations

import math
import os
from collections.abc import Callable, Collection, Mapping
from dataclasses import dataclass
from pathlib import Path
from typing import Any

from everypoint.config.cost import SNAKEMAKES_MB
from everypoint.config.pips_training import PipsTrainingConfig, PipsTrainOptions, parse_training
from everypoint.errors import ends_with_a_sentence
from everypoint.pipeline.jobs import costs, devices
from everypoint.pipeline.plan.driver import check_folder
from everypoint.pipeline.plan.plan import expanded

TRAININGS = ("train", "finetune")
TESTS = ("tapvid", "crohd", "odyssey")
CLIP_SECONDS, CLIP_MB = 1.5, 1200  # per training clip on one core; a guess
TRAINER_MB = 2500  # per process that trains or reads clips; a guess
Ask = Callable[..., int]


@dataclass(frozen=True)
class TrainingPlan:
    """What each rule reads, writes and requests, for one configuration."""

    config: PipsTrainingConfig

    @property
    def folder(self) -> str:
        """Output folder of trainings and tests, normalised as Snakemake writes paths."""
        return os.path.normpath(os.path.expanduser(self.config.folder))

    def runtime(self) -> dict[str, Any]:
        """Options that jobs need but results do not depend on; they go into Snakemake's config."""
        rules = {"train": self.config.train, "finetune": self.config.finetune, "measure": self.config.test}
        config = self.config
        shared = {"device": config.device, "per_gpu": config.jobs.per_gpu, "assets": expanded(config.assets)}
        return shared | {"options": {rule: options.runtime() for rule, options in rules.items()}}

    # -------------------------------------------------------------------------------------------- export

    @property
    def clips(self) -> str:
        """Folder of the exported clips, ``pod_export/aa_36_128_256x384``."""
        one = self.config.export
        name = f"{one.name}_{one.frames}_{one.points}_{one.size[0]}x{one.size[1]}"
        return os.path.normpath(os.path.join(os.path.expanduser(one.folder), name))

    @property
    def shards(self) -> list[str]:
        """Names of the export's jobs, ``1of8`` ... ``8of8``."""
        count = self.config.export.shards or self._shard_count()
        return [f"{n}of{count}" for n in range(1, count + 1)]

    def _shard_count(self) -> int:
        """Jobs of ``jobs.minutes`` on one core, estimated from the number of sequences and the first one's length."""
        one = self.config.export
        sequences = sorted(Path(expanded(one.root)).glob(f"{one.split}/*/anno.npz")) if one.root else []
        if not sequences:
            return 1  # rule index reports what is missing
        pictures = sequences[0].with_name("rgbs")
        frames = sum(1 for _ in os.scandir(pictures)) if pictures.is_dir() else 0
        starts = sum(max(0, frames - one.frames * stride + one.step) // one.step for stride in one.strides)
        return costs.pieces(CLIP_SECONDS * len(sequences) * starts, self.config.jobs.minutes)

    def export_options(self) -> dict[str, Any]:
        """Parameters of rule index: all options that the clips depend on."""
        options = self.config.export
        return options.model_dump(mode="json", exclude={"folder", "shards"}) | {"root": expanded(options.root)}

    def export_minutes(self, wildcards: Any, attempt: int = 1) -> int:
        """``runtime`` of rule clips. A job that reaches its limit keeps its finished clips."""
        cost = costs.Cost(60 * self.config.jobs.minutes, CLIP_MB)
        return costs.minutes(cost.elapsed(1), self.config.jobs.speed, attempt)

    # ----------------------------------------------------------------------------------------- trainings

    def training(self, name: str) -> PipsTrainOptions:
        """Options of ``train`` or ``finetune``."""
        return getattr(self.config, name)

    def model(self, name: str) -> str:
        """The final model of ``train`` or ``finetune``."""
        return f"{self.folder}/{name}/model-{self.training(name).steps:09d}.pth"

    def training_inputs(self, name: str) -> dict[str, str]:
        """Files of other targets that a training reads: initial weights and exported clips."""
        options = self.training(name)
        inputs = {"weights": self.model("train")} if options.weights == "train" and name != "train" else {}
        if options.data == "clips" and options.source is None and self.config.export.root is not None:
            inputs["clips"] = f"{self.clips}/export.json"
        return inputs

    def training_options(self, name: str) -> dict[str, Any]:
        """Options that the weights depend on, with the folder of the training data."""
        options = self.training(name)
        source = options.source or (self.clips if options.data == "clips" else self.config.export.root)
        return options.depends() | {"source": expanded(source)}

    def keeps(self, model: str, targets: Collection[str]) -> bool:
        """Whether rules that read ``model`` use the existing file, even if the options of its training have changed.

        Snakemake deletes a file before it makes it again, and a model can take days. So a finished model is trained
        again only if ``targets``, rules or files, name it.
        """
        rules = {self.model(name): name for name in TRAININGS}
        named = {os.path.normpath(target) for target in targets}
        return os.path.exists(model) and not named & {model, rules[model]}

    # --------------------------------------------------------------------------------------------- tests

    @property
    def tests(self) -> list[str]:
        """The tests whose data are configured."""
        return [name for name in TESTS if getattr(self.config.test, name)]

    def test_inputs(self) -> dict[str, str]:
        """The model to test, if another target makes it."""
        weights = self.config.test.weights
        return {"weights": self.model(weights)} if weights in TRAININGS else {}

    def test_options(self, name: str) -> dict[str, Any]:
        """Options that one test depends on."""
        unread = {other for other in TESTS if other != name} | ({"points"} if name != "odyssey" else set())
        return self.config.test.model_dump(mode="json", exclude={*unread, "memory_gib"})

    # ----------------------------------------------------------------------------------------- resources

    def gpus(self, name: str, *, here: bool) -> int:
        """GPUs per machine that a job of ``train``, ``finetune`` or ``measure`` requests.

        ``here``: the job runs on this machine. If that has no GPU, none is requested and jobs run in parallel.
        """
        if self.config.device == "cpu" or (here and self.config.device == "auto" and not devices.likely()):
            return 0
        return self.training(name).processes if name in TRAININGS else 1

    def machines(self, name: str) -> dict[str, int | str]:
        """The resources that give a training its machines.

        With ``mpi``, the plug-in for SLURM does not confine the job to a step on one node, so the stage can call srun.
        """
        nodes = self.training(name).nodes
        return {"nodes": nodes} | ({"mpi": "srun", "tasks": nodes, "tasks_per_gpu": 0} if nodes > 1 else {})

    def workers(self, name: str) -> int:
        """Processes that read clips, per machine."""
        return self.training(name).workers * self.training(name).processes

    def megabytes(self, name: str) -> Ask:
        """``mem_mb`` per machine of rule clips, train, finetune or measure."""
        processes = self.training(name).processes + self.workers(name) if name in TRAININGS else 2
        megabytes = CLIP_MB if name == "clips" else costs.CUDA_MB + processes * TRAINER_MB

        def ask(wildcards: Any, attempt: int = 1) -> int:
            return costs.megabytes(costs.Cost(0, megabytes + SNAKEMAKES_MB), self.config.jobs.memory, attempt)

        return ask

    def minutes(self, wildcards: Any, attempt: int = 1) -> int:
        """``runtime`` of trainings and tests: one day. A longer training continues from its checkpoint."""
        return math.ceil(24 * 60 / self.config.jobs.speed) * attempt


@ends_with_a_sentence()
def plan_training(value: Mapping[str, Any], source: str) -> TrainingPlan:
    """The plan of a user's keys, read from the file ``source``. Ends the process with one sentence for a mistake."""
    config = parse_training(value, source)
    check_folder("folder", config.folder, source)
    check_folder("export.folder", config.export.folder, source)
    return TrainingPlan(config)
