"""Train the networks of the selection (trackers/selection/weights.safetensors). Needs the shared data and OSMesa.

The Snakefile runs this. Each video of selection_cases.py is tracked by quick, without the passes of the live tracker.
Debian's package libosmesa6 lets MuJoCo render without a display.
"""

from __future__ import annotations

import functools
import zlib
from collections.abc import Mapping, Sequence
from pathlib import Path
from types import ModuleType
from typing import cast

import numpy as np

import everypoint
from benchmarks.common.cases import Case
from benchmarks.training import selection_cases
from benchmarks.training.jobs import Job
from benchmarks.training.selection_training import Example, train
from everypoint.base.artifacts import atomic
from everypoint.config.trackers import WalkPreset
from everypoint.geometry import queries_to_index, raster_to_index, scale_raster
from everypoint.trackers.confidence.regression import RIGHT_SHARE
from everypoint.trackers.quick.quick_and_best import SOURCES, FlowTracker
from everypoint.trackers.quick.sources import flows, networks
from everypoint.trackers.quick.sources.base import propose
from everypoint.trackers.selection import network
from everypoint.trackers.selection.candidates import Candidate, tracked
from everypoint.trackers.selection.selector import Selector

MEMBERS, STEPS = 2, 1700
EVERY_FRAME_WHOLE = {"focus": False, "semantic": None}  # so that one call selects among all points in all frames
WITH_DIRECT = EVERY_FRAME_WHOLE | {"direct": {"anchors": 1}}


def proposals(
    case: Case, options: Mapping[str, object], sources: Sequence[ModuleType] = SOURCES
) -> tuple[Selector, list[Candidate], np.ndarray]:
    """The selector of a video, the candidates of some sources on key frames, and the queries in their coordinates."""
    clip = everypoint.open_clip(case.frames, "quick", "cpu", options=options, on_cut="ignore")
    inputs = clip.preparation.whole
    tracker = FlowTracker(cast(WalkPreset, clip.tracker.preset), inputs, "cpu", sources)
    queries = queries_to_index(case.queries.astype(np.float32), clip.meta.original_size, inputs.frames.shape[1:3])
    return tracker.selector, propose(tracker.sources, queries), queries


def example_of(
    name: str, case: Case, selector: Selector, proposed: list[Candidate], queries: np.ndarray, *, imitates: bool = True
) -> Example:
    """All candidates of a video with their cues. It ``imitates`` a trained tracker as a further one."""
    cues, own, random = selector.cues, queries[:, 0].astype(int), np.random.default_rng(zlib.crc32(name.encode()))
    truth = raster_to_index(scale_raster(case.xy, case.frames.shape[1:3], cues.size))
    candidates = selector.completed(proposed, queries)
    if imitates:
        imitated = selection_cases.imitated_tracker(proposed[0].xy, truth, case.visible, own, random)
        candidates.append(tracked("trained", *imitated))
    values = cues.of(candidates, queries)
    return Example(
        kinds=np.array([of.kind for of in candidates]),
        names=np.array(sorted(values)),
        cues=network.stacked(values, sorted(values)).astype(np.float16, "C"),
        xy=np.array([of.xy / cues.unit for of in candidates], np.float32),
        own=own,
        truth=(truth / cues.unit).astype(np.float32),
        visible=case.visible,
        right_within=np.array(RIGHT_SHARE * max(cues.size) / cues.unit),
        is_real=np.array(name.startswith("real")),
    )


def stored_example(work: Path, name: str) -> Path:
    """The file with the example of a training video. It is computed unless it exists."""
    if not (path := work / f"{name}.npz").exists():
        case = selection_cases.case_of(name)
        options = WITH_DIRECT if selection_cases.has_direct_matches(name) else EVERY_FRAME_WHOLE
        atomic.save_npz(path, **example_of(name, case, *proposals(case, options, (flows, networks)))._asdict())
        print(f"tracked {name}", flush=True)
    return path


def trained_member(files: list[Path], steps: int, seed: int) -> network.SelectionNetwork:
    """One network of the ensemble, trained on the examples in some files."""
    examples = []
    for path in files:
        examples += [Example(**atomic.load_npz(path))] * selection_cases.draws_of(path.stem)
    return train(examples, steps, seed)


def train_selection(job: Job) -> None:
    """Store the missing examples, and write the ensemble."""
    files = job.map(functools.partial(stored_example, job.work), job.some(selection_cases.names()))
    members = job.map(functools.partial(trained_member, files, job.scaled(STEPS)), range(MEMBERS))
    network.Ensemble(members).save(job.output)
