"""The training of PIPs++: steps, validation and log. Samples depend only on the seed and their number."""

import logging
import math
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

import numpy as np
import torch

from everypoint.applications.report.training import write_training_page
from everypoint.base.artifacts import atomic
from everypoint.base.artifacts.checkpoint import Checkpoints
from everypoint.base.artifacts.folder import fingerprint_of, sha256_of
from everypoint.base.networks.training import Loop
from everypoint.config.pips_training import ExportOptions, PipsTrainOptions
from everypoint.data.assets.fetch import locate
from everypoint.errors import ConfigError
from everypoint.pips_training.clip import Sample
from everypoint.pips_training.data.clips import ClipDataset
from everypoint.pips_training.data.odyssey import OdysseyDataset
from everypoint.pips_training.distributed import Ranks
from everypoint.pips_training.train_data import Samples, batches
from everypoint.pips_training.train_log import show
from everypoint.pips_training.trainer import PipsTrainer
from everypoint.trackers.trained.pips.network import PipsNetwork, load_network

logger = logging.getLogger(__name__)

LARGER = 64  # pixels by which frames of PointOdyssey are higher and wider than the moving crop


class Training(Loop):
    """One run in one folder: ``checkpoints/``, ``events/NAME/``, ``train.jsonl`` and finally the model.

    Args:
        trainer: network, optimiser and schedule.
        samples: the training samples.
        validation: functions that each read one validation clip. Empty: no validation.
        folder: output folder. All processes read checkpoints there; only the first one writes.
        fingerprint: hash of everything that the result depends on. Only checkpoints with the same one are resumed.
    """

    def __init__(
        self,
        trainer: PipsTrainer,
        samples: Samples,
        validation: Sequence[Callable[[], Sample]],
        folder: Path,
        fingerprint: str,
    ) -> None:
        super().__init__(trainer, Checkpoints(folder / "checkpoints", fingerprint))
        self.samples, self.validation, self.ranks = samples, validation, trainer.ranks
        self.writes = self.ranks.is_first

    def run(self) -> Path:
        """Run all remaining steps. Returns the path of the model, which has the published layout."""
        self.train()
        path = self.folder / f"model-{self.options.steps:09d}.pth"
        if self.writes:
            atomic.write_with(path, lambda file: torch.save(self.trainer.state(), file))
            self.checkpoints.clear()
            logger.info("saved a checkpoint: %s", path)
        self.anywhere(False)  # no process ends before the model is written
        return path

    def start(self, done: int, state: dict[str, Any]) -> None:
        options, ranks = self.options, self.ranks
        numbers = done * options.accumulate, options.steps * options.accumulate
        self._reading = batches(self.samples, *numbers, rank=ranks.rank, world=ranks.world, workers=options.workers)
        self.opened.callback(self._reading.close)  # which ends its workers
        parts = ("training", "validation") if self.writes else ()
        self._boards = {part: self.board(f"{options.name}/{part}", done) for part in parts}

    def anywhere(self, here: bool) -> bool:
        return self.ranks.any(here, self.trainer.device)

    def step(self, step: int) -> bool:
        started, rate = time.monotonic(), self.trainer.learning_rate
        found = self.trainer.step(self._reading)
        self.require_finite(math.isfinite(found.loss), step)
        self.rows.append({"step": step, "loss": found.loss, "d_t": found.measures["d_avg"], "learning_rate": rate})
        pictured, last = step % self.options.log_every == 0, step == self.options.steps
        shown = (found.clip, found.estimate) if pictured else None
        show(self._boards.get("training"), step, {"loss": found.loss, "learning_rate": rate, **found.measures}, shown)
        if self.writes:
            line = "step %d of %d: loss %.3f, d_avg %.1f %%; %.2f s, of which %.2f s waiting for clips"
            seconds = time.monotonic() - started
            logger.info(line, step, self.options.steps, found.loss, found.measures["d_avg"], seconds, found.waited)
        if self.validation and (step % self.options.validate_every == 0 or last):
            values, shown = self.trainer.validate(self.validation)
            self.rows[-1] |= {f"v_{name}": value for name, value in values.items()}
            show(self._boards.get("validation"), step, values, shown if pictured or last else None)
            logger.info("validation after step %d: d_avg %.1f %%", step, values.get("d_avg", math.nan))
        return True


def train(options: PipsTrainOptions, seed: int, folder: Path, device: torch.device, ranks: Ranks) -> None:
    """Train in one of the processes ``ranks``."""
    weights = locate(options.weights) if options.weights else None
    if options.source is None:
        cure = "set export.root to the folder of PointOdyssey, or train.source to a folder of clips"
        raise ConfigError("the training of PIPs++ has no data", cure=cure)
    clips = _data_set(options, options.source, "train", seed, augment=options.augment)
    torch.manual_seed(seed)
    network = load_network(weights) if weights else PipsNetwork()
    known = {"options": options.depends(), "seed": seed, "clips": len(clips)}
    fingerprint = fingerprint_of(known | {"weights": sha256_of(weights) if weights else None})
    samples = Samples(clips, options.batch, seed, transpose=options.augment)
    trainer = PipsTrainer(network, options, device, ranks)
    Training(trainer, samples, _validation(options, seed), folder, fingerprint).run()
    if ranks.is_first:
        write_training_page(folder / "train.html", folder / "train.jsonl", f"PIPs++, {folder.name} {options.name}")


def _data_set(options: PipsTrainOptions, source: str, split: str, seed: int, *, augment: bool) -> Any:
    """Exported clips, or a split of PointOdyssey itself."""
    shared = options.model_dump(include={"frames", "points", "size", "strides"})
    resize = options.size[0] + LARGER, options.size[1] + LARGER
    # Not validated again: unlike an export, a training may list a stride twice.
    samples = ExportOptions.model_construct(root=source, split=split, resize=resize, augment=augment, **shared)  # type: ignore[arg-type]
    return (ClipDataset if options.data == "clips" else OdysseyDataset)(samples, seed)


def _validation(options: PipsTrainOptions, seed: int) -> list[Any]:
    """Functions that each read one validation clip. The clips are always the same, evenly spread over the split val."""
    source = options.validation or (options.source if options.data == "odyssey" else None)
    if source is None or (options.data == "odyssey" and not (Path(source) / "val").is_dir()):
        logger.warning("no validation clips are configured, so there is no validation")
        return []
    data = _data_set(options, source, "val", seed, augment=False)
    count = min(options.validation_clips, len(data))
    chosen = dict.fromkeys(np.linspace(0, len(data) - 1, count).round().astype(int).tolist())
    good = [index for index in chosen if data.sample(index, 0) is not None]
    logger.info("validation: %d clips of %s", len(good), source)
    return [lambda index=index: data.sample(index, 0) for index in good]
