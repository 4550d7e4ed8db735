"""Trains the networks of the live tracker (trackers/live/*.safetensors). The Snakefile runs this. It needs OSMesa.

The descriptors learn from rendered videos, and from real footage with model-labelled tracks. The choice learns from
the tracker's own runs, and never sees a video twice.
"""

import functools
import itertools
from pathlib import Path
from typing import NamedTuple

import cv2
import numpy as np
import safetensors.numpy

from everypoint.base.artifacts import atomic
from everypoint.config.features import ResNet
from everypoint.trackers.live.choice import Chooser
from everypoint.trackers.live.frames import working_size
from everypoint.trackers.live.networks import Networks, load_describer
from everypoint.trackers.live.step import Choose
from training import footage, sources, videos
from training.jobs import Job
from training.live import rollout
from training.live.calibration import calibrated
from training.live.choice import Examples, train_chooser
from training.live.descriptors import train_encoder

DESCRIPTOR_STEPS = 4000
DESCRIPTOR_VIDEOS = videos.names(1000, puppets=44, crowd=12, long=3, table=10, field=12, studio=2, workshop=3)
# The videos of each kind, per 50 of a round.
MIXTURE = {
    "puppets": 14,
    "crowd": 6,
    "footage": 6,
    "long": 2,
    "morphing": 2,
    "table": 3,
    "field": 3,
    "studio": 1,
    "workshop": 2,
    "slow": 1,
    "identical": 3,
    "crossing": 1,
    "things": 1,
    "still": 2,
    "wall": 1,
    "tissue": 1,
    "mounted": 1,
}


class Round(NamedTuple):
    """The number of videos that the tracker runs on, and the steps of the training after that."""

    videos: int
    steps: int
    features: ResNet | None = None


ROUNDS = (Round(12, 600), Round(70, 2500), Round(130, 4000), Round(24, 16_000, ResNet(precision="float32")))
CALIBRATION = Round(25, 0)


def train_descriptors(job: Job) -> None:
    """Write the weights of the descriptors."""
    cv2.setNumThreads(1)
    real = [footage.labelled(number) for number in range(job.scaled(len(sources.pieces())))]
    rendered = [video.resized(working_size(video.size)) for video in map(videos.video_of, job.some(DESCRIPTOR_VIDEOS))]
    weights = train_encoder(real + rendered, job.scaled(DESCRIPTOR_STEPS), job.seed)
    atomic.write_bytes(job.output, safetensors.numpy.save(weights))


def train_choice(job: Job) -> None:
    """Write the chooser's weights: alternate runs of the tracker with trainings on them (DAgger), then calibrate."""
    choose, files = rollout.by_descriptors, []
    for number, own in enumerate(ROUNDS):
        files.append(_run_round(job, number, own, choose))
        known = itertools.chain(*(files[1:] or files))  # the first round had no network
        weights = train_chooser(Examples.joined([_loaded(path) for path in known]), job.scaled(own.steps), job.seed)
        choose = Chooser(weights)
    unseen = [_loaded(path) for path in _run_round(job, len(ROUNDS), CALIBRATION, choose)]
    atomic.write_bytes(job.output, safetensors.numpy.save(calibrated(weights, unseen)))


def names_of_round(number: int, count: int) -> list[str]:
    """The videos of a round, in the proportions of ``MIXTURE``. No other round or training uses their seeds."""
    kinds = [kind for kind, share in MIXTURE.items() for _ in range(share)]
    return [f"{kinds[place * len(kinds) // count]}.{1000 * (2 + number) + place}" for place in range(count)]


def store_examples(job: Job, features: ResNet | None, choose: Choose, name: str) -> Path:
    """The file with what the tracker meets in a variation of a video."""
    if not (path := job.work / f"{name}.npz").exists():
        cv2.setNumThreads(1)
        random = np.random.default_rng([job.seed, *name.encode()])
        networks = Networks(load_describer(job.output.parent, features), choose, fine_flows=features is not None)
        examples = rollout.examples_of(rollout.varied(name, random), networks, random)
        atomic.save_npz(path, **Examples.joined(examples)._asdict())
    return path


def _run_round(job: Job, number: int, own: Round, choose: Choose) -> list[Path]:
    names = names_of_round(number, job.scaled(own.videos))
    return job.map(functools.partial(store_examples, job, own.features, choose), names)


def _loaded(path: Path) -> Examples:
    return Examples(**atomic.load_npz(path))
