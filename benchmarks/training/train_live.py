"""Train the networks of the live tracker (trackers/live/*.safetensors). Needs the shared data and OSMesa.

The descriptors learn from simulated videos, and from real footage with model-labelled tracks. The choice learns from
the tracker's own runs on simulated videos and on twelve clips of TAP-Vid-DAVIS.
The Snakefile runs both. Videos are cached in benchmarks/out/live.
"""

from __future__ import annotations

from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np
import safetensors.numpy

from benchmarks.training.jobs import Job
from benchmarks.training.live import rollout, videos
from benchmarks.training.live.choice import Examples, train_chooser
from benchmarks.training.live.descriptors import train_encoder
from everypoint.base.artifacts import atomic
from everypoint.config.features import ResNet
from everypoint.trackers.live.choice import Chooser
from everypoint.trackers.live.frames import working_size
from everypoint.trackers.live.networks import Networks, load_describer

DESCRIPTOR_STEPS = 4000


class Round(NamedTuple):
    """The videos that the tracker runs on, and the steps of the training after that."""

    names: list[str]
    steps: int
    features: ResNet | None = None


ROUNDS = (
    Round([*videos.REAL[::2], *videos.SIMULATED[::8]], 600),
    Round([*2 * videos.REAL, *videos.SIMULATED[::2], *videos.SLOW[:6]], 2000),
    Round([*4 * videos.REAL, *videos.SIMULATED[1::2], *videos.SLOW[6:]], 5000),
    Round([*2 * videos.REAL, *videos.SIMULATED[::5], *videos.SLOW[:1]], 10_000, ResNet(precision="float32")),
)


def train_descriptors(job: Job) -> None:
    """Write the weights of the descriptors. Real and simulated videos are drawn equally often."""
    footage = [videos.video_of(name) for name in job.some(videos.FOOTAGE)]
    simulated = [video.resized(working_size(video.size)) for video in map(videos.video_of, job.some(videos.SIMULATED))]
    weights = train_encoder(2 * footage + simulated, job.scaled(DESCRIPTOR_STEPS))
    atomic.write_bytes(job.output, safetensors.numpy.save(weights))


def examples_of_round(number: int, names: list[str], networks: Networks, work: Path) -> Examples:
    """What the tracker meets with these networks in new variations of some videos."""
    if not (path := work / f"examples-{number}.npz").exists():
        random, parts = np.random.default_rng(number), []
        for name in names:
            parts += rollout.examples_of(rollout.varied(name, random), name in videos.REAL, networks, random)
        atomic.save_npz(path, **Examples.joined(parts)._asdict())
    return Examples(**atomic.load_npz(path))


def train_choice(job: Job) -> None:
    """Write the weights of the chooser, for the descriptors beside them."""
    cv2.setNumThreads(1)
    choose, examples = rollout.by_descriptors, []
    for number, (names, steps, features) in enumerate(ROUNDS):
        networks = Networks(load_describer(job.output.parent, features), choose, fine_flows=features is not None)
        examples.append(examples_of_round(number, job.some(names), networks, job.work))
        known = Examples.joined(examples[1:] or examples)  # the first round had no network
        weights = train_chooser(known, job.scaled(steps))
        choose = Chooser(weights)
    atomic.write_bytes(job.output, safetensors.numpy.save(weights))
