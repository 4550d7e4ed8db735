"""Stage of the training of PIPs++, in this process or in several started by torchrun, on one or more machines."""

from __future__ import annotations

import logging
import os
import signal
import socket
import subprocess
import sys
from collections.abc import Mapping
from pathlib import Path
from typing import Any

from everypoint.base.artifacts import atomic
from everypoint.base.host import system
from everypoint.config.pips_training import PipsTrainOptions
from everypoint.errors import EXIT_TRY_AGAIN, TrainingError, ends_with_a_sentence

VERSION = 1
PORT = 29431
logger = logging.getLogger(__name__)


def run(
    *,
    options: Mapping[str, Any],
    seed: int,
    output: str,
    device: str,
    weights: str | None = None,
    threads: int = 1,
) -> None:
    """Train and write the model to ``output``, ``model-{steps:09d}.pth``. A killed run continues from its checkpoint.

    The same folder gets ``train.jsonl``, its curves as ``train.html``, and TensorBoard's events. ``weights`` is the
    initial model, if another target made it. ``options`` are those of :class:`PipsTrainOptions`. ``threads`` are the
    job's cores per machine.
    """
    asked = PipsTrainOptions.model_validate(dict(options))
    if weights is not None:
        asked = asked.model_copy(update={"weights": weights})
    spec = {"options": asked.model_dump(mode="json"), "seed": seed, "device": device}
    spec["folder"] = str(Path(output).parent)
    if asked.processes * asked.nodes == 1:
        work(spec)
    else:
        _launch(spec, asked, threads)


def work(spec: Mapping[str, Any]) -> None:
    """Run one process's part of a training, as described by :func:`run`."""
    import torch

    from everypoint.pipeline.jobs.device import prepare
    from everypoint.pips_training.distributed import ranks, select_own_gpu
    from everypoint.pips_training.train import train

    select_own_gpu(spec["device"])
    # The order in which torch sums gradients depends on the number of threads. On a GPU more threads gain nothing.
    place = prepare(spec["device"], threads=1)
    with ranks(place.type) as found:
        if place.type == "cuda" and found.world > 1:
            place = torch.device("cuda", found.local % torch.cuda.device_count())
        train(PipsTrainOptions.model_validate(spec["options"]), spec["seed"], Path(spec["folder"]), place, found)


def _launch(spec: Mapping[str, Any], options: PipsTrainOptions, threads: int) -> None:
    """Start torchrun, on every machine of the SLURM job if there are several, and forward signals to stop."""
    path = Path(spec["folder"]) / "launch.json"
    atomic.write_json(path, dict(spec))
    command = [sys.executable, "-m", "torch.distributed.run", f"--nproc-per-node={options.processes}"]
    if options.nodes > 1:
        host = os.environ.get("SLURMD_NODENAME") or socket.gethostname()
        cores = f"--cpus-per-task={threads}"  # srun does not inherit it from sbatch
        command = ["srun", f"--nodes={options.nodes}", "--ntasks-per-node=1", cores, *command]
        command += [f"--nnodes={options.nodes}", "--rdzv-backend=c10d", f"--rdzv-endpoint={host}:{PORT}"]
    else:
        command.append("--standalone")
    command += ["-m", "everypoint.pips_training.stages.train", str(path)]
    logger.info("starting %d processes: %s", options.processes * options.nodes, " ".join(command))
    child = subprocess.Popen(command, stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True)
    asked: list[int] = []

    def forward(number: int, _: object) -> None:
        asked.append(number)
        child.send_signal(signal.SIGTERM)

    with child, system.handling(set(system.SAVES) - {signal.SIGINT}, forward):  # Ctrl-C reaches them by itself
        for line in child.stdout or ():
            logger.info("%s", line.rstrip())
        code = child.wait()
    if code and asked:
        raise SystemExit(EXIT_TRY_AGAIN)
    if code:
        cause = subprocess.CalledProcessError(code, command)  # so that a cluster tries again: one may have been killed
        raise TrainingError(
            "the training of PIPs++ failed", f"its processes ended with {code}", "see the log"
        ) from cause


if __name__ == "__main__":  # one of the processes that torchrun starts
    logging.basicConfig(level=logging.INFO, format="%(message)s")
    with ends_with_a_sentence():
        work(atomic.read_json(sys.argv[1]))
