"""Train the selection further, with all sources of quick (trackers/selection/quick.safetensors).

The Snakefile runs this, on the videos of quick_cases.py. It starts from the weights of train_selection.py, and runs the
networks of train_live.py.
"""

from __future__ import annotations

import functools
from pathlib import Path

import numpy as np

from benchmarks.common.cases import Case
from benchmarks.training import quick_cases
from benchmarks.training.jobs import Job
from benchmarks.training.selection_training import Example, train
from benchmarks.training.train_selection import (
    ALL_KEY_FRAMES,
    MEMBERS,
    WITH_DIRECT,
    example_of,
    key_example,
    proposal_of,
)
from everypoint.base.artifacts import atomic
from everypoint.trackers import bundled
from everypoint.trackers.quick.proposal import Proposal
from everypoint.trackers.quick.quick_and_best import EVERY_FRAME_SOURCES, KEY_FRAME_SOURCES
from everypoint.trackers.quick.rating import Rater
from everypoint.trackers.selection import network

STEPS = 1800
KEY_DRAWS = 3  # of an example on key frames, per example with rivals


def disputed_example(name: str, case: Case, proposal: Proposal, rater: Rater) -> Example | None:
    """The example with rivals, of the points that they dispute. None if there are no such points."""
    if not len(rows := np.flatnonzero(proposal.is_disputed.any(0))):
        return None
    case = Case(case.frames, case.queries[rows], case.xy[:, rows], case.visible[:, rows])
    disputed = proposal.columns(rows)
    return example_of(name, case, disputed, rater.cues_in_all_frames(disputed, rater.key_cues(disputed)))


def store_examples(work: Path, name: str) -> None:
    """Compute the examples of a video unless they are stored. An empty file stands for none."""
    keys, every = work / f"{name}.keys.npz", work / f"{name}.every.npz"
    if every.exists():
        return
    case, example = quick_cases.case_of(name), None
    if len(case.queries):
        skips_frames = name in quick_cases.names_with_key_frames()
        options = WITH_DIRECT if name in quick_cases.WITH_DIRECT else ALL_KEY_FRAMES | {"every_frame": not skips_frames}
        proposal, rater = proposal_of(case, options, KEY_FRAME_SOURCES, EVERY_FRAME_SOURCES)
        if not skips_frames:
            atomic.save_npz(keys, **key_example(name, case, proposal, rater)._asdict())
        example = disputed_example(name, case, proposal, rater)
    atomic.save_npz(every, **(example._asdict() if example else {}))
    print(f"tracked {name}", flush=True)


def trained_member(work: Path, names: list[str], steps: int, seed: int) -> network.SelectionNetwork:
    """One network of the ensemble."""
    examples = []
    for name in names:
        draws = quick_cases.DRAWS.get(name.partition(".")[0], 1)
        for part, factor in (("keys", KEY_DRAWS), ("every", 1)):
            if example := _loaded(work / f"{name}.{part}.npz"):
                examples += [example] * draws * factor
    return train(examples, steps, seed, start=network.load_network(bundled.in_use(network.WEIGHTS))[seed])


def _loaded(path: Path) -> Example | None:
    arrays = atomic.load_npz(path) if path.exists() else {}
    return Example(**arrays) if arrays else None


def train_quick(job: Job) -> None:
    """Store the missing examples, and write the ensemble."""
    names = job.some(quick_cases.names() + quick_cases.names_with_key_frames())
    job.map(functools.partial(store_examples, job.work), names)
    members = job.map(functools.partial(trained_member, job.work, names, job.scaled(STEPS)), range(MEMBERS))
    network.Ensemble(members).save(job.output)
