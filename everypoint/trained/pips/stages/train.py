"""Stage of the training of PIPs++, in this process or in several started by torchrun, on one or more machines."""

from __future__ import annotations

import logging
import os
import signal
import subprocess
import sys
from collections.abc import Mapping
from contextlib import ExitStack
from pathlib import Path
from typing import TYPE_CHECKING, Any

from everypoint.artifacts import atomic
from everypoint.config.pips_training import ExportOptions, PipsTrainOptions
from everypoint.errors import EXIT_TRY_AGAIN, ConfigError, TrainingError, ends_with_a_sentence
from everypoint.jobs.devices import claim

if TYPE_CHECKING:
    import torch

    from everypoint.trained.pips.distributed import Ranks

VERSION = 1
PORT = 29431
LARGER = 64  # pixels by which frames of PointOdyssey are higher and wider than the moving crop
logger = logging.getLogger(__name__)


def run(
    *,
    options: Mapping[str, Any],
    seed: int,
    output: str,
    device: str,
    weights: str | None = None,
) -> None:
    """Train and write the model to ``output``, ``model-{steps:09d}.pth``. A killed run continues from its checkpoint.

    The same folder gets ``train.jsonl``, its curves as ``train.html``, and TensorBoard's events. ``weights`` is the
    initial model, if another target made it. ``options`` are those of :class:`PipsTrainOptions`.
    """
    asked = PipsTrainOptions.model_validate(dict(options))
    if weights is not None:
        asked = asked.model_copy(update={"weights": weights})
    spec = {"options": asked.model_dump(mode="json"), "seed": seed, "device": device}
    spec["folder"] = str(Path(output).parent)
    if asked.processes * asked.nodes == 1:
        work(spec)
    else:
        _launch(spec, asked)


def work(spec: Mapping[str, Any]) -> None:
    """Run one process's part of a training, as described by :func:`run`."""
    import torch

    from everypoint.jobs.device import prepare
    from everypoint.trained.pips.distributed import ranks

    # The order in which torch sums gradients depends on the number of threads. On a GPU more threads gain nothing.
    place = prepare(spec["device"], threads=1)
    with ranks(place.type) as found:
        if place.type == "cuda" and found.world > 1:
            place = torch.device("cuda", found.local % torch.cuda.device_count())
        train(PipsTrainOptions.model_validate(spec["options"]), spec["seed"], Path(spec["folder"]), place, found)


def train(options: PipsTrainOptions, seed: int, folder: Path, device: torch.device, ranks: Ranks) -> None:
    """Train in one of the processes ``ranks``."""
    import torch

    from everypoint.artifacts.folder import fingerprint_of, sha256_of
    from everypoint.assets.fetch import locate
    from everypoint.report.training import write_training_page
    from everypoint.trained.pips.network import PipsNetwork, load_network
    from everypoint.trained.pips.train import Training
    from everypoint.trained.pips.train_data import Samples
    from everypoint.trained.pips.trainer import PipsTrainer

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
    from everypoint.trained.pips.data.clips import ClipDataset
    from everypoint.trained.pips.data.odyssey import OdysseyDataset

    shared = options.model_dump(include={"frames", "points", "size", "strides"})
    resize = options.size[0] + LARGER, options.size[1] + LARGER
    # Not validated again: unlike an export, a training may list a stride twice.
    samples = ExportOptions.model_construct(root=source, split=split, resize=resize, augment=augment, **shared)
    return (ClipDataset if options.data == "clips" else OdysseyDataset)(samples, seed)


def _validation(options: PipsTrainOptions, seed: int) -> list[Any]:
    """Functions that each read one validation clip. The clips are always the same, evenly spread over the split val."""
    import numpy as np

    source = options.validation or (options.source if options.data == "odyssey" else None)
    if source is None or (options.data == "odyssey" and not (Path(source) / "val").is_dir()):
        logger.warning("no validation clips are configured, so there is no validation")
        return []
    data = _data_set(options, source, "val", seed, augment=False)
    count = min(options.validation_clips, len(data))
    chosen = dict.fromkeys(np.linspace(0, len(data) - 1, count).round().astype(int).tolist())
    good = [index for index in chosen if data.sample(index, 0).ok]
    logger.info("validation: %d clips of %s", len(good), source)
    return [lambda index=index: data.sample(index, 0) for index in good]


def _launch(spec: Mapping[str, Any], options: PipsTrainOptions) -> None:
    """Start torchrun, on every machine of the SLURM job if there are several, and forward signals to stop."""
    path = Path(spec["folder"]) / "launch.json"
    atomic.write_json(path, dict(spec))
    command = [sys.executable, "-m", "torch.distributed.run", f"--nproc-per-node={options.processes}"]
    if options.nodes > 1:
        host = os.environ.get("SLURMD_NODENAME") or os.uname().nodename
        command = ["srun", f"--nodes={options.nodes}", "--ntasks-per-node=1", *command]
        command += [f"--nnodes={options.nodes}", "--rdzv-backend=c10d", f"--rdzv-endpoint={host}:{PORT}"]
    else:
        if spec["device"] != "cpu":
            claim(options.processes)
        command.append("--standalone")
    command += ["-m", "everypoint.trained.pips.stages.train", str(path)]
    logger.info("starting %d processes: %s", options.processes * options.nodes, " ".join(command))
    child = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    asked: list[int] = []

    def forward(number: int, _: object) -> None:
        asked.append(number)
        child.send_signal(signal.SIGTERM)

    with child, ExitStack() as handlers:
        for number in (signal.SIGTERM, signal.SIGUSR1):
            before = signal.signal(number, forward)
            handlers.callback(signal.signal, number, before)
        for line in child.stdout or ():
            logger.info("%s", line.rstrip())
        code = child.wait()
    if code and asked:
        raise SystemExit(EXIT_TRY_AGAIN)
    if code:
        raise TrainingError("the training of PIPs++ failed", f"its processes ended with {code}", "see the log")


if __name__ == "__main__":  # one of the processes that torchrun starts
    logging.basicConfig(level=logging.INFO, format="%(message)s")
    with ends_with_a_sentence():
        work(atomic.read_json(sys.argv[1]))
